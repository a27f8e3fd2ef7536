/* The journal of a task with --checkpoint: the file server writes it, and the mover takes the changes back. */
#include "machine.h"

#include "sim.h"

#include <abi/journal.h>
#include <os/syscall.h>

#define JOURNALS CHECKPOINTS_DIRECTORY "/1"
#define OLD      "/data/old"
#define FOREIGN  "another program has changed a file in /data that it was writing"

static void begin_journal(uint32_t number)
{
    char path[64];
    snprintf(path, sizeof path, JOURNALS "/%u" JOURNAL_SUFFIX, number);
    (void)make_directory(on(1), JOURNALS);
    OK(write_file(on(1), path, 0, NO_BYTES));
    caller_mark = (struct task_mark){.task = 1, .journal = number};
}

static void begin(void)
{
    OK(put(OLD, OPEN_CREATE, "old"));
    begin_journal(1);
}

static void append_elsewhere(void)
{
    OK(write_file(on(3), "/old", OPEN_APPEND, (struct slice){" theirs", 7}));
}

static void test_undo(void)
{
    begin();
    const handle_t stays_open = open_file(OLD, OPEN_WRITE | OPEN_APPEND);
    write_text(stays_open, FILE_OFFSET_OWN, " one");
    OK(file_sync(stays_open, NEVER));
    OK(names_mkdir(data, NEVER, 0755, "/data/out"));
    OK(put("/data/out/part.tmp", OPEN_CREATE, "first draft"));
    OK(put("/data/out/part.tmp", OPEN_TRUNCATE, "second"));
    OK(put("/data/out/part.tmp", 0, "S"));
    OK(names_rename(data, NEVER, "/data/out/part.tmp", "/data/out/part"));
    OK(put("/data/gone", OPEN_CREATE, "soon"));
    OK(names_unlink(data, NEVER, false, "/data/gone"));
    begin_journal(2); /* of a later checkpoint that cannot be used */
    write_text(stays_open, FILE_OFFSET_OWN, " two and more");
    OK(file_sync(stays_open, NEVER));
    OK(file_truncate(stays_open, NEVER, strlen("old one two")));
    check_text(OLD, "old one two");
    check_text("/data/out/part", "Second");

    CHECK_STRING(undo(), "");
    check_text(OLD, "old");
    check_text("/data/out", NULL);
    check_text("/data" JOURNALS "/1" JOURNAL_SUFFIX, NULL);
}

static void test_read_only_directories(void)
{
    act_as(OWNER_ACCOUNT_FIRST);
    begin_journal(1);
    OK(names_mkdir(data, NEVER, 0755, "/data/tree"));
    OK(names_mkdir(data, NEVER, 0755, "/data/tree/inner"));
    OK(put("/data/tree/inner/file", OPEN_CREATE, "text"));
    OK(names_change(data, NEVER, CHANGE_MODE, 0444, 0, 0, 0, 0, "/data/tree/inner/file"));
    OK(names_change(data, NEVER, CHANGE_MODE, 0555, 0, 0, 0, 0, "/data/tree/inner"));
    OK(names_change(data, NEVER, CHANGE_MODE, 0555, 0, 0, 0, 0, "/data/tree"));
    EXPECT_ERROR(names_unlink(data, NEVER, false, "/data/tree/inner/file"), E_ACCESS);
    CHECK_STRING(undo(), "");
    check_text("/data/tree", NULL);
}

static void test_files_of_others_stay(void)
{
    begin();
    OK(names_mkdir(data, NEVER, 0755, "/data/shared"));
    OK(put("/data/shared/own", OPEN_CREATE, "own"));
    OK(put("/data/outbox", OPEN_CREATE, "taken"));
    OK(write_file(on(3), "/shared/theirs", 0, (struct slice){"theirs", 6}));
    OK(path_rename(on(3), "/outbox", "/inbox"));
    CHECK_STRING(undo(), "");
    check_text("/data/shared/own", NULL);
    check_text("/data/shared/theirs", "theirs");
    check_text("/data/inbox", "taken");
}

static void test_an_append_of_another_program_stays(void)
{
    begin();
    OK(put("/data/new", OPEN_CREATE, "new"));
    OK(put(OLD, OPEN_APPEND, " own"));
    append_elsewhere();
    CHECK_STRING(undo(), FOREIGN);
    check_text(OLD, "old own theirs");
    check_text("/data/new", "new");
}

static void test_an_append_during_the_undo_stays(void)
{
    begin();
    OK(put(OLD, OPEN_APPEND, " own"));
    before_truncation = append_elsewhere;
    CHECK_STRING(undo(), FOREIGN);
    check_text(OLD, "old own theirs");
}

static void test_an_overwrite_cannot_be_undone(void)
{
    begin();
    OK(put(OLD, 0, "O"));
    CHECK_STRING(undo(), "it has overwritten older data");
    check_text(OLD, "Old");
}

static void test_a_removal_cannot_be_undone(void)
{
    begin();
    OK(put("/data/new", OPEN_CREATE, "new"));
    OK(names_rename(data, NEVER, "/data/new", OLD));
    CHECK_STRING(undo(), "it has removed, renamed or replaced " OLD);
    check_text(OLD, "new");
}

static void test_a_task_without_its_journal_changes_nothing(void)
{
    begin();
    OK(path_remove(on(3), JOURNALS "/1" JOURNAL_SUFFIX, false));
    EXPECT_ERROR(put(OLD, OPEN_APPEND, " stale"), E_STALE_FENCE);
    EXPECT_ERROR(put(OLD, OPEN_TRUNCATE, "stale"), E_STALE_FENCE);
    EXPECT_ERROR(names_unlink(data, NEVER, false, OLD), E_STALE_FENCE);
    EXPECT_ERROR(put("/data/new", OPEN_CREATE, "stale"), E_STALE_FENCE);
    check_text(OLD, "old");
    check_text("/data/new", NULL);
}

static void test_undo_after_the_disk_was_full(void)
{
    static char block[FILE_WRITE_DATA_MAX];
    memset(block, 'x', sizeof block - 1);
    begin();
    OK(put(OLD, OPEN_APPEND, " own"));
    const struct slice filler = pattern(1, 256u << 10);
    while (write_file(on(1), "/filler", OPEN_APPEND, filler) == E_OK) {
    }
    err_t err;
    while (!(err = put(OLD, OPEN_APPEND, block))) {
    }
    EXPECT_ERROR(err, E_FULL);
    OK(path_remove(on(1), "/filler", false));
    pause_for(60 * SECOND);
    OK(put(OLD, OPEN_APPEND, " more"));
    CHECK_STRING(undo(), "");
    check_text(OLD, "old");
}

static bool is_writing;

/* A write commits the appends before it, and the other way round, so this task is always inside a write. */
static void write_beside(struct fs *unused)
{
    const handle_t file = open_file("/data/beside", OPEN_WRITE | OPEN_CREATE | OPEN_APPEND);
    while (is_writing) {
        write_text(file, FILE_OFFSET_OWN, "appended");
        write_text(file, 0, "A");
    }
    os_handle_close(file);
}

static void test_undo_after_a_commit_without_quorum(void)
{
    begin();
    const handle_t file = open_file(OLD, OPEN_WRITE | OPEN_APPEND);
    write_text(file, FILE_OFFSET_OWN, " one");
    OK(file_sync(file, NEVER));
    write_text(file, FILE_OFFSET_OWN, " lost");
    isolate(1, true);
    pause_for(60 * SECOND);
    isolate(1, false);
    pause_for(10 * SECOND);
    CHECK(file_write(file, NEVER, FILE_OFFSET_OWN, " rejected", 9, NULL) != E_OK);
    is_writing = true;
    host_spawn(on(1), write_beside);
    pause_for(SECOND);
    write_text(file, FILE_OFFSET_OWN, " two");
    os_handle_close(file);
    is_writing = false;
    pause_for(SECOND);
    check_text(OLD, "old one two");
    CHECK_STRING(undo(), "");
    check_text(OLD, "old");
    check_text("/data/beside", NULL);
}

static void test_a_truncation_by_another_program_is_no_lost_write(void)
{
    begin();
    OK(put(OLD, OPEN_APPEND, " a long line"));
    OK(write_file(on(3), "/old", OPEN_TRUNCATE, (struct slice){"theirs", 6}));
    OK(put(OLD, OPEN_APPEND, " own"));
    CHECK_STRING(undo(), FOREIGN);
    check_text(OLD, "theirs own");
}

/* The server keeps 256 journals in memory. */
static void test_many_tasks(void)
{
    begin();
    OK(put(OLD, OPEN_APPEND, " one"));
    const handle_t file = open_file(OLD, OPEN_READ | OPEN_WRITE);
    for (uint64_t task = 2; task < 300; task++) {
        caller_mark.task = task;
        EXPECT_ERROR(names_unlink(data, NEVER, false, "/data/missing"), E_NO_ENTRY);
    }
    caller_mark.task = 1;
    write_text(file, strlen("old one"), " two");
    os_handle_close(file);
    check_text(OLD, "old one two");
    CHECK_STRING(undo(), "");
    check_text(OLD, "old");
}

int main(void)
{
    TEST(test_undo);
    TEST(test_read_only_directories);
    TEST(test_files_of_others_stay);
    TEST(test_an_append_of_another_program_stays);
    TEST(test_an_append_during_the_undo_stays);
    TEST(test_an_overwrite_cannot_be_undone);
    TEST(test_a_removal_cannot_be_undone);
    TEST(test_a_task_without_its_journal_changes_nothing);
    TEST(test_undo_after_the_disk_was_full);
    TEST(test_undo_after_a_commit_without_quorum);
    TEST(test_a_truncation_by_another_program_is_no_lost_write);
    TEST(test_many_tasks);
    return any_failed;
}
