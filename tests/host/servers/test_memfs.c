/* Files in memory, against a plain model; every page comes back. */
#include <names/memory/memfs.h>
#include <test/check.h>

#define POOL_PAGES 64
#define NODES      300

static struct memfs fs;
static struct pages pool;
static uint8_t *memory;

static void set_up(void)
{
    if (!memory)
        memory = aligned_alloc(PAGE_BYTES, POOL_PAGES * PAGE_BYTES);
    static _Alignas(8) uint8_t taken[POOL_STORAGE_BYTES(POOL_PAGES * PAGE_BYTES)];
    pages_init(&pool, memory, POOL_PAGES * PAGE_BYTES, memset(taken, 0, sizeof taken));
    static _Alignas(8) uint8_t storage[MEMFS_STORAGE_BYTES(NODES)];
    memset(storage, 0, sizeof storage);
    memfs_init(&fs, &pool, storage, NODES);
}

static uint32_t child(uint32_t dir, const char *name)
{
    return memfs_child(&fs, dir, name, strlen(name));
}

static uint32_t make(const char *path, enum file_kind kind)
{
    uint32_t dir = MEMFS_ROOT, node;
    for (const char *slash; (slash = strchr(path + 1, '/')); path = slash)
        dir = memfs_child(&fs, dir, path + 1, (size_t)(slash - path - 1));
    CHECK_EQUAL(memfs_create(&fs, dir, path + 1, kind, 0644, OWNER_ADMIN, 1, &node), E_OK);
    return node;
}

static void test_a_lasting_area_leaves_names_and_pages(void)
{
    static struct area area = {.is_lasting = true};
    uint32_t node, written;
    set_up();
    const uint32_t dir = make("/d", FILE_DIRECTORY);
    fs.nodes[dir].area = area_hold(&area);
    const uint32_t file = make("/d/f", FILE_REGULAR);
    for (uint64_t at = 0; memfs_write(&fs, file, at, "x", 1, 1, &written) == E_OK;)
        at += PAGE_BYTES;
    while (memfs_create_unnamed(&fs, dir, 0600, OWNER_ADMIN, 1, &node) == E_OK)
        CHECK(fs.nodes[node].area == &area);
    CHECK_EQUAL(memfs_create(&fs, dir, "g", FILE_REGULAR, 0600, OWNER_ADMIN, 1, &node), E_FULL);
    CHECK_EQUAL(NODES - fs.node_count, NODES / 8);
    CHECK_EQUAL(memfs_pages_left(&fs, make("/other", FILE_REGULAR)), POOL_PAGES / 8);
    CHECK_EQUAL(area_lasting_left(10, 1000, 25600), 90); /* a small one uses the reserve */
}

static void test_names(void)
{
    set_up();
    uint32_t node, dir = make("/d", FILE_DIRECTORY), file = make("/d/f", FILE_REGULAR);
    CHECK_EQUAL(child(dir, "f"), file);
    CHECK_EQUAL(child(dir, "g"), MEMFS_NONE);
    CHECK_EQUAL(memfs_create(&fs, dir, "f", FILE_REGULAR, 0, OWNER_ADMIN, 1, &node), E_EXISTS);
    CHECK_EQUAL(memfs_unlink(&fs, dir, 1), E_NOT_EMPTY);
    CHECK_EQUAL(memfs_unlink(&fs, file, 1), E_OK);
    CHECK_EQUAL(memfs_unlink(&fs, dir, 1), E_OK);
}

static void test_open_file_outlives_its_name(void)
{
    set_up();
    uint32_t file = make("/f", FILE_REGULAR), done;
    memfs_hold(&fs, file);
    CHECK_EQUAL(memfs_write(&fs, file, 0, "hello", 5, 2, &done), E_OK);
    CHECK_EQUAL(memfs_unlink(&fs, file, 3), E_OK);
    char back[8];
    CHECK_EQUAL(memfs_read(&fs, file, 1, back, 8), 4);
    CHECK(memcmp(back, "ello", 4) == 0);
    CHECK(pool.used > 0);
    memfs_release(&fs, file);
    CHECK_EQUAL(pool.used, 0);
}

static void test_removed_directory_takes_no_files(void)
{
    set_up();
    uint32_t dir = make("/d", FILE_DIRECTORY), node;
    memfs_hold(&fs, dir);
    CHECK_EQUAL(memfs_unlink(&fs, dir, 1), E_OK);
    CHECK_EQUAL(memfs_create(&fs, dir, "f", FILE_REGULAR, 0, OWNER_ADMIN, 1, &node), E_NO_ENTRY);
    memfs_release(&fs, dir);
}

static void test_readdir_survives_changes(void)
{
    set_up();
    for (int i = 0; i < 10; i++) {
        char path[8];
        snprintf(path, sizeof path, "/f%d", i);
        make(path, FILE_REGULAR);
    }
    uint64_t position = 0;
    int seen = 0;
    for (uint32_t n; (n = memfs_entry(&fs, MEMFS_ROOT, position)) != MEMFS_NONE; seen++) {
        position = fs.nodes[n].sequence + 1;
        memfs_unlink(&fs, n, 1);
    }
    CHECK_EQUAL(seen, 10);
    CHECK_EQUAL(fs.nodes[MEMFS_ROOT].first_child, MEMFS_NONE);
}

static void test_placed_names_are_listed_by_their_sequences(void)
{
    enum { COUNT = 40, CROWDED = 1000 };
    char path[16];
    uint32_t made[COUNT], count = 0, twins = 0;
    set_up();
    const uint32_t dirs[] = {make("/a", FILE_DIRECTORY), make("/b", FILE_DIRECTORY)};
    for (uint32_t i = 0; i < COUNT; i++) {
        snprintf(path, sizeof path, "/%c/%u", "aab"[i % 3], i);
        made[i] = make(path, FILE_REGULAR);
        memfs_place(&fs, made[i], 1 + i * 17 % COUNT * 3);
        CHECK_EQUAL(fs.nodes[made[i]].sequence, 1 + i * 17 % COUNT * 3);
    }
    for (uint32_t i = 0; i < COUNT; i += 3)
        memfs_place(&fs, made[i], CROWDED);
    CHECK_EQUAL(memfs_entry(&fs, dirs[0], CROWDED + 1), MEMFS_NONE);
    const uint32_t later = make("/a/later", FILE_REGULAR);
    CHECK_EQUAL(memfs_entry(&fs, dirs[0], CROWDED + 1), later);
    for (size_t d = 0; d < 2; d++) {
        uint32_t previous = MEMFS_NONE;
        for (uint32_t n = fs.nodes[dirs[d]].first_child; n != MEMFS_NONE; previous = n, n = fs.nodes[n].next, count++) {
            CHECK_EQUAL(fs.nodes[n].previous, previous);
            CHECK(previous == MEMFS_NONE || fs.nodes[previous].sequence <= fs.nodes[n].sequence);
            twins += fs.nodes[n].sequence == CROWDED;
        }
        CHECK_EQUAL(fs.nodes[dirs[d]].last_child, previous);
    }
    CHECK_EQUAL(count, COUNT + 1);
    CHECK_EQUAL(twins, MEMFS_TWINS_MAX);
}

static void test_holes_and_the_bound(void)
{
    set_up();
    uint32_t file = make("/f", FILE_REGULAR), done;
    uint64_t far = 3ull << 30;
    CHECK_EQUAL(memfs_write(&fs, file, far, "x", 1, 1, &done), E_OK);
    CHECK_EQUAL(fs.nodes[file].bytes, far + 1);
    CHECK_EQUAL(pool.used, 3);
    uint8_t byte = 7;
    CHECK_EQUAL(memfs_read(&fs, file, far / 2, &byte, 1), 1);
    CHECK_EQUAL(byte, 0);
    static uint8_t data[POOL_PAGES * PAGE_BYTES];
    CHECK_EQUAL(memfs_write(&fs, file, 0, data, sizeof data, 1, &done), E_OK);
    CHECK(done > 0 && done < sizeof data);
    CHECK_EQUAL(pages_left(&pool), 0);
    CHECK_EQUAL(memfs_write(&fs, file, done, data, 1, 1, &done), E_FULL);
    CHECK_EQUAL(memfs_write(&fs, file, MEMFS_FILE_MAX, data, 1, 1, &done), E_TOO_BIG);
    CHECK_EQUAL(memfs_truncate(&fs, file, MEMFS_FILE_MAX + 1, 1), E_TOO_BIG);
    CHECK_EQUAL(memfs_truncate(&fs, file, 0, 1), E_OK);
    CHECK_EQUAL(pool.used, 0);
}

static void test_a_sparse_file_of_terabytes(void)
{
    static const uint64_t offsets[] = {0,          5 * PAGE_BYTES, 3ull << 30, (4ull << 30) + 4 * PAGE_BYTES,
                                       5ull << 30, 3ull << 40};
    enum { COUNT = sizeof offsets / sizeof *offsets };
    set_up();
    uint32_t file = make("/f", FILE_REGULAR), done;
    for (size_t i = 0; i < COUNT; i++)
        CHECK_EQUAL(memfs_write(&fs, file, offsets[i], &(uint8_t){(uint8_t)(i + 1)}, 1, 1, &done), E_OK);
    for (size_t left = COUNT; left > 0; left--) {
        uint64_t at = 0;
        for (size_t i = 0; i < left; i++, at += PAGE_BYTES) {
            uint8_t byte = 0;
            at = memfs_next_page(&fs, file, at);
            CHECK_EQUAL(at, offsets[i]);
            CHECK_EQUAL(memfs_read(&fs, file, at, &byte, 1), 1);
            CHECK_EQUAL(byte, i + 1);
        }
        CHECK(memfs_next_page(&fs, file, at) >= fs.nodes[file].bytes);
        CHECK_EQUAL(memfs_truncate(&fs, file, offsets[left - 1], 1), E_OK);
        CHECK_EQUAL(fs.nodes[file].page_count, pool.used);
    }
    CHECK_EQUAL(pool.used, 0);
}

static void test_files_leave_a_reserve(void)
{
    static uint8_t data[POOL_PAGES * PAGE_BYTES];
    uint32_t done;
    set_up();
    fs.reserve = 10;
    CHECK_EQUAL(memfs_write(&fs, make("/f", FILE_REGULAR), 0, data, sizeof data, 1, &done), E_OK);
    CHECK_EQUAL(pages_left(&pool), 10);
}

/* Room for the first table of a far page, not for the second. */
static void test_a_failed_write_keeps_no_pages(void)
{
    static uint8_t data[PAGE_BYTES];
    uint32_t done, node, full;
    set_up();
    full = make("/full", FILE_REGULAR);
    for (uint64_t at = 0; pages_left(&pool) > 1; at += PAGE_BYTES)
        CHECK_EQUAL(memfs_write(&fs, full, at, data, sizeof data, 1, &done), E_OK);
    uint32_t used = pool.used;
    node = make("/far", FILE_REGULAR);
    CHECK_EQUAL(memfs_write(&fs, node, 100 * PAGE_BYTES, data, sizeof data, 1, &done), E_FULL);
    CHECK_EQUAL(memfs_unlink(&fs, node, 1), E_OK);
    CHECK_EQUAL(pool.used, used);
}

static void test_nodes_run_out_cleanly(void)
{
    set_up();
    uint32_t node, made = 0;
    char name[16];
    for (;; made++) {
        snprintf(name, sizeof name, "n%u", made);
        err_t err = memfs_create(&fs, MEMFS_ROOT, name, FILE_REGULAR, 0, OWNER_ADMIN, 1, &node);
        if (err == E_FULL)
            break;
        CHECK_EQUAL(err, E_OK);
    }
    CHECK_EQUAL(memfs_unlink(&fs, memfs_child(&fs, MEMFS_ROOT, "n0", 2), 1), E_OK);
    CHECK_EQUAL(memfs_create(&fs, MEMFS_ROOT, "again", FILE_REGULAR, 0, OWNER_ADMIN, 1, &node), E_OK);
}

/* Random writes, truncates and reads of one file behave like an array of bytes. */
static void test_against_model(void)
{
    enum { SPAN = 100000 };
    static uint8_t model[SPAN], data[SPAN], back[SPAN];
    uint64_t length = 0, state = 99;
    set_up();
    uint32_t file = make("/f", FILE_REGULAR);
    for (int round = 0; round < 3000; round++) {
        state = state * 6364136223846793005ull + 1442695040888963407ull;
        uint64_t offset = (state >> 20) % SPAN, count = (state >> 40) % 9000, done;
        uint32_t done32;
        if (count > SPAN - offset)
            count = SPAN - offset;
        if ((state >> 60) < 10) {
            memset(data, (int)(state >> 8), count);
            CHECK_EQUAL(memfs_write(&fs, file, offset, data, (uint32_t)count, 1, &done32), E_OK);
            CHECK_EQUAL(done32, count);
            memcpy(model + offset, data, count);
            if (count && offset + count > length)
                length = offset + count;
        } else if ((state >> 60) < 12) {
            CHECK_EQUAL(memfs_truncate(&fs, file, offset, 1), E_OK);
            if (offset < length)
                memset(model + offset, 0, length - offset);
            length = offset;
        } else {
            done = memfs_read(&fs, file, offset, back, (uint32_t)count);
            uint64_t expected = offset >= length ? 0 : length - offset < count ? length - offset : count;
            CHECK_EQUAL(done, expected);
            CHECK(memcmp(back, model + offset, done) == 0);
        }
        CHECK_EQUAL(fs.nodes[file].bytes, length);
    }
    CHECK_EQUAL(memfs_unlink(&fs, file, 1), E_OK);
    CHECK_EQUAL(pool.used, 0);
}

static void test_contents_last_as_long_as_any_hard_link(void)
{
    uint32_t done, alias;
    set_up();
    uint32_t file = make("/f", FILE_REGULAR);
    CHECK_EQUAL(memfs_write(&fs, file, 0, "hello", 5, 2, &done), E_OK);
    CHECK_EQUAL(memfs_link(&fs, file, MEMFS_ROOT, "g", 3), E_OK);
    CHECK_EQUAL(fs.nodes[file].links, 2);
    CHECK_EQUAL(memfs_unlink(&fs, file, 4), E_OK);
    alias = child(MEMFS_ROOT, "g");
    CHECK_EQUAL(fs.nodes[memfs_content(&fs, alias)].bytes, 5);
    CHECK_EQUAL(memfs_unlink(&fs, alias, 5), E_OK);
    CHECK_EQUAL(pool.used, 0);
    CHECK_EQUAL(fs.node_count, 1);
}

/* Appends pages until that is refused, and returns how many the file then counts for. */
static uint32_t fill(uint32_t file)
{
    static const char page[PAGE_BYTES];
    uint32_t done;
    while (memfs_write(&fs, file, fs.nodes[file].bytes, page, sizeof page, 1, &done) == E_OK)
        continue;
    CHECK_EQUAL(memfs_write(&fs, file, 0, page, sizeof page, 1, &done), E_OK);
    return fs.nodes[file].quota.pages;
}

static void test_reservations_limit_their_own_files_and_all_others(void)
{
    set_up();
    uint32_t dir = make("/task", FILE_DIRECTORY), outside = make("/outside", FILE_REGULAR);
    fs.quotas.node_pages = 30;
    quota_reserve(&fs, dir, 20);
    uint32_t sub = make("/task/sub", FILE_DIRECTORY), own = make("/task/sub/own", FILE_REGULAR);
    CHECK(fill(outside) == 10 && fill(own) == 20);
    CHECK(memfs_rename(&fs, own, MEMFS_ROOT, "moved", 1) == E_OK && !quota_left(&fs, sub));
    CHECK(memfs_truncate(&fs, own, PAGE_BYTES, 1) == E_OK && quota_left(&fs, sub) == 19);
    fs.nodes[dir].quota.share = 5;
    quota_adopt(&fs, outside, 9, 1);
    quota_adopt(&fs, outside, 5, 10);
    CHECK(!quota_is_paid(&fs, outside));
    quota_adopt(&fs, outside, 5, 1);
    CHECK(fill(outside) == 19 && quota_left(&fs, MEMFS_ROOT) == 10);
    CHECK(memfs_unlink(&fs, sub, 1) == E_OK && memfs_unlink(&fs, dir, 1) == E_OK);
    CHECK(make("/next", FILE_DIRECTORY) == dir && quota_left(&fs, own) == UINT32_MAX);
    quota_reserve(&fs, dir, 4);
    CHECK(quota_left(&fs, own) == 6 && quota_left(&fs, dir) == 4);
    CHECK(memfs_unlink(&fs, own, 1) == E_OK && memfs_unlink(&fs, outside, 1) == E_OK);
    CHECK_EQUAL(quota_left(&fs, MEMFS_ROOT), 26);
    fs.quotas.least_pages = 3;
    quota_reserve(&fs, dir, 31);
    CHECK_EQUAL(quota_left(&fs, MEMFS_ROOT), 3);
}

#define ANN OWNER_ACCOUNT_FIRST
#define BOB OWNER_ACCOUNT_LAST

static uint32_t file_of(uint32_t owner, uint32_t dir)
{
    uint32_t node;
    CHECK_EQUAL(memfs_create_unnamed(&fs, dir, 0600, owner, 1, &node), E_OK);
    return node;
}

static uint32_t make_all(uint32_t owner)
{
    uint32_t count = 0, node;
    while (memfs_create_unnamed(&fs, MEMFS_ROOT, 0600, owner, 1, &node) == E_OK)
        count++;
    return count;
}

static void test_an_account_leaves_pages_and_names_to_others(void)
{
    set_up();
    const uint32_t hers = file_of(ANN, MEMFS_ROOT), his = file_of(BOB, MEMFS_ROOT), admins = make("/f", FILE_REGULAR);
    CHECK(fill(hers) == 51 && memfs_share_is_spent(&fs, hers) && !memfs_share_is_spent(&fs, his));
    CHECK(fill(his) == 7 && fill(admins) == 5);
    memfs_set_owner(&fs, hers, BOB);
    CHECK(memfs_holding(&fs, ANN)->pages == 0 && memfs_holding(&fs, BOB)->pages == 58);
    memfs_release(&fs, hers);
    memfs_release(&fs, his);
    CHECK(memfs_holding(&fs, BOB)->pages == 0 && memfs_holding(&fs, BOB)->nodes == 0);
    CHECK_EQUAL(make_all(ANN), 244);
    CHECK_EQUAL(make_all(BOB), 30);
    CHECK_EQUAL(make_all(OWNER_ADMIN), 24);
}

static void test_reservations_leave_every_owner_a_little(void)
{
    set_up();
    const uint32_t dir = make("/task", FILE_DIRECTORY);
    fs.quotas = (struct quotas){.node_pages = 42, .least_pages = 8};
    memfs_set_owner(&fs, dir, BOB);
    quota_reserve(&fs, dir, 10);
    CHECK(fill(file_of(BOB, dir)) == 10 && fill(file_of(ANN, MEMFS_ROOT)) == 26);
    CHECK_EQUAL(quota_left(&fs, file_of(BOB, MEMFS_ROOT)), 3); /* his task's files do not count */
    quota_reserve(&fs, make("/other", FILE_DIRECTORY), 30);
    CHECK(fill(file_of(BOB, MEMFS_ROOT)) == 2 && fill(make("/f", FILE_REGULAR)) == 8);
}

static void test_a_peek_ends_at_a_gap_a_hole_and_the_end(void)
{
    static const uint32_t pages[] = {0, 1, 3, 2, 5};
    static const uint32_t runs[] = {2 * PAGE_BYTES - 1, PAGE_BYTES - 1, PAGE_BYTES - 1, PAGE_BYTES - 1, 0, 2, 0};
    set_up();
    uint32_t file = make("/f", FILE_REGULAR), count;
    for (size_t i = 0; i < sizeof pages / sizeof *pages; i++)
        CHECK_EQUAL(memfs_write(&fs, file, pages[i] * PAGE_BYTES, &"abcdefgh"[pages[i]], 3, 2, &count), E_OK);
    for (size_t i = 0; i < sizeof runs / sizeof *runs; i++) {
        count = 8 * PAGE_BYTES;
        const char *at = memfs_peek(&fs, file, i * PAGE_BYTES + 1, &count);
        CHECK_EQUAL(count, runs[i]);
        CHECK(!count || *at == (char)('b' + i));
    }
}

int main(void)
{
    RUN(test_names);
    RUN(test_open_file_outlives_its_name);
    RUN(test_removed_directory_takes_no_files);
    RUN(test_contents_last_as_long_as_any_hard_link);
    RUN(test_readdir_survives_changes);
    RUN(test_placed_names_are_listed_by_their_sequences);
    RUN(test_holes_and_the_bound);
    RUN(test_a_sparse_file_of_terabytes);
    RUN(test_files_leave_a_reserve);
    RUN(test_a_failed_write_keeps_no_pages);
    RUN(test_nodes_run_out_cleanly);
    RUN(test_a_lasting_area_leaves_names_and_pages);
    RUN(test_an_account_leaves_pages_and_names_to_others);
    RUN(test_reservations_leave_every_owner_a_little);
    RUN(test_against_model);
    RUN(test_a_peek_ends_at_a_gap_a_hole_and_the_end);
    RUN(test_reservations_limit_their_own_files_and_all_others);
    free(memory);
    return 0;
}
