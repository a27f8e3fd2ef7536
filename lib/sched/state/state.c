/* The containers of jobs and tasks, and the counters derived from them. */
#include "stored.h"

#include <base/ascii_compare.h>

#define JOB_POINTER_BYTES sizeof(struct sched_job *)

void *state_allocate(struct sched *s, size_t bytes)
{
    void *block = s->host.allocate(bytes);
    if (!block)
        s->error = E_NO_MEMORY;
    return block ? memset(block, 0, bytes) : NULL;
}

uint32_t sched_index(const struct sched *s, uint64_t id)
{
    uint32_t low = 0, high = s->job_count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (s->jobs[middle]->id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct sched_job *sched_find(const struct sched *s, uint64_t id)
{
    uint32_t i = sched_index(s, id);
    return i < s->job_count && s->jobs[i]->id == id ? s->jobs[i] : NULL;
}

/* The newest of the jobs with this name that `merit` rates highest. */
static struct sched_job *find_best(const struct sched *s, const char *name, uint32_t classes,
                                   uint32_t (*merit)(const struct sched_job *job, uint32_t classes))
{
    struct sched_job *best = NULL;
    for (uint32_t i = s->job_count; i--;)
        if (strcmp(s->jobs[i]->name, name) == 0 && (!best || merit(s->jobs[i], classes) > merit(best, classes)))
            best = s->jobs[i];
    return best;
}

static uint32_t merit_for_caller(const struct sched_job *job, uint32_t classes)
{
    bool is_own = cluster_account(job->spec.classes) == cluster_account(classes);
    const uint32_t merit = is_own ? 4 : 0;
    if (job->finished)
        return merit;
    return merit + (job->spec.named ? 3 : 2);
}

struct sched_job *sched_find_name(const struct sched *s, const char *name, uint32_t classes)
{
    return find_best(s, name, classes, merit_for_caller);
}

/* Only one service can have a chosen name. After that an account gets its own job, and a default name never takes an
 * admin's requests from anybody else. */
static uint32_t merit_as_host(const struct sched_job *job, uint32_t classes)
{
    bool is_admins = cluster_user(job->spec.classes) == OWNER_ADMIN, named = job->spec.named;
    bool is_own = cluster_account(classes) && cluster_account(job->spec.classes) == cluster_account(classes);
    if (job->finished)
        return 0;
    /* Each of these counts more than all that follow it. */
    const bool virtues[] = {named && job_is_service(job), is_own, is_admins, named, job_is_service(job)};
    uint32_t merit = 0;
    for (size_t i = 0; i < sizeof virtues / sizeof *virtues; i++)
        merit = 2 * merit + (virtues[i] ? 1 : 0);
    return 1 + merit;
}

struct sched_job *sched_find_host(const struct sched *s, const char *name, uint32_t classes)
{
    struct sched_job *best = find_best(s, name, classes, merit_as_host);
    if (best && !best->finished)
        return best;
    for (uint32_t i = s->job_count; i--;) /* host names match in any letter case */
        if (ascii_same_in_any_case(s->jobs[i]->name, name) &&
            (!best || merit_as_host(s->jobs[i], classes) > merit_as_host(best, classes)))
            best = s->jobs[i];
    return best;
}

struct sched_version *version_decode(struct sched *s, struct sched_version *version)
{
    const bool is_valid = sched_spec_decode(version->encoded, version->bytes, &version->spec);
    const bool is_large = version->bytes > JOB_SPEC_MAX || version->spec.items_bytes > SCHED_ITEMS_MAX;
    if (!is_valid || (is_large && !parts_attach(s, version))) {
        s->host.release(version);
        return NULL;
    }
    s->spec_bytes += is_large ? 0 : version->bytes;
    if (version_index_runs(s, version))
        return version;
    version_free(s, version);
    return NULL;
}

struct sched_version *version_of(struct sched *s, const struct sched_spec *spec)
{
    uint8_t fields[JOB_SPEC_MAX];
    const uint32_t fields_bytes = sched_spec_encode_fields(spec, fields);
    struct sched_version *version = state_allocate(s, sizeof *version + fields_bytes + spec->items_bytes);
    if (!version)
        return NULL;
    memcpy(version->encoded, fields, fields_bytes);
    memcpy(version->encoded + fields_bytes, spec->items, spec->items_bytes);
    version->bytes = fields_bytes + spec->items_bytes;
    version = version_decode(s, version);
    if (!version && !s->error)
        s->error = E_CORRUPT;
    return version;
}

void version_free(struct sched *s, struct sched_version *version)
{
    if (!version)
        return;
    if (version->large)
        parts_detach(s, version);
    else
        s->spec_bytes -= version->bytes;
    if (version->runs)
        s->host.release(version->runs);
    s->host.release(version);
}

const struct sched_version *sched_version(const struct sched_job *job, uint32_t number)
{
    const struct sched_kept *kept = kept_find(job, number);
    if (kept)
        return kept->version;
    return job->previous && number != job->spec.version ? job->previous : job->current;
}

const struct sched_spec *task_spec(const struct sched_task *task)
{
    const struct sched_kept *kept = kept_find(task->job, task->row.version);
    const struct sched_version *version = kept ? kept->version : sched_version(task->job, task->row.version);
    const struct sched_spec *shared = kept ? &kept->planned : &version->spec;
    if (!task->own)
        return shared;
    *task->own = *shared;
    rank_adjust(task->job, version, task->row.rank, task->own);
    if (task->row.flags & TASK_YIELDS)
        task->own->millicores = 0;
    return task->own;
}

bool job_give_own_specs(struct sched *s, struct sched_job *job)
{
    for (struct sched_task *task = job->has_own_specs ? NULL : job->tasks; task; task = task->next) {
        if (!task->own)
            task->own = state_allocate(s, sizeof *task->own);
        if (!task->own)
            return false;
    }
    job->has_own_specs = true;
    return true;
}

const struct sched_spec *job_next_spec(const struct sched_job *job)
{
    const bool may_differ = job->spec.movable && (job->kept || job->has_own_specs);
    for (const struct sched_task *task = may_differ && job->waiting ? job->tasks : NULL; task; task = task->next)
        if (task_is_saved(task))
            return task_spec(task);
    return job_fresh_spec(job);
}

uint32_t job_saved_count(const struct sched_job *job)
{
    uint32_t count = 0;
    for (const struct sched_task *task = job->spec.movable && job->waiting ? job->tasks : NULL; task; task = task->next)
        if (task_is_saved(task))
            count++;
    return count;
}

static void adopt_current(struct sched_job *job)
{
    job->spec = job->current->spec;
    job->version = (uint16_t)job->spec.version;
    job->name = sched_item_next(&job->spec, SCHED_NAME, NULL);
    job->has_ports = sched_item_next(&job->spec, SCHED_PORT, NULL);
    job->constrained = sched_item_next(&job->spec, SCHED_REQUIRE, NULL);
    job->periodic = sched_item_next(&job->spec, SCHED_CRON, NULL);
    job->follows_ranks = sched_item_next(&job->spec, SCHED_AFTER_RANK, NULL);
    job->partition = sched_item_next(&job->spec, SCHED_PARTITION, NULL);
    job->licenses = sched_item_next(&job->spec, SCHED_LICENSES, NULL);
    job->ranks = (struct sched_ranks){.next = job->spec};
    kept_derive(job);
}

void job_swap_versions(struct sched_job *job)
{
    struct sched_version *other = job->previous;
    job->previous = job->current;
    job->current = other;
    adopt_current(job);
}

void job_replace_spec(struct sched *s, struct sched_job *job, const struct sched_spec *spec)
{
    ASSERT(!job->previous);
    struct sched_version *version = version_of(s, spec);
    if (!version)
        return;
    parts_share(s, version, job->current);
    queue_remove(s, job);
    version_free(s, job->current);
    job->current = version;
    adopt_current(job);
    queue_add(s, job);
    store_submission(s, job);
    parts_collect(s);
}

struct sched_job *job_add(struct sched *s, uint64_t id, struct sched_version *version)
{
    ASSERT(s->job_count < SCHED_QUEUE_MAX + SCHED_HISTORY_MAX && !sched_find(s, id));
    struct sched_owner *owner = version ? owner_get(s, cluster_user(version->spec.classes)) : NULL;
    const bool has_members = version && sched_has_members(&version->spec);
    const size_t bytes = sizeof(struct sched_job) + (has_members ? sizeof(struct sched_members) : 0);
    struct sched_job *job = owner ? state_allocate(s, bytes) : NULL;
    if (!job) {
        version_free(s, version);
        return NULL;
    }
    if (has_members)
        job->members = (struct sched_members *)(job + 1);
    job->id = id;
    job->owner = owner;
    job->has_own_specs = version->runs;
    job->current = version;
    job->progress_ms = s->now_ms;
    adopt_current(job);
    uint32_t i = sched_index(s, id);
    memmove(s->jobs + i + 1, s->jobs + i, (s->job_count++ - i) * JOB_POINTER_BYTES);
    s->jobs[i] = job;
    return job;
}

static void job_free(struct sched *s, struct sched_job *job)
{
    for (struct sched_retry *retry = job->retries, *next; retry; retry = next) {
        next = retry->next;
        s->host.release(retry);
    }
    version_free(s, job->current);
    version_free(s, job->previous);
    while (job->kept)
        kept_free(s, &job->kept);
    if (job->experience.nodes)
        s->host.release(job->experience.nodes);
    s->host.release(job);
}

void job_remove(struct sched *s, struct sched_job *job)
{
    uint32_t i = sched_index(s, job->id);
    ASSERT(!job->tasks && s->jobs[i] == job);
    memmove(s->jobs + i, s->jobs + i + 1, (--s->job_count - i) * JOB_POINTER_BYTES);
    s->line = NULL; /* until the next pass */
    job_free(s, job);
}

static bool goes_before(const struct sched_job *a, const struct sched_job *b)
{
    if (a->spec.priority != b->spec.priority)
        return a->spec.priority > b->spec.priority;
    return a->spec.nice != b->spec.nice ? (int32_t)a->spec.nice < (int32_t)b->spec.nice : a->id < b->id;
}

void queue_add(struct sched *s, struct sched_job *job)
{
    ASSERT(s->queue_count < SCHED_QUEUE_MAX);
    uint32_t i = s->queue_count++;
    for (; i && goes_before(job, s->queue[i - 1]); i--)
        s->queue[i] = s->queue[i - 1];
    s->queue[i] = job;
    if (sched_item_next(&job->spec, SCHED_AVOID, NULL) != NULL)
        s->avoiding++;
}

void queue_remove(struct sched *s, struct sched_job *job)
{
    uint32_t i = 0;
    while (i < s->queue_count && s->queue[i] != job)
        i++;
    ASSERT(i < s->queue_count);
    memmove(s->queue + i, s->queue + i + 1, (--s->queue_count - i) * JOB_POINTER_BYTES);
    if (sched_item_next(&job->spec, SCHED_AVOID, NULL) != NULL)
        s->avoiding--;
}

/* The link in a node's list that points to `task`; with NULL, the end of the list. */
static struct sched_task **node_link(struct sched *s, uint32_t node, const struct sched_task *task)
{
    struct sched_task **link = &s->on_node[node - 1];
    while (*link && *link != task)
        link = &(*link)->next_on_node;
    return link;
}

static void enter_state(struct sched *s, struct sched_task *task)
{
    if (task->row.state == TASK_WAITING) {
        task->job->waiting++;
    } else if (task->row.state == TASK_ENDED) {
        task->job->ended++;
        s->ended_rows++;
        if (task->archive != ARCHIVE_DONE)
            s->unarchived++;
    } else {
        task->job->allocated++;
        if (task->job->licenses)
            licenses_note(s, task->job, task->job->allocated - 1);
        task->position = ++s->position;
        task->next_on_node = NULL;
        *node_link(s, task->row.node, NULL) = task;
        sched_reserve(&s->nodes[task->row.node - 1], task_spec(task));
    }
}

static void leave_state(struct sched *s, struct sched_task *task)
{
    if (task->row.state == TASK_WAITING) {
        ASSERT(task->job->waiting);
        task->job->waiting--;
    } else if (task->row.state == TASK_ENDED) {
        task->job->ended--;
        s->ended_rows--;
        if (task->archive != ARCHIVE_DONE)
            s->unarchived--;
    } else {
        ASSERT(task->job->allocated && s->nodes[task->row.node - 1].tasks);
        task->job->allocated--;
        if (task->job->licenses)
            licenses_note(s, task->job, task->job->allocated + 1);
        *node_link(s, task->row.node, task) = task->next_on_node;
        sched_release(&s->nodes[task->row.node - 1], task_spec(task));
    }
}

void task_set_state(struct sched *s, struct sched_task *task, enum task_state state)
{
    leave_state(s, task);
    task->row.state = (uint8_t)state;
    enter_state(s, task);
}

void task_announce(struct sched *s, struct sched_task *task)
{
    task_set_state(s, task, task->row.state);
}

void task_set_archive(struct sched *s, struct sched_task *task, enum sched_archive archive)
{
    ASSERT(task->row.state == TASK_ENDED);
    leave_state(s, task);
    task->archive = archive;
    enter_state(s, task);
}

struct sched_task *task_find(const struct sched_job *job, uint32_t rank)
{
    if (!job->last_task || job->last_task->row.rank < rank)
        return NULL;
    struct sched_task *task = job->tasks;
    while (task && task->row.rank < rank)
        task = task->next;
    return task && task->row.rank == rank ? task : NULL;
}

/* The links of a job's tasks. NULL stands for both ends of the list. */
static struct sched_task **link_after(struct sched_job *job, struct sched_task *task)
{
    return task ? &task->next : &job->tasks;
}

static struct sched_task **link_before(struct sched_job *job, struct sched_task *task)
{
    return task ? &task->before : &job->last_task;
}

struct sched_task *task_add(struct sched *s, struct sched_job *job, uint32_t rank)
{
    struct sched_task *task = state_allocate(s, sizeof *task + (job->spec.movable ? sizeof *task->move : 0));
    if (!task)
        return NULL;
    if (job->has_own_specs) {
        task->own = state_allocate(s, sizeof *task->own);
        if (!task->own) {
            s->host.release(task);
            return NULL;
        }
    }
    task->move = job->spec.movable ? (struct sched_move *)(task + 1) : NULL;
    struct sched_task *before = job->last_task; /* new ranks are the highest */
    while (before && before->row.rank > rank)
        before = before->before;
    if (before && before->row.rank == rank) {
        ASSERT(!job->successor);
        job->successor = task;
        task->row.flags = TASK_SUCCESSOR;
    }
    task->row.job = job->id;
    task->row.rank = rank;
    task->job = job;
    task->before = before;
    task->next = *link_after(job, before);
    *link_after(job, before) = *link_before(job, task->next) = task;
    enter_state(s, task);
    return task;
}

void task_remove(struct sched *s, struct sched_task *task)
{
    *link_after(task->job, task->before) = task->next;
    *link_before(task->job, task->next) = task->before;
    if (task->job->successor == task)
        task->job->successor = NULL;
    leave_state(s, task);
    if (task->own)
        s->host.release(task->own);
    s->host.release(task);
}

void sched_clear(struct sched *s)
{
    for (uint32_t i = 0; i < s->job_count; i++) {
        while (s->jobs[i]->tasks)
            task_remove(s, s->jobs[i]->tasks);
        job_free(s, s->jobs[i]);
    }
    parts_free(s);
    owners_free(s);
    nodes_free(s);
    memset((char *)s + offsetof(struct sched, error), 0, sizeof *s - offsetof(struct sched, error));
}
