#include <base/memory_ranges.h>

enum { NO_KIND = 0 };

static uint32_t strictness(uint32_t kind)
{
    static const uint8_t by_kind[] = {[BOOT_MEMORY_USABLE] = 1,
                                      [BOOT_MEMORY_LOADER] = 2,
                                      [BOOT_MEMORY_ACPI] = 3,
                                      [BOOT_MEMORY_FIRMWARE] = 4,
                                      [BOOT_MEMORY_RESERVED] = 5};
    return by_kind[kind];
}

/* The stretch from `at` to the next address at which a range begins or ends. It is empty after the last. */
static struct boot_memory stretch_at(const struct boot_memory *ranges, uint32_t count, uint64_t at)
{
    struct boot_memory stretch = {.base = at, .kind = NO_KIND};
    for (const struct boot_memory *r = ranges; r < ranges + count; r++) {
        const uint64_t end = r->base + r->bytes, boundary = r->base > at ? r->base : end;
        if (end <= at)
            continue;
        if (!stretch.bytes || boundary - at < stretch.bytes)
            stretch.bytes = boundary - at;
        if (r->base <= at && strictness(r->kind) > strictness(stretch.kind))
            stretch.kind = r->kind;
    }
    return stretch;
}

uint32_t memory_ranges_resolve(const struct boot_memory *ranges, uint32_t count, struct boot_memory *out, uint32_t room)
{
    uint32_t used = 0, kind_before = NO_KIND;
    for (struct boot_memory s = stretch_at(ranges, count, 0); s.bytes;
         s = stretch_at(ranges, count, s.base + s.bytes)) {
        if (s.kind != NO_KIND && s.kind == kind_before)
            out[used - 1].bytes += s.bytes;
        else if (s.kind != NO_KIND && used == room)
            break;
        else if (s.kind != NO_KIND)
            out[used++] = s;
        kind_before = s.kind;
    }
    return used;
}
