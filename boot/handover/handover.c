/* The last steps: the boot services end, and the kernel begins on page tables and a stack of the loader's own. */
#include "loader.h"

#include "memory_map.h"
#include "switch_paging.h"

#define STACK_BYTES      65536ull
#define EXIT_TRIES       8
#define MAP_SPARE        16
#define PAGE_TABLE_FLAGS 3ull /* present, writable */
#define PAGE_LARGE       0x80ull
#define LARGE_PAGE       (2ull << 20)

/* An identity map of the first 4 GiB: the firmware's own tables may forbid execution, and lie in memory that the kernel
 * is free to reuse. */
static UINT64 make_page_tables(void)
{
    UINT64 *tables = pages_below_4g(6 * PAGE, EfiLoaderData);
    UINT64 *directories = tables + 2 * 512, *pointers = tables + 512;
    tables[0] = (UINT64)pointers | PAGE_TABLE_FLAGS;
    for (UINT64 i = 0; i < 4; i++)
        pointers[i] = (UINT64)(directories + i * 512) | PAGE_TABLE_FLAGS;
    for (UINT64 i = 0; i < 4 * 512; i++)
        directories[i] = i * LARGE_PAGE | PAGE_TABLE_FLAGS | PAGE_LARGE;
    return (UINT64)tables;
}

struct map {
    UINT8 *base;
    UINTN room, bytes, key, stride;
};

static void map_room(struct map *map)
{
    UINT32 version;
    map->bytes = 0;
    BS->GetMemoryMap(&map->bytes, NULL, &map->key, &map->stride, &version);
    map->room = map->bytes + MAP_SPARE * map->stride;
    map->base = pages_below_4g(map->room, EfiLoaderData);
}

/* After the first failure only these two services may be called: the firmware may have shut down others. */
static EFI_STATUS exit_boot_services(EFI_HANDLE image, struct map *map)
{
    EFI_STATUS status = EFI_INVALID_PARAMETER;
    UINT32 version;
    for (unsigned i = 0; i < EXIT_TRIES && status != EFI_SUCCESS; i++) {
        map->bytes = map->room;
        status = BS->GetMemoryMap(&map->bytes, (EFI_MEMORY_DESCRIPTOR *)map->base, &map->key, &map->stride, &version);
        if (status == EFI_SUCCESS)
            status = BS->ExitBootServices(image, map->key);
    }
    return status;
}

void handover(EFI_HANDLE image, struct boot_info *info, UINT64 entry)
{
    struct map map;
    UINT64 page_tables = make_page_tables();
    void *low_code = executable_copy(switch_paging, (UINT64)(switch_paging_end - switch_paging));
    UINT64 stack_top = (UINT64)pages_below_4g(STACK_BYTES, EfiLoaderData) + STACK_BYTES;
    map_room(&map);
    EFI_STATUS status = exit_boot_services(image, &map);
    if (EFI_ERROR(status)) /* consoles may be gone already; it is still the best that can be done */
        stop_status("ExitBootServices failed", "ExitBootServices", status, "report this firmware");
    info->memory_count = memory_map_convert(map.base, map.bytes, map.stride, info->memory, BOOT_MEMORY_MAX);
    info->unused_mib = memory_map_unused_mib(map.base, map.bytes, map.stride, info->memory, info->memory_count);
    ((switch_paging_call *)low_code)((UINT64)info, entry, stack_top, page_tables, 0);
    __builtin_unreachable();
}
