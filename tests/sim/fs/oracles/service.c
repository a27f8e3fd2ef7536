/* "A call fails only if its node cannot reach a majority", and the sentences about how long things take.
 *
 * A node is *in trouble* while it is off, paused, cut off from Raft or without a lease, or while more than one node
 * cannot serve it. A node serves another if it runs, has good disks, can store its marks in Raft, and their link loses
 * nothing. A node is *slowed* while it is in trouble, or could reach a majority only over a slow link. Its calls may
 * then take long. These oracles count and report what they find. With --strict, it fails the seed. */
#include "oracles.h"
#include "quorum/lease.h"
#include "store/store.h"

#define LONGEST_WAIT    (15 * SECOND) /* "several seconds" */
#define LONGEST_FAILURE (30 * SECOND)
#define LATEST_COMMIT   (5 * SECOND) /* "about a second" */

enum finding { NEEDLESS_FAILURE, LONG_WAIT, LATE_FAILURE, LATE_COMMIT, FINDINGS };

static const char *const sentences[FINDINGS] = {
    "a call fails only if its node cannot reach a majority", "a write can wait for several seconds",
    "a call gives EIO after 20 to 30 seconds", "other writes are committed after about a second"};
static uint32_t counts[FINDINGS];
static uint64_t troubled_at[MACHINES_MAX + 1], slowed_at[MACHINES_MAX + 1], paused_at[MACHINES_MAX + 1];

static void note(enum finding finding, const struct fs *fs, uint64_t taken)
{
    if (world.is_strict)
        violated(sentences[finding], "on node %u after %llu ms", fs->node, taken / MILLISECOND);
    if (world.trace)
        printf("%9.3f node %u: not so: %s\n", (double)true_now() / SECOND, fs->node, sentences[finding]);
    counts[finding]++;
}

static bool is_running(uint32_t node)
{
    return on(node) && world.nodes[node].resumes_at < true_now();
}

static bool has_good_disks(uint32_t node)
{
    for (uint32_t drive = 0; drive <= world.nodes[node].more_count; drive++) {
        const struct disk *disk = disk_in(node, drive);
        if (disk->broken || disk->stalled || disk->error_percent || disk->failing_reads || disk->bad_blocks.bytes)
            return false;
    }
    EACH_DRIVE(drive, on(node))
    {
        if (drive->replica.store && drive->replica.store->state.doubt_count) /* it does not vote */
            return false;
    }
    return true;
}

static bool is_good(struct sim_link link, bool must_be_fast)
{
    return !link.is_cut && !link.loss_percent && !world.loss_percent && !(must_be_fast && link.delay);
}

static bool serves(uint32_t other, uint32_t node, bool must_be_fast)
{
    const bool is_linked = is_good(world.links[node][other], must_be_fast) &&
                           is_good(world.links[other][node], must_be_fast) &&
                           world.nodes[node].isolated == world.nodes[other].isolated;
    return is_linked && is_running(other) && has_good_disks(other) && !world.nodes[other].lacks_raft;
}

static bool lacks_majority(uint32_t node, bool must_be_fast)
{
    const struct node *n = &world.nodes[node];
    uint32_t missing = 0;
    if (!is_running(node) || n->isolated || n->lacks_raft || !is_granted(n->fs->lease->grant.fence))
        return true;
    for (uint32_t other = 1; other <= world.count; other++)
        if (!serves(other, node, must_be_fast))
            missing++;
    return missing > (world.count >= 3 ? 1u : 0u) || world.delay_of || world.lost_object || world.may_lose_data;
}

static void watch_nodes(void)
{
    for (uint32_t node = 1; node <= world.count && world.count <= MACHINES_MAX; node++) {
        if (lacks_majority(node, false))
            troubled_at[node] = true_now();
        if (lacks_majority(node, true))
            slowed_at[node] = true_now();
        if (!is_running(node))
            paused_at[node] = true_now();
    }
}

static bool has_late_commit(const struct fs *fs, uint64_t calm_time)
{
    EACH_OPEN_FILE (file, fs)
        if (file->commit_at && calm_time > 2 * LATEST_COMMIT &&
            host_clocks((struct fs *)fs).monotonic > file->commit_at + LATEST_COMMIT)
            return true;
    return false;
}

void service_note_call(struct observed_call call, uint64_t since_at, err_t err, bool may_wait)
{
    const uint32_t node = machine_of(call.fs->node);
    const uint64_t taken = true_now() - call.begun_at;
    if (world.count > MACHINES_MAX)
        return;
    if (err == E_IO || taken > LONGEST_WAIT)
        watch_nodes();
    if (err == E_IO && troubled_at[node] < since_at)
        note(NEEDLESS_FAILURE, call.fs, taken);
    if (err == E_IO && taken > LONGEST_FAILURE && paused_at[node] < call.begun_at && !may_wait)
        note(LATE_FAILURE, call.fs, taken);
    if (!err && taken > LONGEST_WAIT && slowed_at[node] < call.begun_at && !may_wait)
        note(LONG_WAIT, call.fs, taken);
    if (!counts[LATE_COMMIT] && has_late_commit(call.fs, true_now() - slowed_at[node]))
        note(LATE_COMMIT, call.fs, taken);
}

void oracles_begin(void)
{
    world.on_tick = watch_nodes;
}

void oracles_report(uint64_t seed)
{
    for (enum finding finding = 0; finding < FINDINGS; finding++)
        if (counts[finding])
            printf("seed %lu: reported: %u times not so: %s\n", seed, counts[finding], sentences[finding]);
}
