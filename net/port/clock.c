/* The monotonic clock. */
#include <os/clock_copy.h>
#include <port/timer.h>

uint64_t port_clock_ns(void)
{
    static struct clock_copy copy;
    return clock_copy_monotonic_ns(&copy);
}
