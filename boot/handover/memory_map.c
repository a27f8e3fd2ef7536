#include "memory_map.h"

#include <base/compare.h>
#include <base/memory_ranges.h>

#define PAGE       4096ull
#define RANGES_MAX 1024u

/* EFI_MEMORY_TYPE, as far as they differ for us. */
enum {
    EFI_LOADER_CODE = 1,
    EFI_LOADER_DATA = 2,
    EFI_BOOT_CODE = 3,
    EFI_BOOT_DATA = 4,
    EFI_RUNTIME_CODE = 5,
    EFI_RUNTIME_DATA = 6,
    EFI_CONVENTIONAL = 7,
    EFI_UNUSABLE = 8,
    EFI_ACPI_RECLAIM = 9,
    EFI_ACPI_NVS = 10,
    EFI_UNACCEPTED = 15
};

enum { EFI_WRITE_BACK = 0x8, EFI_SPECIFIC_PURPOSE = 0x40000 }; /* attributes */

struct efi_descriptor {
    uint32_t type, pad;
    uint64_t physical, virtual, pages, attributes;
};

static uint32_t kind_of(uint32_t efi_type)
{
    switch (efi_type) {
    case EFI_BOOT_CODE:
    case EFI_BOOT_DATA:
    case EFI_CONVENTIONAL:
        return BOOT_MEMORY_USABLE;
    case EFI_LOADER_CODE:
    case EFI_LOADER_DATA:
        return BOOT_MEMORY_LOADER;
    case EFI_RUNTIME_CODE:
    case EFI_RUNTIME_DATA:
    case EFI_ACPI_NVS:
        return BOOT_MEMORY_FIRMWARE;
    case EFI_ACPI_RECLAIM:
        return BOOT_MEMORY_ACPI;
    default:
        return BOOT_MEMORY_RESERVED;
    }
}

/* Memory that cannot be cached, or that the firmware sets aside for a special purpose, is not for general use. */
static uint32_t kind_of_range(const struct efi_descriptor *d)
{
    const uint32_t kind = kind_of(d->type);
    const bool ordinary = (d->attributes & EFI_WRITE_BACK) && !(d->attributes & EFI_SPECIFIC_PURPOSE);
    return kind == BOOT_MEMORY_USABLE && !ordinary ? BOOT_MEMORY_RESERVED : kind;
}

static void drop_smallest_usable(struct boot_memory *map, uint32_t *count)
{
    uint32_t victim = *count - 1;
    for (uint32_t i = 0; i < *count; i++)
        if (map[i].kind == BOOT_MEMORY_USABLE &&
            (map[victim].kind != BOOT_MEMORY_USABLE || map[i].bytes < map[victim].bytes))
            victim = i;
    for (uint32_t i = victim + 1; i < *count; i++)
        map[i - 1] = map[i];
    --*count;
}

uint32_t memory_map_convert(const void *descriptors, uint64_t bytes, uint64_t stride, struct boot_memory *map,
                            uint32_t max)
{
    static struct boot_memory given[RANGES_MAX], all[2 * RANGES_MAX];
    uint32_t count = 0;
    if (stride < sizeof(struct efi_descriptor))
        return 0;
    for (uint64_t at = 0; at + stride <= bytes && count < RANGES_MAX; at += stride) {
        const struct efi_descriptor *d = (const void *)((const uint8_t *)descriptors + at);
        if (d->pages == 0 || d->pages > (UINT64_MAX - d->physical) / PAGE)
            continue;
        given[count++] = (struct boot_memory){d->physical, d->pages * PAGE, kind_of_range(d), 0};
    }
    count = memory_ranges_resolve(given, count, all, 2 * RANGES_MAX);
    while (count > max)
        drop_smallest_usable(all, &count);
    for (uint32_t i = 0; i < count; i++)
        map[i] = all[i];
    return count;
}

uint32_t memory_map_unused_mib(const void *descriptors, uint64_t bytes, uint64_t stride, const struct boot_memory *map,
                               uint32_t count)
{
    uint64_t pages = 0;
    for (uint64_t at = 0; stride >= sizeof(struct efi_descriptor) && at + stride <= bytes; at += stride) {
        const struct efi_descriptor *d = (const void *)((const uint8_t *)descriptors + at);
        if (kind_of(d->type) == BOOT_MEMORY_USABLE || d->type == EFI_UNUSABLE || d->type == EFI_UNACCEPTED)
            pages += d->pages;
    }
    for (uint32_t i = 0; i < count; i++)
        if (map[i].kind == BOOT_MEMORY_USABLE)
            pages -= smaller(pages, map[i].bytes / PAGE);
    return (uint32_t)smaller(pages * PAGE >> 20, UINT32_MAX);
}
