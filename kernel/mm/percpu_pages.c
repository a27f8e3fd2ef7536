/* This file keeps a list of free pages for each CPU, so that several CPUs can serve page faults at once.
 *
 * Such a CPU is a *sharer* of the kernel lock (kernel/lock.h). It may neither call the page allocator nor charge a
 * Budget; only the lock's exclusive *holder* may. A *batch* is up to 64 free pages from one word of the allocator's
 * bitmap. To *settle* a list is to charge the pages that were taken from it.
 *
 * 1. A sharer takes pages only from its own CPU's list. Only a holder refills a list or gives its pages back.
 * 2. The pages in the lists count as free. They go back to the allocator when it cannot serve a request.
 * 3. A sharer records what it takes, for one process at a time. Every list is settled before the next holder starts.
 * 4. That charge cannot fail, because until then each of N CPUs takes at most 1/N of what the Budget's limits left. */
#include <kernel/lock.h>
#include <kernel/mm.h>

#include "vm_local.h"

#define BATCHES_MAX  16u
#define MEMORY_SHARE 128u /* all lists together aim at no more than this part of memory */

static struct percpu_list {
    alignas(64) struct process *user; /* the process that the next two count for; NULL if settled */
    uint32_t used_pages, faults;
    uint32_t pages, batch_count;
    struct free_batch batches[BATCHES_MAX]; /* none is empty */
} lists[CPUS_MAX];

uint64_t percpu_pages;

static struct percpu_list *list_here(void)
{
    return &lists[cpu_this()->index];
}

void percpu_pages_refill(void)
{
    struct percpu_list *s = list_here();
    const uint64_t wanted = smaller(HUGE_PAGES, pages_total() / MEMORY_SHARE / cpu_count());
    ASSERT(kernel_lock_held() && !s->user);
    if (s->pages > wanted / 2)
        return;
    while (s->pages < wanted && s->batch_count < BATCHES_MAX) {
        const uint32_t pages = page_alloc_batch(&s->batches[s->batch_count]);
        if (!pages)
            return;
        s->batch_count++;
        s->pages += pages;
        percpu_pages += pages;
    }
}

bool percpu_pages_give_back(void)
{
    const bool had_pages = percpu_pages > 0;
    for (struct percpu_list *s = lists; percpu_pages; s++) {
        ASSERT(s < lists + CPUS_MAX && !s->user);
        for (; s->batch_count; s->batch_count--)
            page_free_batch(&s->batches[s->batch_count - 1]);
        percpu_pages -= s->pages;
        s->pages = 0;
    }
    return had_pages;
}

bool percpu_pages_serves(const struct process *p)
{
    return !list_here()->user || list_here()->user == p;
}

uint64_t percpu_pages_next(const struct process *p)
{
    const struct percpu_list *s = list_here();
    if (!s->pages || !budget_has_room(p->object.budget, (s->used_pages + 1ull) * cpu_count() * PAGE_BYTES))
        return PAGE_NONE;
    const struct free_batch *batch = &s->batches[s->batch_count - 1];
    return (batch->word * 64 + (uint64_t)__builtin_ctzll(batch->bits)) * PAGE_BYTES;
}

void percpu_pages_note_fault(struct process *p, bool took_page)
{
    struct percpu_list *s = list_here();
    ASSERT(kernel_is_shared() && percpu_pages_serves(p));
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

void percpu_pages_settle(uint32_t cpu)
{
    struct percpu_list *s = &lists[cpu];
    if (!s->user)
        return;
    ASSERT(s->used_pages <= percpu_pages);
    faults_count(s->user, s->faults, s->used_pages);
    percpu_pages -= s->used_pages;
    s->user = NULL;
    s->used_pages = s->faults = 0;
}
