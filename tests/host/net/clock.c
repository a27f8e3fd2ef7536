/* In place of net/port/clock.c, which reads the processor's counter: simulated time. */
#include "../../../net/port/include/port/timer.h"

#include <os/syscall.h>

uint64_t port_clock_ns(void)
{
    return os_clock(CLOCK_ID_MONOTONIC_NS);
}
