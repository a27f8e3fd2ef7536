/* A machine: a clock, a NIC and a log disk around the shipped node library, as the kernel's cluster thread gives them.
 */
#include "model.h"

#include <raft/levers.h>

#define PORT         7447
#define PEER_READY   3
#define WINDOW_BYTES ((size_t)512 * 1024)

struct machine *running;

/* ---- clock ---- */

uint64_t machine_local_time(const struct machine *n)
{
    __int128 passed = w.now_ns - n->clock_global_ns;
    return n->clock_local_ns + (uint64_t)(passed + passed * n->drift_ppm / 1000000);
}

static uint64_t global_delay(const struct machine *n, uint64_t local_ns)
{
    uint64_t now = machine_local_time(n);
    if (local_ns <= now)
        return 1;
    __int128 wait = local_ns - now;
    return (uint64_t)(wait * 1000000 / (1000000 + n->drift_ppm)) + 1000;
}

/* ---- who is who ---- */

uint32_t node_number_at(uint32_t place)
{
    const uint32_t fourth[] = {NODES_MAX + 1, 256, 257};
    if (!w.p.high_numbers || place <= w.p.first_voters)
        return place;
    return place == NODES_AT_MOST ? CLUSTER_NODES_MAX : fourth[w.seed % 3];
}

uint32_t place_of_node(uint64_t number)
{
    uint32_t place = 0;
    while (place <= w.p.nodes && node_number_at(place) != number)
        place++;
    MUST(place <= w.p.nodes, "no machine has the number %llu", (ull)number);
    return place;
}

struct machine *machine_of(struct raft_id id)
{
    struct machine *n = id.node <= w.p.nodes && id.node > 0 && id.log != 0 ? &w.nodes[id.node] : NULL;
    return n != NULL && raft_id_equal(n->id, id) ? n : NULL;
}

struct machine *leader_now(void)
{
    struct machine *found = NULL;
    for (uint32_t i = 1; i <= w.p.nodes; i++) {
        struct machine *n = &w.nodes[i];
        if (n->up && n->raft->role == RAFT_LEADER && (found == NULL || n->raft->term > found->raft->term))
            found = n;
    }
    return found;
}

/* ---- hooks ---- */

static void *take(void *machine, size_t bytes)
{
    return malloc(bytes);
}

static void give(void *machine, void *block, size_t bytes)
{
    free(block);
}

static void say(void *machine, enum log_event event, enum log_severity severity, const char *line)
{
    trace("node %u: %s", ((struct machine *)machine)->number, line);
}

static void members_answered(void *machine, uint64_t token, err_t err, const char *words)
{
    say(machine, LOG_EVENT_NONE, LOG_SEVERITY_INFO, words);
}

/* The node server. In two seeds of five it takes time, and during the faults it also stalls and loses questions. */
static void consult(void *machine, const struct members_question *question)
{
    struct machine *n = machine;
    struct members_advice advice;
    members_advise(question, &advice);
    if (w.seed % 5 >= 2) {
        node_advise(n->node, &advice, sizeof(advice));
        return;
    }
    const bool faulty = w.formed && !w.calm && rng_chance(500000);
    if (faulty && rng_chance(500000))
        return;
    void *copy = malloc(sizeof(advice));
    memcpy(copy, &advice, sizeof(advice));
    event_add(rng_below(faulty ? 3 * SECOND : MS), EVENT_ADVICE, n->number, n->life, copy, sizeof(advice));
}

static void event(void *machine, const struct tables_event *e) {}
static void replaced(void *machine) {}
static void session_begin(void *machine, uint32_t node, const uint64_t boot[2]) {}
static void session_end(void *machine, uint32_t node) {}

static const uint8_t *call_next(void *machine, uint32_t node, size_t *bytes_out)
{
    *bytes_out = 0;
    return NULL;
}

/* ---- power ---- */

static struct node_config config_of(const struct machine *n)
{
    struct node_config config = {.cluster_name = "simulated",
                                 .cluster_key = {1},
                                 .node_id = {n->number},
                                 .boot_id = {n->life, n->number},
                                 .voter_count = w.p.first_voters,
                                 .voter = n->number <= w.p.first_voters ? n->number : 0,
                                 .genesis = !w.formed,
                                 .cpus = 1,
                                 .heartbeat_ns = w.p.heartbeat_ns,
                                 .election_ns = w.p.election_ns,
                                 .lease_ns = w.seed % 4 == 1 ? rng_between(2, 7) * SECOND : 0,
                                 .port = PORT,
                                 .window_entries = w.p.slots,
                                 .window_bytes = WINDOW_BYTES,
                                 .slice_bytes = TABLES_RECORD_MAX + 256,
                                 .link_bytes = 4 << 20,
                                 .snapshot_room = w.p.snapshot_room,
                                 .level = n->level};
    snprintf(config.name, sizeof(config.name), "node%u", node_number_at(n->number));
    for (size_t i = 0; i < sizeof(config.random); i++)
        config.random[i] = (uint8_t)rng();
    return config;
}

/* The operator replaces a disk on which no superblock is left. */
static enum log_state find_log(struct machine *n)
{
    if (disk_probe(&n->disk) != LOG_DAMAGED && n->disk.state != LOG_ABSENT)
        return n->disk.state;
    MUST(n->disk.ever_harmed || n->id.log == 0, "node %u has lost both superblocks of an intact disk", n->number);
    w.s.disks_ruined++;
    machine_new_log(n);
    return disk_probe(&n->disk);
}

void machine_start(struct machine *n)
{
    const struct node_hooks hooks = {.context = n,
                                     .take = take,
                                     .give = give,
                                     .log_put = disk_put,
                                     .proposed = clients_proposed,
                                     .readable = clients_readable,
                                     .members_answered = members_answered,
                                     .consult = consult,
                                     .event = event,
                                     .replaced = replaced,
                                     .session_begin = session_begin,
                                     .session_end = session_end,
                                     .call_next = call_next,
                                     .say = say};
    if (n->node != NULL)
        return;
    running = n;
    n->life++;
    n->wake_at_ns = UINT64_MAX;
    n->clock_global_ns = w.now_ns;
    n->clock_local_ns = rng_between(SECOND, 1000 * SECOND);
    struct node_config config = config_of(n);
    err_t err = node_open(&config, &hooks, machine_local_time(n), &n->node);
    ASSERT(err == E_OK);
    node_network(n->node, true, PEER_READY, false, n->number);
    node_log_attach(n->node, find_log(n));
    machine_round(n);
}

void machines_start(void)
{
    for (uint32_t i = 1; i <= w.p.nodes; i++) {
        w.nodes[i].number = i;
        w.nodes[i].level = w.p.older ? older_level() : TABLES_LEVEL_NOW;
        w.nodes[i].drift_ppm = (int64_t)rng_below(2 * w.p.drift_ppm + 1) - w.p.drift_ppm;
    }
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        machine_start(&w.nodes[i]);
}

void machine_crash(struct machine *n)
{
    trace("node %u crashes", n->number);
    clients_crashed(n);
    if (n->node != n->observed)
        node_close(n->node);
    n->node = NULL;
    n->up = false;
    n->life++;
    n->paused_until_ns = 0;
    disk_interrupt(&n->disk);
    platter_lose_cache(&n->disk);
}

void machine_new_log(struct machine *n)
{
    ghost_wipe(n);
    platter_wipe(&n->disk);
    n->id.log = n->promised_term = 0;
}

/* ---- a round ---- */

static void send_frames(struct machine *n, uint64_t now_ns)
{
    uint8_t frame[SEAL_FRAME_MAX];
    struct link_address to;
    for (;;) {
        const size_t bytes = node_output(n->node, now_ns, &to, frame);
        if (bytes == 0)
            break;
        for (uint32_t i = 1; i <= w.p.nodes; i++)
            if (i != n->number && (to.ipv4 == i || to.ipv4 == LINK_BROADCAST))
                network_send(n, &w.nodes[i], frame, bytes);
    }
}

static void sleep_until_deadline(struct machine *n)
{
    uint64_t delay = global_delay(n, node_deadline(n->node)) + rng_between(MS / 50, MS / 2);
    if (n->wake_at_ns > w.now_ns && n->wake_at_ns <= w.now_ns + delay)
        return; /* an earlier one is set already */
    n->wake_at_ns = w.now_ns + delay;
    event_add(delay, EVENT_WAKE, n->number, n->life, NULL, 0);
}

/* The order in which followers ask for a lost leader's place makes some histories rare; where a seed wants it, a tool
 * sets each timeout anew, as raft_set_election_timeout() lets it. */
static void time_out_by_chance(struct machine *n)
{
    const struct raft *r = n->raft;
    bool new_leader = r->role == RAFT_FOLLOWER && r->leader.node != 0 && r->leader.node != n->seen_leader;
    n->seen_leader = r->leader.node;
    if (new_leader && w.p.chance_timeouts != 0)
        raft_set_election_timeout(n->raft, w.p.election_ns + rng_below(w.p.election_ns));
}

/* No simulated fault may stop a node, except an image that is too old. */
static void check_problem(struct machine *n)
{
    const char *problem = n->node->problem;
    if (problem == NULL)
        return;
    bool too_old = strcmp(problem, NODE_TOO_OLD) == 0 || strcmp(problem, NODE_DISK_TOO_NEW) == 0;
    MUST(too_old && n->level < model.level, "node %u stops: %s", n->number, problem);
    n->up = false;
    nemesis_too_old(n);
}

void machine_round(struct machine *n)
{
    uint64_t now_ns = machine_local_time(n);
    running = n;
    node_run(n->node, now_ns);
    check_problem(n);
    if (n->up) {
        ghost_step(n);
        time_out_by_chance(n);
    }
    send_frames(n, now_ns);
    sleep_until_deadline(n);
}

bool machine_enter(struct machine *n)
{
    running = n;
    return n != NULL && n->up && n->paused_until_ns <= w.now_ns;
}

static bool is_void(const struct machine *n, const struct event *e)
{
    if (n->node == NULL)
        return true;
    if (e->kind == EVENT_PACKET)
        return w.calm && w.unreachable[n->number];
    return e->life != n->life || (e->kind == EVENT_WAKE && n->wake_at_ns > w.now_ns);
}

void machine_event(struct machine *n, struct event *e)
{
    running = n;
    if (!is_void(n, e)) {
        if (n->paused_until_ns > w.now_ns) {
            event_add(n->paused_until_ns - w.now_ns, e->kind, e->who, e->life, e->data, e->bytes);
            return;
        }
        if (e->kind == EVENT_PACKET)
            node_datagram(n->node, machine_local_time(n),
                          (struct link_address){.ipv4 = (uint32_t)e->life, .port = PORT}, e->data, e->bytes);
        else if (e->kind == EVENT_DISK)
            disk_done(n);
        else if (e->kind == EVENT_LATE_MESSAGE)
            probes_late_message(n, e);
        else if (e->kind == EVENT_ADVICE)
            node_advise(n->node, e->data, e->bytes);
        machine_round(n);
    }
    free(e->data);
}
