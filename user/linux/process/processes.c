/* Replacing, ending and awaiting processes; process groups and sessions. */
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../proc/io_counts.h"
#include "../proc/proc.h"
#include "../ptrace/tracee.h"

/* ---- exec and exit ---- */

static char *const *guest_vector(char *const *vector)
{
    static char *const empty[] = {NULL};
    for (char *const *word = vector; word && *IN(word); word++)
        guest_string(*word);
    return vector ? vector : empty;
}

/* The runtime loads the program after descriptors were closed, so it gets a copy of this one, which it then closes. */
static long execute_open_file(int fd, char *const *arguments, char *const *environment)
{
    enum { FIRST_FREE = 3 };
    char path[sizeof DESCRIPTOR_DIRECTORY "2147483647"], start[2] = "";
    const int flags = fcntl(fd, F_GETFD);
    if (flags < 0)
        return -EBADF;
    if (flags && pread(fd, start, sizeof start, 0) == sizeof start && memcmp(start, "#!", sizeof start) == 0)
        return -ENOENT; /* its interpreter could not open it */
    const int kept = flags ? fcntl(fd, F_DUPFD, (long)FIRST_FREE) : fd;
    if (kept < 0)
        return -errno;
    snprintf(path, sizeof path, DESCRIPTOR_DIRECTORY "%d", kept);
    shoal_inherited_more()->program_fd = kept == fd ? 0 : (uint32_t)kept + 1;
    const long error = result(execve(path, arguments, environment));
    shoal_inherited_more()->program_fd = 0;
    if (kept != fd)
        close(kept);
    return error;
}

/* A Linux program in an open directory starts from its descriptor, so that no rename redirects it. The interpreter of a
 * script needs a name, and an SDK program would not close the descriptor. */
static long execute_at(const struct place *place, char *const *arguments, char *const *environment)
{
    char absolute[PATH_BYTES];
    struct elf_linux elf;
    const int named = shoal_path_descriptor(place->directory, place->path);
    if (named >= 0)
        return execute_open_file(named, arguments, environment);
    if ((place->directory == AT_FDCWD || *place->path == '/') && !shoal_path_at(AT_FDCWD, place->path, absolute))
        return result(execve(absolute, arguments, environment));
    const int fd = openat(place->directory, place->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const bool is_linux = shoal_fd_kind(fd) == FILE_REGULAR && !shoal_linux_program(fd, &elf);
    long error = 0;
    if (is_linux)
        error = execute_open_file(fd, arguments, environment);
    close(fd);
    if (error)
        return error;
    if (shoal_path_at(place->directory, place->path, absolute))
        return -errno;
    return result(execve(absolute, arguments, environment));
}

LINUX_CALL(execveat, int directory, const char *path, char *const *arguments, char *const *environment, unsigned flags)
{
    static char *const unnamed[] = {"", NULL};
    struct stat status;
    if (flags & ~(LINUX_AT_EMPTY_PATH | LINUX_AT_SYMLINK_NOFOLLOW))
        return -EINVAL;
    const struct place place = place_at(directory, path, flags);
    if (!*guest_vector(arguments))
        arguments = unnamed;
    environment = guest_vector(environment);
    io_counts_before_exec();
    companion_refuse();
    tracee_before_exec();
    if (place.fd >= 0)
        return execute_open_file(place.fd, arguments, environment);
    path = place.path;
    if ((flags & LINUX_AT_SYMLINK_NOFOLLOW) && !fstatat(place.directory, path, &status, AT_SYMLINK_NOFOLLOW) &&
        S_ISLNK(status.st_mode))
        return -ELOOP;
    if (place.directory != AT_FDCWD && *path != '/')
        return execute_at(&place, arguments, environment);
    proc_use = PROC_REFUSED; /* the new program looks its path up again, and then /proc/self has changed */
    const long error = result(execve(path, arguments, environment));
    const bool needs_proc = proc_use == PROC_WAS_NEEDED;
    proc_use = PROC_ALLOWED;
    if (!needs_proc)
        return error;
    return execute_at(&place, arguments, environment);
}

LINUX_CALL(execve, const char *path, char *const *arguments, char *const *environment)
{
    return linux_execveat(LINUX_AT_FDCWD, path, arguments, environment, 0);
}

_Noreturn void process_exit(int status)
{
    vfork_child_exits();
    _exit(status & 0xff);
}

LINUX_CALL(exit_group, int status)
{
    if (task.is_companion)
        companion_exit(status);
    tracee_ends((status & 0xff) << 8, true);
    process_exit(status);
}

/* ---- waiting ---- */

static int wait_options(unsigned flags)
{
    enum { OWN_THREAD_ONLY = 0x20000000, ALL_KINDS = 0x40000000 };
    static const struct flag_pair pairs[] = {
        {1, WNOHANG},         {2, WUNTRACED},       {4, WEXITED},   {8, WCONTINUED},
        {0x1000000, WNOWAIT}, {OWN_THREAD_ONLY, 0}, {ALL_KINDS, 0}, {0}};
    const unsigned only_clones = 0x80000000; /* children that end with another signal than SIGCHLD */
    const int options = flags_from_linux(pairs, flags & ~only_clones);
    if ((flags & (only_clones | ALL_KINDS)) == only_clones)
        call_fail(ECHILD);
    if ((flags & OWN_THREAD_ONLY) && tasks->next)
        unsupported(0, "ignored flag", OWN_THREAD_ONLY);
    return options;
}

/* The stop of a tracee has its event above the signal. */
static int status_to_linux(int status)
{
    if (WIFCONTINUED(status) || WIFEXITED(status))
        return status;
    return WIFSTOPPED(status) ? (status & 0xff0000) | signal_to_linux(WSTOPSIG(status)) << 8 | 0x7f
                              : signal_to_linux(WTERMSIG(status)) | WCOREDUMP(status);
}

LINUX_CALL(wait4, pid_t pid, int *status, unsigned flags, struct rusage *usage)
{
    int native = 0;
    status = OUT_OPTIONAL(status);
    if (is_companion(pid))
        return companion_wait(status, !(flags & WNOHANG));
    const pid_t child = wait4(pid, &native, wait_options(flags), OUT_OPTIONAL(usage));
    if (child > 0 && status)
        *status = status_to_linux(native);
    return result(child);
}

LINUX_CALL(waitid, int type, pid_t id, struct linux_siginfo *info, unsigned flags, struct rusage *usage)
{
    siginfo_t native;
    info = OUT_OPTIONAL(info);
    usage = OUT_OPTIONAL(usage);
    bool failed;
    if (type == P_PIDFD)
        failed = shoal_wait_pidfd(id, &native, wait_options(flags), usage);
    else
        failed = shoal_waitid(type, (id_t)id, &native, wait_options(flags), usage);
    if (failed)
        return -errno;
    if (info)
        *info = native.si_pid ? siginfo_to_linux(&native) : (struct linux_siginfo){0};
    return 0;
}

/* ---- pidfds ---- */

LINUX_CALL(pidfd_open, pid_t pid, unsigned flags)
{
    if (flags & ~LINUX_O_NONBLOCK)
        return -EINVAL;
    return result(pidfd_open(pid, flags ? PIDFD_NONBLOCK : 0));
}

/* Opens a pidfd for the process whose directory in /proc this is. */
static int pidfd_of_directory(int directory)
{
    static const char proc[] = "/proc/";
    char path[PATH_BYTES], *end;
    if (shoal_path_at(directory, ".", path) != 0)
        call_fail(errno == ENOENT ? ESRCH : EBADF);
    if (strncmp(path, proc, sizeof proc - 1) != 0)
        call_fail(EBADF);
    const long pid = strtol(path + sizeof proc - 1, &end, 10);
    if (pid <= 0 || *end)
        call_fail(EBADF);
    const int fd = pidfd_open((pid_t)pid, 0);
    if (fd < 0)
        call_fail(errno);
    return fd;
}

LINUX_CALL(pidfd_send_signal, int fd, int number, const struct linux_siginfo *info, unsigned flags)
{
    enum { LINUX_SI_QUEUE = -1 };
    siginfo_t native = {0};
    if (info)
        native = (siginfo_t){.si_signo = signal_from_linux(IN(info)->number),
                             .si_code = info->code == LINUX_SI_QUEUE ? SI_QUEUE : SI_USER,
                             .si_value.sival_ptr = (void *)info->value};
    number = signal_from_linux(number);
    const int pidfd = shoal_fd_kind(fd) == FILE_DIRECTORY ? pidfd_of_directory(fd) : fd;
    const long error = result(pidfd_send_signal(pidfd, number, info ? &native : NULL, flags));
    if (pidfd != fd)
        close(pidfd);
    return error;
}

/* ---- ids ---- */

LINUX_CALL(getpid, void)
{
    return task.is_companion ? task.id : getpid();
}

LINUX_CALL(getppid, void)
{
    if (task.is_companion)
        return getpid();
    return getppid();
}

LINUX_CALL(getpgrp, void)
{
    return result(getpgrp());
}

LINUX_CALL(getpgid, pid_t pid)
{
    return result(getpgid((pid_t)process_of_thread(pid)));
}

LINUX_CALL(setpgid, pid_t pid, pid_t group)
{
    return result(setpgid(pid, group));
}

LINUX_CALL(getsid, pid_t pid)
{
    return result(getsid((pid_t)process_of_thread(pid)));
}

LINUX_CALL(setsid, void)
{
    return result(setsid());
}
