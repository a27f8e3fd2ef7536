/* cluster.job_submit, job_list and job_kill. This node's job server answers them; the kernel only relays.
 *
 * A request first waits for a read index, so that it fails like any other without a quorum. It then waits until the job
 * server fetches it with cluster.job_relay, whose next call brings the answer. The server has one request at a time, so
 * one that is still fetched at its next call was lost with its predecessor. */
#include "service_private.h"

#define PATIENCE_NS 30000000000ull /* to be fetched, and again to be answered */

static bool is_relayed(const struct request *r)
{
    return r->phase == PHASE_WAITING &&
           (r->op == CLUSTER_OP_JOB_SUBMIT || r->op == CLUSTER_OP_JOB_LIST || r->op == CLUSTER_OP_JOB_KILL);
}

/* The oldest. */
static struct request *find_relayed(bool fetched)
{
    list_for_each(node, &cluster.requests)
    {
        struct request *r = container_of(node, struct request, node);
        if (is_relayed(r) && r->fetched == fetched)
            return r;
    }
    return NULL;
}

static void await_server(struct request *r, const struct tables *t)
{
    r->phase = PHASE_WAITING;
    r->give_up_ns = time_now_ns() + PATIENCE_NS;
    uint64_t flags = cluster_enter();
    cluster_wake();
    cluster_leave(flags);
}

static void check_patience(struct request *r)
{
    if (time_now_ns() >= r->give_up_ns)
        cluster_answer(r, r->fetched ? E_UNKNOWN : E_NOT_DELIVERED, NULL);
}

static void read_job_kill(struct request *r, const struct tables *t)
{
    DECODE(job_kill, r)
    const struct tables_job *job = tables_job(t, in.job);
    if (!job)
        await_server(r, t);
    else if (job->classes & ~r->permitted.classes & CLUSTER_MAY_ADMIN || cluster_account(r->permitted.classes))
        cluster_answer(r, E_NO_RIGHT, NULL);
    else
        service_propose(r, &(struct tables_op){.kind = TABLES_JOB_KILL, .job_kill = {in.job}});
}

static void begin_job_relay(struct request *server)
{
    DECODE(job_relay, server)
    struct request *r = find_relayed(true);
    server->phase = PHASE_WAITING;
    if (!r)
        return;
    if (r->token != in.token || in.result >= E_COUNT)
        cluster_answer(r, E_UNKNOWN, NULL);
    else if (in.result || r->op == CLUSTER_OP_JOB_KILL)
        cluster_answer(r, (err_t)in.result, NULL);
    else if (r->op == CLUSTER_OP_JOB_SUBMIT)
        ANSWER(r, job_submit, .job = in.submitted);
    else
        ANSWER(r, job_list, .rows = in.rows, .rows_length = in.rows_length);
}

static err_t decode(const struct request *r, struct cluster_job_relay_out *out)
{
    struct cluster_job_submit_in submit = {.command = ""};
    struct cluster_job_list_in list = {0};
    struct cluster_job_kill_in kill = {0};
    err_t err;
    if (r->op == CLUSTER_OP_JOB_SUBMIT)
        err = cluster_job_submit_in_decode(&r->in, &submit);
    else if (r->op == CLUSTER_OP_JOB_LIST)
        err = cluster_job_list_in_decode(&r->in, &list);
    else
        err = cluster_job_kill_in_decode(&r->in, &kill);
    *out = (struct cluster_job_relay_out){.next = r->token,
                                          .op = r->op,
                                          .classes = r->permitted.classes,
                                          .job = list.job | kill.job,
                                          .number = list.instance | submit.count,
                                          .prefix = r->permitted.prefix,
                                          .prefix_length = r->permitted.prefix_bytes,
                                          .command = submit.command,
                                          .command_length = submit.command_length};
    return err;
}

/* This runs while the list of requests is walked, so it may answer only `server`. */
static void look_for_request(struct request *server)
{
    struct request *r = find_relayed(false);
    struct cluster_job_relay_out out;
    if (!r)
        return;
    struct answer a = service_answer_begin();
    a.msg.handles = a.handles;
    err_t err = decode(r, &out);
    ASSERT(err == E_OK); /* begin_relayed() has checked it */
    r->fetched = cluster_answer(server, cluster_job_relay_out_encode(&out, &a.msg), &a);
    r->give_up_ns = time_now_ns() + PATIENCE_NS;
}

static void begin_relayed(struct request *r)
{
    err_t err = decode(r, &(struct cluster_job_relay_out){0});
    if (err)
        cluster_answer(r, err, NULL);
    else
        service_ask_read(r);
}

const struct service_op service_job_submit_op = {
    .begin = begin_relayed, .read = await_server, .recheck = check_patience};
const struct service_op service_job_list_op = {.begin = begin_relayed, .read = await_server, .recheck = check_patience};
const struct service_op service_job_kill_op = {
    .begin = begin_relayed, .read = read_job_kill, .recheck = check_patience};
const struct service_op service_job_relay_op = {.begin = begin_job_relay, .recheck = look_for_request};
