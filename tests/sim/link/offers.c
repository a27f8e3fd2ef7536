/* Nodes of different releases and CPUs: a session uses exactly what both of its ends offer. */
#include <test/vector_unit.h>

#include "sim.h"

#define BOOTS_MAX 1024u

static bool has_aes[NODES][BOOTS_MAX];

void offers_begin(void)
{
    for (uint32_t i = 0; i < net.node_count; i++)
        net.offers[i] = happens(700) ? LINK_HEADER_CHECKSUM : 0;
}

void offers_draw(uint32_t node)
{
    const uint64_t boot = net.nodes[node].boot + 1;
    CHECK(boot < BOOTS_MAX);
    has_aes[node][boot] = happens(700) && use_host_vectors();
    net.offers[node] = (net.offers[node] & ~LINK_AES) | (has_aes[node][boot] ? LINK_AES : 0);
}

void offers_check(uint32_t node, uint32_t other)
{
    const struct link_peer_view view = view_of(node, other);
    const bool both = has_aes[node][net.nodes[node].boot] && has_aes[other][view.identity.boot_id[1]];
    MUST(view.aes == both, "node %u uses the wrong cipher with node %u", node, other);
}

/* The attacker can redirect frames, so only a pair of nodes shows for whom a frame is meant. */
void offers_check_frame(const struct seal_cluster *cluster, const struct packet *p, const struct seal_header *header)
{
    if (net.node_count != 2)
        return;
    const bool header_only = header->kind == SEAL_DATA && net.offers[0] & net.offers[1] & LINK_HEADER_CHECKSUM;
    struct packet expected = *p;
    seal_header_write(cluster, *header, expected.data, header_only ? SEAL_HEADER_BYTES : p->bytes);
    MUST(memcmp(expected.data, p->data, SEAL_HEADER_BYTES) == 0, "node %u sends the wrong kind of checksum", p->from);
}
