/* When signal handlers run: never inside the library's locks, and after a blocking call has released what it held. */

#include <shoal/runtime.h>

#include "process/process.h"

__thread uint32_t handlers_run;
void (*cancellation_test)(void);

static __thread uint32_t depth;
static struct os_mutex tables;

void signals_run_due(void)
{
    signal_control_of(os_ipc_buffer())->due = false;
    signals_mask(0, 0);
}

void libc_lock(void)
{
    signals_hold();
    os_mutex_lock(&tables);
}

void libc_unlock(void)
{
    os_mutex_unlock(&tables);
    signals_release();
}

void blocking_begin(void)
{
    signals_hold();
    if (depth == 0 && cancellation_test)
        cancellation_test();
    depth++;
    signal_control_of(os_ipc_buffer())->interrupt = INTERRUPT_PARKED;
}

bool blocking_end(err_t err)
{
    volatile struct signal_control *control = signal_control_of(os_ipc_buffer());
    if (--depth == 0)
        control->interrupt = INTERRUPT_NEVER;
    handlers_run = control->held > 1 ? HANDLER_RAN | HANDLER_INTERRUPTS : 0; /* nested: the outer call decides */
    signals_release();
    if (err == E_INTERRUPTED && depth == 0 && cancellation_test)
        cancellation_test();
    return err == E_INTERRUPTED && !(handlers_run & HANDLER_INTERRUPTS);
}

err_t shoal_futex_wait(const uint32_t *word, uint32_t expected, uint64_t deadline)
{
    blocking_begin();
    err_t err = E_INTERRUPTED;
    if (!signal_control_of(os_ipc_buffer())->due)
        err = os_futex_wait(word, expected, deadline);
    blocking_end(err);
    return err;
}

bool blocking_was_handled(void)
{
    return handlers_run & HANDLER_RAN;
}

struct process_state process_own_state(void)
{
    struct process_state state = {0};
    os_control(os_process(), OP_PROCESS_STATE, (uint64_t)&state, 0, 0, 0);
    return state;
}
