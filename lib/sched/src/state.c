/* The containers of jobs and tasks, and the counters derived from them. */
#include "private.h"

#define JOB_POINTER_BYTES sizeof(struct sched_job *)

static void *allocate(struct sched *s, size_t bytes)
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

struct sched_job *sched_find_name(const struct sched *s, const char *name)
{
    struct sched_job *finished = NULL;
    for (uint32_t i = s->job_count; i--;) {
        if (strcmp(s->jobs[i]->name, name) != 0)
            continue;
        if (!s->jobs[i]->finished)
            return s->jobs[i];
        finished = finished ? finished : s->jobs[i];
    }
    return finished;
}

struct sched_job *job_add(struct sched *s, uint64_t id, const void *encoded, uint32_t bytes)
{
    ASSERT(s->job_count < SCHED_QUEUE_MAX + SCHED_HISTORY_MAX && sched_index(s, id) == s->job_count);
    struct sched_job *job = allocate(s, sizeof *job + bytes);
    if (!job)
        return NULL;
    memcpy(job->encoded, encoded, bytes);
    if (!sched_spec_decode(job->encoded, bytes, &job->spec)) {
        s->host.release(job);
        s->error = E_CORRUPT;
        return NULL;
    }
    job->id = id;
    job->spec_bytes = bytes;
    job->name = sched_item_next(&job->spec, SCHED_NAME, NULL);
    job->constrained = sched_item_next(&job->spec, SCHED_REQUIRE, NULL);
    job->progress_ms = s->now_ms;
    s->jobs[s->job_count++] = job;
    s->spec_bytes += bytes;
    return job;
}

void job_remove(struct sched *s, struct sched_job *job)
{
    uint32_t i = sched_index(s, job->id);
    ASSERT(!job->tasks && s->jobs[i] == job);
    memmove(s->jobs + i, s->jobs + i + 1, (--s->job_count - i) * JOB_POINTER_BYTES);
    s->spec_bytes -= job->spec_bytes;
    s->host.release(job);
}

void queue_add(struct sched *s, struct sched_job *job)
{
    ASSERT(s->queue_count < SCHED_QUEUE_MAX);
    uint32_t i = s->queue_count++;
    for (; i && s->queue[i - 1]->spec.priority < job->spec.priority; i--)
        s->queue[i] = s->queue[i - 1];
    s->queue[i] = job;
    s->avoiding += sched_item_next(&job->spec, SCHED_AVOID, NULL) != NULL;
}

void queue_remove(struct sched *s, struct sched_job *job)
{
    uint32_t i = 0;
    while (i < s->queue_count && s->queue[i] != job)
        i++;
    ASSERT(i < s->queue_count);
    memmove(s->queue + i, s->queue + i + 1, (--s->queue_count - i) * JOB_POINTER_BYTES);
    s->avoiding -= sched_item_next(&job->spec, SCHED_AVOID, NULL) != NULL;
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
    } else {
        task->job->allocated++;
        task->position = ++s->position;
        task->next_on_node = NULL;
        *node_link(s, task->row.node, NULL) = task;
        sched_reserve(&s->nodes[task->row.node - 1], &task->job->spec);
    }
}

static void leave_state(struct sched *s, struct sched_task *task)
{
    if (task->row.state == TASK_WAITING) {
        task->job->waiting--;
    } else if (task->row.state == TASK_ENDED) {
        task->job->ended--;
        s->ended_rows--;
    } else {
        task->job->allocated--;
        *node_link(s, task->row.node, task) = task->next_on_node;
        sched_release(&s->nodes[task->row.node - 1], &task->job->spec);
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

static struct sched_task **rank_link(struct sched_job *job, uint32_t rank)
{
    struct sched_task **link = &job->tasks;
    while (*link && (*link)->row.rank < rank)
        link = &(*link)->next;
    return link;
}

struct sched_task *task_add(struct sched *s, struct sched_job *job, uint32_t rank)
{
    struct sched_task **link = rank_link(job, rank), *task = allocate(s, sizeof *task);
    ASSERT(!*link || (*link)->row.rank != rank);
    if (!task)
        return NULL;
    *task = (struct sched_task){.row = {.job = job->id, .rank = rank}, .job = job, .next = *link};
    *link = task;
    enter_state(s, task);
    return task;
}

void task_remove(struct sched *s, struct sched_task *task)
{
    leave_state(s, task);
    *rank_link(task->job, task->row.rank) = task->next;
    s->host.release(task);
}

void sched_clear(struct sched *s)
{
    for (uint32_t i = 0; i < s->job_count; i++) {
        while (s->jobs[i]->tasks)
            task_remove(s, s->jobs[i]->tasks);
        s->host.release(s->jobs[i]);
    }
    memset((char *)s + offsetof(struct sched, error), 0, sizeof *s - offsetof(struct sched, error));
}
