/* The messages that only earlier releases send.
 *
 * A thread answers cluster.job_submit, job_list and job_kill, the job messages of release 0.1, which the kernel relays.
 * It acts as a client of the scheduler with each caller's permissions. Rows have that release's states and causes. */
#include <abi/info.h>
#include <base/assert.h>
#include <base/try.h>
#include <control/submit.h>
#include <jobs/ending.h>
#include <jobs/log.h>

#include "scheduler/scheduler.h"

#define ANSWER_MS      25000u       /* less than the kernel waits */
#define NAME           "job_submit" /* of the jobs that the message creates */
#define TERMINATED     15u          /* SIGTERM */
#define NOT_STARTED    126u
#define FENCE_OF_TASKS (1ull << 63) /* apart from the fences of the kernel's table */
#define ROWS           (CLUSTER_JOB_LIST_ROWS_MAX / sizeof(struct cluster_job))

struct question {
    uint64_t job;
    uint32_t op, classes, number;
    char prefix[CLUSTER_PREFIX_MAX + 1], command[CLUSTER_JOB_RELAY_COMMAND_MAX + 1];
};

struct answer {
    uint64_t submitted;
    uint32_t count;
    struct cluster_job rows[ROWS];
};

static err_t submit(struct control *c, const struct question *q, struct answer *a)
{
    struct sched_draft draft;
    struct control_submission *s;
    if (!q->number || q->number > JOB_TASKS_MAX || !q->command[0])
        return E_INVALID;
    sched_draft_init(&draft);
    draft.spec.count = q->number;
    bool fits = sched_draft_add(&draft, SCHED_NAME, NAME) && sched_draft_add(&draft, SCHED_ARG, "sh") &&
                sched_draft_add(&draft, SCHED_ARG, "-c") && sched_draft_add(&draft, SCHED_ARG, q->command) &&
                sched_draft_add(&draft, SCHED_DIRECTORY, "/tmp");
    ASSERT(fits);
    err_t err = control_submission_verbatim(c, &draft, &s);
    if (!err)
        err = control_submit(c, s, &a->submitted);
    control_submission_free(s);
    return err == E_CONFLICT ? E_FULL : err;
}

/* One job's rows from a rank on. A small job has a row for every rank. A large one has a row for each task that the
 * scheduler has one for, and its last rank stands for those that have not started. */
struct listing {
    struct answer *answer;
    const struct job_row *job;
    uint32_t rank; /* the next to list */
    char command[sizeof(((struct cluster_job *)0)->command)];
};

/* NULL: the answer is full. */
static struct cluster_job *add_row(struct listing *l, uint32_t rank)
{
    l->rank = rank + 1;
    if (l->answer->count == ROWS)
        return NULL;
    struct cluster_job *row = &l->answer->rows[l->answer->count++];
    *row = (struct cluster_job){.job = l->job->id, .instance = rank};
    memcpy(row->command, l->command, sizeof row->command);
    return row;
}

static void add_unstarted(struct listing *l, uint32_t rank)
{
    struct cluster_job *row = add_row(l, rank);
    if (row && l->job->state >= JOB_STOPPING) {
        row->state = TASK_ENDED;
        row->cause = EXIT_KILLED;
    }
}

static void add_unstarted_below(struct listing *l, uint32_t end)
{
    while (l->job->count <= SCHED_SMALL_JOB && l->rank < end && l->rank < l->job->count)
        add_unstarted(l, l->rank);
}

static void add_task(const struct task_row *task, void *listing)
{
    struct listing *l = listing;
    if (task->rank < l->rank)
        return;
    add_unstarted_below(l, task->rank);
    struct cluster_job *row = add_row(l, task->rank);
    if (!row || task->state == TASK_WAITING)
        return;
    row->state = task->state;
    row->node = task->node;
    row->stopping = task->stop != TASK_STOP_NONE;
    row->process_id = task->process_id;
    row->fence = FENCE_OF_TASKS | row->job << 32 | task->allocation;
    if (task->state != TASK_ENDED)
        return;
    if (task->cause == TASK_TIMED_OUT) {
        row->cause = EXIT_KILLED;
        row->code = TERMINATED;
    } else if (task->cause > TASK_TIMED_OUT) {
        row->cause = EXIT_EXITED;
        row->code = NOT_STARTED;
    } else {
        row->cause = task->cause;
        row->code = ending_plain_code(task->cause, task->code);
    }
}

/* A job of cluster.job_submit shows its command line as it was given. */
static void describe_command(struct control *c, struct listing *l)
{
    CONTROL_SPEC(stored);
    const char *text = l->job->command;
    if (strcmp(l->job->name, NAME) == 0 && !control_job_spec(c, l->job->id, &stored))
        SCHED_EACH_ITEM(argument, &stored.spec, SCHED_ARG)
        {
            text = argument;
        }
    snprintf(l->command, sizeof l->command, "%s", text);
}

static err_t list_job(struct control *c, const struct job_row *job, uint32_t rank, struct answer *a)
{
    struct listing l = {.answer = a, .job = job, .rank = rank};
    describe_command(c, &l);
    err_t err = control_tasks_each(c, job->id, add_task, &l);
    if (err)
        return err == E_NOT_FOUND ? E_OK : err;
    add_unstarted_below(&l, job->count);
    if (l.rank < job->count && (control_job_pending(job) || job->cancelled))
        add_unstarted(&l, job->count - 1);
    return E_OK;
}

/* Merges the scheduler's jobs with the kernel's table. If both have an id, it means the kernel's job. */
static err_t list(struct control *c, const struct question *q, struct answer *a)
{
    struct cluster_job old[ROWS];
    struct job_row job;
    uint32_t bytes;
    err_t err = cluster_job_table(c->cluster, c->deadline, q->job, 0, old, sizeof old, &bytes);
    bool shadowed = !err && bytes && old[0].job == q->job;
    if (shadowed)
        err = cluster_job_table(c->cluster, c->deadline, q->job, q->number, old, sizeof old, &bytes);
    uint32_t old_count = err ? 0 : bytes / (uint32_t)sizeof old[0];
    for (uint64_t after = shadowed || !q->job ? q->job : q->job - 1; !err && a->count < ROWS; after = job.id) {
        err = control_job_next(c, after, &job);
        if (err || (old_count && job.id >= old[0].job))
            break;
        err = list_job(c, &job, job.id == q->job ? q->number : 0, a);
    }
    if (err && err != E_NOT_FOUND)
        return err;
    for (uint32_t i = 0; i < old_count && a->count < ROWS && (err || old[i].job <= job.id); i++)
        a->rows[a->count++] = old[i];
    return E_OK;
}

/* Blocks for up to ANSWER_MS. */
static err_t answer(const struct question *q, struct answer *a)
{
    struct control c;
    handle_t caller;
    TRY(cluster_narrow(job_server.cluster, DEADLINE_NEVER, q->classes, q->prefix, &caller));
    control_open(&c, caller, os_deadline_ms(ANSWER_MS));
    err_t err;
    if (q->op == CLUSTER_OP_JOB_SUBMIT)
        err = submit(&c, q, a);
    else if (q->op == CLUSTER_OP_JOB_LIST)
        err = list(&c, q, a);
    else if (q->job)
        err = control_job_stop(&c, &(struct job_row){.id = q->job});
    else
        err = E_NOT_FOUND;
    control_close(&c);
    os_handle_close(caller);
    return err;
}

void released_thread(void)
{
    static struct question q;
    static struct answer a;
    uint64_t token = 0;
    for (err_t result = E_OK;;) {
        err_t err = cluster_job_relay(job_server.cluster, DEADLINE_NEVER, token, result, a.submitted, a.rows,
                                      a.count * (uint32_t)sizeof a.rows[0], &token, &q.op, &q.classes, &q.job,
                                      &q.number, q.prefix, q.command);
        a.count = 0;
        if (err) {
            token = 0;
            pause_ms(RETRY_MS);
        } else {
            result = answer(&q, &a);
        }
    }
}

/* For the commands of release 0.2, which take a full answer to mean that there is more. */
err_t released_output(uint32_t classes, const struct jobs_output_in *in, struct jobs_output_out *out)
{
    static char data[JOBS_OUTPUT_DATA_MAX];
    struct jobs_runs_in query = {.job = in->job, .allocation = in->allocation, .offset = in->offset};
    struct jobs_runs_out part = {.more = true};
    *out = (struct jobs_output_out){.start = in->offset, .data = data};
    while (part.more && out->data_length < sizeof data) {
        err_t err = output_read_runs(classes, &query, &part);
        if (err || (part.start > query.offset && out->data_length))
            return out->data_length ? E_OK : err;
        if (part.start > query.offset)
            out->start = query.offset = part.start;
        for (const char *at = part.runs;
             at < (const char *)part.runs + part.runs_length && query.offset >= part.start;) {
            struct log_run run = log_run_read(at);
            uint64_t skip = query.offset - part.start,
                     count = smaller(run.bytes - skip, sizeof data - out->data_length);
            memcpy(data + out->data_length, at + LOG_RUN_HEADER + skip, count);
            out->data_length += (uint32_t)count;
            query.offset += count;
            part.start += run.bytes;
            at += LOG_RUN_HEADER + run.bytes;
        }
    }
    return E_OK;
}

/* From a node of release 0.2. */
err_t released_sync(struct request *r, const struct scheduler_sync_in *in, struct scheduler_sync_out *out)
{
    static struct task_news news[SCHEDULER_SYNC_REPORTS_MAX / sizeof(struct task_report)];
    const struct task_report *reports = in->reports;
    struct scheduler_news_in request = {.node = in->node, .fence = in->fence, .position = in->position, .news = news};
    struct scheduler_news_out answer = {0};
    for (uint32_t i = 0; i < in->reports_length / sizeof reports[0]; i++, request.news_length += sizeof news[0])
        news[i] = (struct task_news){.report = reports[i]};
    err_t err = news_exchange(r, &request, &answer, false);
    *out = (struct scheduler_sync_out){.next = answer.next,
                                       .more = answer.more,
                                       .rows = answer.rows,
                                       .rows_length = answer.rows_length,
                                       .spec = answer.spec,
                                       .spec_length = answer.spec_length};
    return err;
}
