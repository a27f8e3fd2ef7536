/* The table of descriptors. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <idl/file.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/files.h>
#include <shoal/runtime_files.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "files/paths/known_paths.h"
#include "files/readiness/readiness.h"

static _Alignas(sizeof(struct shown_descriptor)) struct descriptor table[FDS_MAX];
static int end;        /* no descriptor from here on was ever open */
static int first_free; /* none below is free */

int fd_end(void)
{
    return end;
}

int shoal_fd_end(void)
{
    return fd_end();
}

void shoal_show_descriptors(struct shown_files *files)
{
    _Static_assert(sizeof *table == sizeof(struct shown_descriptor) &&
                       offsetof(struct descriptor, close_on_exec) == offsetof(struct shown_descriptor, close_on_exec) &&
                       offsetof(struct open_file, handle) == offsetof(struct shown_file, handle) &&
                       offsetof(struct open_file, flags) == offsetof(struct shown_file, flags) &&
                       offsetof(struct open_file, known) == offsetof(struct shown_known_file, path),
                   "the process server reads them");
    files->descriptors = (uint64_t)table;
    files->descriptor_end = (uint64_t)&end;
}

struct shown_positions shoal_shown_positions(void)
{
    return (struct shown_positions){offsetof(struct open_file, position.is_held),
                                    offsetof(struct open_file, position.value)};
}

int getdtablesize(void)
{
    return (int)limit_of(RLIMIT_NOFILE);
}

bool fd_available(void)
{
    return __atomic_load_n(&first_free, __ATOMIC_RELAXED) < getdtablesize();
}

static void set(int fd, struct open_file *file, bool close_on_exec)
{
    table[fd] = (struct descriptor){file, close_on_exec};
    if (fd >= end)
        end = fd + 1;
    if (!file && fd < first_free)
        first_free = fd;
    while (first_free < end && table[first_free].file)
        first_free++;
}

err_t descriptors_copy(struct descriptors *out, int at_least)
{
    read_ahead_end_all();
    int count = end > at_least ? end : at_least;
    *out = (struct descriptors){calloc((size_t)count + 1, sizeof *out->at), 0};
    if (!out->at)
        return E_NO_MEMORY;
    libc_lock();
    for (; out->count < count; out->count++) {
        out->at[out->count] = table[out->count];
        if (table[out->count].file)
            __atomic_add_fetch(&table[out->count].file->refs, 1, __ATOMIC_RELAXED);
    }
    libc_unlock();
    for (int fd = 0; fd < count; fd++)
        if (out->at[fd].file)
            (void)libc_position_share(out->at[fd].file); /* without a handle, passing it on fails */
    return E_OK;
}

/* Returns the first descriptor from `fd` on whose position is private or held, or -1. */
static int next_local(int fd)
{
    libc_lock();
    while (fd < end && !(table[fd].file && libc_position_is_local(table[fd].file)))
        fd++;
    const int found = fd < end ? fd : -1;
    libc_unlock();
    return found;
}

err_t libc_fd_share_all(void)
{
    err_t shortage = E_OK;
    for (int fd = next_local(0); fd >= 0; fd = next_local(fd + 1)) {
        struct open_file *file = file_for_reading(fd);
        if (!file)
            continue;
        const err_t err = libc_position_share(file);
        if (err == E_FULL || err == E_NO_MEMORY) /* after any other error, no process can use the file */
            shortage = err;
        file_release(file);
    }
    return shortage;
}

void libc_fd_leave_root(void)
{
    (void)libc_fd_share_all();
    libc_lock();
    for (int fd = 0; fd < end; fd++)
        if (table[fd].file && file_is_known(table[fd].file))
            known_file_abandon(table[fd].file->known);
    libc_unlock();
}

/* Another thread may have opened a file during the fork. */
void libc_fd_forked(void)
{
    known_paths_forked();
    for (int fd = next_local(0); fd >= 0; fd = next_local(fd + 1))
        libc_position_forget(table[fd].file);
}

void descriptors_free(struct descriptors *d)
{
    for (int fd = 0; fd < d->count; fd++)
        if (d->at[fd].file)
            file_release(d->at[fd].file);
    free(d->at);
}

void file_release(struct open_file *file)
{
    if (__atomic_sub_fetch(&file->refs, 1, __ATOMIC_ACQ_REL) == 0) {
        if (file->ahead)
            read_ahead_end(file);
        if (file->epoll)
            epoll_free(file->epoll);
        if (file->signals)
            signalfd_free(file->signals);
        pipe_ends_close(file);
        viewer_end(&file->viewer);
        if (file->unsent)
            libc_free(file->unsent);
        if (file->known)
            libc_free(file->known);
        if (file->handle)
            os_handle_close(file->handle);
        if (file->kind == FILE_SOCKET || file->kind == FILE_PIPE || !file->kind)
            trust_end_all();
        libc_free(file);
    }
}

struct open_file *file_for_reading(int fd)
{
    struct open_file *file = NULL;
    libc_lock();
    if (fd >= 0 && fd < end && (file = table[fd].file))
        __atomic_add_fetch(&file->refs, 1, __ATOMIC_RELAXED);
    libc_unlock();
    if (!file)
        errno = EBADF;
    return file;
}

struct open_file *file_of(int fd)
{
    struct open_file *file = file_for_reading(fd);
    if (!file)
        return NULL;
    if (file->ahead || file->read_in_a_row)
        read_ahead_end(file);
    (void)libc_position_give_back(file); /* without a handle, its use fails */
    return file;
}

struct open_file *file_for_io(int fd)
{
    struct open_file *file = file_of(fd);
    if (!file || !(file->flags & O_PATH))
        return file;
    file_release(file);
    errno = EBADF;
    return NULL;
}

bool shoal_fd_allows(int fd, int wanted)
{
    struct open_file *file = file_for_reading(fd);
    if (!file)
        return false;
    const int flags = file->flags;
    file_release(file);
    if (flags & O_PATH) {
        errno = EBADF;
        return false;
    }
    return wanted == F_OK || (flags & O_ACCMODE) != (wanted == R_OK ? O_WRONLY : O_RDONLY);
}

bool libc_fd_is_regular(int fd)
{
    libc_lock();
    const bool is_regular = fd >= 0 && fd < end && table[fd].file && table[fd].file->kind == FILE_REGULAR;
    libc_unlock();
    return is_regular;
}

void shoal_fd_keep_name_only(int fd)
{
    libc_lock();
    struct open_file *file = table[fd].file;
    if (file && file->refs == 1) /* opening /dev/fd/N may have duplicated a descriptor */
        file->flags = O_PATH | O_EXEC;
    libc_unlock();
}

/* Puts `file` (one reference of the caller's) at the lowest free place. */
static int place(struct open_file *file, int lowest, bool close_on_exec)
{
    libc_lock();
    int fd = lowest > first_free ? lowest : first_free, limit = getdtablesize();
    while (fd < limit && table[fd].file)
        fd++;
    if (fd < limit)
        set(fd, file, close_on_exec);
    libc_unlock();
    if (fd < limit)
        return fd;
    file_release(file);
    errno = EMFILE;
    return -1;
}

static struct open_file *new_file(handle_t handle, uint32_t kind, int flags)
{
    static uint64_t opened;
    struct open_file *file = libc_malloc(sizeof *file);
    if (!file)
        return NULL;
    *file = (struct open_file){.refs = 1, .handle = handle, .kind = kind, .flags = flags & ~O_CLOEXEC};
    file->serial = __atomic_add_fetch(&opened, 1, __ATOMIC_RELAXED);
    return file;
}

int fd_open(handle_t handle, uint32_t kind, int flags, int lowest)
{
    struct open_file *file = new_file(handle, kind, flags);
    if (!file) {
        os_handle_close(handle);
        return libc_fail(ENOMEM);
    }
    return place(file, lowest, (flags & O_CLOEXEC) != 0);
}

int fd_open_known(struct known_file *known, int flags)
{
    struct open_file *file = new_file(HANDLE_NONE, FILE_REGULAR, flags);
    if (!file) {
        libc_free(known);
        return libc_fail(ENOMEM);
    }
    file->known = known;
    file->device = FILE_DEVICE_IMAGE;
    file->position.is_private = file->position.is_held = true;
    return place(file, 0, (flags & O_CLOEXEC) != 0);
}

void fd_start(void)
{
    const struct startup *startup = os_startup();
    const struct inherited *inherited = os_inherited();
    for (uint32_t i = 0; inherited && i < inherited->descriptor_count; i++) {
        const struct inherited_descriptor *d = &inherited->descriptors[i];
        fd_open(d->handle, d->kind, (int)d->flags, (int)d->fd);
    }
    for (int fd = 0; !inherited && fd < 7; fd++) {
        handle_t handle = startup->handles[fd < 3 ? STARTUP_STDIN + fd : STARTUP_FDS + fd - 3];
        if (handle && (fd < 3 || startup->fd_mask >> fd & 1))
            fd_open(handle, 0, O_RDWR, fd);
    }
}

uint32_t file_kind(struct open_file *file)
{
    uint32_t kind, mode;
    uint64_t bytes, modified, inode;
    if (file->kind == 0 && file_stat(file->handle, DEADLINE_NEVER, &kind, &mode, &bytes, &modified, &inode) == E_OK)
        file->kind = kind;
    return file->kind;
}

uint32_t shoal_fd_kind(int fd)
{
    struct open_file *file = file_for_reading(fd);
    if (!file)
        return 0;
    const uint32_t kind = file_kind(file);
    file_release(file);
    return kind;
}

err_t file_ready(struct open_file *file, uint32_t events)
{
    uint32_t ready = 0;
    uint32_t asked = events | (file->kind == FILE_PIPE ? POLL_HANGUP : 0); /* see pipes_ready */
    err_t err = file_poll(file->handle, DEADLINE_NEVER, asked, 0, HANDLE_NONE, &ready);
    if (err == E_NOT_SUPPORTED) /* files: never wait */
        return E_OK;
    return err == E_OK && !(ready & (events | POLL_HANGUP)) ? E_AGAIN : err;
}

bool fd_closes_on_exec(int fd)
{
    return table[fd].close_on_exec;
}

void fd_set_close_on_exec(int fd, bool on)
{
    table[fd].close_on_exec = on;
}

/* Returns the descriptor's reference, or NULL. */
static struct open_file *take(int fd)
{
    struct open_file *file = NULL;
    libc_lock();
    if (fd >= 0 && fd < end) {
        file = table[fd].file;
        set(fd, NULL, false);
    }
    libc_unlock();
    return file;
}

void shoal_fd_discard(int fd)
{
    struct open_file *file = take(fd);
    if (!file)
        return;
    file_replaced(file);
    file_release(file);
}

int close(int fd)
{
    struct open_file *file = take(fd);
    if (!file) {
        errno = EBADF;
        return -1;
    }
    err_t err = file_closing(file);
    file_release(file);
    return libc_result(err);
}

int dup(int fd)
{
    struct open_file *file = file_of(fd);
    return file ? place(file, 0, false) : -1;
}

static int duplicate(int from, int to, bool close_on_exec)
{
    struct open_file *file = file_of(from), *before = NULL;
    if (!file)
        return -1;
    if (to < 0 || to >= getdtablesize()) {
        file_release(file);
        errno = EBADF;
        return -1;
    }
    libc_lock();
    before = table[to].file;
    if (from != to)
        set(to, file, close_on_exec);
    libc_unlock();
    if (before && from != to)
        file_replaced(before);
    if (from == to)
        file_release(file);
    else if (before)
        file_release(before);
    return to;
}

int dup2(int from, int to)
{
    return duplicate(from, to, false);
}

int dup3(int from, int to, int flags)
{
    return from == to || (flags & ~O_CLOEXEC) ? libc_fail(EINVAL) : duplicate(from, to, flags != 0);
}

static int control(struct open_file *file, int fd, int command, long argument)
{
    const int settable = O_APPEND | O_NONBLOCK | O_DIRECT | O_NOATIME;
    if (file->flags & O_PATH && command != F_GETFD && command != F_SETFD && command != F_GETFL)
        return libc_fail(EBADF);
    switch (command) {
    case F_GETFD:
        return fd_closes_on_exec(fd) ? FD_CLOEXEC : 0;
    case F_SETFD:
        fd_set_close_on_exec(fd, argument & FD_CLOEXEC);
        return 0;
    case F_GETFL:
        return file->flags;
    case F_SETFL:
        if (argument & FASYNC) /* nothing sends SIGIO */
            return libc_fail(EINVAL);
        if ((file->flags ^ argument) & O_DIRECT && file_set_direct(file, argument & O_DIRECT))
            return -1;
        if ((file->flags ^ argument) & O_APPEND && file_set_append(file, argument & O_APPEND))
            return -1;
        file->flags = (file->flags & ~settable) | ((int)argument & settable);
        return 0;
    case F_GETPIPE_SZ:
        return file_pipe_capacity(file, 0);
    case F_SETPIPE_SZ:
        return file_pipe_capacity(file, (uint32_t)argument ? (uint32_t)argument : 1);
    default:
        errno = EINVAL;
        return -1;
    }
}

int fcntl(int fd, int command, ...)
{
    va_list arguments;
    va_start(arguments, command);
    long argument = va_arg(arguments, long);
    va_end(arguments);
    if (command == F_GETLK || command == F_SETLK || command == F_SETLKW ||
        (command >= F_OFD_GETLK && command <= F_OFD_SETLKW))
        return file_record_lock(fd, command, (struct flock *)argument);
    struct open_file *file = file_of(fd);
    if (!file)
        return -1;
    if (command == F_DUPFD || command == F_DUPFD_CLOEXEC) {
        if ((int)argument >= 0 && (int)argument < getdtablesize())
            return place(file, (int)argument, command == F_DUPFD_CLOEXEC);
        file_release(file);
        errno = EINVAL;
        return -1;
    }
    int result = control(file, fd, command, argument);
    file_release(file);
    return result;
}
