/* Locks are the server's, or they fail. */
#include <vfs/locks.h>

#include "world.h"

#define FOREIGN 99u

static struct opened *first, *second;

static err_t lock(struct opened *file, uint32_t type)
{
    return locks_set(file, (struct vfs_lock){.owner = FILE_LOCK_FLOCK, .last = UINT64_MAX, .type = type}, false);
}

static void test_without_a_lock_manager_locks_fail(void)
{
    stub.has_no_locks = true;
    CHECK_EQUAL(lock(first, FILE_LOCK_SHARED), E_FULL);
    stub.has_no_locks = false;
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
    CHECK(!memcmp(stub_find("file")->durable, "own", 3) && !stub.locks->id);
}

static void test_only_an_earlier_process_of_this_client_loses_its_lock(void)
{
    *stub.locks = (struct stub_lock){FOREIGN, true};
    CHECK_EQUAL(lock(first, FILE_LOCK_SHARED), E_AGAIN);
    stub.locks->id = the_mount.lock_prefix << 12 | 5;
    CHECK_EQUAL(lock(first, FILE_LOCK_EXCLUSIVE), E_OK);
}

static void test_another_client_may_ask_only_for_a_lock_that_is_left(void)
{
    const nfs_fh3 handle = handle_of(first->node);
    const uint32_t held = stub.locks->id, left = held ^ 1;
    CHECK_EQUAL(locks_release_left(&handle, bob, held), E_BUSY);
    CHECK_EQUAL(locks_release_left(&handle, bob, FOREIGN), E_NOT_FOUND);
    stub.locks[1] = (struct stub_lock){left, false};
    CHECK_EQUAL(locks_release_left(&handle, bob, left), E_OK);
    CHECK(stub.locks->id == held && !stub.locks[1].id);
}

static void test_a_lock_is_reclaimed_after_a_restart(void)
{
    const uint32_t id = stub.locks->id;
    stub_restart();
    stub.is_in_grace = clock_runs = true;
    AWAIT(stub.locks->id == id);
    stub.is_in_grace = false;
    CHECK_EQUAL(lock(second, FILE_LOCK_SHARED), E_AGAIN);
    CHECK_STRING(text_of(first), "own");
}

static void test_a_new_connection_alone_loses_no_lock(void)
{
    stub.boots++;
    CHECK_EQUAL(lock(second, FILE_LOCK_SHARED), E_AGAIN);
    CHECK_EQUAL(lock(second, FILE_LOCK_SHARED), E_AGAIN);
    CHECK(!locks_are_lost(first));
}

static void test_the_holder_of_a_lost_lock_cannot_write(void)
{
    stub_restart();
    *stub.locks = (struct stub_lock){FOREIGN, true};
    CHECK_EQUAL(lock(second, FILE_LOCK_SHARED), E_AGAIN); /* which finds the connection closed */
    CHECK_EQUAL(opened_write(first, 0, "x", 1, &(uint32_t){0}), E_IO);
    CHECK_EQUAL(lock(first, FILE_UNLOCKED), E_OK);
    put_text(first, "x");
    stub.locks->id = 0;
}

static void test_a_lock_ends_with_its_file(void)
{
    CHECK_EQUAL(lock(second, FILE_LOCK_EXCLUSIVE), E_OK);
    opened_release(second);
    CHECK(!stub.locks->id && !first->node->locks);
}

static void test_a_lock_that_another_node_has_left_is_released(void)
{
    pass_seconds(1);
    *stub.locks = (struct stub_lock){peers.left_id = FOREIGN, true};
    CHECK_EQUAL(lock(first, FILE_LOCK_EXCLUSIVE), E_OK);
}

int main(void)
{
    world_start();
    stub_put("file", "old", 0666);
    first = must_open(alice, "file", OPEN_READ | OPEN_WRITE);
    second = must_open(bob, "file", OPEN_READ | OPEN_WRITE);
    RUN(test_without_a_lock_manager_locks_fail);
    RUN(test_a_lock_brings_fresh_data_and_leaves_durable_data);
    RUN(test_only_an_earlier_process_of_this_client_loses_its_lock);
    RUN(test_another_client_may_ask_only_for_a_lock_that_is_left);
    RUN(test_a_lock_is_reclaimed_after_a_restart);
    RUN(test_a_new_connection_alone_loses_no_lock);
    RUN(test_the_holder_of_a_lost_lock_cannot_write);
    RUN(test_a_lock_ends_with_its_file);
    RUN(test_a_lock_that_another_node_has_left_is_released);
    return 0;
}
