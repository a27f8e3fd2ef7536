/* The boot bundle as read-only files; directories are the prefixes of its part names. Pure. */
#pragma once

#include <abi/bundle.h>

struct bundle_tree {
    const uint8_t *base;
    uint64_t bytes;
    const struct bundle_part *parts;
    uint32_t count;
    uint32_t *slots; /* a hash table of all files and directories, or NULL */
    size_t slot_count;
};

/* Takes a bundle mapped at base. E_CORRUPT if its table does not lie inside it. */
err_t bundle_tree_init(struct bundle_tree *fs, const void *base, uint64_t bytes);

/* Without an index, each search reads the whole table. `slots` has bundle_tree_index_bytes() zero bytes. */
size_t bundle_tree_index_bytes(const struct bundle_tree *fs);
void bundle_tree_index(struct bundle_tree *fs, uint32_t *slots);

/* The first file that has this name ("bin/sh"), or that lies below it ("bin"). NULL: there is none. */
const struct bundle_part *bundle_tree_first(const struct bundle_tree *fs, const char *name, size_t bytes);
/* The part behind a canonical path ("/bin/sh"); NULL: no such file. */
const struct bundle_part *bundle_tree_find(const struct bundle_tree *fs, const char *path);
const void *bundle_tree_bytes(const struct bundle_tree *fs, const struct bundle_part *part);
/* A number that no other path of the bundle has. */
uint64_t bundle_tree_inode(const struct bundle_tree *fs, const char *path);

struct bundle_tree_entry {
    bool directory;
    char name[BUNDLE_NAME_MAX];
};
/* The entry of directory `path` at or after *position, which moves behind it; false at the end. */
bool bundle_tree_entry(const struct bundle_tree *fs, const char *path, uint64_t *position,
                       struct bundle_tree_entry *out);
