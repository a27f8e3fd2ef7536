/* A snapshot is named by an epoch. The *cut* is that of the newest snapshot, or 0.
 *
 * 1. A value carries a birth epoch, which is at least the cut under which it was written. It is part of every snapshot
 *    above its birth epoch. Without snapshots a value has no prefix, and its birth epoch is 0.
 * 2. A change to a value below the cut first stores that value as a *version*, in a chunk. The new value lists the
 *    versions that snapshots still have, the oldest first. A deleted register stays for as long as it lists one.
 * 3. Such a change is proposed only under the cut for which it was encoded. All of a transaction has one cut.
 * 4. A change that no snapshot shows keeps the birth epoch: that of a lock, and the replacement of an intent by its
 *    outcome.
 * 5. A new register is in a snapshot only if another one there names it. Its birth epoch must not be above that
 *    one's. */
#include "files/history/versions.h"
#include "files/inode.h"
#include "quorum/chunk.h"
#include "quorum/ids.h"
#include "store/chunks.h"

#define HAS_CHUNKS (1u << 31) /* in the generation of a version's chunk; the other bits are its size */

/* Followed by the versions, then the payload. */
struct PACKED prefix {
    struct record_header header;
    uint32_t birth_epoch;
    uint8_t count;
};

bool versions_decode(struct slice stored, struct value *value)
{
    struct prefix prefix;
    value->versions = NO_BYTES;
    if (slice_get(stored, &prefix, sizeof prefix) && prefix.header.version == RECORD_VERSION &&
        prefix.header.type == RECORD_VERSIONED) {
        stored = slice_from(stored, sizeof prefix);
        value->birth_epoch = prefix.birth_epoch;
        value->versions = (struct slice){stored.at, prefix.count * sizeof(struct version)};
    }
    value->payload = value->stored = slice_from(stored, value->versions.bytes);
    return value->versions.bytes <= stored.bytes;
}

uint32_t version_keeper(const struct roster *roster, struct version version)
{
    for (uint32_t i = roster->snapshots.count; i-- > 0;) {
        const uint32_t epoch = roster->snapshots.at[i].epoch;
        if (epoch <= version.until)
            return epoch > version.from ? epoch : 0;
    }
    return 0;
}

bool versions_are_kept(const struct roster *roster, const struct value *value)
{
    EACH (const struct version, version, value->versions) {
        if (version_keeper(roster, *version))
            return true;
    }
    return false;
}

bool versions_sees(const struct swap *swap)
{
    const struct value *old = swap->expected;
    return old && !swap->conditions.is_unseen && record_type(old) <= RECORD_SHARD &&
           !slices_equal(old->payload, swap->payload);
}

/* A name can be removed on a full disk. Its inode then stays until there is room, or its snapshots are gone. */
static struct buffer *make_chunk(const struct swap *swap, struct version version)
{
    struct value old = *swap->expected;
    struct inode inode;
    const bool has_chunks = inode_decode(&old, &inode) == E_OK && inode.roots.bytes;
    const bool has_names = record_type(&old) == FILE_DIRECTORY || record_type(&old) == RECORD_SHARD;
    const struct chunk_header header = {.level = has_names && !swap->conditions.growth ? RESERVE_LEVEL : VERSION_LEVEL,
                                        .generation = (uint32_t)old.payload.bytes | (has_chunks ? HAS_CHUNKS : 0),
                                        .id = version.chunk,
                                        .inode = old.id,
                                        .index = (uint64_t)version.from << 32 | version.until};
    return chunk_make(header, old.payload);
}

struct versioning versions_plan(struct fs *fs, const struct swap *swap)
{
    static const struct value nothing;
    const struct value *old = swap->expected ? swap->expected : &nothing;
    const bool is_seen = versions_sees(swap), is_first = !swap->expected && !swap->conditions.is_unseen;
    struct versioning plan = {.is_bound = is_seen || swap->conditions.has_cut, .cut = roster_cut(fs->roster)};
    struct prefix prefix = {{RECORD_VERSION, RECORD_VERSIONED}, old->birth_epoch, 0};
    if (!plan.cut)
        return plan;
    if (is_seen || is_first)
        prefix.birth_epoch = (uint32_t)larger(old->birth_epoch, plan.cut);
    EACH (const struct version, version, old->versions) {
        if (version_keeper(fs->roster, *version))
            array_add(&plan.prefix, SLICE_OF(*version));
    }
    if (is_seen && old->birth_epoch < plan.cut && old->payload.bytes) {
        const struct version version = {fs_take_ids(fs, 1) | VERSION_IDS, old->birth_epoch, plan.cut};
        array_add(&plan.prefix, SLICE_OF(version));
        plan.chunk = make_chunk(swap, version);
    }
    ASSERT(plan.prefix.bytes <= FS_SNAPSHOTS_MAX * sizeof(struct version));
    prefix.count = (uint8_t)(plan.prefix.bytes / sizeof(struct version));
    if (prefix.count || (prefix.birth_epoch && swap->payload.bytes))
        array_insert(&plan.prefix, 0, SLICE_OF(prefix));
    return plan;
}

err_t version_read(struct fs *fs, uint64_t chunk, struct value **value)
{
    struct buffer *stored;
    TRY(chunk_read(fs, chunk, &stored));
    *value = value_of_bytes(chunk_data(stored));
    buffer_drop(stored);
    return E_OK;
}

bool chunk_is_version(const struct chunk_header *header)
{
    return header->level >= RESERVE_LEVEL;
}

struct version version_of_chunk(const struct chunk_header *header)
{
    ASSERT(chunk_is_version(header));
    return (struct version){header->id, (uint32_t)(header->index >> 32), (uint32_t)header->index};
}

uint32_t version_bytes(const struct chunk_header *header)
{
    return header->generation & ~HAS_CHUNKS;
}

bool version_has_chunks(const struct chunk_header *header)
{
    return header->generation & HAS_CHUNKS;
}
