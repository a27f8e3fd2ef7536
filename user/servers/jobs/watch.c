/* Turns changes of the replicated tables into events for the runner and the scheduler. */
#include "runner/supervision/leftovers.h"
#include "server.h"

struct watch {
    enum cluster_watched watched;
    const char *prefix;
    uint64_t revision; /* 0: start at the present */
    uint32_t part, bytes;
    _Alignas(8) uint8_t changes[CLUSTER_WATCH_NEXT_CHANGES_MAX];
};

/* Blocks until there are changes. False: some may have been missed, so the caller reads the current state. */
static bool watch_next(struct watch *w)
{
    for (uint32_t state;;) {
        bool continues = w->revision != 0;
        uint64_t oldest;
        err_t err = cluster_watch_next(job_server.cluster, DEADLINE_NEVER, w->watched, w->revision, w->part, w->prefix,
                                       &w->revision, &w->part, &oldest, w->changes, sizeof w->changes, &w->bytes);
        if (!err && !oldest)
            return continues;
        w->revision = w->part = 0;
        if (err) {
            pause_ms(RETRY_MS);
            (void)cluster_wait_state(job_server.cluster, DEADLINE_NEVER, CLUSTER_MEMBER, &state);
        }
    }
}

uint32_t format_level(void)
{
    static _Atomic uint32_t known;
    uint8_t rows[CLUSTER_VERSIONS_ROWS_MAX];
    uint32_t level, bytes;
    if (known < TABLES_LEVEL_NOW &&
        !cluster_versions(job_server.cluster, DEADLINE_NEVER, &level, rows, sizeof rows, &bytes) && level > known)
        known = level;
    return known;
}

static void election_thread(void)
{
    static struct watch w = {.watched = CLUSTER_WATCH_ELECTIONS, .prefix = SCHED_KEY_PREFIX};
    for (uint64_t known = 0;;) {
        uint64_t fence = 0, holder = 0, revision;
        uint8_t value[CLUSTER_ELECTED_VALUE_MAX];
        uint32_t bytes;
        (void)watch_next(&w);
        os_signal(job_server.scheduler_events, SCHEDULER_REGISTRATIONS);
        err_t err = cluster_elected(job_server.cluster, DEADLINE_NEVER, SCHEDULER_ELECTION, &fence, &holder, &revision,
                                    value, sizeof value, &bytes);
        if (err && err != E_NOT_FOUND)
            w.revision = 0;
        job_server.scheduler_node = PROCESS_ID_NODE(holder);
        if (fence != known)
            os_signal(job_server.runner_events, RUNNER_NEW_SCHEDULER);
        known = fence;
    }
}

/* Blocks. */
static void await_first_job(struct watch *w)
{
    uint32_t state;
    (void)cluster_wait_state(job_server.cluster, DEADLINE_NEVER, CLUSTER_MEMBER, &state);
    while (!watch_next(w)) {
        err_t err = cluster_records(job_server.cluster, DEADLINE_NEVER, SCHED_KEY_PREFIX, "", w->changes,
                                    sizeof w->changes, &w->bytes);
        if (!err && w->bytes)
            return;
        if (err)
            w->revision = 0;
    }
}

static void activate(void)
{
    struct cluster_status status;
    uint32_t bytes;
    while (cluster_status(job_server.cluster, DEADLINE_NEVER, &status, sizeof status, &bytes) || !status.node)
        pause_ms(RETRY_MS);
    job_server.node = status.node;
    job_server.active = true;
    leftovers_of_earlier_tasks();
    if (!thread_start(runner_thread) || !thread_start(election_thread) || !thread_start(scheduler_thread) ||
        !thread_start(standing_thread))
        server_restart("out of memory");
}

static void signal_changes(const struct watch *w)
{
    uint64_t nodes = 0;
    for (size_t at = 0; at < w->bytes;) {
        const struct cluster_change *change = (const void *)(w->changes + at);
        const char *name = (const char *)(change + 1);
        const bool is_head = change->name_bytes == strlen(SCHED_HEAD_KEY); /* the keys of halts are longer */
        if (is_head)
            nodes |= sched_head_nodes(name + change->name_bytes, change->value_bytes);
        else
            os_signal(job_server.scheduler_events, SCHEDULER_HALTS);
        at += (sizeof *change + change->name_bytes + change->value_bytes + 7) & ~7ul;
    }
    if (nodes & sched_node_bit(job_server.node))
        os_signal(job_server.runner_events, RUNNER_ALLOCATIONS);
}

void head_thread(void)
{
    static struct watch w = {.watched = CLUSTER_WATCH_KEYS, .prefix = SCHED_WATCH_PREFIX};
    await_first_job(&w);
    activate();
    for (;;) {
        if (watch_next(&w)) {
            signal_changes(&w);
        } else {
            os_signal(job_server.runner_events, RUNNER_ALLOCATIONS);
            os_signal(job_server.scheduler_events, SCHEDULER_HALTS);
        }
    }
}
