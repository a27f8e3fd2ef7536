/* Programs on all nodes share a few files, mostly without a sync, under overlapping faults: cut and one-way links, slow
 * and lossy links, pauses around each timeout, stalled disks and restarts. Each seed draws the length of the lease. A
 * paused node's monotonic clock stops. The oracles judge every call. */
#include "sim.h"

#include <vfs/vfs.h>

#define PROGRAMS_PER_NODE 2u
#define FAULTS            10u
#define SPAN_BYTES        48u
#define RAFT_STEP         (100 * NS_PER_MS)

static const char *const shared[] = {"one", "two", "log", "locked"};
static const char *const other_names[] = {"x", "d/x", "d/y"};
static uint64_t lease_length;
static uint32_t programs[MACHINES_MAX + 1], faults_running;
static uint64_t successes[MACHINES_MAX + 1];
static bool is_ending, is_calm;

/* ---- Raft ---- */

static bool is_working(uint32_t node)
{
    const struct node *n = &world.nodes[node];
    return n->fs && n->resumes_at <= true_now() && !n->disk.stalled;
}

static bool are_in_touch(uint32_t node, uint32_t other)
{
    return is_working(node) && is_working(other) && !link_between(node, other).is_cut &&
           !link_between(other, node).is_cut;
}

static bool can_lead(uint32_t node)
{
    uint32_t votes = 0;
    for (uint32_t other = 1; other <= world.count; other++)
        if (are_in_touch(node, other))
            votes++;
    return votes > world.count / 2;
}

/* A lease runs out only while there is a leader. */
static void raft_task(struct fs *unused)
{
    uint64_t silent_for[MACHINES_MAX + 1] = {0};
    for (uint32_t leader = 1;; pause_for(RAFT_STEP)) {
        if (!can_lead(leader))
            leader = 1 + (uint32_t)below(world.count);
        const bool has_leader = can_lead(leader);
        for (uint32_t node = 1; node <= world.count; node++) {
            world.nodes[node].lacks_raft = !has_leader || !are_in_touch(node, leader);
            if (!world.nodes[node].lacks_raft)
                silent_for[node] = 0;
            else if (has_leader)
                silent_for[node] += RAFT_STEP;
            if (silent_for[node] > lease_length)
                revoke_grants_of(node);
        }
    }
}

/* ---- programs ---- */

static err_t write_some(struct opener *o, uint64_t offset)
{
    static uint8_t value;
    const size_t bytes = below(40) ? 1 + below(SPAN_BYTES / 3) : CHUNK_BYTES + below(CHUNK_BYTES);
    if (!++value)
        value = 1;
    uint8_t *data = memset(malloc(bytes), value, bytes);
    const err_t err = opener_write(o, offset, (struct slice){data, bytes}, NO_ORIGIN);
    free(data);
    return err;
}

static err_t read_some(struct opener *o)
{
    uint8_t data[4 * SPAN_BYTES];
    uint32_t count;
    return opener_read(o, below(8) ? 0 : below(CHUNK_BYTES), data, sizeof data, &count);
}

static err_t take_step(struct opener *o)
{
    const uint64_t choice = below(100);
    if (choice < 45 && o->flags & OPEN_WRITE)
        return write_some(o, o->flags & OPEN_APPEND ? FILE_OFFSET_OWN : below(SPAN_BYTES));
    if (choice < 65 && o->flags & OPEN_APPEND)
        return opener_seek(o, 0, SEEK_CUR);
    if (choice < 75 && o->flags & OPEN_READ)
        return read_some(o);
    if (choice < 90 || !(o->flags & OPEN_WRITE))
        return opener_attributes(o, &(struct file_attributes){0});
    if (choice < 92)
        return opener_truncate(o, below(SPAN_BYTES), NO_ORIGIN);
    return opener_sync(o);
}

static void think(void)
{
    pause_for(below(below(4) ? 100 * NS_PER_MS : 3 * NS_PER_S));
}

/* Half of the programs go on after an error. */
static err_t use_file(struct fs *fs, const char *path, uint32_t flags, bool locks)
{
    struct opener o;
    const bool is_careless = below(2);
    TRY(opener_open(fs, path, flags, 0644, NO_FENCE, &o));
    err_t err = E_OK;
    if (locks)
        err = lock_range(&o, FILE_LOCK_EXCLUSIVE, 0, SPAN_BYTES);
    if (err == E_AGAIN)
        err = read_some(&o);
    for (uint64_t steps = below(12); steps && !is_ending && (!err || is_careless); steps--) {
        const err_t of_step = take_step(&o);
        if (!err)
            err = of_step;
        think();
    }
    const err_t of_close = opener_close(&o);
    TRY(err);
    return of_close;
}

static err_t use_names(struct fs *fs)
{
    const char *name = other_names[below(3)], *other = other_names[below(3)];
    err_t err;
    switch (below(6)) {
    case 0:
        err = write_file(fs, name, OPEN_EXCLUSIVE, pattern(below(1000), CHUNK_BYTES + 100));
        break;
    case 1:
        err = path_link(fs, below(2) ? shared[0] : other, name);
        break;
    case 2:
        err = path_rename(fs, other, name);
        break;
    case 3:
        err = use_file(fs, name, OPEN_READ, false);
        break;
    default:
        err = path_remove(fs, name, false);
    }
    return err == E_EXISTS || err == E_NO_ENTRY ? E_OK : err;
}

static err_t run_program(struct fs *fs)
{
    static const uint32_t modes[] = {OPEN_READ | OPEN_WRITE, OPEN_READ | OPEN_WRITE, OPEN_WRITE, OPEN_READ,
                                     OPEN_WRITE | OPEN_APPEND};
    const uint64_t choice = below(10);
    if (choice < 4)
        return use_file(fs, shared[below(2)], modes[below(5)], false);
    if (choice < 6)
        return use_file(fs, "log", below(4) ? OPEN_WRITE | OPEN_APPEND : OPEN_READ, false);
    if (choice < 7) {
        const bool locks = below(3);
        return use_file(fs, "locked", locks ? OPEN_READ | OPEN_WRITE : OPEN_READ, locks);
    }
    return use_names(fs);
}

static void program_task(struct fs *fs)
{
    while (!is_ending) {
        const bool was_calm = is_calm;
        const err_t err = run_program(fs);
        if (was_calm)
            OK(err);
        else if (err != E_STALE_FENCE && err != E_IO)
            OK(err);
        if (was_calm)
            successes[machine_of(fs->node)]++;
        think();
    }
    programs[machine_of(fs->node)]--;
}

static void start_programs(uint32_t node)
{
    for (programs[node] = 0; programs[node] < PROGRAMS_PER_NODE && runs_programs(node); programs[node]++)
        spawn(on(node), program_task);
}

static void end_programs(void)
{
    is_ending = true;
    for (uint32_t node = 1; node <= world.count; node++)
        while (programs[node])
            pause_for(NS_PER_S);
    is_ending = false;
}

/* ---- faults ---- */

static uint64_t draw_duration(void)
{
    const uint64_t timeouts[] = {
        PERMIT_TIME,  PERMIT_TIME + NS_PER_S, SILENCE,  RPC_PATIENCE,       PERMIT_TIME + SILENCE,
        PATIENCE / 2, lease_length,           PATIENCE, PATIENCE + SILENCE, 3 * PATIENCE};
    if (!below(4))
        return below(8 * NS_PER_S);
    return timeouts[below(sizeof timeouts / sizeof *timeouts)] - NS_PER_S / 2 + below(2 * NS_PER_S);
}

static void notice_silence(uint32_t node, uint32_t silent)
{
    struct sim_link link = link_between(node, silent);
    link.is_quiet = false;
    set_link(node, silent, link);
    if (on(node) && world.nodes[node].resumes_at <= true_now())
        rpc_peer_failed(on(node), number_of(silent));
}

static void spoil_link(uint32_t node, uint32_t other, struct sim_link link, bool is_one_way)
{
    set_link(node, other, link);
    if (!is_one_way)
        set_link(other, node, link);
    if (link.is_cut && !link.is_quiet) {
        notice_silence(node, other);
        notice_silence(other, node);
    }
}

/* `only` 0 means all of the node's links. */
static void spoil_links(uint32_t node, uint32_t only, struct sim_link link, bool is_one_way)
{
    for (uint32_t other = 1; other <= world.count; other++)
        if (other != node && (!only || other == only))
            spoil_link(node, other, link, is_one_way);
}

static void link_fault(uint32_t node, uint64_t duration, struct sim_link link)
{
    uint32_t only = node;
    while (only == node)
        only = below(3) ? draw_victim() : 0;
    spoil_links(node, only, link, !below(3));
    pause_for(duration);
    spoil_links(node, only, (struct sim_link){0}, false);
}

/* The others may close their connections to it after a second. */
static void pause_fault(uint32_t node, uint64_t duration)
{
    pause_node(node, duration);
    pause_for(smaller(duration, NS_PER_S));
    if (duration > NS_PER_S && below(3))
        spoil_links(node, 0, (struct sim_link){.is_cut = true}, false);
    pause_for(duration - smaller(duration, NS_PER_S));
    spoil_links(node, 0, (struct sim_link){0}, false);
}

static void fault_task(struct fs *unused)
{
    const uint32_t node = draw_victim();
    const uint64_t duration = draw_duration(), kind = below(12);
    if (world.trace)
        printf("%9.3f node %u: fault %lu for %.1f s\n", (double)true_now() / NS_PER_S, number_of(node), kind,
               (double)duration / NS_PER_S);
    if (kind < 4) {
        link_fault(node, duration, (struct sim_link){.is_cut = true, .is_quiet = !below(3)});
    } else if (kind < 6) {
        link_fault(node, duration,
                   (struct sim_link){.delay = below(500 * NS_PER_MS), .loss_percent = below(2) ? 0 : 50});
    } else if (kind < 9) {
        pause_fault(node, duration);
    } else if (kind < 10) {
        world.nodes[node].disk.stalled = true;
        pause_for(duration);
        world.nodes[node].disk.stalled = false;
    } else if (on(node) && world.nodes[node].resumes_at <= true_now()) {
        power_off(node);
        pause_for(below(2) ? duration : below(NS_PER_S));
        power_on(node);
        start_programs(node);
    }
    faults_running--;
}

static void run_calmly(void)
{
    is_calm = true;
    memset(successes, 0, sizeof successes);
    for (uint32_t node = 1; node <= world.count; node++)
        start_programs(node);
    for (uint32_t node = 1; node <= world.count; node++)
        while (successes[node] < programs[node])
            pause_for(NS_PER_S);
    end_programs();
    is_calm = false;
}

/* It runs on a node, since it needs that node's clock. */
static void final_task(struct fs *fs)
{
    await_health(fs);
    expect_no_garbage(fs, 0);
    programs[machine_of(fs->node)]--;
}

void scenario_bad_links(void)
{
    static const uint64_t leases[] = {2 * NS_PER_S, 5 * NS_PER_S, 5 * NS_PER_S, 30 * NS_PER_S, 60 * NS_PER_S};
    lease_length = leases[below(sizeof leases / sizeof *leases)];
    world.stops_clocks = true;
    world.keeps_order = below(2);
    (void)below(4); /* the kept seeds depend on this draw */
    start_cluster(draw_count(3, 5), 64 << 20, false);
    spawn(NULL, raft_task);
    OK(make_directory(on(1), "d"));
    for (size_t i = 0; i < sizeof shared / sizeof *shared; i++)
        OK(write_file(on(1 + (uint32_t)below(world.count)), shared[i], 0, NO_BYTES));
    await_health(on(1));
    for (uint32_t node = 1; node <= world.count; node++)
        start_programs(node);
    for (uint32_t i = 0; i < FAULTS; i++) {
        pause_for(below(25 * NS_PER_S));
        faults_running++;
        spawn(NULL, fault_task);
    }
    while (faults_running)
        pause_for(NS_PER_S);
    end_programs();
    pause_for(2 * PATIENCE); /* for the last frames, and for each node to learn of a lost lease */
    run_calmly();
    programs[1] = 1;
    spawn(on(1), final_task);
    end_programs();
}
