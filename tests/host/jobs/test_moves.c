/* Saving and restoring tasks. Unless a task is lost, the log has each byte of the task's output once. */
#include "machine.h"

#include <jobs/manifest.h>

#define BYTES        100000u
#define MOVABLE      "command = task 100000 500 0\nmovable = yes"
#define CHECKPOINTED "command = task 100000 500 0\ncheckpoint = 2s"
#define NEVER_SAVED  "command = task 100000 500 0\ncheckpoint = 1h"

static struct move_row move_of(uint64_t job)
{
    struct move_row row = {0};
    const handle_t scheduler = connect_as(ADMIN_CLASSES);
    CHECK_EQUAL(moves_rows(scheduler, DEADLINE_NEVER, job, 0, NULL, &row, sizeof row, NULL), E_OK);
    os_handle_close(scheduler);
    return row;
}

static void set_suspended(uint64_t job, bool suspended)
{
    char refusal[JOB_TEXT_MAX + 1];
    CHECK_EQUAL(moves_suspend(connect_as(ADMIN_CLASSES), DEADLINE_NEVER, job, suspended, false, refusal), E_OK);
    CHECK_STRING(refusal, "");
}

static uint64_t start(const char *job_file)
{
    const uint64_t job = submit(job_file);
    AWAIT(processes.written > BYTES / 10);
    return job;
}

static void suspend(uint64_t job)
{
    set_suspended(job, true);
    AWAIT(move_of(job).state == TASK_WAITING);
    CHECK(move_of(job).exact && !processes.running);
}

static void damage(uint64_t job, uint64_t checkpoint)
{
    char path[STORE_PATH_MAX];
    checkpoint_path(checkpoint_task(job, 0), checkpoint, IMAGE_SUFFIX, path);
    write_file(path, "damaged", 7);
}

static void check_finishes(uint64_t job)
{
    finish(job, JOB_SUCCEEDED);
    check_log(job, 0, BYTES);
    AWAIT(count_entries(CHECKPOINT_ROOT) == 0);
    CHECK_EQUAL(count_entries(TMP_MOUNT "/.jobs"), 0);
}

/* The log's first record precedes the commit that ends the resumption, which takes a millisecond. */
static void read_log_until_it_runs(uint64_t job)
{
    for (uint32_t ms = 0; first_task(job).state != TASK_RUNNING; sleep_ms(1)) {
        const char *text;
        CHECK(ms++ < 60000);
        CHECK_EQUAL(read_log(job, 0, false, &text), E_OK);
        CHECK_EQUAL(text[0], task_byte(0, 0));
    }
}

static void test_suspend_and_resume(void)
{
    const uint64_t job = start(MOVABLE);
    for (uint32_t moves = 1; moves <= 3; moves++) {
        suspend(job);
        sleep_ms(40000); /* a sweep keeps its checkpoint */
        set_suspended(job, false);
        read_log_until_it_runs(job);
        AWAIT(move_of(job).moves == moves);
        sleep_ms(1200);
    }
    check_finishes(job);
    CHECK_EQUAL(processes.written, BYTES);
}

static void test_a_task_that_cannot_be_saved_runs_on(void)
{
    const uint64_t job = start(MOVABLE);
    processes.failing_saves = UINT32_MAX;
    set_suspended(job, true);
    AWAIT(move_of(job).refused);
    CHECK_STRING(move_of(job).reason, "the mover's reason");
    check_finishes(job);
    CHECK_EQUAL(processes.tasks_started, 1);
}

static void test_checkpoints_on_a_full_disk(void)
{
    const uint64_t job = start(CHECKPOINTED);
    AWAIT(move_of(job).checkpoints);
    faults.space = 0;
    AWAIT(move_of(job).reason[0]);
    const uint64_t written = processes.written, checkpoint = move_of(job).checkpoint;
    AWAIT(processes.written > written + BYTES / 10);
    CHECK_EQUAL(move_of(job).checkpoint, checkpoint);
    faults.space = UINT64_MAX;
    AWAIT(move_of(job).checkpoint > checkpoint);
    check_finishes(job);
}

static void test_restore_waits_for_data(void)
{
    const uint64_t job = start(MOVABLE);
    suspend(job);
    faults.read_error = EIO;
    set_suspended(job, false);
    AWAIT(first_task(job).cause == TASK_NOT_RESTORED);
    faults.read_error = 0;
    faults.space = 0; /* now it is restored, but its log cannot be continued */
    AWAIT(strstr(move_of(job).reason, "cannot store its log in " STORE_MOUNT ": No space"));
    faults.space = UINT64_MAX;
    check_finishes(job);
    CHECK_EQUAL(processes.written, BYTES);
}

static void test_power_cut(void)
{
    const uint64_t job = start(CHECKPOINTED);
    AWAIT(move_of(job).checkpoints == 4);
    sleep_ms(1500);
}

static void it_continues_from_the_checkpoint(void)
{
    check_finishes(1);
    CHECK(processes.fences > 0 && processes.written < BYTES * 9 / 10);
}

/* The restarts come shortly before a checkpoint is due. */
static void test_a_restart_of_a_server_is_a_loss(void)
{
    const uint64_t job = start(CHECKPOINTED);
    for (uint32_t losses = 0; losses < 3; losses++) {
        const uint32_t saved = move_of(job).checkpoints;
        AWAIT(move_of(job).checkpoints > saved);
        sleep_ms(1850 + 50 * losses);
        const uint64_t good = move_of(job).checkpoint;
        servers_restart();
        AWAIT(move_of(job).moves > losses);
        CHECK_EQUAL(move_of(job).checkpoint, good);
    }
    check_finishes(job);
    CHECK(has_logged("server has restarted") && processes.tasks_started == 4);
}

static void test_an_end_after_a_restart_is_not_believed(void)
{
    const uint64_t job = submit("command = task 1 60 0\ncheckpoint = 1h");
    while (!processes.written)
        sleep_ms(1);
    servers_restart();
    finish(job, JOB_SUCCEEDED);
    CHECK_EQUAL(processes.tasks_started, 2);
}

static void test_damaged_checkpoints(void)
{
    const uint64_t job = start(CHECKPOINTED "\nrestart = on-failure");
    AWAIT(move_of(job).checkpoints);
    suspend(job);
    damage(job, move_of(job).checkpoint);
    set_suspended(job, false);
    AWAIT(has_logged("continues from its previous checkpoint"));
    sleep_ms(3000);
    suspend(job);
    damage(job, move_of(job).checkpoint);
    damage(job, move_of(job).previous);
    set_suspended(job, false);
    check_finishes(job);
    CHECK(has_note(job, "starts from the beginning") && first_task(job).attempt == 2);
}

static void test_shut_down(void)
{
    uint32_t remaining;
    start(MOVABLE);
    AWAIT(!jobs_shut_down(jobs_endpoint(), DEADLINE_NEVER, authority_of(CLUSTER_MAY_ALL), &remaining, NULL) &&
          !remaining);
    CHECK(move_of(1).exact);
}

static void it_continues_where_it_was(void)
{
    check_finishes(1);
    CHECK(processes.fences == 0 && processes.written < BYTES * 9 / 10);
}

static void test_the_only_checkpoint_is_damaged(void)
{
    const uint64_t job = start(MOVABLE);
    suspend(job);
    damage(job, move_of(job).checkpoint);
    set_suspended(job, false);
    finish(job, JOB_FAILED);
    CHECK(first_task(job).cause == TASK_UNRESTORABLE && has_note(job, "cannot continue from its checkpoint"));
}

/* ---- losses. Each test ends with a power cut ---- */

static uint64_t start_recorded(const char *job_file)
{
    return start(job_file);
}

static void reach(enum reach_kind kind)
{
    hold_task((struct task_reach){processes.journal, 1u << kind});
}

static void test_a_key_changes_after_the_checkpoint(void)
{
    const uint64_t job = start_recorded(CHECKPOINTED);
    AWAIT(move_of(job).checkpoints == 2);
    reach(REACH_STATE);
}

static void test_a_key_changes_before_the_checkpoint(void)
{
    test_a_key_changes_after_the_checkpoint();
    AWAIT(move_of(1).checkpoints == 3);
}

static void test_a_key_changes_before_any_checkpoint(void)
{
    start_recorded(NEVER_SAVED);
    reach(REACH_STATE);
}

static void its_changes_stay_and_it_fails(void)
{
    processes.has_changes = true;
    CHECK_STRING(finish(1, JOB_FAILED).reason, "rank 0 cannot continue: the mover's reason");
    CHECK(first_task(1).code == LOSS_INEXACT && first_task(1).attempt == 1 && !processes.written);
    CHECK(has_note(1, "the mover's reason") && has_note(1, "it has changed a key"));
}

static void it_repeats_that_with_a_note(void)
{
    check_finishes(1);
    CHECK(has_note(1, "changed a key or other state of the cluster, so that may happen twice"));
}

static void its_changes_are_taken_back(void)
{
    processes.has_changes = true;
    check_finishes(1);
    CHECK(!has_note(1, "job:"));
}

static void test_a_loss_before_any_checkpoint(void)
{
    start_recorded(NEVER_SAVED);
}

static void it_starts_again_once_the_undo_works(void)
{
    processes.has_changes = true;
    processes.failing_begins = 10;
    finish(1, JOB_SUCCEEDED);
    CHECK(strstr(processes.environment, "SHOAL_ATTEMPT=2\n") && first_task(1).attempt == 2);
    CHECK(has_note(1, "lost before its first checkpoint") && !processes.failing_begins);
}

static void test_the_first_journal_cannot_be_begun(void)
{
    processes.failing_begins = 1;
    start_recorded(NEVER_SAVED);
    CHECK(!processes.journal);
}

static void it_is_lost_like_any_other(void)
{
    finish(1, JOB_FAILED);
    CHECK(first_task(1).code == LOSS_UNJOURNALED && has_note(1, "were not recorded") && !processes.written);
}

/* ---- a job with one member ---- */

#define LONG_CHECKPOINTED "command = task 100000 3000 0\ncheckpoint = 2s" /* it outlasts a dozen cuts */

static uint64_t start_member(const char *job_file)
{
    char text[128];
    snprintf(text, sizeof text, "%s\nnodes = 1", job_file);
    return start(text);
}

/* Only a failure between the commit of a journal and the switch to it loses the member. */
static void test_a_members_mover_fails_at_each_barrier_of_a_cut(void)
{
    const uint64_t job = start_member(LONG_CHECKPOINTED);
    for (enum barrier barrier = BARRIER_COPIED; barrier <= BARRIER_SAVED; barrier++) {
        const uint32_t saved = move_of(job).checkpoints;
        AWAIT(move_of(job).checkpoints > saved);
        processes.fatal_barrier = barrier;
        AWAIT(!processes.fatal_barrier);
        const uint32_t failed_at = move_of(job).checkpoints;
        AWAIT(move_of(job).checkpoints > failed_at);
        CHECK_EQUAL(move_of(job).moves, barrier >= BARRIER_CAPTURED ? 1 : 0);
    }
    check_finishes(job);
    CHECK(has_logged("before the switch to the job's next journal"));
}

static void test_a_member_has_left_although_its_mover_fails_after_the_commit(void)
{
    const uint64_t job = start_member(MOVABLE);
    processes.fatal_barrier = BARRIER_SAVED;
    suspend(job);
    CHECK_EQUAL(move_of(job).checkpoints, 1);
    for (enum barrier barrier = BARRIER_CHECKED; barrier <= BARRIER_UNDONE; barrier++) {
        const uint32_t moves = move_of(job).moves;
        processes.fatal_barrier = barrier;
        set_suspended(job, false);
        AWAIT(move_of(job).moves > moves);
        CHECK(!processes.fatal_barrier);
        suspend(job);
    }
    set_suspended(job, false);
    check_finishes(job);
    CHECK_EQUAL(processes.written, BYTES);
}

static void test_a_damaged_manifest(void)
{
    char path[STORE_PATH_MAX];
    const uint64_t job = start_member(LONG_CHECKPOINTED);
    AWAIT(move_of(job).checkpoints);
    suspend(job);
    const struct move_row saved = move_of(job);
    checkpoint_path(checkpoint_task(job, 0), saved.checkpoint, MANIFEST_SUFFIX, path);
    write_file(path, "damaged", 7);
    set_suspended(job, false);
    AWAIT(move_of(job).moves);
    CHECK_EQUAL(move_of(job).checkpoint, saved.previous);
    check_finishes(job);
}

static void test_a_full_quota_is_named_and_costs_no_output(void)
{
    const uint64_t job = submit_as(ACCOUNT(1), MOVABLE "\nnodes = 1", NULL);
    AWAIT(processes.written > BYTES / 10);
    suspend(job);
    faults.is_quota = true;
    faults.space = 0;
    set_suspended(job, false);
    AWAIT(strstr(summary(job).row.reason, "where its owner's quota is full"));
    AWAIT(strstr(summary(job).row.reason,
                 "is not restored: cannot store its log in " STORE_MOUNT ": its owner's quota is full"));
    AWAIT(first_task(job).state == TASK_WAITING);
    faults.space = UINT64_MAX;
    check_finishes(job);
    CHECK_EQUAL(summary(job).row.logs_lost, 0);
}

static void test_a_member_loses_power(void)
{
    const uint64_t job = start_member(LONG_CHECKPOINTED);
    AWAIT(move_of(job).checkpoints == 4);
    sleep_ms(1500);
}

static void test_a_member_shuts_down(void)
{
    uint32_t remaining;
    start_member(MOVABLE);
    AWAIT(!jobs_shut_down(jobs_endpoint(), DEADLINE_NEVER, authority_of(CLUSTER_MAY_ALL), &remaining, NULL) &&
          !remaining);
    CHECK(move_of(1).exact);
}

int main(void)
{
    TEST(test_suspend_and_resume);
    TEST(test_a_task_that_cannot_be_saved_runs_on);
    TEST(test_checkpoints_on_a_full_disk);
    TEST(test_restore_waits_for_data);
    TEST(test_power_cut);
    REBOOT(it_continues_from_the_checkpoint);
    TEST(test_a_restart_of_a_server_is_a_loss);
    TEST(test_an_end_after_a_restart_is_not_believed);
    TEST(test_damaged_checkpoints);
    TEST(test_shut_down);
    REBOOT(it_continues_where_it_was);
    TEST(test_the_only_checkpoint_is_damaged);
    TEST(test_a_key_changes_after_the_checkpoint);
    REBOOT(its_changes_stay_and_it_fails);
    TEST(test_a_key_changes_after_the_checkpoint);
    REBOOT(it_repeats_that_with_a_note);
    TEST(test_a_key_changes_before_the_checkpoint);
    REBOOT(its_changes_are_taken_back);
    TEST(test_a_key_changes_before_any_checkpoint);
    REBOOT(its_changes_stay_and_it_fails);
    TEST(test_a_loss_before_any_checkpoint);
    REBOOT(it_starts_again_once_the_undo_works);
    TEST(test_the_first_journal_cannot_be_begun);
    REBOOT(it_is_lost_like_any_other);
    TEST(test_a_members_mover_fails_at_each_barrier_of_a_cut);
    TEST(test_a_member_has_left_although_its_mover_fails_after_the_commit);
    TEST(test_a_damaged_manifest);
    TEST(test_a_full_quota_is_named_and_costs_no_output);
    TEST(test_a_member_loses_power);
    REBOOT(it_continues_from_the_checkpoint);
    TEST(test_a_member_shuts_down);
    REBOOT(it_continues_where_it_was);
    return any_failed;
}
