/* Locks are the server's, or they fail. The stub's lock manager is like Linux's, unless a test says otherwise. */
#include <vfs/locks.h>

#include "world.h"

#define FOREIGN 99u

static struct opened *first, *second;

static err_t lock(struct opened *file, uint32_t type)
{
    return locks_set(file, (struct vfs_lock){.owner = FILE_LOCK_FLOCK, .last = UINT64_MAX, .type = type}, false);
}

static struct vfs_lock range(uint32_t type, uint64_t from, uint64_t to)
{
    return (struct vfs_lock){.owner = FILE_LOCK_OPEN_FILE, .first = from, .last = to, .type = type};
}

static uint32_t own_type_at(uint64_t offset)
{
    return stub_lock_at(the_mount.lock_id, offset);
}

static void set_whole(uint32_t id, uint32_t type)
{
    stub_set_lock(id, range(type, 0, UINT64_MAX));
}

/* The next call finds its connection closed. */
static void notice_the_new_connection(void)
{
    struct vfs_lock far = range(FILE_LOCK_SHARED, 1000, 1000);
    lock_manager.contact();
    CHECK_EQUAL(locks_test(second, &far), E_OK);
}

static void test_without_a_lock_manager_locks_fail(void)
{
    stub.has_no_locks = true;
    CHECK_EQUAL(lock(first, FILE_LOCK_SHARED), E_FULL);
    CHECK_EQUAL(locks_set(first, range(FILE_LOCK_SHARED, 0, 0), true), E_FULL);
    CHECK_STRING(lock_manager.problem(), "the server runs no lock manager");
    stub.has_no_locks = false;
}

static void test_behind_a_firewall_a_request_that_must_not_wait_fails(void)
{
    struct vfs_lock wanted = range(FILE_LOCK_SHARED, 0, 0);
    stub.hides_locks = true;
    CHECK_EQUAL(lock(first, FILE_LOCK_SHARED), E_FULL);
    CHECK_EQUAL(locks_test(first, &wanted), E_FULL);
    CHECK_STRING(lock_manager.problem(), "the server's lock manager does not answer on TCP port 4045");
    stub.hides_locks = false;
    CHECK(!lock_manager.problem());
}

static void test_a_lock_brings_fresh_data_and_leaves_durable_data(void)
{
    CHECK_STRING(text_of(first), "old");
    memcpy(stub_find("file")->bytes, "new", 3); /* within one tick of the server's clock */
    CHECK_EQUAL(lock(first, FILE_LOCK_EXCLUSIVE), E_OK);
    CHECK_STRING(text_of(first), "new");
    CHECK_EQUAL(lock(second, FILE_LOCK_SHARED), E_AGAIN);
    put_text(first, "own");
    CHECK_EQUAL(lock(first, FILE_UNLOCKED), E_OK);
    CHECK(!memcmp(stub_find("file")->durable, "own", 3) && !stub.lock_count);
}

static void test_the_server_has_the_strongest_lock_of_each_byte(void)
{
    enum { BYTES = 12 };
    struct opened *files[] = {first, second};
    uint32_t types[2][BYTES] = {0};
    stub_set_lock(FOREIGN, range(FILE_LOCK_EXCLUSIVE, 7, 7));
    for (int round = 0; round < 1500; round++) {
        const uint32_t who = below(2), type = below(3), from = below(BYTES), to = from + below(BYTES - from);
        bool is_refused = type != FILE_UNLOCKED && from <= 7 && to >= 7;
        for (uint32_t at = from; at <= to && type != FILE_UNLOCKED; at++)
            is_refused |= types[!who][at] && (type == FILE_LOCK_EXCLUSIVE || types[!who][at] == FILE_LOCK_EXCLUSIVE);
        CHECK_EQUAL(locks_set(files[who], range(type, from, to), false), is_refused ? E_AGAIN : E_OK);
        for (uint32_t at = from; at <= to && !is_refused; at++)
            types[who][at] = type;
        for (uint32_t at = 0; at < BYTES; at++)
            CHECK_EQUAL(own_type_at(at), types[0][at] ? types[0][at] : types[1][at]);
    }
    for (int i = 0; i < 2; i++)
        CHECK_EQUAL(locks_set(files[i], range(FILE_UNLOCKED, 0, UINT64_MAX), false), E_OK);
    set_whole(FOREIGN, FILE_UNLOCKED);
    CHECK(!stub.lock_count);
}

static void test_a_file_has_a_note_while_it_is_locked(void)
{
    CHECK_EQUAL(lock(first, FILE_LOCK_SHARED), E_OK);
    CHECK(peers.has_note && peers.notes_written == 1);
    CHECK_EQUAL(lock(first, FILE_UNLOCKED), E_OK);
    pass_seconds(10);
    AWAIT(!first->inode->locks);
    CHECK(!peers.has_note);

    peers.refuses_notes = true;
    CHECK_EQUAL(lock(first, FILE_LOCK_SHARED), E_OK);
    peers.refuses_notes = false;
    pass_seconds(10);
    AWAIT(peers.has_note);
    CHECK_EQUAL(lock(first, FILE_UNLOCKED), E_OK);
}

static void test_what_an_earlier_process_held_is_released(void)
{
    const nfs_fh3 handle = handle_of(first->inode);
    stub_set_lock(the_mount.lock_id, range(FILE_LOCK_EXCLUSIVE, 0, 99));
    stub_set_lock(FOREIGN, range(FILE_LOCK_EXCLUSIVE, 100, 199));
    CHECK_EQUAL(locks_set(first, range(FILE_LOCK_SHARED, 10, 19), false), E_OK);
    CHECK_EQUAL(locks_adopt(&handle, bob, 0), E_OK);
    CHECK(stub.lock_count == 2 && own_type_at(10) == FILE_LOCK_SHARED && !own_type_at(9) && !own_type_at(20));
    CHECK_EQUAL(lock(first, FILE_LOCK_SHARED), E_AGAIN);
    set_whole(FOREIGN, FILE_UNLOCKED);
    CHECK_EQUAL(locks_set(first, range(FILE_UNLOCKED, 10, 19), false), E_OK);
}

static void test_a_named_lock_of_an_earlier_release_is_released(void)
{
    const nfs_fh3 handle = handle_of(first->inode);
    stub.names_holders = true;
    set_whole(FOREIGN, FILE_LOCK_EXCLUSIVE);
    CHECK_EQUAL(lock(first, FILE_LOCK_SHARED), E_AGAIN);
    pass_seconds(1);
    peers.left_id = FOREIGN;
    CHECK_EQUAL(lock(first, FILE_LOCK_SHARED), E_OK);
    peers.left_id = 0;
    set_whole(the_mount.lock_id + 5, FILE_LOCK_SHARED);
    CHECK_EQUAL(lock(first, FILE_LOCK_EXCLUSIVE), E_OK);

    CHECK_EQUAL(locks_release_left(&handle, bob, 0, the_mount.lock_id), E_BUSY);
    CHECK_EQUAL(locks_release_left(&handle, bob, 0, FOREIGN), E_NOT_FOUND);
    set_whole(the_mount.lock_id + 6, FILE_LOCK_SHARED);
    CHECK_EQUAL(locks_release_left(&handle, bob, 0, the_mount.lock_id + 6), E_OK);
    CHECK(stub.lock_count == 1 && own_type_at(0) == FILE_LOCK_EXCLUSIVE);
    stub.names_holders = false;
}

static void test_a_lock_is_reclaimed_after_a_restart(void)
{
    stub_restart();
    stub.is_in_grace = true;
    pass_seconds(5);
    AWAIT(own_type_at(0) == FILE_LOCK_EXCLUSIVE);
    stub.is_in_grace = false;
    CHECK_EQUAL(lock(second, FILE_LOCK_SHARED), E_AGAIN);
    CHECK_STRING(text_of(first), "own");
}

static void test_a_new_connection_alone_loses_no_lock(void)
{
    for (uint32_t type = FILE_LOCK_SHARED; type <= FILE_LOCK_EXCLUSIVE; type++) {
        CHECK_EQUAL(lock(first, type), E_OK);
        stub.boots++;
        notice_the_new_connection();
        CHECK(!locks_are_lost(first) && stub.lock_count == 1 && own_type_at(0) == type);
    }
}

static void test_the_holder_of_a_lost_lock_cannot_write(void)
{
    for (uint32_t rival = FILE_UNLOCKED; rival <= FILE_LOCK_EXCLUSIVE; rival++) {
        for (uint32_t type = FILE_LOCK_SHARED; type <= FILE_LOCK_EXCLUSIVE; type++) {
            CHECK_EQUAL(lock(first, type), E_OK);
            stub_restart();
            set_whole(FOREIGN, rival);
            notice_the_new_connection();
            const bool is_kept = rival == FILE_LOCK_SHARED && type == FILE_LOCK_SHARED;
            CHECK_EQUAL(opened_write(first, 0, "o", 1, &(uint32_t){0}), is_kept ? E_OK : E_IO);
            CHECK_EQUAL(lock(first, FILE_UNLOCKED), E_OK);
            set_whole(FOREIGN, FILE_UNLOCKED);
            CHECK(!stub.lock_count);
        }
    }
}

static void test_a_reader_that_may_not_write_is_told_of_its_lost_lock(void)
{
    stub.is_read_only = true;
    for (int names_holders = 0; names_holders < 2; names_holders++) {
        stub.names_holders = names_holders;
        CHECK_EQUAL(lock(first, FILE_LOCK_SHARED), E_OK);
        stub_restart();
        notice_the_new_connection();
        CHECK_EQUAL(opened_read(first, 0, &(char){0}, 1, &(uint32_t){0}), E_IO);
        CHECK_EQUAL(lock(first, FILE_UNLOCKED), E_OK);
        CHECK(!stub.lock_count);
    }
    stub.is_read_only = stub.names_holders = false;
}

static void test_such_a_reader_keeps_a_lock_that_the_server_shows(void)
{
    stub.is_read_only = stub.names_holders = true;
    CHECK_EQUAL(lock(first, FILE_LOCK_SHARED), E_OK);
    stub.boots++;
    notice_the_new_connection();
    CHECK_STRING(text_of(first), "own");
    CHECK_EQUAL(lock(first, FILE_UNLOCKED), E_OK);
    stub.is_read_only = stub.names_holders = false;
}

static void test_a_restart_that_only_a_call_on_files_has_met_loses_the_lock(void)
{
    CHECK_EQUAL(lock(first, FILE_LOCK_EXCLUSIVE), E_OK);
    stub_restart();
    set_whole(FOREIGN, FILE_LOCK_EXCLUSIVE);
    CHECK_EQUAL(try_remove("missing"), E_NO_ENTRY);
    CHECK_EQUAL(opened_write(first, 0, "o", 1, &(uint32_t){0}), E_IO);
    CHECK_EQUAL(lock(first, FILE_UNLOCKED), E_OK);
    set_whole(FOREIGN, FILE_UNLOCKED);
}

static void test_a_change_of_any_file_follows_the_report_of_a_lost_flock(void)
{
    CHECK_EQUAL(lock(first, FILE_LOCK_EXCLUSIVE), E_OK);
    lost_flock = 0;
    stub.boots++;
    CHECK_EQUAL(try_remove("absent"), E_NO_ENTRY);
    CHECK_EQUAL(locks_await_flocks(first->user), E_OK);
    CHECK(!lost_flock && !locks_are_in_doubt(first->inode));
    stub_restart();
    CHECK_EQUAL(try_remove("also-missing"), E_NO_ENTRY);
    CHECK_EQUAL(locks_await_flocks(first->user), E_OK);
    CHECK_EQUAL(lost_flock, first->id);
    CHECK_EQUAL(lock(first, FILE_UNLOCKED), E_OK);
}

static void test_writes_under_a_lost_lock_are_not_sent(void)
{
    CHECK_EQUAL(lock(first, FILE_LOCK_EXCLUSIVE), E_OK);
    CHECK_EQUAL(opened_write(first, 0, "bad", 3, &(uint32_t){0}), E_OK);
    stub_restart();
    set_whole(FOREIGN, FILE_LOCK_EXCLUSIVE);
    lock_manager.contact();
    CHECK_EQUAL(opened_sync(first), E_IO);
    CHECK(!memcmp(stub_find("file")->bytes, "own", 3));
    CHECK_EQUAL(lock(first, FILE_UNLOCKED), E_OK);
    set_whole(FOREIGN, FILE_UNLOCKED);
}

static void test_a_release_in_the_grace_period_follows_later(void)
{
    CHECK_EQUAL(lock(first, FILE_LOCK_EXCLUSIVE), E_OK);
    stub.is_in_grace = true;
    CHECK_EQUAL(lock(first, FILE_UNLOCKED), E_OK);
    CHECK(stub.lock_count);
    stub.is_in_grace = false;
    AWAIT(!stub.lock_count);
}

static void test_a_grant_whose_reply_was_lost_is_released(void)
{
    stub.drops_lock_replies = clock_runs = true;
    CHECK_EQUAL(lock(first, FILE_LOCK_EXCLUSIVE), E_FULL);
    CHECK(stub.lock_count);
    stub.drops_lock_replies = clock_runs = false;
    AWAIT(!stub.lock_count);
}

static err_t patient_result = E_UNKNOWN;

static void lock_in_thread(void *unused)
{
    client_enter();
    patient_result = lock(first, FILE_LOCK_SHARED);
    client_leave();
}

static void test_a_request_waits_while_the_whole_server_is_away(void)
{
    stub_restart();
    lock_manager.contact();
    stub.is_down = clock_runs = true;
    const uint64_t start = host_now();
    CHECK(host_start_thread(lock_in_thread, NULL));
    AWAIT(host_now() - start > 30 * NS_PER_S);
    CHECK_EQUAL(patient_result, E_UNKNOWN);
    stub.is_down = false;
    AWAIT(patient_result != E_UNKNOWN);
    CHECK_EQUAL(patient_result, E_OK);
    clock_runs = false;
}

static struct opened *open_for(uint32_t user, const char *name)
{
    struct opened *file = must_open(alice, name, OPEN_READ);
    file->user = user;
    return file;
}

static void test_a_refused_note_delays_only_those_of_its_account(void)
{
    stub_put("one", "", 0666);
    stub_put("two", "", 0666);
    stub_put("three", "", 0666);
    struct opened *files[] = {open_for(40001, "one"), open_for(40001, "two"), open_for(40002, "three")};
    CHECK_EQUAL(lock(files[0], FILE_LOCK_SHARED), E_OK);
    peers.refuses_notes = true;
    CHECK_EQUAL(lock(files[1], FILE_LOCK_SHARED), E_OK);
    peers.refuses_notes = false;
    CHECK(peers.payer.user == 40001 && peers.payer.files == 2);
    CHECK_EQUAL(lock(files[2], FILE_LOCK_SHARED), E_OK);
    CHECK(peers.payer.user == 40002 && peers.payer.files == 1);
    for (size_t i = 0; i < 3; i++)
        opened_release(files[i]);
    locks_end();
}

static uint32_t granted_waits, refused_waits;

static void wait_in_thread(void *file)
{
    client_enter();
    const err_t err = locks_set(file, range(FILE_LOCK_SHARED, 0, 0), true);
    if (err == E_OK)
        granted_waits++;
    if (err == E_FULL)
        refused_waits++;
    client_leave();
}

static void test_an_account_leaves_waiters_to_its_colleague(void)
{
    enum { WAITERS = 512, SHARE = 420 };
    struct opened *greedy = open_for(40001, "file"), *colleague = open_for(40002, "file");
    peers.granted_shares = 0;
    CHECK_EQUAL(lock(first, FILE_LOCK_EXCLUSIVE), E_OK);
    for (uint32_t i = 0; i < WAITERS; i++)
        CHECK(host_start_thread(wait_in_thread, greedy));
    AWAIT(refused_waits == WAITERS - SHARE);
    CHECK(host_start_thread(wait_in_thread, colleague));
    AWAIT(peers.granted_shares == SHARE + 1);
    CHECK_EQUAL(lock(first, FILE_UNLOCKED), E_OK);
    AWAIT(granted_waits + refused_waits == WAITERS + 1);
    CHECK_EQUAL(granted_waits, SHARE + 1);
    opened_release(greedy);
    opened_release(colleague);
}

static void test_a_lock_ends_with_its_file(void)
{
    CHECK_EQUAL(lock(second, FILE_LOCK_SHARED), E_OK);
    opened_release(second);
    CHECK(stub.lock_count);
    opened_release(first);
    CHECK(!stub.lock_count);
    locks_end();
    CHECK(!peers.has_note);
}

int main(void)
{
    world_start();
    stub_put("file", "old", 0666);
    first = must_open(alice, "file", OPEN_READ | OPEN_WRITE);
    second = must_open(bob, "file", OPEN_READ | OPEN_WRITE);
    clock_runs = true;
    RUN(test_without_a_lock_manager_locks_fail);
    RUN(test_behind_a_firewall_a_request_that_must_not_wait_fails);
    clock_runs = false;
    RUN(test_a_lock_brings_fresh_data_and_leaves_durable_data);
    RUN(test_the_server_has_the_strongest_lock_of_each_byte);
    RUN(test_a_file_has_a_note_while_it_is_locked);
    RUN(test_what_an_earlier_process_held_is_released);
    RUN(test_a_named_lock_of_an_earlier_release_is_released);
    RUN(test_a_lock_is_reclaimed_after_a_restart);
    RUN(test_a_new_connection_alone_loses_no_lock);
    RUN(test_the_holder_of_a_lost_lock_cannot_write);
    RUN(test_a_reader_that_may_not_write_is_told_of_its_lost_lock);
    RUN(test_such_a_reader_keeps_a_lock_that_the_server_shows);
    RUN(test_a_restart_that_only_a_call_on_files_has_met_loses_the_lock);
    RUN(test_a_change_of_any_file_follows_the_report_of_a_lost_flock);
    RUN(test_writes_under_a_lost_lock_are_not_sent);
    RUN(test_a_release_in_the_grace_period_follows_later);
    RUN(test_a_grant_whose_reply_was_lost_is_released);
    RUN(test_a_refused_note_delays_only_those_of_its_account);
    RUN(test_an_account_leaves_waiters_to_its_colleague);
    RUN(test_a_request_waits_while_the_whole_server_is_away);
    RUN(test_a_lock_ends_with_its_file);
    return 0;
}
