/* Mapped files in /data. */
#include "machine.h"

#include "sim.h"

#include <abi/paging.h>
#include <os/pager.h>

#define PATH   "/data/file"
#define STORES (FILE_MAP_SHARED | FILE_MAP_STORES)

static handle_t file;

static void create(const char *text)
{
    OK(put(PATH, OPEN_CREATE, text));
    file = open_file(PATH, OPEN_READ | OPEN_WRITE);
}

static handle_t map(uint32_t flags)
{
    handle_t memory;
    OK(file_memory(file, NEVER, flags, 0, 4u << 20, &memory, NULL, NULL));
    return memory;
}

static void test_a_snapshot_never_changes(void)
{
    create("first");
    const handle_t before = map(0);
    write_text(file, 0, "F");
    CHECK_STRING(memory_at(map(0)), "First");
    CHECK_STRING(memory_at(before), "first");
}

static void test_a_new_mapping_has_what_another_node_wrote(void)
{
    create("first");
    OK(write_file(on(3), "/file", 0, (struct slice){"second", 6}));
    CHECK_STRING(memory_at(map(0)), "second");
    OK(write_file(on(3), "/file", 0, (struct slice){"the third", 9}));
    CHECK_STRING(memory_at(map(FILE_MAP_SHARED)), "the third");
}

static void test_stores_and_writes_meet(void)
{
    char text[16] = "";
    create("0123456789");
    const handle_t memory = map(STORES);
    memory_store(memory, 1, "s");
    write_text(file, 3, "w");
    OK(file_read(file, NEVER, 0, sizeof text, text, sizeof text, NULL));
    CHECK_STRING(text, "0s2w456789");
    OK(file_sync(file, NEVER));

    memory_store(memory, 5, "S");
    memory_store(memory, 9, "S");
    OK(write_file(on(3), "/file", 0, (struct slice){"0s2w456N", 8})); /* between the two stores */
    OK(file_sync(file, NEVER));
    check_text(PATH, "0s2w4S6N8S");
    CHECK_STRING(memory_at(memory), "0s2w4S6N8S");
}

static void test_the_mapping_follows_the_size(void)
{
    create("0123456789");
    const handle_t memory = map(STORES);
    write_text(file, 2 * PAGE_BYTES, "far");
    CHECK_STRING(memory_at(memory) + 2 * PAGE_BYTES, "far");
    memory_store(memory, 2 * PAGE_BYTES, "cut");
    OK(file_truncate(file, NEVER, 4));
    CHECK_EQUAL(memory_bytes(memory), PAGE_BYTES);
    CHECK_STRING(memory_at(memory), "0123");
    OK(file_sync(file, NEVER));
    check_text(PATH, "0123");
}

static void test_a_failed_commit_is_repeated(void)
{
    create("0123");
    const handle_t memory = map(STORES);
    memory_store(memory, 1, "s");
    isolate(1, true);
    CHECK(file_sync(file, NEVER) != E_OK);
    memory_reclaim(memory);
    isolate(1, false);
    pause_for(10 * NS_PER_S);
    OK(file_sync(file, NEVER));
    check_text(PATH, "0s23");
}

static void test_a_failed_read_gives_no_page(void)
{
    handle_t snapshot;
    const struct slice contents = pattern(1, 200000);
    OK(write_file(on(2), "/file", 0, contents));
    file = open_file(PATH, OPEN_READ | OPEN_WRITE);
    const handle_t memory = map(STORES);
    for (uint32_t node = 1; node <= 3; node++)
        world.nodes[node].disk.failing_reads = UINT32_MAX;
    CHECK(file_memory(file, NEVER, 0, 0, contents.bytes, &snapshot, NULL, NULL) != E_OK);
    CHECK(memory_touch(memory, 0, false) != E_OK && memory_touch(memory, 0, true) != E_OK);
    for (uint32_t node = 1; node <= 3; node++)
        world.nodes[node].disk.failing_reads = 0;
    pause_for(30 * NS_PER_S);
    CHECK(memcmp(memory_at(memory), contents.at, contents.bytes) == 0);
}

static void test_without_memory_stores_are_committed_early(void)
{
    handle_t other;
    create("0123");
    const handle_t memory = map(STORES);
    memory_store(memory, 0, "s");
    free_pages = 0;
    write_text(file, PAGE_BYTES, "next page");
    CHECK_STRING(memory_at(memory) + PAGE_BYTES, "next page");
    memory_store(memory, PAGE_BYTES, "N"); /* takes the memory of the first store */
    EXPECT_ERROR(file_memory(file, NEVER, 0, 0, 2 * PAGE_BYTES, &other, NULL, NULL), E_NO_MEMORY);
    free_pages = 100;
    other = map(0);
    CHECK_STRING(memory_at(other), "s123");
    CHECK_STRING(memory_at(other) + PAGE_BYTES, "Next page");
}

static void test_evicted_pages_return_with_all_changes(void)
{
    create("0123");
    const handle_t memory = map(STORES);
    const uint32_t free_before = free_pages;
    memory_store(memory, 0, "s");
    pause_for(10 * NS_PER_S);
    CHECK_EQUAL(free_pages, free_before);
    memory_reclaim(memory);
    write_text(file, 1, "w");
    CHECK_STRING(memory_at(memory), "sw23");
    OK(file_sync(file, NEVER));
    OK(write_file(on(3), "/file", 0, (struct slice){"swN", 3}));
    CHECK_STRING(memory_at(map(STORES)), "swN3");
    free_pages = 1; /* for the baseline alone */
    EXPECT_ERROR(memory_touch(memory, 0, true), E_NO_MEMORY);
    CHECK_EQUAL(free_pages, 1);
}

/* More than one commit takes. */
static void test_an_abandoned_mapping_is_stored_and_freed(void)
{
    static char expected[(3u << 19) + 1];
    memset(expected, 'a', sizeof expected - 1);
    create("");
    OK(file_truncate(file, NEVER, sizeof expected - 1));
    const handle_t memory = map(STORES);
    memory_store(memory, 0, expected);
    os_handle_close(memory);
    os_handle_close(file);
    pause_for(20 * NS_PER_S);
    check_text(PATH, expected);
    CHECK_EQUAL(memories_open(), 0);
}

/* ---- restarts of the server ---- */

static void restart(void)
{
    server_restart();
    act_as(OWNER_ADMIN);
}

static err_t claim_on_another_node(void)
{
    static struct opener other;
    struct range_lock claim = {.owner = FS_LOCK_MAPPING, .last = UINT64_MAX, .type = FILE_LOCK_EXCLUSIVE};
    OK(opener_open(on(3), "/file", OPEN_READ | OPEN_WRITE, 0, NO_FENCE, &other));
    return opener_lock(&other, &claim, LOCK_TRY, 0);
}

static void test_a_shared_mapping_resumes(void)
{
    create("0123");
    const handle_t memory = map(STORES);
    memory_store(memory, 0, "s");
    OK(file_sync(file, NEVER));
    restart();
    OK(write_file(on(3), "/file", 0, (struct slice){"sN", 2}));
    restart();
    memory_store(memory, 2, "S");
    OK(put(PATH, OPEN_APPEND, "w"));
    CHECK_STRING(memory_at(memory), "sNS3w");
    pause_for(10 * NS_PER_S);
    check_text(PATH, "sNS3w");
    EXPECT_ERROR(claim_on_another_node(), E_AGAIN);
}

static void test_a_new_mapping_joins_a_resumed_one(void)
{
    create("0123");
    const handle_t memory = map(FILE_MAP_SHARED);
    restart();
    file = open_file(PATH, OPEN_READ | OPEN_WRITE);
    memory_store(map(STORES), 0, "s");
    CHECK_STRING(memory_at(memory), "s123");
}

static void test_a_resumed_mapping_keeps_a_removed_file(void)
{
    create("0123");
    const handle_t memory = map(FILE_MAP_SHARED);
    OK(names_unlink(data, NEVER, false, PATH));
    restart();
    pause_for(300 * NS_PER_S);
    CHECK_STRING(memory_at(memory), "0123");
}

static void test_a_resumed_mapping_yields_to_another_nodes_writer(void)
{
    create("0123");
    const handle_t memory = map(STORES);
    restart();
    OK(claim_on_another_node());
    EXPECT_ERROR(memory_touch(memory, 0, true), E_AGAIN);
    CHECK_STRING(memory_at(memory), "0123");
}

static void test_lost_stores_end_a_mapping(void)
{
    for (int was_committing = 0; was_committing < 2; was_committing++) {
        create("0123");
        const handle_t memory = map(STORES);
        memory_store(memory, 0, "s");
        isolate(1, true);
        pause_for(was_committing ? 8 * NS_PER_S : 0);
        restart();
        isolate(1, false);
        CHECK_EQUAL(memory_bytes(memory), 0);
        CHECK_EQUAL(kept_count(), 0);
        pause_for(20 * NS_PER_S);
        check_text(PATH, "0123");
    }
}

static void test_a_mapping_does_not_outlast_its_lock(void)
{
    create("0123");
    const handle_t memory = map(STORES);
    OK(file_lock(file, NEVER, FILE_LOCK_EXCLUSIVE, false, FILE_LOCK_FLOCK, 0, UINT64_MAX));
    restart();
    EXPECT_ERROR(memory_touch(memory, 0, true), E_GONE);
}

static handle_t lock_another_file(void)
{
    const handle_t lock = open_file("/data/lock", OPEN_READ);
    OK(file_lock(lock, NEVER, FILE_LOCK_EXCLUSIVE, false, FILE_LOCK_FLOCK, 0, UINT64_MAX));
    return lock;
}

static void test_stores_do_not_outlast_a_lock_file(void)
{
    OK(put("/data/lock", OPEN_CREATE, ""));
    for (int locks_first = 0; locks_first < 2; locks_first++) {
        create("0123");
        if (locks_first)
            lock_another_file();
        const handle_t memory = map(STORES);
        if (!locks_first)
            lock_another_file();
        restart();
        EXPECT_ERROR(memory_touch(memory, 0, true), E_GONE);
        pause_for(20 * NS_PER_S);
    }
}

static void test_unrelated_locks_spare_a_mapping(void)
{
    OK(put("/data/lock", OPEN_CREATE, ""));
    create("0123");
    const handle_t memory = map(FILE_MAP_SHARED);
    lock_another_file();
    restart();
    CHECK_STRING(memory_at(memory), "0123");
    file = open_file(PATH, OPEN_READ | OPEN_WRITE);
    const handle_t writable = map(STORES);
    os_handle_close(lock_another_file());
    pause_for(3 * NS_PER_S);
    act_as(OWNER_USER_ROLE);
    lock_another_file();
    restart();
    OK(memory_touch(writable, 0, true));
}

static void test_a_mapping_beyond_the_limit_works_until_a_restart(void)
{
    kept_max = 0;
    create("0123");
    const handle_t memory = map(STORES);
    CHECK_STRING(memory_at(memory), "0123");
    restart();
    EXPECT_ERROR(memory_touch(memory, 0, true), E_GONE);
}

static void test_a_large_private_mapping_is_lent_and_resumes(void)
{
    const uint64_t far = 9u << 20;
    handle_t memory, again;
    create("near");
    for (uint64_t at = far - CHUNK_BYTES; at < far; at += 32) /* a whole chunk, so that the file has an index */
        write_text(file, at, "0123456789abcdef0123456789abcdef");
    write_text(file, far, "far");
    OK(file_memory(file, NEVER, 0, 0, far + 3, &memory, NULL, NULL));
    OK(file_memory(file, NEVER, 0, 0, far + 3, &again, NULL, NULL));
    CHECK_EQUAL(kept_count(), 1);
    restart();
    OK(put(PATH, 0, "NEAR"));
    char text[5] = "";
    OK(memory_touch(memory, far, false));
    OK(os_cache_read(memory, far, text, 4));
    CHECK_STRING(text, "far");
    OK(os_cache_read(memory, 0, text, 4));
    CHECK_STRING(text, "near");
}

int main(void)
{
    TEST(test_a_snapshot_never_changes);
    TEST(test_a_new_mapping_has_what_another_node_wrote);
    TEST(test_stores_and_writes_meet);
    TEST(test_the_mapping_follows_the_size);
    TEST(test_a_failed_commit_is_repeated);
    TEST(test_a_failed_read_gives_no_page);
    TEST(test_without_memory_stores_are_committed_early);
    TEST(test_evicted_pages_return_with_all_changes);
    TEST(test_an_abandoned_mapping_is_stored_and_freed);
    TEST(test_a_shared_mapping_resumes);
    TEST(test_a_new_mapping_joins_a_resumed_one);
    TEST(test_a_resumed_mapping_keeps_a_removed_file);
    TEST(test_a_resumed_mapping_yields_to_another_nodes_writer);
    TEST(test_lost_stores_end_a_mapping);
    TEST(test_a_mapping_does_not_outlast_its_lock);
    TEST(test_stores_do_not_outlast_a_lock_file);
    TEST(test_unrelated_locks_spare_a_mapping);
    TEST(test_a_mapping_beyond_the_limit_works_until_a_restart);
    TEST(test_a_large_private_mapping_is_lent_and_resumes);
    return any_failed;
}
