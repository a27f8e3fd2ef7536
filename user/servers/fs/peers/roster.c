/* Encoding, lookup and distribution of the roster.
 *
 * 1. An epoch has one roster: Raft's compare-and-swap commits it before anybody uses it.
 * 2. A server's epoch never falls, and a store serves one epoch only. All votes of a quorum are of the same roster.
 * 3. The current members change only to a target that has all their data on a quorum (heal/plan.c). Until then every
 *    quorum is a majority of both. */
#include "peers/rpc.h"

#define ROSTER_VERSION        1u
#define ROSTER_WITH_SNAPSHOTS 2u /* the version from the first snapshot or schedule on */
#define ROSTER_WITH_DISKS     3u /* while roster_shares_nodes */
#define ROSTER_WITH_MIRRORS   4u /* while `mirrors_disks` is set */

/* Followed by the current members, the target members, and from version 2 on a struct snapshots. */
struct PACKED roster_header {
    uint8_t version, in_memory;
    uint16_t current_count, target_count;
    uint32_t epoch;
    uint64_t volume;
};

static_assert(sizeof(struct roster_header) + sizeof(struct member[2][FS_MEMBERS_MAX]) + sizeof(struct snapshots) <=
                  CHUNK_BYTES,
              "a roster fits in a key, a record and a message");

static struct slice members_slice(const struct members *members)
{
    return (struct slice){members->at, members->count * sizeof *members->at};
}

static size_t snapshots_bytes(const struct snapshots *all)
{
    return offsetof(struct snapshots, at) + all->count * sizeof *all->at;
}

static uint8_t version_of(const struct roster *roster)
{
    if (roster->mirrors_disks)
        return ROSTER_WITH_MIRRORS;
    if (roster_shares_nodes(roster))
        return ROSTER_WITH_DISKS;
    return roster->snapshots.epochs ? ROSTER_WITH_SNAPSHOTS : ROSTER_VERSION;
}

struct buffer *roster_encode(const struct roster *roster)
{
    struct roster_header header = {
        version_of(roster), roster->in_memory, (uint16_t)roster->current.count, (uint16_t)roster->target.count,
        roster->epoch,      roster->volume};
    struct array body = {0};
    array_add(&body, members_slice(&roster->current));
    array_add(&body, members_slice(&roster->target));
    if (header.version != ROSTER_VERSION)
        array_add(&body, (struct slice){&roster->snapshots, snapshots_bytes(&roster->snapshots)});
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
    return all->epochs > 0 || (version >= ROSTER_WITH_DISKS && !all->count && !all->pending);
}

struct roster *roster_decode(struct slice bytes)
{
    struct roster_header header;
    if (!slice_get(bytes, &header, sizeof header) || !header.version || header.version > ROSTER_WITH_MIRRORS)
        return NULL;
    struct roster *roster = allocate(sizeof *roster);
    roster->volume = header.volume;
    roster->epoch = header.epoch;
    roster->in_memory = header.in_memory;
    roster->mirrors_disks = header.version == ROSTER_WITH_MIRRORS;
    bytes = slice_from(bytes, sizeof header);
    if (decode_members(&roster->current, header.current_count, &bytes) &&
        decode_members(&roster->target, header.target_count, &bytes) &&
        (header.version == ROSTER_VERSION ? !bytes.bytes
                                          : decode_snapshots(&roster->snapshots, header.version, bytes)) &&
        header.version == version_of(roster))
        return roster;
    release(roster);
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
        if (counts)
            overlap++;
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

uint32_t roster_cut(const struct roster *roster)
{
    return roster->snapshots.count ? roster->snapshots.at[roster->snapshots.count - 1].epoch : 0;
}

const struct fs_snapshot *roster_snapshot(const struct roster *roster, uint32_t epoch)
{
    for (uint32_t i = 0; i < roster->snapshots.count; i++)
        if (roster->snapshots.at[i].epoch == epoch)
            return &roster->snapshots.at[i];
    return NULL;
}

const struct fs_snapshot *roster_snapshot_named(const struct roster *roster, const char *name)
{
    for (uint32_t i = 0; i < roster->snapshots.count; i++)
        if (strcmp(roster->snapshots.at[i].name, name) == 0)
            return &roster->snapshots.at[i];
    return NULL;
}

bool roster_changing(const struct roster *roster)
{
    return !members_equal(&roster->current, &roster->target);
}

bool roster_shares_nodes(const struct roster *roster)
{
    bool shares = false;
    for (uint32_t i = 0; i < roster->current.count; i++)
        shares |= roster->current.at[i].position >= HASHRING_HOSTS;
    for (uint32_t i = 0; i < roster->target.count; i++)
        shares |= roster->target.at[i].position >= HASHRING_HOSTS;
    return shares;
}

bool roster_has_store(const struct roster *roster, uint64_t store)
{
    return members_find(&roster->current, store) || members_find(&roster->target, store);
}

struct node_set roster_hosts(const struct roster *roster)
{
    struct node_set hosts = {0};
    for (uint32_t i = 0; i < roster->current.count; i++)
        node_set_add(&hosts, roster->current.at[i].node);
    for (uint32_t i = 0; i < roster->target.count; i++)
        node_set_add(&hosts, roster->target.at[i].node);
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

struct placement roster_place(const struct roster *roster, uint64_t object)
{
    struct placement placement = {.epoch = roster->epoch};
    uint32_t current = add_replicas(&placement, &roster->current, object);
    uint32_t target = roster_changing(roster) ? add_replicas(&placement, &roster->target, object) : current;
    placement.config = (struct paxos_config){current, target};
    return placement;
}

void roster_learn(struct fs *fs, struct slice bytes, bool authoritative)
{
    struct roster_header header;
    struct roster *old = fs->roster;
    if (!slice_get(bytes, &header, sizeof header) ||
        !(old && old->volume == header.volume ? header.epoch > old->epoch : authoritative))
        return;
    struct roster *roster = roster_decode(bytes);
    if (!roster)
        return;
    fs->roster = roster;
    fs->volume->adopted(fs, old);
    host_wake(&fs->volume->changed);
    release(old);
}

static err_t fetch(struct fs *fs, uint64_t *revision)
{
    struct buffer *bytes;
    TRY(host_roster_get(fs, &bytes, revision));
    roster_learn(fs, buffer_slice(bytes), true);
    buffer_drop(bytes);
    return fs->roster ? E_OK : E_NOT_SUPPORTED;
}

err_t roster_refresh(struct fs *fs)
{
    uint64_t revision;
    return fetch(fs, &revision);
}

err_t roster_publish(struct fs *fs, const struct roster *next)
{
    uint64_t revision = 0;
    err_t err = fetch(fs, &revision);
    if (err && err != E_NOT_FOUND)
        return err;
    if (fs->roster && (fs->roster->volume != next->volume || fs->roster->epoch >= next->epoch))
        return E_CONFLICT;
    ASSERT(next->current.count && next->target.count);
    struct buffer *bytes = roster_encode(next);
    err = host_roster_put(fs, buffer_slice(bytes), revision);
    if (!err) {
        roster_learn(fs, buffer_slice(bytes), true);
        for (uint32_t i = 0; i < next->target.count; i++)
            if (members_on_node(&next->target, next->target.at[i].node) == &next->target.at[i])
                rpc_notify(fs, next->target.at[i].node, (struct rpc_header){.op = RPC_ROSTER}, bytes);
    }
    buffer_drop(bytes);
    return err;
}

err_t volume_open(struct fs *fs)
{
    if (fs->roster)
        return E_OK;
    struct retry retry = retry_for(PATIENCE);
    mutex_lock(&fs->volume->creating);
    for (err_t err = E_OK; !fs->roster && err != E_NOT_SUPPORTED && retry_again(&retry);) {
        err = roster_refresh(fs);
        if (err == E_NOT_FINALIZED)
            break;
        if (err == E_NOT_FOUND)
            fs->volume->create(fs, host_now() + PATIENCE / 2 > retry.deadline);
    }
    mutex_unlock(&fs->volume->creating);
    return fs->roster ? E_OK : E_IO;
}

bool fs_is_client(struct fs *fs, uint32_t node)
{
    return fs_is_in_large_cluster(fs) && fs->roster && !members_on_node(&fs->roster->current, node) &&
           !members_on_node(&fs->roster->target, node);
}

uint32_t fs_writers(struct fs *fs)
{
    if (fs_is_in_large_cluster(fs))
        return host_node_count(fs);
    return members_hosts(&fs->roster->current);
}
