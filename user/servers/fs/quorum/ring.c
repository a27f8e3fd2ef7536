/* Encoding, lookup and distribution of the ring.
 *
 * 1. An epoch has one ring: Raft's compare-and-swap commits it before anybody uses it.
 * 2. A server's epoch never falls, and a store serves one epoch only. All votes of a quorum are of the same ring.
 * 3. The current members change only to a target that has all their data on a quorum (heal/plan.c). Until then every
 *    quorum is a majority of both. */
#include "heal/heal.h"
#include "quorum/lease.h"

#define RING_VERSION        1u
#define RING_WITH_SNAPSHOTS 2u /* the version from the first snapshot or schedule on */
#define RING_WITH_DISKS     3u /* while ring_shares_nodes */
#define RING_WITH_MIRRORS   4u /* while `mirrors_disks` is set */

/* Followed by the current members, the target members, and from version 2 on a struct snapshots. */
struct PACKED ring_header {
    uint8_t version, in_memory;
    uint16_t current_count, target_count;
    uint32_t epoch;
    uint64_t volume;
};

_Static_assert(sizeof(struct ring_header) + sizeof(struct member[2][FS_MEMBERS_MAX]) + sizeof(struct snapshots) <=
                   CHUNK_BYTES,
               "a ring fits in a key, a record and a message");

static struct slice members_slice(const struct members *members)
{
    return (struct slice){members->at, members->count * sizeof *members->at};
}

static size_t snapshots_bytes(const struct snapshots *all)
{
    return offsetof(struct snapshots, at) + all->count * sizeof *all->at;
}

static uint8_t version_of(const struct ring *ring)
{
    if (ring->mirrors_disks)
        return RING_WITH_MIRRORS;
    if (ring_shares_nodes(ring))
        return RING_WITH_DISKS;
    return ring->snapshots.epochs ? RING_WITH_SNAPSHOTS : RING_VERSION;
}

struct buffer *ring_encode(const struct ring *ring)
{
    struct ring_header header = {
        version_of(ring), ring->in_memory, (uint16_t)ring->current.count, (uint16_t)ring->target.count,
        ring->epoch,      ring->volume};
    struct array body = {0};
    array_add(&body, members_slice(&ring->current));
    array_add(&body, members_slice(&ring->target));
    if (header.version != RING_VERSION)
        array_add(&body, (struct slice){&ring->snapshots, snapshots_bytes(&ring->snapshots)});
    struct buffer *whole = buffer_join(SLICE_OF(header), array_slice(&body));
    array_free(&body);
    return whole;
}

static bool decode_members(struct members *members, uint32_t count, struct slice *bytes)
{
    if (!count || count > FS_MEMBERS_MAX || !slice_get(*bytes, members->at, count * sizeof *members->at))
        return false;
    *bytes = slice_from(*bytes, count * sizeof *members->at);
    for (uint32_t i = 0; i < count; i++) {
        const struct member *m = &members->at[i];
        if (!m->weight || m->weight > HASHRING_WEIGHT_MAX)
            return false;
        members->hashing[i] = (struct hashring_node){
            .id = m->position, .weight = m->weight, .domain = m->domain, .stands_alone = member_stands_alone(m)};
    }
    members->count = count;
    members->domains = hashring_prepare(members->hashing, count);
    return true;
}

static bool decode_snapshots(struct snapshots *all, uint32_t version, struct slice bytes)
{
    if (bytes.bytes > sizeof *all || !slice_get(bytes, all, bytes.bytes) || bytes.bytes != snapshots_bytes(all))
        return false;
    for (uint32_t i = 0, previous = 0; i < all->count; previous = all->at[i++].epoch)
        if (all->at[i].epoch <= previous || all->at[i].kind > FS_SNAPSHOT_TEMPORARY ||
            all->at[i].name[FS_SNAPSHOT_NAME_MAX])
            return false;
    return all->epochs > 0 || (version >= RING_WITH_DISKS && !all->count && !all->pending);
}

struct ring *ring_decode(struct slice bytes)
{
    struct ring_header header;
    if (!slice_get(bytes, &header, sizeof header) || !header.version || header.version > RING_WITH_MIRRORS)
        return NULL;
    struct ring *ring = allocate(sizeof *ring);
    ring->volume = header.volume;
    ring->epoch = header.epoch;
    ring->in_memory = header.in_memory;
    ring->mirrors_disks = header.version == RING_WITH_MIRRORS;
    bytes = slice_from(bytes, sizeof header);
    if (decode_members(&ring->current, header.current_count, &bytes) &&
        decode_members(&ring->target, header.target_count, &bytes) &&
        (header.version == RING_VERSION ? !bytes.bytes : decode_snapshots(&ring->snapshots, header.version, bytes)) &&
        header.version == version_of(ring))
        return ring;
    release(ring);
    return NULL;
}

bool members_equal(const struct members *a, const struct members *b)
{
    return a->count == b->count && memcmp(a->at, b->at, members_slice(a).bytes) == 0;
}

const struct member *members_find(const struct members *members, uint64_t store)
{
    for (uint32_t i = 0; i < members->count; i++)
        if (members->at[i].store == store)
            return &members->at[i];
    return NULL;
}

const struct member *members_on_node(const struct members *members, uint32_t node)
{
    for (uint32_t i = 0; i < members->count; i++)
        if (members->at[i].node == node)
            return &members->at[i];
    return NULL;
}

uint32_t members_hosts(const struct members *members)
{
    bool is_seen[HASHRING_HOSTS] = {0};
    uint32_t count = 0;
    for (const struct member *member = members->at; member < members->at + members->count; member++) {
        if (!is_seen[member_host(member)])
            count++;
        is_seen[member_host(member)] = true;
    }
    return count;
}

uint32_t members_replicas(const struct members *members)
{
    return (uint32_t)smaller(members_stand_alone(members) ? members->count : members_hosts(members), HASHRING_REPLICAS);
}

uint32_t members_overlap(const struct members *members, const bool marked[FS_MEMBERS_MAX])
{
    uint32_t groups[HASHRING_REPLICAS], overlap = 0;
    for (uint32_t i = 0; i < members->count && overlap < HASHRING_REPLICAS; i++) {
        bool counts = marked[i];
        groups[overlap] = members->domains >= HASHRING_REPLICAS ? members->at[i].domain : member_unit(&members->at[i]);
        for (uint32_t k = 0; k < overlap; k++)
            counts &= groups[k] != groups[overlap];
        overlap += counts;
    }
    return overlap;
}

bool members_have_majority(const struct members *members, const bool marked[FS_MEMBERS_MAX])
{
    bool abandoned[FS_MEMBERS_MAX] = {0};
    for (uint32_t i = 0; i < members->count; i++)
        abandoned[i] = members->at[i].abandoned;
    return 2 * members_overlap(members, marked) > members_replicas(members) - members_overlap(members, abandoned);
}

uint32_t ring_cut(const struct ring *ring)
{
    return ring->snapshots.count ? ring->snapshots.at[ring->snapshots.count - 1].epoch : 0;
}

const struct fs_snapshot *ring_snapshot(const struct ring *ring, uint32_t epoch)
{
    for (uint32_t i = 0; i < ring->snapshots.count; i++)
        if (ring->snapshots.at[i].epoch == epoch)
            return &ring->snapshots.at[i];
    return NULL;
}

const struct fs_snapshot *ring_snapshot_named(const struct ring *ring, const char *name)
{
    for (uint32_t i = 0; i < ring->snapshots.count; i++)
        if (strcmp(ring->snapshots.at[i].name, name) == 0)
            return &ring->snapshots.at[i];
    return NULL;
}

bool ring_changing(const struct ring *ring)
{
    return !members_equal(&ring->current, &ring->target);
}

bool ring_shares_nodes(const struct ring *ring)
{
    bool shares = false;
    for (uint32_t i = 0; i < ring->current.count; i++)
        shares |= ring->current.at[i].position >= HASHRING_HOSTS;
    for (uint32_t i = 0; i < ring->target.count; i++)
        shares |= ring->target.at[i].position >= HASHRING_HOSTS;
    return shares;
}

bool ring_has_store(const struct ring *ring, uint64_t store)
{
    return members_find(&ring->current, store) || members_find(&ring->target, store);
}

struct node_set ring_hosts(const struct ring *ring)
{
    struct node_set hosts = {0};
    for (uint32_t i = 0; i < ring->current.count; i++)
        node_set_add(&hosts, ring->current.at[i].node);
    for (uint32_t i = 0; i < ring->target.count; i++)
        node_set_add(&hosts, ring->target.at[i].node);
    return hosts;
}

static uint32_t add_replicas(struct placement *placement, const struct members *members, uint64_t object)
{
    uint32_t chosen[HASHRING_REPLICAS], mask = 0;
    uint32_t count = hashring_place(members->hashing, members->count, object, chosen);
    for (uint32_t i = 0; i < count; i++) {
        const struct member *member = &members->at[chosen[i]];
        if (member->abandoned)
            continue;
        uint32_t at = 0;
        while (at < placement->count && placement->replicas[at].store != member->store)
            at++;
        if (at == placement->count)
            placement->replicas[placement->count++] = *member;
        mask |= 1u << at;
    }
    return mask;
}

struct placement ring_place(const struct ring *ring, uint64_t object)
{
    struct placement placement = {.epoch = ring->epoch};
    uint32_t current = add_replicas(&placement, &ring->current, object);
    uint32_t target = ring_changing(ring) ? add_replicas(&placement, &ring->target, object) : current;
    placement.config = (struct paxos_config){current, target};
    return placement;
}

static bool may_have_dropped_snapshots(const struct ring *old, const struct ring *ring)
{
    if (!old || !old->snapshots.epochs)
        return ring->snapshots.epochs > 0;
    return ring->snapshots.count < old->snapshots.count || ring->snapshots.epochs > old->snapshots.epochs + 1;
}

void ring_learn(struct fs *fs, struct slice bytes, bool authoritative)
{
    struct ring_header header;
    struct ring *old = fs->ring;
    if (!slice_get(bytes, &header, sizeof header) ||
        !(old && old->volume == header.volume ? header.epoch > old->epoch : authoritative))
        return;
    struct ring *ring = ring_decode(bytes);
    if (!ring)
        return;
    fs->ring = ring;
    lease_end_if_unavailable(fs);
    sweep_request(fs, SWEEP_CATCH_UP);
    manager_request_review(fs);
    if (!old)
        fs_start_tasks(fs);
    if (may_have_dropped_snapshots(old, ring))
        fs_release_versions(fs);
    host_wake(&fs->snapshots.changed);
    release(old);
}

static err_t fetch(struct fs *fs, uint64_t *revision)
{
    struct buffer *bytes;
    TRY(host_ring_get(fs, &bytes, revision));
    ring_learn(fs, buffer_slice(bytes), true);
    buffer_drop(bytes);
    return fs->ring ? E_OK : E_NOT_SUPPORTED;
}

err_t ring_refresh(struct fs *fs)
{
    uint64_t revision;
    return fetch(fs, &revision);
}

err_t ring_publish(struct fs *fs, const struct ring *next)
{
    uint64_t revision = 0;
    err_t err = fetch(fs, &revision);
    if (err && err != E_NOT_FOUND)
        return err;
    if (fs->ring && (fs->ring->volume != next->volume || fs->ring->epoch >= next->epoch))
        return E_CONFLICT;
    ASSERT(next->current.count && next->target.count);
    struct buffer *bytes = ring_encode(next);
    err = host_ring_put(fs, buffer_slice(bytes), revision);
    if (!err) {
        ring_learn(fs, buffer_slice(bytes), true);
        for (uint32_t i = 0; i < next->target.count; i++)
            if (members_on_node(&next->target, next->target.at[i].node) == &next->target.at[i])
                rpc_notify(fs, next->target.at[i].node, (struct rpc_header){.op = RPC_RING}, bytes);
    }
    buffer_drop(bytes);
    return err;
}
