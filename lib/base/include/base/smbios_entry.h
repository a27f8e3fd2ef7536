/* The SMBIOS entry point, for the loader and the kernel. */
#pragma once

#include <abi/types.h>

static inline bool smbios_begins(const uint8_t *p, const char *with)
{
    for (; *with; p++, with++)
        if (*p != (uint8_t)*with)
            return false;
    return true;
}

static inline uint64_t smbios_number(const uint8_t *p, unsigned bytes)
{
    uint64_t value = 0;
    for (unsigned i = 0; i < bytes; i++)
        value |= (uint64_t)p[i] << (8 * i);
    return value;
}

/* Where the structures lie, from an entry point of either format. */
static inline bool smbios_entry(const void *entry, uint64_t *table_out, uint64_t *bytes_out)
{
    const uint8_t *p = entry;
    if (smbios_begins(p, "_SM3_")) {
        *bytes_out = smbios_number(p + 0x0c, 4);
        *table_out = smbios_number(p + 0x10, 8);
        return true;
    }
    if (smbios_begins(p, "_SM_")) {
        *bytes_out = smbios_number(p + 0x16, 2);
        *table_out = smbios_number(p + 0x18, 4);
        return true;
    }
    return false;
}
