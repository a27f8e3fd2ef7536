/* Time by a TSC that leaps and changes its speed, as who asks for it sees it. */
#include "course.h"

#include <test/check.h>
#include <test/random.h>

#define HZ      2000000000ull
#define SPAN_NS 10000000ull /* how long a course counts */
#define MS      1000000ull

static uint64_t real_ns, tsc, told_ns;
static double ticks_per_ns;
static uint64_t leap, stall_ns; /* before the next reading is used */
static struct course course;
static struct pace pace;

static void begin(void)
{
    real_ns = told_ns = 0;
    tsc = 12345;
    ticks_per_ns = HZ / 1e9;
    course = (struct course){tsc, 0, (1000000000ull << 32) / HZ, (HZ << 32) / 1000000000ull, 0};
    pace_begin(&pace, &course, tsc, 0);
}

static void pass(uint64_t ns)
{
    real_ns += ns;
    tsc += (uint64_t)((double)ns * ticks_per_ns);
}

static uint64_t off_by(void)
{
    return told_ns > real_ns ? told_ns - real_ns : real_ns - told_ns;
}

/* Time is asked for, as the kernel does it. The slow counter is read a little before its answer is used. */
static void ask(void)
{
    while (!course_counts(&course, tsc)) {
        uint64_t read_ns = real_ns, read_tsc = tsc;
        pass(2000 + stall_ns);
        tsc += leap;
        leap = stall_ns = 0;
        pace_learn(&pace, read_tsc, read_ns);
        course = course_next(&course, &pace, SPAN_NS, read_tsc, read_ns, tsc);
    }
    uint64_t now = course_ns(&course, tsc);
    CHECK(now >= told_ns);
    told_ns = now;
}

static void ask_for(uint64_t ns, uint64_t each)
{
    for (uint64_t end = real_ns + ns; real_ns < end; pass(each))
        ask();
    ask();
}

static void test_an_even_tsc(void)
{
    begin();
    ask_for(3000 * MS, 100000);
    CHECK(off_by() < 10000);
    pass(3600 * 1000 * MS); /* nobody asks for an hour */
    ask();
    CHECK(off_by() < 10000);
}

static void test_another_speed_is_learnt(void)
{
    static const double speeds[] = {0.1, 0.5, 0.9, 1.01, 1.3, 2.4, 8};
    for (uint32_t i = 0; i < sizeof speeds / sizeof speeds[0]; i++) {
        begin();
        ask_for(500 * MS, 100000);
        ticks_per_ns *= speeds[i];
        ask_for(5000 * MS, 100000);
        CHECK(off_by() < 20000);
    }
}

static void test_leaps_are_no_leaps_of_time(void)
{
    begin();
    ask_for(50 * MS, 100000);
    tsc += HZ * 1000000; /* eleven days */
    ask();
    CHECK(off_by() <= SPAN_NS);
    ask_for(5000 * MS, 100000);
    CHECK(off_by() < 10000);
}

static void test_a_leap_while_the_slow_counter_is_read(void)
{
    begin();
    ask_for(50 * MS, 100000);
    leap = HZ * 1000000;
    ask_for(20 * MS, 100000);
    CHECK(leap == 0 && off_by() <= 2 * SPAN_NS);
    ask_for(100 * MS, 100000);
    CHECK(off_by() < 100000);
}

static void test_a_stall_while_the_slow_counter_is_read(void)
{
    for (uint64_t stall = MS; stall < 1000 * MS; stall *= 3) {
        begin();
        ask_for(50 * MS, 100000);
        for (stall_ns = stall; stall_ns; ask())
            pass(100000);
        CHECK(off_by() < SPAN_NS / 2);
    }
}

static void test_a_processor_whose_tsc_is_behind(void)
{
    begin();
    ask_for(50 * MS, 100000);
    for (uint32_t i = 0; i < 100000; i++) {
        pass(10000);
        ask();
        CHECK(course_counts(&course, tsc - HZ / 2000) && course_ns(&course, tsc - HZ / 2000) <= told_ns);
    }
    CHECK(off_by() < 10000);
}

static void test_a_small_leap_is_made_up_for(void)
{
    begin();
    ask_for(50 * MS, 100000);
    tsc = course.tsc + course.span_ticks - 1;
    ask();
    uint64_t before = off_by();
    CHECK(before > 0 && before <= SPAN_NS);
    ask_for(100 * MS, 100000);
    CHECK(off_by() < 100000);
}

/* Whatever happens: time does not go back, and is never off by more than what two speeds make of a course. */
static void test_any_tsc(void)
{
    struct random random = {1};
    begin();
    for (uint32_t i = 0; i < 2000000; i++) {
        uint32_t what = random_below(&random, 1000);
        if (what == 0)
            ticks_per_ns = HZ / 1e9 * (0.6 + random_below(&random, 1000) / 1000.0);
        else if (what == 1)
            tsc += random_next(&random) >> (8 + random_below(&random, 56));
        pass(random_next(&random) >> (34 + random_below(&random, 30))); /* up to a second */
        ask();
        CHECK(off_by() < 3 * SPAN_NS);
    }
}

int main(void)
{
    RUN(test_an_even_tsc);
    RUN(test_another_speed_is_learnt);
    RUN(test_leaps_are_no_leaps_of_time);
    RUN(test_a_leap_while_the_slow_counter_is_read);
    RUN(test_a_stall_while_the_slow_counter_is_read);
    RUN(test_a_processor_whose_tsc_is_behind);
    RUN(test_a_small_leap_is_made_up_for);
    RUN(test_any_tsc);
    return 0;
}
