#include "steer.h"

#include <base/time_units.h>

#define DRIFT_MAX_PPB  12000000
#define BASELINE_NS    (1024ull * SIGNED_NS_PER_S) /* the drift is measured over one to two of these */
#define GOOD_NS        2000000                     /* while the line misses by less, readings become rarer */
#define INTERVAL_MIN_S 2u
#define INTERVAL_MAX_S 128u
#define SLEW_S         2 /* a small error shrinks at the rate that would end it in this time */

static int64_t magnitude(int64_t x)
{
    return x < 0 ? -x : x;
}

static int64_t clamp(int64_t x, int64_t limit)
{
    if (x < -limit)
        return -limit;
    return x > limit ? limit : x;
}

static uint64_t predict(const struct steer *s, uint64_t at_ns)
{
    const int64_t elapsed_ns = (int64_t)(at_ns - s->last.at_ns);
    return s->last.time_ns + (uint64_t)(elapsed_ns + (int64_t)((__int128)elapsed_ns * s->drift_ppb / SIGNED_NS_PER_S));
}

/* A difference that the readings' uncertainty explains says nothing about the drift. */
static void measure_drift(struct steer *s, const struct reading *r)
{
    const int64_t span_ns = (int64_t)(r->at_ns - s->anchor.at_ns);
    const int64_t gain_ns = (int64_t)(r->time_ns - s->anchor.time_ns) - span_ns;
    const int64_t expected_ns = (int64_t)((__int128)span_ns * s->drift_ppb / SIGNED_NS_PER_S);
    if (span_ns >= SIGNED_NS_PER_S &&
        magnitude(gain_ns - expected_ns) > (int64_t)(r->uncertainty_ns + s->anchor.uncertainty_ns))
        s->drift_ppb = clamp((int64_t)((__int128)gain_ns * SIGNED_NS_PER_S / span_ns), DRIFT_MAX_PPB);
    if (r->at_ns - s->next_anchor.at_ns >= BASELINE_NS) {
        s->anchor = s->next_anchor;
        s->next_anchor = *r;
    }
}

static void read_less_often(struct steer *s)
{
    s->interval_s = s->interval_s * 2 < INTERVAL_MAX_S ? s->interval_s * 2 : INTERVAL_MAX_S;
}

void steer_read(struct steer *s, const struct reading *r, bool new_reference)
{
    const int64_t miss_ns = s->has_line ? magnitude((int64_t)(r->time_ns - predict(s, r->at_ns))) : INT64_MAX;
    const int64_t drifted_ns = (int64_t)(r->at_ns - s->last.at_ns) / (SIGNED_NS_PER_S / DRIFT_MAX_PPB);
    const bool precise = r->uncertainty_ns <= GOOD_NS || r->uncertainty_ns <= s->last.uncertainty_ns;
    if (!precise && !new_reference && miss_ns <= (int64_t)r->uncertainty_ns) { /* the line is the better guess */
        read_less_often(s);
        return;
    }
    const bool restarts = new_reference || miss_ns - STEER_STEP_NS > drifted_ns;
    if (restarts || r->uncertainty_ns < s->anchor.uncertainty_ns / 4)
        s->anchor = s->next_anchor = *r;
    else
        measure_drift(s, r);
    if (restarts || miss_ns > GOOD_NS + (int64_t)r->uncertainty_ns + (int64_t)s->last.uncertainty_ns)
        s->interval_s = restarts || s->interval_s < 4 * INTERVAL_MIN_S ? INTERVAL_MIN_S : s->interval_s / 2;
    else
        read_less_often(s);
    s->must_step |= !s->has_line;
    s->has_line = true;
    s->last = *r;
}

struct correction steer_correct(struct steer *s, uint64_t monotonic_ns, uint64_t real_ns)
{
    const int64_t error_ns = s->has_line ? (int64_t)(predict(s, monotonic_ns) - real_ns) : 0;
    const bool steps = s->must_step || magnitude(error_ns) > STEER_STEP_NS;
    s->must_step = false;
    if (steps)
        return (struct correction){error_ns, s->drift_ppb};
    return (struct correction){0, s->drift_ppb + clamp(error_ns / SLEW_S, STEER_SLEW_MAX_PPB)};
}
