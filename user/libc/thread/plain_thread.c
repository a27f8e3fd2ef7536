/* Threads of the C library and of the Linux runtime, which are no pthreads, and the end of every thread. */
#include <reent.h>
#include <shoal/runtime.h>

#include "process/process.h"

int shoal_thread_start(void (*entry)(void *), void *argument)
{
    struct os_thread *thread;
    const uint64_t mask = signals_mask(0, UINT64_MAX);
    const err_t err = os_thread_create(entry, argument, 0, PRIORITY_NORMAL, &thread);
    signals_mask(UINT64_MAX, mask);
    if (err)
        return libc_fail(EAGAIN);
    os_thread_detach(thread);
    return 0;
}

_Noreturn void shoal_thread_exit(void)
{
    if (poll_thread_ended)
        poll_thread_ended();
    _reclaim_reent(_REENT);
    os_thread_exit();
}
