/* The medium of a log disk: sectors that a power cut may lose or tear, and that may become unreadable. */
#include "sim.h"

static bool touches(uint64_t sector, uint64_t offset, uint32_t bytes)
{
    return sector < offset + bytes && offset < sector + SECTOR_BYTES;
}

/* What is written can be read again. */
static void written(struct platter *d, uint64_t offset, uint32_t bytes)
{
    for (uint32_t i = d->unreadable_count; i-- > 0;)
        if (touches(d->unreadable[i], offset, bytes))
            d->unreadable[i] = d->unreadable[--d->unreadable_count];
}

void disk_unreadable(struct platter *d, const uint8_t *at)
{
    uint64_t offset = (uint64_t)(at - d->image);
    if (d->unreadable_count < UNREADABLE_MAX)
        d->unreadable[d->unreadable_count++] = offset - offset % SECTOR_BYTES;
}

static err_t platter_read(void *context, uint64_t offset, void *to, uint32_t bytes)
{
    const struct platter *d = context;
    ASSERT(offset + bytes <= PLATTER_BYTES);
    if (d->off)
        return E_IO;
    for (uint32_t i = 0; i < d->unreadable_count; i++)
        if (touches(d->unreadable[i], offset, bytes)) {
            w.s.unreadable++;
            return E_IO;
        }
    memcpy(to, d->image + offset, bytes);
    return E_OK;
}

/* Cut in the middle, by some disks with rubbish from there on. */
static void tear_sector(uint8_t *to, const uint8_t *from)
{
    uint64_t whole = rng_below(SECTOR_BYTES + 1);
    memcpy(to, from, whole);
    if (!rng_chance(300000))
        return;
    for (uint64_t i = whole; i < SECTOR_BYTES; i++)
        to[i] = (uint8_t)rng();
}

static bool is_unreadable(const struct platter *d, uint64_t offset)
{
    for (uint32_t i = 0; i < d->unreadable_count; i++)
        if (d->unreadable[i] == offset)
            return true;
    return false;
}

/* What a crash may bring back: what was durable there, not what was written since. */
static void remember_durable(struct platter *d, uint64_t offset, uint32_t bytes)
{
    uint32_t before = d->unflushed_count;
    for (uint64_t at = offset; at < offset + bytes; at += SECTOR_BYTES) {
        uint32_t i = 0;
        while (i < before && d->unflushed[i].offset != at)
            i++;
        if (i < before)
            continue;
        ASSERT(d->unflushed_count < UNFLUSHED_MAX);
        struct unflushed_sector *sector = &d->unflushed[d->unflushed_count++];
        sector->offset = at;
        sector->was_unreadable = is_unreadable(d, at);
        memcpy(sector->was, d->image + at, SECTOR_BYTES);
    }
}

static bool power_fails(struct platter *d)
{
    if (d->power_left > 0 && --d->power_left == 0)
        d->off = true;
    return d->off;
}

static err_t platter_write(void *context, uint64_t offset, const void *from, uint32_t bytes)
{
    struct platter *d = context;
    ASSERT(offset % SECTOR_BYTES == 0 && bytes % SECTOR_BYTES == 0 && offset + bytes <= PLATTER_BYTES);
    if (d->off)
        return E_IO;
    remember_durable(d, offset, bytes);
    memcpy(d->image + offset, from, bytes);
    written(d, offset, bytes);
    return power_fails(d) ? E_IO : E_OK;
}

/* These sectors and no others, as logstore's disk promises it. */
static err_t make_durable(struct platter *d, uint64_t offset, uint32_t bytes)
{
    uint32_t left = 0;
    if (d->off || power_fails(d))
        return E_IO;
    for (uint32_t i = 0; i < d->unflushed_count; i++)
        if (!touches(d->unflushed[i].offset, offset, bytes))
            d->unflushed[left++] = d->unflushed[i];
    d->unflushed_count = left;
    return E_OK;
}

static err_t platter_flush(void *context)
{
    return make_durable(context, 0, PLATTER_BYTES);
}

static err_t platter_commit(void *context, uint64_t offset, const void *from, uint32_t bytes)
{
    err_t err = platter_write(context, offset, from, bytes);
    if (err != E_OK)
        return err;
    return make_durable(context, offset, bytes);
}

/* It may be there or not, or be torn. */
static void settle_sector(struct platter *d, const struct unflushed_sector *sector, uint32_t keep)
{
    uint8_t wrote[SECTOR_BYTES], *at = d->image + sector->offset;
    bool lands = rng_chance(keep);
    if (lands && !rng_chance(w.p.torn))
        return;
    memcpy(wrote, at, SECTOR_BYTES);
    memcpy(at, sector->was, SECTOR_BYTES);
    if (lands)
        tear_sector(at, wrote);
    else if (sector->was_unreadable)
        disk_unreadable(d, at);
    bool changed = memcmp(at, wrote, SECTOR_BYTES) != 0;
    if (lands && changed)
        w.s.torn_sectors++;
    if (!lands && changed)
        w.s.lost_sectors++;
}

void platter_lose_cache(struct platter *d)
{
    uint32_t keep = rng_chance(w.p.keep_all) ? 1000000 : (uint32_t)rng_below(1000000);
    for (uint32_t i = 0; i < d->unflushed_count; i++)
        settle_sector(d, &d->unflushed[i], keep);
    d->unflushed_count = 0;
}

struct disk platter_interface(struct platter *d)
{
    if (d->image == NULL) {
        d->image = calloc(1, PLATTER_BYTES);
        d->store = malloc(sizeof(*d->store));
        d->unflushed = malloc(UNFLUSHED_MAX * sizeof(*d->unflushed));
    }
    return (struct disk){.context = d,
                         .bytes = PLATTER_BYTES,
                         .read = platter_read,
                         .write = platter_write,
                         .flush = platter_flush,
                         .commit = platter_commit};
}

void platter_wipe(struct platter *d)
{
    free(d->image);
    free(d->store);
    free(d->unflushed);
    memset(d, 0, sizeof(*d));
}
