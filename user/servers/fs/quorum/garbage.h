/* The queues of what this server knows to be garbage. heal/reaper.c deletes it. */
#pragma once

#include "fs.h"

#define REAPER_BATCH_ITEMS 256u
#define REAPER_ITEMS_MAX   16384u

struct value;

enum garbage_kind {
    GARBAGE_CHUNKS,      /* detail: how many levels of the manifest below the chunk go with it */
    GARBAGE_LINK,        /* id: an inode; detail: a link that has no entry, or 0 */
    GARBAGE_REGISTER,    /* nothing refers to it */
    GARBAGE_TRANSACTION, /* a successful transaction's record, with the intents that name it */
    GARBAGE_SPARE        /* a transaction record, unless a transaction has taken it by then */
};

struct garbage {
    enum garbage_kind kind;
    uint64_t id, detail;
};

/* Chunks that a commit has replaced, and that a snapshot may have. */
struct superseded {
    uint64_t id, index;
    uint8_t level;
    bool is_shallow; /* the chunks below it stay */
};

struct shared_garbage {
    uint64_t inode;
    uint32_t birth_epoch; /* of the commit */
    bool has_versions;
    uint64_t kept_below; /* the version after the commit; 0: no kept state has the chunk */
    struct superseded chunk;
};

struct reaper {
    struct array queue, shared; /* struct garbage; chunks that a snapshot may have */
    struct array postponed;     /* struct garbage for whose version there was no room */
    uint64_t queued, finished;
    bool is_urgent; /* the queues have more than a few transactions, or somebody waits for them */
    struct event work, progress;
};

void reaper_add(struct fs *fs, struct garbage garbage);
/* `written` is the inode after the commit. */
void reaper_add_superseded(struct fs *fs, const struct value *written, struct superseded chunk, bool may_be_kept);
void reaper_add_shared(struct fs *fs, const struct shared_garbage *shared);
struct garbage garbage_of(struct superseded chunk);
void reaper_resume(struct fs *fs);   /* after a snapshot was removed */
void reaper_flush(struct fs *fs);    /* waits, for a bounded time, until all that is queued is deleted */
void reaper_throttle(struct fs *fs); /* the same, if the queue is long */
