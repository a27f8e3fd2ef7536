/* The scheduler's side of the history. Its thread never waits for /data: it queues records, and hands them to a writer
 * thread in batches. The writer tries a batch until it is stored, and in between removes jobs and reads those that
 * `job retry` needs.
 *
 * A round exchanges the queue for the writer's empty batch, and ends when that batch is stored. One round runs at a
 * time, and only its end lets rows leave the tables. A flush waits for the round that has the records queued before it.
 * A removal voids the job's records in both batches, or a later write would bring the job back.
 *
 * shared.lock is held only briefly. The writer blocks on /data under history_files, and never holds both. */
#include <base/assert.h>
#include <errno.h>
#include <jobs/history.h>

#include "scheduler.h"

#define BATCH_BYTES  (512u << 10)
#define DELAY_MS     2000u /* records wait this long for others, unless there are many or a client asks */
#define MANY_ROWS    512u
#define AGAIN_MS     2000u
#define FLUSHES_MAX  64u
#define REMOVALS_MAX 16u

struct removal {
    handle_t reply;
    uint32_t classes; /* the caller's */
    bool known;       /* else only the id of `job` is */
    struct job_summary job;
};

/* A call of scheduler.retry for a job that has left the tables. */
struct recall {
    handle_t reply;
    uint32_t classes, first;
    uint8_t ranks[JOB_RETRY_RANKS / 8];
    int error;
    struct job_summary job;
    uint32_t spec_bytes;
    uint8_t *spec;
};

struct os_mutex history_files;

/* Only the scheduler's thread uses these. */
static struct history_batch queue;
static uint64_t due_ms = UINT64_MAX, rounds_begun, rounds_ended;
static struct flush {
    handle_t reply;
    uint64_t round;
} flushes[FLUSHES_MAX];
static uint32_t flush_count;

static struct {
    struct os_mutex lock;
    struct os_cond work;
    struct history_batch batch; /* the writer's while `writing` */
    bool writing;
    _Atomic int error; /* of the last try */
    struct removal removals[REMOVALS_MAX];
    _Atomic uint32_t removal_count;
    _Atomic enum { RECALL_NONE, RECALL_ASKED, RECALL_READ } recalling;
    struct recall recall; /* the writer's while it is asked for */
} shared;

/* ---- the writer: all of these block ---- */

static void remove_job(struct removal *removal, bool owns_batch)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    int error = 0;
    if (!removal->known)
        error = history_find(removal->job.row.id, &removal->job);
    err_t err = E_OK;
    if (error == ENOENT)
        err = E_NOT_FOUND;
    else if (!error && !may_change(removal->classes, removal->job.classes))
        err = E_NO_RIGHT;
    if (!err && !error && owns_batch)
        history_forget(&shared.batch, removal->job.row.id);
    if (!err && !error)
        error = history_remove_inputs(&(struct history_name){removal->job.row.id, removal->job.token}, 1);
    if (!err && !error)
        error = history_remove(&removal->job, 1);
    if (error)
        snprintf(refusal, sizeof refusal, "cannot remove its files in " STORE_ROOT ": %s", strerror(error));
    scheduler_remove_reply(
        removal->reply, err,
        &(struct scheduler_remove_out){.refusal = refusal, .refusal_length = (uint32_t)strlen(refusal)});
}

static void write_batch(void)
{
    int error = history_write(&shared.batch);
    if (error && !shared.error)
        os_log_error("jobs: cannot store the history; finished jobs stay in the tables: %s", strerror(error));
    shared.error = error;
}

static void read_recalled(struct recall *recall)
{
    recall->error = history_find(recall->job.row.id, &recall->job);
    if (!recall->error)
        recall->error = history_spec(&recall->job, &recall->spec, &recall->spec_bytes);
    shared.recalling = RECALL_READ;
    os_signal(job_server.scheduler_events, SCHEDULER_HISTORY);
}

static void writer_thread(void)
{
    os_mutex_lock(&shared.lock);
    for (uint64_t again_at = 0;;) {
        while (!shared.removal_count && shared.recalling != RECALL_ASKED && (!shared.writing || now_ns() < again_at))
            os_cond_wait(&shared.work, &shared.lock, shared.writing ? again_at : DEADLINE_NEVER);
        bool removes = shared.removal_count, writing = shared.writing, recalls = shared.recalling == RECALL_ASKED;
        struct removal removal = removes ? shared.removals[--shared.removal_count] : (struct removal){0};
        os_mutex_unlock(&shared.lock);
        os_mutex_lock(&history_files);
        if (removes)
            remove_job(&removal, writing);
        else if (recalls)
            read_recalled(&shared.recall);
        else
            write_batch();
        os_mutex_unlock(&history_files);
        os_mutex_lock(&shared.lock);
        if (removes || recalls)
            continue;
        shared.writing = shared.error != 0;
        again_at = shared.error ? os_deadline_ms(AGAIN_MS) : 0;
        os_signal(job_server.scheduler_events, SCHEDULER_HISTORY);
    }
}

/* ---- the scheduler's thread ---- */

static bool queue_attempt(const struct sched_job *job, const struct task_attempt *attempt)
{
    bool alone = job->spec.count > SCHED_SMALL_JOB || job->spec.restart == JOB_RESTART_ALWAYS;
    return history_add_attempt(&queue, job->id, job->spec.token, alone, attempt);
}

static bool resize_queue(uint32_t capacity)
{
    uint8_t *bytes = realloc(queue.bytes, capacity);
    if (!bytes)
        return false;
    queue.bytes = bytes;
    queue.capacity = capacity;
    return true;
}

/* A queue that is not full grows for one round. The hashes of inputs and the frames add less than a quarter. */
static bool make_space_for(const struct sched_version *large)
{
    const uint32_t needed = queue.used + large->bytes + large->bytes / 4 + JOB_SPEC_MAX;
    return needed <= queue.capacity || (queue.used < BATCH_BYTES && resize_queue(needed));
}

static bool queue_inputs(const struct sched_job *job, const struct job_summary *summary)
{
    uint64_t inputs[HISTORY_INPUTS_MAX];
    uint32_t count = 0;
    SCHED_EACH_ITEM(hash, &job->spec, 0)
    {
        if (sched_item_tag(hash) == SCHED_FILE || sched_item_tag(hash) == SCHED_IMAGE)
            inputs[count++] = hash_prefix(hash);
        if (count == HISTORY_INPUTS_MAX && !history_add_inputs(&queue, summary, inputs, count))
            return false;
        count %= HISTORY_INPUTS_MAX;
    }
    return !count || history_add_inputs(&queue, summary, inputs, count);
}

static bool queue_job(const struct sched_job *job)
{
    struct job_summary summary;
    sched_summarize(sched, job, &summary);
    if ((job->current->large && !make_space_for(job->current)) || (may_be_retried(job) && !queue_inputs(job, &summary)))
        return false;
    return history_add_job(&queue, &summary, job->current->encoded, job->current->bytes);
}

void history_start(void)
{
    queue = (struct history_batch){.bytes = malloc(BATCH_BYTES), .capacity = BATCH_BYTES};
    shared.batch = (struct history_batch){.bytes = malloc(BATCH_BYTES), .capacity = BATCH_BYTES};
    if (!queue.bytes || !shared.batch.bytes || !thread_start(writer_thread))
        server_restart("out of memory");
    sched->host.archive_attempt = queue_attempt;
    sched->host.archive_job = queue_job;
}

static bool has_news(void)
{
    return sched->archive_news || queue.used;
}

static void begin_round(void)
{
    sched_archive_begin(sched);
    os_mutex_lock(&shared.lock);
    ASSERT(rounds_begun == rounds_ended && !shared.writing && !shared.batch.used);
    struct history_batch empty = shared.batch;
    shared.batch = queue;
    shared.writing = true;
    queue = empty;
    os_cond_signal(&shared.work);
    os_mutex_unlock(&shared.lock);
    if (queue.capacity > BATCH_BYTES)
        (void)resize_queue(BATCH_BYTES);
    rounds_begun++;
    due_ms = UINT64_MAX;
}

uint64_t history_run(void)
{
    if (!has_news())
        return UINT64_MAX;
    due_ms = smaller(due_ms, sched->now_ms + DELAY_MS);
    if (rounds_begun != rounds_ended)
        return UINT64_MAX;
    if (sched->now_ms >= due_ms || flush_count || queue.used >= BATCH_BYTES / 2 || sched->unarchived >= MANY_ROWS)
        begin_round();
    return due_ms;
}

void history_written(void)
{
    os_mutex_lock(&shared.lock);
    bool failed = shared.writing && shared.error, ended = !shared.writing && rounds_ended != rounds_begun;
    os_mutex_unlock(&shared.lock);
    if (ended) {
        rounds_ended++;
        ASSERT(rounds_ended == rounds_begun && change_is_open());
        sched_archive_end(sched);
    }
    for (uint32_t i = flush_count; i--;) {
        if (!failed && flushes[i].round > rounds_ended && (has_news() || rounds_ended != rounds_begun))
            continue;
        scheduler_flush_reply(flushes[i].reply, failed ? E_IO : E_OK, &(struct scheduler_flush_out){0});
        flushes[i] = flushes[--flush_count];
    }
}

err_t history_flush(struct request *r)
{
    uint64_t round = rounds_begun + has_news();
    if (round == rounds_ended)
        return E_OK;
    if (shared.error)
        return E_IO;
    if (flush_count == FLUSHES_MAX)
        return E_FULL;
    flushes[flush_count++] = (struct flush){request_keep(r), round};
    (void)history_run();
    return REPLY_LATER;
}

bool history_can_remove(void)
{
    return shared.removal_count < REMOVALS_MAX;
}

err_t history_remove_later(struct request *r, uint64_t id, const struct job_summary *job)
{
    ASSERT(history_can_remove());
    if (job)
        history_forget(&queue, id);
    os_mutex_lock(&shared.lock);
    shared.removals[shared.removal_count] = (struct removal){request_keep(r), (uint32_t)r->badge, job != NULL,
                                                             job ? *job : (struct job_summary){.row.id = id}};
    shared.removal_count++;
    os_cond_signal(&shared.work);
    os_mutex_unlock(&shared.lock);
    return REPLY_LATER;
}

err_t history_retry_later(struct request *r, const struct scheduler_retry_in *in)
{
    if (shared.recalling != RECALL_NONE)
        return E_AGAIN;
    shared.recall = (struct recall){
        .reply = request_keep(r), .classes = (uint32_t)r->badge, .first = in->first, .job.row.id = in->job};
    memcpy(shared.recall.ranks, in->ranks, sizeof shared.recall.ranks);
    os_mutex_lock(&shared.lock);
    shared.recalling = RECALL_ASKED;
    os_cond_signal(&shared.work);
    os_mutex_unlock(&shared.lock);
    return REPLY_LATER;
}

static err_t retry_recalled(const struct recall *recall, uint32_t *queued_out, char refusal[JOB_TEXT_MAX + 1])
{
    if (recall->error == ENOENT)
        return E_NOT_FOUND;
    if (recall->error) {
        snprintf(refusal, JOB_TEXT_MAX + 1, "cannot read the history in " STORE_ROOT ": %s", strerror(recall->error));
        return E_OK;
    }
    if (!may_change(recall->classes, recall->job.classes))
        return E_NO_RIGHT;
    if (sched_find(sched, recall->job.row.id)) /* a new job has got the id of one from before a restore */
        return E_NOT_FOUND;
    change_begin();
    struct sched_job *job = sched_restore(sched, &recall->job, recall->spec, recall->spec_bytes, refusal);
    *queued_out = job ? sched_retry(sched, job, recall->first, recall->ranks, refusal) : 0;
    return change_end();
}

void history_answer_retry(void)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    struct scheduler_retry_out out = {.refusal = refusal};
    if (shared.recalling != RECALL_READ)
        return;
    err_t err = retry_recalled(&shared.recall, &out.queued, refusal);
    free(shared.recall.spec);
    out.refusal_length = (uint32_t)strlen(refusal);
    scheduler_retry_reply(shared.recall.reply, err, &out);
    shared.recalling = RECALL_NONE;
}
