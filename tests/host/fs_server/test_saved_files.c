/* What the file server does for the open files of a checkpoint: hidden links, parked locks and rights. */
#include "machine.h"

#include "sim.h"

#include <abi/recovery.h>
#include <abi/saved.h>
#include <idl/recovery.h>
#include <os/syscall.h>

#define PATH "/data/file"

static uint64_t new_directory(const char *path)
{
    struct file_attributes a;
    OK(make_directory(on(1), path));
    OK(path_describe(on(1), path, &a));
    return a.inode;
}

static struct data_file save(handle_t file)
{
    struct data_file saved;
    OK(recovery_save(file, NEVER, true, system_handle(), &saved, sizeof saved, NULL));
    return saved;
}

static err_t reopen(uint64_t inode, uint32_t as, uint32_t flags, handle_t *file)
{
    return recovery_open(data, NEVER, inode, as, flags, 0, TASK, 0, system_handle(), file);
}

static struct data_inode describe(uint64_t inode)
{
    struct data_inode now;
    OK(recovery_describe(data, NEVER, inode, false, system_handle(), &now, sizeof now, NULL));
    return now;
}

static void test_a_held_file_outlasts_its_name_without_a_trace(void)
{
    struct array names = {0};
    char text[8] = "";
    OK(put(PATH, OPEN_CREATE, "input"));
    handle_t file = open_file(PATH, OPEN_READ);
    const struct data_file saved = save(file);
    CHECK_STRING(saved.path, "/file");
    const uint64_t directory = new_directory("/held");
    for (int twice = 0; twice < 2; twice++)
        OK(recovery_hold(file, NEVER, TASK, directory, 0, system_handle(), NULL));
    os_handle_close(file);
    const struct file_attributes now = describe(saved.attributes.inode).attributes;
    CHECK(now.links == 1 && now.changed_ns == saved.attributes.changed_ns);
    CHECK_EQUAL(list_names(on(2), "/held", &names), 0);

    OK(path_remove(on(2), "/file", false));
    OK(sweep_everywhere(on(2), FS_REPAIR));
    await_health(on(2));
    OK(reopen(now.inode, 0, OPEN_READ, &file));
    OK(file_read(file, NEVER, 0, 7, text, 7, NULL));
    CHECK_STRING(text, "input");
    os_handle_close(file);
    OK(path_remove(on(2), "/held", true));
    pause_for(10 * NS_PER_S);
    EXPECT_ERROR(reopen(now.inode, 0, OPEN_READ, &file), E_NO_ENTRY);
}

static void test_many_held_files_go_with_their_directory(void)
{
    const uint64_t directory = new_directory("/held");
    for (int i = 0; i < 200; i++) {
        const handle_t file = open_file(PATH, OPEN_WRITE | OPEN_CREATE);
        OK(names_unlink(data, NEVER, false, PATH));
        OK(recovery_hold(file, NEVER, TASK, directory, 0, system_handle(), NULL));
        os_handle_close(file);
    }
    expect_no_garbage(on(2), 0);
}

static void test_a_file_is_reopened_with_the_rights_of_its_user(void)
{
    handle_t file;
    OK(put(PATH, OPEN_CREATE, "precious"));
    const uint64_t inode = save(open_file(PATH, OPEN_READ)).attributes.inode;
    OK(reopen(inode, OWNER_ACCOUNT_FIRST, OPEN_READ, &file));
    EXPECT_ERROR(reopen(inode, OWNER_ACCOUNT_FIRST, OPEN_WRITE, &file), E_ACCESS);
    EXPECT_ERROR(recovery_open(data, NEVER, inode, 0, OPEN_READ, 0, TASK, 0, data, &file), E_NO_RIGHT);
}

static void test_a_removed_directory_stays_one(void)
{
    char path[FILE_PATH_PATH_MAX + 1];
    handle_t directory;
    const uint64_t inode = new_directory("/gone");
    OK(path_remove(on(2), "/gone", true));
    OK(reopen(inode, 0, OPEN_READ | OPEN_DIRECTORY, &directory));
    EXPECT_ERROR(file_path(directory, NEVER, path), E_NO_ENTRY);
}

static const struct saved_lock whole = {FILE_LOCK_FLOCK, 0, UINT64_MAX, FILE_LOCK_EXCLUSIVE};

static handle_t open_locked(void)
{
    const handle_t file = open_file(PATH, OPEN_WRITE | OPEN_CREATE);
    OK(recovery_lock(file, NEVER, TASK, &whole, sizeof whole, system_handle()));
    return file;
}

static err_t lock_elsewhere(uint8_t type)
{
    struct opener o;
    OK(opener_open(on(3), "/file", OPEN_READ, 0, NO_FENCE, &o));
    const err_t err = lock_whole(&o, type, LOCK_TRY);
    OK(opener_close(&o));
    return err;
}

static void test_a_parked_lock_binds_all_but_its_task(void)
{
    const handle_t file = open_locked();
    OK(recovery_hold(file, NEVER, TASK, new_directory("/held"), new_directory("/anchor"), system_handle(), NULL));
    os_handle_close(file);
    EXPECT_ERROR(lock_elsewhere(FILE_LOCK_SHARED), E_AGAIN);
    os_handle_close(open_locked());
    EXPECT_ERROR(lock_elsewhere(FILE_LOCK_EXCLUSIVE), E_AGAIN);
    OK(path_remove(on(2), "/anchor", true));
    OK(lock_elsewhere(FILE_LOCK_EXCLUSIVE));
}

static void test_exclusive_locks_of_others_are_counted(void)
{
    uint64_t count;
    const handle_t file = open_locked();
    const uint64_t inode = save(file).attributes.inode;
    OK(recovery_hold(file, NEVER, TASK, new_directory("/held"), 0, system_handle(), &count));
    os_handle_close(file);
    OK(lock_elsewhere(FILE_LOCK_SHARED));
    for (int twice = 0; twice < 2; twice++)
        os_handle_close(open_locked());
    CHECK(describe(inode).lock_count == count + 1 && describe(inode).lock_task == TASK);
    OK(lock_elsewhere(FILE_LOCK_EXCLUSIVE));
    os_handle_close(open_locked());
    CHECK_EQUAL(describe(inode).lock_count, count + 3);
}

/* An SQLite writer gets its first lock, and then fails on the reader's. */
static void test_locks_on_other_bytes_are_not_counted(void)
{
    const struct saved_lock reader = {1, 10, 19, FILE_LOCK_SHARED};
    struct opener writer;
    uint64_t count;
    const handle_t file = open_file(PATH, OPEN_READ | OPEN_CREATE);
    const uint64_t inode = save(file).attributes.inode;
    OK(recovery_lock(file, NEVER, TASK, &reader, sizeof reader, system_handle()));
    OK(recovery_hold(file, NEVER, TASK, new_directory("/held"), 0, system_handle(), &count));
    OK(opener_open(on(3), "/file", OPEN_WRITE, 0, NO_FENCE, &writer));
    OK(lock_range(&writer, FILE_LOCK_EXCLUSIVE, 9, 9));
    EXPECT_ERROR(lock_range(&writer, FILE_LOCK_EXCLUSIVE, 10, 19), E_AGAIN);
    CHECK_EQUAL(describe(inode).lock_count, count);
    os_handle_close(file);
    OK(lock_range(&writer, FILE_LOCK_EXCLUSIVE, 10, 19));
    CHECK_EQUAL(describe(inode).lock_count, count + 1);
}

int main(void)
{
    TEST(test_a_held_file_outlasts_its_name_without_a_trace);
    TEST(test_many_held_files_go_with_their_directory);
    TEST(test_a_file_is_reopened_with_the_rights_of_its_user);
    TEST(test_a_removed_directory_stays_one);
    TEST(test_a_parked_lock_binds_all_but_its_task);
    TEST(test_exclusive_locks_of_others_are_counted);
    TEST(test_locks_on_other_bytes_are_not_counted);
    return any_failed;
}
