/* From the C library's start to a served port. */
#include "adapter.h"

#include <cpuid.h>
#include <os/log.h>
#include <os/startup.h>
#include <rte_errno.h>
#include <rte_timer.h>
#include <stdio.h>

/* The driver library's os_main, renamed by rules.mk: here the C library starts first and runs DPDK's constructors. */
_Noreturn void driver_start(const struct startup *startup);

const char driver_name[] = "dpdk";
struct driver *dpdk_driver;

/* Before DPDK's constructors. Its earliest have this priority too, but are linked later. */
__attribute__((constructor(RTE_PRIORITY_LOG))) static void check_processor(void)
{
    unsigned a, b, c = 0, d;
    __get_cpuid(1, &a, &b, &c, &d);
    if (!(c & bit_SSE4_2) || !(c & bit_POPCNT))
        driver_unused(LOG_SEVERITY_WARNING, "needs a CPU with SSE4.2 and POPCNT");
}

err_t driver_main(struct driver *driver)
{
    dpdk_driver = driver;
    if (rte_timer_subsystem_init() != 0)
        return E_NO_MEMORY;
    int error = dpdk_pci_probe();
    if (error == 0)
        return dpdk_port_run();
    if (dpdk_firmware_missing()) {
        char reason[128];
        snprintf(reason, sizeof reason, "needs %s", dpdk_firmware_missing());
        os_log_error("%s: %s; add this firmware file to the boot image", driver->name, reason);
        driver_unused(LOG_SEVERITY_WARNING, reason);
    }
    os_log_error("%s: the driver rejected the device: %s", driver->name, rte_strerror(abs(error)));
    return E_IO;
}

int main(void)
{
    driver_start(os_startup());
}
