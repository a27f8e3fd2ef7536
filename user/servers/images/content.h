/* The images that are in use on this node, and their caches: unpacked blocks, and mapped files. All roots of
 * an image share them. Safe for threads; whatever reads /data blocks, and does so without the caches' lock. */
#pragma once

#include <abi/known_paths.h>
#include <images/erofs.h>
#include <images/store.h>
#include <os/sync.h>
#include <vfs/lookups.h>

#include "pin.h"

#define WORKER_PRIORITY 18u

struct content {
    image_hash hash;
    struct image_header *index;
    struct erofs fs;
    uint64_t serial;       /* unique since the server started */
    uint64_t table_at;     /* of the page that stands for the table of release 0.7 */
    uint32_t mapped_files; /* grows only while it has users */
    /* Private to content.c and blocks.c. */
    struct content *next;
    uint32_t store;
    uint32_t users;
    uint64_t unused_since_ns;
    struct os_mutex reading; /* guards `fd` and the two buffers */
    int fd;
    uint8_t *packed, *unpacked;
    struct os_mutex pinning; /* guards `pin` */
    struct pin pin;
    handle_t cache; /* of the unpacked file system, and then that page */
    struct user_table *tables;
};

extern uint64_t content_node_bytes; /* the memory of the node */

/* Before each content_open, one caller at a time. A node that uses no image pays for nothing. */
err_t content_start(void);
/* Blocks. Errors as for images.mount. */
err_t content_open(const char *hash, uint32_t user, struct content **content_out);
/* For an errno value of <images/store.h>. */
err_t content_error(int error);
void content_close(struct content *c);
/* Gives the caller behind a Reply a standing grant for the unpacked file system. */
err_t content_grant(const struct content *c, handle_t reply);
/* The same for the user's table of known paths, as vfs_cache_lend. */
uint64_t content_lend_table(struct content *c, uint32_t user, handle_t reply, uint64_t *buckets_out);
/* Ends both kinds of grants in all layers. */
void content_recall(const struct content *c);
void content_add_known(struct content *c, uint32_t user, const struct lookup_entry *entry);

/* blocks.c. These block. */
err_t blocks_reopen(struct content *c); /* the image's file */
err_t read_exactly(int fd, uint64_t offset, void *to, size_t bytes);
err_t blocks_read(struct content *c, uint64_t position, void *to, size_t bytes); /* of the unpacked file system */

/* mapped.c. Blocks. A new handle to a sealed Memory that shows the file. */
err_t content_memory(struct content *c, uint64_t inode, const struct erofs_data *data, handle_t *memory_out);
void mapped_drop_unused(uint64_t linger_ns);
