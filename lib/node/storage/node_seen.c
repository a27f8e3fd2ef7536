/* How far the logs of others surely came: one that ends before that when its node comes back is an older image of
 * itself, which has forgotten votes and decided entries.
 *
 * What a node has applied is durable there, and it says once a second how far that is. The leader puts what it knows of
 * the voters into each entry that renews leases. So that stands in every log, and by the tables in every snapshot: it
 * is known also when all machines were off. */
#include "../node_state.h"

_Static_assert(TABLES_LOG_ENDS_MAX >= 2 * RAFT_VOTERS_MAX, "of both halves of a joint configuration");

/* Where it is, or what gives way to it: logs that were given up go no further. */
static struct tables_log_end *seen_of(struct node *n, uint64_t log)
{
    struct tables_log_end *least = &n->seen[0];
    for (uint32_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        if (n->seen[i].log == log || !n->seen[i].index) /* they fill from the front */
            return &n->seen[i];
        if (n->seen[i].index < least->index)
            least = &n->seen[i];
    }
    return least;
}

static void note(struct node *n, const struct tables_log_end *end)
{
    if (!end->index)
        return;
    struct tables_log_end *s = seen_of(n, end->log);
    if (s->log != end->log)
        *s = (struct tables_log_end){.log = end->log};
    s->index = larger(s->index, end->index);
    s->term = larger(s->term, end->term);
}

static bool in_our_cluster(const struct node *n, const struct other *o)
{
    return o->heard && o->hello.ready && o->hello.stage == STAGE_STARTED && n->stage == STAGE_STARTED &&
           same_id(o->hello.cluster_id, n->cluster_id);
}

void node_seen_note(struct node *n, const struct other *o, uint64_t applied)
{
    if (in_our_cluster(n, o) && o->hello.durable && o->hello.trouble == TROUBLE_NONE)
        note(n, &(struct tables_log_end){.log = o->hello.log_id[0], .index = applied});
}

void node_seen_renewal(struct node *n, const struct tables_op *op)
{
    struct tables_log_end end;
    for (uint32_t i = 0; tables_log_end_at(op, i, &end); i++)
        note(n, &end);
}

/* Whether the entry is decided is not known yet; what it says was so when it was made. */
void node_seen_restored(struct node *n, const struct logformat_record *record)
{
    struct tables_op op;
    if (record->type == RAFT_ENTRY_DATA && tables_decode(record->payload, record->bytes, &op) == E_OK &&
        tables_is_renewal(&op))
        node_seen_renewal(n, &op);
}

void node_seen_tables(struct node *n)
{
    EACH_NODE_ROW (row, n->tables)
        note(n, &(struct tables_log_end){row->log_id[0], row->log_index, row->log_term});
}

/* Nothing beyond what is applied here: of that the terms are known. */
void node_seen_tell(struct node *n, struct tables_log_end ends[TABLES_LOG_ENDS_MAX], struct tables_op *renewal)
{
    const struct raft_conf *conf = raft_conf_now(n->raft);
    uint64_t applied = tables_applied_index(n->tables);
    uint32_t count = 0;
    if (n->durable)
        note(n, &(struct tables_log_end){.log = n->log_id[0], .index = applied});
    for (uint32_t i = 0; i < conf->count; i++) {
        if (conf->members[i].flags == RAFT_LEARNER)
            continue;
        struct tables_log_end end = *seen_of(n, conf->members[i].id.log);
        uint64_t term;
        if (end.log != conf->members[i].id.log)
            continue;
        end.index = end.index < applied ? end.index : applied;
        if (raft_term_at(n->raft, end.index, &term))
            end.term = larger(end.term, term);
        ends[count++] = end;
    }
    renewal->renew.log_ends = (struct tables_text){ends, count * (uint32_t)sizeof(ends[0])};
}

/* It said hello. A session proves both logs, so both were read before it; and who is an older image hears that before
 * it is asked for a vote. A log that knows that it lost entries has them fetched: that is no older image. */
void node_seen_check(struct node *n, const struct other *o)
{
    const struct tables_log_end *s = seen_of(n, o->hello.log_id[0]);
    uint8_t bytes[32];
    struct wire_writer w = wire_writer(bytes, sizeof(bytes));
    if (!in_our_cluster(n, o) || o->hello.trouble != TROUBLE_NONE || !o->hello.last_index ||
        s->log != o->hello.log_id[0] || (o->hello.last_index >= s->index && o->hello.last_term >= s->term))
        return;
    wire_put_id(&w, o->hello.log_id);
    wire_put_u64(&w, s->index);
    wire_put_u64(&w, s->term);
    node_send_control(n, o, CONTROL_OLDER, bytes, w.used);
}

void node_take_older(struct node *n, struct wire_reader *r)
{
    uint64_t log_id[2], last_term;
    wire_get_id(r, log_id);
    uint64_t index = wire_get_u64(r), term = wire_get_u64(r);
    if (!wire_done(r) || !n->raft_running || !n->durable || !same_id(log_id, n->log_id) || node_repairing(n))
        return;
    const struct raft_brief s = raft_brief(n->raft);
    if (s.last < index || (raft_term_at(n->raft, s.last, &last_term) && last_term < term))
        node_fail_as(n, TROUBLE_OLDER, "the log on the disk lacks entries that it acknowledged: it is an older image");
}
