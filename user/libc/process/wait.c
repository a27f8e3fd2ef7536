/* Waiting for children. The process server keeps the family relations. */
#include <abi/core.h>
#include <abi/traced.h>
#include <fcntl.h>
#include <idl/process.h>
#include <shoal/runtime.h>
#include <sys/pidfd.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "process.h"

static_assert(WNOHANG == WAIT_POLL && WSTOPPED == WAIT_STOPPED && WEXITED == WAIT_ENDED &&
                  WCONTINUED == WAIT_CONTINUED && WNOWAIT == WAIT_KEEP,
              "the server's options");

static int status_of(uint32_t cause, uint32_t code)
{
    const int dumped = code & CODE_DUMPED ? WCOREDUMP(~0) : 0;
    code &= ~CODE_DUMPED;
    switch (cause) {
    case EXIT_EXITED:
        return (int)(code & 0xff) << 8;
    case EXIT_KILLED:
        return code && code < 127 ? (int)code | dumped : SIGKILL;
    case EXIT_FAULT:
        return (int)signal_of_fault(code) | dumped;
    case CHANGE_STOPPED:
        return (int)code << 8 | 0x7f;
    case CHANGE_CONTINUED:
        return 0xffff;
    default:
        return (int)cause << 16 | SIGKILL;
    }
}

void child_describe(siginfo_t *info, uint32_t cause, uint32_t code)
{
    if (cause == CHANGE_CONTINUED) {
        info->si_code = CLD_CONTINUED;
        info->si_status = SIGCONT;
    } else if (cause == EXIT_EXITED || cause == CHANGE_STOPPED) {
        info->si_code = cause == EXIT_EXITED ? CLD_EXITED : CLD_STOPPED;
        info->si_status = (int)code;
    } else {
        info->si_code = code & CODE_DUMPED ? CLD_DUMPED : CLD_KILLED;
        info->si_status = WTERMSIG(status_of(cause, code));
    }
}

struct change {
    uint32_t pid, cause, code;
    struct ended_usage usage;
};

static void add_usage(const struct ended_usage *child)
{
    libc_lock();
    children_usage.cpu_ns += child->cpu_ns;
    children_usage.host_ns += child->host_ns;
    children_usage.faults += child->faults;
    if (child->peak_bytes > children_usage.peak_bytes)
        children_usage.peak_bytes = child->peak_bytes;
    libc_unlock();
}

/* If the server restarts meanwhile, its successor is asked. */
static int wait_for(pid_t which, int options, struct change *out)
{
    const uint32_t asked = (uint32_t)options | WAIT_TELL_DUMPED | WAIT_TELL_RUNNING_USAGE;
    err_t err;
    handle_t server;
    do {
        server = libc_process_server();
        blocking_begin();
        err = process_collect(server, DEADLINE_NEVER, which, asked, &out->pid, &out->cause, &out->code, &out->usage,
                              sizeof out->usage, NULL);
    } while (blocking_end(err) || (err && process_server_has_restarted(server)));
    if (!err && out->pid)
        trust_end_all();
    if (!err && !(options & WNOWAIT) && out->cause != CHANGE_STOPPED && out->cause != CHANGE_CONTINUED)
        add_usage(&out->usage);
    return libc_result(err == E_GONE ? E_NO_CHILD : err);
}

pid_t wait4(pid_t pid, int *status, int options, struct rusage *usage)
{
    struct change child;
    if (options & ~(WNOHANG | WUNTRACED | WCONTINUED))
        return libc_fail(EINVAL);
    if (pid == INT32_MIN)
        return libc_fail(ESRCH);
    if (wait_for(pid, options | WEXITED, &child))
        return -1;
    if (child.pid && status)
        *status = status_of(child.cause, child.code);
    if (child.pid && usage)
        usage_fill(usage, &child.usage);
    return (pid_t)child.pid;
}

pid_t wait3(int *status, int options, struct rusage *usage)
{
    return wait4(-1, status, options, usage);
}

pid_t waitpid(pid_t pid, int *status, int options)
{
    return wait4(pid, status, options, NULL);
}

pid_t wait(int *status)
{
    return wait4(-1, status, 0, NULL);
}

int shoal_waitid(int type, id_t id, siginfo_t *info, int options, struct rusage *usage)
{
    const int changes = WEXITED | WSTOPPED | WCONTINUED;
    struct change child;
    if ((unsigned)type > P_PGID || (type == P_PID && (pid_t)id <= 0) || (type == P_PGID && (pid_t)id < 0) ||
        !(options & changes) || (options & ~(changes | WNOHANG | WNOWAIT)))
        return libc_fail(EINVAL);
    if (type == P_PGID && id == 1) /* the supervisor's, and its selector would mean any child */
        return libc_fail(ECHILD);
    pid_t selector = -1;
    if (type != P_ALL)
        selector = type == P_PID ? (pid_t)id : -(pid_t)id;
    if (wait_for(selector, options, &child))
        return -1;
    *info = (siginfo_t){
        .si_signo = child.pid ? SIGCHLD : 0, .si_pid = (pid_t)child.pid, .si_uid = child.pid ? getuid() : 0};
    if (child.pid)
        child_describe(info, child.cause, child.code);
    if (usage)
        usage_fill(usage, &child.usage);
    return 0;
}

int waitid(idtype_t type, id_t id, siginfo_t *info, int options)
{
    siginfo_t unused;
    if (!info)
        info = &unused;
    if (type != P_PIDFD)
        return shoal_waitid(type, id, info, options, NULL);
    return shoal_wait_pidfd((int)id, info, options, NULL);
}

int shoal_wait_pidfd(int fd, siginfo_t *info, int options, struct rusage *usage)
{
    const pid_t pid = fd < 0 ? libc_fail(EINVAL) : pidfd_getpid(fd);
    if (pid < 0)
        return errno == ESRCH ? libc_fail(ECHILD) : -1;
    const int no_wait = fcntl(fd, F_GETFL) & O_NONBLOCK ? WNOHANG : 0;
    if (shoal_waitid(P_PID, (id_t)pid, info, options | no_wait, usage))
        return -1;
    return info->si_pid || (options & WNOHANG) ? 0 : libc_fail(EAGAIN);
}
