/* Duplicating, closing and locking descriptors, their flags, and the runtime's notes about them. */
#include <abi/file.h>
#include <fcntl.h>
#include <idl/sealing.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <shoal/files.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "files.h"

/* ---- notes ---- */

static struct note **notes; /* by descriptor; under the runtime's lock */
static int note_capacity;

struct note *note_of(int fd)
{
    if (fd < 0 || fd >= __atomic_load_n(&note_capacity, __ATOMIC_RELAXED))
        return NULL;
    runtime_lock();
    struct note *note = notes[fd];
    runtime_unlock();
    return note;
}

static bool notes_reach(int fd)
{
    const int capacity = 2 * fd + 1;
    struct note **more = fd < note_capacity ? NULL : realloc(notes, (size_t)capacity * sizeof *more);
    if (more) {
        memset(more + note_capacity, 0, (size_t)(capacity - note_capacity) * sizeof *more);
        notes = more;
        __atomic_store_n(&note_capacity, capacity, __ATOMIC_RELAXED);
    }
    return fd < note_capacity;
}

struct note *note_add(int fd, struct note note)
{
    runtime_lock();
    struct note *added = notes_reach(fd) ? notes[fd] : NULL;
    if (!added && fd < note_capacity) {
        added = notes[fd] = malloc(sizeof *added);
        if (added)
            *added = note;
    }
    runtime_unlock();
    return added;
}

pid_t note_input_owner(int fd, int *signal_out)
{
    runtime_lock();
    const pid_t owner = fd < note_capacity && notes[fd] && notes[fd]->signals_input ? notes[fd]->input_owner : 0;
    *signal_out = owner ? notes[fd]->input_signal : 0;
    runtime_unlock();
    return owner;
}

handle_t descriptor_handle(int fd)
{
    handle_t handle;
    return os_handle_dup(shoal_fd_handle(fd), RIGHTS_ALL, &handle) == E_OK ? handle : HANDLE_NONE;
}

static void note_remove(int fd)
{
    if (fd < 0 || fd >= __atomic_load_n(&note_capacity, __ATOMIC_RELAXED))
        return;
    runtime_lock();
    struct note *note = notes[fd];
    notes[fd] = NULL;
    runtime_unlock();
    if (note && note->directory)
        fdclosedir(note->directory);
    free(note);
}

static long duplicated(int from, int to)
{
    if (to < 0 || to == from)
        return result(to);
    note_remove(to);
    const struct note *note = note_of(from);
    if (!note || note->kind == NOTE_DIRECTORY)
        return to;
    struct note copy = {.kind = note->kind, .proc_access = note->proc_access, .memory = note->memory};
    strcpy(copy.proc, note->proc);
    if (note_add(to, copy))
        return to;
    close(to);
    return -ENOMEM;
}

/* ---- duplicating and closing ---- */

long descriptor_copy(int fd, int lowest)
{
    return duplicated(fd, fcntl(fd, F_DUPFD_CLOEXEC, (long)lowest));
}

long descriptor_close(int fd)
{
    note_remove(fd);
    return result(close(fd));
}

LINUX_CALL(close, int fd)
{
    if (trace_owns(fd))
        return -EBADF;
    return descriptor_close(fd);
}

LINUX_CALL(close_range, unsigned first, unsigned last, unsigned flags)
{
    enum { UNSHARE = 2 };
    runtime_lock();
    const bool is_alone = !tasks->next; /* only threads share descriptors */
    runtime_unlock();
    if (flags & UNSHARE && !is_alone)
        return unsupported(EINVAL, "flags", flags);
    flags &= ~UNSHARE;
    for (unsigned fd = first; !flags && fd <= last && fd < (unsigned)shoal_fd_end(); fd++)
        note_remove((int)fd);
    return result(close_range(first, last, (int)flags));
}

LINUX_CALL(dup, int fd)
{
    return duplicated(fd, dup(fd));
}

LINUX_CALL(dup2, int from, int to)
{
    return duplicated(from, dup2(from, to));
}

LINUX_CALL(dup3, int from, int to, int flags)
{
    return duplicated(from, dup3(from, to, descriptor_flags(flags)));
}

LINUX_CALL(pipe2, int *ends, int flags)
{
    const int native = descriptor_flags(flags & ~LINUX_O_DIRECT) | (flags & LINUX_O_DIRECT ? O_DIRECT : 0);
    return result(pipe2(writable(ends, 2 * sizeof *ends), native));
}

LINUX_CALL(pipe, int *ends)
{
    return linux_pipe2(ends, 0);
}

/* ---- flags and locks ---- */

struct linux_flock {
    int16_t type, whence;
    int64_t start, length;
    pid_t pid;
};

static long lock_records(int fd, int command, struct linux_flock *lock)
{
    static const short types[] = {F_RDLCK, F_WRLCK, F_UNLCK};
    const bool tests = command == F_GETLK || command == F_OFD_GETLK;
    if ((uint16_t)(tests ? OUT(lock) : IN(lock))->type >= COUNT_OF(types))
        call_fail(EINVAL);
    struct flock native = {.l_type = types[lock->type],
                           .l_whence = lock->whence,
                           .l_start = lock->start,
                           .l_len = lock->length,
                           .l_pid = lock->pid};
    if (fcntl(fd, command, &native))
        return -errno;
    if (tests)
        *lock =
            (struct linux_flock){native.l_type - F_RDLCK, native.l_whence, native.l_start, native.l_len, native.l_pid};
    return 0;
}

enum { LINUX_O_ASYNC = 0x2000, LINUX_O_LARGEFILE = 0x8000 };

static long get_status_flags(int fd)
{
    const struct note *note = note_of(fd);
    const int flags = fcntl(fd, F_GETFL);
    if (flags < 0)
        return -errno;
    const uint32_t kind = shoal_fd_kind(fd);
    const bool has_path =
        kind != FILE_SOCKET && kind != FILE_PIPE && kind != FILE_COUNTER; /* only open sets the flag */
    return open_flags_to_linux(flags | (note ? note->proc_access : 0)) | (has_path ? LINUX_O_LARGEFILE : 0) |
           (note && note->signals_input ? LINUX_O_ASYNC : 0);
}

static long set_status_flags(int fd, uint64_t flags)
{
    const long native = open_flags_from_linux((unsigned)flags);
    return fcntl(fd, F_SETFL, native) ? -errno : sigio_enable(fd, flags & LINUX_O_ASYNC);
}

struct linux_owner {
    enum { OWNER_THREAD, OWNER_PROCESS, OWNER_GROUP } type;
    pid_t id;
};

static long set_owner(int fd, const struct linux_owner *owner)
{
    if (owner->type != OWNER_PROCESS && owner->type != OWNER_GROUP)
        return unsupported(EINVAL, "type of owner", owner->type);
    if (owner->id < 0)
        return -ESRCH;
    return sigio_set_owner(fd, owner->type == OWNER_GROUP ? -owner->id : owner->id);
}

/* No descriptor has a lease. */
static long control_notices(int fd, int command, uint64_t argument)
{
    enum {
        SETOWN = 8,
        GETOWN = 9,
        SETSIG = 10,
        GETSIG = 11,
        SETOWN_EX = 15,
        GETOWN_EX = 16,
        GETLEASE = 1025,
        NO_LEASE = 2
    };
    const struct note *note = note_of(fd);
    const pid_t owner = note ? note->input_owner : 0;
    switch (command) {
    case SETOWN:
        return sigio_set_owner(fd, (pid_t)argument);
    case GETOWN:
        return owner;
    case SETOWN_EX:
        return set_owner(fd, IN((struct linux_owner *)argument));
    case GETOWN_EX:
        *OUT((struct linux_owner *)argument) =
            (struct linux_owner){owner < 0 ? OWNER_GROUP : OWNER_PROCESS, abs(owner)};
        return 0;
    case SETSIG:
        return sigio_set_signal(fd, (int)argument);
    case GETSIG:
        return note ? note->input_signal : 0;
    case GETLEASE:
        return NO_LEASE;
    default:
        return unsupported(EINVAL, "command", (unsigned)command);
    }
}

static long control_seals(int fd, bool adds, uint32_t added)
{
    uint32_t seals = 0;
    if (!shoal_fd_allows(fd, F_OK))
        return -EBADF;
    if (adds && !shoal_fd_allows(fd, W_OK))
        return -EPERM;
    const handle_t file = shoal_fd_handle(fd);
    err_t err;
    if (adds)
        err = sealing_add(file, DEADLINE_NEVER, added);
    else
        err = sealing_get(file, DEADLINE_NEVER, &seals);
    if (err == E_NOT_PERMITTED || err == E_BUSY)
        return -shoal_errno(err);
    return err ? -EINVAL : (long)seals;
}

LINUX_CALL(fcntl, int fd, int command, uint64_t argument)
{
    enum { GETLK = 5, SETLK = 6, SETLKW = 7, DUPFD_CLOEXEC = 1030, ADD_SEALS = 1033, GET_SEALS = 1034 };
    switch (command) {
    case F_DUPFD:
    case DUPFD_CLOEXEC:
        return duplicated(fd, fcntl(fd, command == F_DUPFD ? F_DUPFD : F_DUPFD_CLOEXEC, argument));
    case F_GETFD:
    case F_SETFD:
    case F_GETPIPE_SZ:
    case F_SETPIPE_SZ:
        if (trace_owns(fd))
            return -EBADF;
        return result(fcntl(fd, command, argument));
    case F_GETFL:
        return get_status_flags(fd);
    case F_SETFL:
        return set_status_flags(fd, argument);
    case ADD_SEALS:
    case GET_SEALS:
        return control_seals(fd, command == ADD_SEALS, (uint32_t)argument);
    case GETLK:
    case SETLK:
    case SETLKW:
        return lock_records(fd, F_GETLK + command - GETLK, (struct linux_flock *)argument);
    case F_OFD_GETLK:
    case F_OFD_SETLK:
    case F_OFD_SETLKW:
        return lock_records(fd, command, (struct linux_flock *)argument);
    default:
        if (!shoal_fd_allows(fd, F_OK))
            return -EBADF;
        return control_notices(fd, command, argument);
    }
}

LINUX_CALL(flock, int fd, int operation)
{
    return result(flock(fd, operation));
}
