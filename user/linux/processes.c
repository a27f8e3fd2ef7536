/* Creating, replacing, ending and awaiting processes; process groups and sessions. */
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "files.h"

#define THREAD_FLAGS (CLONE_VM | CLONE_FS | CLONE_FILES | CLONE_SIGHAND | CLONE_THREAD)
#define COMMON_FLAGS                                                                                                   \
    (CLONE_EXIT_SIGNAL | CLONE_SYSVSEM | CLONE_SETTLS | CLONE_PARENT_SETTID | CLONE_CHILD_CLEARTID | CLONE_DETACHED |  \
     CLONE_UNTRACED | CLONE_CHILD_SETTID)
#define LINUX_SIGCHLD 17

/* ---- PR_SET_PDEATHSIG. The process server reports no such event, so a thread asks it at intervals. ---- */

#define PARENT_CHECK_NS 500000000

static int parent_death_signal;
static pid_t watched_parent; /* 0: there is no thread */

static void watch_parent(void *unused)
{
    while (getppid() == watched_parent)
        nanosleep(&(struct timespec){0, PARENT_CHECK_NS}, NULL);
    (void)shoal_signal_send(getpid(), parent_death_signal, SIGNAL_DETAIL(watched_parent, 0));
    watched_parent = 0;
    shoal_thread_exit();
}

long parent_death_signal_set(uint64_t signal)
{
    if (signal >= SIGNAL_COUNT)
        return -EINVAL;
    parent_death_signal = signal_from_linux((int)signal);
    if (!signal || __atomic_exchange_n(&watched_parent, getppid(), __ATOMIC_ACQ_REL) ||
        !shoal_thread_start(watch_parent, NULL))
        return 0;
    watched_parent = 0;
    return -ENOMEM;
}

/* ---- creating ---- */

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
    const pid_t pid = request->flags & CLONE_VFORK ? fork_and_wait() : fork_locked();
    if (pid > 0 && (request->flags & CLONE_PARENT_SETTID))
        *request->parent_id = pid;
    if (pid != 0)
        return result(pid);
    *task.guest = state;
    parent_death_signal = watched_parent = 0;
    task_forked();
    sigio_forked();
    task_apply(request);
    return 0;
}

LINUX_CALL(clone, uint64_t flags, uint64_t stack, pid_t *parent_id, pid_t *child_id, uint64_t tls)
{
    const struct clone_request request = {flags, stack, tls, parent_id, child_id};
    const uint64_t kind = (uint32_t)flags & ~(uint64_t)COMMON_FLAGS;
    if (flags & CLONE_PARENT_SETTID)
        OUT(parent_id);
    if (kind == THREAD_FLAGS)
        return task_create(&request);
    if ((kind == 0 || (kind & ~(uint64_t)CLONE_VM) == CLONE_VFORK) && (flags & CLONE_EXIT_SIGNAL) == LINUX_SIGCHLD)
        return create_process(&request);
    return unsupported(EINVAL, "flags", flags);
}

LINUX_CALL(fork, void)
{
    return create_process(&(struct clone_request){0});
}

LINUX_CALL(vfork, void)
{
    return create_process(&(struct clone_request){.flags = CLONE_VM | CLONE_VFORK});
}

/* ---- exec and exit ---- */

static char *const *guest_vector(char *const *vector)
{
    static char *const empty[] = {NULL};
    for (char *const *word = vector; word && *IN(word); word++)
        guest_string(*word);
    return vector ? vector : empty;
}

LINUX_CALL(execve, const char *path, char *const *arguments, char *const *environment)
{
    static char *const unnamed[] = {"", NULL};
    const struct place place = place_at(LINUX_AT_FDCWD, path, 0);
    arguments = guest_vector(arguments);
    environment = guest_vector(environment);
    return result(execve(place_path(&place), *arguments ? arguments : unnamed, environment));
}

_Noreturn void process_exit(int status)
{
    vfork_child_exits();
    _exit(status & 0xff);
}

LINUX_CALL(exit_group, int status)
{
    process_exit(status);
}

/* ---- waiting ---- */

static int wait_options(unsigned flags)
{
    enum { OWN_THREAD_ONLY = 0x20000000, ALL_KINDS = 0x40000000 };
    static const struct flag_pair pairs[] = {
        {1, WNOHANG},         {2, WUNTRACED},       {4, WEXITED},   {8, WCONTINUED},
        {0x1000000, WNOWAIT}, {OWN_THREAD_ONLY, 0}, {ALL_KINDS, 0}, {0}};
    return flags_from_linux(pairs, flags);
}

static int status_to_linux(int status)
{
    if (WIFCONTINUED(status) || WIFEXITED(status))
        return status;
    return WIFSTOPPED(status) ? signal_to_linux(WSTOPSIG(status)) << 8 | 0x7f : signal_to_linux(WTERMSIG(status));
}

LINUX_CALL(wait4, pid_t pid, int *status, unsigned flags, struct rusage *usage)
{
    int native = 0;
    status = OUT_OPTIONAL(status);
    const pid_t child = wait4(pid, &native, wait_options(flags), OUT_OPTIONAL(usage));
    if (child > 0 && status)
        *status = status_to_linux(native);
    return result(child);
}

LINUX_CALL(waitid, int type, pid_t id, struct linux_siginfo *info, unsigned flags, struct rusage *usage)
{
    siginfo_t native;
    info = OUT_OPTIONAL(info);
    if (usage)
        *OUT(usage) = (struct rusage){0};
    if (waitid((idtype_t)type, (id_t)id, &native, wait_options(flags)))
        return -errno;
    if (info)
        *info = native.si_pid ? siginfo_to_linux(&native) : (struct linux_siginfo){0};
    return 0;
}

/* ---- ids ---- */

LINUX_CALL(getpid, void)
{
    return getpid();
}

LINUX_CALL(getppid, void)
{
    return getppid();
}

LINUX_CALL(getpgrp, void)
{
    return result(getpgrp());
}

LINUX_CALL(getpgid, pid_t pid)
{
    return result(getpgid(pid));
}

LINUX_CALL(setpgid, pid_t pid, pid_t group)
{
    return result(setpgid(pid, group));
}

LINUX_CALL(getsid, pid_t pid)
{
    return result(getsid(pid));
}

LINUX_CALL(setsid, void)
{
    return result(setsid());
}
