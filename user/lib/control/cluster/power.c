/* Reboots and power-offs of nodes, and whether the cluster can bear one.
 *
 * Requests take turns by TURN_LOCK. One holds it from before its check until its node says that it is leaving, so the
 * next check counts that node as away. A cluster that cannot grant the lock has stopped already, and has nothing to
 * lose. A forced request takes no turn.
 *
 * A node that is down does not say why, so each request also leaves a key: "FORMAT BOOT HOW", with the first half of
 * the boot id that it ends. */
#include "../private.h"

#include <base/levels.h>
#include <base/try.h>
#include <control/cluster.h>
#include <control/node.h>
#include <control/power.h>
#include <control/storage.h>
#include <pthread.h>
#include <shoal/keys.h>
#include <unistd.h>

#define TURN_LOCK     NODE_KEY_PREFIX "power"
#define REQUEST_KEY   NODE_KEY_PREFIX "power/%u"
#define REQUEST_BYTES 48u
#define ANSWER_MS     5000u
#define TURN_MS       15000u /* for an election */
#define LINGER_MS     8000u  /* of the turn of a process that has ended, for its request to take effect */
#define POLL_US       50000

struct survey {
    struct cluster_status status;
    struct control_nodes nodes;
    bool lacks_memory;    /* for the nodes, so nothing is known of them */
    struct node_set away; /* after a check: the voters or the stores that it found absent */
};

err_t control_shutdown_read(handle_t cluster, uint32_t node, struct control_shutdown *out)
{
    handle_t server;
    err_t err = cluster_node_service(cluster, os_deadline_ms(ANSWER_MS), node, NODE_OFFER, &server);
    if (err)
        return err;
    err = node_stopped(server, os_deadline_ms(ANSWER_MS), &out->stopped, &out->leaving);
    os_handle_close(server);
    return err;
}

static void survey_read(const struct control *c, struct survey *s)
{
    *s = (struct survey){.nodes.rows = s->nodes.rows};
    if (!shoal_cluster_status(c->cluster, c->deadline, &s->status) && s->status.node)
        s->lacks_memory = control_nodes_read(c->cluster, c->deadline, &s->nodes) == E_NO_MEMORY;
}

/* NULL: it is no member, or is down. */
static const struct cluster_node *row_if_up(const struct survey *s, uint32_t node)
{
    const struct cluster_node *n = control_nodes_find(&s->nodes, node ? node : s->status.node);
    return n && n->state == CLUSTER_NODE_UP ? n : NULL;
}

/* A node counts as up while it stops its work, and for a moment after its end. One without a server to ask stays. */
static bool stays(const struct control *c, uint32_t node)
{
    struct control_shutdown progress;
    const err_t err = control_shutdown_read(c->cluster, node, &progress);
    return err ? err == E_NOT_FOUND : !progress.leaving;
}

/* ---- the keys ---- */

static void note_request(const struct control *c, const struct cluster_node *n, enum cluster_power how)
{
    char key[SHOAL_KEY_MAX + 1], value[REQUEST_BYTES];
    uint32_t level;
    snprintf(key, sizeof key, REQUEST_KEY, n->node);
    snprintf(value, sizeof value, "%u %llx %u", NODE_RECORD_FORMAT, (unsigned long long)n->boot_id[0], (unsigned)how);
    if (!control_level_read(c->cluster, &level) && level >= LEVEL_RECOVERY)
        (void)shoal_put(c->cluster, deadline_in(c, ANSWER_MS), key, value, strlen(value), SHOAL_ANY_REVISION, NULL);
}

/* Whether a reboot explains it if the node is away. One that has joined again may still lack its store. */
static bool may_be_rebooting(const struct control *c, const struct cluster_node *n)
{
    char key[SHOAL_KEY_MAX + 1], value[REQUEST_BYTES] = "", *at;
    snprintf(key, sizeof key, REQUEST_KEY, n->node);
    if (cluster_get_local(c->cluster, deadline_in(c, ANSWER_MS), key, NULL, value, sizeof value - 1, NULL) ||
        strtoul(value, &at, 10) != NODE_RECORD_FORMAT)
        return false;
    const bool is_same_boot = strtoull(at, &at, 16) == n->boot_id[0];
    return strtoul(at, NULL, 10) == CLUSTER_POWER_REBOOT && (is_same_boot || n->state == CLUSTER_NODE_UP);
}

/* ---- the check ---- */

struct roll_call {
    struct survey *survey;
    const struct node_set *asked;
    pthread_mutex_t lock; /* of survey->away */
};

static err_t note_if_away(struct control *c, uint32_t index, void *context)
{
    struct roll_call *call = context;
    uint32_t node = node_set_next(call->asked, 0);
    while (index--)
        node = node_set_next(call->asked, node);
    if (row_if_up(call->survey, node) && stays(c, node))
        return E_OK;
    pthread_mutex_lock(&call->lock);
    node_set_add(&call->survey->away, node);
    pthread_mutex_unlock(&call->lock);
    return E_OK;
}

/* Sets s->away. Only voters and nodes with stores are asked, and those are few at any size of the cluster. */
static void call_roll(struct control *c, struct survey *s, const struct node_set *asked)
{
    s->away = (struct node_set){0};
    (void)control_ask_each(c, node_set_count(asked), note_if_away,
                           &(struct roll_call){s, asked, PTHREAD_MUTEX_INITIALIZER});
}

static err_t judge_voters(struct control *c, struct survey *s, uint32_t node)
{
    struct node_set others = {0};
    uint32_t voters = 0, left = 0;
    for (const struct cluster_node *n = s->nodes.rows; n < s->nodes.rows + s->nodes.count; n++) {
        voters += n->voter;
        if (n->voter && n->node != node)
            node_set_add(&others, n->node);
    }
    call_roll(c, s, &others);
    EACH_NODE_OF (other, &others)
        if (!node_set_has(&s->away, other) && !control_nodes_find(&s->nodes, other)->log_failing)
            left++;
    if (left > voters / 2)
        return E_OK;
    return control_fail(c, E_CONFLICT, "without node %u, only %u of %u voters are up and the cluster stops", node, left,
                        voters);
}

/* A store that is away does not tell its failure domain, so any other absence counts. */
static err_t judge_stores(struct control *c, struct survey *s, const struct control_storage *storage, uint32_t node)
{
    const struct fs_store_row *const end = storage->stores + storage->status.store_count;
    struct node_set others = {0};
    bool serves = false;
    uint32_t absent = 0;
    for (const struct fs_store_row *r = storage->stores; r < end; r++) {
        if (r->node == node)
            serves |= r->state < FS_STORE_DOWN;
        else if (r->state < FS_STORE_SPARE)
            node_set_add(&others, r->node);
    }
    if (!serves)
        return E_OK;
    call_roll(c, s, &others);
    for (const struct fs_store_row *r = storage->stores; r < end; r++) {
        if (r->node != node && r->state < FS_STORE_SPARE &&
            (r->state >= FS_STORE_DOWN || node_set_has(&s->away, r->node))) {
            absent = r->node;
            node_set_add(&s->away, r->node);
        }
    }
    if (storage->status.replicas < 3)
        return control_fail(c, E_CONFLICT, "/data has fewer than three stores, and stops without node %u", node);
    if (absent)
        return control_fail(c, E_CONFLICT, "the store of node %u is away, so /data can stop without node %u", absent,
                            node);
    return E_OK;
}

static err_t judge(struct control *c, struct survey *s, uint32_t node)
{
    err_t err = judge_voters(c, s, node);
    if (err)
        return err;
    struct control_storage *storage = malloc(sizeof *storage);
    if (!storage)
        return control_fail(c, E_NO_MEMORY, "out of memory");
    err = control_storage_read(c, storage);
    if (!err)
        err = judge_stores(c, s, storage, node);
    free(storage);
    return err == E_NOT_FINALIZED ? E_OK : err; /* /data does not run, so it cannot stop */
}

/* A file server that does not answer is no obstacle, since the reboot may be meant to cure that. */
static err_t judge_leniently(struct control *c, struct survey *s, uint32_t node)
{
    bool any = false;
    for (const struct cluster_node *n = s->nodes.rows; !any && n < s->nodes.rows + s->nodes.count; n++)
        any = n->node != node && may_be_rebooting(c, n);
    if (!any)
        return E_OK;
    const uint64_t deadline = c->deadline;
    c->deadline = deadline_in(c, 2 * ANSWER_MS);
    const err_t err = judge(c, s, node);
    c->deadline = deadline;
    EACH_NODE_OF (other, &s->away) {
        const struct cluster_node *n = control_nodes_find(&s->nodes, other);
        if (err == E_CONFLICT && n && may_be_rebooting(c, n))
            return control_fail(c, err, "node %u is rebooting: %s", other, c->error);
    }
    return E_OK;
}

/* A cluster that has no quorum, or only this node, has nothing to lose. With the turn, it has had one a moment ago. */
static bool is_at_stake(const struct survey *s, const struct control_power *p)
{
    return s->nodes.count >= 2 && row_if_up(s, p->node) && (p->turn || s->status.quorum);
}

static err_t check(struct control *c, struct survey *s, const struct control_power *p)
{
    survey_read(c, s);
    if (s->lacks_memory)
        return control_fail(c, E_NO_MEMORY, "out of memory");
    if (!is_at_stake(s, p))
        return E_OK;
    const uint32_t node = row_if_up(s, p->node)->node;
    if (p->is_lenient)
        return judge_leniently(c, s, node);
    return judge(c, s, node);
}

/* ---- turns ---- */

static bool may_have_quorum(const struct survey *s)
{
    uint32_t voters = 0, up = 0;
    for (const struct cluster_node *n = s->nodes.rows; n < s->nodes.rows + s->nodes.count; n++) {
        voters += n->voter;
        if (n->voter && n->state == CLUSTER_NODE_UP && !n->log_failing)
            up++;
    }
    return up > voters / 2;
}

/* Waits for as long as another request has the turn, and for an election such as a leader's reboot causes. */
static void take_turn(struct control *c, struct survey *s, struct control_power *p)
{
    uint64_t fence, deadline = deadline_in(c, TURN_MS), tell_at = os_deadline_ms(ANSWER_MS);
    for (; s->nodes.count >= 2 && may_have_quorum(s) && os_deadline_ms(0) < deadline; survey_read(c, s)) {
        handle_t held;
        const err_t err = cluster_lock(c->cluster, deadline, CLUSTER_EXCLUSIVE, true, 0, LINGER_MS, 0, TURN_LOCK, "", 0,
                                       &fence, &held);
        if (!err)
            p->turn = held;
        if (!err || err == E_FULL || err == E_NO_RIGHT)
            return;
        if (err == E_BUSY)
            deadline = deadline_in(c, TURN_MS);
        if (err == E_BUSY && os_deadline_ms(0) >= tell_at) {
            control_warn(c, "waiting for another reboot or power-off to begin");
            tell_at = DEADLINE_NEVER;
        }
        usleep(4 * POLL_US);
    }
}

static void end_turn(struct control_power *p)
{
    if (p->turn)
        os_handle_close(p->turn);
    p->turn = HANDLE_NONE;
}

/* ---- requests ---- */

static err_t evacuate_all(struct control *c, const struct survey *s)
{
    uint32_t *nodes = s->lacks_memory ? NULL : calloc(s->nodes.count + 1, sizeof *nodes), count = 0;
    if (!nodes)
        return control_fail(c, E_NO_MEMORY, "out of memory");
    for (const struct cluster_node *n = s->nodes.rows; n < s->nodes.rows + s->nodes.count; n++)
        if (n->state == CLUSTER_NODE_UP)
            nodes[count++] = n->node;
    const err_t err = evacuation_run(c, nodes, count ? count : 1);
    free(nodes);
    return err;
}

/* Saving can take long, so the check is made again. */
static err_t evacuate_and_check(struct control *c, struct survey *s, const struct control_power *p)
{
    err_t err = check(c, s, p);
    if (err || p->is_drained || (p->node && !row_if_up(s, p->node)))
        return err;
    TRY(evacuation_run(c, &p->node, 1));
    err = check(c, s, p);
    if (!err && !p->is_lenient && is_at_stake(s, p))
        err = control_storage_keep(c, row_if_up(s, p->node)->node);
    if (err)
        evacuation_cancel(c, &p->node, 1);
    return err;
}

static err_t prepare(struct control *c, struct survey *s, struct control_power *p)
{
    err_t err = E_OK;
    if (!s->status.node) /* it has never joined, so it has no tasks and reaches nobody */
        return E_OK;
    if (p->how == CLUSTER_POWER_OFF_ALL) {
        if (p->force)
            return E_OK;
        return evacuate_all(c, s);
    }
    if (!p->force) {
        take_turn(c, s, p);
        err = evacuate_and_check(c, s, p);
    }
    if (err)
        end_turn(p);
    else if (is_at_stake(s, p))
        note_request(c, row_if_up(s, p->node), p->how);
    return err;
}

err_t control_power_begin(struct control *c, struct control_power *p)
{
    struct survey s = {0};
    survey_read(c, &s);
    p->turn = HANDLE_NONE;
    const err_t err = prepare(c, &s, p);
    free(s.nodes.rows);
    return err;
}

void control_power_end(struct control *c, struct control_power *p, bool was_requested)
{
    const uint64_t deadline = deadline_in(c, ANSWER_MS);
    if (!was_requested && !p->force && !p->is_drained)
        evacuation_cancel(c, &p->node, 1);
    while (was_requested && p->turn && stays(c, p->node) && os_deadline_ms(0) < deadline)
        usleep(POLL_US);
    end_turn(p);
}

err_t control_node_power(struct control *c, uint32_t node, enum cluster_power how)
{
    char text[CONTROL_TEXT_BYTES];
    const err_t err = cluster_power(c->cluster, deadline_in(c, CALL_MS), node, how);
    if (err == E_NOT_DELIVERED)
        return control_fail(c, err, "node %u is down, cut off or no member; see `nodes`", node);
    if (err)
        return control_fail(c, err, "%s", control_error_text(c->cluster, err, text));
    return E_OK;
}
