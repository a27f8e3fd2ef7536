/* This file holds read leases, which let a server use a cached register without asking its replicas.
 *
 * A *lease* is a store's promise that it would answer a read as it did before. Leases from a quorum that agreed are
 * thus as good as a new read, and registers stay linearizable. The *holder* is the server that reads, and the
 * *grantor* is the node of the store (store/grantor.c). A *recall* asks the holder to release a lease. The *lifetime*
 * is the time for which leases are valid. A *token* is a rising number that orders the events of one server.
 *
 * 1. A store accepts no value for a leased register until each holder has released it, or that holder's lifetime has
 *    ended.
 * 2. All leases from one grantor to one holder share a lifetime. Each grant renews the lifetime, even after it has
 *    ended. The holder counts it from its request, and the grantor counts a longer one from its answer.
 * 3. The holder measures the lifetime on the hardware clock too, since the monotonic clock stops in a paused machine.
 * 4. The grantor numbers its recalls to a holder, from a random start. Grants and recalls carry that *serial*. A
 *    holder that sees an unexpected serial has missed a recall or a restart, and drops all leases from that grantor.
 * 5. A holder ignores a grant if a recall from that grantor has arrived since it asked.
 * 6. Before a server sends an accept, it gives up its lease on that register, and those that it has asked for. The
 *    grantor need not recall them, unless the server has asked for another lease since it sent the accept.
 * 7. Leases are not stored. A store that may have granted some under another server accepts nothing for one lifetime.
 * 8. A lease holds in one epoch. While the members change, a store counts as swept only once the leases of earlier
 *    epochs have ended. The quorum of every valid lease therefore intersects every quorum that can choose a value.
 * 9. A holder that was slow to release a lease gets no new ones for a while, since each would hold up a writer. */
#include "quorum/register.h"
#include "store/grantor.h"

#define LEVEL_POLL (10 * SECOND)

_Static_assert(LEASE_GRANTED > LEASE_HELD_S * SECOND, "the holder's term ends before the grantor's");

struct grantor {
    uint64_t serial, volume;
    uint32_t epoch;
    uint64_t dropped, recalled;  /* when all its leases were; when its last recall came */
    struct lease_moment renewed; /* the start of the lifetime */
};

/* The result is valid until the next call. */
static struct grantor *grantor_of(struct fs *fs, uint16_t node)
{
    if (node * sizeof(struct grantor) >= fs->held->grantors.bytes)
        array_grow(&fs->held->grantors, (node + 1ull) * sizeof(struct grantor));
    return (struct grantor *)fs->held->grantors.at + node;
}

bool leases_are_enabled(struct fs *fs)
{
    if (fs->level < LEVEL_READ_LEASES && host_now() >= fs->held->level_due_at) {
        fs->held->level_due_at = host_now() + LEVEL_POLL;
        return fs_has_level(fs, LEVEL_READ_LEASES);
    }
    return fs->level >= LEVEL_READ_LEASES;
}

struct lease_moment leases_now(struct fs *fs)
{
    return (struct lease_moment){fs_token(fs), host_clocks(fs)};
}

static bool is_of_roster(const struct grantor *grantor, const struct roster *roster)
{
    return grantor->epoch == roster->epoch && grantor->volume == roster->volume;
}

static bool is_in_lifetime(struct host_clocks start, struct host_clocks now)
{
    if (!now.hardware_s || now.hardware_s - start.hardware_s >= LEASE_HELD_S)
        return false;
    return now.monotonic - start.monotonic < LEASE_HELD_S * SECOND;
}

bool leases_cover(struct fs *fs, const struct value *value, struct lease_moment now)
{
    for (uint32_t i = 0; i < value->lease.count; i++) {
        const struct grantor *grantor = grantor_of(fs, value->lease.grantors[i]);
        if (value->lease.taken < grantor->dropped || !is_of_roster(grantor, fs->roster))
            return false;
        if (!is_in_lifetime(grantor->renewed.clocks, now.clocks))
            return false;
    }
    return value->lease.taken != 0;
}

static bool renew(struct fs *fs, struct grantor *grantor, uint64_t serial, struct lease_moment asked)
{
    if (!serial || asked.token < grantor->recalled)
        return false;
    if (serial != grantor->serial || !is_of_roster(grantor, fs->roster))
        *grantor =
            (struct grantor){serial, fs->roster->volume, fs->roster->epoch, fs_token(fs), grantor->recalled, asked};
    else if (asked.token > grantor->renewed.token)
        grantor->renewed = asked;
    return true;
}

/* An empty register gets no lease, because it is purged without a recall. */
void leases_take(const struct fanout *read, uint32_t agreeing, struct lease_moment asked, struct value *value)
{
    struct fs *fs = read->fs;
    struct value_lease lease = {0};
    uint32_t granted = 0;
    if (read->header.epoch != fs->roster->epoch || !value->stored.bytes)
        return;
    for (uint32_t i = 0; i < read->placement.count; i++) {
        const uint16_t node = read->placement.replicas[i].node;
        if (agreeing >> i & 1 && renew(fs, grantor_of(fs, node), read->calls[i].object, asked)) {
            lease.grantors[lease.count++] = node;
            granted |= 1u << i;
        }
    }
    for (uint32_t i = 0; i < read->placement.count; i++) /* two replicas can be on one node */
        if (read->calls[i].object != grantor_of(fs, read->placement.replicas[i].node)->serial)
            granted &= ~(1u << i);
    if (!paxos_is_quorum(read->placement.config, granted) ||
        asked.token < fs->held->written[value->id % OWN_WRITE_SLOTS])
        return;
    lease.taken = fs_token(fs);
    ASSERT(asked.token < lease.taken && lease.count <= PAXOS_ACCEPTORS_MAX);
    value->lease = lease;
    register_keep_leased(fs, value->id);
}

static void drop_lease(struct fs *fs, uint64_t id)
{
    struct value *value = register_cached(fs, id);
    if (value)
        value->lease = (struct value_lease){0};
    value_drop(value);
}

void leases_give_up(struct fs *fs, uint64_t id)
{
    fs->held->written[id % OWN_WRITE_SLOTS] = fs_token(fs);
    drop_lease(fs, id);
}

void leases_serve_recall(struct fs *fs, const struct envelope *recall)
{
    uint64_t serial;
    if (!slice_get(buffer_slice(recall->body), &serial, sizeof serial))
        return;
    struct grantor *grantor = grantor_of(fs, (uint16_t)recall->node);
    grantor->recalled = fs_token(fs);
    if (serial != grantor->serial + 1 || recall->header.object == EVERY_REGISTER)
        grantor->dropped = grantor->recalled;
    grantor->serial = serial;
    drop_lease(fs, recall->header.object);
    rpc_notify(fs, recall->node, (struct rpc_header){.op = RPC_RELEASE, .object = serial}, NULL);
}
