/* The wire's owner: it reads, records, alters, forges, plays again, and withholds by what a frame shows. */
#include "sim.h"

#define KEPT       256u
#define LONG_FRAME 1000u

static struct {
    struct seal_cluster cluster;   /* without keys: headers are clear */
    uint32_t alter, replay, forge; /* in thousandths, of frames */
    uint32_t narrow;               /* no long frame of this node passes; NODES: all do */
    uint64_t no_handshakes_ns;     /* from then on */
    uint64_t hellos[NODES];
    struct recording { /* by kind, or the few handshakes would be lost among the data */
        struct packet frames[KEPT];
        uint32_t count;
    } kept[SEAL_DATA + 1];
} enemy;

static void flip(struct packet *p, uint32_t from)
{
    p->data[from + below(p->bytes - from)] ^= (uint8_t)(1u << below(8));
}

/* With a right checksum: a seal has to hold it off. */
static void forge(struct packet made, struct seal_header header)
{
    flip(&made, SEAL_HEADER_BYTES);
    seal_header_write(&enemy.cluster, header, made.data, made.bytes);
    network_inject(made.from, made.to, made.data, made.bytes);
    total.forged++;
}

static void replay(void)
{
    const struct recording *r = &enemy.kept[SEAL_HELLO + below(SEAL_DATA - SEAL_HELLO + 1)];
    if (!r->count)
        return;
    const struct packet *old = &r->frames[below(r->count)];
    uint32_t from = happens(500) ? old->from : below(net.node_count);
    network_inject(from, happens(800) ? old->to : NODES, old->data, old->bytes);
    total.replayed++;
}

static bool withholds(const struct packet *p, const struct seal_header *header)
{
    if (header->kind == SEAL_DATA)
        return p->from == enemy.narrow && p->bytes >= LONG_FRAME;
    return header->kind != SEAL_HELLO && net.now_ns >= enemy.no_handshakes_ns;
}

static void own_the_wire(struct packet *p)
{
    uint64_t secret = SECRET;
    struct seal_header header;
    struct seal_counters counters = {0};
    CHECK(seal_header_read(&enemy.cluster, p->data, p->bytes, &header, &counters) && header.kind <= SEAL_DATA);
    MUST(!memmem(p->data, p->bytes, &secret, sizeof(secret)), "what node %u sends can be read", p->from);
    keys_check_frame(p, &header);
    offers_check_frame(&enemy.cluster, p, &header);
    enemy.hellos[p->from] += header.kind == SEAL_HELLO && p->to == NODES;
    if (withholds(p, &header)) {
        p->to = p->from;
        total.withheld++;
        return;
    }
    struct recording *r = &enemy.kept[header.kind];
    r->frames[r->count < KEPT ? r->count++ : below(KEPT)] = *p;
    if (happens(enemy.replay))
        replay();
    if (happens(enemy.forge))
        forge(*p, header);
    if (happens(enemy.alter)) {
        flip(p, 0);
        total.altered++;
    }
}

void enemy_begin(void)
{
    memset(&enemy, 0, sizeof(enemy));
    seal_cluster_begin(&enemy.cluster, CLUSTER);
    enemy.alter = drawn(100);
    enemy.replay = drawn(100);
    enemy.forge = drawn(50);
    enemy.narrow = happens(200) ? below(net.node_count) : NODES;
    enemy.no_handshakes_ns = happens(250) ? net.now_ns + below(50000) * MS : UINT64_MAX;
    net.tap = own_the_wire;
}

void enemy_relent(void)
{
    enemy.alter = 0;
    enemy.narrow = NODES;
    enemy.no_handshakes_ns = UINT64_MAX;
}

uint64_t enemy_hellos(uint32_t node)
{
    return enemy.hellos[node];
}
