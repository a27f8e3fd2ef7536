#include <os/pager.h>
#include <pager/fault_loop.h>

#define ADD(counter, amount) __atomic_add_fetch(&(counter), (uint32_t)(amount), __ATOMIC_SEQ_CST)

static void further_thread(void *loop);

static void uncount_thread(struct fault_loop *loop)
{
    ADD(loop->idle_threads, -1);
    ADD(loop->threads, -1);
}

static err_t add_thread(struct fault_loop *loop, void (*run)(void *))
{
    ADD(loop->idle_threads, 1);
    const err_t err = ADD(loop->threads, 1) <= FAULT_THREADS_MAX ? loop->start_thread(run, loop) : E_FULL;
    if (err)
        uncount_thread(loop);
    return err;
}

static void serve_faults(struct fault_loop *loop, uint64_t first_answer)
{
    struct page_fault fault = {.id = first_answer};
    for (bool has_failed = false;;) {
        const err_t err = os_next_fault(loop->budget, &fault, has_failed);
        if (err == E_INTERRUPTED) {
            fault.id = 0; /* the answer has been delivered */
            continue;
        }
        if (err)
            break;
        if (ADD(loop->idle_threads, -1) == 0)
            (void)add_thread(loop, further_thread);
        has_failed = loop->serve(loop, &fault) != E_OK;
        ADD(loop->idle_threads, 1);
    }
    uncount_thread(loop);
}

static void first_thread(void *loop)
{
    serve_faults(loop, ALL_FAULTS);
}

static void further_thread(void *loop)
{
    serve_faults(loop, 0);
}

err_t fault_loop_start(struct fault_loop *loop, handle_t budget)
{
    if (__atomic_load_n(&loop->threads, __ATOMIC_SEQ_CST))
        return E_OK;
    loop->budget = budget;
    return add_thread(loop, first_thread);
}
