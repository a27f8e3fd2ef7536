/* A window that grows while things arrive and shrinks when they do not, and the time after which a fragment counts as
 * lost. Modest: the wire is shared with the programs.
 *
 * 1. The timeout follows the measured round trip. Only a fragment that was sent once measures it.
 * 2. If the round trip outgrows the timeout, every fragment is sent twice and none measures. The time since a
 *    fragment's first transmission is still an upper bound, so the timeout follows that until the next measurement.
 * 3. The window counts bytes. A slow link that loses frames has the smallest window, and must still carry all
 *    heartbeats of a round trip. */
#include "state.h"

#define WINDOW_FIRST     16u
#define TIMEOUT_FIRST_NS 200000000ull
#define TIMEOUT_LEAST_NS 30000000ull
#define TIMEOUT_MOST_NS  1000000000ull /* of the doubling, unless the round trip needs more */

void pace_start(struct session *s)
{
    s->window = WINDOW_FIRST;
    s->threshold = WINDOW;
    s->ack_after = WINDOW_LEAST;
    s->timeout_ns = TIMEOUT_FIRST_NS;
}

static uint64_t clamp(uint64_t value, uint64_t least, uint64_t most)
{
    return value < least ? least : value > most ? most : value;
}

/* The margin remains on a steady link, whose peer may still delay an acknowledgement. */
static uint64_t measured_timeout(const struct session *s)
{
    if (!s->rtt_ns)
        return larger(TIMEOUT_FIRST_NS, s->bounded_timeout_ns);
    const uint64_t margin_ns = larger(4 * s->rtt_spread_ns, smaller(s->rtt_ns / 2, TIMEOUT_LEAST_NS));
    return larger(larger(s->rtt_ns + margin_ns, TIMEOUT_LEAST_NS), s->bounded_timeout_ns);
}

/* A loss also makes a bound long. So it takes two in a row, from different round trips, and the lower one counts. */
void pace_bounded(struct session *s, uint64_t now_ns, uint64_t first_sent_ns)
{
    if (first_sent_ns < s->bound_taken_ns)
        return;
    s->bound_taken_ns = now_ns;
    if (!s->rtt_bound_ns) {
        s->rtt_bound_ns = now_ns - first_sent_ns;
        return;
    }
    s->bounded_timeout_ns = smaller(s->rtt_bound_ns, now_ns - first_sent_ns) / 4 * 5;
    s->rtt_bound_ns = 0;
    s->timeout_ns = measured_timeout(s);
}

void pace_measured(struct session *s, uint64_t rtt_ns)
{
    const bool was_bounded = s->bounded_timeout_ns != 0;
    s->rtt_bound_ns = s->bounded_timeout_ns = 0;
    if (was_bounded && rtt_ns > measured_timeout(s)) { /* the timeouts were premature, and showed no congestion */
        s->rtt_ns = rtt_ns;
        s->rtt_spread_ns = rtt_ns / 8;
        s->threshold = WINDOW;
    } else if (!s->rtt_ns) {
        s->rtt_ns = rtt_ns;
        s->rtt_spread_ns = rtt_ns / 2;
    } else {
        uint64_t off = rtt_ns > s->rtt_ns ? rtt_ns - s->rtt_ns : s->rtt_ns - rtt_ns;
        s->rtt_spread_ns = (3 * s->rtt_spread_ns + off) / 4;
        s->rtt_ns = (7 * s->rtt_ns + rtt_ns) / 8;
    }
    s->timeout_ns = measured_timeout(s);
}

/* That anything arrives ends the doubling: else a wire that loses much would be waited for a second at a time, since of
 * fragments that were sent again no round trip can be measured. */
void pace_arrived(struct session *s)
{
    if (s->rtt_ns)
        s->timeout_ns = measured_timeout(s);
    if (s->window >= WINDOW)
        return;
    if (s->window < s->threshold) {
        s->window++;
    } else if (++s->credit >= s->window) {
        s->credit = 0;
        s->window++;
    }
}

/* At most once a round trip: many losses in a row are one event. */
void pace_lost(struct session *s, uint64_t now_ns, bool timed_out)
{
    if (timed_out)
        s->timeout_ns = clamp(2 * s->timeout_ns, TIMEOUT_LEAST_NS, larger(TIMEOUT_MOST_NS, measured_timeout(s)));
    if (s->shrunk_ns && now_ns - s->shrunk_ns < s->rtt_ns)
        return;
    s->shrunk_ns = now_ns;
    s->threshold = s->window / 2 > WINDOW_LEAST ? s->window / 2 : WINDOW_LEAST;
    s->window = timed_out ? WINDOW_LEAST : s->threshold;
    s->credit = 0;
}

/* An acknowledgement goes out at once when ack_after fragments have come. More than the peer's window would stall it,
 * so the count grows no faster than that window can, and starts again at any sign of loss. */
void pace_received(struct session *s, bool in_order)
{
    if (!in_order) {
        s->ack_after = WINDOW_LEAST;
        s->ack_credit = 0;
    } else if (s->ack_after < WINDOW / 2 && ++s->ack_credit >= s->ack_after) {
        s->ack_after++;
        s->ack_credit = 0;
    }
}
