/* Asks for a core file, and keeps the settings that its writer reads (abi/core.h). */
#include "core.h"

#include <abi/paging.h>
#include <shoal/proc_mount.h>
#include <shoal/runtime.h>
#include <sys/resource.h>

#include "memory/page_marks.h"
#include "process.h"

static_assert(CRASH_SIGNALS == (SIGNAL_BIT(SIGQUIT) | SIGNAL_BIT(SIGILL) | SIGNAL_BIT(SIGTRAP) | SIGNAL_BIT(SIGABRT) |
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

int shoal_core_exclude(uint64_t at, uint64_t bytes, bool excluded)
{
    if (!bytes || (!excluded && !settings.exclusion_count))
        return 0;
    if (!settings.exclusion_count)
        publish_request(); /* a debugger that writes a core file finds the exclusions there too */
    libc_lock();
    const bool fits =
        ranges_change(settings.exclusions, &settings.exclusion_count, (struct core_range){at, at + bytes}, excluded);
    libc_unlock();
    return fits ? 0 : libc_fail(EAGAIN);
}

void shoal_core_remapped(uint64_t from, uint64_t bytes, uint64_t to, uint64_t new_bytes)
{
    libc_lock();
    ranges_move(settings.exclusions, &settings.exclusion_count, (struct core_range){from, from + bytes},
                (struct core_range){to, to + new_bytes});
    libc_unlock();
}
