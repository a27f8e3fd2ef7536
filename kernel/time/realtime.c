/* The real-time clock: the monotonic clock plus an offset that changes at a set rate. The node server steers it.
 * Only futexes wait for it. Callers hold the kernel lock, and readers may share it. */
#include <abi/guest.h>
#include <kernel/arch.h>
#include <kernel/realtime.h>

#define SECOND_NS    1000000000
#define RATE_MAX_PPB 20000000

static struct {
    uint64_t since_ns, offset_ns; /* the offset at that monotonic time */
    int64_t rate;                 /* in 2^-32 */
} line;

static uint64_t offset_at(uint64_t monotonic_ns)
{
    return line.offset_ns + (uint64_t)(int64_t)((__int128)(int64_t)(monotonic_ns - line.since_ns) * line.rate >> 32);
}

uint64_t time_realtime_ns(void)
{
    const uint64_t now = time_now_ns();
    return now + offset_at(now);
}

err_t realtime_adjust(int64_t step_ns, int64_t rate_ppb)
{
    const uint64_t now = time_now_ns(), offset_ns = offset_at(now) + (uint64_t)step_ns;
    if (rate_ppb < -RATE_MAX_PPB || rate_ppb > RATE_MAX_PPB || (int64_t)(now + offset_ns) < 0)
        return E_RANGE;
    line.since_ns = now;
    line.offset_ns = offset_ns;
    line.rate = rate_ppb * (1LL << 32) / SECOND_NS;
    return E_OK;
}

void realtime_describe(struct clock_course *course)
{
    course->realtime_offset_ns = offset_at(course->ns);
    course->realtime_rate = line.rate;
}
