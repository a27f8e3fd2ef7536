/* What goes wrong, drawn by the seed; and an administrator, who replaces voters that lost their disk. */
#include <base/assert.h>
#include <raft/levers.h>

#include "model.h"

/* ---- the swarm ---- */

static uint32_t maybe(uint32_t highest)
{
    return rng_chance(400000) ? 0 : (uint32_t)rng_below(highest + 1);
}

static void draw_timing(struct parameters *p)
{
    const uint64_t heartbeats[] = {50 * MS, 70 * MS, 100 * MS, 100 * MS};
    p->heartbeat_ns = heartbeats[rng_below(4)];
    p->election_ns = p->heartbeat_ns * rng_between(4, 9);
    p->delay_low_ns = rng_between(20000, 2 * MS);
    p->delay_high_ns = p->delay_low_ns + rng_below(p->heartbeat_ns / 2);
    p->flush_low_ns = rng_between(50000, 2 * MS);
    p->flush_high_ns = p->flush_low_ns + rng_below(p->heartbeat_ns);
    p->slow_packet_ns = rng_between(p->heartbeat_ns, 10 * p->election_ns);
    p->drift_ppm = maybe(50000);
    p->think_ns = rng_between(20 * MS, 300 * MS);
    p->nemesis_every_ns = rng_between(100 * MS, 700 * MS);
    p->noise_every_ns = rng_chance(300000) ? 0 : rng_between(30 * MS, 400 * MS);
}

static void draw_faults(struct parameters *p)
{
    p->loss = maybe(300000) / (rng_chance(500000) ? 1 : 10);
    p->duplication = maybe(200000);
    p->slow_packet = maybe(50000);
    p->message_fault = maybe(200000);
    p->store_restart = maybe(60000);
    p->grow_window = maybe(30000);
    p->rotate_key = rng_chance(100000) ? 100000 : 0;
    p->crash = maybe(200000);
    p->pause = maybe(150000);
    p->partition = maybe(200000);
    p->wipe = maybe(15000);
    p->transfer = (uint32_t)rng_between(5000, 150000); /* these two in every run */
    p->member = (uint32_t)rng_between(5000, 100000);
    p->stall = maybe(100000);
    p->jump = maybe(100000);
    p->forget = maybe(100000);
    p->crash_after_promise = rng_chance(500000) ? 0 : (uint32_t)rng_below(rng_chance(500000) ? 5000 : 60000);
    p->same_timeouts = maybe(400000);
    p->going_round = rng_chance(900000) ? 100000 : 500000;
    p->chance_timeouts = rng_chance(500000);
    p->torn = maybe(1000000);
    p->keep_all = maybe(500000);
    p->damage = maybe(30000);
    p->older = rng_chance(250000);
    p->upgrade = (uint32_t)rng_between(100000, 400000);
    p->lonely = maybe(400000);
}

static void draw_sizes(struct parameters *p)
{
    const uint32_t slots[] = {32, 64, 64, 128};
    p->nodes = rng_chance(500000) ? 3 : (uint32_t)rng_between(3, 5);
    p->clients = (uint32_t)rng_between(2, CLIENTS_AT_MOST);
    p->snapshot_room = rng_chance(100000) ? rng_between(30000, 50000) : SNAPSHOT_MIN;
    p->hash_again = rng_chance(100000);
    p->slots = slots[rng_below(4)];
    p->message_bytes = rng_chance(200000) ? 1 : (uint32_t)rng_between(100, 16384);
    p->persist_bytes = rng_chance(200000) ? 1 : (uint32_t)rng_between(100, 32768);
    p->apply_bytes = rng_chance(200000) ? 1 : 32768;
    p->inflight = (uint32_t)rng_between(1, RAFT_INFLIGHT_MAX);
    p->chunk_bytes = (uint32_t)rng_between(1000, 8192);
}

/* Half of the runs have clocks as leases are made for; in the others they may be worse, and only fences help. */
static void draw_clocks(struct parameters *p)
{
    if (rng_chance(500000)) {
        p->jump = 0;
        p->drift_ppm = (uint32_t)rng_below(LEASE_DRIFT_PPM + 1);
    }
    w.good_clocks = p->jump == 0 && p->drift_ppm <= LEASE_DRIFT_PPM;
}

void nemesis_draw(void)
{
    struct parameters *p = &w.p;
    uint64_t safety_ns = p->safety_ns;
    draw_timing(p);
    draw_faults(p);
    draw_sizes(p);
    p->safety_ns = safety_ns;
    p->high_numbers = w.seed % 4 == 3 && !p->older;
    if (p->high_numbers)
        p->nodes = 4 + w.seed / 4 % 2;
    limit_parameters(p);
    draw_clocks(p);
    p->first_voters = rng_chance(200000) || p->high_numbers ? 3 : p->nodes;
    if (p->rotate_key != 0) /* a node that misses a rotation needs its key entered by hand */
        p->wipe = p->damage = p->member = 0;
}

void nemesis_start(void)
{
    event_add(w.p.nemesis_every_ns, EVENT_NEMESIS, 0, 0, NULL, 0);
    event_add(w.p.election_ns, EVENT_ADMIN, 0, 0, NULL, 0);
    if (w.p.noise_every_ns > 0)
        event_add(w.p.noise_every_ns, EVENT_NOISE, 0, 0, NULL, 0);
}

/* ---- cuts ---- */

void nemesis_heal(void)
{
    memset(w.cut, 0, sizeof(w.cut));
}

/* True: something is cut now that was not. */
static bool cut(uint32_t a, uint32_t b, bool both)
{
    if (a == b)
        return false;
    bool news = !w.cut[a][b] || (both && !w.cut[b][a]);
    w.cut[a][b] = true;
    if (both)
        w.cut[b][a] = true;
    return news;
}

static void partition(void)
{
    uint32_t kind = (uint32_t)rng_below(4), one = (uint32_t)rng_between(1, w.p.nodes);
    uint64_t side = rng();
    bool both = rng_chance(600000), news = false;
    trace("partition kind %u", kind);
    for (uint32_t a = 1; a <= w.p.nodes; a++)
        for (uint32_t b = 1; b <= w.p.nodes; b++) {
            bool apart = (side >> a & 1) == 0 && (side >> b & 1) == 1;
            if (kind == 0 ? a == one : kind == 1 ? b == one : kind == 2 ? apart : rng_chance(200000))
                news |= cut(a, b, both);
        }
    w.s.partitions += news;
    w.s.one_way += news && !both;
    event_add(rng_between(100 * MS, 4 * SECOND), EVENT_HEAL, 0, 0, NULL, 0);
}

/* ---- machines ---- */

static struct machine *any_node(void)
{
    return &w.nodes[rng_between(1, w.p.nodes)];
}

static void tell_time(struct machine *n)
{
    n->node->now_ns = machine_local_time(n);
    raft_tick(n->raft, n->node->now_ns);
}

static void crash(struct machine *n)
{
    if (n->node == NULL)
        return;
    w.s.crashes++;
    machine_crash(n);
    event_add(rng_between(10 * MS, 3 * SECOND), EVENT_RESTART, n->number, 0, NULL, 0);
}

static void pause_node(struct machine *n)
{
    if (!n->up)
        return;
    w.s.pauses++;
    n->paused_until_ns = w.now_ns + rng_between(w.p.heartbeat_ns, 6 * w.p.election_ns);
    trace("node %u pauses", n->number);
}

static void wipe(struct machine *n)
{
    if (!atlas_can_spare(n))
        return;
    w.s.wipes++;
    trace("node %u loses its disk", n->number);
    if (n->node != NULL)
        machine_crash(n);
    machine_new_log(n);
    event_add(rng_between(10 * MS, 2 * SECOND), EVENT_RESTART, n->number, 0, NULL, 0);
}

static void black_out(void)
{
    w.s.black_outs++;
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        crash(&w.nodes[i]);
}

/* Mostly the node reads it soon. */
static bool damage_one(struct machine *n)
{
    bool being_read = n->node != NULL && (!n->up || n->node->log.phase != LOG_PHASE_READY);
    if (being_read || n->id.log == 0 || !atlas_can_spare(n) || !harm_disk(n))
        return false;
    trace("sectors of node %u go bad", n->number);
    if (rng_chance(800000))
        crash(n);
    return true;
}

/* Sectors go bad at rest, of one disk or of several of one make; at times all are read at once. */
static void damage(void)
{
    uint32_t harmed = 0;
    do
        harmed += damage_one(any_node());
    while (rng_chance(500000));
    if (harmed > 0 && rng_chance(200000))
        black_out();
}

static void stall(struct machine *n)
{
    n->disk.stalled_until_ns = w.now_ns + rng_between(w.p.election_ns / 2, 5 * w.p.election_ns);
    trace("disk of node %u stalls", n->number);
}

/* The clock runs on while the machine stood still. */
static void jump(struct machine *n)
{
    if (!n->up)
        return;
    w.s.jumps++;
    n->clock_local_ns = machine_local_time(n) + rng_below(3 * w.p.election_ns);
    n->clock_global_ns = w.now_ns;
}

static void transfer(void)
{
    struct machine *leader = leader_now(), *to = any_node();
    if (leader == NULL || leader == to || leader->paused_until_ns > w.now_ns)
        return;
    tell_time(leader);
    raft_transfer(leader->raft, to->id);
    machine_round(leader);
}

static bool propose(struct machine *leader, uint32_t mode, uint32_t count, const struct raft_change *changes,
                    uint64_t *counter)
{
    struct raft_conf_change change = {.mode = mode, .count = count};
    uint64_t index, term;
    for (uint32_t i = 0; i < count; i++)
        change.changes[i] = changes[i];
    if (raft_propose_conf(leader->raft, &change, &index, &term, NULL) != E_OK)
        return false;
    if (counter != NULL)
        ghost_count_change(index, term, counter);
    return true;
}

/* A voter becomes a learner or is taken out, in one step or through a joint configuration that somebody must leave by
 * hand; the membership rule takes it in again. */
static void move_member(void)
{
    const uint32_t modes[] = {RAFT_CHANGE_SIMPLE, RAFT_CHANGE_JOINT, RAFT_CHANGE_JOINT_STAY};
    struct machine *leader = leader_now(), *n = any_node();
    if (leader == NULL || leader->paused_until_ns > w.now_ns || n->id.log == 0 || !atlas_can_spare(n))
        return;
    struct raft_change change = {.op = rng_chance(500000) ? RAFT_ADD_LEARNER : RAFT_REMOVE, .id = n->id};
    tell_time(leader);
    if (propose(leader, modes[rng_below(3)], 1, &change, &w.s.members_moved))
        trace("node %u is to become %s", n->number, change.op == RAFT_REMOVE ? "no member" : "a learner");
    machine_round(leader);
}

/* logstore alone: what it had written stays in the disk's cache. */
static void restart_store(struct machine *n)
{
    if (!machine_enter(n) || !atlas_is_whole(n))
        return;
    w.s.store_restarts++;
    trace("logstore of node %u restarts", n->number);
    disk_interrupt(&n->disk);
    node_log_detach(n->node);
    node_log_attach(n->node, disk_probe(&n->disk));
    machine_round(n);
}

/* The tables stay too small here to make a window grow. */
static void grow_window(struct machine *n)
{
    if (machine_enter(n) && n->node->levels.cluster >= 3 && n->node->window.scale < 4)
        w.s.windows += node_window_double(n->node);
}

static void forget(struct machine *n)
{
    if (!n->up || n->paused_until_ns > w.now_ns)
        return;
    tell_time(n);
    if (rng_chance(500000)) {
        w.s.forgotten += n->raft->role == RAFT_FOLLOWER && n->raft->leader.node != 0;
        raft_forget_leader(n->raft);
    } else if (n->raft->role != RAFT_LEADER)
        raft_campaign(n->raft);
    else
        raft_unreachable(n->raft, any_node()->id);
    machine_round(n);
}

static uint64_t compete_until_ns;

/* All time out together: split votes. */
static void same_timeouts(void)
{
    uint64_t timeout_ns = rng_between(w.p.heartbeat_ns, w.p.election_ns);
    compete_until_ns = w.now_ns + timeout_ns + w.p.election_ns;
    for (uint32_t i = 1; i <= w.p.nodes; i++) {
        struct machine *n = &w.nodes[i];
        if (!n->up || n->paused_until_ns > w.now_ns || n->raft->role == RAFT_LEADER)
            continue;
        tell_time(n);
        raft_forget_leader(n->raft);
        raft_set_election_timeout(n->raft, timeout_ns);
        machine_round(n);
    }
}

/* Entries that mean nothing to the tables: a leader that was left behind gets a long tail that nobody wants. */
static void noise(void)
{
    for (uint32_t i = 1; i <= w.p.nodes; i++) {
        struct machine *n = &w.nodes[i];
        if (!n->up || n->paused_until_ns > w.now_ns || n->raft->role != RAFT_LEADER)
            continue;
        uint64_t junk[16], index, term;
        tell_time(n);
        for (uint64_t count = rng_below(4); count > 0; count--) {
            memset(junk, 0xff, sizeof(junk));
            junk[0] = rng() | 0xff;
            w.s.noise += raft_propose(n->raft, junk, rng_between(8, sizeof(junk)), &index, &term) == E_OK;
        }
        if (rng_chance(50000))
            operator_hasty_entry(n);
        operator_place_old_job(n);
        machine_round(n);
    }
}

/* The worst moment for a crash is right after a promise, or after a leader has just declared something committed; worse
 * yet while several want votes. */
void nemesis_promised(struct machine *n)
{
    uint32_t chance = w.p.crash_after_promise * (w.now_ns < compete_until_ns ? 5 : 1);
    if (w.formed && !w.calm && chance > 0 && rng_chance(chance))
        event_add(rng_below(w.p.delay_low_ns), EVENT_CRASH, n->number, n->life, NULL, 0);
}

/* Nobody hears it, and it may not know. */
static void isolate(struct machine *n)
{
    for (uint32_t other = 1; other <= w.p.nodes; other++)
        cut(n->number, other, true);
    event_add(rng_between(w.p.election_ns, 4 * w.p.election_ns), EVENT_HEAL, 0, 0, NULL, 0);
}

/* Who has just won is cut off with entries of its term that only its own disk gets: a log that is newer than the
 * others', and shorter. Who has just decided something for the first time, or another configuration, is cut off before
 * many know. */
void nemesis_leads(struct machine *n)
{
    if (!w.formed || w.calm || w.p.lonely == 0 || !rng_chance(w.p.lonely))
        return;
    w.s.lonely++;
    isolate(n);
    if (rng_chance(500000))
        event_add(rng_below(2 * w.p.flush_high_ns), EVENT_CRASH, n->number, n->life, NULL, 0);
}

static void crash_now(struct machine *n, uint64_t life)
{
    if (!n->up || n->life != life)
        return;
    if (rng_chance(400000)) {
        isolate(n);
        return;
    }
    w.s.crashes++;
    machine_crash(n); /* back at once, while the promise still matters, or when others have gone on */
    event_add(rng_chance(500000) ? rng_below(4 * MS) : rng_below(4 * w.p.election_ns), EVENT_RESTART, n->number, 0,
              NULL, 0);
}

/* At the oldest level, nodes of different images refuse each other. */
uint32_t older_level(void)
{
    return w.seed / 4 % 2 ? NODE_LEVEL_OLDEST : LEVEL_PREVIOUS_RELEASE;
}

static void upgrade(struct machine *n)
{
    if (n->level == TABLES_LEVEL_NOW)
        return;
    crash(n);
    n->level = TABLES_LEVEL_NOW;
    w.s.upgrades++;
    trace("node %u gets a newer build", n->number);
}

/* It was removed, or not known of, when the others went on without it: with what it has it can do nothing more. */
void nemesis_too_old(struct machine *n)
{
    event_add(0, EVENT_UPGRADE, n->number, n->life, NULL, 0);
}

/* An upgrade goes on, is rolled back, or is finalized. */
static void change_image(struct machine *n)
{
    if (n->level < TABLES_LEVEL_NOW) {
        upgrade(n);
    } else if (w.p.older && rng_chance(model.level < TABLES_LEVEL_NOW ? 100000 : 30000)) {
        crash(n);
        n->level = older_level();
        w.s.upgrades++;
    } else if (machine_enter(n)) {
        node_finalize(n->node);
        machine_round(n);
    }
}

static void strike(void)
{
    if (rng_chance(w.p.upgrade))
        change_image(any_node());
    if (rng_chance(w.p.same_timeouts))
        same_timeouts();
    if (rng_chance(w.p.crash))
        crash(any_node());
    if (rng_chance(w.p.pause))
        pause_node(any_node());
    if (rng_chance(w.p.partition))
        partition();
    if (rng_chance(w.p.wipe))
        wipe(any_node());
    if (rng_chance(w.p.damage))
        damage();
    if (rng_chance(w.p.transfer))
        transfer();
    if (rng_chance(w.p.member / 4))
        move_member();
    if (rng_chance(w.p.member))
        operator_request_role(any_node());
    if (rng_chance(w.p.rotate_key))
        operator_rotate_key(any_node());
    if (rng_chance(w.p.store_restart))
        restart_store(any_node());
    if (rng_chance(w.p.grow_window))
        grow_window(any_node());
    if (rng_chance(w.p.stall))
        stall(any_node());
    if (rng_chance(w.p.jump))
        jump(any_node());
    if (rng_chance(w.p.forget))
        forget(any_node());
}

/* ---- operators ---- */

/* What the membership rule never does by itself. */
static void leave_by_hand(struct machine *leader)
{
    const struct raft_conf *conf = raft_conf_now(leader->raft);
    if (raft_conf_is_joint(conf) && !conf->auto_leave)
        propose(leader, RAFT_CHANGE_LEAVE, 0, NULL, NULL);
}

/* In the calm all that was wished is taken back, and the leadership goes round: sessions of the living outlast that. */
static bool going_round = true;

static void administer(void)
{
    struct machine *leader = leader_now();
    if (leader == NULL || leader->paused_until_ns > w.now_ns)
        return;
    tell_time(leader);
    leave_by_hand(leader);
    if (w.calm)
        operator_clear_roles(leader);
    machine_round(leader);
    if (w.calm && going_round && rng_chance(w.p.going_round))
        transfer();
}

void nemesis_end(void)
{
    going_round = false;
}

/* ---- calm ---- */

/* Of the newest configurations, not just of the last: the nodes that stay may not know that it is committed, and one
 * that restarts may have to learn it anew. */
static bool is_core_enough(void)
{
    for (uint32_t back = 0; ghost_conf_before(back) != NULL; back++)
        if (!atlas_has_quorum(ghost_conf_before(back), NULL))
            return false;
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        if (!atlas_is_enough_for_pending(&w.nodes[i], NULL))
            return false;
    return true;
}

/* A wish that may yet be carried out takes more voters away, on the word of who was heard a moment ago. */
static bool is_wish_pending(const struct machine *n)
{
    for (uint32_t i = 1; n->up && i <= w.p.nodes; i++) {
        const struct tables_node *row = tables_node(n->tables, node_number_at(i));
        if (row != NULL && row->wish != TABLES_WISH_NONE)
            return true;
    }
    return atlas_is_wish_in_log(n) || operator_is_waiting(n);
}

/* Leaves out nodes by chance as long as the rest is a quorum. */
static void choose_core(void)
{
    bool wished_at_calm = false;
    memset(w.broken, 0, sizeof(w.broken));
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        wished_at_calm |= is_wish_pending(&w.nodes[i]) || model.nodes[i].wish != TABLES_WISH_NONE;
    if (wished_at_calm)
        return;
    for (uint32_t tries = 0; tries < w.p.nodes; tries++) {
        uint32_t one = (uint32_t)rng_between(1, w.p.nodes);
        bool was = w.broken[one];
        w.broken[one] = true;
        if (!is_core_enough())
            w.broken[one] = was; /* a disk that was lost may leave no room for more: then all stay */
    }
}

/* An operator who takes a vote away just as another voter loses its disk has lost the majority. */
bool nemesis_lost_majority(void)
{
    bool lost = !atlas_has_quorum(ghost_conf_now(), NULL);
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        lost |= !atlas_is_enough_for_pending(&w.nodes[i], NULL);
    w.s.majorities_lost += lost;
    return lost;
}

static uint64_t term_before[NODES_AT_MOST + 1]; /* of who is cut off in the calm, when that begins */

/* It hands over, or gives up its vote. */
static bool is_leaving(const struct machine *leader)
{
    const struct raft_conf *conf = &leader->raft->conf;
    return leader->raft->transferee.node != 0 || raft_conf_is_joint(conf) || !raft_conf_is_voter(conf, leader->id) ||
           leader->raft->conf_last > leader->raft->applied || is_wish_pending(leader);
}

const struct machine *nemesis_return(void)
{
    const struct machine *leader = NULL;
    for (uint32_t i = 1; i <= w.p.nodes; i++) {
        const struct machine *n = &w.nodes[i];
        bool leads = !w.broken[i] && n->up && n->raft->role == RAFT_LEADER;
        if (leads && (leader == NULL || n->raft->term > leader->raft->term))
            leader = n;
    }
    for (uint32_t i = 1; i <= w.p.nodes && leader != NULL; i++) {
        if (!w.unreachable[i])
            continue;
        if (term_before[i] > leader->raft->term)
            return NULL;
        w.unreachable[i] = false;
        w.broken[i] = !w.nodes[i].up;
        w.s.returns += w.nodes[i].up;
    }
    nemesis_heal();
    return leader != NULL && !is_leaving(leader) ? leader : NULL;
}

/* A node that has just been reconnected may have no link to the leader yet. */
static bool follows(const struct machine *n, const struct machine *leader)
{
    return n != NULL && n->up && !w.broken[n->number] && (n == leader || raft_id_equal(n->raft->leader, leader->id));
}

const struct machine *nemesis_spare_voter(const struct machine *leader)
{
    const struct raft_conf *conf = &leader->raft->conf;
    for (uint32_t i = 1; i <= w.p.nodes; i++) {
        uint8_t votes[RAFT_MEMBERS_MAX] = {0};
        for (uint32_t m = 0; m < conf->count; m++) {
            const struct machine *n = machine_of(conf->members[m].id);
            votes[m] = follows(n, leader) && n->number != i ? RAFT_VOTE_YES : RAFT_VOTE_NO;
        }
        const struct machine *victim = &w.nodes[i];
        if (victim == leader || w.broken[i] || !raft_conf_is_voter(conf, victim->id) ||
            raft_conf_vote_result(conf, votes) != RAFT_VOTE_WON)
            continue;
        return victim;
    }
    return NULL;
}

bool nemesis_part(const struct machine *leader)
{
    const struct machine *victim = nemesis_spare_voter(leader);
    return victim != NULL && cut(leader->number, victim->number, true);
}

void nemesis_calm(void)
{
    w.calm = true;
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        upgrade(&w.nodes[i]);
    nemesis_heal();
    choose_core();
    for (uint32_t i = 1; i <= w.p.nodes; i++) {
        struct machine *n = &w.nodes[i];
        n->disk.stalled_until_ns = 0;
        n->paused_until_ns = 0;
        trace("calm: node %u is %s", i, w.broken[i] ? "broken" : "of the core");
        if (w.broken[i] && n->up && rng_chance(500000)) {
            n->disk.stalled_until_ns = UINT64_MAX / 2; /* it hears and speaks, but can keep nothing any more */
            trace("calm: node %u keeps nothing, role %d", i, (int)n->raft->role);
        } else if (w.broken[i]) {
            bool deaf = rng_chance(500000); /* it is heard, and hears nobody */
            w.unreachable[i] = true;
            term_before[i] = n->raft->term;
            for (uint32_t other = 1; other <= w.p.nodes; other++)
                cut(other, i, !deaf);
        } else if (!n->up) {
            machine_start(n);
        }
    }
}

void nemesis_event(struct event *e)
{
    if (e->kind == EVENT_ADMIN) {
        administer();
        event_add(2 * w.p.election_ns, EVENT_ADMIN, 0, 0, NULL, 0);
    } else if (w.calm) {
        return;
    } else if (e->kind == EVENT_RESTART) {
        if (!w.nodes[e->who].up)
            machine_start(&w.nodes[e->who]);
    } else if (e->kind == EVENT_HEAL) {
        nemesis_heal();
    } else if (e->kind == EVENT_UPGRADE) {
        if (w.nodes[e->who].life == e->life)
            upgrade(&w.nodes[e->who]);
    } else if (e->kind == EVENT_CRASH) {
        crash_now(&w.nodes[e->who], e->life);
    } else if (e->kind == EVENT_NOISE) {
        noise();
        event_add(w.p.noise_every_ns, EVENT_NOISE, 0, 0, NULL, 0);
    } else {
        strike();
        event_add(w.p.nemesis_every_ns, EVENT_NEMESIS, 0, 0, NULL, 0);
    }
}
