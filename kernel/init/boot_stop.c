/* How a boot that cannot go on ends: one clear message, no restart loop. */
#include <base/mem.h>
#include <kernel/arch.h>
#include <kernel/boot.h>
#include <kernel/bundle.h>
#include <kernel/debug.h>

#define EXIT_CODE_STOPPED 0x3f

void boot_stop(const char *what, const char *remedy)
{
    klog_event(LOG_EVENT_NONE, LOG_SEVERITY_CRITICAL, "*** the boot stops: %s", what);
    klog_event(LOG_EVENT_NONE, LOG_SEVERITY_CRITICAL, "*** what to do: %s", remedy);
    if (strcmp(config_get("panic") ?: "", "exit") == 0)
        arch_emulator_exit(EXIT_CODE_STOPPED);
    arch_halt();
}
