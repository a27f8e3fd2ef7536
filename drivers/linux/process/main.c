/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Starts Linux, and lets it find the device. write_manifest.py writes the arguments: CLASS SECONDS MIB BITS
 * PARAMETER... */
#include "linux_process.h"

#include <base/assert.h>
#include <base/format.h>
#include <base/try.h>
#include <os/startup.h>
#include <string.h>

enum { CLASS = 1, SECONDS, HEAP_MIB, ADDRESS_BITS, PARAMETERS };

const char driver_name[] = "linux_driver";
struct driver *the_driver;

static const char *argument(uint32_t index)
{
    const char *word = (const char *)os_startup() + os_startup()->argv_offset;
    ASSERT(index < os_startup()->argc);
    while (index-- > 0)
        word += strlen(word) + 1;
    return word;
}

static uint32_t number(uint32_t index)
{
    uint32_t value = 0;
    for (const char *digit = argument(index); *digit; digit++)
        value = value * 10 + (uint32_t)(*digit - '0');
    return value;
}

err_t driver_main(struct driver *driver)
{
    char parameters[400] = "";
    for (uint32_t i = PARAMETERS; i < os_startup()->argc; i++)
        base_format(parameters + strlen(parameters), sizeof parameters - strlen(parameters), " %s", argument(i));
    const bool has_disks = strcmp(argument(CLASS), "block") == 0;
    the_driver = driver;
    loop_set_patience(number(SECONDS));
    TRY(heap_boot_linux(number(HEAP_MIB) * MIB, has_disks, number(ADDRESS_BITS), parameters));
    device_prepare();
    const enum linux_probe result = linux_probe((uint16_t)driver->info.location);
    if (result == LINUX_UNKNOWN_DEVICE)
        loop_fail("Linux's driver does not support this model");
    if (result == LINUX_PROBE_FAILED)
        loop_fail("Linux's driver could not start the device; `log` has its messages");
    if (has_disks)
        return serve_disks();
    return serve_nic();
}
