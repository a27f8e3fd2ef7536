/* Which pages go into the file. The kernel lists the resident ones, so a large reservation costs nothing. */
#include <abi/paging.h>
#include <string.h>
#include <sys/param.h>

#include "core.h"

#define SMALL_BYTES (1u << 20)

/* `subject` is the Process, for its private pages, or a Memory that begins at the address `base`. */
static void write_resident(handle_t subject, uint64_t base, struct core_range range)
{
    static alignas(PAGE_BYTES) uint8_t pages[PAGE_BATCH_PAGES][PAGE_BYTES];
    struct page_batch batch = {.next = range.start - base, .end = range.end - base, .pages = (uint64_t)pages};
    while (batch.next < batch.end) {
        const err_t err = capture(OP_CAPTURE_PAGES, subject, (uint64_t)&batch, NULL, 0).err;
        if (err == E_NOT_SUPPORTED) /* a device, or a file in /data */
            return;
        require(err);
        for (uint32_t i = 0; i < batch.count; i++)
            if (!output_page(base + batch.entries[i], pages[i]))
                return;
    }
}

/* Of a file, the changed pages suffice. An ELF header is added, because it tells the debugger which build this is. */
static void write_private_file(struct core_range range)
{
    uint8_t page[PAGE_BYTES];
    if (peek(range.start, page, sizeof page) && memcmp(page, "\177ELF", 4) == 0 && output_page(range.start, page))
        range.start += PAGE_BYTES;
    write_resident(crashed.process, 0, range);
}

static void write_readable(struct core_range range)
{
    uint8_t page[PAGE_BYTES];
    for (uint64_t at = range.start; at < range.end; at += PAGE_BYTES)
        if (peek(at, page, sizeof page) && !output_page(at, page))
            return;
}

/* The runtime's constants hold the vDSO, and no file that the debugger knows has them. */
static bool has_vdso(const struct captured_region *r)
{
    enum { AT_SYSINFO_EHDR = 33 };
    uint64_t first[2];
    return peek(crashed.settings.auxiliary.address, first, sizeof first) && first[0] == AT_SYSINFO_EHDR &&
           r->start <= first[1] && first[1] < r->end;
}

static void write_range(const struct captured_region *r, handle_t memory, struct core_range range)
{
    const bool is_private = r->flags & VM_PRIVATE, is_writable = r->flags & VM_WRITE;
    if (range.start >= range.end)
        return;
    output_range(range, r->flags, !memory || !is_private);
    if (!memory)
        write_resident(crashed.process, 0, range);
    else if (r->end - r->start <= SMALL_BYTES && ((is_private && is_writable) || has_vdso(r)))
        write_readable(range);
    else if (is_private)
        write_private_file(range);
    else if (is_writable)
        write_resident(memory, r->start - r->offset, range);
}

static void write_region(uint64_t address)
{
    const struct core_settings *s = &crashed.settings;
    struct captured_region r = {0};
    const struct sys_result found = capture(OP_CAPTURE_REGION, crashed.process, address, &r, true);
    require(found.err);
    const handle_t memory = (handle_t)found.value;
    uint64_t at = r.start;
    for (const struct core_range *x = s->exclusions; x < s->exclusions + s->exclusion_count && x->start < r.end; x++) {
        write_range(&r, memory, (struct core_range){at, x->start & ~(PAGE_BYTES - 1)});
        at = MAX(at, MAX(x->start, x->end) & ~(PAGE_BYTES - 1));
    }
    write_range(&r, memory, (struct core_range){at, r.end});
    if (memory)
        os_handle_close(memory);
}

/* In this order, a file that reaches its limit still gives a backtrace. */
enum rank { SMALL_REGIONS, STACKS, LARGE_REGIONS, RANKS };

static enum rank rank_of(const struct captured_region *r)
{
    if (r->end - r->start <= SMALL_BYTES)
        return SMALL_REGIONS;
    for (size_t i = 0; i < crashed.thread_count; i++)
        if (r->start <= crashed.threads[i].registers.rsp && crashed.threads[i].registers.rsp < r->end)
            return STACKS;
    return LARGE_REGIONS;
}

void memory_write(void)
{
    for (enum rank rank = 0; rank < RANKS; rank++) {
        struct captured_region r = {0};
        for (;;) {
            const err_t err = capture(OP_CAPTURE_REGION, crashed.process, r.end, &r, false).err;
            if (err == E_NOT_FOUND)
                break;
            require(err);
            if (r.flags & VM_READ && !r.pinned && rank_of(&r) == rank)
                write_region(r.start);
        }
    }
}
