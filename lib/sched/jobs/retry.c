/* job retry. The failed ranks of a large job are only in the history, so the client names them. They wait as bits, and
 * get a row when they start. */
#include "../private.h"

static bool bit_is_set(const uint8_t *bits, uint32_t n)
{
    return bits[n / 8] >> n % 8 & 1;
}

/* Adds an empty record if there is none. */
static struct sched_retry *retry_at(struct sched *s, struct sched_job *job, uint32_t first)
{
    struct sched_retry **link = &job->retries;
    while (*link && (*link)->first < first)
        link = &(*link)->next;
    if (*link && (*link)->first == first)
        return *link;
    struct sched_retry *retry = state_allocate(s, sizeof *retry);
    if (retry) {
        retry->first = first;
        retry->next = *link;
        *link = retry;
    }
    return retry;
}

bool retry_has(const struct sched_job *job, uint32_t rank)
{
    for (const struct sched_retry *retry = job->retries; retry; retry = retry->next)
        if (rank - retry->first < JOB_RETRY_RANKS)
            return bit_is_set(retry->bits, rank - retry->first);
    return false;
}

bool retry_load(struct sched *s, struct sched_job *job, uint32_t first, const void *bits)
{
    struct sched_retry *retry = retry_at(s, job, first);
    if (!retry)
        return false;
    memcpy(retry->bits, bits, sizeof retry->bits);
    for (size_t i = 0; i < sizeof retry->bits; i++)
        job->requeued += (uint32_t)__builtin_popcount(retry->bits[i]);
    return true;
}

/* The lowest bit that is set; JOB_RETRY_RANKS: none. */
static uint32_t first_bit(const struct sched_retry *retry)
{
    for (uint32_t i = 0; i < sizeof retry->bits; i++)
        if (retry->bits[i])
            return i * 8 + (uint32_t)__builtin_ctz(retry->bits[i]);
    return JOB_RETRY_RANKS;
}

static struct sched_retry *first_in_use(const struct sched_job *job)
{
    struct sched_retry *retry = job->retries;
    while (first_bit(retry) == JOB_RETRY_RANKS)
        retry = retry->next;
    return retry;
}

uint32_t retry_first(const struct sched_job *job)
{
    const struct sched_retry *retry = first_in_use(job);
    return retry->first + first_bit(retry);
}

struct sched_task *retry_start(struct sched *s, struct sched_job *job, uint32_t node)
{
    struct sched_retry *retry = first_in_use(job);
    const uint32_t n = first_bit(retry);
    struct sched_task *task = task_find(job, retry->first + n);
    retry->bits[n / 8] &= (uint8_t)~(1u << n % 8);
    job->requeued--;
    if (task) { /* only after damage: it is not queued twice */
        store_retry(s, job, retry, NULL);
        return NULL;
    }
    task = task_add(s, job, retry->first + n);
    if (!task)
        return NULL;
    task->row.attempt = 1; /* the history has the true count */
    if (!node || rank_awaits(s, job, task->row.rank))
        task->row.cause = EXIT_KILLED;
    else
        task_allocate_unstored(s, task, node);
    store_retry(s, job, retry, task);
    return task;
}

struct sched_job *sched_restore(struct sched *s, const struct job_summary *past, const void *spec, uint32_t spec_bytes,
                                char refusal[JOB_TEXT_MAX + 1])
{
    const struct job_row *row = &past->row;
    struct sched_spec decoded = {0};
    refusal[0] = 0;
    if (row->state == JOB_STOPPED)
        REFUSE(refusal, "it was stopped; submit it again");
    else if (row->state != JOB_FAILED)
        REFUSE(refusal, "no rank has failed");
    else if (!row->failed)
        REFUSE(refusal, "it never started; submit it again");
    else if (row->id > s->last_id) /* the tables are older than the history, so they will give out this id again */
        REFUSE(refusal, "it ran before the cluster was restored; submit it again");
    else if (!sched_spec_decode(spec, spec_bytes, &decoded) || row->count > JOB_TASKS_MAX ||
             past->ranks_begun > row->count || row->succeeded >= past->ranks_begun)
        REFUSE(refusal, "its record is damaged; submit it again");
    else if (jobs_are_full(s) || queue_lacks_bytes(s))
        REFUSE(refusal, "the queue is full with %u jobs", s->queue_count);
    else
        (void)spec_can_be_stored(s, &decoded, NULL, refusal);
    struct sched_job *job = refusal[0] ? NULL : job_add(s, row->id, version_of(s, &decoded));
    if (!job)
        return NULL;
    job->submitted_s = row->submitted_s;
    job->started_s = past->started_s;
    job->finished_s = row->finished_s;
    job->count = row->count;
    job->next_rank = job->ended_below = past->ranks_begun;
    job->allocations = past->allocations;
    job->succeeded = row->succeeded;
    job->failed = past->ranks_begun - row->succeeded; /* with the ranks that --max-fails kept from their retry */
    job->lost = row->lost;
    job->logs_lost = row->logs_lost;
    job->cpu_ms = past->cpu_ms;
    job->peak_bytes = past->peak_bytes;
    job->versions = job->version;
    job->finished = job->archived = true;
    store_submission(s, job);
    return job;
}

static bool may_retry(const struct sched *s, const struct sched_job *job, char refusal[JOB_TEXT_MAX + 1])
{
    const struct sched_job *same = job->finished ? job_with_same_name(s, &job->spec) : NULL;
    const struct job_partition_row *closed = NULL;
    if (job->finished && !job->damage && partitions_exist(s, job->partition))
        closed = partition_closed_to(s, job->partition, cluster_user(job->spec.classes));
    refusal[0] = 0;
    const struct sched_job *cause = job->failed_dependency ? sched_find(s, job->failed_dependency) : NULL;
    if (cause && (job->next_rank || !job->finished))
        REFUSE(refusal, "a dependency has stopped it; submit it again");
    else if (cause && cause->finished && (cause->failed || cause->stopped))
        REFUSE(refusal, "job %llu, on which it depends, has not succeeded; retry that first",
               (unsigned long long)cause->id);
    else if (job->damage)
        REFUSE(refusal, "its record is damaged; submit it again");
    else if (!cause && job->stopped)
        REFUSE(refusal, "%s; submit it again", job->failed_dependency ? "it never started" : "it was stopped");
    else if (!cause && job->spec.mpi && !job->spec.allocation)
        REFUSE(refusal, "it is an MPI job; submit it again");
    else if (!cause && job->spec.mpi && !job->finished)
        REFUSE(refusal, "it has not finished on all its nodes");
    else if (!partitions_exist(s, job->partition))
        REFUSE(refusal, "its partition, %s, has been removed; submit it again", job->partition);
    else if (closed)
        REFUSE(refusal, "its partition, %s, is no longer open to its owner; submit it again", closed->name);
    else if (same)
        REFUSE(refusal, "job %llu is named %s and has not finished", (unsigned long long)same->id, same->name);
    else if (job->finished && s->queue_count >= SCHED_QUEUE_MAX)
        REFUSE(refusal, "the queue is full with %u jobs", s->queue_count);
    else if (job->finished)
        (void)share_admits_job(s, &job->spec, refusal);
    return !refusal[0] && deadline_admits(s, &job->spec, refusal) && partners_admit_retry(s, job, refusal) &&
           licenses_admit(s, &job->spec, refusal) && parts_allow_retry(s, job, refusal);
}

static void reopen_job(struct sched *s, struct sched_job *job)
{
    if (job->finished)
        queue_add(s, job);
    job->finished = job->archived = job->archiving = false;
    job->finished_s = 0;
    job->retried = true;
    s->dependency_news |= job->follows_ranks;
    job->progress_ms = s->now_ms;
}

static void count_as_pending(struct sched *s, struct sched_job *job)
{
    reopen_job(s, job);
    job->failed--;
    if (job->lost >= job->failed)
        job->lost = job->failed;
}

static bool has_failed(const struct sched_task *task)
{
    return task->row.state == TASK_ENDED && task->row.rank < task->job->next_rank &&
           task_outcome(task) == ATTEMPT_FAILED;
}

/* An allocation runs again on all its nodes. This can span commits, so the last rank that is queued takes away the last
 * failure. A scheduler that finds the work half done sees a broken gang, and lets the job fail again. */
static void retry_allocation(struct sched *s, struct sched_job *job)
{
    for (uint32_t rank = 0; rank < job->next_rank && job->failed; rank++) {
        struct sched_task *task = task_find(job, rank);
        const bool has_row = task != NULL;
        reopen_job(s, job);
        if (!has_row) {
            task = task_add(s, job, rank);
            if (!task)
                return;
        }
        if (job->succeeded)
            job->succeeded--;
        else
            count_as_pending(s, job);
        task->failures = task->evictions = 0;
        task->due_ms = s->now_ms;
        if (has_row) {
            task_reopen(s, task);
        } else {
            task->row.attempt = 1; /* the history has the true count */
            task->row.cause = EXIT_KILLED;
            store_task(s, task);
        }
    }
}

uint32_t sched_retry(struct sched *s, struct sched_job *job, uint32_t first, const uint8_t bits[JOB_RETRY_RANKS / 8],
                     char refusal[JOB_TEXT_MAX + 1])
{
    uint32_t before = job->failed, with_rows = 0;
    struct sched_retry *retry = NULL;
    if (!may_retry(s, job, refusal) || first % JOB_RETRY_RANKS)
        return 0;
    if (job->failed_dependency) {
        job_await_dependencies_again(s, job);
        return job->count;
    }
    if (job->spec.mpi) {
        retry_allocation(s, job);
        return job->waiting;
    }
    for (const struct sched_task *task = job->tasks; task; task = task->next)
        if (has_failed(task))
            with_rows++;
    for (uint32_t n = 0; n < JOB_RETRY_RANKS && first + n < job->next_rank && job->failed > with_rows; n++) {
        if (!bit_is_set(bits, n) || task_find(job, first + n) || retry_has(job, first + n))
            continue;
        retry = retry_at(s, job, first);
        if (!retry)
            return 0;
        retry->bits[n / 8] |= (uint8_t)(1u << n % 8);
        job->requeued++;
        count_as_pending(s, job);
    }
    if (retry)
        store_retry(s, job, retry, NULL);
    for (struct sched_task *task = job->tasks; task && job->failed; task = task->next) {
        uint32_t n = task->row.rank - first;
        if (n >= JOB_RETRY_RANKS || !bit_is_set(bits, n) || !has_failed(task))
            continue;
        if (job->lost && task->row.cause == EXIT_NODE_LOST)
            job->lost--;
        count_as_pending(s, job);
        task->failures = task->evictions = 0;
        task->due_ms = s->now_ms;
        task_reopen(s, task);
    }
    return before - job->failed;
}
