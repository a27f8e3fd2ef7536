/* The monotonic clock and the hardware clock. */
#include <abi/hardware_clock.h>
#include <os/clock_copy.h>
#include <os/syscall.h>
#include <port/timer.h>

uint64_t port_clock_ns(void)
{
    static struct clock_copy copy;
    return clock_copy_monotonic_ns(&copy);
}

uint64_t port_hardware_clock_s(void)
{
    return os_syscall(SYS_clock, CLOCK_ID_HARDWARE_S, 0, 0, 0, 0, 0).value;
}
