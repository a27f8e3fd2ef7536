/* The headers of a program, Linux's or Shoal's: what is accepted lies within the file and within user addresses. */
#include <base/elf.h>

#include "fuzz.h"

#define FILE_BYTES (1u << 20) /* the input, then zeros */

static bool is_inside(uint64_t offset, uint64_t bytes, uint64_t end)
{
    return offset <= end && bytes <= end - offset;
}

static void check_linux(const uint8_t *file, size_t bytes)
{
    static struct elf_linux e;
    const struct elf_source source = elf_in_memory(file, bytes);
    if (elf_linux_read(&source, &e) != E_OK)
        return;
    MUST(e.low <= e.entry && e.entry < e.high && e.high <= 1ull << 47 && (e.low | e.high) % PAGE_BYTES == 0);
    MUST(memchr(e.interpreter, 0, sizeof e.interpreter));
    for (const struct elf_program *p = e.headers; p < e.headers + e.count; p++) {
        if (p->type != ELF_LOAD || !p->memory_bytes)
            continue;
        MUST(p->address >= e.low && is_inside(p->address, p->memory_bytes, e.high));
        MUST(p->file_bytes <= p->memory_bytes && (!p->file_bytes || is_inside(p->offset, p->file_bytes, bytes)));
    }
}

static void check_native(const uint8_t *file, size_t bytes)
{
    struct elf_plan plan;
    uint64_t end = ELF_VA_LOW;
    if (elf_plan(file, bytes, &plan, NULL) != E_OK)
        return;
    for (const struct elf_segment *s = plan.segments; s < plan.segments + plan.count; s++) {
        MUST(s->address >= end && is_inside(s->address, s->bytes, ELF_VA_HIGH) && s->file_bytes <= s->bytes);
        MUST(!s->file_bytes || is_inside(s->file_offset, s->file_bytes, bytes));
        end = s->address + s->bytes;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    static uint8_t padded[FILE_BYTES];
    if (bytes > sizeof padded)
        return 0;
    check_linux(data, bytes);
    check_native(data, bytes);
    memcpy(padded, data, bytes);
    check_linux(padded, sizeof padded);
    check_native(padded, sizeof padded);
    memset(padded, 0, bytes);
    return 0;
}
