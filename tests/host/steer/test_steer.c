/* The node server's steering, against a model of the kernel's clock. */
#include "steer.h"

#include <stdlib.h>
#include <test/check.h>
#include <test/random.h>

#define SECOND_NS 1000000000ll
#define MS_NS     1000000ll
#define YEAR_NS   (365 * 86400 * SECOND_NS)

static struct {
    struct steer steer;
    struct random random;
    int64_t monotonic_ns, real_ns, reference_ns, rate_ppb, due_ns;
    int64_t drift_ppb, noise_ns;
    uint32_t steps, readings;
} w;

static void begin(int64_t ahead_ns, int64_t drift_ppb, int64_t noise_ns)
{
    w = (__typeof__(w)){.monotonic_ns = SECOND_NS,
                        .real_ns = 56 * YEAR_NS + ahead_ns,
                        .reference_ns = 56 * YEAR_NS,
                        .drift_ppb = drift_ppb,
                        .noise_ns = noise_ns};
    w.random = (struct random){1};
}

/* Returns the largest error. */
static int64_t run(uint32_t seconds)
{
    int64_t worst_ns = 0;
    for (; seconds; seconds--) {
        if (w.monotonic_ns >= w.due_ns) {
            const int64_t uncertainty_ns = random_below(&w.random, (uint32_t)w.noise_ns) + 1;
            const int64_t error_ns = random_below(&w.random, 2 * (uint32_t)uncertainty_ns) - uncertainty_ns;
            const struct reading r = {(uint64_t)w.monotonic_ns, (uint64_t)(w.reference_ns + error_ns),
                                      (uint64_t)uncertainty_ns};
            steer_read(&w.steer, &r, w.readings++ == 0);
            w.due_ns = w.monotonic_ns + w.steer.interval_s * SECOND_NS;
        }
        const struct correction c = steer_correct(&w.steer, (uint64_t)w.monotonic_ns, (uint64_t)w.real_ns);
        CHECK(llabs(c.rate_ppb) <= 20000000);
        if (c.step_ns != 0)
            w.steps++;
        w.monotonic_ns += SECOND_NS;
        w.real_ns += c.step_ns + SECOND_NS + c.rate_ppb;
        w.reference_ns += SECOND_NS + w.drift_ppb;
        if (llabs(w.real_ns - w.reference_ns) > worst_ns)
            worst_ns = llabs(w.real_ns - w.reference_ns);
    }
    return worst_ns;
}

static void test_years_apart_and_drifting(void)
{
    static const int64_t drifts_ppb[] = {0, 70000, -140000, 5000000, -10000000};
    for (size_t i = 0; i < sizeof drifts_ppb / sizeof drifts_ppb[0]; i++) {
        begin(i % 2 ? 17 * YEAR_NS : -17 * YEAR_NS, drifts_ppb[i], MS_NS);
        run(30);
        CHECK(run(86400) < 5 * MS_NS && w.steps == 1 && w.readings < 1000);
    }
}

static void test_a_small_correction_is_slewed(void)
{
    begin(0, 20000, MS_NS / 10);
    run(3000);
    w.reference_ns -= 100 * MS_NS;
    run(3000);
    CHECK(run(10000) < 5 * MS_NS && w.steps == 1);
    w.reference_ns += 60 * SECOND_NS;
    run(130);
    CHECK(run(10000) < 5 * MS_NS && w.steps == 2);
}

static void test_a_slow_network(void)
{
    begin(YEAR_NS, 50000, 20 * MS_NS);
    run(600);
    CHECK(run(86400) < 25 * MS_NS && w.steps == 1 && w.readings < 2000);
}

int main(void)
{
    RUN(test_years_apart_and_drifting);
    RUN(test_a_small_correction_is_slewed);
    RUN(test_a_slow_network);
    return 0;
}
