/* O_ASYNC: a thread sends SIGIO to a descriptor's owner when it has input, and again at intervals until that is read.
 * The setting belongs to this descriptor in this process, not to the open file.
 *
 * A signal that F_SETSIG has chosen names the descriptor. Only a signal to the process itself has space for that. */
#include <abi/file.h>
#include <fcntl.h>
#include <idl/file.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <poll.h>
#include <shoal/fd.h>
#include <unistd.h>

#include "../files/files.h"

#define REPEAT_MS 100

static handle_t changed; /* signalled by the servers and after every setting */

/* It is merged with one that is pending, so that repetitions do not fill the queue of real-time signals. */
static void send_chosen(int signal, int fd, bool has_hung_up)
{
    const uint64_t detail = signal_own_detail(SIGNAL_OWN_INPUT, (uint64_t)fd << 1 | has_hung_up);
    if (os_control(os_process(), OP_PROCESS_SIGNAL, (uint64_t)signal_from_linux(signal), detail, SIGNAL_MERGE, 0).err ==
        E_AGAIN)
        (void)shoal_signal_send(getpid(), SIGIO, 0);
}

struct linux_siginfo sigio_describe(int number, uint64_t value)
{
    enum { CODE_INPUT = 1, CODE_HANGUP = 6 };
    const bool has_hung_up = value & 1;
    return (struct linux_siginfo){.number = signal_to_linux(number),
                                  .code = has_hung_up ? CODE_HANGUP : CODE_INPUT,
                                  .poll = {has_hung_up ? POLLHUP | POLLERR : POLLIN | POLLRDNORM, (int)(value >> 1)}};
}

/* Returns whether it has input. If not, its server signals `changed` when it has. */
static bool report_input(int fd)
{
    int signal;
    const pid_t owner = note_input_owner(fd, &signal);
    uint32_t ready = 0;
    if (!owner || file_poll(shoal_fd_handle(fd), DEADLINE_NEVER, POLL_READABLE, 1, changed, &ready) != E_OK ||
        !(ready & (POLL_READABLE | POLL_HANGUP)))
        return false;
    if (signal && owner == getpid())
        send_chosen(signal, fd, (ready & POLL_HANGUP) && shoal_fd_kind(fd) == FILE_SOCKET);
    else
        (void)shoal_signal_send(owner, signal ? signal_from_linux(signal) : SIGIO, 0);
    return true;
}

static void report_all_input(void *unused)
{
    for (uint64_t bits;;) {
        bool unread = false;
        for (int fd = 0; fd < shoal_fd_end(); fd++)
            unread |= report_input(fd);
        os_wait(changed, 1, unread ? os_deadline_ms(REPEAT_MS) : DEADLINE_NEVER, &bits);
    }
}

static bool start_reporting(void)
{
    runtime_lock();
    if (!changed && os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &changed) == E_OK &&
        shoal_thread_start(report_all_input, NULL)) {
        os_handle_close(changed);
        changed = HANDLE_NONE;
    }
    runtime_unlock();
    return changed && os_signal(changed, 1) == E_OK;
}

/* The parent's thread goes on reporting. */
void sigio_forked(void)
{
    if (changed)
        os_handle_close(changed);
    changed = HANDLE_NONE;
    for (int fd = 0; fd < shoal_fd_end(); fd++)
        if (note_of(fd))
            note_of(fd)->signals_input = false;
}

static struct note *note_for(int fd)
{
    if (fcntl(fd, F_GETFD) < 0)
        call_fail(EBADF);
    struct note *note = note_add(fd, (struct note){.kind = NOTE_PLAIN});
    if (!note)
        call_fail(ENOMEM);
    return note;
}

long sigio_set_owner(int fd, pid_t owner)
{
    struct note *note = note_for(fd);
    if (owner && shoal_signal_send(owner, 0, 0) && errno == ESRCH)
        return -ESRCH;
    note->input_owner = owner;
    return !note->signals_input || start_reporting() ? 0 : -ENOMEM;
}

long sigio_set_signal(int fd, int signal)
{
    if (signal < 0 || signal >= SIGNAL_COUNT)
        return -EINVAL;
    note_for(fd)->input_signal = signal;
    return 0;
}

long sigio_enable(int fd, bool on)
{
    if (on || note_of(fd))
        note_for(fd)->signals_input = on;
    return !on || start_reporting() ? 0 : -ENOMEM;
}
