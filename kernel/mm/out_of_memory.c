/* A page fault or a call for a task found no memory: the largest program below the exhausted Budget ends. If the node
 * itself is exhausted, tasks within their reservation and small programs of sessions go last, and a task counts and
 * ends as a whole.
 *
 * A task counts by its use above its reservation, and ends with EXIT_MEMORY_NODE. A system call for a running task,
 * such as fork, is treated like a page fault, so that the task does not fail by itself. Only mlock and single requests
 * of 1 MiB or more get an error. */
#include <kernel/process.h>
#include <kernel/sched.h>

#define RETRY_NS 1000000ull

static uint64_t own_bytes(const struct budget *b)
{
    uint64_t bytes = b->used - b->cow_bytes;
    list_for_each(node, &b->children) bytes -= container_of(node, struct budget, sibling)->used;
    return bytes;
}

/* Of a program that uses `bytes` on an exhausted node; the highest goes first. */
static uint64_t exposure(const struct budget *b, uint64_t bytes)
{
    const uint64_t exposed = 1ull << 63;
    const struct budget *sharer = b->sharer;
    if (!sharer->share.batch)
        return bytes | (sharer->used >= SHARE_SMALL_BYTES ? exposed : 0);
    return share_covers(b, 0) ? sharer->used : (sharer->used - sharer->share.reserved_bytes) | exposed;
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
        if (bytes && top == &root_budget)
            bytes = exposure(b, bytes);
        if (bytes > most) {
            most = bytes;
            largest = p;
        }
    }
    return largest;
}

static bool is_being_freed(struct budget *top)
{
    budget_for_each_process(p, top)
    {
        if (p->sheds)
            return true;
    }
    return false;
}

bool out_of_memory_resolve(void)
{
    struct process *victim = budget_exhausted ? largest_program(budget_exhausted) : NULL;
    if (!list_empty(&memory_deferred)) {
        memory_deferred_work();
        return true;
    }
    if (!victim)
        return false;
    if (!thread_current()->process->ending && is_being_freed(budget_exhausted)) {
        thread_pause(RETRY_NS);
        return true;
    }
    struct budget *sharer = victim->object.budget->sharer;
    if (budget_exhausted == &root_budget && sharer->share.batch)
        tree_kill(sharer, EXIT_MEMORY, EXIT_MEMORY_NODE);
    if (victim == thread_current()->process)
        return false;
    process_kill(victim, EXIT_MEMORY, 0);
    thread_pause(RETRY_NS);
    return true;
}

/* A task that is killed is queued again, but one whose fork or malloc fails would count as failed. The caller may be a
 * server that works for the task. A task that has not started displaces nobody. */
bool out_of_memory_resolve_call(void)
{
    if (!budget_refused || !budget_refused->share.batch || budget_exhausted != &root_budget)
        return false;
    budget_for_each_process(p, budget_refused)
    {
        if (p->started && !p->ending)
            return out_of_memory_resolve() && !thread_current()->process->ending;
    }
    return false;
}
