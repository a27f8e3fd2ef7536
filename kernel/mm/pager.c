/* This file makes a thread wait for a page of a cache, and passes its fault to the pager.
 *
 * A *pager* is the server that supplies the pages (abi/pager.h). It *takes* the faults of all caches of one Budget,
 * one at a time, and later *answers* each by its id. A *serial* is a number that identifies a kernel object.
 *
 * 1. The record of a fault lies on the stack of the waiting thread. Only that thread adds it to the list and removes
 *    it, and nothing points to the record when the thread returns.
 * 2. A record names its Memory and its Budget by their serials, so either may be destroyed during the wait.
 * 3. A fault is taken at most once, and ids are not reused. A late answer therefore wakes no other thread.
 * 4. An answer does not promise that the page is present. The thread repeats its access, which may fault again.
 * 5. A wait ends with an answer, with the end of the thread, or at a deadline. Destroying the Budget answers all its
 *    faults with a failure. */
#include <abi/pager.h>
#include <kernel/capture.h>
#include <kernel/debug.h>

#define DYING_PATIENCE_S 2u /* a dying thread waits this long for a page with a lock that it holds */

struct waiting_fault {
    struct list node;
    struct page_fault request; /* it has an id once a pager has taken it */
    uint64_t budget;
    struct wait_queue thread;
    bool has_failed;
};

static struct list faults = LIST_INIT(faults);
static struct wait_queue pagers = {LIST_INIT(pagers.threads)};
static uint64_t last_id;

bool pager_await(void)
{
    struct thread *t = thread_current();
    const uint64_t page = t->missed_page;
    const struct region *r = page ? vm_region(t->process, page) : NULL;
    t->missed_page = 0;
    if (!r || !r->memory || r->memory->pager != r->memory->object.budget->object.serial)
        return false;
    struct waiting_fault f = {.request = {0, r->memory->object.serial, r->offset + (page - r->start), t->missed_store},
                              .budget = r->memory->pager};
    const uint64_t patience_s = t->pending & THREAD_DYING ? DYING_PATIENCE_S : PAGER_PATIENCE_S;
    list_append(&faults, &f.node);
    wait_queue_wake_all(&pagers);
    wait_queue_init(&f.thread);
    list_append(&f.thread.threads, &t->wait_node);
    t->wait = WAIT_QUEUE;
    t->call.fault = true; /* only the thread's end interrupts the wait */
    const err_t err = sched_block(clock_from_node(t->process->object.budget, time_now_ns() + patience_s * 1000000000));
    t->call.fault = false;
    ASSERT(list_empty(&f.thread.threads)); /* nothing may point into this stack frame */
    list_remove(&f.node);
    return err != E_TIMED_OUT && !f.has_failed;
}

void pager_answer(uint64_t budget_serial, uint64_t id, bool has_failed)
{
    list_for_each(node, &faults)
    {
        struct waiting_fault *f = container_of(node, struct waiting_fault, node);
        if (f->budget == budget_serial && (id == ALL_FAULTS || f->request.id == id)) {
            f->has_failed = has_failed;
            wait_queue_wake_all(&f->thread);
        }
    }
}

err_t pager_next_fault(uint64_t budget_serial, uint64_t to)
{
    do {
        list_for_each(node, &faults)
        {
            struct waiting_fault *f = container_of(node, struct waiting_fault, node);
            if (f->budget == budget_serial && !f->request.id) {
                f->request.id = ++last_id;
                return copy_to_user(to, &f->request, sizeof f->request);
            }
        }
    } while (wait_queue_block(&pagers, DEADLINE_NEVER) == E_OK);
    return E_INTERRUPTED;
}
