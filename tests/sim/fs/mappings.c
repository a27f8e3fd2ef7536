/* Shared mappings and fallocate, each together with locks, stat, quotas and full disks. */
#include "files/accounts/reservations.h"
#include "files/contents/allocate.h"
#include "mapper.h"
#include "mappings/mapped.h"

#include <abi/quotas.h>

#define ALICE         OWNER_ACCOUNT_FIRST
#define MIB           (1ull << 20)
#define TEXT(literal) ((struct slice){literal, sizeof(literal) - 1})

static struct opener file;
static struct mapper view;

static struct opener open_as(uint32_t node, uint32_t user, const char *path)
{
    struct opener o;
    const struct caller caller = {.user = user};
    OK((opener_open)(on(node), &caller, path, OPEN_READ | OPEN_WRITE | OPEN_CREATE, 0666, NO_FENCE, &o));
    return o;
}

static void map_new_file(uint32_t user, uint64_t bytes)
{
    file = open_as(1, user, "file");
    OK(opener_truncate(&file, bytes, NO_ORIGIN));
    OK(map_file(&file, NO_ORIGIN, &view));
}

static void remove_all(void)
{
    if (view.pages) {
        OK(map_unmap(&view));
        OK(opener_close(&file));
    }
    pause_for(3 * NS_PER_S);
    EXPECT(!on(1)->mappings->count && !on(1)->files->pinned_blocks && !on(1)->space->reserving_files);
    expect_no_garbage(on(1), 0);
}

static void expect_view(struct slice expected)
{
    void *seen = allocate(expected.bytes);
    OK(map_load(&view, 0, seen, expected.bytes));
    EXPECT(memcmp(seen, expected.at, expected.bytes) == 0);
    release(seen);
}

static struct file_attributes attributes(void)
{
    struct file_attributes a;
    OK(path_describe(on(1), "file", &a));
    return a;
}

/* Returns how many bytes fit. */
static uint64_t fill_up(uint32_t node, uint32_t user, err_t refusal)
{
    struct opener o = open_as(node, user, "filler");
    const struct slice piece = pattern(1, CHUNK_BYTES);
    uint64_t bytes = 0;
    err_t err;
    o.flags |= OPEN_DIRECT;
    for (err = opener_write(&o, bytes, piece, NO_ORIGIN); !err; err = opener_write(&o, bytes, piece, NO_ORIGIN))
        bytes += piece.bytes;
    EXPECT_ERROR(err, refusal);
    (void)opener_close(&o);
    return bytes;
}

/* Checks that every store before the refused one is committed, and returns their bytes. */
static uint64_t store_until(err_t refusal)
{
    const struct slice data = pattern(2, attributes().bytes);
    struct array stored = {0};
    uint64_t bytes = 0;
    err_t err;
    for (;;) {
        err = map_store(&view, bytes, (struct slice){slice_from(data, bytes).at, PAGE_BYTES});
        if (err)
            break;
        bytes += PAGE_BYTES;
    }
    EXPECT_ERROR(err, refusal);
    EXPECT(attributes().allocated_bytes == bytes);
    OK(map_sync(&view));
    OK(read_file(on(2), "file", &stored));
    EXPECT(memcmp(stored.at, data.at, bytes) == 0);
    array_free(&stored);
    return bytes;
}

/* ---- coherence and locks ---- */

static bool is_syncing;

static void sync_once(struct fs *fs)
{
    OK(map_sync(&view));
    is_syncing = false;
}

/* Also while a commit is in flight. */
static void mix_stores_and_writes(void)
{
    static uint8_t model[6 * CHUNK_BYTES];
    const uint64_t size = sizeof model >> below(9);
    map_new_file(OWNER_ADMIN, size);
    for (uint32_t step = 0; step < 200; step++) {
        const uint64_t at = below(size), action = below(12);
        const struct slice data = {pattern(step, size).at, 1 + (below(size - at) >> below(14))};
        memcpy(model + at, data.at, data.bytes);
        OK(action < 3 ? opener_write(&file, at, data, NO_ORIGIN) : map_store(&view, at, data));
        if (action == 3) {
            OK(opener_truncate(&file, at + 1, NO_ORIGIN));
            OK(opener_truncate(&file, size, NO_ORIGIN));
            memset(model + at + 1, 0, size - at - 1);
        } else if (action == 4) {
            OK(allocate_range(&file, ALLOCATE_PUNCH, 0, at + 1));
            memset(model, 0, at + 1);
        } else if (action == 5) {
            map_evict(&view);
            expect_view((struct slice){model, size});
            expect_file(on(1), "file", (struct slice){model, size});
        } else if (action > 8 && !is_syncing) {
            is_syncing = true;
            spawn(on(1), sync_once);
        }
        pause_for(below(below(20) ? 5 * NS_PER_MS : 8 * NS_PER_S));
    }
    pause_for(10 * NS_PER_S);
    expect_file(on(2), "file", (struct slice){model, size});
    remove_all();
}

static uint64_t delay_the_commit(uint32_t from, const struct envelope *envelope)
{
    static uint64_t permit_call;
    if (envelope->header.op == RPC_PERMIT)
        permit_call = envelope->header.call;
    if (envelope->header.op == RPC_REPLY && envelope->header.call == permit_call)
        return 0;
    return from == 1 && file.file->counts.changed ? NS_PER_S : 0;
}

/* The bytes of a page that did not change keep what another node writes during the commit. */
static void store_around_a_racing_write(void)
{
    map_new_file(OWNER_ADMIN, 3);
    struct opener other = open_as(2, OWNER_ADMIN, "file");
    OK(map_store(&view, 0, TEXT("s\0s")));
    world.delay_of = delay_the_commit;
    is_syncing = true;
    spawn(on(1), sync_once);
    while (!file.file->counts.changed)
        pause_for(NS_PER_MS);
    OK(opener_write(&other, 1, TEXT("w"), NO_ORIGIN));
    OK(opener_close(&other));
    world.delay_of = NULL;
    while (is_syncing)
        pause_for(NS_PER_S);
    expect_file(on(3), "file", TEXT("sws"));
    expect_view(TEXT("sws"));
    remove_all();
}

static void count_under_locks(void)
{
    map_new_file(OWNER_ADMIN, 1);
    struct opener other = open_as(2, OWNER_ADMIN, "file");
    EXPECT_ERROR(map_file(&other, NO_ORIGIN, &(struct mapper){0}), E_BUSY);
    for (uint8_t count = 0; count < 8;) {
        const bool is_flock = count % 4;
        OK(is_flock ? lock_whole(&file, FILE_LOCK_EXCLUSIVE, LOCK_TRY) : lock_range(&file, FILE_LOCK_EXCLUSIVE, 9, 9));
        expect_view(SLICE_OF(count));
        count++;
        OK(map_store(&view, 0, SLICE_OF(count)));
        OK(is_flock ? lock_whole(&file, FILE_UNLOCKED, LOCK_TRY) : lock_range(&file, FILE_UNLOCKED, 9, 9));
        expect_file(on(2), "file", SLICE_OF(count));
        pause_for(below(2) * 7 * NS_PER_S); /* which unpins the page */
        count++;
        OK(write_file(on(2), "file", 0, SLICE_OF(count)));
    }
    OK(opener_close(&other));
    remove_all();
}

/* The locks of SQLite's WAL index. */
static void unlock_beside_stores(void)
{
    map_new_file(OWNER_ADMIN, 32768);
    OK(lock_range(&file, FILE_LOCK_SHARED, 128, 128));
    for (uint64_t at = 119; at <= 120; at++) {
        OK(lock_range(&file, FILE_LOCK_EXCLUSIVE, 120, 120));
        OK(map_store(&view, at, TEXT("s")));
        const uint64_t version = file.file->inode.value->history.version;
        OK(lock_range(&file, FILE_UNLOCKED, 120, 120));
        EXPECT(file.file->inode.value->history.version - version == (at == 120 ? 2 : 1));
    }
    remove_all();
}

static void lose_the_lock(void)
{
    map_new_file(OWNER_ADMIN, 3);
    struct opener next = open_as(2, OWNER_ADMIN, "file");
    OK(lock_whole(&file, FILE_LOCK_EXCLUSIVE, LOCK_TRY));
    OK(map_store(&view, 0, TEXT("old")));
    revoke_grants("flock");
    OK(lock_whole(&next, FILE_LOCK_EXCLUSIVE, LOCK_TRY));
    OK(opener_write(&next, 0, TEXT("new"), NO_ORIGIN));
    OK(opener_close(&next));
    OK(lock_whole(&file, FILE_UNLOCKED, LOCK_TRY));
    EXPECT_ERROR(map_sync(&view), E_STALE_FENCE);
    OK(map_sync(&view));
    expect_view(TEXT("new"));
    expect_file(on(3), "file", TEXT("new"));
    remove_all();
}

/* A program that ends with its node's lease may be a task, whose next attempt has read the file. */
static void lose_the_lease(bool is_killed)
{
    map_new_file(OWNER_ADMIN, 1);
    OK(map_store(&view, 0, TEXT("s")));
    pause_for(4 * NS_PER_S);
    revoke_lease(1);
    pause_for(3 * NS_PER_S);
    if (is_killed) {
        map_abandon(&view);
        EXPECT_ERROR(opener_close(&file), E_IO);
    }
    pause_for(10 * NS_PER_S);
    expect_file(on(2), "file", is_killed ? TEXT("\0") : TEXT("s"));
    remove_all();
}

static void repeat_a_lost_write(void)
{
    map_new_file(OWNER_ADMIN, 1);
    OK(map_store(&view, 0, TEXT("s")));
    OK(map_sync(&view));
    OK(opener_write(&file, 0, TEXT("w"), NO_ORIGIN));
    revoke_lease(1);
    pause_for(NS_PER_S / 2);
    EXPECT_ERROR(opener_sync(&file), E_IO);
    OK(map_store(&view, 0, TEXT("w")));
    OK(map_sync(&view));
    expect_file(on(2), "file", TEXT("w"));
    remove_all();
}

static void count_blocks(void)
{
    map_new_file(OWNER_ADMIN, 8 * MIB);
    OK(map_store(&view, 0, pattern(1, MIB)));
    OK(opener_write(&file, MIB / 2, pattern(2, MIB), NO_ORIGIN));
    EXPECT(attributes().allocated_bytes == 3 * MIB / 2);
    OK(map_sync(&view));
    EXPECT(attributes().allocated_bytes == 3 * MIB / 2);
    remove_all();
}

/* ---- space ---- */

static void reach_the_quota(void)
{
    limit_first_account(2 * MIB);
    map_new_file(ALICE, 4 * MIB);
    OK(map_store(&view, 0, pattern(1, MIB)));
    EXPECT(fill_up(1, ALICE, E_QUOTA) == MIB);
    EXPECT(store_until(E_QUOTA) == MIB);
    OK(path_remove(on(1), "filler", false));
    pause_for(10 * NS_PER_S);
    EXPECT(store_until(E_QUOTA) == 2 * MIB);
    remove_all();
}

static void reach_a_full_disk(uint32_t user)
{
    struct fs_store_row sum;
    map_new_file(user, 16 * MIB);
    const struct fs_status status = status_of(on(1), &sum);
    EXPECT(store_until(E_FULL) > status.free_bytes / 10 * 8);
    if (user == ALICE) {
        EXPECT(status_of(on(1), &sum).free_bytes >= status.total_bytes / 20);
        (void)fill_up(1, ALICE, E_FULL);
        pause_for(10 * NS_PER_S);
        OK(map_store(&view, 0, TEXT("in place")));
    }
    remove_all();
}

/* The mapping's node stands still while another one takes the space. Then the program is killed. */
static void wait_for_space(bool is_overtaken)
{
    map_new_file(OWNER_ADMIN, MIB);
    OK(map_store(&view, 0, pattern(1, MIB)));
    mutex_lock(&file.file->mutex);
    (void)fill_up(2, OWNER_ADMIN, E_FULL);
    mutex_unlock(&file.file->mutex);
    EXPECT_ERROR(map_sync(&view), E_FULL);
    map_abandon(&view);
    EXPECT_ERROR(opener_close(&file), E_FULL);
    pause_for(20 * NS_PER_S);
    mutex_lock(&file.file->mutex);
    OK(path_remove(on(2), "filler", false));
    if (is_overtaken)
        OK(write_file(on(2), "file", 0, pattern(2, MIB)));
    mutex_unlock(&file.file->mutex);
    pause_for(20 * NS_PER_S);
    expect_file(on(3), "file", pattern(is_overtaken ? 2 : 1, MIB));
    remove_all();
}

static void keep_a_promise(uint32_t user, uint64_t bytes, err_t refusal)
{
    file = open_as(1, user, "file");
    OK(allocate_range(&file, ALLOCATE_CHECK, 0, bytes));
    EXPECT(fill_up(1, user, refusal) > 0);
    OK(below(2) ? allocate_range(&file, ALLOCATE_GROW, 0, bytes)
                : opener_write(&file, 0, pattern(1, bytes), NO_ORIGIN));
    OK(opener_truncate(&file, 2 * bytes, NO_ORIGIN));
    EXPECT_ERROR(allocate_range(&file, ALLOCATE_CHECK, bytes, bytes), refusal);
    OK(allocate_range(&file, ALLOCATE_CHECK, 0, bytes));
    OK(opener_close(&file));
    remove_all();
}

static void take_back_an_allocation(bool is_written)
{
    struct vfs_allocation range = {ALLOCATE_GROW, 0, 8 * MIB};
    file = open_as(1, OWNER_ADMIN, "file");
    OK(allocate_range(&file, ALLOCATE_CHECK, 0, range.end));
    OK(opener_allocate(&file, &range, NO_ORIGIN));
    if (is_written)
        OK(write_file(on(2), "file", 0, TEXT("kept")));
    (void)fill_up(2, OWNER_ADMIN, E_FULL);
    EXPECT_ERROR(opener_allocate(&file, &range, NO_ORIGIN), E_FULL);
    EXPECT(attributes().bytes == (is_written ? VFS_ALLOCATE_STEP : 0));
    OK(opener_close(&file));
    remove_all();
}

void scenario_mappings(void)
{
    world.keeps_order = true;
    start_cluster(3, 16 * MIB, false);
    pinnable_bytes = MIB << below(4);
    mix_stores_and_writes();
    pinnable_bytes = 64 * MIB << below(4);
    store_around_a_racing_write();
    count_under_locks();
    unlock_beside_stores();
    lose_the_lock();
    lose_the_lease(false);
    lose_the_lease(true);
    repeat_a_lost_write();
    count_blocks();
    reach_the_quota();
    keep_a_promise(ALICE, MIB, E_QUOTA);
    limit_first_account(QUOTA_NONE);
    for (uint32_t round = 0; round < 2; round++) {
        reach_a_full_disk(round ? ALICE : OWNER_ADMIN);
        keep_a_promise(round ? ALICE : OWNER_ADMIN, 6 * MIB, E_FULL);
        wait_for_space(round);
        take_back_an_allocation(round);
    }
}
