/* The limit that an end names. */
#include "machine.h"

#include <jobs/ending.h>
#include <os/shortages.h>

static void check_text(uint32_t cause, uint32_t code, const char *expected)
{
    char text[CONTROL_TEXT_BYTES] = "";
    ending_append_limit(cause, code, text, sizeof text);
    CHECK_STRING(text, expected);
}

static void test_large_limits_are_exact_or_left_out(void)
{
    check_text(EXIT_MEMORY, ending_of_memory(512ull << 30), ", limit 512 GiB");
    check_text(EXIT_MEMORY, ending_of_memory(9ull << 40), "");
    check_text(TASK_TIMED_OUT, ending_of_timeout(31 * 86400000ull), ", limit 744:00:00");
    check_text(EXIT_EXITED, ending_of_shortage(3, SHORTAGE_SCRATCH, 1536u << 20),
               " after a failed write: its scratch space was full, limit 1.5 GiB");
    CHECK_EQUAL(ending_plain_code(EXIT_EXITED, ending_of_shortage(255, SHORTAGE_TMP, 20ull << 40)), 255);
}

static uint32_t code_after_a_kill(void)
{
    processes.memory_kills = 1;
    const uint64_t job = submit("command = task 0 0 0\nmem = 8M");
    finish(job, JOB_FAILED);
    CHECK_EQUAL(first_task(job).cause, EXIT_MEMORY);
    return first_task(job).code;
}

static void test_a_killed_descendant_fails_the_task(void)
{
    check_text(EXIT_MEMORY, code_after_a_kill(), ", limit 8 MiB");
}

static void test_a_service_that_outlives_a_kill_has_not_failed(void)
{
    processes.memory_kills = 1;
    const uint64_t job = submit("command = task 0 0 0\nmem = 8M\nrestart = always");
    AWAIT(processes.tasks_started > 1);
    CHECK_EQUAL(first_task(job).cause, EXIT_EXITED);
}

int main(void)
{
    TEST(test_large_limits_are_exact_or_left_out);
    TEST(test_a_killed_descendant_fails_the_task);
    TEST(test_a_service_that_outlives_a_kill_has_not_failed);
    return any_failed;
}
