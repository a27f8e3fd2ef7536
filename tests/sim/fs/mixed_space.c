/* The space of the mixed workload: programs that use it up, and the bystanders that must lose nothing by that. */
#include "files/contents/allocate.h"
#include "mapper.h"
#include "mixed.h"
#include "snapshots/catalog.h"
#include "store/free_space.h"
#include "store/scratch.h"

#include <abi/quotas.h>

#define UNLENT_BYTES   (5u << 19) /* of each disk */
#define PROMISED_BYTES (4ull * CHUNK_BYTES)

static uint64_t large_snapshot_at, hoarded_bytes;
static struct slice piece;

static void take_daily(const char *name)
{
    uint32_t epoch;
    OK(snapshot_create(on(1), name, FS_SNAPSHOT_DAILY, &epoch));
}

/* A short block takes a whole slot, so this also makes the disks cheap to fill. */
static void borrow_scratch(struct fs *fs)
{
    while (free_space_usable(free_space_of(fs->drives->replica.store), FOR_ADMIN) > UNLENT_BYTES) {
        struct scratch_place place = {0};
        OK(scratch_store(fs, &place, (struct slice){piece.at, BLOCK_BYTES}));
        array_add(&world.scratch_places, SLICE_OF(place));
    }
    OK(host_disk_flush(fs, 0));
}

/* A scheduled snapshot whose removal would free almost nothing, and a task's scratch blocks. */
void create_bystanders(void)
{
    piece = pattern(1, CHUNK_BYTES);
    OK(write_file(on(1), "thesis", 0, pattern(2, 100)));
    await_health(on(1));
    take_daily("small");
    OK(path_remove(on(1), "thesis", false));
    for (uint32_t node = 1; node <= world.count; node++)
        borrow_scratch(on(node));
}

void check_bystanders(void)
{
    static uint8_t data[SCRATCH_SLOT_BYTES];
    expect_file(on(2), ".snapshots/small/thesis", pattern(2, 100));
    if (large_snapshot_at && host_now() < large_snapshot_at + 10 * MINUTE)
        EXPECT(roster_snapshot_named(on(2)->roster, "large"));
    EACH (const struct scratch_place, place, world.scratch_places) {
        if (place->store != on(1)->drives->replica.store->id)
            continue;
        OK(scratch_load(on(1), *place, data));
        EXPECT(memcmp(data, piece.at, BLOCK_BYTES) == 0);
    }
}

static uint64_t allocated_to(struct fs *fs, const char *path)
{
    struct file_attributes attributes;
    OK(path_describe(fs, path, &attributes));
    return attributes.allocated_bytes;
}

/* No other node writes meanwhile, so all that is accepted must be committed. */
static void hoard(struct fs *fs, uint32_t user, uint64_t most_bytes, err_t refusal)
{
    struct opener o;
    struct mapper view;
    err_t err;
    OK(open_for(fs, user, "hoard", OPEN_WRITE | OPEN_CREATE, &o));
    OK(opener_truncate(&o, 2 * most_bytes + CHUNK_BYTES, NO_ORIGIN));
    OK(map_file(&o, NO_ORIGIN, &view));
    for (;;) {
        err = map_store(&view, hoarded_bytes, (struct slice){piece.at, PAGE_BYTES});
        if (err)
            break;
        hoarded_bytes += CHUNK_BYTES;
        EXPECT(hoarded_bytes <= most_bytes);
        EXPECT(allocated_to(fs, "hoard") >= hoarded_bytes);
    }
    EXPECT_ERROR(err, refusal);
    OK(map_unmap(&view));
    OK(opener_close(&o));
}

static void check_hoard(void)
{
    struct opener o;
    uint8_t page[PAGE_BYTES];
    uint32_t count;
    OK(open_for(on(1), OWNER_ADMIN, "hoard", 0, &o));
    for (uint64_t at = 0; at < hoarded_bytes; at += CHUNK_BYTES) {
        OK(opener_read(&o, at, page, sizeof page, &count));
        EXPECT(count == sizeof page && memcmp(page, piece.at, count) == 0);
    }
    OK(opener_close(&o));
}

/* Either the account's quota or the disks. What fallocate has promised before must still fit afterwards. */
void use_up_space(void)
{
    struct fs *fs = on(1 + (uint32_t)below(world.count));
    const bool has_quota = below(2);
    const uint32_t user = has_quota || below(2) ? ACCOUNT : OWNER_ADMIN;
    const uint64_t room = has_quota ? below(4ull * CHUNK_BYTES) : 2 * disk_in(1, 0)->bytes;
    uint64_t quota = room + PROMISED_BYTES;
    struct opener promised;
    for (uint32_t i = 0; i < MIXED_FILES; i++)
        quota += allocated_to(fs, mixed.files[i].path);
    limit_first_account(has_quota ? quota : QUOTA_NONE);
    OK(open_for(fs, user, "promised", OPEN_WRITE | OPEN_CREATE, &promised));
    OK(allocate_range(&promised, ALLOCATE_CHECK, 0, PROMISED_BYTES));
    hoard(fs, user, room, has_quota ? E_QUOTA : E_FULL);
    OK(allocate_range(&promised, ALLOCATE_GROW, 0, PROMISED_BYTES));
    OK(opener_close(&promised));
    mixed.is_crowded = !has_quota;
    if (mixed.is_crowded && !below(3)) { /* from now on, only a snapshot has the hoard */
        large_snapshot_at = host_now();
        take_daily("large");
        OK(path_remove(fs, "hoard", false));
        hoarded_bytes = 0;
    }
    if (mixed.is_crowded)
        OK(path_remove(fs, "promised", false));
}

/* Also what other nodes have promised to their mappings. */
void take_the_rest(struct fs *fs)
{
    for (size_t bytes = piece.bytes; bytes >= PAGE_BYTES && !mixed.is_stopping;)
        if (write_file(fs, "rest", OPEN_APPEND, (struct slice){piece.at, bytes}) != E_OK)
            bytes /= 4;
    mixed.clients[machine_of(fs->node)]--;
}

void give_back_the_rest(struct fs *fs)
{
    (void)path_remove(fs, "rest", false);
    mixed.clients[machine_of(fs->node)]--;
}

void give_back_all(void)
{
    if (hoarded_bytes) {
        check_hoard();
        OK(path_remove(on(1), "hoard", false));
    }
    remove_snapshots(on(1));
    const err_t err = path_remove(on(1), "rest", false);
    EXPECT(!err || err == E_NO_ENTRY);
}
