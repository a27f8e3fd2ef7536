/* Checkpoints in /data. Each task has a directory, in which a checkpoint's number names these files:
 *
 *     NUMBER.image     a header, then records that describe the task (user/bin/mover/image.h)
 *     NUMBER.pages     the pages that no earlier checkpoint had; later images refer to them too
 *     NUMBER.changes   what undoes the task's changes to /data since then (abi/changes.h)
 *     NUMBER.journal   the same below LEVEL_RECOVERY (abi/journal.h)
 *     NUMBER.removed/  hidden links to what the task has removed since then
 *     NUMBER.open/     hidden links to the files that it had open
 *     NUMBER.locks/    while this exists, so do the locks of a task that has left its node
 *     NUMBER.manifest  of a job's members (manifest.h)
 *
 * Functions that return int give 0 or an errno value, and block. */
#pragma once

#include <abi/changes.h>
#include <jobs/store.h>

#define CHECKPOINT_ROOT    STORE_MOUNT CHECKPOINTS_DIRECTORY
#define CHECKPOINT_MAGIC   0x54504b43u /* "CKPT" */
#define CHECKPOINT_VERSION 2u          /* from LEVEL_RECOVERY on. It only adds kinds of records to version 1 */
#define CHECKPOINT_MEMBERS 3u          /* the version of a member's image, which again only adds kinds of records */
#define CHECKPOINT_PACKS   32u
#define IMAGE_SUFFIX       ".image"
#define PAGES_SUFFIX       ".pages"
#define LOCKS_SUFFIX       ".locks"

struct checkpoint_header {
    uint32_t magic, version;
    uint32_t checksum;      /* CRC-32C of the rest of the header */
    uint32_t body_checksum; /* and of all after it */
    uint64_t body_bytes;
    uint64_t task, number;
    uint64_t output_bytes;              /* that its allocation had written */
    uint64_t ran_ms;                    /* in all allocations, for --timeout */
    uint64_t monotonic_ns, realtime_ns; /* the task's clocks */
    uint8_t key[32];                    /* of the hashes of pages */
    uint32_t cpu_features, pack_count;
    uint64_t packs[CHECKPOINT_PACKS]; /* the numbers of the files with its pages */
};

/* What bin/mover ends with. Unless it is 0, its output is the reason. */
enum mover_status {
    MOVER_FAILED = 3,
    MOVER_DAMAGED = 4,
    MOVER_CANNOT_UNDO = 5,
    MOVER_UNREADABLE = 6, /* /data has no good copy of a part of the checkpoint, for now or for ever */
    MOVER_REFUSED = 7,    /* the task has something that cannot be saved */
    MOVER_UNSETTLED = 8   /* a member cannot be saved at the instant of this cut */
};

/* A member's mover writes this to its output, and reads an enum mover_answer of one byte from its input. */
struct mover_arrival {
    uint32_t zero;    /* no reason begins so */
    uint32_t barrier; /* enum barrier. BARRIER_NONE: it has switched to the cut's journal */
    uint64_t value; /* BARRIER_CAPTURED: the checksum of its streams. BARRIER_CHECKED: the allocation that was saved */
};

enum mover_answer { MOVER_GO_ON, MOVER_GIVE_UP, MOVER_OUTCOME_UNKNOWN };

/* Its startup handles, beside the task's own STARTUP_CLUSTER and STARTUP_EXTRA. */
enum { MOVER_CONTROL = 17, MOVER_OUTPUT = 18, MOVER_ERRORS = 19, MOVER_STREAM = 20 };

static inline uint64_t checkpoint_task(uint64_t job, uint32_t rank)
{
    return job << TASK_RANK_BITS | rank;
}

/* Numbers rise from allocation to allocation, so two copies of a task never write the same file. */
static inline uint64_t checkpoint_number(uint32_t allocation, uint32_t count)
{
    return (uint64_t)allocation << 32 | count;
}

static inline uint32_t checkpoint_allocation(uint64_t number)
{
    return (uint32_t)(number >> 32);
}

/* With a NULL suffix, the task's directory. */
void checkpoint_path(uint64_t task, uint64_t number, const char *suffix, char path_out[STORE_PATH_MAX]);
uint32_t checkpoint_header_checksum(const struct checkpoint_header *header);
/* EBADMSG: it is damaged. ENOTSUP: it has a later version. */
int checkpoint_header_read(uint64_t task, uint64_t number, struct checkpoint_header *header_out);
/* Makes a checkpoint unusable, if `instead` has a good header. */
int checkpoint_discard(uint64_t task, uint64_t number, uint64_t instead);
/* Removes the files below `newest` that neither it nor `previous` (0: none) needs. */
int checkpoint_collect(uint64_t task, uint64_t newest, uint64_t previous);
/* For a task that runs: ends the locks that its checkpoints hold and, if it never returns to one, their open files. */
int checkpoint_release(uint64_t task, bool may_return);
/* Removes the files of this allocation and all earlier ones. */
int checkpoint_remove(uint64_t task, uint32_t allocation);
/* Removes each task's files up to the allocation that `unused_up_to` returns for it. */
int checkpoint_sweep(uint32_t (*unused_up_to)(uint64_t task));

/* Two digests, neither of which is 0. The high half covers the features that this node's programs can use. The low half
 * is that of releases 0.3 and 0.4, which firmware settings also change. */
uint64_t checkpoint_cpu_features(void);
