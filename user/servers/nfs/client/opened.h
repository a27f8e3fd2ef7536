/* Open files. Each calls the server as the user who has opened it. All functions block. */
#pragma once

#include <vfs/vfs.h>

#include "contents.h"
#include "events.h"

struct opened {
    struct hash_link by_id;
    uint64_t id;
    uint32_t references;
    struct inode *inode;
    const struct identity *who;
    uint32_t user;  /* Shoal's id of the opener */
    uint32_t flags; /* enum open_flags, and OPEN_BIND_BITS */
    uint64_t position;
    struct list in_batch; /* while its last append is not placed. Then the position becomes that append's end */
    uint32_t end_in_batch;
    struct mutex mutex; /* for the position and the listing */
    struct reader reader;
    struct listing listing;
    uint32_t errors_at_write, errors_at_sync; /* how many of the inode's write errors each call has reported */
    uint64_t task;                            /* the movable task that has last written through it, or 0 */
    uint64_t own_bytes;                       /* with OPEN_TASK_OUTPUT: the size if nobody else has written */
    struct list in_closing;
};

/* Who makes a request. */
struct client {
    const struct identity *who;
    uint32_t user;
    const struct file_ids *ids; /* may be NULL */
};

/* These two do not block. The first returns NULL without memory, and the second if there is no such file. */
struct opened *opened_create(struct inode *inode, const struct client *client, uint32_t flags);
struct opened *opened_hold(uint64_t id);
void opened_release(struct opened *o);
/* Until the writes are durable that a movable task has made through files which are closed. */
err_t opened_await_closed(uint64_t task);
/* For the end of the process: releases all locks, and removes the files that were only still open. */
void opened_end_all(void);

/* `offset` may be FILE_OFFSET_OWN. `to` is as for reads_copy. */
err_t opened_read(struct opened *o, uint64_t offset, void *to, uint32_t bytes, uint32_t *count_out);
err_t opened_write(struct opened *o, uint64_t offset, const void *from, uint32_t bytes, uint32_t *count_out);
err_t opened_seek(struct opened *o, int64_t offset, uint32_t whence, uint64_t *position_out);
err_t opened_truncate(struct opened *o, uint64_t bytes);
err_t opened_sync(struct opened *o);

/* Does not block, and gives the attributes as they are cached. */
struct file_attributes opened_describe(const struct opened *o);

/* ---- for an inode, whether open or not ---- */

err_t file_describe(struct inode *inode, const struct client *client, struct file_attributes *attributes_out);
/* `which` is an enum file_change. */
err_t file_change_attributes(struct inode *inode, const struct client *client, uint32_t which,
                             struct file_attributes values);
