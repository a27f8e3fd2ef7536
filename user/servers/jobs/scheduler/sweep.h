/* What the parts of a sweep share. sweep.c has the rules. */
#pragma once

#include <jobs/history.h>

#include "scheduler.h"

extern struct sweep_snapshot {
    uint64_t last_id, salt;
    bool expires;
    bool keeps_output;             /* a batch job that has a log does not expire */
    bool notes_review;             /* and the history records how far such jobs were looked at */
    bool is_thorough;              /* it also looks for what only a fault leaves */
    struct history_name *services; /* that have restarted tasks */
    size_t service_count;
    uint64_t *used; /* sorted: job ids, and the first 64 bits of input hashes; a collision only keeps a file */
    size_t count;
    struct movable {
        uint64_t task; /* a job has one with the rank JOB_TASKS_MAX, before which are those of its tasks that go on */
        uint32_t unused_up_to;
    } *movables; /* sorted */
    size_t movable_count;
} snapshot;

bool snapshot_has(uint64_t number);

struct submissions {
    uint64_t count;
    uint64_t last_ns; /* of one, or of the start of its upload */
};

/* sweep_inputs.c. The first is for the scheduler's thread, at the snapshot. False: out of memory. */
bool inputs_watch(void);
int inputs_sweep(void);
struct submissions submissions_seen(void);

/* sweep_history.c. The first is for the scheduler's thread, before the history gets new dates. */
void expiry_follow_dates(void);
int expiry_remove_jobs(void);
int expiry_remove_logs(void);
int expiry_trim_attempts(void);
int expiry_keep_index(void);
