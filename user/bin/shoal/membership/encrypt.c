/* nodes encrypt: converts the disks of a running cluster, one at a time.
 *
 * 1. A conversion gives up what the disk holds, so the disk is emptied first. Its store moves as with `fs drain`, or
 *    else with its whole node as with `nodes drain`. Whatever those refuse is refused here.
 * 2. The node is drained for the moment of the change, since its tasks may have scratch files on the disk.
 * 3. The disk with the log comes last on its node, and costs a reboot. The node returns with an empty log.
 * 4. The next disk waits until this one is encrypted and back in /data, /data is healthy and all voters are back.
 * 5. The node that runs the command comes last. The command keeps no state, and can be run again at any point.
 * 6. A renewal succeeds only once the command has seen each partition's new key. It cannot see that for its own log. */
#include "../shoal.h"
#include "rollout.h"

#include <base/assert.h>
#include <base/levels.h>
#include <base/time_units.h>
#include <control/encryption.h>
#include <control/events.h>
#include <control/node.h>
#include <control/power.h>
#include <control/storage.h>
#include <idl/cluster.h>
#include <idl/fs.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CALL_MS    150000u /* longer than the node server waits for its disks */
#define VOTERS_MIN 3u

struct conversion {
    struct rollout rollout;
    bool renews; /* the keys of encrypted disks too */
    bool is_dry;
    uint32_t found; /* disks to convert */
    uint32_t left;  /* disks that need a conversion or may need one, and cannot get it */
};

struct disk {
    uint32_t node, index;
    struct disk_encryption row;
    char name[FS_DISK_NAME_BYTES]; /* as in `fs status` */
    bool leaves_with_node;         /* its store */
    bool was_in_roster;
};

static uint64_t patience(const struct conversion *c)
{
    return shoal_in_ms(c->rollout.wait_s * MS_PER_S);
}

static int read_disks(const struct conversion *c, uint32_t node, struct control_encryption *out)
{
    const uint64_t deadline = patience(c);
    err_t err = control_encryption_read(control(), node, out);
    while (err && !(c->is_dry && err != E_TIMED_OUT) && rollout_keep_waiting(deadline))
        err = control_encryption_read(control(), node, out);
    return err ? fail("node %u does not tell about its disks: %s", node, words_for(err)) : 0;
}

static int ask_node(const struct disk *d, bool only_checks, bool undrains)
{
    static const char *const reasons[E_COUNT] = {[E_NOT_FOUND] = "the node no longer has it",
                                                 [E_RANGE] = "a partition is too small for the header",
                                                 [E_NOT_SUPPORTED] = "the CPU has no AES instructions",
                                                 [E_CONFLICT] =
                                                     "the node must first boot with the current cluster key; see `key`",
                                                 [E_BUSY] = "the node is shutting down",
                                                 [E_NO_RIGHT] = "that needs the permission `admin`"};
    handle_t server;
    err_t err = cluster_node_service(shoal_cluster(), shoal_in_ms(CALL_MS), d->node, NODE_ADMINS_OFFER, &server);
    if (!err) {
        err = node_encrypt(server, shoal_in_ms(CALL_MS), d->index, only_checks, undrains, d->row.serial);
        os_handle_close(server);
    }
    if (err)
        return fail("node %u: cannot encrypt disk%u: %s", d->node, d->index,
                    reasons[err] ? reasons[err] : words_for(err));
    return 0;
}

/* ---- the store ---- */

static struct control_storage report;

/* By a new report, which does not name a node's only store. */
static bool has_store(const struct disk *d, enum fs_store_state state)
{
    if (control_storage_read(control(), &report))
        report.status = (struct fs_status){.health = FS_UNAVAILABLE};
    for (uint32_t i = 0; i < report.status.store_count; i++) {
        const bool is_named = !strcmp(report.disks[i], d->name) || (d->leaves_with_node && !report.disks[i][0]);
        if (report.stores[i].node == d->node && is_named && report.stores[i].state == state)
            return true;
    }
    return false;
}

static int release_store(struct disk *d)
{
    const enum partition_state data = d->row.states[DISK_ROLE_DATA];
    handle_t server;
    if (data != PARTITION_CLEAR && data != PARTITION_ENCRYPTED)
        return 0;
    d->was_in_roster = has_store(d, FS_STORE_UP);
    err_t err = shoal_data_service(&server);
    if (!err) {
        err = fs_drain(server, DEADLINE_NEVER, d->node, false, d->name, shoal_cluster());
        os_handle_close(server);
    }
    d->leaves_with_node = err == E_NOT_FOUND || err == E_BUSY; /* it is the node's only one, or has its only replica */
    if (d->leaves_with_node) {
        d->was_in_roster = has_store(d, FS_STORE_UP);
        return control_storage_release(control(), d->node, FS_DEPART_DRAIN) ? fail("%s", control()->error) : 0;
    }
    if (err == E_FULL)
        return fail("node %u: the other stores lack the space for the data of disk%u", d->node, d->index);
    if (err)
        return fail("node %u: cannot drain disk%u: %s", d->node, d->index, control_storage_error_text(err));
    printf("node %u: moving the data off disk%u. If this command stops, `fs drain --undo %u %s` brings it back\n",
           d->node, d->index, d->node, d->name);
    return 0;
}

/* A copy may take any time; the limit is for a state in which none is running. */
static bool await_store(const struct conversion *c, const struct disk *d, enum fs_store_state state)
{
    uint64_t deadline = patience(c);
    while (!has_store(d, state)) {
        if (report.status.health == FS_REPAIRING)
            deadline = patience(c);
        if (!rollout_keep_waiting(deadline))
            return false;
    }
    return true;
}

static int await_spare_store(const struct conversion *c, const struct disk *d)
{
    const enum partition_state data = d->row.states[DISK_ROLE_DATA];
    if (d->leaves_with_node || (data != PARTITION_CLEAR && data != PARTITION_ENCRYPTED) ||
        await_store(c, d, FS_STORE_SPARE))
        return 0;
    return fail("node %u: /data still needs disk%u; see `fs status`", d->node, d->index);
}

static int empty_disk(struct conversion *c, struct disk *d, uint32_t role)
{
    if (release_store(d) || await_spare_store(c, d))
        return 1;
    if (!d->leaves_with_node && role != CLUSTER_MEMBERS_DRAIN && control_storage_keep(control(), d->node))
        return fail("%s", control()->error);
    printf("node %u: draining\n", d->node);
    if (rollout_drain(d->node) || await_node_for_reboot(d->node) || rollout_await_redundancy(&c->rollout, d->node))
        return 1;
    if (d->leaves_with_node && control_storage_await_drain(control(), d->node))
        return fail("%s", control()->error);
    return await_spare_store(c, d); /* once more, since a drain can take hours */
}

/* ---- one disk ---- */

static int reboot_and_convert(struct conversion *c, const struct disk *d, uint32_t role)
{
    const bool is_own = d->node == c->rollout.self;
    ASSERT(d->row.states[DISK_ROLE_LOG] != PARTITION_NONE); /* rule 3: no other disk costs a reboot */
    struct control_power request = {
        .node = d->node, .how = CLUSTER_POWER_REBOOT, .is_lenient = true, .is_drained = true};
    if (control_power_begin(control(), &request))
        return fail("%s", control()->error);
    const int status = ask_node(d, false, is_own && role == CLUSTER_MEMBERS_ADD);
    if (status || !is_own) /* otherwise this program must end before its node does */
        control_power_end(control(), &request, status == 0);
    if (status)
        return status;
    printf("node %u: rebooting\n", d->node);
    if (!is_own)
        return rollout_await_rejoin(&c->rollout, d->node, patience(c));
    printf("node %u: this is the last disk. When the node is back, `status` shows its progress\n", d->node);
    if (role != CLUSTER_MEMBERS_ADD)
        printf("node %u: stays drained; `nodes undrain %u` ends that\n", d->node, d->node);
    return 0;
}

/* A restarted node may number its disks differently. */
static const struct disk_encryption *find_again(const struct control_encryption *all, const struct disk *d)
{
    for (uint32_t i = 0; i < all->count; i++)
        if (d->row.serial[0] ? !strcmp(all->disks[i].serial, d->row.serial) : i == d->index)
            return &all->disks[i];
    return NULL;
}

/* The headers are destroyed one after the other, so a power cut can spare one. */
static bool keeps_a_key(const struct disk_encryption *before, const struct disk_encryption *now)
{
    for (uint32_t role = 0; role < DISK_ROLES; role++)
        if (before->states[role] == PARTITION_ENCRYPTED &&
            (uint32_t)((before->fingerprint ^ now->fingerprint) >> 32 * role) == 0)
            return true;
    return false;
}

static int await_encryption(const struct conversion *c, const struct disk *d)
{
    static struct control_encryption all;
    for (uint32_t told = 0;; (void)rollout_keep_waiting(DEADLINE_NEVER)) {
        if (read_disks(c, d->node, &all))
            return 1;
        const struct disk_encryption *now = find_again(&all, d);
        const enum partition_state state = now ? control_encryption_state(now) : PARTITION_NONE;
        if (state == PARTITION_ENCRYPTED && c->renews && keeps_a_key(&d->row, now))
            return fail("node %u: a partition of disk%u has kept its key; run `nodes encrypt --renew %u` again",
                        d->node, d->index, d->node);
        if (state == PARTITION_ENCRYPTED)
            break;
        if (state != PARTITION_WIPING || now->faults & DISK_FAULT_WIPE)
            return fail("node %u: disk%u was not encrypted; see `status %u` and `log --node %u`", d->node, d->index,
                        d->node, d->node);
        if (now->wiped_percent >= told + 10) {
            told = now->wiped_percent / 10 * 10;
            printf("node %u: disk%u is %u%% overwritten\n", d->node, d->index, told);
        }
    }
    printf("node %u: disk%u is encrypted\n", d->node, d->index);
    return 0;
}

/* The count follows the latest survey, since other admins can change the voters during a long conversion. */
static uint32_t voters_on_disks(const struct survey *s)
{
    uint32_t count = 0;
    for (const struct cluster_node *n = s->nodes->rows; n < s->nodes->rows + s->nodes->count; n++)
        if (n->voter && n->durable)
            count++;
    return count;
}

/* A disk may stay spare, because another one can have taken its place meanwhile. */
static int await_return_of_store(const struct conversion *c, const struct disk *d)
{
    if (await_store(c, d, FS_STORE_UP))
        return 0;
    if (!has_store(d, FS_STORE_SPARE))
        return fail("node %u: disk%u is encrypted, but has not rejoined /data; see `fs status`", d->node, d->index);
    printf("node %u: disk%u is now a spare disk of /data\n", d->node, d->index);
    return 0;
}

static int convert_disk(struct conversion *c, struct disk *d)
{
    struct rollout *r = &c->rollout;
    const bool has_log = d->row.states[DISK_ROLE_LOG] != PARTITION_NONE;
    ASSERT(!c->is_dry && r->self != 0 && d->row.is_selected);
    if (d->node == r->self && getenv("SHOAL_JOB"))
        return fail("node %u runs this job, and would wait for it; run `nodes encrypt %u` elsewhere", d->node, d->node);
    if (has_log && d->node == r->self && c->renews)
        return fail(
            "node %u runs this command, and must reboot for disk%u; run `nodes encrypt --renew %u` on another node",
            d->node, d->index, d->node);
    if (!has_log && r->voters < VOTERS_MIN)
        return fail(
            "node %u cannot be drained with fewer than 3 voters; add nodes, or restore a backup into a new cluster",
            d->node);
    if (has_log && voters_on_disks(&r->survey) < VOTERS_MIN)
        return fail("node %u: disk%u holds its log, and with fewer than 3 voters on disks the cluster needs that; add "
                    "nodes, or restore a backup into a new cluster",
                    d->node, d->index);
    if (ask_node(d, true, false) || rollout_await_redundancy(r, d->node))
        return 1;
    const struct cluster_version *before = control_versions_find(&r->survey.versions, d->node);
    if (!before)
        return fail("node %u: cannot read its role", d->node);
    const uint32_t role = before->role;
    if (empty_disk(c, d, role))
        return 1;
    if (!has_log && ask_node(d, false, false))
        return 1;
    if (has_log && reboot_and_convert(c, d, role))
        return 1;
    if (has_log && d->node == r->self)
        return 0;
    if (rollout_restore_role(d->node, role) || await_encryption(c, d))
        return 1;
    if (d->was_in_roster && role != CLUSTER_MEMBERS_DRAIN && await_return_of_store(c, d))
        return 1;
    return rollout_await_redundancy(r, d->node);
}

/* ---- all disks ---- */

static int handle_disk(struct conversion *c, uint32_t node, uint32_t index, const struct disk_encryption *row)
{
    const enum partition_state state = control_encryption_state(row);
    struct disk d = {.node = node, .index = index, .row = *row};
    if (row->serial[0])
        snprintf(d.name, sizeof d.name, "%s", row->serial);
    else
        snprintf(d.name, sizeof d.name, "disk%u", index);
    const bool is_unreadable = row->faults & DISK_FAULT_UNREADABLE;
    if (is_unreadable || (!row->is_selected && control_encryption_is_exposed(row))) {
        c->left++;
        fail("node %u: disk%u %s", node, index,
             is_unreadable ? "cannot be read, and may be in the clear"
                           : "is in the clear, but the node does not use it");
        return 0;
    }
    if (c->renews && row->is_selected && (state == PARTITION_LOCKED || state == PARTITION_DAMAGED)) {
        c->left++;
        fail("node %u: disk%u is %s, and keeps its keys", node, index, control_encryption_text(state));
        return 0;
    }
    if (!row->is_selected || (!control_encryption_is_exposed(row) && !(c->renews && state == PARTITION_ENCRYPTED)))
        return 0;
    c->found++;
    printf("node %u: disk%u%s%s is %s\n", node, index, row->serial[0] ? ", " : "", row->serial,
           state == PARTITION_CLEAR ? "in the clear" : control_encryption_text(state));
    if (c->is_dry)
        return 0;
    if (state == PARTITION_WIPING)
        return await_encryption(c, &d);
    return convert_disk(c, &d);
}

static int handle_node(struct conversion *c, uint32_t node)
{
    static struct control_encryption all;
    if (read_disks(c, node, &all))
        return 1;
    if (all.count && !all.disks[0].is_wanted && !c->is_dry)
        printf("node %u: lacks `encrypt = on` in shoal.conf, so a new disk there would be in the clear\n", node);
    for (uint32_t with_log = 0; with_log <= 1; with_log++)
        for (uint32_t i = 0; i < all.count; i++)
            if ((all.disks[i].states[DISK_ROLE_LOG] != PARTITION_NONE) == with_log &&
                handle_disk(c, node, i, &all.disks[i]))
                return 1;
    return 0;
}

static int select_nodes(struct conversion *c)
{
    struct rollout *r = &c->rollout;
    const struct survey *s = &r->survey;
    const bool takes_all = node_set_is_empty(&r->pending);
    survey_take(&r->survey);
    EACH_NODE_OF (node, &r->pending)
        if (!survey_is_member(s, node))
            return fail("node %u is not a member; `nodes` lists them", node);
    for (const struct cluster_node *n = s->nodes->rows; n < s->nodes->rows + s->nodes->count; n++) {
        r->voters += n->voter;
        if (takes_all && survey_is_member(s, n->node))
            node_set_add(&r->pending, n->node);
    }
    if (node_set_is_empty(&r->pending))
        return fail("cannot read the list of nodes; see `status`");
    if (s->versions.level < LEVEL_ENCRYPTION)
        return fail("this needs a cluster at format level %u; see `upgrade status`", LEVEL_ENCRYPTION);
    return 0;
}

/* Of many nodes some are always down, so those are left for another run. */
static int handle_nodes(struct conversion *c)
{
    struct rollout *r = &c->rollout;
    char list[SCHED_NODE_RANGES_BYTES];
    const bool includes_self = node_set_has(&r->pending, r->self);
    node_set_remove(&r->pending, r->self);
    EACH_NODE_OF (node, &r->pending) {
        if (!survey_is_ready(&r->survey, node))
            node_set_add(&r->skipped, node);
        else if (handle_node(c, node))
            return 1;
    }
    sched_node_ranges_write(&r->skipped, list);
    if (list[0])
        fail("some nodes are not ready; when they are, run `nodes encrypt %s`", list);
    if ((includes_self && handle_node(c, r->self)) || list[0] || c->left)
        return 1;
    if (!c->found)
        puts("No disk is in the clear.");
    return 0;
}

int encrypt_run(int argc, char **argv)
{
    struct conversion c = {.rollout.wait_s = ROLLOUT_WAIT_S};
    const struct cli_option nodes_encrypt_options[] = {
        CLI_FLAG("dry-run", 0, &c.is_dry),
        CLI_FLAG("renew", 0, &c.renews),
        CLI_NUMBER("wait", 0, &c.rollout.wait_s, 1, S_PER_DAY),
        CLI_END,
    };
    if (!parse_words(argv + 2, nodes_encrypt_options, 0, 0, CLI_ANY))
        return usage_of("nodes encrypt [--dry-run] [--renew] [--wait SECONDS] [NODE...]");
    if (!cluster_handle())
        return 1;
    for (char **word = parsed.operands; *word; word++)
        if (control_node_set_parse(control(), *word, &c.rollout.pending))
            return fail("%s", control()->error);
    if (select_nodes(&c) || (!c.is_dry && rollout_begin(&c.rollout)))
        return 1;
    if (!c.is_dry)
        control_event_report_command(0, argc, argv);
    const int status = handle_nodes(&c);
    if (status)
        rollout_tell_drained();
    return status;
}
