/* CUBIC (RFC 9438), with the initial window of RFC 6928. */
#include "state.h"

enum { INITIAL_SEGMENTS = 10, CURVE_MS_MAX = 1 << 17 };
enum { KEPT_PERCENT = 70, CONVERGING_PERCENT = 85, RENO_PERCENT = 53 };
#define CUBED_MS_PER_SEGMENT 2500000000ll /* the inverse of the constant C */

static uint32_t percent(uint32_t value, uint32_t share)
{
    return (uint32_t)((uint64_t)value * share / 100);
}

static uint32_t cube_root(uint64_t value)
{
    uint64_t root = 0;
    for (uint64_t bit = CURVE_MS_MAX / 2; bit; bit /= 2)
        if ((root + bit) * (root + bit) * (root + bit) <= value)
            root += bit;
    return (uint32_t)root;
}

void congestion_start(struct congestion *c, uint32_t mss)
{
    *c = (struct congestion){.mss = mss, .window = INITIAL_SEGMENTS * mss, .threshold = UINT32_MAX};
}

/* The part of `growth` for each window that `delivered` bytes earn. `credit` keeps the fraction. */
static uint32_t earn(const struct congestion *c, uint64_t *credit, uint32_t growth, uint32_t delivered)
{
    *credit += (uint64_t)growth * LWIP_MIN(delivered, c->window);
    const uint32_t earned = (uint32_t)(*credit / c->window);
    *credit %= c->window;
    return earned;
}

static void follow_curve(struct congestion *c, uint32_t delivered, uint32_t round_trip_us)
{
    const int64_t ms = (int64_t)LWIP_MIN((c->elapsed_us + round_trip_us) / 1000, CURVE_MS_MAX) - c->peak_ms;
    const int64_t target = c->peak + ms * ms * ms / (CUBED_MS_PER_SEGMENT / c->mss);
    const uint32_t growth = (uint32_t)LWIP_MIN(LWIP_MAX(target - c->window, 0), c->window / 2);
    const uint32_t reno_growth = c->reno_window < c->peak ? percent(c->mss, RENO_PERCENT) : c->mss;
    c->reno_window += earn(c, &c->reno_credit, reno_growth, delivered);
    c->window += earn(c, &c->credit, growth, delivered);
    c->window = LWIP_MAX(c->window, c->reno_window);
}

void congestion_grow(struct congestion *c, uint32_t delivered, uint64_t elapsed_us, uint32_t round_trip_us)
{
    if (c->window >= TCP_WND)
        return;
    if (c->window < c->threshold) {
        c->window = LWIP_MIN(c->window + LWIP_MIN(delivered, c->window), LWIP_MIN(c->threshold, TCP_WND));
        return;
    }
    c->elapsed_us += elapsed_us;
    follow_curve(c, delivered, round_trip_us);
}

void congestion_reduce(struct congestion *c)
{
    const uint32_t peak = c->window < c->peak ? percent(c->window, CONVERGING_PERCENT) : c->window;
    c->threshold = c->reno_window = LWIP_MAX(percent(c->window, KEPT_PERCENT), 2 * c->mss);
    c->peak = LWIP_MAX(peak, c->threshold);
    c->peak_ms = cube_root((uint64_t)(c->peak - c->threshold) * (CUBED_MS_PER_SEGMENT / c->mss));
    c->elapsed_us = c->credit = c->reno_credit = 0;
}

/* The window halves for each retransmission timeout that has passed in silence (RFC 2861). */
void congestion_after_idle(struct congestion *c, uint64_t timeouts)
{
    const uint32_t initial = INITIAL_SEGMENTS * c->mss;
    for (; timeouts > 0 && c->window > initial; timeouts--) {
        c->threshold = LWIP_MAX(c->threshold, c->window);
        c->window = LWIP_MAX(c->window / 2, initial);
    }
}
