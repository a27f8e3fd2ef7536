/* The job server's first thread: it serves abi/idl/jobs.msg and the output streams of this node's tasks. */
#include <abi/sampling.h>
#include <base/try.h>
#include <jobs/sink.h>
#include <os/capture.h>
#include <shoal/net_mounts.h>

#include "server.h"

#define TABLES_MS 4000u

struct job_server job_server;

/* The caller's classes; 0 unless it may at least see jobs. */
static uint32_t classes_of(handle_t authority)
{
    char prefix[CLUSTER_PREFIX_MAX + 1];
    uint32_t classes = 0;
    err_t err = cluster_permissions_of(job_server.cluster, DEADLINE_NEVER, authority, &classes, prefix);
    return !err && classes & (CLUSTER_MAY_READ | CLUSTER_MAY_JOBS) ? classes : 0;
}

/* Creating the head key activates the servers of all nodes. No task runs here yet, so this thread may block. */
static err_t connect_while_inactive(enum job_intent intent)
{
    uint8_t value[256];
    uint64_t revision, deadline = os_deadline_ms(TABLES_MS);
    uint32_t bytes;
    err_t err = check_finalized();
    if (err == E_NOT_FINALIZED)
        return err;
    if (intent == JOB_INTENT_QUERY)
        err = cluster_get(job_server.cluster, deadline, SCHED_HEAD_KEY, &revision, value, sizeof value, &bytes);
    else
        err = cluster_put(job_server.cluster, deadline, 0, SCHED_HEAD_KEY, "", 0, &revision);
    return err == E_NOT_FOUND || err == E_FULL ? err : E_AGAIN;
}

static err_t handle_connect(struct request *r, const struct jobs_connect_in *in, struct jobs_connect_out *out)
{
    uint32_t classes = classes_of(in->authority);
    if (!classes || (in->intent == JOB_INTENT_UPLOAD && !(classes & CLUSTER_MAY_JOBS)))
        return E_NO_RIGHT;
    if (!job_server.active)
        return connect_while_inactive(in->intent);
    out->node = job_server.scheduler_node;
    if (out->node != job_server.node) {
        out->scheduler_give = !r->remote && in->intent != JOB_INTENT_UPLOAD && standing_copy(classes, &out->scheduler);
        return out->node ? E_OK : E_AGAIN;
    }
    out->scheduler_give = true;
    return scheduler_accept(classes, in->intent == JOB_INTENT_UPLOAD, &out->scheduler);
}

static err_t handle_runs(struct request *r, const struct jobs_runs_in *in, struct jobs_runs_out *out)
{
    uint32_t classes = classes_of(in->authority);
    if (!classes)
        return E_NO_RIGHT;
    return output_read_runs(classes, in, out);
}

static void on_notified(struct server *s, uint64_t events)
{
    sink_resume(s->context);
}

static err_t handle_balance(struct request *r, const struct jobs_balance_in *in, struct jobs_balance_out *out)
{
    out->node = balance_choose(&(struct node_set){{in->nodes}});
    return out->node ? E_OK : E_INVALID;
}

static err_t handle_balance_among(struct request *r, const struct jobs_balance_among_in *in,
                                  struct jobs_balance_among_out *out)
{
    struct node_set nodes = {0};
    if (in->nodes_length == sizeof nodes)
        memcpy(&nodes, in->nodes, sizeof nodes);
    out->node = balance_choose(&nodes);
    return out->node ? E_OK : E_INVALID;
}

static err_t handle_shut_down(struct request *r, const struct jobs_shut_down_in *in, struct jobs_shut_down_out *out)
{
    if (!(classes_of(in->authority) & CLUSTER_MAY_SERVE))
        return E_NO_RIGHT;
    out->remaining = runner_shut_down(&out->saving);
    return E_OK;
}

static err_t handle_evacuate(struct request *r, const struct jobs_evacuate_in *in, struct jobs_evacuate_out *out)
{
    if (!(classes_of(in->authority) & CLUSTER_MAY_ADMIN))
        return E_NO_RIGHT;
    if (in->step > EVACUATION_CANCEL)
        return E_INVALID;
    runner_evacuate(in->step, out);
    return E_OK;
}

static err_t handle_receive(struct request *r, const struct jobs_receive_in *in, struct jobs_receive_out *out)
{
    struct task_row row;
    if (!(classes_of(in->authority) & CLUSTER_MAY_SERVE))
        return E_NO_RIGHT;
    if (in->row_length != sizeof row)
        return E_INVALID;
    memcpy(&row, in->row, sizeof row);
    const err_t err = arrival_offer(&row, &out->stream, &out->done);
    out->stream_give = out->done_give = !err;
    return err;
}

static err_t handle_signal(struct request *r, const struct jobs_signal_in *in, struct jobs_signal_out *out)
{
    if (in->target > JOB_SIGNAL_CHILDREN)
        return E_INVALID;
    return runner_signal(classes_of(in->authority), in, &out->tasks);
}

static err_t handle_layer(struct request *r, const struct jobs_layer_in *in, struct jobs_layer_out *out)
{
    const err_t err = runner_layer(classes_of(in->authority), r, in, &out->root);
    out->root_give = !err;
    return err;
}

static err_t handle_offer_root(struct request *r, const struct jobs_offer_root_in *in, struct jobs_offer_root_out *out)
{
    return runner_offer_root(classes_of(in->authority), r, in);
}

static err_t handle_exec(struct request *r, const struct jobs_exec_in *in, struct jobs_exec_out *out)
{
    if (!reply_may_reach(r->reply, REACH_WORK, 0))
        return E_INTERRUPTED;
    return runner_exec(classes_of(in->authority), in, out);
}

static err_t handle_processes(struct request *r, const struct jobs_processes_in *in, struct jobs_processes_out *out)
{
    if (!reply_may_reach(r->reply, REACH_WORK, 0))
        return E_INTERRUPTED;
    TRY(runner_processes(classes_of(in->authority), in, &out->endpoint));
    out->endpoint_give = true;
    return E_OK;
}

static err_t handle_stacks(struct request *r, const struct jobs_stacks_in *in, struct jobs_stacks_out *out)
{
    const struct jobs_profile_in once = {
        .job = in->job, .shows_all = in->shows_all, .counts_idle = true, .authority = in->authority};
    struct jobs_profile_out reader = {0};
    const err_t err = runner_stacks(classes_of(in->authority), &once, &reader);
    *out = (struct jobs_stacks_out){
        .control = reader.control, .control_give = !err, .report = reader.report, .report_give = !err};
    return err;
}

static err_t handle_profile(struct request *r, const struct jobs_profile_in *in, struct jobs_profile_out *out)
{
    if (!in->ms || in->ms > PROFILE_MS_MAX || !in->rate || in->rate > PROFILE_RATE_MAX)
        return E_INVALID;
    return runner_stacks(classes_of(in->authority), in, out);
}

static err_t handle_ending(struct request *r, const struct jobs_ending_in *in, struct jobs_ending_out *out)
{
    const uint32_t classes = classes_of(in->authority);
    if (!classes)
        return E_NO_RIGHT;
    return runner_ending(classes, r, in, out);
}

static err_t handle_samples(struct request *r, const struct jobs_samples_in *in, struct jobs_samples_out *out)
{
    if (!classes_of(in->authority))
        return E_NO_RIGHT;
    return runner_samples(in, out);
}

static err_t offer(void)
{
    handle_t callable;
    TRY(os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &job_server.endpoint));
    TRY(os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &job_server.runner_events));
    TRY(os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &job_server.scheduler_events));
    TRY(os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &job_server.output_events));
    TRY(os_handle_dup(job_server.endpoint, CALL_RIGHTS, &callable));
    return cluster_node_offer(job_server.cluster, DEADLINE_NEVER, "jobs", callable);
}

int main(void)
{
    static const struct jobs_server handlers = {.connect = handle_connect,
                                                .runs = handle_runs,
                                                .ending = handle_ending,
                                                .samples = handle_samples,
                                                .balance = handle_balance,
                                                .balance_among = handle_balance_among,
                                                .shut_down = handle_shut_down,
                                                .evacuate = handle_evacuate,
                                                .signal = handle_signal,
                                                .layer = handle_layer,
                                                .offer_root = handle_offer_root,
                                                .exec = handle_exec,
                                                .processes = handle_processes,
                                                .stacks = handle_stacks,
                                                .profile = handle_profile,
                                                .receive = handle_receive};
    static const struct capture_server capture_handlers = {.save = output_save};
    static const struct service services[] = {JOBS_SERVED_BY(&handlers), FILE_SERVED_BY(&sink_handlers),
                                              CAPTURE_SERVED_BY(&capture_handlers)};
    static struct sink sink = {.write = output_write, .is_full = output_is_full};
    job_server.cluster = os_startup_handle(STARTUP_CLUSTER);
    if (!job_server.cluster)
        return 0;
    shoal_net_refuse();
    err_t err = offer();
    struct server server = {.endpoint = job_server.endpoint,
                            .services = services,
                            .service_count = 3,
                            .notified = on_notified,
                            .context = &sink};
    if (!err)
        err = os_server_bind(&server, job_server.output_events);
    if (!err && (!thread_start(head_thread) || !thread_start(import_thread)))
        err = E_NO_MEMORY;
    if (!err)
        err = os_serve(&server);
    server_restart(os_error_text(err));
}
