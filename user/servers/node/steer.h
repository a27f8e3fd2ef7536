/* Steers a clock by readings of a reference. Pure. It keeps a line that predicts the reference from the monotonic
 * clock, and corrects the real time towards that line. A zeroed struct steer has no line yet. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define STEER_STEP_NS      128000000 /* a larger error is stepped, and a smaller one slewed */
#define STEER_SLEW_MAX_PPB 5000000

struct reading {
    uint64_t at_ns, time_ns; /* the reference's time when the monotonic clock read at_ns */
    uint64_t uncertainty_ns;
};

struct steer {
    struct reading last;                /* the line goes through it */
    struct reading anchor, next_anchor; /* the drift is measured from the first; at_ns 0: none */
    int64_t drift_ppb;                  /* how much faster the reference runs than the monotonic clock */
    uint32_t interval_s;                /* until the next reading is due */
    bool has_line, must_step;
};

struct correction {
    int64_t step_ns, rate_ppb;
};

/* `new_reference`: earlier readings were of another clock, or that clock was set. */
void steer_read(struct steer *s, const struct reading *reading, bool new_reference);
/* Call it about once a second. */
struct correction steer_correct(struct steer *s, uint64_t monotonic_ns, uint64_t real_ns);
