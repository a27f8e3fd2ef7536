/* The timers of sockets, against a plain table of their times. */
#include "../../../net/port/include/port/timer.h"

#include <test/check.h>

enum { COUNT = 200 };

static struct timer timers[COUNT];
static uint64_t due_us[COUNT], now_us, expirations; /* a time of 0: stopped */

static uint64_t random_span_us(int bits)
{
    return random() % (1l << random() % bits);
}

static void change_one(void)
{
    const long i = random() % COUNT;
    due_us[i] = random() % 4 ? now_us + 1 + random_span_us(32) : 0;
    timer_set(&timers[i], due_us[i] ? due_us[i] : TIMER_NEVER);
}

static void expired(struct timer *t)
{
    CHECK(due_us[t - timers] && due_us[t - timers] <= now_us);
    due_us[t - timers] = 0;
    expirations++;
    change_one();
}

static void test_timers_expire_within_a_millisecond(void)
{
    for (int i = 0; i < COUNT; i++)
        timers[i].expired = expired;
    for (int round = 0; round < 20000; round++) {
        change_one();
        now_us += random_span_us(26);
        timers_run(now_us);
        const uint64_t next_us = timers_next_us();
        CHECK(next_us > now_us);
        for (int i = 0; i < COUNT; i++)
            CHECK(!due_us[i] || next_us <= due_us[i] + 1000);
    }
    CHECK(expirations > 10000);
}

int main(void)
{
    RUN(test_timers_expire_within_a_millisecond);
    return 0;
}
