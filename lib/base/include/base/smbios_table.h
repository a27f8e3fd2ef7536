/* Searches the SMBIOS structure table. Each structure begins with its type and length, and is followed by strings. */
#pragma once

#include <abi/types.h>

enum { SMBIOS_LENGTH = 1, SMBIOS_HEADER_BYTES = 4, SMBIOS_TYPE_END = 127 };

/* The n-th structure of a type, or NULL. Its whole length lies within the table. */
static inline const uint8_t *smbios_find(const uint8_t *table, uint64_t bytes, uint8_t type, uint32_t n)
{
    for (uint64_t at = 0; at + SMBIOS_HEADER_BYTES <= bytes; at += 2) {
        const uint8_t length = table[at + SMBIOS_LENGTH];
        if (length < SMBIOS_HEADER_BYTES || at + length > bytes || table[at] == SMBIOS_TYPE_END)
            return NULL;
        if (table[at] == type && n-- == 0)
            return table + at;
        at += length;
        while (at + 1 < bytes && (table[at] || table[at + 1])) /* two zero bytes end the strings */
            at++;
    }
    return NULL;
}
