/* upgrade: a rolling reboot into the nodes' boot image, and finalizing its format level. */
#include "../shoal.h"
#include "rollout.h"
#include "versions.h"

#include <cli/json.h>
#include <control/events.h>
#include <control/power.h>
#include <control/storage.h>
#include <idl/cluster.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define NODES_PER_PLACE 20u /* in the default batch of a large cluster */

/* ---- one node ---- */

static int drain(const struct rollout *u, uint32_t node, uint32_t role)
{
    if (role != CLUSTER_MEMBERS_DRAIN && control_storage_keep(control(), node) && !u->force)
        return fail("%s", control()->error);
    printf("node %u: draining\n", node);
    int refused = rollout_drain(node);
    return !u->force && (refused || await_node_for_reboot(node));
}

/* The redundancy was awaited, but somebody may have rebooted another node since. */
static int reboot_node(const struct rollout *u, uint32_t node, uint64_t *rejoin_deadline_out)
{
    struct control_power request = {
        .node = node, .how = CLUSTER_POWER_REBOOT, .force = u->force, .is_lenient = true, .is_drained = true};
    if (control_power_begin(control(), &request))
        return fail("%s", control()->error);
    *rejoin_deadline_out = shoal_in_ms(u->wait_s * 1000);
    const err_t err = cluster_reboot(shoal_cluster(), SHOAL_NEVER, node);
    if (!err)
        printf("node %u: rebooting\n", node);
    fflush(stdout);
    if (err || node != u->self) /* otherwise this program must end before its node does */
        control_power_end(control(), &request, !err);
    return err ? fail("node %u: cannot reboot it: %s", node, words_for(err)) : 0;
}

/* Returns 1 if there are any. */
static int tell_skipped(const struct rollout *u)
{
    char list[SCHED_NODE_RANGES_BYTES];
    if (node_set_is_empty(&u->skipped))
        return 0;
    sched_node_ranges_write(&u->skipped, list);
    fflush(stdout);
    fprintf(stderr, "upgrade: some nodes were not ready, and were skipped; when they are, run `upgrade %s`\n", list);
    return 1;
}

static int upgrade_node(struct rollout *u, uint32_t node)
{
    const struct survey *s = &u->survey;
    const struct cluster_version *before = control_versions_find(&s->versions, node);
    if (!before)
        return fail("node %u: cannot read its version", node);
    const uint32_t role = before->role;
    if (role == CLUSTER_MEMBERS_REMOVE)
        return 0;
    if (rollout_await_redundancy(u, node) || drain(u, node, role) ||
        rollout_await_redundancy(u, node)) /* a drain can take hours */
        return 1;
    uint64_t deadline = 0;
    if (node == u->self) { /* this program ends with the reboot, so the role is restored before it */
        printf("node %u: this is the last node. Run `upgrade status` when it is back\n", node);
        return rollout_restore_role(node, role) || reboot_node(u, node, &deadline);
    }
    if (reboot_node(u, node, &deadline) || rollout_await_rejoin(u, node, deadline) || rollout_restore_role(node, role))
        return 1;
    printf("node %u: runs %s\n", node, version_text(control_versions_find(&s->versions, node)));
    return 0;
}

/* ---- all nodes ---- */

/* Without operands, all members are pending. */
static int select_nodes(struct rollout *u)
{
    const struct survey *s = &u->survey;
    const bool takes_all = node_set_is_empty(&u->pending);
    uint32_t members = 0;
    EACH_NODE_OF (node, &u->pending)
        if (!survey_is_member(s, node))
            return fail("node %u is not a member; `nodes` lists them", node);
    for (const struct cluster_version *row = s->versions.rows; row < s->versions.rows + s->versions.count; row++) {
        if (row->role != CLUSTER_MEMBERS_REMOVE)
            members++;
        if (takes_all && row->role != CLUSTER_MEMBERS_REMOVE)
            node_set_add(&u->pending, row->node);
    }
    if (!u->batch)
        u->batch = control_nodes_are_many(members) ? members / NODES_PER_PLACE : 1;
    return 0;
}

/* Batches go on without the nodes that are not essential: of many nodes, some are always down. 0: there is none. */
static uint32_t first_unready(const struct rollout *u)
{
    struct node_set needed = u->survey.unready;
    if (u->batch > 1) {
        const struct node_set essential = rollout_essential(u);
        node_set_intersect(&needed, &essential);
    }
    return node_set_next(&needed, 0);
}

static int check_health(struct rollout *u)
{
    struct survey *s = &u->survey;
    uint64_t deadline = shoal_in_ms(ROLLOUT_SETTLE_MS);
    do
        survey_take(s);
    while (!node_set_is_empty(&s->unready) && rollout_keep_waiting(deadline));
    u->voters = s->ready_voters;
    if (select_nodes(u))
        return 1;
    const uint32_t unready = u->force ? 0 : first_unready(u);
    if (unready)
        return fail("node %u is not ready; repair or remove it first", unready);
    if (u->voters < 3 && !u->force)
        return fail("with fewer than 3 voters the cluster stops during a reboot; use --force to accept that");
    for (const struct cluster_node *n = s->nodes->rows; u->voters < 3 && n < s->nodes->rows + s->nodes->count; n++)
        if (n->voter && !n->durable)
            return fail("node %u votes without a log disk; rebooting it would lose the quorum permanently", n->node);
    return node_set_is_empty(&u->pending) ? fail("cannot read the versions of the nodes; see `status`") : 0;
}

/* The order begins above this node, so this node comes last. 0: none is pending. */
static uint32_t next_node(const struct rollout *u)
{
    const struct node_set first = rollout_first_of(u, &u->pending);
    const uint32_t above = node_set_next(&first, u->self);
    return above ? above : node_set_next(&first, 0);
}

/* A node can cease to be essential at any time, so the batches get their turn before each single node. */
static int upgrade_pending(struct rollout *u)
{
    for (u->total = node_set_count(&u->pending);; u->done++) {
        if (u->batch > 1 && rollout_batches(u))
            return 1;
        const uint32_t node = next_node(u);
        if (!node)
            return 0;
        if (node == u->self) /* the reboot may end this program before it can say so */
            tell_skipped(u);
        if (upgrade_node(u, node))
            return fail("stopped at node %u", node);
        node_set_remove(&u->pending, node);
    }
}

static void tell_pending(const struct rollout *u)
{
    char list[SCHED_NODE_RANGES_BYTES];
    struct node_set left = u->pending;
    node_set_unite(&left, &u->skipped);
    sched_node_ranges_write(&left, list);
    if (list[0])
        fprintf(stderr, "upgrade: to go on, run `upgrade %s`\n", list);
}

static int upgrade_all(struct rollout *u)
{
    if (control_require_finalized(control()))
        return fail("%s", control()->error);
    if (rollout_begin(u) || check_health(u))
        return 1;
    const bool includes_self = node_set_has(&u->pending, u->self);
    if (upgrade_pending(u)) {
        rollout_tell_drained();
        if (u->batch > 1)
            tell_pending(u);
        return 1;
    }
    return includes_self ? !node_set_is_empty(&u->skipped) : tell_skipped(u);
}

/* ---- finalize ---- */

static int finalize(void)
{
    static struct control_versions versions;
    if (control_upgrade_finalize(control(), &versions))
        return fail("%s", control()->error);
    printf("The cluster is at format level %u.\n", versions.level);
    return 0;
}

static int parse(char **argv, struct rollout *u)
{
    const struct cli_option upgrade_options[] = {
        CLI_FLAG("force", 0, &u->force),
        CLI_NUMBER("wait", 0, &u->wait_s, 1, 86400),
        CLI_NUMBER("batch", 0, &u->batch, 1, CLUSTER_NODES_MAX),
        CLI_END,
    };
    if (!parse_words(argv + 1, upgrade_options, CLI_DASH_OPERANDS, 0, CLI_ANY))
        return usage();
    for (char **word = parsed.operands; *word; word++) {
        const err_t err = control_node_set_parse(control(), *word, &u->pending);
        if (err == E_NOT_FOUND && **word == '-')
            return usage();
        if (err == E_NOT_FOUND && !strchr(*word, ','))
            return fail("%s is not a node, `status` or `finalize`", *word);
        if (err)
            return fail("%s", control()->error);
    }
    return 0;
}

/* The log fills a disk that release 0.1 formatted. Returns `status`. */
static int warn_of_data(int status)
{
    const char *warning = control_storage_warning();
    fflush(stdout);
    if (warning)
        fprintf(stderr, "WARNING: %s\n", warning);
    return status;
}

static int finalize_and_warn(void)
{
    if (finalize())
        return 1;
    statvfs("/data", &(struct statvfs){0}); /* creates it, which shows whether it gets a disk */
    return warn_of_data(0);
}

int upgrade_run(int argc, char **argv)
{
    struct rollout u = {.can_force = true, .wait_s = ROLLOUT_WAIT_S};
    if (!cluster_handle())
        return 1;
    if (argc > 1 && strcmp(argv[1], "status") == 0) {
        struct listing_format format;
        if (!listing_format_parse(argv + 2, &format))
            return usage();
        if (format.as_json)
            return versions_show(&format);
        return warn_of_data(versions_show(&format));
    }
    if (argc > 1 && strcmp(argv[1], "finalize") == 0) {
        if (parse_words(argv + 2, NULL, 0, 0, 0))
            return finalize_and_warn();
        return usage();
    }
    int status = parse(argv, &u);
    if (status)
        return status;
    control_event_report_command(0, argc, argv);
    status = upgrade_all(&u);
    free(u.survey.versions.rows);
    return status;
}
