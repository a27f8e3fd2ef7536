/* A trouble that lasts displaces no other events. */
#include "node/repeats.c" // NOLINT(bugprone-suspicious-include)

#include <test/check.h>

static void test_a_year_of_refusals_makes_few_events(void)
{
    static struct repeats all;
    uint32_t events = 0;
    uint64_t now_s = 0;
    for (; now_s < 365 * S_PER_DAY; now_s += FIRST_PAUSE_S)
        if (repeat_is_due(&all, "ann: /tmp", now_s))
            events++;
    CHECK_EQUAL(events, 24);
    CHECK(repeat_is_due(&all, "bob: /tmp", now_s) && repeat_is_due(&all, "ann: pipes", now_s));
    CHECK(!repeat_is_due(&all, "ann: /tmp", now_s) && !repeat_is_due(&all, "bob: /tmp", now_s));
    CHECK(repeat_is_due(&all, "ann: /tmp", now_s + 2 * S_PER_DAY));
}

int main(void)
{
    RUN(test_a_year_of_refusals_makes_few_events);
    return 0;
}
