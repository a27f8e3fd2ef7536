/* Each CPU's stock of free pages, for the faults that it serves as a sharer of the kernel lock.
 *
 * - Pages in stock count as free, and go back when the machine has no others.
 * - A CPU notes what it uses, for one process at a time. The next holder of the lock charges it.
 * - That charge cannot fail: until then, each of N CPUs uses at most 1/N of the room that the limits left. */
#include <kernel/lock.h>
#include <kernel/mm.h>

#include "vm_local.h"

#define BATCHES_MAX  16u
#define MEMORY_SHARE 128u /* all stocks together aim at no more than this part of memory */

static struct stock {
    _Alignas(64) struct process *user; /* of the next two; NULL: nothing to settle */
    uint32_t used_pages, faults;
    uint32_t pages, batch_count;
    struct free_batch batches[BATCHES_MAX]; /* none is empty */
} stocks[CPUS_MAX];

uint64_t stocked_pages;

static struct stock *stock_here(void)
{
    return &stocks[cpu_this()->index];
}

void stock_refill(void)
{
    struct stock *s = stock_here();
    const uint64_t wanted = smaller(HUGE_PAGES, pages_total() / MEMORY_SHARE / cpu_count());
    assert(kernel_lock_held());
    if (s->pages > wanted / 2)
        return;
    while (s->pages < wanted && s->batch_count < BATCHES_MAX) {
        const uint32_t pages = page_alloc_batch(&s->batches[s->batch_count]);
        if (!pages)
            return;
        s->batch_count++;
        s->pages += pages;
        stocked_pages += pages;
    }
}

bool stocks_give_back(void)
{
    const bool had_pages = stocked_pages > 0;
    for (struct stock *s = stocks; stocked_pages; s++) {
        while (s->batch_count)
            page_free_batch(&s->batches[--s->batch_count]);
        stocked_pages -= s->pages;
        s->pages = 0;
    }
    return had_pages;
}

bool stock_serves(const struct process *p)
{
    return !stock_here()->user || stock_here()->user == p;
}

uint64_t stock_next(const struct process *p)
{
    const struct stock *s = stock_here();
    if (!s->pages || !budget_has_room(p->object.budget, (s->used_pages + 1ull) * cpu_count() * PAGE_BYTES))
        return PAGE_NONE;
    const struct free_batch *batch = &s->batches[s->batch_count - 1];
    return (batch->word * 64 + (uint64_t)__builtin_ctzll(batch->bits)) * PAGE_BYTES;
}

void stock_note_fault(struct process *p, bool took_page)
{
    struct stock *s = stock_here();
    assert(kernel_is_shared() && stock_serves(p));
    s->user = p;
    s->faults++;
    if (!took_page)
        return;
    uint64_t *bits = &s->batches[s->batch_count - 1].bits;
    *bits &= *bits - 1;
    s->batch_count -= !*bits;
    s->pages--;
    s->used_pages++;
}

void stock_settle(uint32_t cpu)
{
    struct stock *s = &stocks[cpu];
    if (!s->user)
        return;
    faults_count(s->user, s->faults, s->used_pages);
    stocked_pages -= s->used_pages;
    s->user = NULL;
    s->used_pages = s->faults = 0;
}
