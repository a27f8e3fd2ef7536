/* A log disk without room. Nothing is lost by it: the append that found none waits, and all that came after it, while a
 * snapshot and a compaction go ahead of them. New proposals are refused until then. A snapshot that is itself too big
 * for the disk leaves one way: what makes the tables smaller is still taken. */
#include <base/transaction.h>

#include "../node_state.h"

void node_full_begin(struct node *n)
{
    if (!n->space.full_said)
        node_say_warning(n, "cluster: the log disk is full: ", "a snapshot will free space");
    n->space.full_said = n->space.full = true;
    n->hello_changed = true;
    n->space.full_retry_ns = n->now_ns + RETRY_NS;
    node_log_drop_snapshot(n); /* it begins anew, ahead of the others */
    node_log_send_again(n);
}

/* A grown window can hold more entries than the disk: a snapshot makes room before writes have to wait. */
void node_full_usage(struct node *n, uint32_t percent)
{
    if (percent >= 50 && n->window.scale > 1 &&
        n->log.disk_last > n->snapshot.saved_label.index + n->config.window_entries / 4)
        n->snapshot.snapshot_wanted = true;
}

/* From now on the queue is worked again, from the append that found no room. */
static void try_again(struct node *n)
{
    n->space.full = false;
    node_log_drop_snapshot(n);
}

void node_full_compacted(struct node *n)
{
    try_again(n);
}

void node_full_over(struct node *n)
{
    if (!n->space.full_said)
        return;
    n->space.full_said = false;
    n->hello_changed = true;
    node_say(n, "cluster: the log disk has free space again", "");
}

/* The log up to here can go: it is in the snapshot, it is on the disk, and what waits does not begin before it. */
static uint64_t can_go(const struct node *n)
{
    uint64_t first = n->log.queue.requests[n->log.queue.first].head.offset;
    uint64_t limit =
        n->snapshot.saved_label.index < n->log.disk_last ? n->snapshot.saved_label.index : n->log.disk_last;
    return limit < first ? limit : first - 1;
}

void node_full_run(struct node *n)
{
    if (!n->space.full || n->log.ahead.count || n->snapshot.saving)
        return;
    const struct raft_brief s = raft_brief(n->raft);
    if (can_go(n) > n->log.log_floor)
        node_log_compact(n, can_go(n));
    else if (s.applied > n->snapshot.saved_label.index && !n->space.snapshot_too_big)
        n->snapshot.snapshot_wanted = true;
    else if (n->now_ns >= n->space.full_retry_ns)
        try_again(n);
}

void node_full_too_big(struct node *n)
{
    if (n->space.snapshot_too_big)
        return;
    node_say_error(n, "cluster: the tables do not fit on the log disk any more: ", "remove keys");
    n->space.snapshot_too_big = n->hello_changed = true;
}

void node_full_snapshot(struct node *n)
{
    if (n->recovery.adopting) {
        node_recover_failed(n, "the recovered tables do not fit on the log disk");
        return;
    }
    node_full_too_big(n);
    n->space.snapshot_retry_ns = n->now_ns + 5 * SECOND_NS;
    node_log_drop_snapshot(n);
    n->snapshot.saving = false;
    node_pieces_clear(n, &n->snapshot.incoming);
    if (n->snapshot.installing) {
        n->snapshot.installing = false;
        raft_snapshot_installed(n->raft, false);
    }
}

static uint64_t room_of(struct node *n, struct raft_id id)
{
    const struct other *o = node_other_by_raft(n, id.node);
    if (raft_id_equal(id, raft_id_of(n->config.node_id, n->log_id)))
        return n->space.snapshot_room;
    bool known = o && o->heard && o->hello.log_id[0] == id.log;
    return known ? o->hello.snapshot_room : tables_room(n->tables); /* no less than was told before */
}

uint64_t node_full_least_room(struct node *n)
{
    const struct raft_conf *conf = raft_conf_now(n->raft);
    uint64_t least = 0;
    for (uint32_t i = 0; i < conf->count; i++) {
        uint64_t room = raft_conf_is_voter(conf, conf->members[i].id) ? room_of(n, conf->members[i].id) : 0;
        if (room && (!least || room < least))
            least = room;
    }
    return least;
}

static bool txn_grows(struct tables_text steps)
{
    struct txn_reader r = {steps.at, steps.bytes, false};
    struct txn_view step;
    while (txn_next(&r, &step)) {
        if (step.head.kind == TXN_PUT)
            return true;
    }
    return false;
}

static bool grows(const struct tables_op *op)
{
    return op->kind == TABLES_KEY_PUT || op->kind == TABLES_KEY_PUT_LARGE || op->kind == TABLES_KEY_APPEND ||
           op->kind == TABLES_NAME_PUT || op->kind == TABLES_LOCK || op->kind == TABLES_ELECTED_SET ||
           op->kind == TABLES_SESSION_OPEN || op->kind == TABLES_JOB_SUBMIT ||
           (op->kind == TABLES_TXN && txn_grows(op->txn.steps));
}

/* Here, or where it would have to go. */
bool node_full_refuses(struct node *n, const struct tables_op *op)
{
    const struct raft_brief s = raft_brief(n->raft);
    const struct other *o = s.leader.log ? node_other_by_raft(n, s.leader.node) : NULL;
    bool full = n->space.full_said || n->space.snapshot_too_big || (o && o->heard && o->hello.trouble == TROUBLE_FULL);
    return full && grows(op);
}
