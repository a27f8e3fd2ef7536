/* An independent model of the tables: flat arrays and linear searches, sharing only the entry decoder with lib/tables.
 * It applies each committed entry once. The result and the whole state of the first replica have to match it. */
#pragma once

#include "sim.h"

#define MODEL_ROWS       512u
#define MODEL_NAME_BYTES 48u
#define MODEL_TASKS      3u
#define ANY_PROCESS      UINT64_MAX

/* A table keeps its rows in the order of insertion. */
#define TABLE(type)                                                                                                    \
    struct {                                                                                                           \
        uint32_t count;                                                                                                \
        type rows[MODEL_ROWS];                                                                                         \
    }
#define EACH(row, table)                                                                                               \
    for (__typeof__ (&(table).rows[0])(row) = (table).rows; (row) < (table).rows + (table).count; (row)++)
#define ADD(table)         (model_require_room((table).count), &(table).rows[(table).count++])
#define REMOVE(table, row) memmove((row), (row) + 1, (size_t)((table).rows + --(table).count - (row)) * sizeof(*(row)))

struct model_owner {
    uint32_t node;
    uint64_t process;
};

struct model_node {
    char alias; /* the one letter that it was renamed to; 0: none */
    bool live;
    uint32_t wish, level;
    uint64_t boot, log, renewed_ns, renewal; /* boot 0: it has not joined */
    uint64_t live_since;                     /* index */
    bool applied[16384];                     /* by sequence */
};

struct model_key {
    char name[MODEL_NAME_BYTES];
    uint8_t *value;
    uint32_t bytes;
    uint64_t revision, session;
};

struct model_session {
    struct model_owner owner;
    uint64_t id, last_number;
    struct tables_result last_result;
};

struct model_name {
    char name[MODEL_NAME_BYTES];
    struct model_owner owner;
    uint64_t export_id;
};

struct model_lock {
    char name[MODEL_NAME_BYTES];
    bool exists;
    uint64_t mode, permits, newest_fence, delay_ns, delayed_until_ns;
};

struct model_request {
    struct model_lock *lock;
    struct model_owner owner;
    uint64_t ticket, fence, mode, delay_ns;
    char value[MODEL_NAME_BYTES];
};

struct model_job {
    uint64_t id, count;
    struct model_task {
        uint32_t state, node, cause;
        uint64_t boot;
        bool stopped;
    } tasks[MODEL_TASKS];
};

struct model {
    uint64_t index, term, now_ns, room, lease_ns, lease_grace_ns;
    uint64_t lease_changed; /* index of the last entry that changed the length */
    uint64_t next_fence, fence_offset, last_sequence, last_job;
    uint64_t size; /* of a snapshot before this entry: the one figure that is taken from lib/tables */
    uint32_t level;
    uint32_t slice_left; /* rows that this entry may still release */
    struct tables_cluster_key key;
    struct model_node nodes[NODES_AT_MOST + 1];
    TABLE(struct model_key) keys;
    TABLE(struct model_session) sessions;
    TABLE(struct model_name) names;
    TABLE(struct model_lock) locks;
    TABLE(struct model_request) requests;
    TABLE(struct model_job) jobs;
};
extern struct model model;

typedef struct tables_result model_rule(const struct tables_op *op);

static inline struct tables_result refuse(err_t err)
{
    return (struct tables_result){.err = err};
}

static inline struct tables_result succeed(uint64_t value)
{
    return (struct tables_result){.value = value};
}

static inline struct tables_text text_of(const char *string)
{
    return (struct tables_text){string, (uint32_t)strlen(string)};
}

static inline bool is_named(const char *name, struct tables_text text)
{
    return name[text.bytes] == 0 && memcmp(name, text.at, text.bytes) == 0;
}

static inline bool is_owner(struct model_owner owner, uint32_t node, uint64_t process)
{
    return owner.node == node && (process == ANY_PROCESS || owner.process == process);
}

/* model.c */
void model_start(void);
void model_check_entry(const struct tables *t, const struct raft_entry *entry, uint64_t size_before,
                       const struct tables_result *result);
void model_require_room(uint32_t count);
void model_copy_name(char to[MODEL_NAME_BYTES], struct tables_text name);
bool model_is_full(uint32_t eighths);
uint32_t model_slice_rows(void);
bool model_take_from_slice(void); /* false: this entry releases no more rows */

/* model_compare.c */
void model_compare(const struct tables *t);

/* model_keys.c */
model_rule model_put, model_delete, model_append, model_txn, model_session_open, model_session_close, model_name_put,
    model_name_delete;
struct model_key *model_key(struct tables_text name); /* NULL: none */
void model_end_sessions_and_names(uint32_t node, uint64_t process);

/* model_locks.c */
model_rule model_acquire, model_cancel, model_unlock, model_elected_set;
struct model_request *model_holder(struct tables_text name, uint64_t fence); /* NULL: none */
void model_end_requests(uint32_t node, uint64_t process, bool holding, uint64_t least_delay_ns);
void model_run_delays(void);

/* model_jobs.c */
model_rule model_job_submit, model_job_place, model_job_report, model_job_kill;
void model_end_tasks(uint32_t node);

/* recorded.c: the request ends with its process or its node */
void recorded_request_lost(const struct model_request *r);
