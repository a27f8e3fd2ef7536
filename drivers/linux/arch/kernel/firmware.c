/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Gives Linux the machine's SMBIOS table, on whose names its quirks depend, and the firmware files of the boot image.
 */
#include <linux/dmi.h>
#include <linux/firmware.h>
#include <linux/unaligned.h>
#include <shoal/internal.h>

#include <asm/dmi.h>
#include <drivers/base/firmware_loader/firmware.h>

/* The fields of an SMBIOS 3 entry point. */
enum {
    ENTRY_CHECKSUM = 5,
    ENTRY_LENGTH = 6,
    ENTRY_MAJOR = 7,
    ENTRY_TABLE_BYTES = 12,
    ENTRY_TABLE = 16,
    ENTRY_BYTES = 24
};

u8 shoal_smbios_entry[SZ_64K]; /* Linux searches an area of this size */

static int __init read_smbios(void)
{
    static u8 table[SZ_64K];
    u8 *entry = shoal_smbios_entry, sum = 0;
    memcpy(entry, "_SM3_", ENTRY_CHECKSUM);
    entry[ENTRY_LENGTH] = ENTRY_BYTES;
    entry[ENTRY_MAJOR] = 3;
    put_unaligned_le32(host_smbios(table, sizeof table), entry + ENTRY_TABLE_BYTES);
    put_unaligned_le64((u64)table, entry + ENTRY_TABLE);
    for (int i = 0; i < ENTRY_BYTES; i++)
        sum += entry[i];
    entry[ENTRY_CHECKSUM] = -sum;
    dmi_setup();
    if (dmi_get_system_info(DMI_PRODUCT_NAME)) {
        char line[120];
        snprintf(line, sizeof line, "the machine is %s %s", dmi_get_system_info(DMI_SYS_VENDOR),
                 dmi_get_system_info(DMI_PRODUCT_NAME));
        host_log(LOGLEVEL_INFO, line);
    }
    return 0;
}
early_initcall(read_smbios);

static bool is_optional;

/* The link redirects this function here. ice uses it to look for a package for its one card first. */
typeof(firmware_request_nowarn) __wrap_firmware_request_nowarn, __real_firmware_request_nowarn;

int __wrap_firmware_request_nowarn(const struct firmware **firmware, const char *name, struct device *device)
{
    is_optional = true;
    const int error = __real_firmware_request_nowarn(firmware, name, device);
    is_optional = false;
    return error;
}

/* The link puts these two in place of Linux's search for built-in firmware. */
typeof(firmware_request_builtin_buf) __wrap_firmware_request_builtin_buf;
typeof(firmware_is_builtin) __wrap_firmware_is_builtin;

bool __wrap_firmware_request_builtin_buf(struct firmware *firmware, const char *name, void *buffer, size_t capacity)
{
    u64 bytes;
    const void *data = host_firmware(name, is_optional, &bytes);
    if (!data || (buffer && bytes > capacity))
        return false;
    *firmware = (struct firmware){.size = bytes, .data = data};
    if (buffer)
        memcpy(buffer, data, bytes);
    return true;
}

bool __wrap_firmware_is_builtin(const struct firmware *firmware)
{
    return !firmware->priv;
}
