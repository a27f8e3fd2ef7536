/* Descriptors that stand for processes. The process server answers for them. */
#include <idl/process.h>
#include <shoal/fd.h>
#include <sys/pidfd.h>

#include "process.h"

int pidfd_open(pid_t pid, unsigned flags)
{
    handle_t file;
    if (pid <= 0 || (flags & ~(unsigned)PIDFD_NONBLOCK))
        return libc_fail(EINVAL);
    const err_t err = process_reference(libc_process_server(), DEADLINE_NEVER, (uint32_t)pid, &file);
    if (err) {
        if (err == E_NOT_FOUND)
            return libc_fail(ESRCH);
        return libc_result(err);
    }
    return fd_open(file, FILE_COUNTER, O_RDWR | O_CLOEXEC | (int)flags, 0);
}

pid_t pidfd_getpid(int fd)
{
    uint32_t pid;
    const err_t err = process_referent(shoal_fd_handle(fd), DEADLINE_NEVER, &pid);
    if (err)
        return libc_fail(err == E_NOT_FOUND ? ESRCH : EBADF);
    return (pid_t)pid;
}

int pidfd_send_signal(int fd, int number, siginfo_t *info, unsigned flags)
{
    if (flags || (info && info->si_signo != number))
        return libc_fail(EINVAL);
    const pid_t pid = pidfd_getpid(fd);
    if (pid < 0)
        return -1;
    if (info && info->si_code != SI_QUEUE)
        return libc_fail(EPERM);
    if (info)
        return sigqueue(pid, number, info->si_value);
    return kill(pid, number);
}
