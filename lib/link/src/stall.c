/* Channels that stand still although their session is heard: the wire passes no long frames, there is no room for what
 * comes, or the peer does not end what it began. Nothing else would tell their users, or give their memory back. */
#include "state.h"

static bool has_begun(const struct receiving *q)
{
    return q->held_count || q->message;
}

static bool stands(struct progress *last, bool waits, uint32_t sequence)
{
    bool same = waits && last->waits && last->sequence == sequence;
    *last = (struct progress){sequence, waits};
    return same;
}

bool stall_found(const struct link *l, struct session *s, uint64_t now_ns)
{
    bool found = false;
    if (now_ns < s->stall_look_ns)
        return false;
    s->stall_look_ns = now_ns + LINK_STALL_SILENCES * l->config.silence_ns;
    for (uint32_t c = 0; c < LINK_CHANNELS; c++) {
        struct sending *out = &s->sending[c];
        struct receiving *in = &s->receiving[c];
        found |= stands(&out->progress, out->first != NULL, out->first ? out->first->sequence : 0);
        found |= stands(&in->progress, has_begun(in), in->next_sequence);
    }
    return found;
}
