/* Locked memory. No page is ever swapped out, so locking only allocates pages and counts them. */
#include <shoal/process_state.h>
#include <sys/resource.h>

#include "memory/mapping.h"
#include "memory/page_marks.h"

int future_locks;

uint64_t shoal_locked_bytes(void)
{
    return marked_bytes(MARK_LOCKED, 0, UINT64_MAX);
}

int lock_error(uint64_t bytes, int beyond_limit)
{
    const uint64_t limit = limit_of(RLIMIT_MEMLOCK);
    if (limit == RLIM_INFINITY || shoal_capable(CAP_IPC_LOCK))
        return 0;
    if (!limit)
        return EPERM;
    return bytes > limit || shoal_locked_bytes() > limit - bytes ? beyond_limit : 0;
}

static int change_lock(const void *address, size_t length, bool locks, bool allocates)
{
    const uint64_t skew = (uint64_t)address % PAGE_BYTES, at = (uint64_t)address - skew,
                   bytes = pages_up(length + skew);
    if (at + bytes < at)
        return libc_fail(EINVAL);
    int error = 0;
    if (locks)
        error = lock_error(bytes - marked_bytes(MARK_LOCKED, at, bytes), ENOMEM);
    if (error)
        return libc_fail(error);
    if (pages_apply((void *)at, bytes, allocates ? PAGES_READABLE : PAGES_CHECK) ||
        (allocates && pages_apply((void *)at, bytes, PAGES_COMMIT)))
        return -1;
    return marks_set(MARK_LOCKED, at, bytes, locks);
}

int mlock(const void *at, size_t bytes)
{
    return change_lock(at, bytes, true, true);
}

__attribute__((weak)) int mlock2(const void *at, size_t bytes, unsigned flags)
{
    if (flags & ~(unsigned)MLOCK_ONFAULT)
        return libc_fail(EINVAL);
    return change_lock(at, bytes, true, !flags);
}

int munlock(const void *at, size_t bytes)
{
    return change_lock(at, bytes, false, false);
}

int mlockall(int flags)
{
    uint64_t bytes = 0;
    if (!(flags & (MCL_CURRENT | MCL_FUTURE)) || (flags & ~(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT)))
        return libc_fail(EINVAL);
    const uint64_t end = flags & MCL_CURRENT ? UINT64_MAX : 0;
    for (struct region_info r = {0}; region_next(r.end, end, &r);)
        bytes += r.end - r.start - marked_bytes(MARK_LOCKED, r.start, r.end - r.start);
    const int error = lock_error(bytes, ENOMEM);
    if (error)
        return libc_fail(error);
    future_locks = flags & MCL_FUTURE ? flags : 0;
    for (struct region_info r = {0}; region_next(r.end, end, &r);) {
        if (!r.memory && !(flags & MCL_ONFAULT) && pages_apply((void *)r.start, r.end - r.start, PAGES_COMMIT))
            return -1;
        (void)marks_set(MARK_LOCKED, r.start, r.end - r.start, true);
    }
    return 0;
}

int munlockall(void)
{
    future_locks = 0;
    return marks_set(MARK_LOCKED, 0, UINT64_MAX, false);
}
