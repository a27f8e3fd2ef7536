/* The checkers see inside a node at the calls between its parts, so the shipped sources need no test hooks. */
#include "../../lib/tables/src/state.h"
#include "model.h"
#include "wrap.h"

PROBE(raft_init);
PROBE(raft_start);
PROBE(raft_update);
PROBE(raft_receive);
PROBE(raft_follower_heard);
PROBE(tables_apply);
PROBE(room_for_release);
PROBE(node_tables_replaced);
PROBE(members_maintain);
PROBE(members_permit);
PROBE(lease_clock_begin);
PROBE(node_raft_restore);
PROBE(node_take_raft);

/* Half of the seeds use small batches and windows, whose limits a light load reaches. */
err_t probe_raft_init(struct raft *r, const struct raft_config *config, const struct raft_memory *memory,
                      const struct raft_hard_state *hard_state, const struct raft_snapshot *snapshot, uint64_t now_ns)
{
    struct raft_config tuned = *config;
    if (w.seed % 2 == 0) {
        tuned.message_bytes = w.p.message_bytes;
        tuned.inflight_messages = w.p.inflight;
        tuned.inflight_bytes = 4ULL * w.p.message_bytes;
        tuned.inflight_short = running->number % 3;
        tuned.uncommitted_bytes = w.seed % 3 == 0 ? 4096 : config->uncommitted_bytes;
        tuned.persist_bytes = w.p.persist_bytes;
        tuned.apply_bytes = w.p.apply_bytes;
        tuned.snapshot_chunk_bytes = w.p.chunk_bytes;
        tuned.stall_ns = 0;
    }
    if (w.seed % 8 >= 6) /* learners wait for their turns, in up to five groups */
        tuned.prompt_members = 1 + w.seed / 8 % 2;
    return real_raft_init(r, &tuned, memory, hard_state, snapshot, now_ns);
}

void probe_node_raft_restore(struct node *node, const struct logformat_record *record)
{
    ghost_restored(record);
    running->terms[record->index % TERMS_KEPT] = record->term;
    real_node_raft_restore(node, record);
}

static void observe(struct machine *n)
{
    if (n->observed != NULL)
        node_close(n->observed);
    n->observed = n->node;
    n->raft = n->node->raft;
    n->tables = n->node->tables;
    n->up = true;
    if (n->id.log == 0) {
        n->id = n->raft->config.id;
        n->logs++;
        trace_json_new_log(n);
    }
    MUST(raft_id_equal(n->id, n->raft->config.id), "node %u restarts with another identity", n->number);
}

err_t probe_raft_start(struct raft *r)
{
    struct machine *n = running;
    err_t err = real_raft_start(r);
    MUST(err == E_OK, "node %u cannot start from its disk: error %u", n->number, err);
    observe(n);
    ghost_genesis(&r->conf);
    disk_check_restart(n);
    ghost_restart(n);
    ghost_conf(n);
    trace("node %u starts: log %llx term %llu commit %llu last %llu repair %llu", n->number, (ull)n->id.log,
          (ull)r->term, (ull)r->commit, (ull)r->last, (ull)r->repair_index);
    return err;
}

static void watch_persist(struct machine *n, const struct raft_persist *p)
{
    if (p->truncate_from != 0) {
        w.s.truncations++;
        ghost_truncate(n, p->truncate_from, n->terms[p->truncate_from % TERMS_KEPT]);
    }
    for (uint64_t i = p->first; i != 0 && i <= p->last; i++)
        ghost_persist(n, i);
}

void probe_raft_update(struct raft *r, struct raft_update *u)
{
    struct machine *n = running;
    if (w.calm) /* a limit below the size of one large value could starve that value */
        r->config.uncommitted_bytes = n->node->config.window_bytes / 2;
    real_raft_update(r, u);
    if (u->message_count == 0 && u->persist.id == 0 && u->apply.first == 0 && !u->conf_changed && !u->role_changed &&
        u->install == NULL)
        return;
    ghost_step(n);
    trace_json_update(n, u);
    bounds_update(n, u);
    for (uint32_t i = 0; i < u->message_count; i++)
        ghost_send(n, &u->messages[i]);
    watch_persist(n, &u->persist);
    if (u->conf_changed) {
        ghost_conf(n);
        trace_json_conf(n);
    }
    if (u->install != NULL) {
        ghost_install(n, u->install);
        w.s.snapshots_installed++;
    }
}

void probe_raft_receive(struct raft *r, const struct raft_message *m)
{
    trace_json_comes(running, m);
    contact_made(running);
    real_raft_receive(r, m);
    trace_json_came(running, m);
    ghost_step(running);
}

void probe_raft_follower_heard(struct raft *r, struct raft_id from)
{
    contact_by_proposal(running);
    real_raft_follower_heard(r, from);
}

err_t probe_tables_apply(struct tables *t, uint64_t index, uint64_t term, const void *data, size_t bytes,
                         struct tables_result *result)
{
    struct raft_entry entry;
    uint64_t size_before = tables_snapshot_most(t);
    err_t err = real_tables_apply(t, index, term, data, bytes, result);
    if (!running->up) /* the genesis entry */
        return err;
    MUST(raft_entry_at(running->raft, index, &entry), "node %u applies an entry that it does not have",
         running->number);
    w.s.captured_entries += running->node->snapshot.capturing;
    ghost_apply(running, &entry);
    model_check_entry(t, &entry, size_before, result);
    return err;
}

uint32_t probe_room_for_release(const struct tables *t)
{
    const uint32_t rows = real_room_for_release(t);
    return rows == UINT32_MAX ? rows : model_slice_rows();
}

void probe_node_tables_replaced(struct node *node)
{
    if (running->observed == node)
        running->tables = node->tables;
    real_node_tables_replaced(node);
}

/* Simulated runs are shorter than the real hold-down times. */
static void shorten_hold_down(void)
{
    running->node->members.question.view.hold_ns = 2 * SECOND;
    running->node->members.question.view.rest_ns = SECOND;
}

void probe_members_maintain(const struct members_view *v, struct members_decision *decision)
{
    shorten_hold_down();
    real_members_maintain(v, decision);
    if (decision->change)
        ghost_rule(v, decision);
}

/* Advice must be right for the facts at its arrival, however late that is. */
bool probe_members_permit(const struct members_view *v, const struct raft_conf_change *change)
{
    shorten_hold_down();
    ghost_rule(v, &(struct members_decision){.change = true, .what = *change});
    return real_members_permit(v, change);
}

/* If a change of leader stopped cluster time, frequent elections would keep the leases of dead nodes alive. */
void probe_lease_clock_begin(struct lease_clock *clock, const struct tables *t, uint64_t now_ns)
{
    const uint64_t renewed_ns = tables_time_ns(t);
    bool has_waited = clock->begun && clock->base_ns == renewed_ns && clock->since_ns < now_ns;
    real_lease_clock_begin(clock, t, now_ns);
    struct lease_clock copy = *clock;
    MUST(!has_waited || lease_clock_now(&copy, t, now_ns) > renewed_ns,
         "node %u begins to lead as if no time had passed since the last renewal", running->number);
}

/* ---- links retransmit and keep order, which would hide these faults from Raft ---- */

struct late_message {
    uint32_t slot, session;
    uint8_t bytes[];
};

void probe_node_take_raft(struct node *node, struct other *o, const uint8_t *bytes, size_t count)
{
    bool faulty = w.formed && !w.calm && rng_chance(w.p.message_fault);
    if (faulty && rng_chance(500000)) {
        struct late_message *late = malloc(sizeof(*late) + count);
        *late = (struct late_message){node_other_slot(node, o), o->session};
        memcpy(late->bytes, bytes, count);
        event_add(rng_below(w.p.slow_packet_ns), EVENT_LATE_MESSAGE, running->number, running->life, late, count);
    }
    if (!faulty || rng_chance(300000))
        real_node_take_raft(node, o, bytes, count);
}

void probes_late_message(struct machine *n, const struct event *e)
{
    const struct late_message *late = e->data;
    machine_round(n); /* tells it the time */
    if (w.calm || n->node->others[late->slot].session != late->session)
        return;
    w.s.late_messages++;
    real_node_take_raft(n->node, &n->node->others[late->slot], late->bytes, e->bytes);
}
