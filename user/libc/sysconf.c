/* Limits and options that a program can ask for at run time. */
#include <abi/signal.h>
#include <idl/process.h>
#include <limits.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "files/files.h"

struct constant {
    int name;
    long value;
};

static const struct constant system_constants[] = {
    {_SC_PAGESIZE, PAGE_BYTES},
    {_SC_CLK_TCK, CLOCKS_PER_SEC},
    {_SC_ARG_MAX, STARTUP_ARGUMENTS_MAX},
    {_SC_VERSION, _POSIX_VERSION},
    {_SC_JOB_CONTROL, 1},

    {_SC_NGROUPS_MAX, NGROUPS_MAX},
    {_SC_IOV_MAX, IOV_MAX},
    {_SC_LINE_MAX, LINE_MAX},
    {_SC_RE_DUP_MAX, RE_DUP_MAX},
    {_SC_SYMLOOP_MAX, SYMLOOP_MAX},
    {_SC_HOST_NAME_MAX, HOST_NAME_MAX},
    {_SC_LOGIN_NAME_MAX, LOGIN_NAME_MAX},
    {_SC_TTY_NAME_MAX, TTY_NAME_MAX},
    {_SC_GETPW_R_SIZE_MAX, 256},
    {_SC_GETGR_R_SIZE_MAX, 256},
    {_SC_SEM_VALUE_MAX, SEM_VALUE_MAX},
    {_SC_THREAD_KEYS_MAX, PTHREAD_KEYS_MAX},
    {_SC_THREAD_DESTRUCTOR_ITERATIONS, PTHREAD_DESTRUCTOR_ITERATIONS},
    {_SC_THREAD_STACK_MIN, PTHREAD_STACK_MIN},
    {_SC_REGEXP, 1},
    {_SC_SHELL, 1},
    {_SC_THREADS, _POSIX_VERSION},
    {_SC_MONOTONIC_CLOCK, _POSIX_VERSION},
    {_SC_FSYNC, _POSIX_VERSION},
    {_SC_MAPPED_FILES, _POSIX_VERSION},
    {_SC_SEMAPHORES, _POSIX_VERSION},
    {_SC_SPAWN, _POSIX_VERSION},
    {_SC_BARRIERS, _POSIX_VERSION},
    {_SC_CLOCK_SELECTION, _POSIX_VERSION},
    {_SC_CPUTIME, _POSIX_VERSION},
    {_SC_IPV6, _POSIX_VERSION},
    {_SC_MEMLOCK_RANGE, _POSIX_VERSION},
    {_SC_MEMORY_PROTECTION, _POSIX_VERSION},
    {_SC_READER_WRITER_LOCKS, _POSIX_VERSION},
    {_SC_SHARED_MEMORY_OBJECTS, _POSIX_VERSION},
    {_SC_SPIN_LOCKS, _POSIX_VERSION},
    {_SC_SYNCHRONIZED_IO, _POSIX_VERSION},
    {_SC_THREAD_ATTR_STACKSIZE, _POSIX_VERSION},
    {_SC_THREAD_CPUTIME, _POSIX_VERSION},
    {_SC_THREAD_PROCESS_SHARED, _POSIX_VERSION},
    {_SC_THREAD_SAFE_FUNCTIONS, _POSIX_VERSION},
    {_SC_TIMEOUTS, _POSIX_VERSION},
    {_SC_TIMERS, _POSIX_VERSION},
    {_SC_DELAYTIMER_MAX, DELAYTIMER_MAX},
    {_SC_REALTIME_SIGNALS, _POSIX_VERSION},
    {_SC_RTSIG_MAX, SIGRTMAX - SIGRTMIN + 1},
    {_SC_SIGQUEUE_MAX, SIGNAL_QUEUE_MAX},
    {_SC_MESSAGE_PASSING, _POSIX_VERSION},
    {_SC_PRIORITY_SCHEDULING, _POSIX_VERSION},
    {_SC_THREAD_PRIORITY_SCHEDULING, _POSIX_VERSION},
    {_SC_THREAD_ATTR_STACKADDR, _POSIX_VERSION},
    {_SC_TZNAME_MAX, TZNAME_MAX},
    {_SC_2_VERSION, _POSIX_VERSION},
    {-1, 0},
};

static const struct constant path_constants[] = {
    {_PC_LINK_MAX, LINK_MAX},
    {_PC_MAX_CANON, MAX_CANON},
    {_PC_MAX_INPUT, MAX_INPUT},
    {_PC_NAME_MAX, NAME_MAX},
    {_PC_PATH_MAX, PATH_MAX},
    {_PC_PIPE_BUF, PIPE_BUF},
    {_PC_CHOWN_RESTRICTED, 1},
    {_PC_NO_TRUNC, 1},
    {_PC_VDISABLE, 0},
    {_PC_FILESIZEBITS, 64},
    {_PC_2_SYMLINKS, 1},
    {_PC_SYMLINK_MAX, PATH_MAX - 1},
    {_PC_SYNC_IO, 1},
    {_PC_TIMESTAMP_RESOLUTION, 1},
    {-1, 0},
};

/* A valid name that is not listed has no fixed limit, or is a missing option: -1 without an error. */
static long look_up(const struct constant *table, int name, int last_valid)
{
    for (; table->name >= 0; table++)
        if (table->name == name)
            return table->value;
    return name >= 0 && name <= last_valid ? -1 : libc_fail(EINVAL);
}

/* A process without the System handle learns the figures from its process server, except for the size of memory. */
static long machine_figure(int name)
{
    struct system_info info = {.cpus = 1};
    if (os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&info, 0, 0, 0).err)
        (void)process_load(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, &info.free_bytes, NULL, &info.cpus,
                           NULL);
    if (name == _SC_PHYS_PAGES)
        return info.usable_bytes ? (long)(info.usable_bytes / PAGE_BYTES) : -1;
    return name == _SC_AVPHYS_PAGES ? (long)(info.free_bytes / PAGE_BYTES) : info.cpus;
}

long sysconf(int name)
{
    if (name == _SC_NPROCESSORS_ONLN || name == _SC_NPROCESSORS_CONF || name == _SC_PHYS_PAGES ||
        name == _SC_AVPHYS_PAGES)
        return machine_figure(name);
    if (name == _SC_OPEN_MAX)
        return getdtablesize();
    return look_up(system_constants, name, _SC_POSIX_26_VERSION);
}

long pathconf(const char *path, int name)
{
    struct stat status;
    return stat(path, &status) ? -1 : look_up(path_constants, name, _PC_TIMESTAMP_RESOLUTION);
}

long fpathconf(int fd, int name)
{
    struct stat status;
    return fstat(fd, &status) ? -1 : look_up(path_constants, name, _PC_TIMESTAMP_RESOLUTION);
}

size_t confstr(int name, char *to, size_t room)
{
    if (name == _CS_PATH)
        return strlcpy(to, "/bin", room) + 1;
    errno = EINVAL;
    return 0;
}
