/* The part of the name space that lives in memory: a tree of directories, files (with holes), and nodes that stand for
 * something else (endpoints, /dev/null). Nodes are numbers; a node stays while it is linked or held open. Pure: time
 * and pages come from the caller. */
#pragma once

#include "area.h"
#include "holders.h"
#include "pages.h"
#include "quota.h"

#include <abi/file.h>
#include <base/hash_table.h>

#define PATH_BYTES_MAX 2040u /* with the ending 0 */
#define PATH_PART_MAX  255u  /* bytes of one name */

#define MEMFS_ROOT       0u
#define MEMFS_NONE       UINT32_MAX
#define MEMFS_TWINS_MAX  8u /* names of a directory that have the same sequence */
#define MEMFS_DIRECT     4u
#define MEMFS_REFS       (PAGE_BYTES / sizeof(uint32_t))
#define MEMFS_FILE_PAGES (MEMFS_DIRECT + MEMFS_REFS * MEMFS_REFS * (1 + MEMFS_REFS))
#define MEMFS_FILE_MAX   (MEMFS_FILE_PAGES * PAGE_BYTES)

/* views.c has the rules for these two. */
enum memfs_view { VIEW_NONE, VIEW_BESIDE /* its scratch directory */, VIEW_ITSELF };
enum memfs_origin { ORIGIN_WRITTEN, ORIGIN_TOUCHED /* created without truncating */, ORIGIN_APPENDED };

/* users.c keeps them. 0: none. */
struct memfs_users {
    uint64_t task;          /* the movable task that takes it along */
    uint64_t writer;        /* the last other movable task that has opened it for writing */
    uint64_t first, latest; /* users */
    uint64_t changer;       /* the last user that has changed it, until that has ended */
    uint64_t mover;         /* the user that has restored it */
    uint64_t left_by;       /* the last movable task that has moved on with a copy of it */
    bool with_all;          /* `task` takes everything below it too */
    bool task_has_ended;    /* on this node */
};

struct memfs_node {
    uint8_t kind; /* enum file_kind; 0: free */
    bool linked;
    bool shared;              /* see `memory` */
    bool promoted;            /* it has `memory` because of its size */
    bool given, granted;      /* others may have a handle to `memory`; a grant */
    bool is_proxy, has_label; /* see proxies.c and events.c */
    uint16_t mode;
    uint16_t traits; /* enum vfs_trait */
    uint32_t parent, first_child, last_child, next, previous;
    uint32_t content; /* itself, or for a hard link the node that has the attributes and data */
    uint32_t holds, links, subdirectories, group, page_count;
    uint32_t user; /* only memfs_set_owner changes it */
    uint32_t nominal_user, nominal_group;
    uint32_t tag;      /* the owner's, for nodes that are neither file nor directory */
    uint64_t sequence; /* rises with each link, unless memfs_place sets it; readdir goes by it */
    uint64_t inode, bytes, accessed_ns, modified_ns, changed_ns;
    uint32_t direct[MEMFS_DIRECT];
    uint32_t table, far_table; /* pages of refs: two levels for the next 4 GiB, and three for the rest */
    handle_t memory;           /* not HANDLE_NONE: it holds the contents in place of pages, by memfs.memory_ops */
    uint32_t memory_pages;     /* of that, when they were last counted */
    uint32_t xattrs;           /* a node that it holds, whose contents are its extended attributes; or 0 */
    struct memfs_users users;
    uint8_t view;   /* enum memfs_view */
    uint8_t origin; /* enum memfs_origin: how a file got its first contents */
    uint8_t seals;  /* enum file_seal */
    uint8_t device; /* of a proxy: that of its name */
    uint64_t job;   /* whose view it is, or whose task has left it in /tmp; or 0 */
    struct quota quota;
    struct area *area;              /* or NULL. spill/spill.h has the rules for the next six */
    uint32_t blocks, spilled_pages; /* the first; of all */
    uint32_t covered;               /* the index below which it has moved to blocks */
    uint32_t mapped_entry;          /* see spill/mapped.c */
    uint32_t clone;                 /* a node that has the same contents, for private mappings; or 0 */
    handle_t page_cache;
    struct hash_link by_name;
    uint8_t name_bytes;
    char name[PATH_PART_MAX + 1];
};

/* Whether `user` has created the file while building an image. That user sees and sets its nominal ids as root would,
 * and can always read and write it. All other users, and all permission checks, see the real ids. */
static inline bool memfs_is_nominal(const struct memfs_node *node, uint32_t user)
{
    return node->area && node->area->has_nominal_owners && node->kind != FILE_DIRECTORY && user && user == node->user;
}

/* The mode by which permissions are checked. */
static inline uint32_t memfs_checked_mode(const struct memfs_node *node)
{
    return memfs_is_nominal(node, node->user) ? 0700 : node->mode;
}

/* For a node with `memory`. The caller updates its size and times, and these its quota. */
struct memfs_memory_ops {
    void (*read)(const struct memfs_node *node, uint64_t offset, void *to, uint32_t count);
    uint32_t (*write)(struct memfs_node *node, uint64_t offset, const void *from,
                      uint32_t count); /* returns how much */
    err_t (*truncate)(struct memfs_node *node, uint64_t bytes);
    void (*close)(struct memfs_node *node);
    err_t (*truncate_spilled)(struct memfs_node *node, uint64_t bytes); /* for one with blocks or a page cache */
};

/* What counts against one owner's shares. */
struct memfs_holding {
    uint32_t nodes;
    uint32_t pages;    /* as their quotas count them */
    uint32_t memories; /* nodes with `memory` */
    handle_t budget;   /* for those; see memory_budget_of */
};

struct memfs {
    struct pages *pages;
    uint32_t reserve;             /* pages that files leave to others: a full /tmp must not stop pipes */
    uint32_t memory_pages;        /* of all nodes; they count against the pool's limit */
    uint32_t next_new, free_list; /* free nodes are linked through `next` */
    uint64_t sequence;
    uint32_t placed; /* by the last memfs_place, whose search the next one continues */
    uint32_t node_limit, node_count;
    struct memfs_node *nodes;
    struct hash_table linked; /* by directory and name */
    struct quotas quotas;
    struct memfs_holding *holdings; /* see holders.h */
    const struct memfs_memory_ops *memory_ops;
    void (*freed)(const struct memfs_node *node); /* optional: releases what the tag stands for */
};

#define MEMFS_STORAGE_BYTES(nodes)                                                                                     \
    ((nodes) * (sizeof(struct memfs_node) + sizeof(struct hash_link *)) + HOLDERS * sizeof(struct memfs_holding))

/* `storage` is MEMFS_STORAGE_BYTES(node_limit) zeroed bytes. */
void memfs_init(struct memfs *fs, struct pages *pages, void *storage, uint32_t node_limit);

/* The pages of the pool that files cannot take. */
static inline uint32_t memfs_withheld(const struct memfs *fs)
{
    return fs->reserve + fs->memory_pages;
}

static inline struct memfs_holding *memfs_holding(const struct memfs *fs, uint32_t owner)
{
    return &fs->holdings[holder_index(owner)];
}

/* How many more pages this file can get, or new ones of this directory's owner in it. */
uint32_t memfs_pages_left(const struct memfs *fs, uint32_t node);
/* Whether its owner's share is why the file can get no page, rather than a limit of its task. */
bool memfs_share_is_spent(const struct memfs *fs, uint32_t node);
/* The node counts for the new owner, even if that exceeds a share. */
void memfs_set_owner(struct memfs *fs, uint32_t node, uint32_t owner);

static inline uint32_t memfs_content(const struct memfs *fs, uint32_t node)
{
    return fs->nodes[node].content;
}

/* Visits `top` and all below it, parents first. */
static inline uint32_t memfs_next_below(const struct memfs *fs, uint32_t top, uint32_t n)
{
    const struct memfs_node *nodes = fs->nodes;
    if (nodes[n].first_child != MEMFS_NONE)
        return nodes[n].first_child;
    while (n != top && nodes[n].next == MEMFS_NONE)
        n = nodes[n].parent;
    return n == top ? MEMFS_NONE : nodes[n].next;
}

uint32_t memfs_child(const struct memfs *fs, uint32_t dir, const char *name, size_t bytes);

/* A new, empty node. E_EXISTS, E_FULL. */
err_t memfs_create(struct memfs *fs, uint32_t dir, const char *name, enum file_kind kind, uint32_t mode, uint32_t owner,
                   uint64_t now_ns, uint32_t *node_out);
/* A regular file without a name, which the caller holds. Whoever pays for `beside` pays for it. E_FULL. */
err_t memfs_create_unnamed(struct memfs *fs, uint32_t beside, uint32_t mode, uint32_t owner, uint64_t now_ns,
                           uint32_t *node_out);
/* One more name for a node. It is no directory. E_EXISTS, E_FULL. */
err_t memfs_link(struct memfs *fs, uint32_t node, uint32_t dir, const char *name, uint64_t now_ns);
/* The path of a linked node, written at the end of `buffer`; NULL if it has none that fits. */
const char *memfs_path(const struct memfs *fs, uint32_t node, char buffer[PATH_BYTES_MAX]);
/* Takes the name away; the node goes when it is no longer held. E_NOT_EMPTY. */
err_t memfs_unlink(struct memfs *fs, uint32_t node, uint64_t now_ns);
/* Moves node to dir/name, replacing what is there. vfs_rename has allowed it. E_NOT_EMPTY. */
err_t memfs_rename(struct memfs *fs, uint32_t node, uint32_t dir, const char *name, uint64_t now_ns);
/* Gives each node the other's name. */
void memfs_exchange(struct memfs *fs, uint32_t a, uint32_t b, uint64_t now_ns);
/* Gives a name the sequence that it had on another node, and the place in its directory that follows from it. It stays
 * where it is if MEMFS_TWINS_MAX names have that sequence. Calls for one directory are fast in rising order. */
void memfs_place(struct memfs *fs, uint32_t node, uint64_t sequence);

void memfs_hold(struct memfs *fs, uint32_t node);
void memfs_release(struct memfs *fs, uint32_t node);

uint32_t memfs_read(const struct memfs *fs, uint32_t node, uint64_t offset, void *to, uint32_t count);
/* The bytes from `offset` on, as far as they lie in a row in the pool, and at most *count. That may become 0. */
const void *memfs_peek(const struct memfs *fs, uint32_t node, uint64_t offset, uint32_t *count);
/* Writes as much as there are pages for; E_FULL only when that is nothing. */
err_t memfs_write(struct memfs *fs, uint32_t node, uint64_t offset, const void *from, uint32_t count, uint64_t now_ns,
                  uint32_t *written_out);
err_t memfs_truncate(struct memfs *fs, uint32_t node, uint64_t bytes, uint64_t now_ns);
/* For moving contents to and from `memory`: these change only the node's pages. */
uint32_t memfs_write_pages(struct memfs *fs, uint32_t node, uint64_t offset, const void *from, uint32_t count);
void memfs_free_pages(struct memfs *fs, uint32_t node);
void memfs_free_page(struct memfs *fs, uint32_t node, uint64_t offset); /* which is no hole */
/* The offset of the first page from `offset` on that is no hole; MEMFS_FILE_MAX if there is none. */
uint64_t memfs_next_page(const struct memfs *fs, uint32_t node, uint64_t offset);

/* The first entry whose sequence is at least `position`; MEMFS_NONE at the end. */
uint32_t memfs_entry(const struct memfs *fs, uint32_t dir, uint64_t position);
