/* Writes the stored state in atomic batches. */
#include "stored.h"

#define FULL_MS 60000u

/* ---- batches ---- */

/* Replaces an earlier change of the same key. */
static void batch_set(struct sched_batch *b, struct sched_record record, const void *value, size_t bytes)
{
    uint32_t i = 0;
    while (i < b->count && strcmp(b->records[i].key, record.key) != 0)
        i++;
    bool in_place = i < b->count && bytes <= b->records[i].bytes;
    size_t offset = in_place ? (size_t)(b->records[i].value - b->values) : b->used;
    ASSERT(i < SCHED_BATCH_RECORDS && offset + bytes <= sizeof b->values);
    record.value = memcpy(b->values + offset, value, bytes);
    record.bytes = (uint32_t)bytes;
    b->records[i] = record;
    b->used += in_place ? 0 : record.bytes;
    if (i == b->count)
        b->count++;
}

static struct wire_writer begin_value(uint8_t *to, size_t capacity)
{
    struct wire_writer w = wire_writer(to, capacity);
    wire_put_u8(&w, RECORD_VERSION);
    return w;
}

static void end_value(struct sched *s, struct sched_record record, const struct wire_writer *w)
{
    ASSERT(!w->failed);
    batch_set(&s->batch, record, w->to, w->used);
}

err_t sched_commit(struct sched *s)
{
    struct sched_batch *b = &s->batch;
    if ((b->count || !node_set_is_empty(&b->changed_nodes)) && !s->error) {
        uint8_t value[HEAD_BYTES];
        struct wire_writer w = begin_value(value, sizeof value);
        wire_put_u64(&w, s->last_id);
        node_set_subtract(&b->changed_nodes, &s->syncing);
        wire_put_u64(&w, b->changed_nodes.words[0]);
        end_value(s, (struct sched_record){.key = SCHED_HEAD_KEY}, &w);
        s->error = s->host.commit(s->host.context, b->records, b->count);
        if (s->error == E_FULL || s->error == E_NO_MEMORY)
            s->full_until_ms = s->now_ms + FULL_MS;
    }
    b->count = b->used = 0;
    b->changed_nodes = (struct node_set){0};
    return s->error;
}

/* Ensures that `count` records with `bytes` of values, and the head, go into one batch. */
static void begin_atomic(struct sched *s, uint32_t count, uint32_t bytes)
{
    uint32_t records = s->batch.count + count + 1;
    if (records > SCHED_BATCH_RECORDS ||
        records * SCHED_RECORD_BYTES + s->batch.used + bytes + HEAD_BYTES > SCHED_BATCH_BYTES)
        (void)sched_commit(s); /* s->error keeps the result */
}

/* ---- writing ---- */

static uint8_t task_record_version(const struct sched_task *task)
{
    if (task->trace)
        return task->stores_start ? TRACE_START_VERSION : TRACE_VERSION;
    if (task->move && task->move->target > UINT8_MAX)
        return TARGET_VERSION;
    if (task->stores_start)
        return START_VERSION;
    return task->move ? REACH_VERSION : ROW_VERSION;
}

static uint32_t task_bytes(const struct sched_job *job)
{
    return TASK_BYTES + (job->spec.movable ? MOVE_BYTES : 0);
}

static void put_counters(struct sched *s, const struct sched_job *job)
{
    uint8_t value[ROW_BYTES];
    struct wire_writer w = wire_writer(value, sizeof value);
    uint8_t version = job->spec.movable ? MOVE_VERSION : ROW_VERSION;
    if (job->spec.mail_types)
        version = TALLY_VERSION;
    wire_put_u8(&w, version);
    JOB_FIELDS(PUT)
    JOB_FIELDS_2(PUT)
    if (version >= MOVE_VERSION) {
        JOB_FIELDS_3(PUT)
    }
    if (version >= TALLY_VERSION) {
        JOB_FIELDS_4(PUT)
    }
    end_value(s, record_key('s', job->id, 0), &w);
}

static void put_members(struct sched *s, const struct sched_job *job)
{
    const struct sched_members *m = job->members;
    uint8_t value[MEMBERS_BYTES];
    struct wire_writer w = begin_value(value, sizeof value);
    if (!m)
        return;
    MEMBERS_FIELDS(PUT)
    ASSERT(!w.failed);
    batch_set(&s->batch, record_key('q', job->id, 0), value, job->finished ? 0 : w.used);
}

/* As begin_atomic(), with space for put_members(). `job` may be NULL. */
static void begin_atomic_for(struct sched *s, const struct sched_job *job, uint32_t count, uint32_t bytes)
{
    if (job && job->members)
        begin_atomic(s, count + 1, bytes + MEMBERS_BYTES);
    else
        begin_atomic(s, count, bytes);
}

static struct sched_record task_key(const struct sched_task *task)
{
    return record_key(task->row.flags & TASK_SUCCESSOR ? 'u' : 't', task->row.job, task->row.rank);
}

static void put_task(struct sched *s, const struct sched_task *task)
{
    uint8_t value[TASK_BYTES + MOVE_BYTES];
    struct wire_writer w = wire_writer(value, sizeof value);
    const uint8_t version = task_record_version(task);
    const uint32_t target = task->move ? task->move->target : 0;
    const uint8_t target_low = (uint8_t)target, target_high = (uint8_t)(target >> 8);
    wire_put_u8(&w, version);
    TASK_FIELDS(PUT)
    TASK_FIELDS_2(PUT)
    if (task->move) {
        const struct move_row *move = &task->move->row;
        TASK_FIELDS_3(PUT)
    }
    if (version >= REACH_VERSION && task->move) {
        TASK_FIELDS_4(PUT)
    }
    if (version >= START_VERSION && version != TRACE_VERSION) {
        TASK_FIELDS_5(PUT)
    }
    if (version == TARGET_VERSION) {
        TASK_FIELDS_6(PUT)
    }
    if (version >= TRACE_VERSION) {
        TASK_FIELDS_7(PUT)
    }
    end_value(s, task_key(task), &w);
    if (task_is_allocated(task))
        node_set_add(&s->batch.changed_nodes, task->row.node);
}

/* Leaves space in its batch for the job's counters. */
static void put_version(struct sched *s, char kind, const struct sched_job *job, const struct sched_version *version)
{
    uint8_t list[JOB_SPEC_MAX];
    const uint32_t bytes = version->large ? parts_store(s, job->id, version, list) : version->bytes;
    begin_atomic(s, 2, bytes + ROW_BYTES);
    batch_set(&s->batch, record_key(kind, job->id, version->spec.version), version->large ? list : version->encoded,
              bytes);
}

void store_submission(struct sched *s, const struct sched_job *job)
{
    put_version(s, 'j', job, job->current);
    put_counters(s, job);
}

void store_staged_version(struct sched *s, const struct sched_job *job)
{
    put_version(s, 'k', job, job->current);
    put_counters(s, job);
}

/* A successor finishes this if it stops in between: `k` then equals `j`, or is not the current version. */
void store_only_version(struct sched *s, const struct sched_job *job)
{
    store_submission(s, job);
    begin_atomic(s, 1, 0);
    batch_set(&s->batch, record_key('k', job->id, 0), "", 0);
}

void store_kept(struct sched *s, const struct sched_job *job, const struct sched_version *version)
{
    put_version(s, 'l', job, version);
}

void erase_kept(struct sched *s, const struct sched_job *job, uint32_t number)
{
    begin_atomic(s, 1, 0);
    batch_set(&s->batch, record_key('l', job->id, number), "", 0);
}

void store_attempt(struct sched *s, const struct sched_attempt *kept, const void *value, uint32_t bytes)
{
    begin_atomic_for(s, sched_find(s, kept->job), 4, bytes + ROW_BYTES + TASK_BYTES + MOVE_BYTES);
    batch_set(&s->batch, record_key('v', kept->job, kept->number), value, bytes);
}

void store_notice(struct sched *s, uint64_t serial, uint32_t user, const void *value, uint32_t bytes)
{
    begin_atomic(s, 4, bytes + ROW_BYTES + TASK_BYTES + MOVE_BYTES); /* as a rule, the change then shares the batch */
    batch_set(&s->batch, record_key('m', serial, user), value, bytes);
}

void store_job(struct sched *s, const struct sched_job *job)
{
    begin_atomic_for(s, job, 1, ROW_BYTES);
    put_counters(s, job);
    put_members(s, job);
}

void store_task(struct sched *s, const struct sched_task *task)
{
    begin_atomic_for(s, task->job, 2, ROW_BYTES + task_bytes(task->job));
    put_counters(s, task->job);
    put_members(s, task->job);
    put_task(s, task);
}

void store_retry(struct sched *s, const struct sched_job *job, const struct sched_retry *retry,
                 const struct sched_task *task)
{
    uint8_t value[RETRY_BYTES], any = 0;
    struct wire_writer w = begin_value(value, sizeof value);
    wire_put_bytes(&w, retry->bits, sizeof retry->bits);
    for (size_t i = 0; i < sizeof retry->bits; i++)
        any |= retry->bits[i];
    begin_atomic(s, 3, RETRY_BYTES + ROW_BYTES + task_bytes(job));
    batch_set(&s->batch, record_key('r', job->id, retry->first), value, any ? sizeof value : 0);
    put_counters(s, job);
    if (task)
        put_task(s, task);
}

void promote_successor(struct sched *s, struct sched_task *replaced)
{
    struct sched_job *job = replaced->job;
    struct sched_task *task = job->successor;
    task_remove(s, replaced);
    begin_atomic(s, 3, ROW_BYTES + task_bytes(job));
    batch_set(&s->batch, task_key(task), "", 0);
    task->row.flags &= (uint8_t)~TASK_SUCCESSOR;
    job->successor = NULL;
    put_counters(s, job);
    put_task(s, task);
}

void store_node(struct sched *s, uint32_t node)
{
    const struct sched_node *row = &s->nodes[node - 1];
    uint8_t value[NODE_BYTES];
    struct wire_writer w = begin_value(value, sizeof value);
    NODE_FIELDS(PUT)
    wire_put_bytes(&w, row->labels, strlen(row->labels));
    begin_atomic(s, 1, NODE_BYTES);
    end_value(s, record_key('n', node, 0), &w);
}

void store_ages(struct sched *s, const void *value, uint32_t bytes)
{
    begin_atomic(s, 1, bytes);
    batch_set(&s->batch, (struct sched_record){.key = AGES_KEY}, value, bytes);
}

void store_policy(struct sched *s, char kind, uint64_t id, const void *value, uint32_t bytes)
{
    begin_atomic(s, 1, bytes);
    batch_set(&s->batch, record_key(kind, id, 0), value, bytes);
}

void erase_task(struct sched *s, struct sched_task *task)
{
    begin_atomic(s, 2, ROW_BYTES);
    put_counters(s, task->job);
    batch_set(&s->batch, task_key(task), "", 0);
    task_remove(s, task);
}

void erase_job(struct sched *s, struct sched_job *job)
{
    ASSERT(!job->kept);
    for (const struct sched_retry *retry = job->retries; retry; retry = retry->next) {
        begin_atomic(s, 1, 0);
        batch_set(&s->batch, record_key('r', job->id, retry->first), "", 0);
    }
    begin_atomic_for(s, job, 3, 0);
    put_members(s, job);
    if (job->previous)
        batch_set(&s->batch, record_key('k', job->id, 0), "", 0);
    batch_set(&s->batch, record_key('j', job->id, 0), "", 0);
    batch_set(&s->batch, record_key('s', job->id, 0), "", 0);
    job_remove(s, job);
}

void sched_halt(struct sched *s, const char *key)
{
    uint64_t id;
    uint32_t rank;
    if (record_key_read(key, &id, &rank) != 'h')
        return;
    struct sched_job *job = sched_find(s, id);
    if (job)
        sched_stop(s, job);
    begin_atomic(s, 1, 0);
    batch_set(&s->batch, record_key('h', id, 0), "", 0);
}

void sched_wake_nodes(struct sched *s)
{
    EACH_NODE_OF (node, &s->known)
        if (s->on_node[node - 1])
            node_set_add(&s->batch.changed_nodes, node);
}
