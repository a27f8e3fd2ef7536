/* The stored state: record formats, batching and loading. Keys, after SCHED_KEY_PREFIX and with hexadecimal numbers:
 *
 *     head        the last job id, and the nodes whose allocations the batch changed
 *     j/ID        a specification
 *     n/NODE      a node's size and labels
 *     s/ID        a job's counters
 *     t/ID.RANK   a task
 *
 * In key order, each record follows the records that it refers to. */
#include <wire/wire.h>

#include "private.h"

#define RECORD_VERSION 1u
#define HEAD_BYTES     17u
#define ROW_BYTES      72u /* upper bound for a job's counters and for a task */
#define NODE_BYTES     (17u + JOB_LABELS_MAX)

_Static_assert(JOB_SPEC_MAX + ROW_BYTES + HEAD_BYTES + 3 * SCHED_RECORD_BYTES <= SCHED_BATCH_BYTES,
               "a submission fits");

/* The stored fields, in order: FIELD(bits, member). */
#define JOB_FIELDS(FIELD)                                                                                              \
    FIELD(64, job->submitted_s)                                                                                        \
    FIELD(64, job->finished_s)                                                                                         \
    FIELD(64, job->failed_dependency)                                                                                  \
    FIELD(32, job->count)                                                                                              \
    FIELD(32, job->next_rank)                                                                                          \
    FIELD(32, job->allocations)                                                                                        \
    FIELD(32, job->succeeded)                                                                                          \
    FIELD(32, job->failed)                                                                                             \
    FIELD(32, job->lost)                                                                                               \
    FIELD(32, job->logs_lost) FIELD(32, job->ended_below) FIELD(8, job->stopped) FIELD(8, job->finished)
#define TASK_FIELDS(FIELD)                                                                                             \
    FIELD(64, task->row.fence)                                                                                         \
    FIELD(64, task->row.process_id)                                                                                    \
    FIELD(32, task->row.allocation)                                                                                    \
    FIELD(32, task->row.count)                                                                                         \
    FIELD(32, task->row.attempt)                                                                                       \
    FIELD(32, task->row.node)                                                                                          \
    FIELD(32, task->row.neighbours)                                                                                    \
    FIELD(32, task->row.code) FIELD(32, task->failures) FIELD(8, task->row.cause) FIELD(8, task->row.stop)
#define NODE_FIELDS(FIELD) FIELD(64, row->memory_bytes) FIELD(32, row->millicores) FIELD(32, row->slots)
#define PUT(bits, member)  wire_put_u##bits(&w, member);
#define GET(bits, member)  (member) = wire_get_u##bits(r);

/* ---- batches ---- */

static struct sched_record record_key(char kind, uint64_t id, uint32_t rank)
{
    struct sched_record record = {0};
    int used = base_format(record.key, sizeof record.key, SCHED_KEY_PREFIX "%c/%012llx", kind, (unsigned long long)id);
    if (kind == 't')
        base_format(record.key + used, sizeof record.key - (size_t)used, ".%05x", rank);
    return record;
}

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
    b->count += i == b->count;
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
    if (b->count && !s->error) {
        uint8_t value[HEAD_BYTES];
        struct wire_writer w = begin_value(value, sizeof value);
        wire_put_u64(&w, s->last_id);
        wire_put_u64(&w, b->changed_nodes & ~s->syncing);
        end_value(s, (struct sched_record){.key = SCHED_HEAD_KEY}, &w);
        s->error = s->host.commit(s->host.context, b->records, b->count);
    }
    b->count = b->used = 0;
    b->changed_nodes = 0;
    return s->error;
}

/* Ensures that two records with `bytes` of values, and the head, go into one batch. */
static void begin_atomic(struct sched *s, uint32_t bytes)
{
    uint32_t records = s->batch.count + 3;
    if (records > SCHED_BATCH_RECORDS ||
        records * SCHED_RECORD_BYTES + s->batch.used + bytes + HEAD_BYTES > SCHED_BATCH_BYTES)
        (void)sched_commit(s); /* s->error keeps the result */
}

/* ---- writing ---- */

static void put_counters(struct sched *s, const struct sched_job *job)
{
    uint8_t value[ROW_BYTES];
    struct wire_writer w = begin_value(value, sizeof value);
    JOB_FIELDS(PUT)
    end_value(s, record_key('s', job->id, 0), &w);
}

void store_submission(struct sched *s, const struct sched_job *job)
{
    begin_atomic(s, job->spec_bytes + ROW_BYTES);
    batch_set(&s->batch, record_key('j', job->id, 0), job->encoded, job->spec_bytes);
    put_counters(s, job);
}

void store_job(struct sched *s, const struct sched_job *job)
{
    begin_atomic(s, ROW_BYTES);
    put_counters(s, job);
}

void store_task(struct sched *s, const struct sched_task *task)
{
    uint8_t value[ROW_BYTES];
    struct wire_writer w = begin_value(value, sizeof value);
    TASK_FIELDS(PUT)
    wire_put_u8(&w, task->row.state);
    begin_atomic(s, 2 * ROW_BYTES);
    put_counters(s, task->job);
    end_value(s, record_key('t', task->row.job, task->row.rank), &w);
    if (task_is_allocated(task))
        s->batch.changed_nodes |= sched_node_bit(task->row.node);
}

void store_node(struct sched *s, uint32_t node)
{
    const struct job_node_row *row = &s->nodes[node - 1];
    uint8_t value[NODE_BYTES];
    struct wire_writer w = begin_value(value, sizeof value);
    NODE_FIELDS(PUT)
    wire_put_bytes(&w, row->labels, strlen(row->labels));
    begin_atomic(s, NODE_BYTES);
    end_value(s, record_key('n', node, 0), &w);
}

void erase_task(struct sched *s, struct sched_task *task)
{
    begin_atomic(s, ROW_BYTES);
    put_counters(s, task->job);
    batch_set(&s->batch, record_key('t', task->row.job, task->row.rank), "", 0);
    task_remove(s, task);
}

void erase_job(struct sched *s, struct sched_job *job)
{
    begin_atomic(s, 0);
    batch_set(&s->batch, record_key('j', job->id, 0), "", 0);
    batch_set(&s->batch, record_key('s', job->id, 0), "", 0);
    job_remove(s, job);
}

/* ---- loading ---- */

uint64_t sched_head_nodes(const void *value, uint32_t bytes)
{
    struct wire_reader r = wire_reader(value, bytes);
    (void)wire_take(&r, HEAD_BYTES - sizeof(uint64_t));
    return wire_get_u64(&r);
}

/* The number after `separator`; 0 if there is none. */
static uint64_t hex_after(const char *key, char separator)
{
    static const char digits[] = "0123456789abcdef";
    uint64_t value = 0;
    const char *digit;
    for (key = strchr(key, separator); key && key[1] && (digit = strchr(digits, key[1])); key++)
        value = value << 4 | (uint64_t)(digit - digits);
    return value;
}

static bool load_node(struct job_node_row *row, struct wire_reader *r)
{
    NODE_FIELDS(GET)
    wire_get_bytes(r, row->labels, wire_left(r) <= JOB_LABELS_MAX ? wire_left(r) : 0);
    return wire_done(r);
}

static bool load_counters(struct sched *s, struct sched_job *job, struct wire_reader *r)
{
    JOB_FIELDS(GET)
    if (!job->finished)
        queue_add(s, job);
    return wire_done(r) && job->next_rank <= job->count;
}

static bool load_task(struct sched *s, struct sched_task *task, struct wire_reader *r)
{
    if (!task)
        return false;
    TASK_FIELDS(GET)
    uint32_t state = wire_get_u8(r);
    if (!wire_done(r) || state > TASK_ENDED || task->row.node < 1 || task->row.node > NODES_MAX)
        return false;
    task->placed_ms = s->now_ms;
    task_set_state(s, task, state);
    return true;
}

static bool load_record(struct sched *s, const char *key, struct wire_reader *r)
{
    uint64_t id = hex_after(key, '/');
    struct sched_job *job = sched_find(s, id);
    if (key[0] == 'j')
        return job_add(s, id, r->from, (uint32_t)r->bytes);
    if (!r->bytes) /* an empty head only starts the job servers */
        return key[0] == 'h';
    if (wire_get_u8(r) != RECORD_VERSION)
        return false;
    switch (key[0]) {
    case 'h':
        s->last_id = wire_get_u64(r);
        return !r->failed;
    case 'n':
        return id >= 1 && id <= NODES_MAX && load_node(&s->nodes[id - 1], r);
    case 's':
        return job && load_counters(s, job, r);
    case 't':
        return job && load_task(s, task_add(s, job, (uint32_t)hex_after(key, '.')), r);
    default:
        return false;
    }
}

err_t sched_load(struct sched *s, const char *key, const void *value, uint32_t bytes)
{
    struct wire_reader r = wire_reader(value, bytes);
    if (!load_record(s, key + strlen(SCHED_KEY_PREFIX), &r) && !s->error)
        s->error = E_CORRUPT;
    return s->error;
}
