/* Loads the stored state. A damaged record costs at most its own job, which then counts as failed. */
#include "stored.h"

#define LAST_ID_MAX (1ull << 40)

bool sched_head_may_concern(const void *value, uint32_t bytes, uint32_t node)
{
    struct wire_reader r = wire_reader(value, bytes);
    (void)wire_take(&r, HEAD_BYTES - sizeof(uint64_t));
    return node > NODES_MAX || wire_get_u64(&r) & sched_node_bit(node);
}

static bool load_head(struct sched *s, const void *value, uint32_t bytes)
{
    struct wire_reader r = wire_reader(value, bytes);
    uint32_t version = wire_get_u8(&r);
    uint64_t last_id = wire_get_u64(&r);
    if (version != RECORD_VERSION || bytes != HEAD_BYTES || last_id > LAST_ID_MAX)
        return !bytes; /* an empty head only starts the job servers */
    s->last_id = last_id;
    return true;
}

static bool load_node(struct sched_node *node, const void *value, uint32_t bytes)
{
    struct wire_reader r = wire_reader(value, bytes);
    struct sched_node read = *node, *row = &read;
    uint32_t version = wire_get_u8(&r);
    NODE_FIELDS(GET)
    wire_get_bytes(&r, row->labels, wire_left(&r) <= JOB_LABELS_MAX ? wire_left(&r) : 0);
    if (version != RECORD_VERSION || !wire_done(&r))
        return false;
    *node = read;
    return true;
}

static struct sched_job *add_unreadable(struct sched *s, uint64_t id)
{
    static const char items[] = "nunknown\0a?";
    const struct sched_spec spec = {.count = 1, .prefix = "", .items = items, .items_bytes = sizeof items};
    return job_add(s, id, version_of(s, &spec));
}

/* NULL: it is damaged, or s->error is set. */
static struct sched_version *load_version(struct sched *s, uint64_t id, const void *value, uint32_t bytes)
{
    struct sched_spec spec;
    if (bytes > JOB_SPEC_MAX)
        return NULL;
    if (!sched_spec_decode(value, bytes, &spec))
        return parts_load_version(s, id, value, bytes);
    return spec.items_bytes <= SCHED_ITEMS_MAX ? version_of(s, &spec) : NULL;
}

/* The job stays failed unless its counters follow. */
static bool load_spec(struct sched *s, uint64_t id, const void *value, uint32_t bytes)
{
    if (id > LAST_ID_MAX || s->job_count == SCHED_QUEUE_MAX + SCHED_HISTORY_MAX)
        return false;
    struct sched_version *version = load_version(s, id, value, bytes);
    const bool valid = version;
    if (!valid && id > s->last_id)
        return false;
    struct sched_job *job = valid ? job_add(s, id, version) : add_unreadable(s, id);
    if (!job)
        return false;
    job->damage = valid ? DAMAGE_COUNTERS : DAMAGE_SPEC;
    job->failed = job->next_rank = job->count = job->spec.count;
    job->finished = true;
    job->finished_s = s->now_s;
    if (id > s->last_id)
        s->last_id = id;
    return valid;
}

static bool load_staged_version(struct sched *s, struct sched_job *job, const void *value, uint32_t bytes)
{
    if (job->damage == DAMAGE_SPEC)
        return false;
    job->previous = load_version(s, job->id, value, bytes);
    return job->previous;
}

static bool load_kept(struct sched *s, struct sched_job *job, uint32_t number, const void *value, uint32_t bytes)
{
    struct sched_version *version = job_is_service(job) ? NULL : load_version(s, job->id, value, bytes);
    if (version && version->spec.version == number)
        return kept_add(s, job, version);
    version_free(s, version);
    return false;
}

static bool load_retry(struct sched *s, struct sched_job *job, uint32_t first, const uint8_t *value, uint32_t bytes)
{
    return bytes == RETRY_BYTES && value[0] == RECORD_VERSION && first % JOB_RETRY_RANKS == 0 &&
           retry_load(s, job, first, value + 1);
}

static bool load_members(struct sched_job *job, const void *value, uint32_t bytes)
{
    if (!job->members)
        return false;
    if (record_members_read(value, bytes, job->members))
        return true;
    *job->members = (struct sched_members){0};
    job->damage = DAMAGE_SPEC; /* so that its counters do not revive it */
    return false;
}

static bool load_counters(struct sched *s, struct sched_job *job, const void *value, uint32_t bytes)
{
    struct sched_job read = *job;
    if (job->damage == DAMAGE_SPEC || !record_counters_read(value, bytes, &read) ||
        (!read.finished && s->queue_count == SCHED_QUEUE_MAX))
        return false;
    *job = read;
    job->damage = DAMAGE_NONE;
    if (job->previous && job->version != job->spec.version)
        job_swap_versions(job);
    if (!job->finished)
        queue_add(s, job);
    return true;
}

static bool load_task(struct sched *s, struct sched_job *job, char kind, uint32_t rank, const void *value,
                      uint32_t bytes)
{
    struct sched_move move = {0};
    struct sched_task read = {.row = {.job = job->id, .rank = rank}, .move = job->spec.movable ? &move : NULL};
    if (job->damage || !record_task_read(value, bytes, &read) || (job->finished && read.row.state != TASK_ENDED))
        return false;
    const struct sched_task *replaced = kind == 'u' ? task_find(job, rank) : NULL;
    if (!(read.row.flags & TASK_SUCCESSOR) != (kind == 't') ||
        (kind == 'u' && (job->successor || !replaced || !task_is_allocated(replaced) || !task_is_allocated(&read))))
        return false;
    if (read.row.flags & (TASK_FROZEN | TASK_YIELDS) && !job_give_own_specs(s, job))
        return false;
    if ((read.row.node && !sched_add_node(s, read.row.node)) || (move.target && !sched_add_node(s, move.target)))
        return false;
    struct sched_task *task = task_add(s, job, rank);
    if (!task)
        return false;
    task->row = read.row;
    task->row.state = TASK_WAITING;
    task->failures = read.failures;
    task->evictions = read.evictions;
    task->trace = read.trace;
    task->stores_start = read.stores_start;
    if (task_is_allocated(&read)) /* an ended attempt has its start in the history, together with its end */
        task->usage.started_ms = read.usage.started_ms;
    if (task->move)
        *task->move = move;
    task->archive = job->archived || rank >= job->next_rank ? ARCHIVE_DONE : ARCHIVE_NONE;
    task->placed_ms = task->ready_ms = s->now_ms;
    task->is_inherited = true;
    task_set_state(s, task, read.row.state);
    if (job->members)
        members_mirror(task);
    return true;
}

static bool load_record(struct sched *s, const char *key, const void *value, uint32_t bytes)
{
    uint64_t id = 0;
    uint32_t rank = 0;
    char kind = record_key_read(key, &id, &rank);
    struct sched_job *job = sched_find(s, id);
    switch (kind) {
    case 'a':
        return id <= OWNER_USER_ROLE + 1 && owner_load(s, (uint32_t)id - 1, value, bytes);
    case 'p':
        return partition_load(s, id, value, bytes);
    case 'c':
        return license_load(s, id, value, bytes);
    case 'w':
        return window_load(s, id, value, bytes);
    case 'h':
        return true; /* for sched_halt() */
    case 'i':
        return part_load(s, id, value, bytes);
    case 'j':
        return load_spec(s, id, value, bytes);
    case 'k':
        return job && load_staged_version(s, job, value, bytes);
    case 'l':
        return job && load_kept(s, job, rank, value, bytes);
    case 'm':
        return sched_count_notice(s, key);
    case 'q':
        return job && load_members(job, value, bytes);
    case 'r':
        return job && load_retry(s, job, rank, value, bytes);
    case 'n':
        return node_number_is_valid(id) && sched_add_node(s, (uint32_t)id) &&
               load_node(&s->nodes[id - 1], value, bytes);
    case 's':
        return job && load_counters(s, job, value, bytes);
    case 't':
    case 'u':
        return job && load_task(s, job, kind, rank, value, bytes);
    case 'v':
        return job && attempt_load(s, job, rank, value, bytes);
    default:
        if (strcmp(key, AGES_KEY) == 0)
            return expiry_load(s, value, bytes);
        return strcmp(key, SCHED_HEAD_KEY) == 0 && load_head(s, value, bytes);
    }
}

err_t sched_load(struct sched *s, const char *key, const void *value, uint32_t bytes)
{
    bool loaded = load_record(s, key, value, bytes);
    if (s->error)
        return s->error;
    return loaded ? E_OK : E_CORRUPT;
}
