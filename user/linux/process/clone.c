/* Creating processes and threads. */
#include <sys/pidfd.h>
#include <unistd.h>

#include "../proc/io_counts.h"
#include "../proc/proc.h"
#include "../ptrace/tracee.h"

#define THREAD_FLAGS (CLONE_VM | CLONE_FS | CLONE_FILES | CLONE_SIGHAND | CLONE_THREAD)
/* No process has an I/O context. */
#define COMMON_FLAGS                                                                                                   \
    (CLONE_EXIT_SIGNAL | CLONE_SYSVSEM | CLONE_SETTLS | CLONE_PARENT_SETTID | CLONE_CHILD_CLEARTID | CLONE_DETACHED |  \
     CLONE_UNTRACED | CLONE_CHILD_SETTID | CLONE_PTRACE | CLONE_IO)
#define CLONE_IO            0x80000000ull
#define CLONE_CLEAR_SIGHAND 0x100000000ull
#define LINUX_SIGCHLD       17

static pid_t fork_locked(void)
{
    runtime_lock();
    const pid_t pid = fork();
    runtime_unlock();
    if (pid == 0)
        vfork_forget();
    return pid;
}

static long create_process(const struct clone_request *request)
{
    const struct guest_state state = *task.guest; /* fork does not copy the IPC buffer */
    const pid_t creator = task.id;
    companion_refuse();
    const pid_t pid = request->flags & CLONE_VFORK ? fork_and_wait(request->flags) : fork_locked();
    if (pid > 0 && (request->flags & CLONE_PARENT_SETTID))
        *request->parent_id = pid;
    if (pid > 0 && !(request->flags & CLONE_VFORK))
        tracee_created(request->flags, pid);
    if (pid != 0)
        return result(pid);
    *task.guest = state;
    task_forked();
    sigio_forked();
    aio_forked();
    io_counts = (struct io_counts){0};
    companion_forget();
    if (task.is_watched && can_write(SHOWN_PROGRAM, sizeof *SHOWN_PROGRAM))
        SHOWN_PROGRAM->borrows = (request->flags & CLONE_VM) != 0;
    tracee_begin(creator, tracee_is_followed(request->flags));
    task_apply(request);
    if (request->flags & CLONE_CLEAR_SIGHAND)
        signals_clear_handlers();
    return 0;
}

/* It first tries whether a descriptor is free, so that no child is left behind for lack of one. */
static long create_with_pidfd(const struct clone_request *request, int *fd)
{
    if ((request->flags & CLONE_DETACHED) || ((request->flags & CLONE_PARENT_SETTID) && fd == request->parent_id))
        return -EINVAL;
    OUT(fd);
    const int trial = pidfd_open(getpid(), 0);
    if (trial < 0)
        return -errno;
    close(trial);
    const long pid = create_process(request);
    if (pid > 0)
        *fd = pidfd_open((pid_t)pid, 0);
    return pid;
}

static long create(const struct clone_request *request, int *pidfd)
{
    const uint64_t flags = request->flags, kind = flags & ~COMMON_FLAGS,
                   way = kind & ~(CLONE_PIDFD | CLONE_CLEAR_SIGHAND);
    if (flags & CLONE_PARENT_SETTID)
        OUT(request->parent_id);
    if (kind == THREAD_FLAGS)
        return task_create(request);
    if (kind == (CLONE_VM | CLONE_FS | CLONE_FILES) && !(flags & CLONE_EXIT_SIGNAL))
        return companion_create(request);
    if ((way && (way & ~(uint64_t)CLONE_VM) != CLONE_VFORK) || (flags & CLONE_EXIT_SIGNAL) != LINUX_SIGCHLD)
        return unsupported(EINVAL, "flags", flags);
    if (flags & CLONE_SYSVSEM)
        unsupported(0, "ignored flag", CLONE_SYSVSEM);
    if (flags & CLONE_PIDFD)
        return create_with_pidfd(request, pidfd);
    return create_process(request);
}

LINUX_CALL(clone, uint64_t flags, uint64_t stack, pid_t *parent_id, pid_t *child_id, uint64_t tls)
{
    return create(&(struct clone_request){(uint32_t)flags, stack, tls, parent_id, child_id}, parent_id);
}

struct clone_arguments {
    uint64_t flags;
    int *pidfd;
    pid_t *child_id, *parent_id;
    uint64_t exit_signal, stack, stack_bytes, tls, wanted_ids, wanted_id_count, cgroup;
};

LINUX_CALL(clone3, const struct clone_arguments *given, size_t bytes)
{
    struct clone_arguments a = {0};
    if (bytes < offsetof(struct clone_arguments, wanted_ids))
        return -EINVAL;
    if (!read_extensible(&a, sizeof a, given, bytes))
        return -E2BIG;
    if ((a.flags & (CLONE_EXIT_SIGNAL | CLONE_DETACHED)) || a.exit_signal >= SIGNAL_COUNT ||
        ((a.flags & CLONE_THREAD) && a.exit_signal) || !a.stack != !a.stack_bytes ||
        !a.wanted_ids != !a.wanted_id_count)
        return -EINVAL;
    if (a.wanted_ids)
        return -EPERM;
    return create(
        &(struct clone_request){a.flags | a.exit_signal, a.stack + a.stack_bytes, a.tls, a.parent_id, a.child_id},
        a.pidfd);
}

LINUX_CALL(fork, void)
{
    return create_process(&(struct clone_request){0});
}

LINUX_CALL(vfork, void)
{
    return create_process(&(struct clone_request){.flags = CLONE_VM | CLONE_VFORK});
}

/* A process with one thread shares none of these. */
LINUX_CALL(unshare, unsigned flags)
{
    return flags & ~(unsigned)(THREAD_FLAGS | CLONE_SYSVSEM) || (flags && tasks->next)
               ? unsupported(EINVAL, "flags", flags)
               : 0;
}
