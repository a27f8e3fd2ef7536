/* Directories. Entries are ordered by the hash of their name. A full register splits into shards by the next three
 * bits of the hash, so a directory is a trie whose root is its inode.
 * The functions that return an err_t block, as does directory_count_links. */
#pragma once

#include "files/names/view.h"

#define NAME_BYTES_MAX 255u
#define HASH_BITS      63u
#define DIRECTORY_END  (1ull << HASH_BITS) /* the position after all entries */
#define SHARD_BITS     3u
#define SHARD_FANOUT   (1u << SHARD_BITS)

struct PACKED entry {
    uint64_t hash, inode, link;
    uint8_t kind, name_bytes;
    char name[];
};

/* Where a name is, or would be. */
struct slot {
    struct inode *directory, *shard;
    uint32_t depth;
    uint64_t hash;
    struct slice name;
    const struct entry *entry; /* as found, or NULL */
};

uint64_t directory_hash(uint64_t directory, struct slice name);
/* The snapshot to which the entry leads, or 0. */
uint32_t directory_entry_snapshot(const struct inode *shard, const struct entry *entry);
err_t directory_find(struct view *view, struct inode *directory, struct slice name, struct slot *slot);
err_t directory_find_link(struct view *view, const struct link *link, struct slot *slot);
/* Call these two before changing anything else. They may commit a step of their own and return E_CONFLICT. */
err_t directory_make_room(struct view *view, const struct slot *slot);
err_t directory_require_empty(struct view *view, struct inode *directory);
/* Adds or replaces the entry, and returns the link that the inode must get. */
struct link directory_set(struct view *view, const struct slot *slot, uint64_t inode, uint32_t kind, uint64_t link);
void directory_remove(struct view *view, const struct slot *slot);
/* 2 plus the subdirectories; 1, which means not counted, if that would take more than one round trip. */
uint32_t directory_count_links(struct fs *fs, const struct inode *directory);
/* NULL gives the first. */
const struct entry *directory_next_entry(const struct inode *shard, const struct entry *previous);
/* The shard that has the position, or NULL if the directory is gone, and the first position of the next. */
err_t directory_shard_at(struct view *view, uint64_t directory, uint64_t position, struct inode **shard,
                         uint64_t *next);
/* Calls `visit` for each entry, outside any view, until it returns an error. */
err_t directory_visit(struct fs *fs, uint64_t directory, err_t (*visit)(const struct entry *, void *), void *context);
/* Appends entries in the format of file.readdir, from `position` on; none at the end. */
err_t directory_list(struct fs *fs, uint64_t directory, bool with_inodes, uint64_t *position, struct array *entries);
