/* Asks for a core file, and keeps the settings that its writer reads (abi/core.h). */
#include "core.h"

#include <abi/paging.h>
#include <shoal/proc_mount.h>
#include <shoal/runtime.h>
#include <string.h>
#include <sys/resource.h>

#include "process.h"

_Static_assert(CRASH_SIGNALS == (SIGNAL_BIT(SIGQUIT) | SIGNAL_BIT(SIGILL) | SIGNAL_BIT(SIGTRAP) | SIGNAL_BIT(SIGABRT) |
                                 SIGNAL_BIT(SIGFPE) | SIGNAL_BIT(SIGBUS) | SIGNAL_BIT(SIGSEGV) | SIGNAL_BIT(SIGSYS) |
                                 SIGNAL_BIT(SIGXCPU) | SIGNAL_BIT(SIGXFSZ)),
               "the signals that leave a core file");

static struct core_settings settings; /* the exclusions are under libc_lock */

/* Does nothing if the request is there already. */
static void publish_request(void)
{
    struct shown_files files;
    uint64_t at;
    if (os_vm_map(os_process(), HANDLE_NONE, 0, PAGE_BYTES, CORE_REQUEST_VA, VM_READ | VM_WRITE | VM_PRIVATE | VM_FIXED,
                  &at))
        return;
    shoal_show_descriptors(&files);
    *(struct core_request *)at = (struct core_request){.limits = shoal_limits_span().address,
                                                       .directory = shoal_directory_span().address,
                                                       .user = (uint64_t)shoal_inherited_user(),
                                                       .descriptors = files.descriptors,
                                                       .settings = (uint64_t)&settings};
}

/* Without a process server, nobody would end the stopped process. */
void core_limit_changed(void)
{
    const bool wanted = limit_of(RLIMIT_CORE) >= PAGE_BYTES && libc_process_server();
    if (wanted)
        publish_request();
    signal_stop_at_crash(wanted);
}

void shoal_core_set_dumpable(bool dumpable)
{
    settings.forbidden = !dumpable;
}

void shoal_core_set_auxiliary(struct process_span vector)
{
    settings.auxiliary = vector;
}

/* The first exclusion that ends at the address or above. */
static uint32_t index_from(uint64_t address)
{
    uint32_t low = 0;
    for (uint32_t high = settings.exclusion_count; low < high;) {
        const uint32_t middle = (low + high) / 2;
        if (settings.exclusions[middle].end < address)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Replaces the exclusions that touch the range: by their union with it, or by what they have outside it. */
static bool mark(struct core_range range, bool excluded)
{
    struct core_range *all = settings.exclusions, hull = range, parts[2];
    const uint32_t first = index_from(range.start);
    uint32_t after = first, count = 0;
    for (; after < settings.exclusion_count && all[after].start <= range.end; after++) {
        hull.start = all[after].start < hull.start ? all[after].start : hull.start;
        hull.end = all[after].end > hull.end ? all[after].end : hull.end;
    }
    if (excluded)
        parts[count++] = hull;
    if (!excluded && hull.start < range.start)
        parts[count++] = (struct core_range){hull.start, range.start};
    if (!excluded && hull.end > range.end)
        parts[count++] = (struct core_range){range.end, hull.end};
    const uint32_t rest = settings.exclusion_count - after;
    if (first + count + rest > CORE_EXCLUSIONS_MAX)
        return false;
    if (first + count != after)
        memmove(all + first + count, all + after, rest * sizeof *all);
    memcpy(all + first, parts, count * sizeof *all);
    settings.exclusion_count = first + count + rest;
    return true;
}

int shoal_core_exclude(uint64_t at, uint64_t bytes, bool excluded)
{
    if (!bytes || (!excluded && !settings.exclusion_count))
        return 0;
    libc_lock();
    const bool fits = mark((struct core_range){at, at + bytes}, excluded);
    libc_unlock();
    return fits ? 0 : libc_fail(EAGAIN);
}

void shoal_core_remapped(uint64_t from, uint64_t bytes, uint64_t to, uint64_t new_bytes)
{
    libc_lock();
    const uint32_t index = index_from(from + 1);
    const bool excluded = index < settings.exclusion_count && settings.exclusions[index].start < from + bytes;
    (void)mark((struct core_range){from, from + bytes}, false);
    (void)mark((struct core_range){to, to + new_bytes}, excluded);
    libc_unlock();
}
