/* A *companion* is a child process that shares its parent's memory, descriptors and directories, and sends no signal
 * when it ends. A program creates one in order to trace its own threads, as the leak sanitizer does.
 *
 * It is a thread of the parent that is not among `tasks`, and whose id serves as its pid. It blocks all signals, and
 * the calls that need a process of its own fail. A process has at most one. */
#include <idl/tracing.h>
#include <os/syscall.h>
#include <unistd.h>

#include "../linux.h"

enum { ABSENT, RUNNING, ENDED };

static uint32_t state;
static pid_t companion;
static int exit_status;

long companion_create(const struct clone_request *request)
{
    if (!__atomic_compare_exchange_n(&state, &(uint32_t){ABSENT}, RUNNING, false, __ATOMIC_ACQUIRE, __ATOMIC_RELAXED))
        return -EAGAIN;
    const long id = task_create(request);
    if (id < 0)
        companion_forget();
    else
        companion = (pid_t)id;
    return id;
}

void companion_forget(void)
{
    companion = 0;
    __atomic_store_n(&state, ABSENT, __ATOMIC_RELEASE);
}

void companion_refuse(void)
{
    if (task.is_companion)
        call_fail(EPERM);
}

_Noreturn void companion_exit(int status)
{
    (void)tracing_release(shoal_process_server(), DEADLINE_NEVER);
    task_clear_id();
    exit_status = status & 0xff;
    __atomic_store_n(&state, ENDED, __ATOMIC_RELEASE);
    os_futex_wake(&state, UINT32_MAX);
    shoal_thread_exit();
}

bool is_companion(pid_t pid)
{
    return pid && pid == companion;
}

long companion_wait(int *status_out, bool blocks)
{
    const pid_t pid = companion;
    while (__atomic_load_n(&state, __ATOMIC_ACQUIRE) == RUNNING)
        if (!blocks || shoal_futex_wait(&state, RUNNING, DEADLINE_NEVER) == E_INTERRUPTED)
            return blocks ? -EINTR : 0;
    if (status_out)
        *status_out = exit_status << 8;
    companion_forget();
    return pid;
}
