#include <control/exec.h>

#include "../private.h"

#include <idl/jobs.h>
#include <os/log.h>
#include <unistd.h>

#define START_MS 60000u
#define AGAIN_US 100000u

struct search {
    uint32_t rank;
    struct task_row found; /* node 0: none */
};

/* A task that is stopping gives way to any other. */
static void consider(const struct task_row *task, void *context)
{
    struct search *s = context;
    if ((task->state == TASK_PLACED || task->state == TASK_RUNNING) &&
        (s->rank == CONTROL_ALL_RANKS || task->rank == s->rank) && (!s->found.node || s->found.stop))
        s->found = *task;
}

static err_t ask_node(struct control *c, const struct task_row *task, const char *words, uint32_t bytes,
                      struct control_exec *e)
{
    char terminal[JOBS_EXEC_TERMINAL_MAX + 1];
    handle_t server;
    strlcpy(terminal, e->terminal ? e->terminal : "", sizeof terminal);
    e->node = task->node;
    err_t err = cluster_jobs_server(c->cluster, deadline_in(c, CALL_MS), task->node, &server);
    if (err)
        return err;
    err = jobs_exec(server, deadline_in(c, START_MS), task->job, task->rank, e->columns, e->rows, terminal, words,
                    bytes, c->cluster, &e->control, &e->streams[0], &e->streams[1], &e->streams[2]);
    os_handle_close(server);
    return err == E_NOT_FOUND ? E_AGAIN : err; /* the node or the scheduler has yet to hear of a change */
}

static const char *refusal_text(err_t err)
{
    switch (err) {
    case E_AGAIN:
        return "the task is still starting, or being saved";
    case E_BUSY:
        return "the task is suspended";
    case E_NO_MEMORY:
        return "the task or its node is out of memory";
    default:
        return os_error_text(err);
    }
}

err_t control_job_exec(struct control *c, const struct job_row *job, struct control_exec *e)
{
    char words[JOBS_EXEC_WORDS_MAX];
    size_t bytes = 0;
    err_t err;
    for (char *const *word = e->words; *word; word++) {
        bytes += strlcpy(words + bytes, *word, sizeof words - bytes) + 1;
        if (bytes > sizeof words)
            return control_fail(c, E_INVALID, "the command exceeds %u bytes; send a script to the input of `sh`",
                                (unsigned)sizeof words);
    }
    for (const uint64_t deadline = deadline_in(c, START_MS);; usleep(AGAIN_US)) {
        struct search s = {.rank = e->rank};
        err = table_tasks_each(c, job->id, consider, &s);
        if (err && err != E_NOT_FOUND)
            return err;
        if (!s.found.node)
            return nothing_runs(c, job, e->rank);
        err = ask_node(c, &s.found, words, (uint32_t)bytes, e);
        if (err != E_AGAIN || os_deadline_ms(0) >= deadline)
            break;
    }
    if (err == E_NO_RIGHT)
        return control_fail(c, err,
                            "%s: only its owner or an admin, with all of the job's permissions, may run commands in it",
                            job->name);
    if (err)
        return control_fail(c, E_CONFLICT, "%s: cannot start the command on node %u: %s", job->name, e->node,
                            refusal_text(err));
    return E_OK;
}
