/* A node keeps no more, and does no more at once, than it was configured for: the window, what is not decided, what is
 * under way to a peer, one message, one log write, one range to apply. */
#include "sim.h"

static uint64_t payload(const struct raft *r, uint64_t first, uint64_t last)
{
    struct raft_entry entry;
    uint64_t bytes = 0;
    for (uint64_t i = first; i <= last; i++)
        bytes += raft_entry_at(r, i, &entry) ? entry.length : 0;
    return bytes;
}

/* One entry may be longer than that. */
static void check_batch(const struct machine *n, const char *what, uint64_t first, uint64_t last, uint64_t most)
{
    if (first == 0 || first >= last)
        return;
    uint64_t bytes = payload(n->raft, first, last);
    MUST(bytes <= most, "node %u: %s of %llu bytes, and %llu are allowed", n->number, what, (ull)bytes, (ull)most);
}

static void check_window(const struct machine *n)
{
    const struct raft *r = n->raft;
    MUST(r->last - r->base <= r->memory.slot_count, "node %u: the log window overflows", n->number);
    if (r->last == r->base)
        return;
    const struct raft_slot *oldest = &r->memory.slots[(r->base + 1) & (r->memory.slot_count - 1)],
                           *newest = &r->memory.slots[r->last & (r->memory.slot_count - 1)];
    MUST(newest->start + newest->length - oldest->start <= r->memory.byte_count,
         "node %u: the payloads of the log window overwrite each other", n->number);
}

/* What a leader takes beside what it found. */
static void check_undecided(const struct machine *n)
{
    const struct raft *r = n->raft;
    struct raft_entry newest;
    if (r->role != RAFT_LEADER || r->last <= n->seen_last || n->seen_role != RAFT_LEADER || r->last <= r->commit + 1 ||
        !raft_entry_at(r, r->last, &newest) || newest.type != RAFT_ENTRY_DATA)
        return;
    uint64_t bytes = payload(r, r->commit + 1, r->last);
    MUST(bytes <= r->config.uncommitted_bytes || bytes == newest.length,
         "leader %u has %llu bytes that are not decided, and %llu are allowed", n->number, (ull)bytes,
         (ull)r->config.uncommitted_bytes);
    MUST(r->last - r->commit <= r->memory.slot_count / 2, "leader %u has %llu entries that are not decided", n->number,
         (ull)(r->last - r->commit));
}

static void check_peers(const struct machine *n)
{
    const struct raft *r = n->raft;
    for (uint32_t i = 0; r->role == RAFT_LEADER && i < r->conf.count; i++) {
        const struct raft_peer *p = &r->peers[i];
        uint32_t newest = (p->inflight_head + p->inflight_count - 1) % RAFT_INFLIGHT_MAX;
        MUST(p->inflight_count <= r->config.inflight_messages, "leader %u has %u appends under way to a peer, of %u",
             n->number, p->inflight_count, r->config.inflight_messages);
        MUST(p->inflight_count < 2 || p->inflight_total - p->inflight_bytes[newest] < r->config.inflight_bytes,
             "leader %u has %llu bytes under way to a peer, of %llu", n->number, (ull)p->inflight_total,
             (ull)r->config.inflight_bytes);
    }
}

void bounds_step(const struct machine *n)
{
    check_window(n);
    check_undecided(n);
    check_peers(n);
}

void bounds_update(const struct machine *n, const struct raft_update *u)
{
    const struct raft_config *c = &n->raft->config;
    check_batch(n, "a log write", u->persist.first, u->persist.last, c->persist_bytes);
    check_batch(n, "a range to apply", u->apply.first, u->apply.last, c->apply_bytes);
    for (uint32_t i = 0; i < u->message_count; i++) {
        const struct raft_message *m = &u->messages[i];
        if (m->type == RAFT_MSG_APPEND)
            check_batch(n, "an append", m->index + 1, m->index + m->entry_count, c->message_bytes);
        MUST(m->type != RAFT_MSG_SNAPSHOT || m->chunk_bytes <= c->snapshot_chunk_bytes,
             "node %u: a chunk of %u bytes, and %u are allowed", n->number, m->chunk_bytes, c->snapshot_chunk_bytes);
    }
}
