/* What goes bad on a disk at rest: superblocks, groups of the log, the snapshot. Whether that may happen at all is the
 * atlas's to say; here only what the store must notice goes bad (docs/internals/log.md). */
#include "sim.h"

static uint8_t *group_at(struct platter *d, const struct store_group *group)
{
    return d->image + d->store->super.records_start + (uint64_t)group->block * BLOCK_BYTES;
}

/* Half of what goes bad cannot be read at all. */
static void go_bad(struct platter *d, uint8_t *at)
{
    if (rng_chance(500000))
        disk_unreadable(d, at);
    else
        *at ^= (uint8_t)rng_between(1, 255);
}

/* One of two superblocks: the other is there, unless that one went bad before. */
static void harm_superblock(struct platter *d)
{
    go_bad(d, d->image + (rng_chance(500000) ? SUPERBLOCK_A : SUPERBLOCK_B) + rng_below(256));
    w.s.bad_superblocks++;
}

/* A sector of it goes bad, or a block of it landed in the other area, and its own place has what was there before. */
static bool harm_snapshot(struct platter *d)
{
    const struct disk_superblock *super = &d->store->super;
    if (d->snapshot_index == 0 || super->snapshot_current == 0)
        return false;
    uint32_t area = super->snapshot_current - 1;
    uint64_t at = rng_below(super->snapshot.bytes), block = at - at % BLOCK_BYTES;
    if (rng_chance(300000))
        memcpy(d->image + super->snapshot_start[area] + block, d->image + super->snapshot_start[1 - area] + block,
               BLOCK_BYTES);
    else
        go_bad(d, d->image + super->snapshot_start[area] + at);
    w.s.bad_snapshots++;
    return true;
}

/* ---- groups ---- */

static bool is_bad(const struct platter *d, uint64_t sequence)
{
    for (uint32_t i = 0; i < d->bad_count; i++)
        if (d->bad[i] == sequence)
            return true;
    return false;
}

static const struct store_group *live_group(const struct store *s, uint32_t n)
{
    return &s->groups[(s->group_first + n) % STORE_GROUPS_MAX];
}

/* Of what is bad from some group on, one that is whole behind it tells, or the superblock. That the loss of the very
 * end looks like a torn write is known. */
static bool would_be_noticed(const struct platter *d, uint64_t one, uint64_t other)
{
    const struct store *s = d->store;
    uint64_t first_bad = 0;
    for (uint32_t i = 0; i < s->group_count; i++) {
        uint64_t sequence = live_group(s, i)->sequence;
        bool bad = sequence == one || sequence == other || is_bad(d, sequence);
        if (first_bad != 0 && !bad)
            return true;
        first_bad = first_bad == 0 && bad ? sequence : first_bad;
    }
    return d->repairing || (!s->failed && s->super.known_sequence >= first_bad);
}

static void note_bad(struct platter *d, uint64_t sequence)
{
    if (!is_bad(d, sequence))
        d->bad[d->bad_count++] = sequence;
    w.s.bad_ends += sequence == d->store->sequence;
}

/* A group landed where another stood, and its own place has what was there before. */
static void misdirect(struct platter *d, const struct store_group *group, const struct store_group *other)
{
    uint8_t *from = group_at(d, group);
    uint32_t blocks = group->blocks > other->blocks ? other->blocks : group->blocks;
    memcpy(group_at(d, other), from, (size_t)blocks * BLOCK_BYTES);
    memset(from, 0, (size_t)group->blocks * BLOCK_BYTES);
    w.s.misdirected++;
}

static void spoil(struct platter *d, const struct store_group *group)
{
    uint8_t *at = group_at(d, group);
    struct disk_group header;
    memcpy(&header, at, sizeof(header));
    for (uint64_t sectors = rng_between(1, 3); sectors > 0; sectors--)
        go_bad(d, at + rng_below(sizeof(header) + header.bytes));
    w.s.damages++;
}

static bool harm_groups(struct platter *d)
{
    const struct store *s = d->store;
    if (s->group_count == 0 || d->bad_count + 2 > BAD_GROUPS)
        return false;
    const struct store_group *group = live_group(s, (uint32_t)rng_below(s->group_count)), *other = group;
    if (rng_chance(400000))
        other = live_group(s, (uint32_t)rng_below(s->group_count));
    if (is_bad(d, group->sequence) || !would_be_noticed(d, group->sequence, other->sequence))
        return false;
    if (group != other)
        misdirect(d, group, other);
    else
        spoil(d, group);
    note_bad(d, group->sequence);
    note_bad(d, other->sequence);
    return true;
}

/* ---- a disk ---- */

static bool harm_something(struct platter *d)
{
    uint64_t what = rng_below(10);
    if (what < 2)
        harm_superblock(d);
    return what < 2 || (what < 4 ? harm_snapshot(d) : harm_groups(d));
}

static bool is_another_harmed(const struct machine *n)
{
    for (uint32_t i = 1; i <= w.p.nodes; i++)
        if (i != n->number && !atlas_is_whole(&w.nodes[i]))
            return true;
    return false;
}

bool harm_disk(struct machine *n)
{
    struct platter *d = &n->disk;
    bool harmed = false;
    for (uint64_t places = d->store != NULL ? rng_between(1, 3) : 0; places > 0; places--)
        harmed |= harm_something(d);
    if (!harmed)
        return false;
    d->harmed = d->ever_harmed = true;
    w.s.harmed_off += !n->up;
    w.s.harmed_beside += is_another_harmed(n);
    return true;
}
