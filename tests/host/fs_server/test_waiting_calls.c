/* Calls that wait for one file, or those of one account, keep no other call from a worker. */
#include "machine.h"

#include "files/accounts/usage.h"
#include "sim.h"

#define ALICE   OWNER_ACCOUNT_FIRST
#define BOB     (OWNER_ACCOUNT_FIRST + 1)
#define WRITERS 40u /* more than the workers */

static handle_t files[WRITERS];
static uint32_t running, refused;

static struct name name_of(uint32_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "/data/file%u", number);
    return name;
}

/* Each call on it then waits, as it does behind a commit that another node holds up. */
static struct mutex *mutex_of(uint32_t number)
{
    struct file_attributes attributes;
    OK(path_describe(on(2), name_of(number).text + strlen("/data"), &attributes));
    return &file_find(on(1), attributes.inode)->mutex;
}

static void open_as_alice(uint32_t file_count)
{
    world.server_bytes = 4u << 20;
    act_as(ALICE);
    for (uint32_t i = 0; i < WRITERS; i++)
        files[i] = open_file(name_of(i % file_count).text, OPEN_WRITE | OPEN_CREATE);
    for (uint32_t i = 0; i < file_count; i++)
        mutex_lock(mutex_of(i));
}

static void write_own_byte(struct fs *fs, void *file)
{
    const err_t err = file_write(*(handle_t *)file, NEVER, (uint64_t)((handle_t *)file - files), "x", 1, NULL);
    CHECK(!err || err == E_NO_MEMORY);
    if (err)
        refused++;
    running--;
}

static void close_own(struct fs *fs, void *file)
{
    os_handle_close(*(handle_t *)file);
    running--;
}

static void start_each(task_function *task)
{
    for (uint32_t i = 0; i < WRITERS; i++) {
        running++;
        host_spawn(on(1), task, &files[i]);
        pause_for(NS_PER_MS);
    }
}

static void check_that_others_work(uint32_t id, const char *path)
{
    act_as(id);
    OK(put(path, OPEN_CREATE, "text"));
    check_text(path, "text");
    CHECK_EQUAL(calls_without_worker, 0);
}

static void end_waits(uint32_t file_count)
{
    for (uint32_t i = 0; i < file_count; i++)
        mutex_unlock(mutex_of(i));
    while (running)
        pause_for(NS_PER_MS);
}

static void check_that_nothing_is_held(void)
{
    pause_for(3 * NS_PER_S);
    CHECK_EQUAL(on(1)->accounts->holdings.bytes, 0);
    CHECK_EQUAL(on(1)->files->open.count, 0);
}

static void test_writers_of_one_file(void)
{
    char expected[WRITERS + 1] = "";
    open_as_alice(1);
    start_each(write_own_byte);
    check_that_others_work(ALICE, "/data/other");
    CHECK_EQUAL(running, WRITERS);
    end_waits(1);
    CHECK_EQUAL(refused, 0);
    start_each(close_own);
    check_that_nothing_is_held();
    check_text(name_of(0).text, memset(expected, 'x', WRITERS));
}

static void test_writers_of_one_account(void)
{
    open_as_alice(WRITERS);
    start_each(write_own_byte);
    check_that_others_work(BOB, "/data/bobs");
    check_that_others_work(OWNER_ADMIN, "/data/admins");
    CHECK_EQUAL(running, WRITERS);
    end_waits(WRITERS);
    CHECK_EQUAL(refused, 0);
    start_each(close_own);
    check_that_nothing_is_held();
}

static void test_closes_of_one_file(void)
{
    open_as_alice(1);
    start_each(close_own);
    check_that_others_work(ALICE, "/data/other");
    end_waits(1);
    check_that_nothing_is_held();
}

static void test_closes_of_a_locked_file(void)
{
    open_as_alice(1);
    mutex_unlock(mutex_of(0));
    for (uint32_t i = 0; i < WRITERS; i++)
        OK(file_lock(files[i], NEVER, FILE_LOCK_EXCLUSIVE, false, i + 1, i, i));
    const handle_t next = open_file(name_of(0).text, OPEN_WRITE);
    mutex_lock(mutex_of(0));
    start_each(close_own);
    CHECK_EQUAL(calls_without_worker, 0);
    check_that_others_work(BOB, "/data/bobs");
    end_waits(1);
    OK(file_lock(next, NEVER, FILE_LOCK_EXCLUSIVE, false, WRITERS + 1, 0, WRITERS));
    os_handle_close(next);
    check_that_nothing_is_held();
}

static void test_the_share_of_waiting_calls(void)
{
    open_as_alice(1);
    world.server_bytes = 512u << 10;
    start_each(write_own_byte);
    CHECK(refused > 0);
    CHECK_EQUAL(world.refused_user, ALICE);
    CHECK_STRING(world.refused_resource, "waiting calls in /data");
    check_that_others_work(BOB, "/data/bobs");
    end_waits(1);
    start_each(close_own);
    check_that_nothing_is_held();
}

static void test_a_killed_writer_writes_nothing(void)
{
    open_as_alice(1);
    mutex_unlock(mutex_of(0));
    const handle_t killed = open_file(name_of(0).text, OPEN_WRITE);
    mutex_lock(mutex_of(0));
    start_each(write_own_byte);
    CHECK_EQUAL(file_write(killed, 1, WRITERS, "y", 1, NULL), E_UNKNOWN);
    os_handle_close(killed);
    end_waits(1);
    start_each(close_own);
    check_that_nothing_is_held();
    char expected[WRITERS + 1] = "";
    check_text(name_of(0).text, memset(expected, 'x', WRITERS));
}

int main(void)
{
    TEST(test_writers_of_one_file);
    TEST(test_writers_of_one_account);
    TEST(test_closes_of_one_file);
    TEST(test_closes_of_a_locked_file);
    TEST(test_the_share_of_waiting_calls);
    TEST(test_a_killed_writer_writes_nothing);
    return any_failed;
}
