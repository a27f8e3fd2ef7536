/* A job's ranks and attempts, from the tables and the history, and `job retry`. Where the tables have a row for a rank,
 * it is newer than the history. */
#include "../private.h"

#include <base/try.h>
#include <base/vector.h>
#include <jobs/history.h>
#include <sched/sched.h>

static bool bit_is_set(const uint8_t *bits, uint32_t n)
{
    return bits[n / 8] >> n % 8 & 1;
}

static void bit_assign(uint8_t *bits, uint32_t n, bool value)
{
    bits[n / 8] = (uint8_t)((bits[n / 8] & ~(1u << n % 8)) | (uint32_t)value << n % 8);
}

/* Whole calls of scheduler.retry. */
static uint8_t *bits_make(uint32_t count)
{
    return calloc(count / JOB_RETRY_RANKS + 1, JOB_RETRY_RANKS / 8);
}

struct task_row control_attempt_row(const struct task_attempt *a)
{
    return (struct task_row){.allocation = a->allocation,
                             .rank = a->rank,
                             .attempt = a->attempt,
                             .node = a->node,
                             .code = a->code,
                             .cause = a->cause,
                             .state = TASK_ENDED,
                             .stop = a->stop};
}

/* Waits until the history has what has ended so far. */
static err_t flush(struct control *c, const struct job_summary *job)
{
    err_t err = job->in_tables ? SCHEDULER_CALL(c, flush) : E_OK;
    if (err != E_IO)
        return err;
    return control_fail(c, err, "the history cannot be stored in " STORE_MOUNT " at present; see `fs status`");
}

/* ---- attempts ---- */

struct attempts {
    uint32_t rank;
    control_attempt_visit *visit;
    void *context;
    uint8_t *seen; /* a bit for each allocation */
    size_t seen_bytes;
    uint32_t count, succeeded;
};

/* An attempt is stored again after a failover, then without its measurements. So here the first record counts. */
static void visit_once(const struct task_attempt *attempt, void *context)
{
    struct attempts *a = context;
    size_t bytes = attempt->allocation / 8 + 1;
    uint8_t *seen = bytes > a->seen_bytes ? realloc(a->seen, 2 * bytes) : NULL;
    if (seen) {
        memset(seen + a->seen_bytes, 0, 2 * bytes - a->seen_bytes);
        a->seen = seen;
        a->seen_bytes = 2 * bytes;
    }
    if (!attempt->allocation || (bytes <= a->seen_bytes && bit_is_set(a->seen, attempt->allocation)))
        return;
    if (bytes <= a->seen_bytes)
        bit_assign(a->seen, attempt->allocation, true);
    a->count++;
    if (attempt->outcome == ATTEMPT_SUCCEEDED)
        a->succeeded++;
    if (a->rank == CONTROL_ALL_RANKS || a->rank == attempt->rank)
        a->visit(attempt, a->context);
}

static void count_running(const struct task_row *task, void *count)
{
    if (task->state == TASK_PLACED || task->state == TASK_RUNNING)
        (*(uint32_t *)count)++;
}

err_t control_attempts_each(struct control *c, const struct job_summary *job, uint32_t rank,
                            control_attempt_visit *visit, void *context)
{
    struct attempts a = {.rank = rank, .visit = visit, .context = context};
    bool is_service = job->row.restart == JOB_RESTART_ALWAYS;
    uint32_t running = 0;
    if (rank != CONTROL_ALL_RANKS && rank >= job->row.count && !is_service)
        return control_fail(c, E_INVALID, "%s has no rank %u: it has %u tasks", job->row.name, rank, job->row.count);
    err_t err = E_OK;
    if (is_service && job->in_tables)
        err = table_tasks_each(c, job->row.id, count_running, &running);
    if (!err || err == E_NOT_FOUND)
        err = flush(c, job);
    int error = 0;
    if (!err || err == E_IO)
        error = history_attempts(job, visit_once, &a);
    free(a.seen);
    if (err)
        return err;
    if (error)
        return history_result(c, error);
    if (a.succeeded < job->row.succeeded)
        return control_fail(c, E_IO,
                            "the history lacks %u successful attempts: they ended before the upgrade was finalized, "
                            "just before a failover, or while " STORE_MOUNT " failed",
                            job->row.succeeded - a.succeeded);
    if (is_service && a.count + running < job->allocations)
        control_warn(c, "warning: the history has only %u of this service's %u ended attempts", a.count,
                     job->allocations - running);
    return E_OK;
}

/* ---- ranks ---- */

struct reading {
    struct control_ranks *ranks;
    const struct job_summary *job;
    uint32_t from_tables;
    bool out_of_memory;
};

static bool has_failed(const struct task_row *task)
{
    bool counts =
        !task->stop || task->stop == TASK_STOP_RANK || task->stop == TASK_STOP_GANG || task->cause == EXIT_NODE_LOST;
    return task->state == TASK_ENDED && counts && (task->stop || control_task_status(task) != 0);
}

static void add_task(const struct task_row *task, void *context)
{
    struct reading *r = context;
    struct control_ranks *ranks = r->ranks;
    if (GROW_ARRAY(&ranks->tasks, ranks->count, 1, realloc))
        ranks->tasks[ranks->count++] = *task;
    else
        r->out_of_memory = true;
}

static int compare_ranks(const void *a, const void *b)
{
    uint32_t x = ((const struct task_row *)a)->rank, y = ((const struct task_row *)b)->rank;
    return (x > y) - (x < y);
}

static struct task_row *find_rank(struct task_row *tasks, uint32_t count, uint32_t rank)
{
    return count ? bsearch(&(struct task_row){.rank = rank}, tasks, count, sizeof *tasks, compare_ranks) : NULL;
}

static void note_outcome(const struct task_attempt *attempt, void *context)
{
    struct control_ranks *ranks = ((struct reading *)context)->ranks;
    if (attempt->rank < ranks->rank_count)
        bit_assign(ranks->failed, attempt->rank, attempt->outcome == ATTEMPT_FAILED);
}

static void note_details(const struct task_attempt *attempt, void *context)
{
    const struct reading *r = context;
    struct task_row *task =
        find_rank(r->ranks->tasks + r->from_tables, r->ranks->count - r->from_tables, attempt->rank);
    if (!task)
        return;
    *task = control_attempt_row(attempt);
    task->job = r->job->row.id;
    task->count = r->job->row.count;
}

/* Two passes, so that memory grows with the ranks that are shown and not with the attempts. */
static err_t add_history(struct control *c, struct reading *r)
{
    struct control_ranks *ranks = r->ranks;
    bool shows_all = ranks->rank_count <= SCHED_SMALL_JOB;
    err_t err = flush(c, r->job);
    int error = 0;
    if (!err || err == E_IO)
        error = history_attempts(r->job, note_outcome, r);
    for (uint32_t rank = 0; rank < ranks->rank_count && ranks->count - r->from_tables < CONTROL_RANKS_MAX; rank++)
        if ((shows_all || bit_is_set(ranks->failed, rank)) && !find_rank(ranks->tasks, r->from_tables, rank))
            add_task(&(struct task_row){.rank = rank}, r);
    if (ranks->count == r->from_tables) {
        if (err)
            return err;
        return history_result(c, error);
    }
    int again = history_attempts(r->job, note_details, r);
    uint32_t kept = r->from_tables;
    for (uint32_t i = kept; i < ranks->count; i++)
        if (ranks->tasks[i].state == TASK_ENDED)
            ranks->tasks[kept++] = ranks->tasks[i];
    ranks->count = kept;
    if (err)
        return err;
    if (!error)
        error = again;
    return history_result(c, error);
}

static void count_failed(struct control_ranks *ranks, uint32_t from_tables)
{
    for (const struct task_row *task = ranks->tasks; task < ranks->tasks + from_tables; task++)
        if (task->rank < ranks->rank_count)
            bit_assign(ranks->failed, task->rank, has_failed(task));
    ranks->failed_count = 0;
    for (uint32_t i = 0; i <= ranks->rank_count / 8; i++)
        ranks->failed_count += ranks->failed[i] ? (uint32_t)__builtin_popcount(ranks->failed[i]) : 0;
}

err_t control_ranks_read(struct control *c, const struct job_summary *job, struct control_ranks *ranks)
{
    *ranks = (struct control_ranks){.failed = bits_make(job->row.count), .rank_count = job->row.count};
    struct reading r = {.ranks = ranks, .job = job, .out_of_memory = !ranks->failed};
    err_t err = E_NOT_FOUND;
    if (job->in_tables)
        err = table_tasks_each(c, job->row.id, add_task, &r);
    r.from_tables = ranks->count;
    if ((!err || err == E_NOT_FOUND) && !r.out_of_memory) {
        count_failed(ranks, r.from_tables);
        bool was_restored = job->row.count <= SCHED_SMALL_JOB && r.from_tables < job->row.succeeded + job->row.failed;
        if ((err || was_restored || ranks->failed_count < job->row.failed) && add_history(c, &r) != E_OK)
            control_warn(c, "warning: ranks are missing: %s", c->error);
        count_failed(ranks, r.from_tables);
        if (ranks->count > r.from_tables)
            qsort(ranks->tasks, ranks->count, sizeof ranks->tasks[0], compare_ranks);
        err = E_OK;
    }
    if (!err && r.out_of_memory)
        err = control_fail(c, E_NO_MEMORY, "out of memory");
    if (err)
        control_ranks_free(ranks);
    return err;
}

void control_ranks_free(struct control_ranks *ranks)
{
    free(ranks->tasks);
    free(ranks->failed);
    *ranks = (struct control_ranks){0};
}

bool control_ranks_next_failed(const struct control_ranks *ranks, uint32_t *first, uint32_t *last_out)
{
    while (ranks->failed_count && *first < ranks->rank_count && !bit_is_set(ranks->failed, *first))
        ++*first;
    if (!ranks->failed_count || *first >= ranks->rank_count)
        return false;
    for (*last_out = *first; *last_out + 1 < ranks->rank_count && bit_is_set(ranks->failed, *last_out + 1);)
        ++*last_out;
    return true;
}

/* ---- retrying ---- */

static err_t queue_failed(struct control *c, const struct job_summary *job, const struct control_ranks *ranks,
                          uint32_t *queued_out)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    err_t err = E_OK;
    for (uint32_t first = 0, last; !err && control_ranks_next_failed(ranks, &first, &last); first += JOB_RETRY_RANKS) {
        uint32_t queued = 0;
        first -= first % JOB_RETRY_RANKS;
        err = SCHEDULER_CALL(c, retry, job->row.id, first, ranks->failed + first / 8, JOB_RETRY_RANKS / 8, &queued,
                             refusal);
        if (!err)
            err = scheduler_refusal(c, job->row.name, refusal);
        *queued_out += queued;
    }
    return err;
}

/* It failed because a dependency did, so all its ranks are queued. */
static err_t retry_dependent(struct control *c, struct job_summary *job, uint32_t *queued_out)
{
    static const uint8_t none[JOB_RETRY_RANKS / 8];
    char refusal[JOB_TEXT_MAX + 1] = "";
    TRY(SCHEDULER_CALL(c, retry, job->row.id, 0, none, sizeof none, queued_out, refusal));
    TRY(scheduler_refusal(c, job->row.name, refusal));
    return control_summary_refresh(c, job);
}

err_t control_job_retry(struct control *c, struct job_summary *job, uint32_t *queued_out)
{
    struct control_ranks ranks;
    *queued_out = 0;
    if (!job->row.failed && job->row.state == JOB_FAILED)
        return retry_dependent(c, job, queued_out);
    if (!job->row.failed)
        return scheduler_refusal(
            c, job->row.name, job->row.state == JOB_STOPPED ? "it was stopped; submit it again" : "no rank has failed");
    err_t err = control_ranks_read(c, job, &ranks);
    if (!err)
        err = queue_failed(c, job, &ranks, queued_out);
    if (!err && ranks.failed_count < job->row.failed)
        err = control_fail(c, E_IO, "%s: queued %u of %u failed ranks; the history does not name the others",
                           job->row.name, *queued_out, job->row.failed);
    control_ranks_free(&ranks);
    if (err)
        return err;
    return control_summary_refresh(c, job);
}
