/* The journal that the members of a job share. job_model.c tries random operations. */
#include "machine.h"

#include "files/accounts/usage.h"
#include "files/joint/joint.h"
#include "sim.h"

#include <os/syscall.h>

#define JOURNALS   CHECKPOINTS_DIRECTORY "/100000"
#define MEMBERS    3u
#define PART_BYTES 5000u
#define SYNCS      20u

static const struct writer member = {TASK, 1 | JOURNAL_OF_JOB, 0};
static uint32_t running;

static const char *run_mover(void (*what)(void), uint32_t rank, uint64_t next)
{
    mover_start(what, (struct undo_options){1, next, .members = MEMBERS, .rank = rank});
    return mover_await();
}

/* The node with the handlers has member 2. */
static void begin(void)
{
    CHECK_STRING(run_mover(mover_creates, 0, 1), "");
    caller_mark = (struct task_mark){TASK + 2, member.journal, 0};
}

static const char *take_back(uint32_t rank)
{
    return run_mover(mover_undoes, rank, 2ull << 32);
}

static struct inode inode_at(const char *path)
{
    struct inode inode;
    OK(path_lookup(on(2), path, &inode));
    return inode;
}

static void test_only_member_0_creates_and_undoes(void)
{
    CHECK_STRING(run_mover(mover_creates, 1, 1), "");
    check_text("/data" JOURNALS "/1" CHANGES_SUFFIX, NULL);
    OK(put("/data/old", OPEN_CREATE, "old"));
    begin();
    OK(put("/data/old", 0, "new"));
    CHECK_STRING(take_back(1), "");
    CHECK_STRING(run_mover(mover_begins, 1, 2ull << 32), "");
    check_text("/data/old", "new");
    CHECK_STRING(take_back(0), "");
    check_text("/data/old", "old");
}

static void write_own_part(struct fs *fs)
{
    struct opener o;
    OK((opener_open)(fs, &(struct caller){.writer = member}, "/output", OPEN_WRITE, 0, NO_FENCE, &o));
    for (uint64_t i = 0; i < SYNCS; i++) {
        const uint64_t offset = (i * MEMBERS + machine_of(fs->node) - 1) * PART_BYTES;
        OK(opener_write(&o, offset, pattern(2, PART_BYTES), (struct origin){.writer = member}));
        OK(opener_sync(&o));
    }
    OK(opener_close(&o));
    running--;
}

static void test_members_share_commits(void)
{
    const struct slice before = pattern(1, SYNCS / 2 * MEMBERS * PART_BYTES);
    OK(write_file(on(1), "/output", 0, before));
    const uint64_t version = inode_at("/output").value->history.version;
    begin();
    for (running = 0; running < MEMBERS;)
        spawn(on(++running), write_own_part);
    while (running)
        pause_for(NS_PER_MS);
    const struct inode after = inode_at("/output");
    CHECK_EQUAL(after.fields.bytes, SYNCS * MEMBERS * PART_BYTES);
    CHECK_EQUAL(after.receipts.bytes, MEMBERS * sizeof(struct receipt));
    CHECK(after.value->history.version - version < SYNCS * MEMBERS);
    CHECK_STRING(take_back(0), "");
    expect_file(on(2), "/output", before);
}

/* Member 2's server has not seen the removal. Without checkpoints, the job has the space. */
static void replace_input(void)
{
    struct fs_store_row sum;
    const uint64_t bytes = status_of(on(2), &sum).free_bytes * 55 / 100;
    OK(write_file(on(2), "/input", 0, pattern(1, bytes)));
    begin();
    OK((path_remove)(on(3), &(struct caller){.writer = member}, "/input", false));
    const handle_t file = open_file("/data/output", OPEN_WRITE | OPEN_CREATE);
    const struct slice block = pattern(2, FILE_WRITE_DATA_MAX);
    for (uint64_t at = 0; at < bytes; at += block.bytes)
        OK(file_write(file, NEVER, at, block.at, (uint32_t)block.bytes, NULL));
    OK(file_sync(file, NEVER));
}

static void test_a_member_gets_the_space_that_another_keeps(void)
{
    replace_input();
    CHECK_STRING(take_back(0), "/data was too full to keep what would undo its changes");
}

static void test_a_small_journal_outlasts_a_crowded_disk(void)
{
    struct fs_store_row sum;
    OK(put("/data/old", OPEN_CREATE, "old"));
    OK(write_file(on(2), "/filler", 0, pattern(1, status_of(on(2), &sum).free_bytes * 85 / 100)));
    begin();
    OK(put("/data/old", 0, "new"));
    CHECK_STRING(take_back(0), "");
    check_text("/data/old", "old");
}

static void test_a_call_whose_caller_has_gone_changes_nothing(void)
{
    begin();
    before_serving = marked_caller_end;
    EXPECT_ERROR(names_mkdir(data, NEVER, 0755, "/data/new"), E_UNKNOWN);
    check_text("/data/new", NULL);
}

int main(void)
{
    TEST(test_only_member_0_creates_and_undoes);
    TEST(test_members_share_commits);
    TEST(test_a_member_gets_the_space_that_another_keeps);
    TEST(test_a_small_journal_outlasts_a_crowded_disk);
    TEST(test_a_call_whose_caller_has_gone_changes_nothing);
    return any_failed;
}
