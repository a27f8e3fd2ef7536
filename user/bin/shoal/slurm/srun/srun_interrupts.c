/* SIGINT in srun. The first goes to the tasks, and a repeated one kills them. A single task may be an interactive
 * program, so its interrupts count as repeated only within a second. */
#include "srun.h"

#include <errno.h>
#include <signal.h>
#include <unistd.h>

#define REPEAT_MS 1000u
#define ECHO_MS   50u /* `timeout` signals its child and then its whole group, which is one interrupt */

static struct sigaction forwarding;

static void tell(const char *line)
{
    if (!request.is_quiet)
        (void)write(message_fd, line, strlen(line));
}

static void on_interrupt(int number, siginfo_t *info, void *context)
{
    static _Atomic uint64_t echo_ends, repeat_ends;
    const int error = errno;
    const uint64_t now = os_deadline_ms(0);
    const bool is_new = now >= echo_ends;
    if (srun.quits_on_interrupt || (is_new && now < repeat_ends)) {
        tell("srun: interrupted; killing the step\n");
        (void)tasks_signal(SIGKILL, STEP_ALL_TASKS);
        _exit(128 + number);
    }
    echo_ends = DEADLINE_NEVER;
    if (is_new && !srun.hides_status && isatty(message_fd))
        tell("srun: interrupt sent to the tasks; another within 1 s kills them\n");
    if (forwarding.sa_flags & SA_SIGINFO)
        forwarding.sa_sigaction(number, info, context);
    else
        forwarding.sa_handler(number);
    repeat_ends = step.tasks > 1 ? DEADLINE_NEVER : os_deadline_ms(REPEAT_MS);
    echo_ends = os_deadline_ms(ECHO_MS);
    errno = error;
}

void interrupts_watch(void)
{
    sigaction(SIGINT, NULL, &forwarding);
    if ((srun.is_interactive && step.tasks == 1) || forwarding.sa_handler == SIG_IGN ||
        forwarding.sa_handler == SIG_DFL)
        return;
    const struct sigaction action = {
        .sa_sigaction = on_interrupt, .sa_mask = forwarding.sa_mask, .sa_flags = SA_SIGINFO | SA_RESTART};
    sigaction(SIGINT, &action, NULL);
}
