/* Usage samples: their size, and what storing them costs a job. */
#include "machine.h"

#include <jobs/ending.h>
#include <jobs/usage_series.h>
#include <sys/stat.h>

static struct usage_series series = {.magic = SERIES_MAGIC, .interval_ms = SERIES_FIRST_MS};

static void test_a_month_keeps_its_mean_and_a_brief_peak(void)
{
    const uint64_t month_ms = 31 * 86400000ull, usual = 1ull << 30, peak = 512ull << 30;
    uint32_t peaks = 0;
    for (uint64_t ms = 1003; ms < month_ms; ms += 1003)
        series_add(&series, ms, ms * 128000, usual, ms > month_ms / 3 ? peak : usual);
    CHECK(series_is_valid(&series) && series_count(&series) > SERIES_POINTS / 2);
    for (uint32_t i = 0; i < series_count(&series); i++) {
        CHECK_EQUAL(series.points[i].millicores, 128000);
        if (series.points[i].pages == peak / SERIES_PAGE)
            peaks++;
    }
    CHECK_EQUAL(peaks, 1);
}

static void test_the_file_of_an_array_is_bounded(void)
{
    char path[STORE_PATH_MAX];
    struct stat status;
    for (series.rank = 0; series.rank < JOB_TASKS_MAX; series.rank += 999)
        CHECK_EQUAL(series_store(1, 1, &series), 0);
    store_usage_path(1, 1, path);
    CHECK(stat(path, &status) == 0 && status.st_size <= 512 << 10);
    CHECK(series_load(1, 1, 0, &series) == 0 && series_load(1, 1, 999999, &series) == 0);
    CHECK_EQUAL(series_load(1, 1, 999, &series), ENOENT);
    CHECK(store_log_remove(1, 1, NULL) == 0 && stat(path, &status) != 0);
}

static int load_after(const char *job_file)
{
    const uint64_t job = submit(job_file);
    finish(job, JOB_FAILED);
    CHECK_EQUAL(first_task(job).cause, TASK_TIMED_OUT);
    sleep_ms(1000);
    return series_load(job, summary(job).token, 0, &series);
}

static void test_only_long_tasks_are_stored_and_none_waits(void)
{
    processes.memory_bytes = 1u << 20;
    CHECK_EQUAL(load_after("command = task 0 0 never\ntimeout = 9s"), ENOENT);
    CHECK_EQUAL(load_after("command = task 0 0 never\ntimeout = 20s\nmem = 8M"), 0);
    CHECK(series.limit_bytes == 8u << 20 && series.points[19].pages == 256);
    faults.space = 0;
    CHECK_EQUAL(load_after("command = task 0 0 never\ntimeout = 20s"), ENOENT);
}

int main(void)
{
    TEST(test_a_month_keeps_its_mean_and_a_brief_peak);
    TEST(test_the_file_of_an_array_is_bounded);
    TEST(test_only_long_tasks_are_stored_and_none_waits);
    return any_failed;
}
