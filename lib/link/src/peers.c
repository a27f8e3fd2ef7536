#include "state.h"

_Static_assert(LINK_PEERS_MAX <= ID_INDEX_MAX, "every peer is in the index");

static size_t agenda_bytes(uint32_t slot_count)
{
    return 2 * slot_count * sizeof(uint64_t);
}

/* The agenda and the events share one block. */
static size_t tables_bytes(uint32_t slot_count)
{
    return agenda_bytes(slot_count) + events_capacity(slot_count) * sizeof(struct link_event);
}

bool peers_grow(struct link *l)
{
    const uint32_t slot_count = l->slot_count ? 4 * l->slot_count : NODES_MAX;
    uint8_t *block = take(l, tables_bytes(slot_count));
    if (!block)
        return false;
    struct link_event *events = (struct link_event *)(void *)(block + agenda_bytes(slot_count));
    uint32_t count = 0;
    while (link_next_event(l, &events[count]))
        count++;
    peers_close(l);
    l->agenda = (uint64_t *)(void *)block;
    l->events = events;
    l->event_count = count;
    l->slot_count = slot_count;
    agenda_touch_all(l);
    return true;
}

void peers_close(struct link *l)
{
    if (l->agenda)
        give(l, l->agenda, tables_bytes(l->slot_count));
}

struct peer *peer_find(struct link *l, const uint64_t node_id[2])
{
    EACH_WITH_ID (at, &l->by_node, node_id[0]) {
        struct peer *p = l->peers[l->by_node.places[at]];
        if (same_id(p->identity.node_id, node_id))
            return agenda_touch(l, p);
    }
    return NULL;
}

uint32_t link_slot_of(const struct link *l, uint64_t node)
{
    uint32_t slot = LINK_PEERS_MAX;
    EACH_WITH_ID (at, &l->by_node, node) {
        if (slot == LINK_PEERS_MAX || !l->peers[slot]->session.own)
            slot = l->by_node.places[at];
    }
    return slot;
}

struct peer *peer_at(struct link *l, uint32_t slot, uint32_t session)
{
    struct peer *p = slot < LINK_PEERS_MAX ? l->peers[slot] : NULL;
    return p && session && p->session.own && p->session.id == session ? agenda_touch(l, p) : NULL;
}

/* The peer without a session that was silent longest, or NULL. */
static struct peer *longest_silent(const struct link *l)
{
    struct peer *oldest = NULL;
    for (uint32_t i = 0; i < l->peer_end; i++) {
        struct peer *p = l->peers[i];
        if (!p->session.own && (!oldest || p->seen_ns < oldest->seen_ns))
            oldest = p;
    }
    return oldest;
}

/* In the next slot. NULL: no memory. */
static struct peer *add_peer(struct link *l)
{
    if (l->peer_end == l->slot_count && !peers_grow(l))
        return NULL;
    struct peer *p = take(l, sizeof(*p));
    if (!p)
        return NULL;
    if (l->peer_end >= NODES_MAX)
        l->config.memory.limit += LINK_PEER_BYTES;
    p->slot = l->peer_end++;
    return l->peers[p->slot] = p;
}

struct peer *peer_make(struct link *l, const struct seal_identity *identity)
{
    struct peer *p = peer_find(l, identity->node_id);
    if (p)
        return p;
    if (l->peer_end < LINK_PEERS_MAX)
        p = add_peer(l);
    else if ((p = longest_silent(l)))
        id_index_remove(&l->by_node, p->identity.node_id[0], p->slot);
    if (!p)
        return NULL;
    const uint32_t slot = p->slot;
    memset(p, 0, sizeof(*p)); /* a handshake may have left keys */
    p->slot = slot;
    p->identity = *identity;
    id_index_add(&l->by_node, identity->node_id[0], slot);
    return agenda_touch(l, p);
}

/* Drawn like a secret: a machine that was saved and goes on twice must not give out the same, since a handshake that
 * names one proves that it was read. */
uint32_t peer_new_number(struct link *l, const struct peer *p)
{
    uint8_t fresh[32];
    uint32_t number = 0;
    while (number < LINK_PEERS_MAX) {
        draw_secret(l, fresh);
        memcpy(&number, fresh, sizeof(number));
        number = number / LINK_PEERS_MAX * LINK_PEERS_MAX + p->slot;
    }
    return number;
}

void peer_refuse(struct link *l, const struct seal_identity *identity, enum link_refusal reason)
{
    const struct peer *known = peer_find(l, identity->node_id);
    struct link_event event = {.kind = LINK_REFUSED,
                               .reason = reason,
                               .peer = known ? known->slot : LINK_PEERS_MAX,
                               .node_id = {identity->node_id[0], identity->node_id[1]},
                               .cluster_id = {identity->cluster_id[0], identity->cluster_id[1]},
                               .flags = identity->flags};
    if (event_room(l))
        event_put(l, &event);
}

static void turn_away(struct link *l, const struct seal_identity *identity, enum link_refusal reason)
{
    l->statistics.rejected.foreign++;
    peer_refuse(l, identity, reason);
}

/* Ourselves, another machine with our id, a member of another cluster: none of them becomes a peer. */
bool peer_acceptable(struct link *l, const struct seal_identity *identity)
{
    const struct seal_identity *self = &l->config.self;
    bool has_cluster = self->cluster_id[0] || self->cluster_id[1];
    if (same_id(identity->node_id, self->node_id)) {
        if (!same_id(identity->boot_id, self->boot_id))
            turn_away(l, identity, LINK_SAME_NODE);
        return false;
    }
    if (has_cluster && (identity->cluster_id[0] || identity->cluster_id[1]) &&
        !same_id(identity->cluster_id, self->cluster_id)) {
        turn_away(l, identity, LINK_OTHER_CLUSTER);
        return false;
    }
    return true;
}

bool peer_vetted(struct link *l, const struct seal_identity *identity, const uint8_t log_key[32])
{
    const struct link_vet *vet = &l->config.vet;
    if (!peer_acceptable(l, identity))
        return false;
    uint32_t reason = vet->ask ? vet->ask(vet->context, identity, log_key) : 0;
    if (!reason)
        return true;
    l->statistics.rejected.false_log++;
    peer_refuse(l, identity, (enum link_refusal)reason);
    return false;
}

bool link_peer(const struct link *l, uint32_t slot, struct link_peer_view *view)
{
    const struct peer *p = slot < LINK_PEERS_MAX ? l->peers[slot] : NULL;
    if (!p)
        return false;
    *view = (struct link_peer_view){.identity = p->identity,
                                    .address = p->address,
                                    .session = p->session.own ? p->session.id : 0,
                                    .key_id = p->session.key_id,
                                    .aes = p->session.seal.send_key.cipher == SEAL_AES,
                                    .heard_ns = p->heard_ns,
                                    .rtt_ns = p->session.rtt_ns};
    memcpy(view->log_key, p->log_key, sizeof(view->log_key));
    for (uint32_t c = 0; c < LINK_CHANNELS; c++)
        view->queued_bytes[c] = p->session.sending[c].queued_bytes;
    return true;
}
