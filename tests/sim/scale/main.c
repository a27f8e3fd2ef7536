/* scale [--measure] [--trace] [--diskless] [--limited] [--seed N] NODES PHASE...
 *
 * Forms a cluster, and takes it through the phases. Each phase checks what must hold, and prints its figures as lines
 * of `figure NAME VALUE`. Without --measure the seed decides everything. With --diskless every third learner has no
 * disk. With --limited the nodes have a format level with no number above NODES_MAX; that run takes no phases. */
#include "scale.h"

#define LOOK_NS               (20 * MS)
#define PATIENCE_NS           (120 * SECOND)
#define SPREAD_NS             SECOND /* between the first machine's start and the last one's */
#define REBOOT_NS             (30 * SECOND)
#define RETURN_NS             (20 * SECOND)
#define REKEYING_NS           (120 * SECOND)
#define LEADERLESS_FRAMES_MAX 100 /* a second, at any size */

static struct {
    uint64_t at_ns, term;
} began;

static struct machine *leader(void)
{
    struct machine *found = NULL;
    EACH_MACHINE (m) {
        const struct raft *r = m->node && m->node->raft_running ? m->node->raft : NULL;
        if (r && r->role == RAFT_LEADER && (!found || r->term > found->node->raft->term))
            found = m;
    }
    return found;
}

static double seconds_passed(void)
{
    return (double)(world.now_ns - began.at_ns) / SECOND;
}

static void figure(const char *name, double value)
{
    printf("figure %s %.6g\n", name, value);
    fflush(stdout);
}

static void begin(void)
{
    EACH_MACHINE (m)
        m->costs = (struct costs){0};
    world.puts_done = world.puts_ns = 0;
    began.at_ns = world.now_ns;
    began.term = leader() ? leader()->node->raft->term : 0;
}

/* ---- waiting ---- */

/* For one machine after the other, until a pass has waited for none. */
static void await_each(bool (*holds)(const struct machine *), const char *what)
{
    const uint64_t limit_ns = world.now_ns + PATIENCE_NS;
    uint64_t pass_ns;
    do {
        pass_ns = world.now_ns;
        EACH_MACHINE (m) {
            for (; !holds(m); run_for(LOOK_NS))
                MUST(world.now_ns < limit_ns, "node %u is not %s", m->number, what);
        }
    } while (pass_ns != world.now_ns);
}

static bool is_linked_to_all(const struct machine *m)
{
    for (uint32_t number = world.count; m->node && number; number--) {
        if (number != m->number && !node_other_by_number(m->node, number))
            return false;
    }
    return m->node != NULL;
}

static bool is_whole(const struct machine *m)
{
    return machine_is_member(m) && node_number(m->node) == m->number;
}

/* Until every node has its lease, and can call every other one. */
static void await_cluster(void)
{
    await_each(is_whole, "a member");
    await_each(is_linked_to_all, "linked to all others");
    await_each(is_whole, "a member");
}

static uint64_t count_lapses(void)
{
    uint64_t lapses = 0;
    EACH_MACHINE (m)
        lapses += m->costs.lapses;
    return lapses;
}

static void check_undisturbed(void)
{
    MUST(leader() && leader()->node->raft->term == began.term, "the leader has changed");
    MUST(!count_lapses(), "%lu leases have lapsed", count_lapses());
}

static double leader_percent(void)
{
    return 100.0 * (double)leader()->costs.busy_ns / (double)(world.now_ns - began.at_ns);
}

static struct machine *some_learner(void)
{
    return &world.machines[VOTERS + 1 + rng() % (world.count - VOTERS)];
}

/* ---- phases ---- */

static void start_all(const char *name)
{
    begin();
    EACH_MACHINE (m)
        event_add(world.now_ns + rng() % SPREAD_NS, EVENT_BOOT, m, NULL);
    await_cluster();
    figure(name, seconds_passed());
    world.is_formed = true;
    run_for(3 * SECOND);
}

static bool has_number_or_knows_why_not(const struct machine *m)
{
    struct cluster_status status = {0};
    if (m->node)
        node_status(m->node, &status);
    return status.state == CLUSTER_MEMBER || status.reason == CLUSTER_REASON_NO_NUMBER;
}

/* They all ask for the last numbers at the same time, and slow disks keep their entries undecided side by side. */
static void start_too_many(void)
{
    world.disk_delay_ns = 100 * MS;
    EACH_MACHINE (m)
        event_add(m->number < NODES_MAX - 1 ? 0 : 10 * SECOND, EVENT_BOOT, m, NULL);
    await_each(has_number_or_knows_why_not, "a member, and does not say why");
    run_for(3 * SECOND);
    const struct node_set *known = &tables_node_sets(leader()->node->tables)->known;
    MUST(node_set_count(known) == NODES_MAX && node_set_fits_mask(known), "%u numbers are in use",
         node_set_count(known));
}

static void stay_idle(uint64_t ns)
{
    uint64_t frames = 0, memory_bytes = 0;
    begin();
    run_for(ns);
    check_undisturbed();
    EACH_MACHINE (m)
        MUST(!m->costs.ended_links, "%lu links of node %u have ended", m->costs.ended_links, m->number);
    for (uint32_t number = VOTERS + 1; number <= world.count; number++) {
        frames += world.machines[number].costs.frames;
        memory_bytes = larger(memory_bytes, world.machines[number].memory_bytes);
    }
    figure("idle_leader_percent", leader_percent());
    figure("idle_longest_round_ms", (double)leader()->costs.longest_round_ns / MS);
    figure("idle_learner_frames", (double)frames / (world.count - VOTERS) / seconds_passed());
    figure("learner_mib", (double)memory_bytes / (1 << 20));
}

static void idle(void)
{
    stay_idle(5 * SECOND);
}

/* Every link replaces its keys once. */
static void long_idle(void)
{
    stay_idle(REKEYING_NS);
}

static void put_at(uint32_t rate, uint32_t count)
{
    char name[64];
    begin();
    for (uint32_t i = 0; i < count; i++) {
        struct machine *m = some_learner();
        m->puts_due++;
        machine_wake(m, world.now_ns);
        run_for(SECOND / rate / 2 + rng() % (SECOND / rate));
    }
    snprintf(name, sizeof(name), "puts_%u_leader_percent", rate);
    figure(name, leader_percent());
    for (; world.puts_done < count; run_for(LOOK_NS))
        MUST(world.now_ns - began.at_ns < PATIENCE_NS, "only %lu of %u puts are done", world.puts_done, count);
    snprintf(name, sizeof(name), "puts_%u_ms", rate);
    figure(name, (double)world.puts_ns / MS / count);
    check_undisturbed();
}

static void puts_200(void)
{
    put_at(200, 1000);
}

static void puts_2000(void)
{
    put_at(2000, 6000);
}

/* Large puts as fast as the cluster takes them, from the leader and from a learner. Nobody else may suffer. */
static void flood(void)
{
    struct machine *const writers[] = {leader(), some_learner()};
    writers[0]->floods = writers[1]->floods = true;
    machine_wake(writers[1], world.now_ns);
    world.flood_puts = 0;
    put_at(10, 80);
    figure("flood_puts_a_second", (double)world.flood_puts / seconds_passed());
    MUST(world.puts_ns / world.puts_done < SECOND / 2, "a small put takes %llu ms",
         world.puts_ns / world.puts_done / MS);
    writers[0]->floods = writers[1]->floods = false;
    run_for(2 * SECOND);
    check_undisturbed();
}

static void restart(struct machine *m)
{
    const uint64_t boot_ns = world.now_ns;
    event_add(boot_ns, EVENT_BOOT, m, NULL);
    run_for(LOOK_NS);
    await_cluster();
    figure("reboot_s", (double)(world.now_ns - boot_ns) / SECOND);
    MUST(world.now_ns - boot_ns < REBOOT_NS, "node %u is slow to return", m->number);
}

/* The worst moment is just after a renewal. Its locks go with the entry that ends its lease. */
static void dead_node(void)
{
    struct machine *m = some_learner();
    struct node *const leading = leader()->node;
    for (const uint64_t last = tables_node(leading->tables, m->number)->renewal;
         tables_node(leading->tables, m->number)->renewal == last;)
        run_for(MS);
    machine_cut_power(m);
    for (begin(); tables_node(leading->tables, m->number)->live; run_for(LOOK_NS))
        MUST(world.now_ns - began.at_ns < TABLES_LEASE_NS + SECOND, "node %u keeps its lease", m->number);
    figure("dead_node_s", seconds_passed());
    restart(m);
    check_undisturbed();
}

/* The others end their links with its lease, while it keeps its own. */
static void cut_off(void)
{
    struct machine *m = some_learner();
    m->is_cut_off = true;
    run_for(TABLES_LEASE_NS + 2 * SECOND);
    m->is_cut_off = false;
    begin();
    await_cluster();
    figure("return_s", seconds_passed());
    MUST(world.now_ns - began.at_ns < RETURN_NS, "node %u is slow to return", m->number);
}

static void lost_leader(void)
{
    struct machine *m = leader();
    begin();
    machine_cut_power(m);
    for (; !leader(); run_for(LOOK_NS))
        MUST(world.now_ns - began.at_ns < PATIENCE_NS, "nobody is elected");
    figure("election_s", seconds_passed());
    run_for(2 * TABLES_LEASE_NS);
    figure("lost_leader_lapses", (double)count_lapses());
    EACH_MACHINE (other)
        MUST(other == m || machine_is_member(other), "node %u has no lease from the new leader", other->number);
    restart(m);
}

/* A learner's traffic is then mostly with the voters that are left. */
static void lost_quorum(void)
{
    const uint32_t lost = VOTERS / 2 + 1;
    const struct machine *learner = some_learner();
    for (uint32_t number = 1; number <= lost; number++)
        machine_cut_power(&world.machines[number]);
    run_for(2 * TABLES_LEASE_NS);
    begin();
    run_for(5 * SECOND);
    const double frames = (double)learner->costs.frames / seconds_passed();
    figure("no_quorum_learner_frames", frames);
    MUST(frames < LEADERLESS_FRAMES_MAX, "a learner handles %.0f frames a second", frames);
    for (uint32_t number = 1; number <= lost; number++)
        event_add(world.now_ns, EVENT_BOOT, &world.machines[number], NULL);
    begin();
    run_for(LOOK_NS);
    await_cluster();
    figure("quorum_return_s", seconds_passed());
}

static void lost_frames(void)
{
    world.loss = 20000;
    put_at(100, 1000);
    world.loss = 0;
    await_cluster();
}

static uint64_t new_key_id;

static bool has_only_new_key(const struct machine *m)
{
    return m->node->keys.count == 1 && m->node->keys.held[0].id == new_key_id;
}

/* Then each link has a few seconds to prove the new key, or it ends. */
static void rotate_key(void)
{
    struct machine *m = some_learner();
    world.boot_key[0] = rng(); /* the operator also replaces it in the boot source */
    struct link_statistics before, after;
    link_statistics(m->node->link, &before);
    begin();
    MUST(!node_keys_offer(m->node, (const uint8_t *)world.boot_key, &new_key_id), "the new key is refused");
    struct tables_op op = {.kind = TABLES_CLUSTER_KEY,
                           .cluster_key = {TABLES_KEY_BEGIN, new_key_id, node_keys_now(m->node), 0}};
    MUST(!node_propose(m->node, world.now_ns, &op), "the rotation is refused");
    machine_wake(m, world.now_ns);
    await_each(has_only_new_key, "rid of the old key");
    figure("rotation_s", seconds_passed());
    run_for(10 * SECOND);
    link_statistics(m->node->link, &after);
    MUST(after.sessions == before.sessions, "%lu links of one node have ended", after.sessions - before.sessions);
    check_undisturbed();
}

static void power_cut(void)
{
    const uint64_t applied = tables_applied_index(leader()->node->tables);
    EACH_MACHINE (m)
        machine_cut_power(m);
    start_all("power_cut_s");
    MUST(tables_applied_index(leader()->node->tables) > applied, "entries are lost");
}

static const struct phase {
    const char *name;
    void (*run)(void);
} phases[] = {{"idle", idle},
              {"long-idle", long_idle},
              {"puts-200", puts_200},
              {"puts-2000", puts_2000},
              {"dead-node", dead_node},
              {"lost-leader", lost_leader},
              {"lost-quorum", lost_quorum},
              {"lost-frames", lost_frames},
              {"rotate-key", rotate_key},
              {"power-cut", power_cut},
              {"flood", flood},
              {"cut-off", cut_off}};

static const struct phase *phase_named(const char *name)
{
    for (size_t i = 0; i < sizeof(phases) / sizeof(phases[0]); i++) {
        if (strcmp(phases[i].name, name) == 0)
            return &phases[i];
    }
    fail("there is no phase `%s`", name);
}

int main(int argc, char **argv)
{
    bool has_diskless = false;
    int at = 1;
    for (; at + 1 < argc && argv[at][0] == '-'; at++) {
        if (strcmp(argv[at], "--measure") == 0)
            world.measures = true;
        else if (strcmp(argv[at], "--trace") == 0)
            world.traces = true;
        else if (strcmp(argv[at], "--diskless") == 0)
            has_diskless = true;
        else if (strcmp(argv[at], "--limited") == 0)
            world.is_limited = true;
        else if (strcmp(argv[at], "--seed") == 0)
            world.random = strtoull(argv[++at], NULL, 10);
        else
            fail("there is no option `%s`", argv[at]);
    }
    world.count = at < argc ? (uint32_t)strtoul(argv[at++], NULL, 10) : 0;
    MUST(world.count > VOTERS && world.count <= CLUSTER_NODES_MAX, "give a number of nodes from %u to %u", VOTERS + 1,
         CLUSTER_NODES_MAX);
    world.machines = calloc(world.count + 1, sizeof(*world.machines));
    EACH_MACHINE (m) {
        m->number = (uint32_t)(m - world.machines);
        m->has_disk = !has_diskless || m->number <= VOTERS || m->number % 3;
    }
    if (world.is_limited && world.count > NODES_MAX)
        start_too_many();
    else
        start_all("form_s");
    for (; at < argc; at++)
        phase_named(argv[at])->run();
    printf("1 passed, 0 failed\n");
    return 0;
}
