/* Moving, suspending and resuming tasks, and waiting for the outcome. */
#include <base/try.h>
#include <control/cluster.h>
#include <control/moves.h>
#include <idl/moves.h>
#include <unistd.h>

#include "../private.h"

#define POLL_US 50000

err_t control_moves_each(struct control *c, uint64_t job, bool *suspended_out, control_move_visit *visit, void *context)
{
    struct move_row rows[MOVES_ROWS_ROWS_MAX / sizeof(struct move_row)];
    *suspended_out = false;
    for (uint32_t rank = 0, bytes = sizeof rows; bytes == sizeof rows;) {
        const err_t err = CALL_ON_SCHEDULER(c, moves_rows, job, rank, suspended_out, rows, sizeof rows, &bytes);
        if (err)
            return err == E_NOT_FOUND ? E_OK : err;
        for (uint32_t i = 0; i < bytes / sizeof rows[0]; rank = rows[i++].rank + 1)
            visit(&rows[i], context);
    }
    return E_OK;
}

static err_t result_of(struct control *c, const struct job_row *job, err_t err, const char *refusal)
{
    if (err == E_NOT_FOUND) /* only the history has it */
        return scheduler_refusal(c, job->name, "the job has finished");
    if (err)
        return err;
    return scheduler_refusal(c, job->name, refusal);
}

static err_t pause_before_deadline(struct control *c, const struct job_row *job, const char *what)
{
    usleep(POLL_US);
    if (os_deadline_ms(0) < c->deadline)
        return E_OK;
    return control_fail(c, E_TIMED_OUT, "%s is still %s", job->name, what);
}

/* ---- moving ---- */

static void keep_if_rank(const struct move_row *row, void *wanted)
{
    if (row->rank == ((struct move_row *)wanted)->rank)
        *(struct move_row *)wanted = *row;
}

/* A task that has ended may have no row. */
static err_t read_rank(struct control *c, uint64_t job, uint32_t rank, struct move_row *row)
{
    bool suspended;
    *row = (struct move_row){.rank = rank, .state = TASK_ENDED};
    return control_moves_each(c, job, &suspended, keep_if_rank, row);
}

static err_t await_move(struct control *c, const struct job_row *job, uint32_t rank, uint32_t node)
{
    struct move_row row;
    err_t err;
    for (err = read_rank(c, job->id, rank, &row); !err; err = read_rank(c, job->id, rank, &row)) {
        const bool is_settled = row.state == TASK_RUNNING && !row.exact && !row.target;
        if (row.state == TASK_ENDED) {
            if (row.node == node)
                return E_OK;
            return control_fail(c, E_CONFLICT, "%s: rank %u has ended", job->name, rank);
        }
        if (is_settled && row.node == node)
            return E_OK;
        if (row.reason[0] && (row.refused || row.exact))
            return control_fail(c, E_CONFLICT, "%s: rank %u %s: %s", job->name, rank,
                                row.exact ? "is saved, and is not restored yet" : "stays where it is", row.reason);
        if (is_settled)
            return control_fail(c, E_CONFLICT, "%s: rank %u runs on node %u, because node %u could not take it",
                                job->name, rank, row.node, node);
        err = pause_before_deadline(c, job, "moving");
        if (err)
            break;
    }
    return err;
}

bool control_job_is_on(struct control *c, const struct job_row *job, const char *node, uint32_t rank)
{
    struct move_row row;
    uint32_t number;
    if (control_node_find(c, node, &number) || read_rank(c, job->id, rank == CONTROL_ALL_RANKS ? 0 : rank, &row))
        return false;
    return (row.state == TASK_PLACED || row.state == TASK_RUNNING) && row.node == number && !row.wish;
}

err_t control_job_move(struct control *c, struct job_row *job, const char *node, struct control_move how)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    const uint32_t rank = how.rank == CONTROL_ALL_RANKS ? 0 : how.rank;
    uint32_t number;
    if (how.rank == CONTROL_ALL_RANKS && job->count > 1)
        return control_fail(c, E_INVALID, "%s has %u tasks; name the rank to move, with --rank", job->name, job->count);
    if (rank >= job->count)
        return control_fail(c, E_INVALID, "%s has no rank %u: it has %u tasks", job->name, rank, job->count);
    TRY(control_node_find(c, node, &number));
    TRY(result_of(c, job, CALL_ON_SCHEDULER(c, moves_request, job->id, rank, number, how.force, refusal), refusal));
    if (how.wait)
        TRY(await_move(c, job, rank, number));
    return control_job_refresh(c, job, 0);
}

/* ---- suspending ---- */

struct survey {
    uint32_t trying;
    struct move_row refused; /* the first, if it has a reason */
};

static void survey_row(const struct move_row *row, void *context)
{
    struct survey *s = context;
    const bool is_allocated = row->state == TASK_PLACED || row->state == TASK_RUNNING;
    const bool stays = is_allocated && row->refused && !row->exact && row->reason[0];
    if (is_allocated && !stays)
        s->trying++;
    if (stays && !s->refused.reason[0])
        s->refused = *row;
}

static err_t await_suspension(struct control *c, const struct job_row *job)
{
    for (;;) {
        struct survey s = {0};
        bool suspended;
        err_t err = control_moves_each(c, job->id, &suspended, survey_row, &s);
        if (err)
            return err;
        if (!suspended)
            return control_fail(c, E_CONFLICT, "%s has been resumed", job->name);
        if (!s.trying && s.refused.reason[0])
            return control_fail(c, E_CONFLICT, "%s: rank %u runs on until it can be saved: %s", job->name,
                                s.refused.rank, s.refused.reason);
        if (!s.trying)
            return E_OK;
        TRY(pause_before_deadline(c, job, "being suspended"));
    }
}

static err_t set_suspended(struct control *c, struct job_row *job, bool suspended, struct control_move how)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    TRY(result_of(c, job, CALL_ON_SCHEDULER(c, moves_suspend, job->id, suspended, how.force, refusal), refusal));
    if (how.wait)
        TRY(await_suspension(c, job));
    return control_job_refresh(c, job, 0);
}

err_t control_job_suspend(struct control *c, struct job_row *job, struct control_move how)
{
    return set_suspended(c, job, true, how);
}

err_t control_job_resume(struct control *c, struct job_row *job)
{
    return set_suspended(c, job, false, (struct control_move){0});
}

/* ---- JSON ---- */

static void row_json(const struct move_row *row, void *j)
{
    json_object(j, NULL);
    json_uint(j, "rank", row->rank);
    json_uint(j, "moves", row->moves);
    json_uint(j, "checkpoints", row->checkpoints);
    json_uint(j, "saved", row->saved_s);
    json_string(j, "obstacle", row->reason[0] ? row->reason : NULL);
    json_end(j);
}

void control_moves_members(struct control *c, struct json *j, uint64_t job)
{
    bool suspended = false;
    json_array(j, "moves");
    if (job)
        (void)control_moves_each(c, job, &suspended, row_json, j);
    json_end(j);
    json_bool(j, "suspended", suspended);
}
