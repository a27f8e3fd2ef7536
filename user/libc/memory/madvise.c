/* Advice about pages. */
#include <shoal/core.h>

#include "memory/mapping.h"
#include "memory/page_marks.h"

int posix_madvise(void *at, size_t bytes, int advice)
{
    if (advice < MADV_NORMAL || advice > MADV_DONTNEED)
        return EINVAL;
    return pages_apply(at, bytes, PAGES_CHECK) ? errno : 0;
}

static bool is_private_anonymous(uint64_t at, uint64_t bytes)
{
    for (struct region_info r = {.end = at}; region_next(r.end, at + bytes, &r);)
        if (r.memory)
            return false;
    return true;
}

static bool suits(void *at, uint64_t bytes, int advice)
{
    if ((advice == MADV_FREE || advice == MADV_WIPEONFORK) && !is_private_anonymous((uint64_t)at, bytes))
        return false;
    if (advice == MADV_POPULATE_READ || advice == MADV_POPULATE_WRITE)
        return !pages_apply(at, bytes, advice == MADV_POPULATE_READ ? PAGES_READABLE : PAGES_WRITABLE);
    const bool releases =
        advice == MADV_DONTNEED || advice == MADV_FREE || advice == MADV_COLD || advice == MADV_PAGEOUT;
    return !releases || !marked_bytes(MARK_LOCKED, (uint64_t)at, bytes);
}

int madvise(void *at, size_t length, int advice)
{
    const uint64_t start = (uint64_t)at, bytes = pages_up(length);
    if (bytes < length || start + bytes < start)
        return libc_fail(EINVAL);
    if (pages_apply(at, bytes, PAGES_CHECK))
        return -1;
    if (!suits(at, bytes, advice))
        return libc_fail(EINVAL);
    switch (advice) {
    case MADV_DONTNEED:
    case MADV_FREE:
        return pages_apply(at, bytes, PAGES_DISCARD);
    case MADV_POPULATE_READ:
    case MADV_POPULATE_WRITE:
        return pages_apply(at, bytes, PAGES_COMMIT);
    case MADV_HUGEPAGE:
        return pages_apply(at, bytes, PAGES_HUGE);
    case MADV_NOHUGEPAGE:
        return pages_apply(at, bytes, PAGES_SMALL);
    case MADV_DONTFORK:
    case MADV_DOFORK:
        return marks_set(MARK_NOT_FORKED, start, bytes, advice == MADV_DONTFORK);
    case MADV_WIPEONFORK:
    case MADV_KEEPONFORK:
        return marks_set(MARK_WIPED_AT_FORK, start, bytes, advice == MADV_WIPEONFORK);
    case MADV_DONTDUMP:
    case MADV_DODUMP:
        return shoal_core_exclude(start, bytes, advice == MADV_DONTDUMP);
    case MADV_NORMAL: /* hints, which change no result */
    case MADV_RANDOM:
    case MADV_SEQUENTIAL:
    case MADV_WILLNEED:
    case MADV_COLD:
    case MADV_PAGEOUT:
        return 0;
    default:
        return libc_fail(EINVAL);
    }
}
