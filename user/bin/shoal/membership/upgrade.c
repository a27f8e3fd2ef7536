/* upgrade: a rolling reboot into the nodes' boot image, and finalizing its format level. */
#include "../shoal.h"
#include "versions.h"

#include <cli/json.h>
#include <control/events.h>
#include <control/power.h>
#include <control/storage.h>
#include <idl/cluster.h>
#include <shoal/lock.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define POLL_US    250000
#define MEMBERS_MS 90000
#define SETTLE_MS  10000

struct upgrade {
    bool force;
    uint64_t wait_s, selected; /* bit n-1: node n */
    uint32_t self, voters;     /* voters: at the start */
};

/* What this node knows of the others at one moment. */
struct survey {
    struct control_versions versions;
    struct cluster_node nodes[NODES_MAX];
    uint32_t count, ready_voters;
    uint32_t unready; /* the first member that is not ready; 0: none */
};

static bool is_ready(const struct survey *s, uint32_t node)
{
    const struct cluster_version *row = control_versions_find(&s->versions, node);
    return row && row->joined;
}

static bool is_member(const struct survey *s, uint32_t node)
{
    const struct cluster_version *row = control_versions_find(&s->versions, node);
    return row && row->role != CLUSTER_MEMBERS_REMOVE;
}

static void survey(struct survey *s)
{
    s->count = cluster_nodes_read(s->nodes, NODES_MAX);
    (void)control_versions_read(shoal_cluster(), &s->versions); /* then no node counts as ready */
    s->ready_voters = s->unready = 0;
    for (const struct cluster_node *n = s->nodes; n < s->nodes + s->count; n++) {
        const struct cluster_version *row = control_versions_find(&s->versions, n->node);
        if (is_ready(s, n->node))
            s->ready_voters += n->voter;
        else if (!s->unready && !(row && row->role == CLUSTER_MEMBERS_REMOVE))
            s->unready = n->node;
    }
}

static struct cluster_node row_of(const struct survey *s, uint32_t node)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (s->nodes[i].node == node)
            return s->nodes[i];
    return (struct cluster_node){.node = node};
}

/* Sleeps before the next look. False: the deadline has passed. */
static bool keep_waiting(uint64_t deadline)
{
    fflush(stdout);
    usleep(POLL_US);
    return shoal_now_ns() < deadline;
}

/* ---- one node ---- */

static int set_role(uint32_t node, uint32_t action)
{
    char words[CLUSTER_MEMBERS_WORDS_MAX + 1];
    uint32_t refused;
    fflush(stdout);
    err_t err = cluster_members(shoal_cluster(), shoal_in_ms(MEMBERS_MS), action, node, &refused, words);
    if (err)
        return fail("node %u: %s", node, words_for(err));
    return refused ? fail("%s", words) : 0;
}

/* What the operator is told if the upgrade ends now; empty while it has no node drained. */
static char drain_notice[80];

static void tell_drained(void)
{
    (void)write(STDERR_FILENO, drain_notice, strlen(drain_notice));
}

static void interrupted(int number)
{
    tell_drained();
    _exit(128 + number);
}

static int restore_role(uint32_t node, uint32_t role)
{
    if (role == CLUSTER_MEMBERS_DRAIN)
        printf("node %u: stays drained, as it was before; `nodes undrain %u` ends that\n", node, node);
    if (role == CLUSTER_MEMBERS_PROMOTE && set_role(node, CLUSTER_MEMBERS_ADD)) /* a drained node cannot be promoted */
        return 1;
    if (set_role(node, role))
        return 1;
    drain_notice[0] = '\0';
    return 0;
}

static int drain(const struct upgrade *u, uint32_t node, uint32_t role)
{
    if (role != CLUSTER_MEMBERS_DRAIN && control_storage_keep(control(), node) && !u->force)
        return fail("%s", control()->error);
    printf("node %u: draining\n", node);
    snprintf(drain_notice, sizeof drain_notice, "upgrade: node %u stays drained; run `nodes undrain %u`\n", node, node);
    int refused = set_role(node, CLUSTER_MEMBERS_DRAIN);
    return !u->force && (refused || await_node_for_reboot(node));
}

/* The redundancy was awaited, but somebody may have rebooted another node since. */
static int reboot_node(const struct upgrade *u, uint32_t node, uint64_t *rejoin_deadline_out)
{
    struct control_power request = {
        .node = node, .how = CLUSTER_POWER_REBOOT, .force = u->force, .is_lenient = true, .is_drained = true};
    if (control_power_begin(control(), &request))
        return fail("%s", control()->error);
    *rejoin_deadline_out = shoal_in_ms(u->wait_s * 1000);
    const err_t err = cluster_reboot(shoal_cluster(), SHOAL_NEVER, node);
    if (!err || err == E_NOT_SUPPORTED)
        printf("node %u: %s\n", node, err ? "release 0.1 cannot be rebooted remotely; reboot it now" : "rebooting");
    fflush(stdout);
    if (err || node != u->self) /* otherwise this program must end before its node does */
        control_power_end(control(), &request, !err);
    return err && err != E_NOT_SUPPORTED ? fail("node %u: cannot reboot it: %s", node, words_for(err)) : 0;
}

static int await_rejoin(const struct upgrade *u, struct survey *s, struct cluster_node before, uint64_t deadline)
{
    while (keep_waiting(deadline)) {
        survey(s);
        struct cluster_node now = row_of(s, before.node);
        if (memcmp(now.boot_id, before.boot_id, sizeof now.boot_id) != 0 && is_ready(s, before.node))
            return 0;
    }
    return fail("node %u did not rejoin within %llu s; check its console", before.node, (unsigned long long)u->wait_s);
}

/* A link outlasts its node by seconds, so only a voter that was heard during the wait counts. */
static uint32_t voters_heard_within(const struct survey *s, uint64_t span_ns)
{
    uint32_t heard = 0;
    for (const struct cluster_node *n = s->nodes; n < s->nodes + s->count; n++)
        heard += n->voter && is_ready(s, n->node) && n->last_heard_ns <= span_ns;
    return heard;
}

/* A diskless voter comes back as a learner, and has to be promoted before the next one may go. */
static int await_voters(const struct upgrade *u, struct survey *s, uint32_t node)
{
    const uint64_t began = shoal_now_ns(), deadline = shoal_in_ms(u->wait_s * 1000 + SETTLE_MS);
    for (bool said = false;;) {
        uint64_t span_ns = shoal_now_ns() - began;
        survey(s);
        uint32_t heard = voters_heard_within(s, span_ns);
        if (heard >= u->voters)
            return 0;
        if (!said && s->ready_voters < u->voters)
            printf("node %u: waiting for %u voters to be ready\n", node, u->voters);
        said |= s->ready_voters < u->voters;
        if (!keep_waiting(deadline))
            return fail("only %u of %u voters are ready; see `nodes`", heard, u->voters);
    }
}

/* Release 0.2 moves data off every drained node. That data has all its replicas, so it counts as healthy. */
static enum fs_health data_health(uint32_t node)
{
    static struct control_storage report;
    if (control_storage_read(control(), &report))
        return FS_UNAVAILABLE;
    for (uint32_t i = 0; report.status.health == FS_REPAIRING && i < report.status.store_count; i++)
        if (report.stores[i].node == node && report.stores[i].state == FS_STORE_LEAVING)
            return FS_HEALTHY;
    return report.status.health;
}

/* Replicas that the previous node missed or kept in memory must be restored before the next node goes. A repair may
 * take any time; the limit is for a state in which none is running. */
static int await_data(const struct upgrade *u, uint32_t node)
{
    const uint64_t limit_ms = u->force ? SETTLE_MS : u->wait_s * 1000;
    uint64_t deadline = shoal_in_ms(limit_ms);
    enum fs_health health;
    for (bool first = true; (health = data_health(node)) != FS_UNUSED && health != FS_HEALTHY; first = false) {
        if (first)
            printf("node %u: waiting for /data to become healthy\n", node);
        if (health == FS_REPAIRING)
            deadline = shoal_in_ms(limit_ms);
        if (!keep_waiting(deadline))
            return u->force ? 0 : fail("/data is not healthy; see `fs status`, or use --force");
    }
    return 0;
}

static int await_redundancy(const struct upgrade *u, struct survey *s, uint32_t node)
{
    return await_data(u, node) || await_voters(u, s, node);
}

static int upgrade_node(const struct upgrade *u, struct survey *s, uint32_t node)
{
    if (!is_member(s, node) || !(u->selected >> (node - 1) & 1))
        return 0;
    uint32_t role = control_versions_find(&s->versions, node)->role;
    if (await_redundancy(u, s, node) || drain(u, node, role) ||
        await_redundancy(u, s, node)) /* a drain can take hours */
        return 1;
    uint64_t deadline = 0;
    if (node == u->self) { /* this program ends with the reboot, so the role is restored before it */
        printf("node %u: this is the last node. Run `upgrade status` when it is back\n", node);
        return restore_role(node, role) || reboot_node(u, node, &deadline);
    }
    if (reboot_node(u, node, &deadline) || await_rejoin(u, s, row_of(s, node), deadline) || restore_role(node, role))
        return 1;
    printf("node %u: runs %s\n", node, version_text(control_versions_find(&s->versions, node)));
    return 0;
}

/* ---- all nodes ---- */

static int check_health(struct upgrade *u, struct survey *s)
{
    uint64_t deadline = shoal_in_ms(SETTLE_MS);
    do
        survey(s);
    while (s->unready && keep_waiting(deadline));
    u->voters = s->ready_voters;
    for (uint32_t node = 1; u->selected != UINT64_MAX && node <= NODES_MAX; node++)
        if ((u->selected >> (node - 1) & 1) && !is_member(s, node))
            return fail("node %u is not a member; `nodes` lists them", node);
    if (s->unready && !u->force)
        return fail("node %u is not ready; repair or remove it first", s->unready);
    if (u->voters < 3 && !u->force)
        return fail("with fewer than 3 voters the cluster stops during a reboot; use --force to accept that");
    for (uint32_t i = 0; u->voters < 3 && i < s->count; i++)
        if (s->nodes[i].voter && !s->nodes[i].durable)
            return fail("node %u votes without a log disk; rebooting it would lose the quorum permanently",
                        s->nodes[i].node);
    return 0;
}

/* The lock ends with this process. With --force there may be no quorum to keep it alive. */
static int exclude_other_upgrades(const struct upgrade *u)
{
    static struct shoal_hold hold;
    if (u->force)
        return 0;
    err_t err = shoal_lock(shoal_cluster(), shoal_in_ms(SETTLE_MS), ".shoal/upgrade",
                           &(struct shoal_lock_options){.try_only = true}, &hold);
    if (!err)
        return 0;
    return fail("%s", err == E_BUSY ? "another upgrade is running" : words_for(err));
}

static int upgrade_all(struct upgrade *u)
{
    struct survey s;
    struct cluster_status status;
    if (!cluster_status_read(&status) || !status.node)
        return fail("%s", words_for(E_NOT_DELIVERED));
    u->self = status.node;
    if (exclude_other_upgrades(u) || check_health(u, &s))
        return 1;
    signal(SIGINT, interrupted);
    signal(SIGTERM, interrupted);
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        uint32_t node = (u->self + i) % NODES_MAX + 1; /* this node comes last */
        if (upgrade_node(u, &s, node)) {
            fail("stopped at node %u", node);
            tell_drained();
            return 1;
        }
    }
    return 0;
}

/* ---- finalize ---- */

static int finalize(void)
{
    struct control_versions versions;
    if (control_upgrade_finalize(control(), &versions))
        return fail("%s", control()->error);
    printf("The cluster is at format level %u.\n", versions.level);
    return 0;
}

static int parse(char **argv, struct upgrade *u)
{
    const struct cli_option upgrade_options[] = {
        CLI_FLAG("force", 0, &u->force),
        CLI_NUMBER("wait", 0, &u->wait_s, 1, 86400),
        CLI_END,
    };
    if (!parse_words(argv + 1, upgrade_options, CLI_DASH_OPERANDS, 0, CLI_ANY))
        return usage();
    for (char **word = parsed.operands; *word; word++) {
        uint32_t node = cluster_node_number(*word);
        if (!node)
            return **word == '-' ? usage() : fail("%s is not a node, `status` or `finalize`", *word);
        u->selected |= 1ULL << (node - 1);
    }
    if (!u->selected)
        u->selected = UINT64_MAX;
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
    struct upgrade u = {.wait_s = 600};
    if (!cluster_handle())
        return 1;
    if (argc > 1 && strcmp(argv[1], "status") == 0) {
        bool as_json = false;
        const struct cli_option upgrade_status_options[] = {CLI_FLAG("json", 0, &as_json), CLI_END};
        if (!parse_words(argv + 2, upgrade_status_options, 0, 0, 0))
            return usage();
        return as_json ? versions_show(true) : warn_of_data(versions_show(false));
    }
    if (argc > 1 && strcmp(argv[1], "finalize") == 0)
        return parse_words(argv + 2, NULL, 0, 0, 0) ? finalize_and_warn() : usage();
    int status = parse(argv, &u);
    if (status)
        return status;
    control_event_report_command(0, argc, argv);
    return upgrade_all(&u);
}
