/* When each peer needs attention, so that a round costs nothing for the peers that need none.
 *
 * The times are the leaves of a binary tree, and each inner node holds the earlier time of its two children. Node 1 is
 * the root, and the children of node i are 2i and 2i + 1. A time may be too early, but never too late: whoever changes
 * a peer touches it first, and link_output() then sets its true time. */
#include "state.h"

void agenda_set(struct link *l, uint32_t slot, uint64_t due_ns)
{
    uint32_t at = l->slot_count + slot;
    while (at && l->agenda[at] != due_ns) {
        l->agenda[at] = due_ns;
        due_ns = smaller(due_ns, l->agenda[at ^ 1]);
        at /= 2;
    }
}

struct peer *agenda_touch(struct link *l, struct peer *p)
{
    if (p)
        agenda_set(l, p->slot, 0);
    return p;
}

void agenda_touch_all(struct link *l)
{
    memset(l->agenda, 0xff, 2 * l->slot_count * sizeof(l->agenda[0]));
    for (uint32_t i = 0; i < l->peer_end; i++)
        agenda_touch(l, l->peers[i]);
}

uint64_t agenda_deadline(const struct link *l)
{
    return l->agenda[1];
}

struct peer *agenda_next(const struct link *l, uint64_t now_ns)
{
    uint32_t at = 1;
    if (agenda_deadline(l) > now_ns)
        return NULL;
    while (at < l->slot_count)
        at = 2 * at + (l->agenda[2 * at] != l->agenda[at]);
    ASSERT(l->peers[at - l->slot_count]);
    return l->peers[at - l->slot_count];
}
