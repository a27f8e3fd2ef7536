/* "A call fails only if its node cannot reach a majority", and the sentences about how long things take.
 *
 * A node *serves* another if it runs, its stores vote, and their link is not cut. A store does not vote while it is not
 * mounted or doubts a register, since it may have forgotten its votes.
 * A node is *in trouble* while it is off, paused, cut off from Raft or without a lease, or while more than one node
 * with a store does not serve it. So are all nodes while their connections break at random. A node is *slowed* while
 * it is in trouble, or needs a slow or lossy link for a majority, as all do while any message may be late. Its calls
 * may then take long, but must not fail.
 * Only a writer that needs a lossy link is also in trouble when it fails its probes, since it has then reached no
 * majority for SILENCE. A roster of fewer than three nodes can spare none. */
#include "../../wrap.h"
#include "files/accounts/usage.h"
#include "oracles.h"
#include "quorum/lease.h"
#include "quorum/probes.h"
#include "quorum/read_leases.h"
#include "store/store.h"

#define LONGEST_WAIT    (15 * NS_PER_S) /* "several seconds", for one fault */
#define LONGEST_FAILURE (30 * NS_PER_S)
#define LATEST_COMMIT   (5 * NS_PER_S) /* "about a second" */
#define LAGGARD_WAIT    (8 * NS_PER_S) /* the same beside a node that lags or is lost */

struct service {
    uint64_t troubled_at, slowed_at;
    uint64_t hopeful_at; /* when its calls may last have got further, or could not fail */
    uint64_t lease;      /* its fence at the last look */
    uint32_t missing;    /* the nodes that did not serve it then */
    uint64_t needed_lossy_link_at;
};

PROBE(probes_await);
PROBE(register_read);
PROBE(leases_take);
PROBE(fanout_wait_quorum);

static struct service services[CLUSTER_NODES_MAX + 1];
static uint64_t impaired_at;        /* when any node was last lost, or had a bad link */
static uint64_t doubly_impaired_at; /* when any node last missed one voter, and needed a slow one in its place */

static bool is_running(uint32_t node)
{
    return on(node) && world.nodes[node].resumes_at < true_now();
}

static bool works(uint32_t node)
{
    const struct node *n = &world.nodes[node];
    if (!is_running(node) || n->isolated)
        return false;
    for (uint32_t drive = 0; drive <= n->more_count; drive++) {
        const struct disk *disk = disk_in(node, drive);
        if (disk->broken || disk->stalled || disk->error_percent || disk->failing_reads || disk->bad_blocks.bytes)
            return false;
    }
    return true;
}

static bool is_voting(const struct member *member)
{
    const struct fs *fs = on(machine_of(member->node));
    for (uint32_t drive = 0; fs && drive < fs->drive_count; drive++) {
        const struct store *s = fs->drives[drive].replica.store;
        if (s && s->format && s->id == member->store)
            return !doubt_overlaps(s, (struct doubt){TABLE_REGISTERS, 1, UINT64_MAX});
    }
    return member->abandoned;
}

static void add_silent_members(const struct members *members, struct node_set *machines)
{
    for (uint32_t i = 0; i < members->count; i++)
        if (!is_voting(&members->at[i]))
            node_set_add(machines, machine_of(members->at[i].node));
}

/* `voters` are the machines with a store that votes. `absent` counts the other machines with a store. */
static void watch_node(uint32_t node, const struct node_set *voters, uint32_t absent, uint32_t spare)
{
    const struct node *n = &world.nodes[node];
    struct service *s = &services[node];
    const uint64_t lease = n->fs ? n->fs->lease->grant.fence : 0;
    uint32_t missing = absent, slow = 0, lossy = 0;
    EACH_NODE_OF (other, &n->bad_links) {
        if (!node_set_has(voters, other))
            continue;
        const struct sim_link out = link_between(node, other), in = link_between(other, node);
        if (out.is_cut || in.is_cut) {
            missing++;
            continue;
        }
        slow++;
        if (out.loss_percent || in.loss_percent)
            lossy++;
    }
    if (missing + lossy > spare)
        s->needed_lossy_link_at = true_now();
    const bool is_member = is_running(node) && !n->isolated && !n->lacks_raft && lease == s->lease && is_granted(lease);
    if (!is_member || missing > spare || world.loss_percent || world.delay_of || world.lost_object ||
        world.may_lose_data)
        s->troubled_at = s->slowed_at = true_now();
    if (missing + slow > spare || world.delay_percent)
        s->slowed_at = true_now();
    if (is_member && missing && slow)
        doubly_impaired_at = true_now();
    if (!is_member || missing || slow)
        impaired_at = true_now();
    if (!is_running(node) || missing < s->missing || (is_member && missing <= spare) ||
        (s->missing <= spare && missing > spare) || world.loss_percent)
        s->hopeful_at = true_now();
    s->lease = lease;
    s->missing = missing;
}

/* Until the roster exists, every node is awaited. */
static void watch_nodes(void)
{
    struct node_set hosts = {0}, silent = {0}, voters = {0};
    const struct roster *roster = NULL;
    uint32_t absent = 0, fewest_stores = world.count;
    for (uint32_t node = 1; node <= world.count; node++)
        if (on(node) && on(node)->roster && (!roster || on(node)->roster->epoch > roster->epoch))
            roster = on(node)->roster;
    if (roster) {
        hosts = roster_hosts(roster);
        add_silent_members(&roster->current, &silent);
        fewest_stores = smaller(fewest_stores, roster->current.count);
        if (roster_changing(roster)) {
            add_silent_members(&roster->target, &silent);
            fewest_stores = smaller(fewest_stores, roster->target.count);
        }
    }
    for (uint32_t node = 1; node <= world.count; node++) {
        if (roster && !node_set_has(&hosts, number_of(node)))
            continue;
        if (works(node) && !node_set_has(&silent, node))
            node_set_add(&voters, node);
        else
            absent++;
    }
    for (uint32_t node = 1; node <= world.count; node++)
        watch_node(node, &voters, absent, fewest_stores >= 3 ? 1 : 0);
}

enum verdict probe_probes_await(struct fs *fs, struct call *call, uint64_t id)
{
    const enum verdict verdict = real_probes_await(fs, call, id);
    struct service *s = &services[machine_of(call->node)];
    if (verdict == SERVER_LOST && s->needed_lossy_link_at && true_now() < s->needed_lossy_link_at + PROBE_INTERVAL)
        s->troubled_at = true_now();
    return verdict;
}

/* A majority has answered the call, even if the next register that it needs has none. */
err_t probe_register_read(struct fs *fs, uint64_t id, struct value **value)
{
    TRY(real_register_read(fs, id, value));
    *task_answered_at() = true_now();
    return E_OK;
}

/* A majority that promises has answered the call, even if a rival then outbids it. */
err_t probe_fanout_wait_quorum(struct fanout *f)
{
    TRY(real_fanout_wait_quorum(f));
    if (f->header.op == RPC_PREPARE)
        *task_answered_at() = true_now();
    return E_OK;
}

void probe_leases_take(const struct fanout *f, uint32_t replicas, struct lease_moment asked, struct value *value)
{
    *task_answered_at() = true_now();
    real_leases_take(f, replicas, asked, value);
}

static bool has_late_commit(const struct fs *fs, uint64_t calm_time)
{
    const uint64_t limit = true_now() > impaired_at + LAGGARD_WAIT ? LATEST_COMMIT : LAGGARD_WAIT;
    EACH_OPEN_FILE (file, fs)
        if (file->commit_at && calm_time > 2 * LATEST_COMMIT &&
            host_clocks((struct fs *)fs).monotonic > file->commit_at + limit)
            return true;
    return false;
}

static void expect_that(bool holds, const char *sentence, struct observed_call call)
{
    if (!holds)
        violated(sentence, "on node %u after %llu ms", call.fs->node, (true_now() - call.begun_at) / NS_PER_MS);
}

/* A write under a quota may wait for the stores' first count (docs/operations/quotas.md). */
void service_note_call(struct observed_call call, uint64_t since_at, err_t err)
{
    const struct service *s = &services[machine_of(call.fs->node)];
    const uint64_t now = true_now(), begun_at = larger(call.begun_at, call.fs->accounts->waits_until);
    if (err == E_IO || now > begun_at + LONGEST_WAIT)
        watch_nodes();
    if (err == E_IO) {
        expect_that(s->troubled_at >= since_at, "a call fails only if its node cannot reach a majority", call);
        const uint64_t hopeful_at = larger(s->hopeful_at, *task_answered_at());
        expect_that(now <= larger(begun_at, hopeful_at) + LONGEST_FAILURE, "a call gives EIO after 20 to 30 seconds",
                    call);
    }
    const uint64_t faults = doubly_impaired_at < call.begun_at ? 1 : 2;
    if (!err && s->slowed_at < call.begun_at)
        expect_that(now <= begun_at + faults * LONGEST_WAIT, "a write can wait for several seconds", call);
    expect_that(!has_late_commit(call.fs, now - s->slowed_at), "other writes are committed after about a second", call);
}

void oracles_begin(void)
{
    world.on_tick = watch_nodes;
}
