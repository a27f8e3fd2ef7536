/* The severities that a syslog server gets. */
#include "node/severity.c" // NOLINT(bugprone-suspicious-include)

#include <test/check.h>

static void test_lines_by_their_wording(void)
{
    CHECK_EQUAL(severity_of_line("| *** panic: assertion failed"), 2);
    CHECK_EQUAL(severity_of_line("cluster: the log disk fails"), 3);
    CHECK_EQUAL(severity_of_line("supervisor: fs ended: fault; starting it again in 100 ms"), 3);
    CHECK_EQUAL(severity_of_line("supervisor: fs ended: killed; starting it again in 100 ms"), 4);
    CHECK_EQUAL(severity_of_line("ssh: key exchange with 10.0.0.9 failed"), 4);
    CHECK_EQUAL(severity_of_line("ssh: accepted the key of default (admin) from 10.0.0.9"), 6);
    CHECK_EQUAL(severity_of_line(""), 6);
}

static void test_events_by_their_kind(void)
{
    CHECK_EQUAL(severity_of_event("kind=crash node=1 actor=- fs ended: fault"), 3);
    CHECK_EQUAL(severity_of_event("kind=loss node=2 actor=- unreachable"), 4);
    CHECK_EQUAL(severity_of_event("kind=admin node=1 actor=ann label kind=crash x"), 5);
}

int main(void)
{
    RUN(test_lines_by_their_wording);
    RUN(test_events_by_their_kind);
    return 0;
}
