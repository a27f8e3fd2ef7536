/* The monotonic clock. A copy of the kernel's course saves the system call for up to a tenth of a second. */
#include <abi/guest.h>
#include <os/syscall.h>
#include <port/timer.h>

uint64_t port_clock_ns(void)
{
    static struct clock_course course;
    __builtin_ia32_lfence();
    const uint64_t ticks = __builtin_ia32_rdtsc() - course.ticks;
    if (ticks < course.span_ticks)
        return course.ns + (uint64_t)((unsigned __int128)ticks * course.ns_per_tick >> 32);
    os_syscall(SYS_clock, CLOCK_ID_COURSE, (uint64_t)&course, 0, 0, 0, 0);
    return os_clock(CLOCK_ID_MONOTONIC_NS);
}
