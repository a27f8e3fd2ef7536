/* Links and what comes over them: sessions, hellos, loads, and the way to each part. */
#include "../node_state.h"

#define HELLO_BYTES (86u + HELLO_VERSION_BYTES)
#define LOAD_BYTES  (40u + MEMBERS_WHY_BYTES)

#define TURNED_AWAY_NS (10 * SECOND_NS) /* between lines of log on that, for each reason */

uint32_t node_other_slot(const struct node *n, const struct other *o)
{
    return (uint32_t)(o - n->others);
}

struct other *node_other_by_raft(struct node *n, uint64_t raft_node)
{
    const uint32_t slot = link_slot_of(n->link, raft_node);
    struct other *o = slot < LINK_PEERS_MAX ? &n->others[slot] : NULL;
    return o && o->session && o->node_id[0] == raft_node ? o : NULL;
}

struct other *node_other_by_number(struct node *n, uint32_t number)
{
    struct other *o = node_number_is_valid(number) ? &n->others[n->links.slots[number]] : NULL;
    return o && o->session && o->number == number ? o : NULL;
}

struct link_peer_view node_link_to_leader(struct node *n)
{
    struct link_peer_view view = {0};
    const struct raft_id leader = n->raft_running ? raft_brief(n->raft).leader : (struct raft_id){0, 0};
    const struct other *o = leader.log ? node_other_by_raft(n, leader.node) : NULL;
    if (o)
        link_peer(n->link, node_other_slot(n, o), &view);
    return view;
}

void node_link_doubt(struct node *n, uint32_t number)
{
    const struct other *o = node_other_by_number(n, number);
    if (o)
        link_doubt(n->link, n->now_ns, node_other_slot(n, o), o->session);
}

bool node_send_control(struct node *n, const struct other *o, enum control kind, const void *data, size_t bytes)
{
    uint8_t head = (uint8_t)kind;
    uint32_t number;
    return link_send(n->link, node_other_slot(n, o), o->session, LINK_RAFT, &head, 1, data, bytes, &number) == E_OK;
}

/* ---- hellos: what a node is, beyond its link identity ---- */

/* By which a recovery by hand knows the best log. */
static void put_log_end(const struct node *n, struct wire_writer *w)
{
    uint64_t last = n->raft_running ? raft_brief(n->raft).last : 0, term;
    if (!n->raft_running || !raft_term_at(n->raft, last, &term))
        term = 0;
    wire_put_u64(w, n->epoch);
    wire_put_u64(w, term);
    wire_put_u64(w, last);
}

static void send_hello(struct node *n, struct other *o)
{
    uint8_t bytes[HELLO_BYTES];
    struct wire_writer w = wire_writer(bytes, sizeof(bytes));
    if (n->recovery
            .wipe) /* the session has proven a log that is no more, and may still carry the word of that to who asked */
        return;
    bool cluster_known = n->stage != STAGE_BLANK && !n->recovery.adopting; /* what is being recovered is not yet so */
    wire_put_u8(&w, (uint8_t)(n->recovery.adopting ? STAGE_BLANK : n->stage));
    wire_put_u8(&w, (uint8_t)n->config.voter);
    const uint32_t number = node_number(n);
    wire_put_u8(&w, number <= NODES_MAX ? (uint8_t)number : 0);
    wire_put_u8(&w, (uint8_t)(n->config.genesis | n->durable << 1 | node_log_usable(n) << 2 |
                              n->consensus.was_led << 3 | node_log_failing(n) << 4 | (n->recorded_number != 0) << 5));
    wire_put_u32(&w, node_trouble(n));
    wire_put_u64(&w, cluster_known ? n->cluster_id[0] : 0);
    wire_put_u64(&w, cluster_known ? n->cluster_id[1] : 0);
    wire_put_id(&w, n->log_id);
    put_log_end(n, &w);
    wire_put_u32(&w, n->config.level);
    wire_put_u64(&w, n->space.snapshot_room);
    node_version_put(n, &w);
    if (number > NODES_MAX)
        wire_put_u16(&w, (uint16_t)number);
    if (node_send_control(n, o, CONTROL_HELLO, bytes, w.used))
        o->told_leaderless = !n->consensus.was_led;
}

#define PEERS_PER_ROUND 7u

uint32_t node_link_rounds(const struct node *n)
{
    return n->others_end ? (n->others_end + PEERS_PER_ROUND - 1) / PEERS_PER_ROUND : 1;
}

static bool has_turn(const struct node *n, const struct other *o, uint32_t round)
{
    return (node_other_slot(n, o) + round) % node_link_rounds(n) == 0;
}

/* A cluster without a leader waits only for these pairs. If its learners all talked to each other as often, that
 * traffic would keep it from recovering. */
static bool one_may_lead(const struct node *n, const struct other *o)
{
    if (node_is_urgent(n))
        return true;
    if (!n->raft_running || no_raft_conf(n))
        return o->hello.voter;
    return raft_conf_is_voter(raft_conf_now(n->raft), raft_id_of(o->node_id, o->log_id));
}

static void plan_hello(struct node *n)
{
    const bool is_well = node_state(n) == CLUSTER_MEMBER && node_log_usable(n);
    n->links.hello_due_ns = n->now_ns + (is_well ? 30 : 1) * HELLO_NS;
    n->links.numbers_changed = true;
}

void node_hello_all(struct node *n)
{
    for (uint32_t i = 0; i < n->others_end; i++) {
        if (n->others[i].session)
            send_hello(n, &n->others[i]);
    }
    n->hello_changed = false;
    plan_hello(n);
}

/* `raft recover` must learn at once that a leader is back. */
static bool needs_each_hello(const struct node *n, const struct other *o)
{
    return one_may_lead(n, o) || (o->told_leaderless && n->consensus.was_led);
}

static void hello_in_turn(struct node *n)
{
    n->links.hello_round++;
    for (uint32_t i = 0; i < n->others_end; i++) {
        struct other *o = &n->others[i];
        if (o->session && (has_turn(n, o, n->links.hello_round) || needs_each_hello(n, o)))
            send_hello(n, o);
    }
    plan_hello(n);
}

/* A later release may say more than is known here. */
static bool read_hello(struct wire_reader *r, struct hello *h)
{
    h->stage = wire_get_u8(r);
    h->voter = wire_get_u8(r);
    h->number = wire_get_u8(r);
    uint32_t flags = wire_get_u8(r);
    uint32_t trouble = wire_get_u32(r);
    h->trouble = (enum trouble)trouble;
    h->genesis = flags & 1;
    h->durable = flags >> 1 & 1;
    h->ready = flags >> 2 & 1;
    h->led = flags >> 3 & 1;
    h->log_failing = flags >> 4 & 1;
    h->had_number = flags >> 5 & 1;
    wire_get_id(r, h->cluster_id);
    wire_get_id(r, h->log_id);
    uint64_t epoch = wire_get_u64(r);
    h->epoch = (uint32_t)epoch;
    h->last_term = wire_get_u64(r);
    h->last_index = wire_get_u64(r);
    h->level = wire_get_u32(r);
    h->snapshot_room = wire_left(r) ? wire_get_u64(r) : 0;
    node_version_get(r, h);
    if (!h->number && wire_left(r))
        h->number = wire_get_u16(r);
    return !r->failed && h->level && h->stage <= STAGE_STARTED && h->voter <= NODE_VOTERS_MAX &&
           h->number <= CLUSTER_NODES_MAX && trouble < TROUBLE_COUNT && epoch && epoch <= EPOCH_MAX;
}

/* ---- calls ---- */

#define CALLS_NUMBER                                                                                                   \
    0u /* the kind of a message of the calls channel that says the sender's number; calls have others */

/* Channels do not wait for each other: a call may come before the hello that was sent long before it. So what a call
 * needs goes before it on its own channel. Only a number above NODES_MAX has a second byte. */
static bool say_number(struct node *n, const struct other *o)
{
    const uint32_t own = node_number(n), count = own > NODES_MAX ? 3 : 2;
    const uint8_t bytes[3] = {CALLS_NUMBER, (uint8_t)own, (uint8_t)(own >> 8)};
    uint32_t number;
    return link_send(n->link, node_other_slot(n, o), o->session, LINK_CALLS, bytes, count, "", 0, &number) == E_OK;
}

/* Remote calls name nodes by number; once both are known they may go there: a call from a node without a number means
 * nothing to who gets it. */
static void tell_calls(struct node *n, struct other *o)
{
    uint32_t number = o->said;
    if (node_other_is_removed(n, o) || node_is_removed(n) || node_number_is_anothers(n, o))
        number = 0;
    if (o->told && o->number != number) {
        n->hooks.session_end(n->hooks.context, o->number);
        o->told = false;
        o->number = 0;
        n->links.numbers_changed = true;
    }
    if (o->told || !number || !node_number(n) || number == node_number(n) || node_other_by_number(n, number) ||
        !say_number(n, o))
        return;
    o->number = number;
    o->told = true;
    n->links.slots[number] = (uint16_t)node_other_slot(n, o);
    n->links.highest_number = larger(n->links.highest_number, number);
    node_set_add(&n->links.calling, number);
    n->hooks.session_begin(n->hooks.context, number, o->boot_id);
}

/* Where it is, or what gives way to it: of nodes that nobody knows the oldest, since anybody with a key that was
 * dropped can say that it is many, and only then a member. */
static struct refused *place_of_refused(struct node *n, const uint64_t node_id[2])
{
    struct refused *to = NULL;
    bool to_known = false;
    for (uint32_t i = 0; i < REFUSED_MAX; i++) {
        struct refused *r = &n->links.refused[i];
        if (same_id(r->node_id, node_id))
            return r;
        bool known = n->tables && n->now_ns - r->at_ns < REFUSED_NS && tables_node_by_id(n->tables, r->node_id);
        if (!to || known < to_known || (known == to_known && r->at_ns < to->at_ns)) {
            to = r;
            to_known = known;
        }
    }
    return to;
}

/* Remembered for a while. True: it is news. */
static bool remember_refused(struct node *n, const uint64_t node_id[2], const uint64_t cluster_id[2], uint32_t reason)
{
    struct refused *to = place_of_refused(n, node_id);
    bool news = !same_id(to->node_id, node_id) || to->reason != reason || n->now_ns - to->at_ns >= REFUSED_NS;
    *to = (struct refused){{node_id[0], node_id[1]}, {cluster_id[0], cluster_id[1]}, n->now_ns, reason};
    if (reason == LINK_OTHER_CLUSTER)
        node_recover_saw(n, cluster_id);
    return news;
}

/* Both take part, and in different clusters: the session began before one of them had read its disk. */
static bool of_another_cluster(const struct node *n, const struct hello *h)
{
    return h->stage == STAGE_STARTED && n->stage == STAGE_STARTED && !n->recovery.adopting &&
           !same_id(h->cluster_id, n->cluster_id);
}

static void report_to(struct node *n, const struct other *o);

static void take_hello(struct node *n, struct other *o, struct wire_reader *r)
{
    struct hello h;
    if (!read_hello(r, &h)) {
        link_drop(n->link, node_other_slot(n, o), o->session);
        return;
    }
    if (!same_id(h.log_id, o->log_id)) { /* it has another log since: then another session is to prove that */
        link_drop(n->link, node_other_slot(n, o), o->session);
        return;
    }
    if (of_another_cluster(n, &h)) {
        send_hello(n, o);
        remember_refused(n, o->node_id, h.cluster_id, LINK_OTHER_CLUSTER);
        link_drop(n->link, node_other_slot(n, o), o->session);
        return;
    }
    node_version_negotiate(n, o, &h);
    if (h.ready || !o->heard)
        o->ready_ns = n->now_ns;
    if (!o->heard)
        report_to(n, o);
    o->hello = h;
    o->hello_ns = n->now_ns;
    o->heard = true;
    o->said = h.number ? h.number : o->said; /* an older hello may come after a newer word of the calls channel */
    tell_calls(n, o);
    n->genesis.genesis_due_ns = 0;
    node_members_heard(n, o);
    node_seen_check(n, o);
}

/* ---- loads ---- */

/* What this log will have for ever. */
static uint64_t applied(const struct node *n)
{
    return n->raft_running ? raft_brief(n->raft).applied : 0;
}

static size_t write_report(const struct node *n, uint8_t bytes[LOAD_BYTES])
{
    struct wire_writer w = wire_writer(bytes, LOAD_BYTES);
    wire_put_u64(&w, n->load.free_bytes);
    wire_put_u32(&w, n->load.running);
    wire_put_u32(&w, n->load.busy_percent);
    wire_put_u64(&w, n->now_ns);
    wire_put_u64(&w, applied(n));
    node_members_words(n, &w);
    return w.used;
}

static void report_to(struct node *n, const struct other *o)
{
    uint8_t report[LOAD_BYTES];
    link_send_datagram(n->link, node_other_slot(n, o), o->session, report, write_report(n, report));
}

/* In a large cluster a follower reports to the other followers in turn, so its idle traffic does not grow. Leases rest
 * on the reports to the leader, or to those who may become it, which are never skipped. */
static void send_loads(struct node *n)
{
    const struct raft_id leader = n->raft_running ? raft_brief(n->raft).leader : (struct raft_id){0, 0};
    const bool leads = leader.log && leader.node == n->config.node_id[0];
    link_stretch(n->link, node_link_rounds(n));
    n->links.load_round++;
    for (uint32_t i = 0; i < n->others_end; i++) {
        const struct other *o = &n->others[i];
        if (!o->session)
            continue;
        const bool is_for_lease = leader.log ? o->node_id[0] == leader.node : one_may_lead(n, o);
        if (leads || is_for_lease || has_turn(n, o, n->links.load_round))
            report_to(n, o);
    }
}

static void take_load(struct node *n, struct other *o, const struct link_event *event)
{
    struct wire_reader r = wire_reader(event->data, event->bytes);
    struct node_load load = {.free_bytes = wire_get_u64(&r)};
    load.running = wire_get_u32(&r);
    load.busy_percent = wire_get_u32(&r);
    uint64_t stamp_ns = wire_get_u64(&r), applied = wire_get_u64(&r);
    if (r.failed || stamp_ns < o->load_stamp_ns) /* datagrams may overtake each other */
        return;
    node_members_take_words(n, o, &r);
    node_seen_note(n, o, applied);
    o->load = load;
    o->load_ns = n->now_ns;
    o->load_stamp_ns = stamp_ns;
}

/* ---- events ---- */

static void take_control(struct node *n, struct other *o, const struct link_event *event)
{
    struct wire_reader r = wire_reader(event->data, event->bytes);
    const uint32_t kind = wire_get_u8(&r);
    if (o->hello.is_refused && kind != CONTROL_HELLO && kind != CONTROL_REBOOT && kind != CONTROL_POWER)
        return;
    switch (kind) {
    case CONTROL_RAFT:
        node_take_raft(n, o, event->data + 1, event->bytes - 1);
        break;
    case CONTROL_HELLO:
        take_hello(n, o, &r);
        break;
    case CONTROL_PREPARE:
        node_take_prepare(n, o, &r);
        break;
    case CONTROL_PREPARED:
        node_take_prepared(n, o, &r);
        break;
    case CONTROL_START:
        node_take_start(n, o, &r);
        break;
    case CONTROL_PROPOSE:
        node_take_propose(n, o, event->data + 1, event->bytes - 1);
        break;
    case CONTROL_MEMBERS:
        node_take_members(n, o, &r);
        break;
    case CONTROL_MEMBERS_ANSWER:
        node_take_members_answer(n, &r);
        break;
    case CONTROL_REMOVED:
        node_take_removed(n, &r);
        break;
    case CONTROL_OLDER:
        node_take_older(n, &r);
        break;
    case CONTROL_KEY:
        node_take_key(n, &r);
        break;
    case CONTROL_REBOOT:
        n->reboot_wanted |= !node_other_is_removed(n, o);
        break;
    case CONTROL_POWER:
        node_take_power(n, o, &r);
        break;
    case CONTROL_RENEWED:
        if (!node_lease_take(n, &r))
            link_drop(n->link, event->peer, event->session);
        break;
    default:
        link_drop(n->link, event->peer, event->session);
    }
}

/* 0: the message is of another kind. */
static uint32_t said_number(const struct link_event *event)
{
    if (event->channel != LINK_CALLS || event->bytes < 2 || event->bytes > 3 || event->data[0] != CALLS_NUMBER)
        return 0;
    const uint32_t number = event->data[1] | (event->bytes == 3 ? event->data[2] << 8 : 0);
    return node_number_is_valid(number) && (number > NODES_MAX) == (event->bytes == 3) ? number : 0;
}

static void take_message(struct node *n, struct other *o, const struct link_event *event)
{
    if (event->channel == LINK_RAFT) {
        take_control(n, o, event);
    } else if (said_number(event)) {
        o->said = said_number(event);
        tell_calls(n, o);
    } else if (!o->told || event->channel != LINK_CALLS ||
               !n->hooks.call_message(n->hooks.context, o->number, event->data, event->bytes)) {
        link_drop(n->link, event->peer, event->session);
    }
}

static void link_up(struct node *n, struct other *o, const struct link_event *event)
{
    struct link_peer_view view;
    bool known = link_peer(n->link, event->peer, &view);
    ASSERT(known);
    memset(o, 0, sizeof(*o));
    o->session = event->session;
    n->links.up++;
    memcpy(o->node_id, view.identity.node_id, sizeof(o->node_id));
    memcpy(o->boot_id, view.identity.boot_id, sizeof(o->boot_id));
    memcpy(o->log_id, view.identity.log_id, sizeof(o->log_id));
    memcpy(o->log_key, view.log_key, sizeof(o->log_key));
    send_hello(n, o);
}

static void link_down(struct node *n, struct other *o)
{
    if (o->told)
        n->hooks.session_end(n->hooks.context, o->number);
    if (n->raft_running && o->heard)
        raft_unreachable(n->raft, raft_id_of(o->node_id, o->hello.log_id));
    node_lead_link_ended(n, o->number);
    n->links.up--;
    n->links.numbers_changed |= o->told;
    memset(o, 0, sizeof(*o));
}

/* Of two machines with one node id the one that came first after this node's start may be the wrong one: whose log was
 * refused, or who takes part in nothing, keeps no member out. */
static void make_way(struct node *n, const struct link_event *event)
{
    const struct other *o = node_other_by_raft(n, event->node_id[0]);
    if (!o || !o->heard)
        return;
    bool refused =
        o->hello.trouble == TROUBLE_OLDER || o->hello.trouble == TROUBLE_MOVED || o->hello.trouble == TROUBLE_FAILED;
    bool blank = o->hello.ready && o->hello.stage != STAGE_STARTED && !no_id(n->cluster_id) &&
                 same_id(event->cluster_id, n->cluster_id);
    if (refused || blank)
        link_shun(n->link, n->now_ns, node_other_slot(n, o), o->session);
}

#define TWIN_EVERY_NS (15 * SECOND_NS) /* it says hello more often */
#define TWIN_SURE_NS  (8 * SECOND_NS)

static bool is_there(const struct node *n, const struct twin *t)
{
    return t->ns && n->now_ns - t->ns < TWIN_EVERY_NS;
}

static void note_twin(struct node *n, struct twin *t)
{
    if (!is_there(n, t))
        t->since_ns = n->now_ns;
    t->ns = n->now_ns;
}

/* One hello may be an old one of this very machine, played again. */
static bool is_sure(const struct node *n, const struct twin *t)
{
    return is_there(n, t) && t->ns - t->since_ns >= TWIN_SURE_NS;
}

bool node_has_twin(const struct node *n)
{
    return is_sure(n, &n->links.twin) || is_sure(n, &n->links.namesake);
}

/* Who may have the UUID of this machine would take the same next id: then neither does. */
bool node_has_namesake(const struct node *n)
{
    return is_sure(n, &n->links.namesake) && !is_there(n, &n->links.twin);
}

static void refused(struct node *n, const struct link_event *event)
{
    static const char *const why[] = {
        [LINK_SAME_NODE] = "it has the same node id as this one (cloned disk or placeholder UUID?)",
        [LINK_OTHER_CLUSTER] = "it is in another cluster with this name and key, or in an older epoch",
        [LINK_OLD_KEY] = "it has a cluster key that was dropped; `key enter` there gives it the new one",
        [LINK_FALSE_LOG] = "it has the cluster key but the wrong log key",
        [LINK_TWIN] = "it has the node id of another running node (cloned machine or placeholder UUID?)"};
    uint64_t *said_ns = &n->links.turned_away_said_ns[event->reason];
    if (event->reason == LINK_SAME_NODE)
        note_twin(n, !(event->flags & IDENTITY_MOVED) != node_id_is_own(n) ? &n->links.namesake : &n->links.twin);
    if (event->reason == LINK_TWIN)
        make_way(n, event);
    if (event->reason == LINK_KEY_DROPPED) {
        node_keys_told_dropped(n);
    } else if (remember_refused(n, event->node_id, event->cluster_id, event->reason) &&
               (!*said_ns || n->now_ns - *said_ns >= TURNED_AWAY_NS)) {
        *said_ns = n->now_ns;
        node_say_warning(n, "cluster: a node was rejected: ", why[event->reason]);
    }
}

/* ---- frames of strangers, in the log ---- */

static void say_refused(struct node *n, const struct link_statistics *s, uint32_t which, uint64_t count)
{
    static const char *const why[SEAL_COUNTERS] = {"with a different cluster key", "replayed",
                                                   "damaged or altered",           "from another cluster",
                                                   "with a dropped key",           "over the handshake rate limit",
                                                   "with the wrong log key"};
    char words[96];
    struct text t = text_begin(words, sizeof(words));
    text_format(&t, "%lu %s, the last from ", count - n->links.refused_said[which].count, why[which]);
    const uint32_t ipv4 = s->rejected_from[which].ipv4;
    text_format(&t, "%u.%u.%u.%u", ipv4 & 255, ipv4 >> 8 & 255, ipv4 >> 16 & 255, ipv4 >> 24);
    node_say_warning(n, "cluster: frames were refused: ", words);
    n->links.refused_said[which].count = count;
    n->links.refused_said[which].said_ns = n->now_ns;
}

static void say_stalls(struct node *n, uint64_t count)
{
    if (count == n->links.stalls_said.count ||
        (n->links.stalls_said.said_ns && n->now_ns - n->links.stalls_said.said_ns < REFUSED_NS))
        return;
    node_say_warning(n, "cluster: a link has stalled: ", "restarting it (are long frames lost, or is memory short?)");
    n->links.stalls_said.count = count;
    n->links.stalls_said.said_ns = n->now_ns;
}

/* Of each kind at most a line a minute, however many come. */
static void watch_refused(struct node *n)
{
    struct link_statistics s;
    uint64_t counts[SEAL_COUNTERS];
    if (n->now_ns < n->links.refused_look_ns)
        return;
    n->links.refused_look_ns = n->now_ns + SECOND_NS;
    link_statistics(n->link, &s);
    say_stalls(n, s.stalls);
    memcpy(counts, &s.rejected, sizeof(counts));
    for (uint32_t i = 0; i < SEAL_COUNTERS; i++) {
        uint64_t said_ns = n->links.refused_said[i].said_ns;
        if (counts[i] != n->links.refused_said[i].count && (!said_ns || n->now_ns - said_ns >= REFUSED_NS))
            say_refused(n, &s, i, counts[i]);
    }
}

static void take_event(struct node *n, const struct link_event *event)
{
    struct other *o = event->peer < LINK_PEERS_MAX ? &n->others[event->peer] : NULL;
    if (o && event->peer >= n->others_end)
        n->others_end = event->peer + 1;
    if (event->kind == LINK_REFUSED)
        refused(n, event);
    else if (event->kind == LINK_UP)
        link_up(n, o, event);
    else if (o->session != event->session)
        return; /* of a session that is over */
    else if (event->kind == LINK_DOWN)
        link_down(n, o);
    else if (event->kind == LINK_DATAGRAM)
        take_load(n, o, event);
    else
        take_message(n, o, event);
}

void node_links_run(struct node *n)
{
    struct link_event event;
    while (link_next_event(n->link, &event)) {
        take_event(n, &event);
        link_event_done(n->link, &event);
    }
}

/* ---- what goes out ---- */

/* False: some go out when the link's queue has drained a little. */
static bool send_calls(struct node *n, const struct other *o)
{
    size_t bytes;
    uint32_t number;
    const uint8_t *message;
    while (o && (message = n->hooks.call_next(n->hooks.context, o->number, &bytes))) {
        if (bytes == 0) {
            link_drop(n->link, node_other_slot(n, o), o->session);
            break;
        }
        err_t err = link_send(n->link, node_other_slot(n, o), o->session, LINK_CALLS, message, bytes, "", 0, &number);
        if (err == E_FULL)
            return false;
        n->hooks.call_sent(n->hooks.context, o->number);
    }
    return true;
}

static void serve_calls(struct node *n)
{
    while (n->links.numbers_changed) {
        n->links.numbers_changed = false;
        for (uint32_t i = 0; i < n->others_end; i++) {
            if (n->others[i].said)
                tell_calls(n, &n->others[i]);
        }
    }
    if (n->hooks.calls_waiting)
        n->hooks.calls_waiting(n->hooks.context, &n->links.calling);
    EACH_NODE_OF (number, &n->links.calling) {
        if (send_calls(n, node_other_by_number(n, number)))
            node_set_remove(&n->links.calling, number);
    }
}

void node_links_say(struct node *n)
{
    if (n->hello_changed)
        node_hello_all(n); /* before calls: they are refused by who does not know our number */
    else if (n->now_ns >= n->links.hello_due_ns)
        hello_in_turn(n);
    if (n->now_ns >= n->links.load_due_ns) {
        n->links.load_due_ns =
            n->now_ns + (n->tables ? lease_renew_over(n->tables, node_link_to_leader(n).rtt_ns) / 2 : LOAD_NS);
        link_vet_again(n->link);         /* the tables may say more than when they began */
        n->links.numbers_changed = true; /* the news of a removal ends with time, and a link may have been full */
        send_loads(n);
    }
    serve_calls(n);
    watch_refused(n);
    const uint32_t expected = n->config.voter_count ? n->config.voter_count - (n->config.voter != 0) : 1;
    const bool has_twin = is_there(n, &n->links.twin) || is_there(n, &n->links.namesake); /* it needs our hellos */
    link_seek(n->link, n->links.up < expected || has_twin);
}
