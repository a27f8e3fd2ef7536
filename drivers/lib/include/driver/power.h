/* Notice of a reboot or power-off, for a device that must be shut down first. */
#pragma once

#include <abi/setup.h>
#include <driver/driver.h>

#define DRIVER_POWER_BIT (1ull << 47)

/* The notice arrives as DRIVER_POWER_BIT. The node then waits up to POWER_NOTICE_MS for driver_power_ready(). */
err_t driver_power_watch(struct driver *driver);
/* Serves nothing more, and waits for the power to go. */
_Noreturn void driver_power_ready(struct driver *driver);
