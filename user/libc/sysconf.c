/* Limits and options that a program can ask for at run time. */
#include <idl/process.h>
#include <limits.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "files.h"

struct constant {
    int name;
    long value; /* -1: no fixed limit, or an option that is missing */
};

static const struct constant system_constants[] = {
    {_SC_PAGESIZE, PAGE_BYTES},
    {_SC_CLK_TCK, CLOCKS_PER_SEC},
    {_SC_ARG_MAX, STARTUP_BYTES_MAX / 2},
    {_SC_VERSION, _POSIX_VERSION},
    {_SC_JOB_CONTROL, 1},
    {_SC_CHILD_MAX, -1},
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
    {_SC_STREAM_MAX, -1},
    {_SC_ATEXIT_MAX, -1},
    {_SC_THREADS, _POSIX_VERSION},
    {_SC_MONOTONIC_CLOCK, _POSIX_VERSION},
    {_SC_FSYNC, _POSIX_VERSION},
    {_SC_MAPPED_FILES, _POSIX_VERSION},
    {_SC_SEMAPHORES, _POSIX_VERSION},
    {_SC_SPAWN, _POSIX_VERSION},
    {_SC_ASYNCHRONOUS_IO, -1},
    {_SC_MESSAGE_PASSING, -1},
    {-1, 0},
};

static const struct constant path_constants[] = {
    {_PC_LINK_MAX, LINK_MAX}, {_PC_MAX_CANON, MAX_CANON}, {_PC_MAX_INPUT, MAX_INPUT}, {_PC_NAME_MAX, NAME_MAX},
    {_PC_PATH_MAX, PATH_MAX}, {_PC_PIPE_BUF, PIPE_BUF},   {_PC_CHOWN_RESTRICTED, 1},  {_PC_NO_TRUNC, 1},
    {_PC_VDISABLE, 0},        {_PC_FILESIZEBITS, 64},     {_PC_2_SYMLINKS, 1},        {_PC_SYMLINK_MAX, PATH_MAX - 1},
    {_PC_SYNC_IO, 1},         {_PC_ASYNC_IO, -1},         {_PC_PRIO_IO, -1},          {-1, 0},
};

static long look_up(const struct constant *table, int name)
{
    for (; table->name >= 0; table++)
        if (table->name == name)
            return table->value;
    return libc_fail(EINVAL);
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
    return name == _SC_OPEN_MAX ? getdtablesize() : look_up(system_constants, name);
}

long pathconf(const char *path, int name)
{
    struct stat status;
    return stat(path, &status) ? -1 : look_up(path_constants, name);
}

long fpathconf(int fd, int name)
{
    struct stat status;
    return fstat(fd, &status) ? -1 : look_up(path_constants, name);
}

size_t confstr(int name, char *to, size_t room)
{
    if (name == _CS_PATH)
        return strlcpy(to, "/bin", room) + 1;
    errno = EINVAL;
    return 0;
}
