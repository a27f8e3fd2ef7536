/* The history's files, in a temporary directory of the host. */
#include <abi/roles.h>
#include <errno.h>
#include <jobs/history.h>
#include <sys/stat.h>
#include <test/check.h>
#include <unistd.h>

#define JOBS_0 STORE_ROOT "/history/jobs/0"

static _Alignas(8) uint8_t bytes[1 << 20];
static struct history_batch batch = {.bytes = bytes, .capacity = sizeof bytes};

static struct job_summary summary_of(uint64_t id)
{
    return (struct job_summary){.row = {.id = id, .count = 1}, .token = id * 7, .classes = id % 2 ? CLASS_ADMIN : 0};
}

static void add(struct job_summary job, uint32_t attempts)
{
    for (uint32_t rank = 0; rank < attempts; rank++)
        CHECK(history_add_attempt(&batch, job.row.id, job.token, attempts > 64, &(struct task_attempt){.rank = rank}));
    CHECK(history_add_job(&batch, &job, &job.row.id, 3));
}

static void reset(void)
{
    CHECK(store_remove_tree(STORE_MOUNT) == 0 && mkdir(STORE_MOUNT, 0755) == 0);
}

struct tally {
    uint64_t count, last;
};

static void count_job(const struct job_summary *job, void *context)
{
    struct tally *tally = context;
    CHECK(job->row.id >= tally->last);
    tally->last = job->row.id;
    tally->count++;
}

static void count_attempt(const struct task_attempt *attempt, void *context)
{
    CHECK_EQUAL(attempt->rank, ((struct tally *)context)->count++);
}

static uint64_t jobs(int expected_error)
{
    struct tally tally = {0};
    CHECK_EQUAL(history_search(&(struct history_query){0}, count_job, &tally), expected_error);
    return tally.count;
}

static uint64_t attempts(uint64_t id)
{
    struct tally tally = {0};
    const struct job_summary job = summary_of(id);
    CHECK_EQUAL(history_attempts(&job, count_attempt, &tally), 0);
    return tally.count;
}

static void test_jobs_are_listed_once_and_in_order(void)
{
    struct job_summary job = summary_of(5), restored = summary_of(6);
    uint8_t *spec;
    uint32_t spec_bytes;
    reset();
    CHECK(jobs(0) == 0 && history_find(5, &job) == ENOENT);
    for (uint64_t id = 1000; id; id--)
        add(summary_of(id), id == 300 ? 2000 : 2);
    job.row.failed = 1;
    restored.token = 1; /* the same id, after the tables were restored */
    add(job, 0);
    add(restored, 0);
    CHECK(history_write(&batch) == 0 && !batch.used && jobs(0) == 1001);
    CHECK(history_find(6, &job) == 0 && job.token == 1 && history_find(5, &job) == 0 && job.row.failed == 1);
    CHECK(history_spec(&job, &spec, &spec_bytes) == 0 && spec_bytes == 3 && spec[0] == 5);
    free(spec);
    CHECK(attempts(300) == 2000 && attempts(301) == 2);
}

static void test_removal_spares_the_neighbours(void)
{
    const struct job_summary removed[] = {summary_of(2), summary_of(3)}, last = summary_of(1);
    uint8_t *spec;
    uint32_t spec_bytes;
    reset();
    for (uint64_t id = 1; id <= 4; id++)
        add(summary_of(id), id == 3 ? 100 : 1);
    history_forget(&batch, 4);
    CHECK(history_write(&batch) == 0 && history_remove(removed, 2) == 0 && history_remove(removed, 2) == 0);
    CHECK(jobs(0) == 1 && attempts(1) == 1 && !attempts(2) && !attempts(3) && !attempts(4));
    CHECK(history_spec(&removed[1], &spec, &spec_bytes) == ENOENT && history_spec(&last, &spec, &spec_bytes) == 0);
    free(spec);
    CHECK(history_remove(&last, 1) == 0 && access(JOBS_0, F_OK) != 0);
}

static void add_input(uint64_t prefix, void *sum)
{
    *(uint64_t *)sum += prefix;
}

static void test_inputs_are_kept_until_their_job_is_removed(void)
{
    const struct job_summary first = summary_of(1), second = summary_of(HISTORY_GROUP + 1);
    uint64_t both = 0, one = 0;
    reset();
    CHECK(history_add_inputs(&batch, &first, (uint64_t[]){1, 2}, 2) &&
          history_add_inputs(&batch, &second, &(uint64_t){4}, 1));
    CHECK(history_write(&batch) == 0 && history_inputs(&(struct history_position){0}, add_input, &both) == 0 &&
          both == 7);
    CHECK(history_remove_inputs(&(struct history_name){first.row.id, first.token}, 1) == 0 &&
          history_inputs(&(struct history_position){0}, add_input, &one) == 0 && one == 4);
}

static void note_rank(const struct task_attempt *attempt, void *context)
{
    struct tally *tally = context;
    if (tally->count++ == 1)
        tally->last = attempt->rank;
}

static void test_a_service_keeps_its_newest_attempts_and_its_failures(void)
{
    static const struct {
        uint64_t before_ms, most, left, second;
    } steps[] = {{0, 1000, 1000, 1}, {100, 950, 1000, 1}, {300, 1000, 701, 300}, {0, 100, 101, 900}};
    const struct job_summary job = summary_of(1);
    reset();
    CHECK_EQUAL(history_trim_attempts(1, job.token, 0, 0), 0);
    for (uint32_t n = 0; n < 1000; n++) {
        struct task_attempt attempt = {
            .usage.ended_ms = n, .rank = n, .outcome = n ? ATTEMPT_REPEATED : ATTEMPT_FAILED};
        CHECK(history_add_attempt(&batch, 1, job.token, true, &attempt));
    }
    CHECK_EQUAL(history_write(&batch), 0);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        struct tally tally = {0};
        CHECK_EQUAL(history_trim_attempts(1, job.token, steps[i].before_ms, steps[i].most), 0);
        CHECK(history_attempts(&job, note_rank, &tally) == 0 && tally.count == steps[i].left);
        CHECK_EQUAL(tally.last, steps[i].second);
    }
}

static void test_damage_costs_one_record_and_is_reported(void)
{
    for (long at = 64; at < 120; at++) { /* within the second record */
        reset();
        for (uint64_t id = 1; id <= 3; id++)
            add(summary_of(id), 0);
        CHECK_EQUAL(history_write(&batch), 0);
        FILE *file = fopen(JOBS_0, "r+");
        CHECK(file && fseek(file, at, SEEK_SET) == 0 && fputc(0xa5, file) == 0xa5 && fclose(file) == 0);
        CHECK_EQUAL(jobs(EBADMSG), 2);
    }
}

static void test_a_failed_write_is_continued(void)
{
    reset();
    add(summary_of(1), 3);
    CHECK(mkdir(STORE_ROOT, 0755) == 0 && mkdir(STORE_ROOT "/history", 0755) == 0 &&
          symlink("specs", STORE_ROOT "/history/specs") == 0);
    CHECK(history_write(&batch) == ELOOP && jobs(0) == 0);
    CHECK(unlink(STORE_ROOT "/history/specs") == 0 && history_write(&batch) == 0 && jobs(0) == 1 && attempts(1) == 3);
}

int main(void)
{
    char directory[] = "/tmp/shoal-history-XXXXXX";
    CHECK(mkdtemp(directory) && chdir(directory) == 0);
    RUN(test_jobs_are_listed_once_and_in_order);
    RUN(test_removal_spares_the_neighbours);
    RUN(test_inputs_are_kept_until_their_job_is_removed);
    RUN(test_a_service_keeps_its_newest_attempts_and_its_failures);
    RUN(test_damage_costs_one_record_and_is_reported);
    RUN(test_a_failed_write_is_continued);
    return store_remove_tree(directory);
}
