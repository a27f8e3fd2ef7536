/* The severities that a syslog server gets. */
#include "node/severity.c" // NOLINT(bugprone-suspicious-include)

#include <test/check.h>

static void test_levels_of_syslog_and_linux(void)
{
    static const int wanted[] = {2, 2, 2, 3, 4, 5, 6, 7};
    for (uint32_t level = 0; level < 8; level++)
        CHECK_EQUAL(log_severity_of_level(level), wanted[level]);
}

static void test_events_by_their_kind(void)
{
    CHECK_EQUAL(severity_of_event("crash"), 3);
    CHECK_EQUAL(severity_of_event("loss"), 4);
    CHECK_EQUAL(severity_of_event("disk"), 4);
    CHECK_EQUAL(severity_of_event("snapshot"), 4);
    CHECK_EQUAL(severity_of_event("checkpoint"), 4);
    CHECK_EQUAL(severity_of_event("admin"), 5);
    CHECK_EQUAL(severity_of_event("crashes"), 5);
}

int main(void)
{
    RUN(test_levels_of_syslog_and_linux);
    RUN(test_events_by_their_kind);
    return 0;
}
