/* A page fault found no memory: the largest program below the exhausted Budget ends. */
#include <kernel/process.h>
#include <kernel/sched.h>

#define RETRY_NS 1000000ull

static uint64_t own_bytes(const struct budget *b)
{
    uint64_t bytes = b->used - b->cow_bytes;
    list_for_each(node, &b->children) bytes -= container_of(node, struct budget, sibling)->used;
    return bytes;
}

/* Pages shared since fork count half, so that a process that copies them outweighs one that does not.
 * One that is ending already counts: its memory is about to be free, and no second process has to end. */
static struct process *largest_program(struct budget *top)
{
    struct process *largest = NULL;
    uint64_t most = 0;
    budget_for_each_process(p, top)
    {
        const struct budget *b = p->object.budget;
        uint64_t bytes =
            (b->flags & BUDGET_PROGRAMS) && p->started && !p->ended ? own_bytes(b) + p->cow_pages * PAGE_BYTES / 2 : 0;
        if (bytes > most) {
            most = bytes;
            largest = p;
        }
    }
    return largest;
}

bool out_of_memory_resolve(void)
{
    struct process *victim = budget_exhausted ? largest_program(budget_exhausted) : NULL;
    if (!list_empty(&memory_deferred)) {
        memory_deferred_work();
        return true;
    }
    if (!victim || victim == thread_current()->process)
        return false;
    process_kill(victim, EXIT_MEMORY, 0);
    thread_pause(RETRY_NS);
    return true;
}
