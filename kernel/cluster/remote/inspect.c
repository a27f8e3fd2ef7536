/* What tests ask about a peer. The kernel is built without this file. */
#include "remote_private.h"

void remote_counts(uint32_t node, struct remote_counts *out)
{
    struct remote_peer *p = remote_peer_get(node);
    *out = (struct remote_counts){0};
    if (!p)
        return;
    out->exports = p->exports.count;
    out->imports = p->imports.count;
    out->calls_out = p->out.count;
    out->calls_in = p->in.count;
    out->queued_bytes = (uint32_t)p->queued_bytes;
}
