/* Virtual time: a heap of events, ordered by time and then by chance. */
#include <stdarg.h>
#include <unistd.h>

#include <base/assert.h>

#include "model.h"

struct world w;

/* ---- randomness: xoshiro would do as well; SplitMix64 is enough and tiny ---- */
static uint64_t rng_state;

uint64_t rng(void)
{
    uint64_t z = rng_state += 0x9e3779b97f4a7c15ull;
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9ull;
    z = (z ^ z >> 27) * 0x94d049bb133111ebull;
    return z ^ z >> 31;
}
uint64_t rng_below(uint64_t limit)
{
    return rng() % limit;
}
uint64_t rng_between(uint64_t low, uint64_t high)
{
    return low + rng_below(high - low + 1);
}
bool rng_chance(uint32_t per_million)
{
    return rng_below(1000000) < per_million;
}

/* ---- what is said ---- */

void trace(const char *format, ...)
{
    if (!w.trace)
        return;
    va_list arguments;
    printf("%10.6f ", (double)w.now_ns / SECOND);
    va_start(arguments, format);
    vprintf(format, arguments);
    va_end(arguments);
    putchar('\n');
}

/* How the nodes stand, for who reads the trace. */
static void trace_nodes(void)
{
    for (uint32_t i = 1; w.trace && w.formed && i <= w.p.nodes; i++) {
        const struct machine *n = &w.nodes[i];
        const struct raft *r = n->raft;
        trace("node %u%s: %s of term %llu, leader %llu; base %llu applied %llu commit %llu stable %llu last %llu, "
              "%u writes and %u reads under way, %s%s",
              i, n->up ? "" : " (down)",
              r->role == RAFT_LEADER     ? "leader"
              : r->role == RAFT_FOLLOWER ? "follower"
                                         : "candidate",
              (unsigned long long)r->term, (unsigned long long)r->leader.node, (unsigned long long)r->base,
              (unsigned long long)r->applied, (unsigned long long)r->commit, (unsigned long long)r->stable,
              (unsigned long long)r->last, r->persist_count, r->read_count,
              raft_conf_is_voter(&r->conf, n->id) ? "voter" : "no voter",
              raft_conf_is_joint(&r->conf) ? ", joint" : "");
        for (uint32_t p = 0; r->role == RAFT_LEADER && p < r->conf.count; p++)
            trace("    peer %llu.%llx: match %llu next %llu state %u%s inflight %u flags %u",
                  (unsigned long long)r->peers[p].id.node, (unsigned long long)r->peers[p].id.log,
                  (unsigned long long)r->peers[p].match, (unsigned long long)r->peers[p].next, r->peers[p].state,
                  r->peers[p].paused ? " paused" : "", r->peers[p].inflight_count, r->conf.members[p].flags);
    }
}

_Noreturn void violation(enum exit_code code, const char *format, ...)
{
    char said[512];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(said, sizeof(said), format, arguments);
    va_end(arguments);
    trace_nodes();
    fflush(stdout);
    /* One write: several seeds run side by side. */
    dprintf(STDERR_FILENO, "seed %llu at %.6f s: %s\n", (unsigned long long)w.seed, (double)w.now_ns / SECOND, said);
    _exit(code);
}

_Noreturn void base_assert_failed(const char *condition, const char *file, int line)
{
    violation(EXIT_CRASH, "%s:%d: invariant broken: %s", file, line, condition);
}

/* ---- the heap ---- */

static struct event *heap;
static size_t heap_count, heap_room;

static bool sooner(const struct event *a, const struct event *b)
{
    return a->at_ns != b->at_ns ? a->at_ns < b->at_ns : a->tie < b->tie;
}

static void heap_push(struct event e)
{
    if (heap_count == heap_room) {
        heap_room = heap_room ? 2 * heap_room : 1024;
        heap = realloc(heap, heap_room * sizeof(*heap));
    }
    size_t at = heap_count++;
    while (at > 0 && sooner(&e, &heap[(at - 1) / 2])) {
        heap[at] = heap[(at - 1) / 2];
        at = (at - 1) / 2;
    }
    heap[at] = e;
}

static struct event heap_pop(void)
{
    struct event first = heap[0], last = heap[--heap_count];
    size_t at = 0;
    for (;;) {
        size_t child = 2 * at + 1;
        if (child >= heap_count)
            break;
        if (child + 1 < heap_count && sooner(&heap[child + 1], &heap[child]))
            child++;
        if (!sooner(&heap[child], &last))
            break;
        heap[at] = heap[child];
        at = child;
    }
    if (heap_count > 0)
        heap[at] = last;
    return first;
}

void event_add(uint64_t after_ns, enum event_kind kind, uint32_t who, uint64_t life, void *data, size_t bytes)
{
    heap_push((struct event){.at_ns = w.now_ns + after_ns,
                             .tie = rng(),
                             .kind = kind,
                             .who = who,
                             .life = life,
                             .data = data,
                             .bytes = bytes});
}

/* ---- running ---- */

static bool is_nemesis_event(uint32_t kind)
{
    return kind == EVENT_NEMESIS || kind == EVENT_RESTART || kind == EVENT_UPGRADE || kind == EVENT_HEAL ||
           kind == EVENT_ADMIN || kind == EVENT_NOISE || kind == EVENT_CRASH;
}

static void dispatch(struct event *e)
{
    w.s.events++;
    if (e->kind == EVENT_CLIENT)
        client_event(e);
    else if (is_nemesis_event(e->kind))
        nemesis_event(e);
    else
        machine_event(&w.nodes[e->who], e);
}

static bool run_until(uint64_t end_ns, bool (*enough)(void))
{
    while (heap_count > 0 && heap[0].at_ns <= end_ns) {
        struct event e = heap_pop();
        w.now_ns = e.at_ns;
        dispatch(&e);
        if (enough != NULL && enough())
            return true;
    }
    w.now_ns = end_ns;
    return false;
}

/* Somebody of the core leads, and has decided something. */
static bool core_is_led(void)
{
    for (uint32_t i = 1; i <= w.p.nodes; i++) {
        const struct machine *n = &w.nodes[i];
        if (!w.broken[i] && n->up && n->raft->role == RAFT_LEADER && n->raft->commit >= n->raft->term_start)
            return true;
    }
    return false;
}

static bool clients_are_served(void)
{
    return clients_progressed(3);
}

/* All nodes of the core have applied all that is committed. */
static bool core_is_equal(void)
{
    for (uint32_t i = 1; i <= w.p.nodes; i++) {
        struct machine *n = &w.nodes[i];
        if (!w.broken[i] && (!n->up || tables_applied_index(n->tables) < ghost_committed()))
            return false;
    }
    return true;
}

/* Histories are judged by its tables. */
static bool newest_has_all(void)
{
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        if (w.nodes[i].up && tables_applied_index(w.nodes[i].tables) >= ghost_committed())
            return true;
    return false;
}

static bool dead_are_gone(void)
{
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        if (w.unreachable[i] && model.nodes[i].live)
            return false;
    return true;
}

/* No role request is left, and no lost log of a node of the core keeps its vote. */
static bool members_are_settled(void)
{
    const struct raft_conf *conf = ghost_conf_now();
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        if (!w.broken[i] && (operator_is_waiting(&w.nodes[i]) || model.nodes[i].wish != TABLES_WISH_NONE))
            return false;
    for (uint32_t i = 0; i < conf->count; i++)
        if (machine_of(conf->members[i].id) == NULL && !w.broken[conf->members[i].id.node] &&
            raft_conf_is_voter(conf, conf->members[i].id))
            return false;
    return true;
}

static bool core_has_leases(void)
{
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        if (!w.broken[i] && w.nodes[i].up && node_lease_until(w.nodes[i].node) <= machine_local_time(&w.nodes[i]))
            return false;
    return true;
}

#define BOUND_NS (100 * SECOND) /* a role request may take a minute to time out */

/* False: an operator's request took the majority. */
static bool comes_true(bool (*wanted)(void), const char *what_fails)
{
    if (run_until(w.now_ns + BOUND_NS, wanted))
        return true;
    if (!nemesis_lost_majority())
        violation(EXIT_LIVENESS, "a healed quorum %s within %llu s", what_fails, (ull)(BOUND_NS / SECOND));
    return false;
}

static void check_leads_on(const struct machine *leader, uint64_t term, const char *what_happens)
{
    run_until(w.now_ns + 6 * w.p.election_ns, NULL);
    if (leader->raft->role != RAFT_LEADER || leader->raft->term != term)
        violation(EXIT_LIVENESS, "node %u led a healed quorum, and loses that %s", leader->number, what_happens);
}

/* When all is well, nobody who was cut off and comes back costs others the leadership, nor one who hears all but the
 * leader. */
static void check_peace(void)
{
    run_until(w.now_ns + 5 * SECOND, NULL); /* stalls and retransmissions of the bad weather are over */
    const struct machine *leader = nemesis_return();
    if (leader == NULL)
        return;
    uint64_t term = leader->raft->term;
    check_leads_on(leader, term, "to who comes back");
    if (!nemesis_part(leader))
        return;
    check_leads_on(leader, term, "to one who alone does not hear it");
    w.s.parted++;
}

/* A follower's links suddenly take up to half a second each way, which may be more than an election timeout. */
static void check_distance(void)
{
    run_until(w.now_ns + 5 * SECOND, NULL);
    const struct machine *leader = nemesis_return();
    const struct machine *far = leader != NULL ? nemesis_spare_voter(leader) : NULL;
    if (far == NULL || !raft_id_equal(far->raft->leader, leader->id))
        return;
    w.distance_ns[far->number] = rng_between(200 * MS, 500 * MS);
    trace("node %u is %llu ms away", far->number, (ull)(w.distance_ns[far->number] / MS));
    run_until(w.now_ns + 5 * SECOND, NULL);
    clients_add_reader(far);
    w.s.distant += comes_true(clients_reader_is_served, "does not serve the reads of a distant follower");
}

static void liveness(void)
{
    nemesis_calm();
    clients_mark();
    if (!comes_true(core_is_led, "has no leader") || !comes_true(clients_are_served, "does not serve its clients"))
        return;
    clients_stop();
    if (!comes_true(dead_are_gone, "does not end the leases of dead nodes"))
        return;
    nemesis_end();
    if (!comes_true(members_are_settled, "does not replace its lost voters") ||
        !comes_true(clients_are_done, "does not answer a request") ||
        !comes_true(core_is_equal, "does not come to one state") ||
        !comes_true(core_has_leases, "does not renew its leases"))
        return;
    if (rng_chance(250000))
        check_peace();
    else if (rng_chance(150000))
        check_distance();
    nemesis_heal();
    run_until(w.now_ns + BOUND_NS, newest_has_all);
}

static bool all_have_joined(void)
{
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        if (!model.nodes[i].live)
            return false;
    return true;
}

static void check_history(void)
{
    struct machine *newest = NULL;
    for (uint32_t i = 1; i <= w.p.nodes; i++) {
        struct machine *n = &w.nodes[i];
        if (n->up && (newest == NULL || tables_applied_index(n->tables) > tables_applied_index(newest->tables)))
            newest = n;
    }
    if (newest == NULL || tables_applied_index(newest->tables) < ghost_committed())
        return; /* a majority was lost: who has the rest is off, or may not speak */
    history_check(newest->tables);
}

void world_run(void)
{
    rng_state = w.seed * 0x2545f4914f6cdd1dull + 1;
    nemesis_draw();
    ghost_start();
    model_start();
    machines_start();
    if (!run_until(BOUND_NS, all_have_joined))
        violation(EXIT_LIVENESS, "the nodes do not form a cluster");
    w.formed = true;
    clients_start();
    nemesis_start();
    run_until(w.now_ns + w.p.safety_ns, NULL);
    liveness();
    check_history();
    w.s.virtual_ns = w.now_ns;
}
