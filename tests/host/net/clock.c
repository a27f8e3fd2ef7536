/* In place of net/port/clock.c, which reads the processor's counter: simulated time. */
#include "../../../net/port/include/port/timer.h"
#include "machine.h"

#include <os/syscall.h>

uint64_t hardware_clock_lead_s;

uint64_t port_clock_ns(void)
{
    return os_clock(CLOCK_ID_MONOTONIC_NS);
}

uint64_t port_hardware_clock_s(void)
{
    return port_clock_ns() / 1000000000 + hardware_clock_lead_s;
}
