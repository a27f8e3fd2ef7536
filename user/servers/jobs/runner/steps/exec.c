/* jobs.exec, and jobs.processes for a caller that starts the command itself.
 *
 *   - A command starts as a health check does, with the task's role, variables and layer.
 *   - It joins the task as a step does, so it is within the task's limits and ends with it.
 *   - It is not part of the task's work, so the task does not fail if the command is killed for memory.
 *   - Nothing can join a movable task. Its commands get limits of the same size, and the runner ends them before the
 * task leaves or ends. They are frozen while a checkpoint reads the layer that they share.
 *   - The lock is held throughout, so the task stays in PHASE_RUNNING. Only local servers are called. */
#include "exec.h"

#include <abi/terminal.h>
#include <base/try.h>
#include <idl/control.h>
#include <idl/names.h>
#include <idl/process.h>
#include <idl/terminal.h>
#include <signal.h>

#define CALL_MS 10000u

struct running_exec {
    struct running_exec *next;
    uint64_t process_id;
};

/* ---- beside a movable task ---- */

static bool review(struct task *task, bool ends_all)
{
    handle_t service = HANDLE_NONE;
    ASSERT_LOCKED();
    if (!task->execs)
        return false;
    (void)os_spawn_service(os_deadline_ms(CALL_MS), &service);
    for (struct running_exec **link = &task->execs, *e;;) {
        e = *link;
        if (!e)
            break;
        handle_t found = HANDLE_NONE;
        if (ends_all)
            (void)process_kill(service, os_deadline_ms(CALL_MS), e->process_id, SIGKILL);
        if (ends_all || process_find(service, os_deadline_ms(CALL_MS), e->process_id, &found) == E_NOT_FOUND) {
            *link = e->next;
            free(e);
        } else {
            os_handle_close(found);
            link = &e->next;
        }
    }
    os_handle_close(service);
    return task->execs;
}

bool execs_exist(struct task *task)
{
    os_mutex_lock(&runner.lock);
    const bool exist = review(task, false);
    os_mutex_unlock(&runner.lock);
    return exist;
}

void execs_end(struct task *task)
{
    os_mutex_lock(&runner.lock);
    (void)review(task, true);
    os_mutex_unlock(&runner.lock);
}

bool execs_freeze(struct task *task, bool frozen)
{
    handle_t service = HANDLE_NONE;
    os_mutex_lock(&runner.lock);
    bool succeeded = task->execs && !os_spawn_service(os_deadline_ms(CALL_MS), &service);
    for (const struct running_exec *e = task->execs; e; e = e->next) {
        handle_t found = HANDLE_NONE;
        err_t err = process_find(service, os_deadline_ms(CALL_MS), e->process_id, &found);
        if (!err)
            err = control_freeze(found, os_deadline_ms(CALL_MS), frozen);
        succeeded &= !err || err == E_NOT_FOUND || err == E_GONE;
        os_handle_close(found);
    }
    os_mutex_unlock(&runner.lock);
    os_handle_close(service);
    return succeeded;
}

static err_t launch_beside(struct task *task, const struct exec *exec, struct spawned *process_out)
{
    struct running_exec *e = malloc(sizeof *e);
    if (!e)
        return E_NO_MEMORY;
    const err_t err = exec_launch(task, exec, process_out);
    if (err) {
        free(e);
        return err;
    }
    (void)review(task, false);
    *e = (struct running_exec){task->execs, process_out->process_id};
    task->execs = e;
    return E_OK;
}

/* ---- streams: `inner` are the command's ends, and `outer` the caller's ---- */

static err_t make_terminal(const struct spawn *role, const struct jobs_exec_in *in, handle_t inner[3],
                           handle_t outer[3])
{
    struct terminal_state state = {0};
    handle_t terminals;
    TRY(process_terminals(role->service, role->deadline, &terminals));
    err_t err = terminal_create(terminals, role->deadline, &outer[0]);
    if (!err)
        err = terminal_state(outer[0], role->deadline, &state, sizeof state, NULL);
    if (!err)
        err = terminal_open(terminals, role->deadline, state.number, &inner[0]);
    os_handle_close(terminals);
    for (int fd = 1; fd < 3 && !err; fd++) {
        err = os_handle_dup(inner[0], RIGHTS_ALL, &inner[fd]);
        if (!err)
            err = os_handle_dup(outer[0], RIGHTS_ALL, &outer[fd]);
    }
    if (err)
        return err;
    return terminal_resize(outer[0], role->deadline, in->columns, in->rows);
}

static err_t make_pipes(const struct spawn *role, handle_t inner[3], handle_t outer[3])
{
    err_t err = names_pipe(role->handles[STARTUP_NAMES], role->deadline, &inner[0], &outer[0]);
    for (int fd = 1; fd < 3 && !err; fd++)
        err = names_pipe(role->handles[STARTUP_NAMES], role->deadline, &outer[fd], &inner[fd]);
    return err;
}

static err_t make_streams(const struct task *task, const struct jobs_exec_in *in, handle_t inner[3], handle_t outer[3])
{
    struct spawn role = {.deadline = os_deadline_ms(CALL_MS), .handles[STARTUP_CLUSTER] = task->job->cluster};
    err_t err = os_spawn_role(&role, !(task->job->spec.classes & CLUSTER_MAY_ADMIN));
    if (!err) {
        if (in->terminal[0])
            err = make_terminal(&role, in, inner, outer);
        else
            err = make_pipes(&role, inner, outer);
    }
    os_handle_close(role.handles[STARTUP_NAMES]);
    os_handle_close(role.service);
    return err;
}

/* ---- the request ---- */

static err_t start(struct task *task, const struct jobs_exec_in *in, char *const *words, struct jobs_exec_out *out)
{
    struct exec exec = {.words = words, .terminal = in->terminal[0] ? in->terminal : NULL};
    handle_t outer[3] = {0};
    struct spawned process;
    err_t err = make_streams(task, in, exec.streams, outer);
    if (!err) {
        if (task->job->spec.movable)
            err = launch_beside(task, &exec, &process);
        else
            err = exec_launch(task, &exec, &process);
    }
    for (int fd = 0; fd < 3; fd++) {
        os_handle_close(exec.streams[fd]);
        if (err)
            os_handle_close(outer[fd]);
    }
    if (err)
        return err;
    *out =
        (struct jobs_exec_out){.control = process.control, .input = outer[0], .output = outer[1], .errors = outer[2]};
    out->control_give = out->input_give = out->output_give = out->errors_give = true;
    return E_OK;
}

static bool may_run_in(const struct task *task, uint32_t classes, handle_t authority)
{
    return may_change(classes, task->job->spec.classes) && has_permissions_of(authority, &task->job->spec);
}

/* The newest, if a task and its successor are both here. */
static err_t find_task(uint32_t classes, const struct jobs_exec_in *in, struct task **task_out)
{
    struct task *task = NULL;
    for (struct task *t = runner.tasks; t; t = t->next)
        if (t->row.job == in->job && t->row.rank == in->rank && t->phase <= PHASE_RUNNING)
            task = t;
    *task_out = task;
    if (!*task_out)
        return E_NOT_FOUND;
    if (!may_run_in(task, classes, in->authority))
        return E_NO_RIGHT;
    if (task->phase != PHASE_RUNNING || task->keeping.is_saving || task->keeping.has_left)
        return E_AGAIN;
    return task->frozen_at ? E_BUSY : E_OK;
}

err_t runner_exec(uint32_t classes, const struct jobs_exec_in *in, struct jobs_exec_out *out)
{
    char *text = (char *)in->words;
    struct task *task;
    if (!in->words_length || text[in->words_length - 1])
        return E_INVALID;
    char **words = calloc(in->words_length + 1, sizeof *words), **next = words;
    if (!words)
        return E_NO_MEMORY;
    for (char *at = text; at < text + in->words_length; at += strlen(at) + 1)
        *next++ = at;
    os_mutex_lock(&runner.lock);
    err_t err = find_task(classes, in, &task);
    if (!err)
        err = start(task, in, words, out);
    os_mutex_unlock(&runner.lock);
    free(words);
    return err;
}

/* With `exec`, the caller could already start anything on this node in the job's role. */
static err_t open_processes(uint32_t classes, const struct jobs_processes_in *in, handle_t *service_out)
{
    const uint64_t deadline = os_deadline_ms(CALL_MS);
    const struct task *task = runner.tasks;
    while (task && (task->row.job != in->job || task->phase > PHASE_RUNNING))
        task = task->next;
    if (!task || !task->job->spec.mpi || task->job->spec.allocation)
        return E_NOT_FOUND;
    if (!may_run_in(task, classes, in->authority))
        return E_NO_RIGHT;
    handle_t widened;
    const uint32_t wanted = (task->job->spec.classes & ~(uint32_t)CLUSTER_MAY_SERVE) | CLUSTER_MAY_NODES;
    TRY(cluster_narrow(job_server.cluster, deadline, wanted, task->job->spec.prefix, &widened));
    const err_t err = cluster_node_service(widened, deadline, 0, "process", service_out);
    os_handle_close(widened);
    return err;
}

err_t runner_processes(uint32_t classes, const struct jobs_processes_in *in, handle_t *service_out)
{
    os_mutex_lock(&runner.lock);
    const err_t err = open_processes(classes, in, service_out);
    os_mutex_unlock(&runner.lock);
    return err;
}
