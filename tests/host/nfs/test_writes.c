/* No acknowledged write is lost, and a read sees every earlier write. */
#include <base/compare.h>

#include "world.h"

#define NEW (OPEN_READ | OPEN_WRITE | OPEN_CREATE | OPEN_TRUNCATE)

static bool is_durable(const char *name, const char *bytes, uint64_t count)
{
    const struct stub_file *f = stub_find(name);
    return f->durable_size == count && !memcmp(f->durable, bytes, count);
}

static void test_a_small_file_takes_one_write(void)
{
    struct opened *file = must_open(alice, "small", NEW);
    put_text(file, "one ");
    put_text(file, "two");
    CHECK_EQUAL(opened_sync(file), E_OK);
    CHECK(is_durable("small", "one two", 7));
    CHECK(stub.calls[NFS3_WRITE] == 1 && !stub.calls[NFS3_COMMIT] && !stub.calls[NFS3_LOOKUP]);
    opened_release(file);
}

static void test_unstable_data_is_sent_again_after_a_restart(void)
{
    struct file_attributes a;
    struct opened *file = must_open(alice, "unstable", NEW);
    put_text(file, "kept");
    CHECK_EQUAL(try_stat(alice, "unstable", &a), E_OK);
    CHECK(stub_find("unstable")->attributes.size == 4 && is_durable("unstable", "", 0));
    stub_restart();
    CHECK_STRING(text_of(file), "kept");
    CHECK_EQUAL(opened_sync(file), E_OK);
    CHECK(is_durable("unstable", "kept", 4));
    opened_release(file);
}

static void test_each_open_file_reports_a_late_error_once(void)
{
    static const struct {
        uint32_t procedure;
        nfsstat3 status;
        err_t err;
    } cases[] = {{NFS3_WRITE, NFS3ERR_NOSPC, E_FULL}, {NFS3_COMMIT, NFS3ERR_DQUOT, E_QUOTA}};
    for (int i = 0; i < 2; i++) {
        struct file_attributes a;
        struct opened *file = must_open(alice, "full", NEW), *other = must_open(alice, "full", OPEN_WRITE);
        stub.procedure = cases[i].procedure;
        stub.error = cases[i].status;
        put_text(file, "lost");
        CHECK_EQUAL(try_stat(alice, "full", &a), E_OK);
        CHECK_EQUAL(opened_sync(other), cases[i].err);
        CHECK_EQUAL(opened_write(file, 0, "x", 1, &(uint32_t){0}), cases[i].err);
        CHECK_EQUAL(opened_sync(file), cases[i].err);
        CHECK_EQUAL(opened_sync(file), E_OK);
        CHECK_STRING(text_of(file), i ? "lost" : "");
        opened_release(file);
        opened_release(other);
    }
}

static void test_an_append_follows_another_clients_data(void)
{
    struct opened *file = must_open(alice, "log", NEW | OPEN_APPEND);
    uint64_t position;
    peers.holds_end = true;
    put_text(file, "our ");
    pass_seconds(1);
    AWAIT(peers.end_locks);
    put_text(file, "line");
    stub_put("log", "theirs, ", 0644);
    peers.holds_end = false;
    CHECK(!opened_seek(file, 0, SEEK_CUR, &position) && position == 16);
    CHECK(is_durable("log", "theirs, our line", 16) && peers.end_locks == 1);
    put_text(file, ".");
    opened_release(file);
    AWAIT(is_durable("log", "theirs, our line.", 17));
}

static void test_an_append_that_outlasts_the_lease_is_placed_anew_or_reported(void)
{
    struct opened *file = must_open(alice, "log", NEW | OPEN_APPEND);
    peers.end_locks = 0;
    peers.takes_end_with = "theirs, ";
    put_text(file, "ours");
    CHECK(!opened_sync(file) && is_durable("log", "theirs, ours", 12) && peers.end_locks == 2);
    peers.has_taken_end = true;
    put_text(file, "late");
    CHECK_EQUAL(opened_sync(file), E_IO);
    peers.has_taken_end = false;
    opened_release(file);
}

static void test_an_append_that_fails_is_reported(void)
{
    struct opened *file = must_open(alice, "log", NEW | OPEN_APPEND);
    stub.procedure = NFS3_WRITE;
    stub.error = NFS3ERR_DQUOT;
    put_text(file, "lost");
    CHECK_EQUAL(opened_sync(file), E_QUOTA);
    put_text(file, "kept");
    CHECK(!opened_sync(file) && is_durable("log", "kept", 4));
    put_text(file, "stale");
    stub_find("log")->name[0] = 0;
    CHECK_EQUAL(opened_sync(file), E_STALE);
    opened_release(file);
}

static void choose_faults(void)
{
    stub.tells_before = below(2);
    static const uint32_t procedures[] = {NFS3_WRITE, NFS3_COMMIT, NFS3_READ, NFS3_SETATTR};
    stub.transfer_max = below(4) ? 0 : 12000;
    stub.hides_attributes = !below(4);
    stub.procedure = procedures[below(4)];
    stub.restarts_before = !below(3);
    stub.restarts_before_reply = !below(3);
}

static void test_random_requests_agree_with_a_model(void)
{
    static char model[FILE_BYTES], bytes[65536];
    uint64_t size = 0, next = 0;
    stub_put("random", "", 0666);
    struct opened *files[] = {must_open(alice, "random", NEW), must_open(bob, "random", NEW)};
    struct opened *appenders[] = {must_open(alice, "random", NEW | OPEN_APPEND),
                                  must_open(bob, "random", NEW | OPEN_APPEND)};
    clock_runs = true;
    for (int step = 0; step < 4000; step++) {
        struct opened *file = files[!below(20)];
        uint32_t wanted = 1 + below(below(2) ? 300 : sizeof bytes), count;
        const uint64_t offset = below(2) && next < 600000 ? next : below(600000), choice = below(100);
        next = offset + wanted;
        if (choice < 15 && size + wanted <= FILE_BYTES) {
            memset(model + size, step, wanted);
            CHECK(!opened_write(appenders[!below(4)], FILE_OFFSET_OWN, model + size, wanted, &count) &&
                  count == wanted);
            size += wanted;
        } else if (choice < 45) {
            size = larger(size, next);
            for (uint32_t i = 0; i < wanted; i++)
                model[offset + i] = (char)(step + i / 7);
            CHECK(!opened_write(file, offset, model + offset, wanted, &count) && count == wanted);
        } else if (choice < 88) {
            CHECK_EQUAL(opened_read(file, offset, bytes, wanted, &count), E_OK);
            CHECK_EQUAL(count, smaller(wanted, size - smaller(offset, size)));
            CHECK(!memcmp(bytes, model + offset, count));
        } else if (choice < 90) {
            memset(model + offset, 0, sizeof model - offset);
            CHECK_EQUAL(opened_truncate(file, size = offset), E_OK);
        } else if (choice < 94) {
            CHECK_EQUAL(opened_sync(file), E_OK);
            CHECK(is_durable("random", model, size));
        } else if (choice < 97) {
            evict_some_pages(file->inode);
        } else {
            choose_faults();
        }
    }
    CHECK(stub.boots > 20);
}

static void test_own_writes_keep_the_cache_and_those_of_others_end_it(void)
{
    static char bytes[16 * PAGE_BYTES];
    uint32_t count;
    memset(bytes, 'a', sizeof bytes - 1);
    stub_put("updated", bytes, 0644);
    struct opened *file = must_open(alice, "updated", OPEN_READ | OPEN_WRITE);
    CHECK_EQUAL(opened_read(file, 0, bytes, sizeof bytes, &count), E_OK);
    const uint32_t reads = stub.calls[NFS3_READ];
    for (uint64_t page = 3; page < 6; page++)
        CHECK_EQUAL(opened_write(file, 2 * page * PAGE_BYTES, "b", 1, &count), E_OK);
    CHECK_EQUAL(opened_sync(file), E_OK);
    CHECK(text_of(file)[0] == 'a' && stub.calls[NFS3_READ] == reads);

    bytes[0] = 'c';
    stub_put("updated", bytes, 0644);
    CHECK_EQUAL(opened_write(file, 9 * PAGE_BYTES, "b", 1, &count), E_OK);
    CHECK_EQUAL(opened_sync(file), E_OK);
    CHECK_EQUAL(text_of(file)[0], 'c');
    opened_release(file);
}

int main(void)
{
    world_start();
    RUN(test_a_small_file_takes_one_write);
    RUN(test_unstable_data_is_sent_again_after_a_restart);
    RUN(test_each_open_file_reports_a_late_error_once);
    RUN(test_an_append_follows_another_clients_data);
    RUN(test_an_append_that_outlasts_the_lease_is_placed_anew_or_reported);
    RUN(test_an_append_that_fails_is_reported);
    RUN(test_own_writes_keep_the_cache_and_those_of_others_end_it);
    RUN(test_random_requests_agree_with_a_model);
    return 0;
}
