/* The rounds of a direct move, with a model of a task that keeps rewriting a part of its memory. */
#include <test/check.h>

#include "rounds.h"

#define MIB    1048576.0
#define GIB    (1024 * MIB)
#define GOAL_S (PAUSE_GOAL_NS / 1e9)

/* In bytes, and bytes per second. */
struct model {
    double memory, changing, write_rate, link_rate;
};

struct outcome {
    struct rounds rounds;
    double pause_s;
};

static struct outcome move(struct model m)
{
    struct rounds rounds = {0};
    for (double bytes = m.memory;;) {
        const struct throttle *t = rounds_throttle(&rounds);
        const double share = t ? (double)t->run_ns / (double)(t->run_ns + t->stop_ns) : 1;
        const double seconds = bytes / m.link_rate, written = seconds * share * m.write_rate;
        const bool continues = rounds_continue(&rounds, (uint64_t)bytes, (uint64_t)(seconds * 1e9));
        bytes = written < m.changing ? written : m.changing;
        if (!continues)
            return (struct outcome){rounds, bytes / m.link_rate};
    }
}

static void test_a_task_that_the_copy_overtakes_is_not_throttled(void)
{
    const struct outcome idle = move((struct model){64 * MIB, 0, 0, 3 * MIB});
    CHECK_EQUAL(idle.rounds.count, 2);
    CHECK_EQUAL(idle.rounds.level, 0);
    const struct outcome slow = move((struct model){400 * GIB, 400 * GIB, GIB / 4, GIB});
    CHECK_EQUAL(slow.rounds.level, 0);
    CHECK(slow.pause_s <= GOAL_S);
}

static void test_a_task_whose_pause_is_short_anyway_is_not_throttled(void)
{
    const struct outcome o = move((struct model){64 * GIB, 100 * MIB, 50 * GIB, GIB});
    CHECK_EQUAL(o.rounds.count, 3);
    CHECK_EQUAL(o.rounds.level, 0);
}

static void test_the_goal_is_met_up_to_a_hundred_times_the_rate_of_the_link(void)
{
    for (uint32_t tenths = 1; tenths <= 1000; tenths++) {
        const double ratio = tenths / 10.0;
        CHECK(move((struct model){64 * MIB, 6.4 * MIB, ratio * 3 * MIB, 3 * MIB}).pause_s <= GOAL_S);
        CHECK(move((struct model){500 * GIB, 50 * GIB, ratio * GIB, GIB}).pause_s <= GOAL_S);
        CHECK(move((struct model){500 * GIB, 500 * GIB, ratio * GIB, GIB}).pause_s <= GOAL_S);
    }
}

static void test_throttling_that_does_not_help_ends_early(void)
{
    const struct outcome o = move((struct model){64 * MIB, 32 * MIB, 100 * GIB, MIB});
    CHECK_EQUAL(o.rounds.level, 3);
    CHECK_EQUAL(o.rounds.count, 8);
}

static void test_any_rounds_end_and_keep_the_stops_short(void)
{
    for (uint32_t trial = 0; trial < 10000; trial++) {
        struct rounds rounds = {0};
        for (uint64_t bytes = 1ull << 50; rounds_continue(&rounds, bytes, bytes);) {
            const struct throttle *t = rounds_throttle(&rounds);
            CHECK(rounds.count < ROUNDS_MAX);
            CHECK(!t || (t->run_ns && t->stop_ns < STOP_MAX_NS));
            bytes = bytes / 100 * (uint64_t)(30 + rand() % 60);
        }
    }
}

int main(void)
{
    RUN(test_a_task_that_the_copy_overtakes_is_not_throttled);
    RUN(test_a_task_whose_pause_is_short_anyway_is_not_throttled);
    RUN(test_the_goal_is_met_up_to_a_hundred_times_the_rate_of_the_link);
    RUN(test_throttling_that_does_not_help_ends_early);
    RUN(test_any_rounds_end_and_keep_the_stops_short);
    return 0;
}
