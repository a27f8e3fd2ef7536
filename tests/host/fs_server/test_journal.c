/* The journal of a task with --checkpoint: the file server writes it, and the mover takes the changes back.
 * test_undo_model.c tries random operations. */
#include "machine.h"

#include "files/accounts/usage.h"
#include "files/names/links.h"
#include "sim.h"

#include <abi/changes.h>
#include <abi/journal.h>
#include <abi/net_mounts.h>
#include <base/crc32c.h>
#include <idl/directory.h>
#include <idl/recovery.h>
#include <os/syscall.h>

#define JOURNALS CHECKPOINTS_DIRECTORY "/100000"
#define KEPT     "/data/.jobs/undone/1/rank0.1"
#define OLD      "/data/old"
#define SHARED   "another program has changed " OLD " too"
#define NEXT     (2ull << 32)
#define TEXT(t)  ((struct slice){t, strlen(t)})

static struct undo_options options = {.checkpoint = 1, .next = NEXT};

static void begin_journal(uint64_t number)
{
    struct undo_options own = options;
    own.next = number;
    mover_start(mover_creates, own);
    CHECK_STRING(mover_await(), "");
    caller_mark = (struct task_mark){.task = TASK, .journal = number};
}

static void begin(void)
{
    OK(put(OLD, OPEN_CREATE, "old"));
    begin_journal(1);
}

static const char *take_back(void)
{
    mover_start(mover_undoes, options);
    return mover_await();
}

static void append_elsewhere(void)
{
    OK(write_file(on(3), "/old", OPEN_APPEND, TEXT(" theirs")));
}

static struct file_attributes attributes_of(const char *path)
{
    struct file_attributes a;
    OK(path_describe(on(2), path + strlen("/data"), &a));
    return a;
}

/* ---- what is taken back ---- */

static handle_t unnamed_file(const char *text)
{
    const handle_t file = open_file("/data", OPEN_UNNAMED | OPEN_READ | OPEN_WRITE);
    write_text(file, 0, text);
    OK(file_sync(file, NEVER));
    return file;
}

static void test_a_new_unnamed_file_is_not_copied(void)
{
    begin();
    (void)unnamed_file("scratch");
    CHECK_STRING(take_back(), "");
    CHECK_STRING(undo.log, "");
}

static void test_unnamed_files_lose_their_new_names(void)
{
    char text[16] = "";
    begin();
    const handle_t older = unnamed_file("saved");
    begin_journal(2);
    const handle_t newer = unnamed_file("result");
    OK(directory_link_file(data, NEVER, "/data/older", older, data));
    write_text(older, 0, "replaced");
    OK(file_sync(older, NEVER));
    OK(directory_link_file(data, NEVER, "/data/newer", newer, data));
    options.checkpoint = 2;
    CHECK_STRING(take_back(), "");
    check_text("/data/older", NULL);
    check_text("/data/newer", NULL);
    check_text(KEPT "/newer", "result");
    OK(file_read(older, NEVER, 0, sizeof text - 1, text, sizeof text - 1, NULL));
    CHECK_STRING(text, "saved");
}

static void test_a_watched_task_loses_files_without_records_but_not_its_output(void)
{
    const uint64_t journal = 1ull << 32 | JOURNAL_OF_WATCHED;
    caller_mark = (struct task_mark){.task = TASK, .journal = journal};
    OK(put("/data/output", OPEN_CREATE | OPEN_TASK_OUTPUT, "printed")); /* before it has a journal */
    OK(recovery_begin(data, NEVER, TASK, journal, 1, system_handle()));
    OK(put("/data/first", OPEN_CREATE, "1"));
    const uint64_t recorded = attributes_of("/data" JOURNALS "/1ffffffff" CHANGES_SUFFIX).bytes;
    OK(put("/data/second", OPEN_CREATE, "2"));
    server_restart();
    act_as(OWNER_ADMIN);
    CHECK_EQUAL(attributes_of("/data" JOURNALS "/1ffffffff" CHANGES_SUFFIX).bytes, recorded);
    OK(write_file(on(3), "/theirs", OPEN_CREATE, TEXT("3")));
    mover_start(mover_undoes_attempt, options);
    CHECK_STRING(mover_await(), "");
    check_text("/data/second", NULL);
    check_text(KEPT "/first", "1");
    check_text(KEPT "/second", "2");
    check_text("/data/output", "printed");
    check_text("/data/theirs", "3");
}

static void test_a_watched_task_stops_recording_a_shared_file(void)
{
    const uint64_t journal = 1ull << 32 | JOURNAL_OF_WATCHED;
    OK(put(OLD, OPEN_CREATE, "old"));
    OK(recovery_begin(data, NEVER, TASK, journal, 1, system_handle()));
    caller_mark = (struct task_mark){.task = TASK, .journal = journal};
    OK(put(OLD, OPEN_APPEND, " one"));
    append_elsewhere();
    OK(put(OLD, OPEN_APPEND, " two"));
    OK(put(OLD, OPEN_APPEND, " three"));
    mover_start(mover_undoes_attempt, options);
    CHECK_STRING(mover_await(), "it has written to a file in /data together with another program");
    check_text(OLD, "old one theirs two three");
}

static void test_what_is_taken_back_is_kept(void)
{
    OK(put("/data/state", OPEN_CREATE, "1"));
    OK(put("/data/input", OPEN_CREATE, "input"));
    begin();
    const struct file_attributes before = attributes_of(OLD);
    OK(put(OLD, OPEN_APPEND, " one"));
    OK(put(OLD, 0, "O"));
    OK(names_change(data, NEVER, CHANGE_MODE, 0600, 0, 0, 0, 0, OLD));
    OK(names_mkdir(data, NEVER, 0755, "/data/out"));
    OK(put("/data/out/part", OPEN_CREATE, "result"));
    begin_journal(2); /* of a later checkpoint that cannot be used */
    OK(put("/data/new", OPEN_CREATE, "2"));
    OK(names_rename(data, NEVER, "/data/new", "/data/state"));
    OK(names_unlink(data, NEVER, false, "/data/input"));
    check_text("/data/input", NULL);

    CHECK_STRING(take_back(), "");
    check_text(OLD, "old");
    CHECK(attributes_of(OLD).mode == before.mode && attributes_of(OLD).modified_ns == before.modified_ns);
    check_text("/data/state", "1");
    check_text("/data/input", "input");
    check_text("/data/out", NULL);
    check_text(KEPT "/old.appended", " one");
    check_text(KEPT "/old.overwritten", "Old");
    check_text(KEPT "/out/part", "result");
    check_text(KEPT "/state", "2");
    CHECK(strstr(undo.log, KEPT "\n"));
}

static void test_only_the_owner_reads_what_is_kept(void)
{
    const uint32_t owner = OWNER_ACCOUNT_FIRST;
    handle_t file;
    OK(put(OLD, OPEN_CREATE, "secret"));
    OK(names_change(data, NEVER, CHANGE_MODE, 0622, 0, 0, 0, 0, OLD));
    act_as(owner);
    begin_journal(1);
    OK(put(OLD, 0, "S"));
    OK(names_mkdir(data, NEVER, 0755, "/data/tree"));
    OK(put("/data/tree/file", OPEN_CREATE, "text"));
    OK(names_change(data, NEVER, CHANGE_MODE, 0555, 0, 0, 0, 0, "/data/tree"));
    CHECK_STRING(take_back(), "");
    check_text("/data/tree", NULL);
    OK(names_open(data, NEVER, OPEN_READ, 0, KEPT "/tree/file", &file, NULL, NULL));
    EXPECT_ERROR(names_open(data, NEVER, OPEN_READ, 0, KEPT "/old.overwritten", &file, NULL, NULL), E_ACCESS);
    EXPECT_ERROR(names_open(data, NEVER, OPEN_READ, 0, "/data" JOURNALS "/1" CHANGES_SUFFIX, &file, NULL, NULL),
                 E_ACCESS);
    act_as(owner + 1);
    EXPECT_ERROR(names_open(data, NEVER, OPEN_READ, 0, KEPT "/tree/file", &file, NULL, NULL), E_ACCESS);
}

static void test_stores_are_taken_back(void)
{
    handle_t memory;
    begin();
    const handle_t file = open_file(OLD, OPEN_READ | OPEN_WRITE);
    OK(file_memory(file, NEVER, FILE_MAP_SHARED | FILE_MAP_STORES, 0, 4096, &memory, NULL, NULL));
    memory_store(memory, 1, "L");
    OK(file_sync(file, NEVER));
    check_text(OLD, "oLd");
    CHECK_STRING(take_back(), "");
    check_text(OLD, "old");
}

static void test_shared_stores_are_not_taken_back(void)
{
    handle_t memory;
    begin();
    OK(file_memory(open_file(OLD, OPEN_READ | OPEN_WRITE), NEVER, FILE_MAP_SHARED | FILE_MAP_STORES, 0, 4096, &memory,
                   NULL, NULL));
    caller_mark = (struct task_mark){0};
    OK(file_memory(open_file(OLD, OPEN_READ | OPEN_WRITE), NEVER, FILE_MAP_SHARED | FILE_MAP_STORES, 0, 4096, &memory,
                   NULL, NULL));
    CHECK_STRING(take_back(), "it has mapped a file in /data that another program stores to");
}

static void test_a_huge_hole_is_not_copied(void)
{
    OK(put(OLD, OPEN_CREATE, "old"));
    const handle_t file = open_file(OLD, OPEN_WRITE);
    write_text(file, 1ull << 40, "end");
    os_handle_close(file);
    OK(files_commit_all(on(1), 0));
    begin_journal(1);
    OK(put(OLD, OPEN_TRUNCATE, "new"));
    CHECK(attributes_of("/data" JOURNALS "/1" CHANGES_SUFFIX).bytes < 200000);
    CHECK_STRING(take_back(), "");
    char end[4] = "";
    OK(file_read(open_file(OLD, OPEN_READ), NEVER, 1ull << 40, 3, end, 3, NULL));
    CHECK_STRING(end, "end");
    check_text(KEPT "/old", "new");
}

static void test_a_huge_hole_is_not_read(void)
{
    char text[4] = "";
    begin();
    const handle_t file = open_file(OLD, OPEN_WRITE);
    write_text(file, 1ull << 39, "own");
    OK(file_truncate(file, NEVER, 1ull << 40));
    CHECK_STRING(take_back(), "");
    check_text(OLD, "old");
    CHECK_EQUAL(attributes_of(KEPT "/old.appended").bytes, (1ull << 40) - 3);
    OK(file_read(open_file(KEPT "/old.appended", OPEN_READ), NEVER, (1ull << 39) - 3, 3, text, 3, NULL));
    CHECK_STRING(text, "own");
}

static void test_before_the_first_checkpoint(void)
{
    OK(put(OLD, OPEN_CREATE, "old"));
    for (uint64_t attempt = 1; attempt <= 3; attempt++) {
        mover_start(mover_begins, (struct undo_options){.next = attempt << 32});
        CHECK_STRING(mover_await(), "");
        check_text(OLD, "old");
        caller_mark = (struct task_mark){.task = TASK, .journal = attempt << 32};
        OK(put(OLD, OPEN_APPEND, " own"));
    }
    mover_start(mover_begins, (struct undo_options){.next = 5ull << 32}); /* nobody knows how the third has ended */
    CHECK_STRING(mover_await(), "its journals do not reach back to its start");
    check_text(OLD, "old own");
}

/* ---- what stays ---- */

static void test_files_of_others_stay(void)
{
    begin();
    OK(make_directory(on(3), "/shared"));
    OK(put("/data/shared/own", OPEN_CREATE, "own"));
    OK(put("/data/outbox", OPEN_CREATE, "taken"));
    OK(names_mkdir(data, NEVER, 0755, "/data/lock"));
    OK(names_unlink(data, NEVER, true, "/data/lock"));
    OK(make_directory(on(3), "/lock"));
    OK(write_file(on(3), "/shared/theirs", 0, TEXT("theirs")));
    OK(path_rename(on(3), "/outbox", "/inbox"));
    OK(files_commit_all(on(1), 0));
    CHECK_STRING(take_back(), "");
    check_text("/data/shared/own", NULL);
    check_text("/data/shared/theirs", "theirs");
    check_text("/data/inbox", "taken");
    CHECK_EQUAL(attributes_of("/data/lock").kind, FILE_DIRECTORY);
    CHECK(strstr(undo.log, "may make /data/outbox a second time"));
    CHECK(!strstr(undo.log, "/data/lock"));
}

static void test_a_new_directory_with_files_of_others_keeps_all(void)
{
    begin();
    OK(names_mkdir(data, NEVER, 0755, "/data/draft"));
    OK(put("/data/draft/own", OPEN_CREATE, "own"));
    OK(names_rename(data, NEVER, "/data/draft", "/data/final"));
    OK(write_file(on(3), "/final/theirs", 0, TEXT("theirs")));
    CHECK(strstr(take_back(), "another program has put a file in /data/"));
    check_text("/data/final/own", "own");
}

static void edit_in_place(const char *path, const char *text)
{
    OK(write_file(on(3), "/edited", 0, TEXT(text)));
    OK(path_rename(on(3), "/edited", path));
    pause_for(10 * NS_PER_S);
}

#define TAKEN "another program has renamed, replaced or removed a file that it changed in /data/"

static void test_an_older_file_that_was_replaced_keeps_all(void)
{
    begin();
    OK(put(OLD, OPEN_APPEND, " own"));
    edit_in_place("/old", "OLD own");
    CHECK(strstr(take_back(), TAKEN));
}

static void test_an_older_file_that_was_renamed_keeps_all(void)
{
    begin();
    OK(put(OLD, OPEN_APPEND, " own"));
    OK(path_rename(on(3), "/old", "/old.bak"));
    CHECK_STRING(take_back(), TAKEN);
    check_text("/data/old.bak", "old own");
}

static void test_an_older_file_that_was_taken_from_its_new_name_keeps_all(void)
{
    begin();
    OK(names_rename(data, NEVER, OLD, "/data/done"));
    OK(path_rename(on(3), "/done", "/archived"));
    CHECK_STRING(take_back(), "another program has moved or removed what was /data/old");
    check_text("/data/archived", "old");
}

static void test_a_new_file_that_was_replaced_keeps_all(void)
{
    begin();
    OK(put("/data/rows", OPEN_CREATE, "row"));
    edit_in_place("/rows", "ROW");
    CHECK_STRING(take_back(), "another program has replaced /data/rows");
    begin_journal(options.next++);
    OK(names_rename(data, NEVER, "/data/rows", "/data/done"));
    CHECK_STRING(take_back(), "another program has replaced /data/rows");
}

static void test_a_removal_just_before_the_loss_needs_no_note(void)
{
    begin();
    OK(put("/data/db-journal", OPEN_CREATE, "pages"));
    OK(names_unlink(data, NEVER, false, "/data/db-journal"));
    power_off(1);
    power_on(1);
    server_start(1);
    act_as(OWNER_ADMIN);
    CHECK_STRING(take_back(), "");
    CHECK_STRING(undo.log, "");
}

/* ---- files in use ---- */

static struct opener other;

static void open_other(const char *path, uint32_t flags)
{
    OK(opener_open(on(3), path, flags, 0644, NO_FENCE, &other));
}

static void test_a_file_that_another_program_has_open_stays(void)
{
    begin();
    OK(put("/data/log", OPEN_CREATE, "own"));
    open_other("/log", OPEN_WRITE | OPEN_APPEND);
    CHECK_STRING(take_back(), "another program has /data/log open to write or to lock");
    OK(opener_write(&other, FILE_OFFSET_OWN, TEXT(" theirs"), NO_ORIGIN));
    OK(lock_whole(&other, FILE_LOCK_EXCLUSIVE, LOCK_TRY)); /* no guard is left */
    OK(opener_close(&other));
    check_text("/data/log", "own theirs");
}

static void open_log(void)
{
    open_other("/log", OPEN_WRITE | OPEN_APPEND);
}

static void test_a_file_that_is_opened_during_the_undo_stays(void)
{
    begin();
    OK(put("/data/log", OPEN_CREATE, "own"));
    after_check = open_log;
    CHECK_STRING(take_back(), "another program has opened /data/log during the undo");
    CHECK(strstr(undo.log, "an undo has stopped halfway"));
    check_text("/data/log", "own");
}

static void test_a_file_in_the_checkpoint_of_another_task_stays(void)
{
    begin();
    OK(put("/data/log", OPEN_CREATE, "own"));
    OK(make_directory(on(2), JOURNALS "/2" OPEN_SUFFIX));
    OK(links_hold(on(2), attributes_of("/data/log").inode, attributes_of("/data" JOURNALS "/2" OPEN_SUFFIX).inode));
    OK(make_directory(on(2), "/theirs"));
    OK(links_hold(on(2), attributes_of("/data/log").inode, attributes_of("/data/theirs").inode));
    CHECK_STRING(take_back(), "the checkpoint of another task has /data/log open");
    OK(path_remove(on(2), "/theirs", true));
    CHECK_STRING(take_back(), "");
}

static void test_a_reader_stops_no_undo_but_gets_no_lock(void)
{
    begin();
    OK(put("/data/log", OPEN_CREATE, "own"));
    open_other("/log", OPEN_READ);
    CHECK_STRING(take_back(), "");
    EXPECT_ERROR(lock_whole(&other, FILE_LOCK_EXCLUSIVE, LOCK_TRY), E_STALE_FENCE);
    open_other("/.jobs/undone/1/rank0.1/log", OPEN_READ);
    OK(lock_whole(&other, FILE_LOCK_EXCLUSIVE, LOCK_TRY));
}

static void test_a_locked_file_stays(void)
{
    begin();
    OK(put(OLD, 0, "O"));
    OK(put("/data/lock", OPEN_CREATE, ""));
    open_other("/old", OPEN_READ);
    OK(lock_range(&other, FILE_LOCK_SHARED, 100, 100));
    CHECK_STRING(take_back(), "another program has " OLD " locked");
    OK(opener_close(&other));
    open_other("/lock", OPEN_READ);
    OK(lock_whole(&other, FILE_LOCK_EXCLUSIVE, LOCK_TRY));
    CHECK_STRING(take_back(), "another program has /data/lock locked");
    check_text(OLD, "Old");
    check_text("/data/lock", "");
}

static void close_other_soon(struct fs *unused)
{
    pause_for(2 * NS_PER_S);
    OK(opener_close(&other));
}

/* Its holder may have read what the task has changed under it. */
static void test_a_lock_that_the_task_has_used_must_be_free(void)
{
    OK(put("/data/mutex", OPEN_CREATE, ""));
    begin();
    const handle_t mutex = open_file("/data/mutex", OPEN_READ);
    OK(file_lock(mutex, NEVER, FILE_LOCK_EXCLUSIVE, false, FILE_LOCK_FLOCK, 0, 0));
    OK(put(OLD, 0, "O"));
    os_handle_close(mutex);
    open_other("/mutex", OPEN_READ);
    OK(lock_whole(&other, FILE_LOCK_EXCLUSIVE, LOCK_TRY));
    CHECK_STRING(take_back(), "another program has /data/mutex locked");
    spawn(on(3), close_other_soon);
    CHECK_STRING(take_back(), "");
    check_text(OLD, "old");
}

static void try_to_lock(void)
{
    open_other("/old", OPEN_READ);
    EXPECT_ERROR(lock_range(&other, FILE_LOCK_SHARED, 100, 100), E_AGAIN);
    EXPECT_ERROR(lock_whole(&other, FILE_LOCK_SHARED, LOCK_TRY), E_AGAIN);
}

static void test_nobody_gets_a_lock_during_the_undo(void)
{
    begin();
    OK(put(OLD, 0, "O"));
    after_check = try_to_lock;
    CHECK_STRING(take_back(), "");
    OK(lock_range(&other, FILE_LOCK_SHARED, 100, 100));
    OK(lock_whole(&other, FILE_LOCK_EXCLUSIVE, LOCK_TRY));
}

/* ---- others' writes, and the outside world ---- */

static void test_an_append_of_another_program_stays(void)
{
    begin();
    OK(put("/data/new", OPEN_CREATE, "new"));
    OK(put(OLD, OPEN_APPEND, " own"));
    append_elsewhere();
    CHECK_STRING(take_back(), SHARED);
    check_text(OLD, "old own theirs");
    check_text("/data/new", "new");
}

static void test_an_append_during_the_undo_stays(void)
{
    begin();
    OK(put(OLD, OPEN_APPEND, " own"));
    after_check = append_elsewhere;
    CHECK_STRING(take_back(), "another program has changed its files in /data during the undo");
    check_text(OLD, "old own theirs");
}

static void test_a_write_of_the_same_length_stays(void)
{
    begin();
    OK(put("/data/db", OPEN_CREATE, "row 1"));
    OK(write_file(on(1), "/db", 0, TEXT("row 2")));
    CHECK_STRING(take_back(), "another program has changed /data/db too");
    check_text("/data/db", "row 2");
}

static void test_the_outside_world_keeps_the_files(void)
{
    begin();
    options.has_reached_outside = true;
    CHECK_STRING(take_back(), "");
    begin_journal(options.next++);
    OK(put(OLD, OPEN_APPEND, " own"));
    CHECK(strstr(take_back(), "a client, a key or work elsewhere"));
    check_text(OLD, "old own");
    options.is_always = true;
    CHECK_STRING(take_back(), "");
    check_text(OLD, "old");
}

static void test_undo_never(void)
{
    options.is_never = true;
    begin();
    OK(names_unlink(data, NEVER, false, OLD));
    CHECK_STRING(take_back(), "it has changed /data, and has --undo never");
    check_text("/data" JOURNALS "/1" REMOVED_SUFFIX, NULL);
}

static void test_an_old_copy_of_the_task_changes_nothing(void)
{
    begin();
    OK(put(OLD, OPEN_APPEND, " own"));
    CHECK_STRING(take_back(), "");
    caller_mark = (struct task_mark){.task = TASK, .journal = 1};
    EXPECT_ERROR(put(OLD, OPEN_APPEND, " stale"), E_STALE_FENCE);
    EXPECT_ERROR(put(OLD, OPEN_TRUNCATE, "stale"), E_STALE_FENCE);
    EXPECT_ERROR(names_unlink(data, NEVER, false, OLD), E_STALE_FENCE);
    EXPECT_ERROR(put("/data/new", OPEN_CREATE, "stale"), E_STALE_FENCE);
    check_text(OLD, "old");
    check_text("/data/new", NULL);
}

static void test_a_damaged_journal_changes_nothing(void)
{
    struct opener o;
    begin();
    OK(put(OLD, 0, "O"));
    OK(opener_open(on(2), JOURNALS "/1" CHANGES_SUFFIX, OPEN_WRITE, 0, NO_FENCE, &o));
    OK(opener_write(&o, o.file->inode.fields.bytes - 8, TEXT("x"), NO_ORIGIN));
    OK(opener_close(&o));
    CHECK_STRING(take_back(), "its journal is damaged");
    check_text(OLD, "Old");
}

/* ---- space, and failures ---- */

static void fill(const char *path)
{
    const struct slice filler = pattern(1, 256u << 10);
    while (write_file(on(2), path, OPEN_APPEND, filler) == E_OK) {
    }
}

static void test_removing_makes_space_on_a_full_disk(void)
{
    begin();
    fill("/filler");
    OK(names_unlink(data, NEVER, false, "/data/filler"));
    pause_for(10 * NS_PER_S);
    OK(write_file(on(2), "/more", 0, pattern(2, 4u << 20)));
    OK(put(OLD, OPEN_APPEND, " own"));
    CHECK_STRING(take_back(), "/data was too full to keep what would undo its changes");
    check_text(OLD, "old own");
}

/* Without checkpoints, the task has the space. The input was open at its last one. */
static void test_a_task_that_replaces_its_input_has_the_space(void)
{
    struct fs_store_row sum;
    OK(put(OLD, OPEN_CREATE, "old"));
    const uint64_t bytes = status_of(on(2), &sum).free_bytes * 6 / 10;
    OK(write_file(on(2), "/input", 0, pattern(1, bytes)));
    begin_journal(1);
    OK(make_directory(on(2), JOURNALS "/1" OPEN_SUFFIX));
    OK(links_hold(on(2), attributes_of("/data/input").inode, attributes_of("/data" JOURNALS "/1" OPEN_SUFFIX).inode));
    OK(names_unlink(data, NEVER, false, "/data/input"));
    const handle_t file = open_file("/data/output", OPEN_WRITE | OPEN_CREATE);
    const struct slice block = pattern(2, FILE_WRITE_DATA_MAX);
    for (uint64_t at = 0; at < bytes; at += block.bytes)
        OK(file_write(file, NEVER, at, block.at, (uint32_t)block.bytes, NULL));
    OK(file_sync(file, NEVER));
}

static uint64_t append_share_of_space(uint32_t percent)
{
    struct fs_store_row sum;
    const uint64_t bytes = status_of(on(2), &sum).free_bytes * percent / 100;
    const handle_t file = open_file(OLD, OPEN_WRITE);
    const struct slice block = pattern(2, FILE_WRITE_DATA_MAX);
    for (uint64_t at = 3; at < bytes; at += block.bytes)
        OK(file_write(file, NEVER, at, block.at, (uint32_t)block.bytes, NULL));
    OK(file_sync(file, NEVER));
    os_handle_close(file);
    return attributes_of(OLD).bytes;
}

static void test_a_copy_that_does_not_fit_is_not_begun(void)
{
    begin();
    const uint64_t bytes = append_share_of_space(60);
    CHECK(strstr(take_back(), "/data is too full: the undo needs") && undo.has_given_up);
    CHECK_EQUAL(attributes_of(OLD).bytes, bytes);
    check_text(KEPT, NULL);
}

static void take_most_space(void)
{
    struct fs_store_row sum;
    OK(write_file(on(2), "/filler", 0, pattern(1, status_of(on(2), &sum).free_bytes * 8 / 10)));
}

static void test_a_copy_that_fills_the_disk_is_removed(void)
{
    begin();
    const uint64_t bytes = append_share_of_space(35);
    after_check = take_most_space;
    CHECK_STRING(take_back(), "/data is too full to keep what the undo would take back");
    CHECK(undo.has_given_up && !undo.log[0]);
    CHECK_EQUAL(attributes_of(OLD).bytes, bytes);
    check_text(KEPT "/old.appended", NULL);
}

/* Node 1 writes, so it is warned. */
static void leave_only_the_reserve(void)
{
    const struct slice filler = pattern(1, CHUNK_BYTES);
    while (!on(1)->accounts->is_warned)
        OK(write_file(on(1), "/filler", OPEN_APPEND, filler));
    OK(write_file(on(1), "/filler", OPEN_APPEND, filler));
}

static const char *take_back_a_cut_in_the_reserve(void)
{
    begin();
    leave_only_the_reserve();
    os_handle_close(open_file(OLD, OPEN_WRITE | OPEN_TRUNCATE));
    return take_back();
}

static void test_an_admins_journal_may_take_the_reserve(void)
{
    CHECK_STRING(take_back_a_cut_in_the_reserve(), "");
    check_text(OLD, "old");
}

static void test_other_journals_spare_the_reserve(void)
{
    act_as(OWNER_USER_ROLE);
    CHECK_STRING(take_back_a_cut_in_the_reserve(), "/data was too full to keep what would undo its changes");
    CHECK_EQUAL(attributes_of(OLD).bytes, 0);
}

static void test_copies_spare_the_reserve(void)
{
    act_as(OWNER_ACCOUNT_FIRST);
    begin();
    OK(put(OLD, OPEN_APPEND, " own"));
    after_check = leave_only_the_reserve;
    CHECK_STRING(take_back(), "/data is too full to keep what the undo would take back");
    check_text(OLD, "old own");
}

static void test_an_undo_of_names_finishes_in_the_reserve(void)
{
    act_as(OWNER_ACCOUNT_FIRST);
    begin();
    OK(names_rename(data, NEVER, OLD, "/data/new"));
    leave_only_the_reserve();
    CHECK_STRING(take_back(), "");
    check_text(OLD, "old");
}

static void test_undo_after_a_commit_without_quorum(void)
{
    begin();
    const handle_t file = open_file(OLD, OPEN_WRITE | OPEN_APPEND);
    write_text(file, FILE_OFFSET_OWN, " one");
    OK(file_sync(file, NEVER));
    write_text(file, FILE_OFFSET_OWN, " lost");
    isolate(1, true);
    pause_for(60 * NS_PER_S);
    isolate(1, false);
    pause_for(10 * NS_PER_S);
    CHECK(file_write(file, NEVER, FILE_OFFSET_OWN, " rejected", 9, NULL) != E_OK);
    write_text(file, FILE_OFFSET_OWN, " two");
    OK(file_truncate(file, NEVER, 2));
    os_handle_close(file);
    CHECK_STRING(take_back(), "");
    check_text(OLD, "old");
}

static void test_a_restarted_server_continues_the_journal(void)
{
    begin();
    OK(put(OLD, OPEN_APPEND, " one"));
    OK(put("/data/new", OPEN_CREATE, "new"));
    power_off(1);
    power_on(1);
    server_start(1);
    act_as(OWNER_ADMIN);
    OK(put(OLD, 0, "O"));
    OK(names_unlink(data, NEVER, false, "/data/new"));
    CHECK_STRING(take_back(), "");
    check_text(OLD, "old");
}

static bool is_creating;

static void create_beside(struct fs *fs)
{
    while (is_creating) {
        OK(make_directory(fs, "/busy"));
        OK(path_remove(fs, "/busy", true));
    }
}

static void test_a_busy_directory_costs_no_more_records(void)
{
    begin();
    is_creating = true;
    spawn(on(3), create_beside);
    for (char path[] = "/data/a"; path[6] <= 'z'; path[6]++)
        OK(put(path, OPEN_CREATE, "own"));
    CHECK(attributes_of("/data" JOURNALS "/1" CHANGES_SUFFIX).bytes < 27 * 80);
    CHECK_STRING(take_back(), "");
    check_text("/data/z", NULL);
}

/* ---- release 0.3 ---- */

#define JOURNAL_OF_0_3 JOURNALS "/1" JOURNAL_SUFFIX

/* The file server no longer writes such journals, so the test records each change as that release did. */
static void record_as_0_3(struct journal_record r, const char *text)
{
    alignas(8) char bytes[sizeof r + 32] = {0};
    r.version = JOURNAL_VERSION;
    r.text_bytes = *text ? (uint16_t)((strlen(text) + 8) & ~7u) : 0;
    const size_t count = sizeof r + r.text_bytes;
    memcpy(bytes, &r, sizeof r);
    strcpy(bytes + sizeof r, text);
    r.checksum = crc32c(0, bytes + sizeof r.checksum, count - sizeof r.checksum);
    memcpy(bytes, &r, sizeof r);
    OK(write_file(on(1), JOURNAL_OF_0_3, OPEN_APPEND, (struct slice){bytes, count}));
}

static void record_creation(const char *path)
{
    record_as_0_3((struct journal_record){.kind = JOURNAL_CREATED}, path + strlen("/data"));
}

/* With a `base` of 0, the task has created the file. */
static void record_growth(const char *path, uint64_t base)
{
    struct array contents = {0};
    OK(read_file(on(2), path + strlen("/data"), &contents));
    const struct slice added = slice_from(array_slice(&contents), base);
    record_as_0_3((struct journal_record){.kind = JOURNAL_GROWN,
                                          .inode = attributes_of(path).inode,
                                          .base = base,
                                          .bytes = contents.bytes,
                                          .crc = crc32c(0, added.at, added.bytes),
                                          .is_new = !base},
                  "");
    array_free(&contents);
}

static void begin_as_0_3(void)
{
    options.is_of_0_3 = true;
    OK(put(OLD, OPEN_CREATE, "old"));
    OK(make_directory(on(1), JOURNALS));
    OK(write_file(on(1), JOURNAL_OF_0_3, 0, NO_BYTES));
}

static void append_as_0_3(void)
{
    OK(put(OLD, OPEN_APPEND, " own"));
    record_growth(OLD, strlen("old"));
}

static void create_as_0_3(const char *path, const char *text)
{
    record_creation(path);
    OK(put(path, OPEN_CREATE, text));
    record_growth(path, 0);
}

static void mkdir_as_0_3(const char *path)
{
    record_creation(path);
    OK(names_mkdir(data, NEVER, 0755, path));
}

static void test_appends_and_new_files_of_0_3(void)
{
    begin_as_0_3();
    append_as_0_3();
    mkdir_as_0_3("/data/out");
    create_as_0_3("/data/out/draft", "new");
    record_creation("/data/out/new");
    OK(names_rename(data, NEVER, "/data/out/draft", "/data/out/new"));
    CHECK_STRING(take_back(), "");
    check_text(OLD, "old");
    check_text("/data/out", NULL);
    check_text(KEPT "/old.appended", " own");
    check_text(KEPT "/out/new", "new");

    caller_mark = (struct task_mark){.task = TASK, .journal = NEXT}; /* it continues with a journal of today */
    OK(put(OLD, 0, "O"));
    options.next += NEXT;
    CHECK_STRING(take_back(), "");
    check_text(OLD, "old");
}

static void test_a_task_cannot_write_under_a_journal_of_0_3(void)
{
    begin_as_0_3();
    caller_mark = (struct task_mark){.task = TASK, .journal = 1};
    EXPECT_ERROR(names_mkdir(data, NEVER, 0755, "/data/out"), E_STALE_FENCE);
}

static void test_a_path_of_0_3_proves_nothing(void)
{
    begin_as_0_3();
    mkdir_as_0_3("/data/lock");
    OK(path_remove(on(3), "/lock", true));
    OK(make_directory(on(3), "/lock"));
    CHECK_STRING(take_back(), "its journal is of release 0.3, and cannot tell who has made /data/lock");
}

static void test_a_copied_journal_of_0_3_is_not_used(void)
{
    begin_as_0_3();
    append_as_0_3();
    OK(names_change(data, NEVER, CHANGE_MODIFIED, 0, 0, 0, 0, NS_PER_S, "/data" JOURNAL_OF_0_3));
    CHECK_STRING(take_back(), "it was still running when /data was backed up");
}

static void test_a_directory_of_0_3_with_files_of_others_keeps_all(void)
{
    begin_as_0_3();
    mkdir_as_0_3("/data/draft");
    create_as_0_3("/data/draft/own", "own");
    OK(write_file(on(3), "/draft/theirs", 0, TEXT("theirs")));
    CHECK(strstr(take_back(), "another program has put a file in /data/"));
    check_text("/data/draft/own", "own");
}

static void test_a_replaced_file_of_0_3_keeps_all(void)
{
    begin_as_0_3();
    append_as_0_3();
    edit_in_place("/old", "OLD own");
    CHECK(strstr(take_back(), "another program has changed a file"));
}

static void test_an_open_file_of_0_3_stays(void)
{
    begin_as_0_3();
    create_as_0_3("/data/log", "own");
    open_other("/log", OPEN_WRITE | OPEN_APPEND);
    CHECK_STRING(take_back(), "another program has /data/log open to write or to lock");
    check_text("/data/log", "own");
}

static void test_a_copy_of_0_3_that_does_not_fit_is_not_begun(void)
{
    begin_as_0_3();
    const uint64_t bytes = append_share_of_space(60);
    record_growth(OLD, strlen("old"));
    CHECK(strstr(take_back(), "/data is too full: the undo needs") && undo.has_given_up);
    CHECK_EQUAL(attributes_of(OLD).bytes, bytes);
    check_text(KEPT, NULL);
}

int main(void)
{
    TEST(test_a_watched_task_loses_files_without_records_but_not_its_output);
    TEST(test_a_watched_task_stops_recording_a_shared_file);
    TEST(test_what_is_taken_back_is_kept);
    TEST(test_a_new_unnamed_file_is_not_copied);
    TEST(test_unnamed_files_lose_their_new_names);
    TEST(test_only_the_owner_reads_what_is_kept);
    TEST(test_stores_are_taken_back);
    TEST(test_shared_stores_are_not_taken_back);
    TEST(test_a_huge_hole_is_not_copied);
    TEST(test_a_huge_hole_is_not_read);
    TEST(test_before_the_first_checkpoint);
    TEST(test_files_of_others_stay);
    TEST(test_a_new_directory_with_files_of_others_keeps_all);
    TEST(test_an_older_file_that_was_replaced_keeps_all);
    TEST(test_an_older_file_that_was_renamed_keeps_all);
    TEST(test_an_older_file_that_was_taken_from_its_new_name_keeps_all);
    TEST(test_a_new_file_that_was_replaced_keeps_all);
    TEST(test_a_removal_just_before_the_loss_needs_no_note);
    TEST(test_a_file_that_another_program_has_open_stays);
    TEST(test_a_file_that_is_opened_during_the_undo_stays);
    TEST(test_a_file_in_the_checkpoint_of_another_task_stays);
    TEST(test_a_reader_stops_no_undo_but_gets_no_lock);
    TEST(test_a_locked_file_stays);
    TEST(test_a_lock_that_the_task_has_used_must_be_free);
    TEST(test_nobody_gets_a_lock_during_the_undo);
    TEST(test_an_append_of_another_program_stays);
    TEST(test_an_append_during_the_undo_stays);
    TEST(test_a_write_of_the_same_length_stays);
    TEST(test_the_outside_world_keeps_the_files);
    TEST(test_undo_never);
    TEST(test_an_old_copy_of_the_task_changes_nothing);
    TEST(test_a_damaged_journal_changes_nothing);
    TEST(test_removing_makes_space_on_a_full_disk);
    TEST(test_a_task_that_replaces_its_input_has_the_space);
    TEST(test_a_copy_that_does_not_fit_is_not_begun);
    TEST(test_a_copy_that_fills_the_disk_is_removed);
    TEST(test_an_admins_journal_may_take_the_reserve);
    TEST(test_other_journals_spare_the_reserve);
    TEST(test_copies_spare_the_reserve);
    TEST(test_an_undo_of_names_finishes_in_the_reserve);
    TEST(test_undo_after_a_commit_without_quorum);
    TEST(test_a_restarted_server_continues_the_journal);
    TEST(test_a_busy_directory_costs_no_more_records);
    TEST(test_appends_and_new_files_of_0_3);
    TEST(test_a_task_cannot_write_under_a_journal_of_0_3);
    TEST(test_a_path_of_0_3_proves_nothing);
    TEST(test_a_copied_journal_of_0_3_is_not_used);
    TEST(test_a_directory_of_0_3_with_files_of_others_keeps_all);
    TEST(test_a_replaced_file_of_0_3_keeps_all);
    TEST(test_an_open_file_of_0_3_stays);
    TEST(test_a_copy_of_0_3_that_does_not_fit_is_not_begun);
    return any_failed;
}
