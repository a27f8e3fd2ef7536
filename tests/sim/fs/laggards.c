/* One node becomes slow, lossy, paused or cut off, or its disk stalls, while it has every role for a file and its
 * directory. No call of a healthy node fails, or waits for longer than the lease and three seconds. */
#include "sim.h"

#define LEASE        (5 * NS_PER_S) /* the default */
#define LONGEST_WAIT (LEASE + 3 * NS_PER_S)
#define FAULT_TIME   (40 * NS_PER_S)

enum fault { SLOW, LOSSY, STALLED, PAUSED, CUT_OFF, FAULTS };

static uint32_t laggard, running, laggard_calls;
static enum fault fault;
static uint64_t began_at[MACHINES_MAX + 1], longest;
static bool is_lagging, is_ending;

static void end_call(struct fs *fs, err_t err, const char *call)
{
    const uint32_t node = machine_of(fs->node);
    const uint64_t taken = true_now() - began_at[node];
    if (node != laggard && (err || taken > LONGEST_WAIT))
        fail("%s gives error %u on node %u after %llu ms, beside fault %u of node %u", call, err, fs->node,
             taken / NS_PER_MS, fault, number_of(laggard));
    if (taken > LEASE)
        host_log(fs, "%s took %llu ms beside node %u", call, taken / NS_PER_MS, number_of(laggard));
    if (node != laggard)
        longest = larger(longest, taken);
    else if (!err && is_lagging)
        laggard_calls++;
    pause_for(below(NS_PER_S / 5));
    began_at[node] = true_now();
}

static void program_task(struct fs *fs)
{
    struct opener o;
    struct name name;
    OK(opener_open(fs, "file", OPEN_WRITE, 0, NO_FENCE, &o));
    snprintf(name.text, sizeof name.text, "name%u", fs->node);
    began_at[machine_of(fs->node)] = true_now();
    while (!is_ending) {
        end_call(fs, opener_write(&o, 0, pattern(fs->node, 100), NO_ORIGIN), "write");
        if (below(2))
            end_call(fs, opener_sync(&o), "fsync");
        end_call(fs, path_link(fs, "file", name.text), "link");
        end_call(fs, path_remove(fs, name.text, false), "unlink");
    }
    end_call(fs, opener_close(&o), "close");
    running--;
}

static void spoil_links(struct sim_link link)
{
    for (uint32_t other = 1; other <= world.count; other++)
        if (other != laggard) {
            set_link(laggard, other, link);
            set_link(other, laggard, link);
        }
}

static void run_fault(void)
{
    struct node *node = &world.nodes[laggard];
    if (fault == SLOW)
        spoil_links((struct sim_link){.delay = 200 * NS_PER_MS});
    else if (fault == LOSSY)
        spoil_links((struct sim_link){.loss_percent = 30});
    else if (fault == CUT_OFF)
        spoil_links((struct sim_link){.is_cut = true, .is_quiet = true});
    else if (fault == PAUSED)
        pause_node(laggard, FAULT_TIME);
    node->disk.stalled = fault == STALLED;
    node->lacks_raft = fault >= STALLED;
    pause_for(LEASE);
    if (node->lacks_raft)
        revoke_grants_of(laggard);
    pause_for(FAULT_TIME - LEASE);
}

void scenario_laggards(void)
{
    fault = (enum fault)below(FAULTS);
    world.stops_clocks = true;
    start_cluster(draw_count(3, 5), 16 << 20, false);
    laggard = draw_victim();
    OK(write_file(on(laggard), "file", 0, NO_BYTES));
    await_health(on(1));
    for (uint32_t node = 1; node <= world.count; node++) {
        if (!runs_programs(node) && node != laggard)
            continue;
        running++;
        spawn(on(node), program_task);
    }
    pause_for(NS_PER_S + below(2 * NS_PER_S));
    is_lagging = true;
    run_fault();
    is_lagging = false;
    is_ending = true;
    spoil_links((struct sim_link){0});
    world.nodes[laggard].disk.stalled = world.nodes[laggard].lacks_raft = false;
    while (running)
        pause_for(NS_PER_S);
    host_log(on(1), "beside fault %u, the longest call took %llu ms, and the laggard made %u", fault,
             longest / NS_PER_MS, laggard_calls);
}
