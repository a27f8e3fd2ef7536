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
 * 9. A holder that is slow to release a lease, or never does, gets no new ones for a while, since each would hold
 *    up a writer.
 * 10. Programs read some leased registers without the server (files/lending). The server *relies* on their grantors.
 *    It withdraws such a register before it gives up the lease, and everything before it drops all leases from one of
 *    those grantors. The programs' grants end with the lifetimes. */
#include "quorum/register.h"
#include "store/grantor.h"

static_assert(LEASE_GRANTED > LEASE_HELD_S * NS_PER_S, "the holder's term ends before the grantor's");

struct grantor {
    uint64_t serial, volume;
    uint32_t epoch;
    uint64_t dropped, recalled;  /* when all its leases were; when its last recall came */
    struct lease_moment renewed; /* the start of the lifetime */
};

struct relied_grantor {
    uint16_t node;
    uint64_t id; /* of a register that it has a replica of */
};

/* The result is valid until the next call. */
static struct grantor *grantor_of(struct fs *fs, uint16_t node)
{
    if (node * sizeof(struct grantor) >= fs->held->grantors.bytes)
        array_grow(&fs->held->grantors, (node + 1ull) * sizeof(struct grantor));
    return (struct grantor *)fs->held->grantors.at + node;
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
    return now.monotonic - start.monotonic < LEASE_HELD_S * NS_PER_S;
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

static bool is_relied_on(const struct fs *fs, uint16_t node)
{
    EACH (const struct relied_grantor, relied, fs->held->relied) {
        if (relied->node == node)
            return true;
    }
    return false;
}

void leases_end_reliance(struct fs *fs)
{
    fs->lease_users->withdraw_all(fs);
    fs->held->relied.bytes = 0;
}

/* Returns the grantor's new `dropped`. */
static uint64_t drop_all_from(struct fs *fs, uint16_t node)
{
    if (is_relied_on(fs, node))
        leases_end_reliance(fs);
    return fs_token(fs);
}

static bool renew(struct fs *fs, uint16_t node, uint64_t serial, struct lease_moment asked)
{
    struct grantor *grantor = grantor_of(fs, node);
    if (!serial || asked.token < grantor->recalled)
        return false;
    if (serial != grantor->serial || !is_of_roster(grantor, fs->roster))
        *grantor = (struct grantor){
            serial, fs->roster->volume, fs->roster->epoch, drop_all_from(fs, node), grantor->recalled, asked};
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
        if (agreeing >> i & 1 && renew(fs, node, read->calls[i].object, asked)) {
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
    fs->lease_users->withdraw(fs, id);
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
        grantor->dropped = drop_all_from(fs, (uint16_t)recall->node);
    grantor->serial = serial;
    drop_lease(fs, recall->header.object);
    rpc_notify(fs, recall->node, (struct rpc_header){.op = RPC_RELEASE, .object = serial}, NULL);
}

/* ---- reliance ---- */

/* The lease belongs to the cached value, which may be another copy. */
bool leases_confirm(struct fs *fs, const struct value *value)
{
    struct value *cached = register_cached(fs, value->id);
    const bool is_confirmed = cached && value_same(cached, value) && leases_cover(fs, cached, leases_now(fs));
    value_drop(cached);
    return is_confirmed;
}

static struct grant_deadline until_end_of(const struct grantor *grantor, struct grant_deadline other)
{
    const struct host_clocks start = grantor->renewed.clocks;
    return (struct grant_deadline){smaller(start.monotonic + LEASE_HELD_S * NS_PER_S, other.monotonic_ns),
                                   smaller(start.hardware_s + LEASE_HELD_S, other.hardware_s)};
}

struct grant_deadline leases_rely_on(struct fs *fs, const struct value *value)
{
    struct value *cached = register_cached(fs, value->id);
    struct grant_deadline end = {UINT64_MAX, UINT64_MAX};
    ASSERT(cached && cached->lease.taken);
    for (uint32_t i = 0; i < cached->lease.count; i++) {
        const struct relied_grantor relied = {cached->lease.grantors[i], value->id};
        if (!is_relied_on(fs, relied.node))
            array_add(&fs->held->relied, SLICE_OF(relied));
        end = until_end_of(grantor_of(fs, relied.node), end);
    }
    value_drop(cached);
    return end;
}

struct grant_deadline leases_relied_end(struct fs *fs, uint32_t *ended_out)
{
    const struct host_clocks now = host_clocks(fs);
    struct grant_deadline end = {UINT64_MAX, UINT64_MAX};
    *ended_out = 0;
    EACH (const struct relied_grantor, relied, fs->held->relied) {
        const struct grantor *grantor = grantor_of(fs, relied->node);
        end = until_end_of(grantor, end);
        if (!is_in_lifetime(grantor->renewed.clocks, now))
            ++*ended_out;
    }
    return end;
}

static void ask_to_renew(struct fs *fs, struct relied_grantor relied, struct fanout *read)
{
    const struct leased_read body = {.incarnation = fs->incarnation};
    fanout_begin(read, fs, RPC_READ_LEASED, relied.id, buffer_join(SLICE_OF(body), NO_BYTES));
    for (uint32_t i = 0; i < read->placement.count && !read->sent; i++)
        if (read->placement.replicas[i].node == relied.node)
            fanout_send(read, 1u << i);
}

/* Any grant renews a lifetime (rule 2), so each grantor is asked for one register, whose value does not matter. */
void leases_renew_relied(struct fs *fs)
{
    const struct lease_moment asked = leases_now(fs);
    const size_t count = fs->held->relied.bytes / sizeof(struct relied_grantor);
    struct fanout *reads = allocate(count * sizeof *reads + 1);
    uint32_t ended;
    for (size_t i = 0; i < count; i++)
        ask_to_renew(fs, ((const struct relied_grantor *)fs->held->relied.at)[i], &reads[i]);
    for (struct fanout *read = reads; read < reads + count; read++) {
        fanout_wait_responsive(read, read->started + fanout_patience(read));
        for (uint32_t i = 0; i < read->placement.count; i++)
            if (fanout_with(read, E_OK) >> i & 1 && read->header.epoch == fs->roster->epoch)
                (void)renew(fs, read->placement.replicas[i].node, read->calls[i].object, asked);
        fanout_end(read);
    }
    release(reads);
    (void)leases_relied_end(fs, &ended);
    if (ended)
        leases_end_reliance(fs);
}
