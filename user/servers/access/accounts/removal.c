/* What follows once an account's credentials are revoked. Each step can be repeated.
 *
 * The account is marked, so the scheduler takes no job from it and starts no run of its periodic ones. What runs goes
 * on, since a key is replaced by a removal too. To stop that as well, the mark closes its SSH connections. Its jobs are
 * stopped next, so that their tasks get a grace period, and its remaining processes are killed last. */
#include "accounts.h"
#include "credentials/credentials.h"

#include <abi/signal.h>
#include <base/assert.h>
#include <base/try.h>
#include <control/cluster.h>
#include <control/jobs.h>
#include <control/processes.h>
#include <idl/process.h>
#include <os/account.h>
#include <os/syscall.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#define GRACE_MS 30000u /* the most that the tasks get, all together */
#define NODE_MS  5000u

struct removal {
    struct control *control;
    struct identity who;
    uint64_t grace_end;
    uint32_t ended;      /* jobs, and nodes with processes */
    uint32_t unfinished; /* jobs */
    err_t err;
};

static err_t mark(struct removal *r, const char *value)
{
    char key[ACCOUNT_REMOVED_KEY_BYTES], text[CONTROL_TEXT_BYTES];
    struct control *c = r->control;
    const err_t err = shoal_put(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), os_account_removed_key(r->who.account, key),
                                value, (uint32_t)strlen(value), SHOAL_ANY_REVISION, NULL);
    if (err)
        return control_fail(c, err, "%s", control_error_text(c->cluster, err, text));
    return E_OK;
}

static bool is_to_end(const struct removal *r, const struct job_summary *job)
{
    return !r->err && cluster_account(job->classes) == r->who.account;
}

static void stop_job(const struct job_summary *job, void *context)
{
    struct removal *r = context;
    struct job_row row = job->row;
    if (!is_to_end(r, job) || row.state == JOB_STOPPING)
        return;
    r->err = control_job_stop(r->control, &row);
    if (r->err)
        return;
    control_warn(r->control, "stopped job %llu (%s)", (unsigned long long)row.id, row.name);
    r->ended++;
}

static void await_job(const struct job_summary *job, void *context)
{
    const struct removal *r = context;
    struct job_row row = job->row;
    if (is_to_end(r, job))
        (void)control_job_wait(r->control, &row, r->grace_end);
}

static err_t each_job(struct removal *r, control_summary_visit *visit)
{
    TRY(control_jobs_query(r->control, &(struct control_job_filter){.state = "active"}, visit, r));
    return r->err;
}

/* With the account's own rights, a signal to everybody reaches exactly its processes. */
static err_t kill_on_node(struct control *c, const struct removal *r, uint32_t node)
{
    handle_t service;
    err_t err = control_process_service(c, node, &service);
    if (!err)
        err = os_login(r->who.cluster, shoal_in_ms(NODE_MS), &service);
    if (err)
        return err == E_NOT_FOUND ? E_NOT_DELIVERED : err;
    err = process_signal(service, shoal_in_ms(NODE_MS), -1, SIGKILL, 0);
    os_handle_close(service);
    return err;
}

struct sweep {
    const struct removal *removal;
    struct control_nodes nodes;
    err_t *outcomes; /* by row. E_NOT_FOUND: the account has no process there */
};

static err_t sweep_node(struct control *c, uint32_t row, void *context)
{
    const struct sweep *s = context;
    const struct cluster_node *n = &s->nodes.rows[row];
    if (n->state == CLUSTER_NODE_REMOVED)
        s->outcomes[row] = E_NOT_FOUND;
    else
        s->outcomes[row] = n->state == CLUSTER_NODE_UP ? kill_on_node(c, s->removal, n->node) : E_NOT_DELIVERED;
    return E_OK;
}

struct outcomes {
    struct node_set killed, moving, silent;
};

static void tell_outcomes(const struct removal *r, const struct outcomes *o)
{
    char text[CONTROL_TEXT_BYTES];
    if (!node_set_is_empty(&o->killed))
        control_warn(r->control, "killed the programs of %s on %s", r->who.name, control_nodes_text(&o->killed, text));
    if (!node_set_is_empty(&o->moving))
        control_warn(r->control, "warning: a task is leaving %s; run `access remove --stop %s` again",
                     control_nodes_text(&o->moving, text), r->who.name);
    if (!node_set_is_empty(&o->silent))
        control_warn(r->control, "warning: %s %s, run `access remove --stop %s` again later",
                     control_nodes_text(&o->silent, text),
                     node_set_count(&o->silent) == 1 ? "does not answer; unless it reboots"
                                                     : "do not answer; unless they reboot",
                     r->who.name);
}

static void report_sweep(struct removal *r, const struct sweep *s)
{
    struct outcomes o = {0};
    for (uint32_t row = 0; row < s->nodes.count; row++) {
        const uint32_t node = s->nodes.rows[row].node;
        const err_t err = s->outcomes[row];
        if (!err)
            r->ended++;
        if (!err)
            node_set_add(&o.killed, node);
        else if (err != E_NOT_FOUND)
            node_set_add(err == E_AGAIN ? &o.moving : &o.silent, node);
        if (!control_nodes_are_many(s->nodes.count) || row + 1 == s->nodes.count) {
            tell_outcomes(r, &o);
            o = (struct outcomes){0};
        }
    }
}

static err_t kill_processes(struct removal *r)
{
    struct control *c = r->control;
    struct sweep s = {.removal = r};
    char text[CONTROL_TEXT_BYTES];
    err_t err = control_nodes_read(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), &s.nodes);
    if (!err) {
        s.outcomes = calloc(s.nodes.count + 1, sizeof *s.outcomes);
        if (!s.outcomes)
            err = E_NO_MEMORY;
    }
    if (!err)
        err = role_open(&r->who);
    if (!err) {
        ASSERT(user_is_account(r->who.account));
        (void)control_ask_each(c, s.nodes.count, sweep_node, &s);
        report_sweep(r, &s);
        role_close(&r->who);
    }
    free(s.outcomes);
    free(s.nodes.rows);
    if (err)
        return control_fail(c, err, "%s", control_error_text(c->cluster, err, text));
    return E_OK;
}

static void count_job(const struct job_summary *job, void *context)
{
    struct removal *r = context;
    if (is_to_end(r, job))
        r->unfinished++;
}

err_t account_close(struct control *c, const char *name, uint32_t id)
{
    struct removal r = {.control = c, .who = {.role = ROLE_ACCOUNT, .account = id}};
    const err_t err = mark(&r, "");
    if (!err && !each_job(&r, count_job) && r.unfinished)
        control_warn(c, "%s has %u unfinished job%s; `access remove --stop %s` ends its work", name, r.unfinished,
                     r.unfinished == 1 ? "" : "s", name);
    return err;
}

err_t account_end_work(struct control *c, const char *name, uint32_t id, bool *found_out)
{
    struct removal r = {.control = c, .who = {.role = ROLE_ACCOUNT, .account = id}};
    char cause[CONTROL_ERROR_BYTES];
    snprintf(r.who.name, sizeof r.who.name, "%s", name);
    err_t err = mark(&r, ACCOUNT_STOPPED);
    if (!err)
        err = each_job(&r, stop_job);
    r.grace_end = shoal_in_ms(GRACE_MS);
    if (!err)
        err = each_job(&r, await_job);
    if (!err)
        err = kill_processes(&r);
    if (!err) /* those that were submitted meanwhile */
        err = each_job(&r, stop_job);
    *found_out = r.ended;
    if (!err)
        return E_OK;
    snprintf(cause, sizeof cause, "%s", c->error);
    return control_fail(c, E_IO,
                        "%s cannot log in, but its work may still run; run `access remove --stop %s` again: %s", name,
                        name, cause);
}
