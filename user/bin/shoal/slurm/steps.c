/* Lists and signals steps. Those of a running job are in its table, and the earlier ones in /data. */
#include "steps.h"

#include <abi/file.h>
#include <abi/mounts.h>
#include <base/assert.h>
#include <errno.h>
#include <idl/process.h>
#include <signal.h>

#define CALL_MS 10000u

/* ---- a job's table ---- */

/* A node that has failed once is not asked again. */
err_t slurm_names_of(uint32_t node, handle_t *names_out)
{
    static handle_t names[CLUSTER_NODES_MAX + 1];
    static err_t errors[CLUSTER_NODES_MAX + 1];
    handle_t service;
    ASSERT(node <= CLUSTER_NODES_MAX);
    if (!names[node] && !errors[node]) {
        errors[node] = node_processes(node, &service);
        if (!errors[node]) {
            errors[node] = process_names(service, os_deadline_ms(CALL_MS), &names[node]);
            os_handle_close(service);
        }
    }
    *names_out = names[node];
    return errors[node];
}

err_t slurm_open_steps(uint32_t node, const char *scratch, uint32_t flags, struct step_table *t,
                       struct step_changes *changes_out)
{
    handle_t names;
    t->owner = os_startup()->process_id;
    const err_t err = slurm_names_of(node, &names);
    if (changes_out) {
        *changes_out = (struct step_changes){.names = names, .is_local = !node};
        snprintf(changes_out->path, sizeof changes_out->path, "%s/" STEP_TABLE_NAME, scratch);
    }
    if (err)
        return err;
    return step_table_open(t, names, scratch, flags);
}

const char *slurm_scratch_of(const struct task_row *task, bool is_movable)
{
    return brief_text(is_movable ? MOUNT_JOBS "/%llu.rank%u" : MOUNT_JOBS "/%llu.%u", (unsigned long long)task->job,
                      is_movable ? task->rank : task->allocation);
}

static struct {
    uint64_t job;
    struct task_row *rows;
    size_t count;
} started;

static void keep_started(const struct task_row *task, void *context)
{
    if (task->state != TASK_PLACED && task->state != TASK_RUNNING)
        return;
    started.rows = resize(started.rows, (started.count + 1) * sizeof *started.rows);
    started.rows[started.count++] = *task;
}

static err_t open_table(const struct slurm_row *row, uint32_t flags, struct step_table *t,
                        struct step_changes *changes_out)
{
    const uint64_t job = row->job->summary.row.id;
    *t = (struct step_table){.timeout_ms = CALL_MS};
    if (row->state == STATE_PENDING || row->state >= STATE_COMPLETED)
        return E_NO_ENTRY;
    if (started.job != job) {
        started.job = job;
        started.count = 0;
        slurm_check(control_tasks_each(control(), job, keep_started, NULL));
    }
    for (size_t i = 0; i < started.count; i++)
        if (started.rows[i].rank == row->rank)
            return slurm_open_steps(started.rows[i].node,
                                    slurm_scratch_of(&started.rows[i], row->job->brief.spec.movable), flags, t,
                                    changes_out);
    return E_NO_ENTRY;
}

/* ---- listing ---- */

struct listing {
    struct step_list all, running;
    struct step_header header;
    bool has_table;
};

static void add(struct step_list *list, struct step_record record)
{
    record.rank = 0;
    if (step_list_add(list, &record))
        slurm_die("out of memory");
}

static err_t keep_running(const struct step_table *t, struct step_slot *slot, void *running)
{
    if (!step_is_abandoned(t, slot))
        add(running, slot->record);
    return E_OK;
}

static void read_table(const struct slurm_row *row, bool only_running, struct listing *l)
{
    struct step_table t;
    err_t err = open_table(row, OPEN_READ, &t, NULL);
    if (!err)
        err = step_table_header(&t, &l->header);
    if (!err)
        err = step_table_each(&t, keep_running, &l->running);
    if (!err && !only_running)
        err = step_table_read_log(&t, 0, SIZE_MAX, &l->all);
    step_table_close(&t);
    step_list_merge(&l->running);
    l->has_table = !err;
    if (err && err != E_NO_ENTRY && err != E_ACCESS)
        slurm_warn("warning: cannot read the running steps of job %llu: %s", (unsigned long long)started.job,
                   os_error_text(err));
}

static size_t first_of_rank(const struct step_list *list, uint32_t rank)
{
    size_t low = 0;
    for (size_t high = list->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (list->records[middle].rank < rank)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* A movable task can keep its steps from one attempt to the next. */
static void add_stored(const struct slurm_row *row, struct listing *l)
{
    static struct step_list stored;
    static uint64_t known;
    const struct job_summary *job = &row->job->summary;
    if (known != job->row.id || l->header.was_emptied) {
        known = job->row.id;
        stored.count = 0;
        const int error = step_history_read(known, job->token, &stored);
        if (error && error != EACCES)
            slurm_die("cannot read the steps of job %llu: %s", (unsigned long long)known, strerror(error));
    }
    for (size_t i = first_of_rank(&stored, row->rank); i < stored.count && stored.records[i].rank == row->rank; i++)
        if (stored.records[i].attempt > row->restarts || row->job->brief.spec.movable)
            add(&l->all, stored.records[i]);
}

/* `has_ended`: it runs no longer, whatever the record says. */
static struct slurm_step step_of(const struct slurm_row *row, const struct step_record *r, bool has_ended,
                                 uint32_t nodes_out[CLUSTER_NODES_MAX])
{
    static const enum slurm_state states[STEP_STATES] = {STATE_RUNNING,      STATE_COMPLETED, STATE_FAILED,
                                                         STATE_CANCELLED,    STATE_TIMEOUT,   STATE_NODE_FAIL,
                                                         STATE_OUT_OF_MEMORY};
    ASSERT(r->state < STEP_STATES);
    struct slurm_step s = {.id = r->id,
                           .name = r->name,
                           .state = states[r->state],
                           .status = r->status,
                           .signal = r->signal,
                           .tasks = r->tasks,
                           .cpus = r->cpus,
                           .start_s = r->started_ms / 1000,
                           .end_s = r->ended_ms / 1000,
                           .limit_s = r->limit_minutes * 60ull,
                           .cpu_ms = r->cpu_ms,
                           .peak_bytes = r->peak_bytes};
    const struct node_set set = step_record_nodes(r);
    s.nodes = nodes_out;
    EACH_NODE_OF (node, &set)
        nodes_out[s.node_count++] = node;
    if (s.state == STATE_RUNNING && has_ended) {
        s.state = row->state == STATE_NODE_FAIL || row->state == STATE_OUT_OF_MEMORY ? row->state : STATE_CANCELLED;
        s.signal = s.state == STATE_CANCELLED ? SIGKILL : row->signal;
        s.end_s = row->end_s ? row->end_s : (uint64_t)time(NULL);
    }
    if (s.state == STATE_RUNNING && row->node_count == 1) /* it may have moved */
        nodes_out[0] = row->nodes[0];
    if (s.end_s && s.end_s < s.start_s)
        s.end_s = s.start_s;
    return s;
}

void slurm_steps_each(const struct slurm_row *row, bool only_running, slurm_step_visit *visit, void *context)
{
    struct listing l = {0};
    uint32_t nodes[CLUSTER_NODES_MAX];
    if (row->indices || row->state == STATE_PENDING || !sched_spec_note(&row->job->brief.spec, SCHED_NOTE_SLURM))
        return;
    read_table(row, only_running, &l);
    if (!only_running && (!l.has_table || l.header.was_emptied))
        add_stored(row, &l);
    for (size_t i = 0; i < l.running.count; i++)
        add(&l.all, l.running.records[i]);
    step_list_merge(&l.all);
    for (size_t i = 0, next = 0; i < l.all.count && (!l.has_table || l.all.records[i].id < l.header.next_id); i++) {
        ASSERT(i == 0 || l.all.records[i - 1].id < l.all.records[i].id);
        const bool runs = next < l.running.count && l.running.records[next].id == l.all.records[i].id;
        const struct slurm_step step =
            runs ? step_of(row, &l.running.records[next++], false, nodes)
                 : step_of(row, &l.all.records[i], l.has_table || row->state >= STATE_COMPLETED, nodes);
        visit(row, &step, context);
    }
    free(l.all.records);
    free(l.running.records);
}

/* ---- signalling ---- */

static err_t find_step(const struct step_table *t, struct step_slot *slot, void *context)
{
    struct step_slot *wanted = context;
    if (slot->record.id == wanted->record.id && !step_is_abandoned(t, slot))
        *wanted = *slot;
    return E_OK;
}

/* The guard keeps another step from taking the slot meanwhile. */
static err_t post(const struct slurm_row *row, struct step_slot *slot, uint32_t number)
{
    struct step_table t;
    err_t err = open_table(row, OPEN_WRITE, &t, NULL);
    if (!err)
        err = step_table_guard(&t, true);
    if (!err)
        err = step_table_each(&t, find_step, slot);
    if (!err && !slot->record.magic)
        err = E_NO_ENTRY;
    if (!err)
        err = step_table_signal(&t, slot, number, STEP_ALL_TASKS);
    step_table_close(&t);
    return err;
}

/* Waiting keeps the signals of successive commands apart and in order. */
err_t slurm_step_signal(const struct slurm_row *row, uint32_t id, uint32_t number)
{
    const uint64_t deadline = os_deadline_ms(CALL_MS);
    struct step_slot slot = {.record.id = id};
    struct step_table t;
    struct step_changes changes;
    const err_t err = post(row, &slot, number);
    if (err || open_table(row, OPEN_READ, &t, &changes))
        return err;
    while (!step_table_reread(&t, &slot) && slot.record.id == id && slot.signals[number] &&
           os_deadline_ms(0) < deadline)
        step_changes_await(&changes, deadline);
    step_changes_close(&changes);
    step_table_close(&t);
    return E_OK;
}
