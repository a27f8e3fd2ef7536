/* Images of different versions in one cluster. A node reads every level up to its own and writes at the cluster's
 * committed level, so the previous image can take over again until an operator finalizes the upgrade. */
#include "../node_state.h"

/* The superblock's version word: the layout in the upper half, then the genesis level and the cluster's level. */
#define WORD_OF_LEVEL_2 0x07060bu

/* ---- the log disk ---- */

uint32_t node_version_word(const struct node *n)
{
    if (node_recover_knows_later(n))
        return LAYOUT_SUPERSEDED << 16 | n->levels.genesis << 8 | n->levels.cluster;
    if (n->stage == STAGE_BLANK || n->levels.cluster == NODE_LEVEL_OLDEST)
        return WORD_OF_LEVEL_2;
    return LAYOUT_WITH_LEVELS << 16 | n->levels.genesis << 8 | n->levels.cluster;
}

err_t node_version_of_word(const struct node *n, uint32_t word, struct node_levels *levels)
{
    if (word == WORD_OF_LEVEL_2) {
        *levels = (struct node_levels){NODE_LEVEL_OLDEST, NODE_LEVEL_OLDEST};
        return E_OK;
    }
    *levels = (struct node_levels){word >> 8 & 0xff, word & 0xff};
    if (word >> 16 < LAYOUT_WITH_LEVELS)
        return E_CORRUPT;
    if (word >> 16 > LAYOUT_SUPERSEDED || levels->cluster > n->config.level)
        return E_NOT_SUPPORTED;
    return levels->genesis >= NODE_LEVEL_OLDEST && levels->genesis <= levels->cluster ? E_OK : E_CORRUPT;
}

void node_version_run(struct node *n)
{
    if (!n->raft_running || !tables_applied_index(n->tables) || tables_level(n->tables) <= n->levels.cluster ||
        n->space.full || node_log_room(n) <= LOG_QUEUE_MAX / 2)
        return;
    n->levels.cluster = tables_level(n->tables);
    n->hello_changed = true;
    if (n->durable)
        node_log_keep_level(n);
}

bool node_awaits_finalize(const struct node *n)
{
    return n->config.level > LEVEL_PREVIOUS_RELEASE && n->tables && n->proposals.applied_join &&
           tables_level(n->tables) < LEVEL_PREVIOUS_RELEASE;
}

/* ---- links ---- */

/* A cluster that waits to be finalized takes no older image, and so tells its nodes to boot a newer one. */
static struct hello_version own_version(const struct node *n)
{
    const uint32_t oldest = node_awaits_finalize(n) ? n->config.level : n->levels.cluster;
    return (struct hello_version){oldest, SHOAL_RELEASE, SHOAL_ABI_VERSION, n->config.image};
}

void node_version_put(const struct node *n, struct wire_writer *w)
{
    struct hello_version own = own_version(n);
    wire_put_u32(w, own.oldest);
    wire_put_u32(w, own.release);
    wire_put_u32(w, own.abi);
    wire_put_u32(w, own.image);
}

void node_version_get(struct wire_reader *r, struct hello *h)
{
    if (!wire_left(r)) { /* release 0.1, which must be recognized to be refused */
        h->version = (struct hello_version){.oldest = h->level, .release = SHOAL_RELEASE_OF(0U, 1U), .abi = 1};
        return;
    }
    h->version.oldest = wire_get_u32(r);
    h->version.release = wire_get_u32(r);
    h->version.abi = wire_get_u32(r);
    h->version.image = wire_get_u32(r);
}

/* Releases share a cluster only from LEVEL_PREVIOUS_RELEASE on. Either node may lag behind the cluster's level, and a
 * blank log knows none. */
static bool is_off_the_upgrade_path(const struct node *n, const struct hello *h)
{
    if (n->config.level <= LEVEL_PREVIOUS_RELEASE || h->level >= n->config.level ||
        larger(n->levels.cluster, h->version.oldest) >= LEVEL_PREVIOUS_RELEASE)
        return false;
    return h->stage == STAGE_STARTED || h->level < LEVEL_PREVIOUS_RELEASE;
}

static const char *why_unusable(const struct node *n, const struct hello *h)
{
    if (h->is_refused)
        return NODE_EARLIER_RELEASE;
    if (n->config.level < h->version.oldest)
        return NODE_TOO_OLD;
    return h->level < n->levels.cluster ? "a node's image is older than the cluster's format level: upgrade it" : NULL;
}

/* The link stays up, so that an operator can still reboot that node, and its log keeps its place among the voters. */
void node_version_negotiate(struct node *n, const struct other *o, struct hello *h)
{
    h->is_refused = is_off_the_upgrade_path(n, h);
    const char *why = why_unusable(n, h);
    if (!why)
        return;
    if (!o->heard || o->hello.trouble != TROUBLE_FAILED)
        node_say_error(n, "cluster: ", why);
    h->ready = false;
    h->trouble = TROUBLE_FAILED;
}

bool node_hears_earlier_release(const struct node *n)
{
    for (const struct other *o = n->others; o < n->others + n->others_end; o++) {
        if (o->hello.is_refused && o->hello.stage == STAGE_STARTED)
            return true;
    }
    return false;
}

/* ---- the operator's view ---- */

static void show_version(struct cluster_version *row, uint32_t level, struct hello_version version)
{
    row->level = level;
    row->release = version.release;
    row->abi = version.abi;
    row->image = version.image;
}

bool node_version_row(struct node *n, uint32_t number, struct cluster_version *row)
{
    static const uint32_t actions[TABLES_WISHES] = {[TABLES_WISH_NONE] = CLUSTER_MEMBERS_ADD,
                                                    [TABLES_WISH_VOTER] = CLUSTER_MEMBERS_PROMOTE,
                                                    [TABLES_WISH_LEARNER] = CLUSTER_MEMBERS_DEMOTE,
                                                    [TABLES_WISH_DRAINED] = CLUSTER_MEMBERS_DRAIN,
                                                    [TABLES_WISH_REMOVED] = CLUSTER_MEMBERS_REMOVE};
    const struct tables_node *known = n->tables ? tables_node(n->tables, number) : NULL;
    if (!known)
        return false;
    const struct other *o = node_other_by_raft(n, known->node_id[0]);
    *row = (struct cluster_version){.node = number, .level = known->level, .role = actions[known->wish]};
    if (known == node_own_row(n)) {
        show_version(row, n->config.level, own_version(n));
        row->joined = n->proposals.applied_join && n->consensus.was_led && node_trouble(n) == TROUBLE_NONE;
    } else if (o && o->heard) {
        show_version(row, o->hello.level, o->hello.version);
        row->joined = known->live && same_id(known->boot_id, o->boot_id) && o->hello.ready && o->hello.led &&
                      o->hello.trouble == TROUBLE_NONE;
    }
    return true;
}

/* The tables know a log's level only after its node has joined. A learner's log that its node has given up can stay
 * among the members for ever, for example after one boot without the disk. */
static bool all_logs_joined(struct node *n)
{
    const struct raft_conf *conf = raft_conf_now(n->raft);
    for (uint32_t i = 0; i < conf->count; i++) {
        const struct tables_node *row = tables_node(n->tables, node_number_of(n, conf->members[i].id.node));
        const bool is_given_up = conf->members[i].flags == RAFT_LEARNER && node_log_lost(n, conf->members[i].id);
        if (!row || (row->log_id[0] != conf->members[i].id.log && !is_given_up))
            return false;
    }
    return true;
}

/* A node that is down may come back with the older image, whatever its row says. */
static bool all_nodes_upgraded(struct node *n)
{
    struct cluster_version row;
    EACH_NODE_OF (number, &tables_node_sets(n->tables)->known) {
        if (node_version_row(n, number, &row) && row.role != CLUSTER_MEMBERS_REMOVE && !row.joined)
            return false;
    }
    return tables_level_possible(n->tables) == n->config.level;
}

err_t node_finalize(struct node *n)
{
    if (!n->raft_running || !n->proposals.applied_join)
        return E_NOT_DELIVERED;
    if (tables_level(n->tables) == n->config.level)
        return E_OK;
    if (!all_logs_joined(n) || !all_nodes_upgraded(n))
        return E_BUSY;
    const struct tables_op raise = {.kind = TABLES_LEVEL, .level = {n->config.level}};
    return node_propose_once(n, &raise) ? E_OK : E_NOT_DELIVERED;
}

err_t node_reboot(struct node *n, uint32_t number)
{
    const struct other *o = node_other_by_number(n, number);
    if (number == node_number(n)) {
        n->reboot_wanted = true;
        return E_OK;
    }
    return o && node_send_control(n, o, CONTROL_REBOOT, "", 0) ? E_OK : E_NOT_DELIVERED;
}

bool node_reboot_wanted(const struct node *n)
{
    return n->reboot_wanted;
}

err_t node_power(struct node *n, uint32_t number, enum cluster_power how)
{
    const struct other *o = node_other_by_number(n, number);
    return o && node_send_control(n, o, CONTROL_POWER, &(uint8_t){(uint8_t)how}, 1) ? E_OK : E_NOT_DELIVERED;
}

void node_take_power(struct node *n, const struct other *o, struct wire_reader *r)
{
    const uint32_t how = wire_get_u8(r);
    if (wire_done(r) && how <= CLUSTER_POWER_OFF_ALL && how > n->power_wanted && !node_other_is_removed(n, o))
        n->power_wanted = how;
}

enum cluster_power node_power_wanted(const struct node *n)
{
    return n->power_wanted;
}
