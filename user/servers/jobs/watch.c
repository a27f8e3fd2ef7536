/* Turns changes of the replicated tables into events for the runner and the scheduler. Only the scheduler's node
 * watches the registrations and, as a rule, the head key; see standing.c. */
#include "runner/supervision/leftovers.h"
#include "server.h"

struct watch {
    enum cluster_watched watched;
    const char *prefix;
    uint64_t revision; /* 0: start at the present */
    uint32_t part, bytes;
    alignas(8) uint8_t changes[CLUSTER_WATCH_NEXT_CHANGES_MAX];
};

static struct os_mutex changed_lock;
static struct node_set changed_registrations;
static bool has_missed_registrations;

/* The change after this one or, with NULL, the first. NULL: there is none. */
static const struct cluster_change *change_after(const struct watch *w, const struct cluster_change *change)
{
    const uint8_t *next = w->changes;
    if (change)
        next = (const uint8_t *)change + ((sizeof *change + change->name_bytes + change->value_bytes + 7) & ~7ul);
    return next < w->changes + w->bytes ? (const void *)next : NULL;
}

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
    static _Atomic uint32_t known = LEVEL_PREVIOUS_RELEASE; /* below that, this server does not run */
    uint8_t rows[CLUSTER_VERSIONS_ROWS_MAX];
    uint32_t level, bytes;
    if (known < TABLES_LEVEL_NOW &&
        !cluster_versions(job_server.cluster, DEADLINE_NEVER, &level, rows, sizeof rows, &bytes) && level > known)
        known = level;
    return known;
}

/* 0: it is about another election. */
static uint32_t registering_node(const struct cluster_change *change)
{
    char name[SCHED_KEY_MAX];
    snprintf(name, sizeof name, "%.*s", (int)change->name_bytes, (const char *)(change + 1));
    if (strncmp(name, REGISTRATION_PREFIX, strlen(REGISTRATION_PREFIX)) != 0)
        return 0;
    return (uint32_t)strtoul(name + strlen(REGISTRATION_PREFIX), NULL, 10);
}

/* With NULL, changes may have been missed. */
static void note_registrations(const struct watch *w)
{
    os_mutex_lock(&changed_lock);
    has_missed_registrations |= !w;
    for (const struct cluster_change *change = NULL; w;) {
        change = change_after(w, change);
        if (!change)
            break;
        node_set_add(&changed_registrations, registering_node(change));
    }
    os_mutex_unlock(&changed_lock);
    os_signal(job_server.scheduler_events, SCHEDULER_REGISTRATIONS);
}

bool registrations_take_changed(struct node_set *changed_out)
{
    os_mutex_lock(&changed_lock);
    const bool is_complete = !has_missed_registrations;
    *changed_out = changed_registrations;
    changed_registrations = (struct node_set){0};
    has_missed_registrations = false;
    os_mutex_unlock(&changed_lock);
    return is_complete;
}

static void election_thread(void)
{
    static struct watch w = {.watched = CLUSTER_WATCH_ELECTIONS};
    for (uint64_t known = 0;;) {
        uint64_t fence = 0, holder = 0, revision;
        uint8_t value[CLUSTER_ELECTED_VALUE_MAX];
        uint32_t bytes;
        const bool was_elected = job_server.scheduler_node == job_server.node;
        w.prefix = was_elected ? SCHED_KEY_PREFIX : SCHEDULER_ELECTION;
        const bool continues = watch_next(&w);
        if (was_elected)
            note_registrations(continues ? &w : NULL);
        err_t err = cluster_elected(job_server.cluster, DEADLINE_NEVER, SCHEDULER_ELECTION, &fence, &holder, &revision,
                                    value, sizeof value, &bytes);
        if (err && err != E_NOT_FOUND)
            w.revision = 0;
        standing_note_election(fence, PROCESS_ID_NODE(holder));
        if (!was_elected && job_server.scheduler_node == job_server.node)
            note_registrations(NULL);
        if (fence != known)
            os_signal(job_server.runner_events, RUNNER_NEW_SCHEDULER);
        known = fence;
    }
}

err_t check_finalized(void)
{
    struct cluster_status status;
    uint32_t bytes;
    if (cluster_status(job_server.cluster, DEADLINE_NEVER, &status, sizeof status, &bytes) ||
        status.state != CLUSTER_MEMBER)
        return E_AGAIN;
    return status.reason == CLUSTER_REASON_NOT_FINALIZED ? E_NOT_FINALIZED : E_OK;
}

void await_finalized(void)
{
    for (uint32_t state;; pause_ms(RETRY_MS)) {
        (void)cluster_wait_state(job_server.cluster, DEADLINE_NEVER, CLUSTER_MEMBER, &state);
        if (check_finalized() == E_OK)
            return;
    }
}

/* Blocks. */
static void await_first_job(struct watch *w)
{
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

/* The scheduler signals its own node's runner itself. */
static void signal_changes(const struct watch *w)
{
    bool is_concerned = false;
    for (const struct cluster_change *change = change_after(w, NULL); change; change = change_after(w, change)) {
        const char *value = (const char *)(change + 1) + change->name_bytes;
        is_concerned |= sched_head_may_concern(value, change->value_bytes, job_server.node);
    }
    if (is_concerned && job_server.scheduler_node != job_server.node)
        os_signal(job_server.runner_events, RUNNER_ALLOCATIONS);
}

void head_thread(void)
{
    static struct watch w = {.watched = CLUSTER_WATCH_KEYS, .prefix = SCHED_HEAD_KEY};
    await_finalized();
    await_first_job(&w);
    activate();
    for (;;) {
        if (standing_await_gap())
            w.revision = w.part = 0;
        if (watch_next(&w))
            signal_changes(&w);
        else
            os_signal(job_server.runner_events, RUNNER_ALLOCATIONS);
    }
}
