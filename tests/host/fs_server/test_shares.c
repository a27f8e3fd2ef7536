/* One account exhausts a resource of the server, and a colleague and an admin go on working. */
#include "machine.h"

#include "files/accounts/holdings.h"
#include "files/accounts/usage.h"
#include "sim.h"

#include <base/shares.h>

#define ALICE     OWNER_ACCOUNT_FIRST
#define BOB       (OWNER_ACCOUNT_FIRST + 1)
#define MIB       (1ull << 20)
#define FILES_MAX 4096u /* open ones */
#define MAPS_MAX  8192u

static void check_refusal(const char *resource)
{
    CHECK_EQUAL(world.refused_user, ALICE);
    CHECK_STRING(world.refused_resource, resource);
}

/* The fake kernel has too few handles for a whole share of mappings. */
static struct holding hold_all_but_one(enum resource resource, uint64_t capacity)
{
    const struct holding held = {ALICE, resource, share_left(ALICE, (struct share_use){.capacity = capacity}) - 1};
    CHECK(holding_begin(on(1), held, capacity));
    return held;
}

static void check_that_nothing_is_held(void)
{
    pause_for(30 * NS_PER_S);
    CHECK_EQUAL(on(1)->accounts->holdings.bytes, 0);
}

static void test_open_files(void)
{
    handle_t file;
    uint32_t count = 0;
    act_as(ALICE);
    OK(put("/data/file", OPEN_CREATE, "kept"));
    while (names_open(data, NEVER, OPEN_READ, 0, "/data/file", &file, NULL, NULL) == E_OK)
        count++;
    CHECK_EQUAL(count, FILES_MAX * 105 / 128);
    check_refusal("open files in /data");
    CHECK_EQUAL(put("/data/file", OPEN_TRUNCATE, "lost"), E_NO_MEMORY);
    check_text("/data/file", "kept");
    act_as(BOB);
    (void)open_file("/data/file", OPEN_READ);
    act_as(OWNER_ADMIN);
    (void)open_file("/data/file", OPEN_READ);
}

/* Maps a new file, and closes it. */
static err_t map_as(uint32_t id, const char *name, uint64_t bytes, uint32_t flags, handle_t *memory)
{
    char path[32];
    struct opener o;
    snprintf(path, sizeof path, "/data/%s", name);
    const struct slice end = pattern(1, smaller(bytes, 2ull * CHUNK_BYTES));
    OK(opener_open(on(2), name, OPEN_WRITE | OPEN_CREATE, 0644, NO_FENCE, &o));
    OK(opener_write(&o, bytes - end.bytes, end, NO_ORIGIN));
    OK(opener_close(&o));
    act_as(id);
    const handle_t file = open_file(path, OPEN_READ);
    const err_t err = file_memory(file, NEVER, flags, 0, bytes, memory, NULL, NULL);
    os_handle_close(file);
    return err;
}

static void exhaust_mappings(struct holding held, uint64_t bytes, uint32_t flags, const char *resource)
{
    handle_t alices, bobs, admins, refused;
    OK(map_as(ALICE, "last", bytes, flags, &alices));
    CHECK_EQUAL(map_as(ALICE, "refused", bytes, flags, &refused), E_NO_MEMORY);
    check_refusal(resource);
    OK(map_as(BOB, "bobs", bytes, flags, &bobs));
    OK(map_as(OWNER_ADMIN, "admins", bytes, flags, &admins));
    os_handle_close(alices);
    os_handle_close(bobs);
    os_handle_close(admins);
    holding_end(on(1), held);
    check_that_nothing_is_held();
}

static void test_shared_mappings(void)
{
    exhaust_mappings(hold_all_but_one(RESOURCE_SHARED_MAPS, MAPS_MAX), 100, FILE_MAP_SHARED,
                     "shared mappings of /data");
}

static void test_small_private_mappings(void)
{
    exhaust_mappings(hold_all_but_one(RESOURCE_COPIES, MAPS_MAX), 100, 0, "small private mappings of /data");
}

static void test_large_private_mappings(void)
{
    exhaust_mappings(hold_all_but_one(RESOURCE_LENT_MAPS, 2 * MAPS_MAX), 9 * MIB, 0, "large private mappings of /data");
}

static void test_the_memory_of_private_mappings(void)
{
    exhaust_mappings(hold_all_but_one(RESOURCE_COPIED_BYTES, 1024 * MIB), 1, 0, "memory for private mappings of /data");
}

/* The caller gives up at once, but the server learns that only later. */
static err_t wait_as(uint32_t id)
{
    act_as(id);
    const handle_t file = open_file("/data/file", OPEN_READ);
    const err_t err = file_lock(file, 1, FILE_LOCK_SHARED, true, id + 2, 0, 9);
    os_handle_close(file);
    return err;
}

static void test_lock_waiters(void)
{
    enum { WAITERS_MAX = 64 };
    world.server_bytes = WAITERS_MAX * (48u << 10);
    const handle_t holder = open_file("/data/file", OPEN_CREATE | OPEN_WRITE);
    OK(file_lock(holder, NEVER, FILE_LOCK_EXCLUSIVE, false, 1, 0, 9));
    struct holding held = hold_all_but_one(RESOURCE_LOCK_WAITERS, WAITERS_MAX);
    CHECK(holding_begin(on(1), (struct holding){ALICE, RESOURCE_LOCK_WAITERS, 1}, WAITERS_MAX));
    held.amount++;
    CHECK_EQUAL(wait_as(ALICE), E_FULL);
    check_refusal("calls that wait for file locks in /data");
    CHECK_EQUAL(wait_as(BOB), E_UNKNOWN);
    CHECK_EQUAL(wait_as(OWNER_ADMIN), E_UNKNOWN);
    os_handle_close(holder);
    holding_end(on(1), held);
    check_that_nothing_is_held();
}

int main(void)
{
    TEST(test_open_files);
    TEST(test_shared_mappings);
    TEST(test_small_private_mappings);
    TEST(test_large_private_mappings);
    TEST(test_the_memory_of_private_mappings);
    TEST(test_lock_waiters);
    return any_failed;
}
