/* A copy of the kernel's clock, which saves the system call for up to a tenth of a second.
 *   - A copy that is all zeros has expired. So has every copy in a task that can move.
 *   - Any thread may read or refresh it. A reader that meets a refresh asks the kernel, and never waits. */
#pragma once

#include <abi/guest.h>
#include <os/syscall.h>

struct clock_copy {
    struct clock_course course;
    uint32_t version; /* odd while the course changes */
};

static inline void clock_copy_refresh(struct clock_copy *copy)
{
    uint32_t even = __atomic_load_n(&copy->version, __ATOMIC_RELAXED) & ~1u;
    if (!__atomic_compare_exchange_n(&copy->version, &even, even + 1, false, __ATOMIC_ACQUIRE, __ATOMIC_RELAXED))
        return;
    os_syscall(SYS_clock, CLOCK_ID_COURSE, (uint64_t)&copy->course, 0, 0, 0, 0);
    __atomic_store_n(&copy->version, even + 2, __ATOMIC_RELEASE);
}

/* Returns false if the caller has to ask the kernel. */
static inline bool clock_copy_read(const struct clock_copy *copy, bool is_realtime, uint64_t *ns_out)
{
    const struct clock_course *course = &copy->course;
    const uint32_t before = __atomic_load_n(&copy->version, __ATOMIC_ACQUIRE);
    __builtin_ia32_lfence();
    const uint64_t ticks = __builtin_ia32_rdtsc() - course->ticks;
    const bool current = ticks < course->span_ticks;
    const uint64_t elapsed = (uint64_t)((unsigned __int128)ticks * course->ns_per_tick >> 32);
    *ns_out = course->ns + elapsed;
    if (is_realtime)
        *ns_out += course->realtime_offset_ns + (uint64_t)((__int128)elapsed * course->realtime_rate >> 32);
    __atomic_thread_fence(__ATOMIC_ACQUIRE);
    return current && before % 2 == 0 && __atomic_load_n(&copy->version, __ATOMIC_RELAXED) == before;
}

static inline uint64_t clock_copy_monotonic_ns(struct clock_copy *copy)
{
    uint64_t ns;
    if (clock_copy_read(copy, false, &ns))
        return ns;
    ns = os_clock(CLOCK_ID_MONOTONIC_NS); /* first, because this renews the kernel's course if that has expired too */
    clock_copy_refresh(copy);
    return ns;
}
