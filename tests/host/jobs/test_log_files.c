/* What `job logs` says about output files that it cannot show. */
#include "machine.h"

#define RANKS 12u

static char warnings[8192];
static const char *output;

static void note_warning(void *context, const char *text)
{
    const size_t used = strlen(warnings);
    snprintf(warnings + used, sizeof warnings - used, "%s\n", text);
}

static uint64_t job_with_files(uint32_t files)
{
    char path[STORE_PATH_MAX];
    const uint64_t job = submit("command = task 0 0 0\ncount = 12\noutput = " ABSOLUTE STORE_MOUNT "/out%t");
    finish(job, JOB_SUCCEEDED);
    for (uint32_t rank = 0; rank < files; rank++) {
        snprintf(path, sizeof path, STORE_MOUNT "/out%u", rank);
        write_file(path, "x\n", 2);
    }
    admin.warn = note_warning;
    return job;
}

static void test_removed_files_are_named_or_counted(void)
{
    CHECK_EQUAL(read_log(job_with_files(1), CONTROL_ALL_RANKS, false, &output), E_OK);
    CHECK_STRING(output, "x\n");
    CHECK(strstr(warnings, "out10: No such file") && strstr(warnings, "cannot show 1 more"));
}

static void test_an_io_error_makes_the_output_incomplete(void)
{
    const uint64_t job = job_with_files(RANKS);
    faults.open_error = EIO;
    CHECK_EQUAL(read_log(job, CONTROL_ALL_RANKS, false, &output), E_IO);
    CHECK(strstr(warnings, "out9: Input/output error") && strstr(warnings, "cannot read 2 more"));
}

static int remove_entry(const char *path, void *context)
{
    return remove(path);
}

static void test_a_lost_specification_makes_the_output_incomplete(void)
{
    const uint64_t job = job_with_files(RANKS);
    while (summary(job).in_tables)
        finish(submit("command = task 0 0 0"), JOB_SUCCEEDED);
    CHECK_EQUAL(read_log(job, CONTROL_ALL_RANKS, false, &output), E_OK);
    CHECK_EQUAL(store_each_entry(STORE_ROOT "/history/specs", remove_entry, NULL), 0);
    CHECK_EQUAL(read_log(job, CONTROL_ALL_RANKS, false, &output), E_IO);
    CHECK(strstr(warnings, "cannot look for output files"));
}

int main(void)
{
    TEST(test_removed_files_are_named_or_counted);
    TEST(test_an_io_error_makes_the_output_incomplete);
    TEST(test_a_lost_specification_makes_the_output_incomplete);
    return any_failed;
}
