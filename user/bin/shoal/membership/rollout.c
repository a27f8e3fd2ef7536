/* What `upgrade` and `nodes encrypt` share: surveys, roles, and the wait for redundancy. */
#include "rollout.h"
#include "../shoal.h"

#include <base/assert.h>
#include <control/node.h>
#include <control/running_nodes.h>
#include <control/storage.h>
#include <idl/cluster.h>
#include <os/log.h>
#include <shoal/lock.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define POLL_US    250000
#define MEMBERS_MS 90000

bool survey_is_ready(const struct survey *s, uint32_t node)
{
    const struct cluster_version *row = control_versions_find(&s->versions, node);
    return row && row->joined;
}

bool survey_is_member(const struct survey *s, uint32_t node)
{
    const struct cluster_version *row = control_versions_find(&s->versions, node);
    return row && row->role != CLUSTER_MEMBERS_REMOVE;
}

void survey_take(struct survey *s)
{
    s->nodes = cluster_nodes_now();
    (void)control_versions_read(shoal_cluster(), &s->versions); /* then no node counts as ready */
    s->ready_voters = 0;
    s->unready = (struct node_set){0};
    for (const struct cluster_node *n = s->nodes->rows; n < s->nodes->rows + s->nodes->count; n++) {
        const struct cluster_version *row = control_versions_find(&s->versions, n->node);
        if (survey_is_ready(s, n->node))
            s->ready_voters += n->voter;
        else if (!(row && row->role == CLUSTER_MEMBERS_REMOVE))
            node_set_add(&s->unready, n->node);
    }
}

bool rollout_keep_waiting(uint64_t deadline)
{
    fflush(stdout);
    usleep(POLL_US);
    return shoal_now_ns() < deadline;
}

/* NULL: the file server gives none. Valid until the next call. */
static const struct control_storage *storage_report(void)
{
    static struct control_storage report;
    return control_storage_read(control(), &report) ? NULL : &report;
}

struct node_set rollout_essential(const struct rollout *r)
{
    const struct control_storage *report = storage_report();
    ASSERT(r->survey.nodes); /* without a survey, no voter would be known */
    const bool knows_roster = report && report->status.health != FS_UNAVAILABLE;
    struct node_set essential = {0};
    for (uint32_t node = 1; node <= CLUSTER_NODES_MAX; node++) {
        const struct cluster_node *n = control_nodes_find(r->survey.nodes, node);
        if (!knows_roster || !n || n->voter || node == r->self)
            node_set_add(&essential, node);
    }
    for (uint32_t i = 0; knows_roster && i < report->status.store_count; i++)
        if (report->stores[i].state != FS_STORE_SPARE && report->stores[i].state != FS_STORE_FOREIGN)
            node_set_add(&essential, report->stores[i].node);
    return essential;
}

struct node_set rollout_first_of(const struct rollout *r, const struct node_set *nodes)
{
    if (r->force) /* there may be no scheduler to ask */
        return *nodes;
    const struct node_set with_members = control_member_nodes(control());
    ASSERT(r->self != 0); /* rollout_begin has run, so this node can come last */
    struct node_set first = *nodes;
    node_set_subtract(&first, &with_members);
    node_set_remove(&first, r->self);
    return node_set_is_empty(&first) ? *nodes : first;
}

/* ---- roles ---- */

static bool is_removed(uint32_t node)
{
    struct cluster_node row;
    return !control_node_read(shoal_cluster(), SHOAL_NEVER, node, &row) && row.state == CLUSTER_NODE_REMOVED;
}

/* The leader makes one change at a time, and the diskless nodes of a batch come back as changes too. Any role would
 * readmit a node that the operator has removed meanwhile. */
static int set_role(uint32_t node, uint32_t action)
{
    char words[CLUSTER_MEMBERS_WORDS_MAX + 1];
    const uint64_t deadline = shoal_in_ms(MEMBERS_MS);
    uint32_t refused;
    err_t err;
    fflush(stdout);
    do {
        if (is_removed(node))
            return 0;
        err = cluster_members(shoal_cluster(), shoal_in_ms(MEMBERS_MS), action, node, &refused, words);
    } while (!err && refused == E_BUSY && rollout_keep_waiting(deadline));
    if (err)
        return fail("node %u: %s", node, words_for(err));
    return refused ? fail("%s", words) : 0;
}

static struct node_set drained;
/* What the operator is told if the upgrade ends now. A signal handler reads one while the other is written. */
static char drain_notices[2][SCHED_NODE_RANGES_BYTES + 80];
static _Atomic unsigned current_notice;

static void renew_drain_notice(void)
{
    char *notice = drain_notices[!current_notice], list[SCHED_NODE_RANGES_BYTES];
    const uint32_t count = node_set_count(&drained);
    sched_node_ranges_write(&drained, list);
    notice[0] = 0;
    if (count == 1)
        snprintf(notice, sizeof *drain_notices, "%s: node %.4s stays drained; run `nodes undrain %.4s`\n",
                 command_name(), list, list);
    else if (count)
        snprintf(notice, sizeof *drain_notices, "%s: %u nodes stay drained; run `nodes undrain %s`\n", command_name(),
                 count, list);
    current_notice = !current_notice;
}

void rollout_tell_drained(void)
{
    const char *notice = drain_notices[current_notice];
    if (notice[0])
        os_log_warning("%.*s", (int)strlen(notice) - 1, notice); /* the terminal may have gone */
    (void)write(STDERR_FILENO, notice, strlen(notice));
}

static void interrupted(int number)
{
    rollout_tell_drained();
    _exit(128 + number);
}

/* The lock ends with this process. With --force there may be no quorum to keep it alive. */
static int exclude_others(const struct rollout *r)
{
    static struct shoal_hold hold;
    if (r->force)
        return 0;
    err_t err = shoal_lock(shoal_cluster(), shoal_in_ms(ROLLOUT_SETTLE_MS), ".shoal/upgrade",
                           &(struct shoal_lock_options){.try_only = true}, &hold);
    if (!err)
        return 0;
    return fail("%s", err == E_BUSY ? "another upgrade is running, or `nodes encrypt`" : words_for(err));
}

int rollout_begin(struct rollout *r)
{
    struct cluster_status status;
    if (!cluster_status_read(&status) || !status.node)
        return fail("%s", words_for(E_NOT_DELIVERED));
    r->self = status.node;
    signal(SIGINT, interrupted);
    signal(SIGTERM, interrupted);
    if (signal(SIGHUP, interrupted) == SIG_IGN) /* under nohup */
        signal(SIGHUP, SIG_IGN);
    return exclude_others(r);
}

int rollout_drain(uint32_t node)
{
    ASSERT(node >= 1 && node <= CLUSTER_NODES_MAX);
    node_set_add(&drained, node);
    renew_drain_notice();
    return set_role(node, CLUSTER_MEMBERS_DRAIN);
}

int rollout_restore_role(uint32_t node, uint32_t role)
{
    if (role == CLUSTER_MEMBERS_DRAIN)
        printf("node %u: stays drained, as it was before; `nodes undrain %u` ends that\n", node, node);
    if (role == CLUSTER_MEMBERS_PROMOTE && set_role(node, CLUSTER_MEMBERS_ADD)) /* a drained node cannot be promoted */
        return 1;
    if (set_role(node, role))
        return 1;
    node_set_remove(&drained, node);
    renew_drain_notice();
    return 0;
}

/* ---- reboots ---- */

static struct cluster_node row_of(const struct survey *s, uint32_t node)
{
    const struct cluster_node *n = control_nodes_find(s->nodes, node);
    return n ? *n : (struct cluster_node){.node = node};
}

int rollout_await_rejoin(struct rollout *r, uint32_t node, uint64_t deadline)
{
    const struct cluster_node before = row_of(&r->survey, node);
    while (rollout_keep_waiting(deadline)) {
        survey_take(&r->survey);
        const struct cluster_node now = row_of(&r->survey, node);
        if (memcmp(now.boot_id, before.boot_id, sizeof now.boot_id) != 0 && survey_is_ready(&r->survey, node))
            return 0;
    }
    return fail("node %u did not rejoin within %llu s; check its console", node, (unsigned long long)r->wait_s);
}

/* ---- redundancy ---- */

/* A link outlasts its node by seconds, so only a voter that was heard during the wait counts. */
static uint32_t voters_heard_within(const struct survey *s, uint64_t span_ns)
{
    uint32_t heard = 0;
    for (const struct cluster_node *n = s->nodes->rows; n < s->nodes->rows + s->nodes->count; n++)
        if (n->voter && survey_is_ready(s, n->node) && n->last_heard_ns <= span_ns)
            heard++;
    return heard;
}

static err_t greet(struct control *c, uint32_t index, void *voters)
{
    (void)control_clock_read(c->cluster, ((const uint32_t *)voters)[index], 1, &(struct control_clock){0});
    return E_OK;
}

/* In a large cluster, minutes can pass between two messages from a follower, unless it is asked something. */
static void greet_voters(const struct survey *s)
{
    uint32_t voters[CONTROL_ASKERS_MAX], count = 0;
    for (uint32_t i = 0; i < s->nodes->count && count < CONTROL_ASKERS_MAX; i++)
        if (s->nodes->rows[i].voter && s->nodes->rows[i].state == CLUSTER_NODE_UP)
            voters[count++] = s->nodes->rows[i].node;
    (void)control_ask_each(control(), count, greet, voters);
}

/* Of an even number of voters, a drained one gives up its vote. */
static uint32_t voters_wanted(const struct rollout *r)
{
    uint32_t voters = 0;
    for (const struct cluster_node *n = r->survey.nodes->rows; n < r->survey.nodes->rows + r->survey.nodes->count; n++)
        voters += n->voter;
    return r->voters > 3 && r->voters % 2 == 0 && voters < r->voters ? r->voters - 1 : r->voters;
}

/* A diskless voter comes back as a learner, and has to be promoted before the next one may go. */
static int await_voters(struct rollout *r, uint32_t node)
{
    struct survey *s = &r->survey;
    const uint64_t began = shoal_now_ns(), deadline = shoal_in_ms(r->wait_s * 1000 + ROLLOUT_SETTLE_MS);
    for (bool said = false;;) {
        greet_voters(s);
        uint64_t span_ns = shoal_now_ns() - began;
        survey_take(s);
        uint32_t heard = voters_heard_within(s, span_ns);
        const uint32_t wanted = voters_wanted(r);
        if (heard >= wanted)
            return 0;
        if (!said && s->ready_voters < wanted)
            printf("node %u: waiting for %u voters to be ready\n", node, wanted);
        said |= s->ready_voters < wanted;
        if (!rollout_keep_waiting(deadline))
            return fail("only %u of %u voters are ready; see `nodes`", heard, wanted);
    }
}

/* Release 0.2 moves data off every drained node. That data has all its replicas, so it counts as healthy. */
static enum fs_health data_health(uint32_t node)
{
    const struct control_storage *report = storage_report();
    if (!report)
        return FS_UNAVAILABLE;
    for (uint32_t i = 0; report->status.health == FS_REPAIRING && i < report->status.store_count; i++)
        if (report->stores[i].node == node && report->stores[i].state == FS_STORE_LEAVING)
            return FS_HEALTHY;
    return report->status.health;
}

/* Replicas that the previous node missed or kept in memory must be restored before the next node goes. A repair may
 * take any time; the limit is for a state in which none is running. */
static int await_data(const struct rollout *r, uint32_t node)
{
    const uint64_t limit_ms = r->force ? ROLLOUT_SETTLE_MS : r->wait_s * 1000;
    uint64_t deadline = shoal_in_ms(limit_ms);
    for (bool first = true;; first = false) {
        const enum fs_health health = data_health(node);
        if (health == FS_UNUSED || health == FS_HEALTHY)
            break;
        if (first)
            printf("node %u: waiting for /data to become healthy\n", node);
        if (health == FS_REPAIRING)
            deadline = shoal_in_ms(limit_ms);
        if (rollout_keep_waiting(deadline))
            continue;
        if (r->force)
            return 0;
        return fail("/data is not healthy; see `fs status`%s", r->can_force ? ", or use --force" : "");
    }
    return 0;
}

int rollout_await_redundancy(struct rollout *r, uint32_t node)
{
    return await_data(r, node) || await_voters(r, node);
}
