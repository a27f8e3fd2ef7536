/* Keeps a copy of the SMBIOS table for drivers, whose quirks depend on the machine's names. It is made at boot, because
 * some firmware leaves the table in memory that programs get later. */
#include <base/mem.h>
#include <base/smbios_entry.h>
#include <kernel/arch.h>
#include <kernel/bundle.h>
#include <kernel/device.h>
#include <kernel/init.h>
#include <kernel/mm.h>

enum { ENTRY_BYTES = 32, TABLE_BYTES_MAX = 65536 };

static void *table;
static uint64_t table_bytes;

static void copy_table(void)
{
    const uint64_t entry = boot_info_get()->smbios;
    uint64_t address;
    if (!entry || !smbios_entry(kmap_device(entry, ENTRY_BYTES), &address, &table_bytes) || !table_bytes)
        return;
    if (table_bytes > TABLE_BYTES_MAX)
        table_bytes = TABLE_BYTES_MAX;
    table = memcpy(boot_alloc(table_bytes), kmap_device(address, table_bytes), table_bytes);
}
INIT_HOOK(INIT_DEVICES, copy_table);

const void *device_smbios(uint64_t *bytes_out)
{
    *bytes_out = table_bytes;
    return table;
}
