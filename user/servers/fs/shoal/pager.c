/* Serves page faults as tasks. */
#include "shoal/pager.h"

static err_t serve_as_task(struct fault_loop *loop, const struct page_fault *fault)
{
    tasks_lock();
    const err_t err = ((struct pager *)loop)->serve(fault);
    tasks_unlock();
    return err;
}

err_t pager_start(struct pager *pager, handle_t budget)
{
    if (!pager->loop.serve)
        pager->loop = (struct fault_loop){.serve = serve_as_task, .start_thread = thread_start};
    return fault_loop_start(&pager->loop, budget);
}
