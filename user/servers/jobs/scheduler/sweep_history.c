/* Removes expired jobs with their logs, and keeps the history's index whole. The index names the groups with expired
 * jobs, so the work follows what expires and not what stays. Each step takes history_files by itself, and a later sweep
 * repeats what a lost scheduler has left undone.
 *
 * Unless an admin has set `job_history_days`, an expired batch job that has a log stays, and only loses its inputs.
 * Such jobs pile up for years. So a search begins at the date up to which the last one has reviewed them. */
#include <errno.h>
#include <sys/stat.h>

#include "bloom.h"
#include "sweep.h"

#define STEP_JOBS    64u
#define STEP_NAMES   8192u /* two hours of a cluster that runs 100,000 jobs a day */
#define QUIET_MS     1000u
#define POLL_MS      100u
#define YIELDS_MAX   (STEP_JOBS / 4)
#define ATTEMPTS_MAX 50000u /* that a service keeps: 4 MB */

/* sched_expired_before() and sched_expired_after(). The period between them can grow during a sweep. */
static _Atomic uint64_t first_kept_s, last_kept_s;
static uint64_t first_expired_group = UINT64_MAX, last_expired_group; /* since the logs were swept */

void expiry_follow_dates(void)
{
    first_kept_s = sched_expired_before(sched);
    last_kept_s = sched_expired_after(sched);
}

static bool is_expired(uint64_t date_s)
{
    return date_s < first_kept_s || date_s > last_kept_s;
}

static void exclude_writer(bool excludes)
{
    if (excludes)
        os_mutex_lock(&history_files);
    else
        os_mutex_unlock(&history_files);
}

/* ---- jobs ---- */

struct expiry {
    struct history_query query;
    union {
        struct history_name names[STEP_NAMES];
        struct job_summary jobs[STEP_JOBS]; /* of one group */
    };
    uint32_t count;
    uint64_t reviewed_s; /* the next search need not look at the jobs that finished earlier */
    int error;
};

/* The query's period is fixed, so the second search removes no job that the first has spared. */
static bool is_due(struct expiry *e, const struct job_summary *job)
{
    const uint64_t date_s = job->row.finished_s;
    if (date_s < e->query.since_s || (date_s >= e->query.outside.first_s && date_s <= e->query.outside.last_s))
        return false;
    if (is_expired(date_s) && !snapshot_has(job->row.id))
        return true;
    e->reviewed_s = smaller(e->reviewed_s, date_s);
    return false;
}

static int stop_at_segment(const char *path, void *unused)
{
    return EEXIST;
}

/* In doubt it does. */
static bool stays_for_its_output(struct expiry *e, const struct job_summary *job)
{
    if (!snapshot.keeps_output || job->row.restart == JOB_RESTART_ALWAYS)
        return false;
    const int error = store_log_segments(job->row.id, job->token, stop_at_segment, NULL);
    if (error && error != EEXIST)
        e->reviewed_s = smaller(e->reviewed_s, job->row.finished_s);
    return error;
}

/* Waits for a pause between submissions. It lets fewer pass than a full step removes, so expiry is not starved. */
static void yield_to_submissions(void)
{
    const uint64_t first = submissions_seen().count;
    for (uint64_t waited_ms = 0; waited_ms < YIELDS_MAX * QUIET_MS; waited_ms += POLL_MS) {
        const struct submissions seen = submissions_seen();
        if (seen.count - first >= YIELDS_MAX || now_ns() - seen.last_ns >= QUIET_MS * 1000000ull)
            return;
        pause_ms(POLL_MS);
    }
}

static void remove_noted(struct expiry *e, bool are_inputs)
{
    if (!e->count || e->error)
        return;
    yield_to_submissions();
    exclude_writer(true);
    if (are_inputs && snapshot.keeps_output)
        e->error = history_release_inputs(e->names, e->count);
    else if (are_inputs)
        e->error = history_remove_inputs(e->names, e->count);
    else
        e->error = history_remove(e->jobs, e->count);
    exclude_writer(false);
    e->query.is_done = e->error != 0;
    e->count = 0;
}

static void note_name(const struct job_summary *job, void *context)
{
    struct expiry *e = context;
    if (e->count == STEP_NAMES)
        remove_noted(e, true);
    if (is_due(e, job))
        e->names[e->count++] = (struct history_name){job->row.id, job->token};
}

static void note_job(const struct job_summary *job, void *context)
{
    struct expiry *e = context;
    const uint64_t group = job->row.id / HISTORY_GROUP;
    if (e->count == STEP_JOBS || (e->count && e->jobs[0].row.id / HISTORY_GROUP != group))
        remove_noted(e, false);
    if (is_due(e, job) && !stays_for_its_output(e, job)) {
        e->jobs[e->count++] = *job;
        first_expired_group = smaller(first_expired_group, group);
        last_expired_group = larger(last_expired_group, group);
    }
}

/* The records of all inputs share a file, so they go first and together. */
int expiry_remove_jobs(void)
{
    const struct history_period kept = {first_kept_s, last_kept_s};
    if (!kept.first_s)
        return 0;
    struct expiry *e = calloc(1, sizeof *e);
    if (!e)
        return ENOMEM;
    const uint64_t reviewed_s = snapshot.notes_review ? history_reviewed_s() : 0;
    e->query.outside = kept;
    e->query.since_s = smaller(reviewed_s, kept.first_s);
    e->reviewed_s = kept.first_s;
    int error = history_search(&e->query, note_name, e);
    remove_noted(e, true);
    if ((!error || error == EBADMSG) && !e->error) {
        error = history_search(&e->query, note_job, e);
        remove_noted(e, false);
    }
    if (e->error)
        error = e->error;
    else if ((!error || error == EBADMSG) && snapshot.notes_review && e->reviewed_s != reviewed_s)
        history_set_reviewed(e->reviewed_s);
    free(e);
    return error;
}

/* ---- logs without a job ---- */

static bool is_in_tables(const char *path, void *unused)
{
    const uint64_t id = strtoull(strrchr(path, '/') + 1, NULL, 10);
    return id > snapshot.last_id || snapshot_has(id);
}

static int note_spared_group(uint64_t group, void *spared)
{
    if (group < first_expired_group || group > last_expired_group)
        bloom_add(spared, group);
    return 0;
}

/* A log is looked at only while jobs of its group expire, or if the group has none. */
static bool log_is_used(const char *path, void *spared)
{
    const uint64_t id = strtoull(strrchr(path, '/') + 1, NULL, 10);
    struct job_summary job;
    struct stat status;
    return is_in_tables(path, NULL) || bloom_may_contain(spared, id / HISTORY_GROUP) || stat(path, &status) != 0 ||
           !is_expired((uint64_t)status.st_mtime) || history_find(id, &job) != ENOENT;
}

/* They are left by a scheduler that ended halfway, or by the loss of the tables. */
int expiry_remove_logs(void)
{
    struct bloom spared;
    if (!snapshot.is_thorough || !first_kept_s)
        return 0;
    int error = bloom_create(&spared, 0, snapshot.salt);
    if (!error)
        error = history_groups(note_spared_group, &spared);
    if (!error)
        error = store_sweep_logs(log_is_used, &spared);
    if (!error) {
        first_expired_group = UINT64_MAX;
        last_expired_group = 0;
    }
    free(spared.bits);
    return error;
}

/* ---- the rest ---- */

int expiry_trim_attempts(void)
{
    int first_error = 0;
    for (size_t i = 0; i < snapshot.service_count; i++) {
        const struct history_name *service = &snapshot.services[i];
        exclude_writer(true);
        const int error = history_trim_attempts(service->id, service->token, first_kept_s * 1000, ATTEMPTS_MAX);
        exclude_writer(false);
        if (!first_error)
            first_error = error;
    }
    return first_error;
}

int expiry_keep_index(void)
{
    return history_index_build(snapshot.is_thorough, exclude_writer);
}
