/* Which pages are in memory. */
#include <shoal/page_counts.h>
#include <string.h>

#include "memory/mapping.h"
#include "memory/page_marks.h"

static struct sys_result describe(uint64_t at, uint64_t end, uint8_t states[RESIDENCE_PAGES])
{
    return os_control(os_process(), OP_PROCESS_RESIDENCE, at, (end - at) / PAGE_BYTES, (uint64_t)states, 0);
}

int mincore(void *start, size_t bytes, unsigned char *resident)
{
    uint8_t states[RESIDENCE_PAGES] = {0};
    if (pages_apply(start, bytes, PAGES_CHECK))
        return -1;
    for (uint64_t at = (uint64_t)start, end = at + pages_up(bytes); at < end;) {
        const struct sys_result run = describe(at, end, states);
        if (run.err)
            return libc_fail(ENOMEM);
        for (uint64_t i = 0; i < run.value; i++)
            *resident++ = i < RESIDENCE_PAGES && states[i] != RESIDENCE_ABSENT;
        at += run.value * PAGE_BYTES;
    }
    return 0;
}

static void count_run(uint64_t at, uint64_t pages, const uint8_t *states, struct shoal_page_counts *counts)
{
    static const uint8_t all_absent[RESIDENCE_PAGES];
    if (pages > RESIDENCE_PAGES || memcmp(states, all_absent, pages) == 0) {
        counts->pages[RESIDENCE_ABSENT] += pages;
        return;
    }
    const uint64_t locked = marked_bytes(MARK_LOCKED, at, pages * PAGE_BYTES) / PAGE_BYTES;
    for (uint64_t i = 0; i < pages; i++) {
        counts->pages[states[i]]++;
        if (locked && states[i] >= RESIDENCE_VIEWED &&
            (locked == pages || marked_bytes(MARK_LOCKED, at + i * PAGE_BYTES, PAGE_BYTES)))
            counts->locked_pages++;
    }
}

void shoal_count_pages(uint64_t start, uint64_t end, struct shoal_page_counts *counts_out)
{
    uint8_t states[RESIDENCE_PAGES] = {0};
    struct sys_result run = {0};
    *counts_out = (struct shoal_page_counts){0};
    for (uint64_t at = start; at < end; at += run.value * PAGE_BYTES) {
        run = describe(at, end, states);
        if (run.err)
            break;
        count_run(at, run.value, states, counts_out);
    }
}
