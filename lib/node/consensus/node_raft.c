/* Consensus, mounted: its messages over the links, its writes to the log, its entries into the tables. */
#include "../node_state.h"

#define MESSAGE_BYTES  32768u
#define PERSIST_BYTES  65536u
#define APPLY_BYTES    65536u
#define CHUNK_BYTES    16384u
#define INFLIGHT_SHORT 1u
#define PROMPT_MEMBERS 8u
#define ROW_BYTES      64u /* applying a row costs about as much as capturing so many bytes */

/* The next write usually comes within this time and brings the news along; a message costs as much as the write. Nobody
 * waits for it: who does is told at once. */
#define COMMIT_NOTICE_NS 5000000ull

/* ---- the tables ---- */

static void *take_chunk(void *context)
{
    return node_take(context, TABLES_CHUNK_BYTES);
}

static void chunk_back(void *context, void *chunk)
{
    node_give(context, chunk, TABLES_CHUNK_BYTES);
}

/* What concerns another node should reach it soon: who waits for a lock there, for one. */
static void tell_soon(struct node *n, uint32_t number)
{
    const struct other *o = n->lead.leading ? node_other_by_number(n, number) : NULL;
    if (o)
        raft_commit_wanted(n->raft, raft_id_of(o->node_id, o->hello.log_id), raft_brief(n->raft).commit);
}

static void tables_event(void *context, const struct tables_event *event)
{
    struct node *n = context;
    tell_soon(n, event->node);
    n->hooks.event(n->hooks.context, event);
}

err_t node_tables_new(struct node *n, struct tables **tables_out)
{
    struct tables_memory memory = {take_chunk, n, chunk_back};
    err_t err = tables_init(&memory, n->cluster_id, n->epoch, tables_out);
    n->consensus.watcher = (struct tables_watcher){tables_event, n};
    if (err)
        return err;
    tables_pretend_level(*tables_out, n->config.level);
    tables_watch(*tables_out, &n->consensus.watcher);
    return E_OK;
}

err_t node_tables_make(struct node *n)
{
    return n->tables ? E_OK : node_tables_new(n, &n->tables);
}

/* ---- beginning ---- */

void node_fail(struct node *n, const char *why)
{
    node_fail_as(n, TROUBLE_FAILED, why);
}

void node_fail_as(struct node *n, enum trouble trouble, const char *why)
{
    if (!n->problem)
        node_say_error(n,
                       node_superseded(n) ? "cluster: this node is out of service: "
                                          : "cluster: this node is out of service until it is rebooted: ",
                       why);
    n->problem = why;
    n->trouble = trouble;
    n->hello_changed = true;
    n->raft_running = n->lead.leading = n->consensus.was_led = false;
}

static struct raft_config make_config(const struct node *n)
{
    struct raft_config c = {.id = raft_id_of(n->config.node_id, n->log_id),
                            .cluster = n->cluster_id[0],
                            .seed = n->config.boot_id[0] ^ n->config.boot_id[1],
                            .heartbeat_ns = n->config.heartbeat_ns,
                            .election_ns = n->config.election_ns,
                            .stall_ns = 4 * n->config.election_ns,
                            .commit_notice_ns = COMMIT_NOTICE_NS,
                            .read_retry_ns = n->config.heartbeat_ns / 10,
                            .message_bytes = MESSAGE_BYTES,
                            .inflight_messages = 8,
                            .inflight_bytes = 4 * MESSAGE_BYTES,
                            .inflight_short = INFLIGHT_SHORT,
                            .uncommitted_bytes = n->config.window_bytes / 2,
                            .persist_bytes = PERSIST_BYTES,
                            .apply_bytes = APPLY_BYTES,
                            .snapshot_chunk_bytes = CHUNK_BYTES,
                            .prompt_members = PROMPT_MEMBERS};
    return c;
}

static err_t make_raft(struct node *n, const struct raft_snapshot *snapshot)
{
    n->raft = node_take(n, sizeof(*n->raft));
    if (!n->raft || !node_window_open(n) || node_tables_make(n) != E_OK)
        return E_NO_MEMORY;
    struct raft_config config = make_config(n);
    if (!snapshot && n->conf.count && !n->snapshot.snapshot_lost && !(snapshot = node_snapshot_genesis(n)))
        return E_NO_MEMORY;
    return raft_init(n->raft, &config, &n->window.memory, &n->log.hard_state, snapshot, n->now_ns);
}

void node_raft_prepare(struct node *n, const struct raft_snapshot *snapshot)
{
    err_t err = n->raft ? E_OK : make_raft(n, snapshot);
    if (err)
        node_fail(n, err == E_NO_MEMORY ? "out of memory loading the log" : "invalid log metadata");
}

void node_raft_restore(struct node *n, const struct logformat_record *record)
{
    struct raft_entry e = {.index = record->index,
                           .term = record->term,
                           .type = record->type,
                           .length = record->bytes,
                           .data = record->payload};
    err_t err = raft_restore(n->raft, &e);
    if (err == E_FULL && node_window_double(n))
        err = raft_restore(n->raft, &e);
    if (err) {
        node_fail(n, err == E_FULL ? "the log on the disk does not fit in memory" : "the log on the disk has a gap");
        return;
    }
    node_seen_restored(n, record);
    *node_window_checksum(n, record->index) = record->checksum;
    n->log.checksum_index = record->index;
}

void node_raft_start(struct node *n, uint64_t damaged_index)
{
    if (n->raft_running || n->problem || !n->raft)
        return;
    if (damaged_index) {
        node_say_error(n, "cluster: the log disk lost entries that were acknowledged: ",
                       "this node fetches them and does not vote until then");
        raft_repair(n->raft, damaged_index);
    }
    if (raft_start(n->raft) != E_OK) {
        node_fail_as(n, TROUBLE_OLDER, "the log on the disk ends before what was committed: it is an older image");
        return;
    }
    n->consensus.was_repairing = damaged_index != 0;
    n->consensus.rows_left = INT64_MAX; /* the own log is replayed before anybody sees the tables */
    n->raft_running = true;
    node_identify(n);
    n->hello_changed = true;
}

/* Who waits for a read asks again, and hears then that there is nobody here. */
static void abandon_reads(struct node *n)
{
    uint64_t token;
    while (n->raft && raft_read_abandon(n->raft, &token)) {
        if (n->hooks.readable)
            n->hooks.readable(n->hooks.context, token, E_NOT_DELIVERED);
    }
}

bool node_stopped(const struct node *n)
{
    return n->problem && !n->raft_running;
}

void node_stopped_run(struct node *n)
{
    if (!node_stopped(n))
        return;
    abandon_reads(n);
    node_propose_end(n);
    node_members_end(n);
}

void node_raft_stop(struct node *n)
{
    abandon_reads(n);
    node_give(n, n->raft, sizeof(*n->raft));
    node_window_close(n);
    n->raft = NULL;
    n->raft_running = n->lead.leading = n->consensus.was_repairing = n->consensus.was_led = false;
}

void node_raft_close(struct node *n)
{
    node_raft_stop(n);
    node_tables_drop(n);
}

void node_tables_drop(struct node *n)
{
    if (n->tables)
        tables_close(n->tables);
    n->tables = NULL;
    node_snapshot_drop_loaded(n);
    node_compare_forget(n);
}

/* ---- messages ---- */

/* Bytes of the saved snapshot for a chunk that goes out. NULL: that snapshot is not here any more. */
static const uint8_t *chunk_bytes(struct node *n, const struct raft_message *m)
{
    if (m->snapshot->index != n->snapshot.saved_label.index || m->offset + m->chunk_bytes > n->snapshot.saved.bytes)
        return NULL;
    return node_pieces_at(&n->snapshot.saved, m->offset, m->chunk_bytes, n->record);
}

/* Many learners that catch up could take the memory that the voters' messages need. Raft sends the lost ones again. */
static bool must_give_way(const struct node *n, const struct raft_message *m)
{
    const bool is_bulk = m->type == RAFT_MSG_SNAPSHOT || (m->type == RAFT_MSG_APPEND && m->entry_count);
    return is_bulk && n->others_end > PROMPT_MEMBERS && link_is_crowded(n->link) &&
           !raft_conf_is_voter(raft_conf_now(n->raft), m->to);
}

_Static_assert(CHUNK_BYTES >= BEHIND_BYTES, "a chunk in flight holds back its repeats");

/* Raft repeats a probe or a chunk within two heartbeats, until it is answered. On a slow link the copies would crowd
 * out everything else. */
static bool must_wait_for_link(const struct node *n, const struct other *o, const struct raft_message *m)
{
    struct link_peer_view view;
    const struct raft_peer *p = m->type == RAFT_MSG_APPEND ? raft_peer(n->raft, m->to) : NULL;
    const bool is_repeated = m->type == RAFT_MSG_SNAPSHOT || (p && p->state == RAFT_PROBE);
    return is_repeated && link_peer(n->link, node_other_slot(n, o), &view) && node_link_is_behind(&view);
}

static void send_message(struct node *n, const struct raft_message *m)
{
    struct other *o = node_other_by_raft(n, m->to.node);
    size_t bytes;
    if (!o || !o->heard || o->hello.is_refused || o->hello.log_id[0] != m->to.log || must_give_way(n, m) ||
        must_wait_for_link(n, o, m))
        return;
    if ((m->type == RAFT_MSG_PREVOTE || m->type == RAFT_MSG_VOTE) && node_is_removed(n))
        return; /* it does not know of its removal by its own log, and disturbs nobody */
    const uint8_t *chunk = m->type == RAFT_MSG_SNAPSHOT ? chunk_bytes(n, m) : NULL;
    if (m->type == RAFT_MSG_SNAPSHOT && !chunk)
        return;
    if (raft_wire_encode(n->raft, m, chunk, n->consensus.scratch, n->consensus.scratch_bytes - 1, &bytes) == E_OK)
        node_send_control(n, o, CONTROL_RAFT, n->consensus.scratch, bytes);
}

void node_take_raft(struct node *n, struct other *o, const uint8_t *bytes, size_t count)
{
    struct raft_message m;
    if (!n->raft_running)
        return;
    if (raft_wire_decode(bytes, count, &m, &n->consensus.received_label, NULL) != E_OK) {
        link_drop(n->link, node_other_slot(n, o), o->session);
        return;
    }
    if (!raft_id_equal(m.from, raft_id_of(o->node_id, o->log_id))) /* nobody speaks for another log */
        return;
    raft_tick(n->raft, n->now_ns);
    raft_receive(n->raft, &m);
    if (m.type == RAFT_MSG_APPEND || m.type == RAFT_MSG_SNAPSHOT)
        n->members.removed_told_ns = 0; /* a leader has taken this log in again */
    if (m.type == RAFT_MSG_SNAPSHOT)    /* its bytes are gone when this returns */
        node_raft_run(n);
}

/* ---- applying ---- */

static bool apply_one(struct node *n, uint64_t index)
{
    struct raft_entry e;
    struct tables_result result;
    bool there = raft_entry_at(n->raft, index, &e);
    ASSERT(there);
    bool data = e.type == RAFT_ENTRY_DATA;
    err_t err = tables_apply(n->tables, e.index, e.term, data ? e.data : NULL, data ? e.length : 0, &result);
    if (err != E_OK) {
        node_fail(n, err == E_NOT_SUPPORTED ? NODE_TOO_OLD : "out of memory for the cluster's tables");
        return false;
    }
    n->consensus.rows_left -= 1 + e.length / (2 * ROW_BYTES) + result.released;
    node_compare_applied(n);
    if (data)
        node_applied(n, &e, &result);
    return true;
}

/* As far as this slice reaches. */
static bool apply(struct node *n, const struct raft_apply *a)
{
    for (uint64_t i = a->first; a->first && i <= a->last && n->consensus.rows_left > 0; i++) {
        if (!apply_one(n, i))
            return false;
        pace_begin_slice(&n->consensus.pace, n->now_ns);
    }
    return true;
}

/* ---- a round ---- */

/* Raft lists the newest first, and the kernel finds the oldest soonest. */
static void answer_reads(struct node *n, const struct raft_update *u)
{
    for (uint32_t i = u->read_count; i-- > 0;) {
        if (n->hooks.readable)
            n->hooks.readable(n->hooks.context, u->reads[i].token, u->reads[i].failed ? E_AGAIN : E_OK);
    }
}

/* What the update points to is good until the first event, so all that reads it comes first. */
static bool round(struct node *n)
{
    struct raft_update u;
    raft_update(n->raft, &u);
    if (u.conf_changed)
        node_identify(n);
    for (uint32_t i = 0; i < u.message_count; i++)
        send_message(n, &u.messages[i]);
    answer_reads(n, &u);
    if (!apply(n, &u.apply))
        return false;
    uint64_t chunk_offset = u.chunk.offset;
    bool chunk = u.chunk.bytes != 0, kept = chunk && node_snapshot_chunk(n, &u.chunk);
    if (u.install)
        node_snapshot_install(n, u.install);
    struct raft_persist persist = u.persist;
    uint64_t applied = u.apply.first ? tables_applied_index(n->tables) : 0;
    n->snapshot.snapshot_wanted |= u.snapshot_wanted;
    if (persist.id)
        node_log_persist(n, &persist);
    if (u.apply.first)
        raft_applied(n->raft, applied);
    if (chunk)
        raft_chunk_stored(n->raft, chunk_offset, kept);
    return u.more || (u.apply.first && n->consensus.rows_left > 0) || chunk;
}

static void note_role(struct node *n, enum raft_role role)
{
    if (role == n->consensus.was_role)
        return;
    if (n->consensus.was_role == RAFT_FOLLOWER)
        n->consensus.campaign_ns = n->now_ns;
    if (role == RAFT_LEADER)
        n->consensus.election_ns = n->now_ns - n->consensus.campaign_ns;
    n->consensus.was_role = role;
}

static void note_changes(struct node *n)
{
    const struct raft_brief s = raft_brief(n->raft);
    note_role(n, s.role);
    bool led = n->raft_running && s.leader.log;
    if (led != n->consensus.was_led)
        n->links.hello_due_ns = 0;
    n->consensus.was_led = led;
    if (s.fault == RAFT_FAULT_LOG_LOST && !n->problem)
        node_fail_as(n, TROUBLE_OLDER, "the log disk is an older image, or lost flushed writes");
    if (n->consensus.was_repairing && !s.repairing) {
        n->consensus.was_repairing = false;
        n->hello_changed = true;
        node_say(n, "cluster: the lost entries are restored: ", "this node may vote");
    }
}

void node_raft_run(struct node *n)
{
    if (!n->raft_running)
        return;
    if (n->now_ns >= n->consensus.round_trip_due_ns) {
        n->consensus.round_trip_due_ns = n->now_ns + n->config.heartbeat_ns;
        raft_leader_round_trip(n->raft, node_link_to_leader(n).rtt_ns);
    }
    raft_tick(n->raft, n->now_ns);
    if (n->consensus.rows_left <= 0 && pace_is_due(&n->consensus.pace, n->now_ns))
        n->consensus.rows_left = n->config.slice_bytes / ROW_BYTES;
    while (n->raft_running && round(n))
        ;
    if (n->consensus.rows_left > 0)
        n->consensus.rows_left = n->config.slice_bytes / ROW_BYTES;
    note_changes(n);
}

uint64_t node_raft_deadline(const struct node *n)
{
    const uint64_t due_ns = raft_deadline(n->raft);
    return n->consensus.rows_left > 0 ? due_ns : smaller(due_ns, pace_deadline(&n->consensus.pace));
}
