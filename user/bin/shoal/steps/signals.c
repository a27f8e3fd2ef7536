#include "steps.h"

#include <idl/control.h>
#include <signal.h>

#define SIGNAL_MS 3000u

static bool controls_jobs(int number)
{
    return number == SIGSTOP || number == SIGTSTP || number == SIGTTIN || number == SIGTTOU || number == SIGCONT ||
           number == SIGWINCH;
}

/* A task that stops in another way than by control.signal stops its caller too. */
err_t task_signal(handle_t task, int number)
{
    struct handle_info info = {0};
    (void)os_handle_info(task, &info);
    const uint64_t deadline = info.remote ? os_deadline_ms(SIGNAL_MS) : DEADLINE_NEVER;
    if (number == SIGKILL)
        return control_kill(task, deadline, SIGKILL);
    if (controls_jobs(number))
        return control_signal(task, deadline, (uint32_t)number);
    return control_signal_tree(task, deadline, (uint32_t)number, true, true);
}
