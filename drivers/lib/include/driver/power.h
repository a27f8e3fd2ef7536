/* Notice of a reboot or power-off, for a device that must be shut down first. */
#pragma once

#include <abi/setup.h>
#include <driver/driver.h>

#define DRIVER_POWER_BIT   (1ull << 47)
#define DRIVER_RESTART_BIT (1ull << 46) /* with DRIVER_POWER_BIT: the node reboots */

/* The notice arrives as DRIVER_POWER_BIT. The node then waits up to `ms` for driver_power_ready(). */
err_t driver_power_watch(struct driver *driver, uint32_t ms);
/* Serves nothing more, and waits for the power to go. */
_Noreturn void driver_power_ready(struct driver *driver);
