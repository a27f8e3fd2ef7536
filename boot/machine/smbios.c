#include "smbios.h"

#include <base/smbios_table.h>

#define TYPE_SYSTEM 1
#define UUID_OFFSET 8

/* The first three fields are little-endian in the table (SMBIOS 2.6 and later) and big-endian when written. */
static void take_uuid(const uint8_t *raw, uint8_t uuid[16])
{
    static const uint8_t order[16] = {3, 2, 1, 0, 5, 4, 7, 6, 8, 9, 10, 11, 12, 13, 14, 15};
    for (unsigned i = 0; i < 16; i++)
        uuid[i] = raw[order[i]];
}

static bool meaningless(const uint8_t *uuid)
{
    unsigned zeroes = 0, ones = 0;
    for (unsigned i = 0; i < 16; i++) {
        zeroes += uuid[i] == 0;
        ones += uuid[i] == 0xff;
    }
    return zeroes == 16 || ones == 16;
}

bool smbios_uuid(const void *table, uint64_t table_bytes, uint8_t uuid_out[16])
{
    const uint8_t *system = smbios_find(table, table_bytes, TYPE_SYSTEM, 0);
    if (!system || system[SMBIOS_LENGTH] < UUID_OFFSET + 16)
        return false;
    take_uuid(system + UUID_OFFSET, uuid_out);
    return !meaningless(uuid_out);
}
