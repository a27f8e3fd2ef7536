/* What becomes of a request: which operation it is, and each step of its way. */
#include <base/shares.h>

#include "service_private.h"

#define READ_PATIENCE_NS      5000000000ull
#define PROPOSALS_PER_PROCESS (NODE_REQUESTS_MAX / 4)

#define NEEDS_NAME(op, OP, classes, field) NEEDS(op, OP, classes)
#define NEEDS_STEPS                        NEEDS_NAME
#define NEEDS(op, OP, classes)             extern const struct service_op service_##op##_op;
#include "permissions.def"
#undef NEEDS

static const struct service_op *const service_ops[] = {
#define NEEDS(op, OP, classes) [CLUSTER_OP_##OP - CLUSTER_OP_STATUS] = &service_##op##_op,
#include "permissions.def"
};
#define OPS (sizeof(service_ops) / sizeof(service_ops[0]))

/* ---- answers ---- */

uint8_t service_rows[ROWS_MAX];

struct answer service_answer_begin(void)
{
    struct answer a = {.bytes = cluster.answer_bytes};
    a.msg.bytes = cluster.answer_bytes;
    return a;
}

void service_copy_text(char *to, size_t room, const char *from, uint32_t bytes)
{
    uint32_t count = bytes < room - 1 ? bytes : (uint32_t)room - 1;
    memset(to, 0, room);
    memcpy(to, from, count);
}

err_t service_lend(struct request *r, uint64_t offset, struct tables_text bytes)
{
    uint64_t flags = cluster_enter();
    err_t err = r->call ? call_lent_write(r->call, offset, bytes.at, bytes.bytes) : E_GONE;
    cluster_leave(flags);
    return err;
}

/* ---- steps ---- */

void cluster_begin(struct request *r)
{
    uint32_t at = r->op - CLUSTER_OP_STATUS;
    r->rule = at < OPS ? service_ops[arch_index_masked(at, OPS)] : NULL;
    if (r->rule)
        r->rule->begin(r);
    else
        cluster_answer(r, E_BAD_SYSCALL, NULL);
}

/* Whose share a request counts for. */
static uint32_t user_of(const struct request *r)
{
    return r->permitted.classes & CLUSTER_MAY_SERVE ? OWNER_ADMIN : cluster_user(r->permitted.classes);
}

/* Of each process's last proposal, so that a command can name the share. Another process may take its place. */
#define REFUSALS 32u
static struct refusal {
    uint64_t serial;
    const char *resource;
} refusals[REFUSALS];

const char *service_refused_share(const struct request *r)
{
    const struct refusal *last = &refusals[r->serial % REFUSALS];
    return last->serial == r->serial ? last->resource : NULL;
}

static void report_share(const struct request *r, const char *resource)
{
    static struct share_reports reports;
    refusals[r->serial % REFUSALS] = (struct refusal){r->serial, resource};
    if (share_report_is_due(&reports, user_of(r), resource, time_now_ns()))
        klog_event(LOG_EVENT_SHARE_REFUSED, LOG_SEVERITY_WARNING, SHARE_LOG_FORMAT, user_of(r), resource);
}

/* Also of calls that it gave up, which may pile up while nothing is decided: the others want to propose, too. */
static bool proposes_too_much(const struct request *asking)
{
    const uint32_t all = node_proposals_in_flight(cluster.node);
    if (all < PROPOSALS_PER_PROCESS &&
        share_grants(user_of(asking), (struct share_use){NODE_REQUESTS_MAX, all, all}, 1))
        return false; /* even if all were its own */
    struct share_use use = {NODE_REQUESTS_MAX, all, 0};
    uint32_t under_way = 0;
    list_for_each(node, &cluster.requests)
    {
        const struct request *r = container_of(node, struct request, node);
        under_way += r->serial == asking->serial && r->phase == PHASE_PROPOSED;
        use.held += r->phase == PHASE_PROPOSED && user_of(r) == user_of(asking);
    }
    if (share_grants(user_of(asking), use, 1))
        return under_way >= PROPOSALS_PER_PROCESS;
    report_share(asking, "proposals in flight");
    return true;
}

static void set_proposed(struct request *r)
{
    uint64_t flags = cluster_enter();
    r->phase = PHASE_PROPOSED;
    r->unsent = true;
    cluster_leave(flags);
}

/* False: it could not be, and the request is answered. What is full then is this node or a log disk, and nothing was
 * begun: E_FULL is the word of the tables alone. */
bool service_propose(struct request *r, struct tables_op *op)
{
    op->user = (uint16_t)user_of(r);
    if (service_refused_share(r))
        refusals[r->serial % REFUSALS].resource = NULL;
    bool possible = cluster.node && !proposes_too_much(r);
    err_t err = possible ? node_propose(cluster.node, r->token, op) : E_NOT_DELIVERED;
    if (err != E_OK)
        cluster_answer(r, err == E_FULL ? E_NOT_DELIVERED : err, NULL);
    else
        set_proposed(r);
    return err == E_OK;
}

void cluster_finish(struct request *r, const struct tables_result *result)
{
    cluster_guards_run(); /* the answer may tell that somebody else holds a lock */
    if (result->refused_share)
        report_share(r, result->refused_share);
    if (result->err && r->rule->refused)
        r->rule->refused(r);
    if (!result->err && r->rule->finish)
        r->rule->finish(r, result);
    else
        cluster_answer(r, result->err, NULL);
}

void service_ask_read(struct request *r)
{
    err_t err = cluster.node ? node_read(cluster.node, r->token) : E_NOT_DELIVERED;
    if (!r->give_up_ns)
        r->give_up_ns = time_now_ns() + READ_PATIENCE_NS;
    if (err == E_OK)
        r->phase = PHASE_READ;
    else if (!cluster.node || node_stopped(cluster.node) || node_log_failing(cluster.node) ||
             time_now_ns() >= r->give_up_ns)
        cluster_answer(r, E_NOT_DELIVERED, NULL);
    else
        r->phase = PHASE_ASK_READ;
}

void cluster_read(struct request *r)
{
    cluster_guards_run();
    r->rule->read(r, node_tables(cluster.node));
}

void cluster_recheck(struct request *r)
{
    if (r->phase == PHASE_FOUND)
        service_found(r);
    else if (r->phase == PHASE_ASK_READ)
        service_ask_read(r);
    else if (r->phase == PHASE_WAITING)
        r->rule->recheck(r);
}

void cluster_cancel(struct request *r)
{
    if (r->phase == PHASE_PROPOSED) {
        if (cluster.node && node_withdraw(cluster.node, r->token))
            cluster_finish(r, &(struct tables_result){.err = E_NOT_DELIVERED});
        return; /* else it may be applied; what came of it is seen to then */
    }
    if (r->phase == PHASE_QUEUED)
        cluster_release_ticket(r, r->ticket);
    if (r->phase == PHASE_FINDING) {
        uint64_t flags = cluster_enter();
        remote_find_cancel(r);
        cluster_leave(flags);
    }
    cluster_answer(r, E_OK, NULL);
}
