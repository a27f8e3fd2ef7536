/* The history of jobs, in /data/.jobs/history. Functions block, and return 0 or an errno value.
 *
 * The elected scheduler is the only writer. It appends records, and may append one twice: the later one counts. It
 * removes records by replacing their file. A reader skips a damaged record, visits the others and returns EBADMSG.
 *
 * Jobs share files by groups of HISTORY_GROUP ids, so that neither writing nor listing costs a file for each:
 *
 *     jobs/GROUP           a struct job_summary for each finished job
 *     specs/GROUP.OWNER    their specifications, which other accounts cannot read
 *     specs/ID-TOKEN       the same for one that exceeds JOB_SPEC_MAX, in parts
 *     attempts/GROUP       a struct task_attempt for each ended attempt
 *     attempts/ID-TOKEN    the same for one large job or service
 *     index/, jobs/stamp   which groups a search can skip; see history_index.h
 *     reviewed             up to which date expiry has looked at the jobs that stay for their output
 *     inputs               the first 64 bits of the hashes of each failed job's inputs, which `job retry` needs */
#pragma once

#include <jobs/store.h>

#define HISTORY_GROUP      256u
#define HISTORY_INPUTS_MAX 512u /* in one call of history_add_inputs() */

/* ---- reading ---- */

typedef void history_job_visit(const struct job_summary *job, void *context);
typedef void history_attempt_visit(const struct task_attempt *attempt, void *context);

#define HISTORY_OWNER_WORDS 4u

/* A set of user ids. It can contain others by chance. */
struct history_owners {
    uint64_t bits[HISTORY_OWNER_WORDS];
};

static inline void history_owners_add(struct history_owners *owners, uint32_t user)
{
    owners->bits[user / 64 % HISTORY_OWNER_WORDS] |= 1ull << user % 64;
}

/* Both dates belong to it. */
struct history_period {
    uint64_t first_s, last_s;
};

/* A field that is zero matches all jobs. */
struct history_query {
    uint64_t since_s;              /* it finished at this time or later */
    uint64_t until_s;              /* it was submitted at this time or earlier */
    struct history_period outside; /* it finished before or after this */
    uint64_t element;              /* this can be the id of one of its tasks */
    uint32_t states;               /* a bit for each enum job_state */
    const char *name;
    struct history_owners owners;
    bool newest_first;
    bool is_done; /* ends the search */
};

/* Visits the jobs that match, and others of their groups, in order of id. `visit` may narrow the query or end it. */
int history_search(const struct history_query *query, history_job_visit *visit, void *context);
/* The numbers of the groups that have jobs, in any order. */
int history_groups(int (*visit)(uint64_t group, void *context), void *context);
/* These two return ENOENT if there is none. */
int history_find(uint64_t id, struct job_summary *job_out);
int history_spec(const struct job_summary *job, uint8_t **encoded_out, uint32_t *bytes_out); /* the caller frees it */
/* In the order in which they ended. */
int history_attempts(const struct job_summary *job, history_attempt_visit *visit, void *context);

/* How far a file has been read. All zeros is its start. */
struct history_position {
    uint64_t inode, end;
    uint32_t last_crc, last_bytes; /* of the frame before `end` */
};

/* Visits the inputs after the position, and advances it. ESTALE: records were removed, so the position is void. */
int history_inputs(struct history_position *position, void (*visit)(uint64_t hash_prefix, void *context),
                   void *context);
/* About how many there are, with repeats. It is 0 after an error. */
uint64_t history_inputs_estimate(void);

/* From now on, the process keeps copies of the files that it has read last, in 2 MiB. That serves a program with one
 * thread that asks for the details of one job after another. */
void history_remember_files(void);

/* ---- writing ---- */

/* Records that wait to be written. */
struct history_batch {
    uint8_t *bytes; /* aligned to 8 */
    uint32_t used, capacity;
};

/* These three do not block. False: the batch is full. `alone`: the job has many attempts, and gets its own file; it
 * must be the same for all of them. */
bool history_add_attempt(struct history_batch *batch, uint64_t id, uint64_t token, bool alone,
                         const struct task_attempt *attempt);
bool history_add_job(struct history_batch *batch, const struct job_summary *job, const void *spec, uint32_t spec_bytes);
bool history_add_inputs(struct history_batch *batch, const struct job_summary *job, const uint64_t *hash_prefixes,
                        uint32_t count);
/* Takes a job's records out of the batch. Does not block. */
void history_forget(struct history_batch *batch, uint64_t id);
/* Empties the batch. After an error, the next call continues with what is left. */
int history_write(struct history_batch *batch);

/* Removes the attempts of a service that ended before `before_ms` or are not among its newest `most`, except the
 * failures of ranks. That rewrites a file, so it waits until an eighth of them can go. */
int history_trim_attempts(uint64_t id, uint64_t token, uint64_t before_ms, uint64_t most);

struct history_name {
    uint64_t id, token;
};

/* Removes the records of the inputs of jobs, which are in order of id. That rewrites one file for all jobs. */
int history_release_inputs(const struct history_name *jobs, uint32_t count);
/* The same for jobs that are being removed. If /data has no space for the new file, their logs go first. */
int history_remove_inputs(const struct history_name *jobs, uint32_t count);
/* Removes jobs of one group with their logs, after history_remove_inputs(). It can be repeated after an error: a job is
 * listed until the rest is gone. */
int history_remove(const struct job_summary *jobs, uint32_t count);

/* Expiry need not look at the jobs that finished before this date. It is 0 after an error. */
uint64_t history_reviewed_s(void);
void history_set_reviewed(uint64_t date_s);

/* Completes the index if it is missing or unfinished. With `checks` it also replaces a damaged one, and adds unknown
 * groups and what the newest groups have gained behind its back. It may run beside the writer, which it excludes for
 * one short step at a time. After an error, the next call continues. */
int history_index_build(bool checks, void (*exclude_writer)(bool excludes));
