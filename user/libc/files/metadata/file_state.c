/* State of an open file that its server keeps: length, locks, the append flag and uncommitted data. */
#include <abi/directory.h>
#include <abi/net_mounts.h>
#include <fcntl.h>
#include <idl/file.h>
#include <idl/fs.h>
#include <idl/process.h>
#include <os/spawn.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <shoal/files.h>
#include <shoal/runtime_files.h>
#include <signal.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "process/process.h"

/* Most processes do neither, and then close and exit cost no calls. */
static bool took_record_locks, wrote_durable_files;

bool files_may_have_record_locks(void)
{
    return took_record_locks || os_startup()->fd_mask & STARTUP_HAS_RECORD_LOCKS;
}

/* ---- durability ---- */

static err_t commit(struct open_file *file)
{
    file->uncommitted = false;
    err_t err = file_sync(file->handle, DEADLINE_NEVER);
    if (file_kind(file) != FILE_REGULAR)
        return err;
    if (err == E_BAD_SYSCALL)
        return E_OK;
    return write_error_returned(err);
}

err_t file_modified(struct open_file *file)
{
    if ((file->device && !file_device_is_shared(file->device)) || file_kind(file) != FILE_REGULAR)
        return E_OK;
    file->uncommitted = wrote_durable_files = true;
    if (file->flags & O_SYNC)
        return commit(file);
    return E_OK;
}

int fsync(int fd)
{
    struct open_file *file = file_for_io(fd);
    if (!file)
        return -1;
    err_t err = commit(file);
    file_release(file);
    return libc_result(err == E_BAD_SYSCALL ? E_INVALID : err);
}

int fdatasync(int fd)
{
    return fsync(fd);
}

/* Returns the first error. */
static err_t for_each_file(err_t (*action)(struct open_file *))
{
    err_t first = E_OK;
    for (int fd = 0; fd < fd_end(); fd++) {
        struct open_file *file = file_of(fd);
        if (!file)
            continue;
        err_t err = action(file);
        if (!first)
            first = err;
        file_release(file);
    }
    return first;
}

static err_t commit_if_modified(struct open_file *file)
{
    if (file->uncommitted)
        return commit(file);
    return E_OK;
}

static err_t commit_all(void)
{
    err_t mapped = shared_maps_flush ? shared_maps_flush() : E_OK;
    err_t written = wrote_durable_files ? for_each_file(commit_if_modified) : E_OK;
    return mapped ? mapped : written;
}

void libc_print_error(const char *what, const char *cause)
{
    const char *parts[] = {getprogname(), what, cause, "\n"};
    struct iovec line[4];
    for (int i = 0; i < 4; i++)
        line[i] = (struct iovec){(void *)parts[i], strlen(parts[i])};
    (void)writev(STDERR_FILENO, line, 4);
}

err_t files_commit(void)
{
    write_error_unreported(commit_all());
    bool is_new;
    const err_t err = write_error_pending(&is_new);
    if (is_new)
        libc_print_error(": write error: ", strerror(libc_errno(err)));
    return err;
}

static err_t leave_to_parent(struct open_file *file)
{
    file->uncommitted = false;
    return E_OK;
}

void files_forked(void)
{
    if (wrote_durable_files)
        (void)for_each_file(leave_to_parent);
    wrote_durable_files = false;
    (void)shoal_take_write_error();
}

/* Closed files are durable already. Without a file server, the node has nothing to commit. */
static err_t commit_node(void)
{
    handle_t server;
    if (shoal_data_service(&server) != E_OK)
        return E_OK;
    const err_t err = fs_sync(server, DEADLINE_NEVER);
    os_handle_close(server);
    return err;
}

/* Another program's failed write is reported to that program. */
void sync(void)
{
    write_error_unreported(commit_all());
    (void)commit_node();
}

err_t files_sync_device(uint64_t device)
{
    const err_t own = commit_all();
    write_error_unreported(own);
    if (device != FILE_DEVICE_DATA)
        return file_device_is_net(device) ? own : E_OK;
    const err_t others = commit_node();
    return own ? own : others;
}

void file_replaced(struct open_file *file)
{
    write_error_unreported(commit_if_modified(file));
    (void)file_closing(file);
}

err_t file_closing(struct open_file *file)
{
    if (file->ahead)
        read_ahead_end(file);
    err_t err = commit_if_modified(file);
    if (files_may_have_record_locks() && file->handle && !(file->flags & O_PATH) && file_kind(file) == FILE_REGULAR)
        (void)file_lock(file->handle, DEADLINE_NEVER, FILE_UNLOCKED, false, (uint64_t)getpid(), 0, UINT64_MAX);
    return file->lost_input ? E_IO : err;
}

int files_exiting(int status)
{
    const err_t unread = read_ahead_finish(), err = files_commit();
    if (files_may_have_record_locks())
        (void)for_each_file(file_closing);
    if (unread && !err)
        libc_print_error(": cannot return unread input: ", strerror(libc_errno(unread)));
    return (err || unread) && !(status & 0xff) ? EXIT_FAILURE : status;
}

/* ---- length and position ---- */

int ftruncate(int fd, off_t length)
{
    struct stat status;
    if (length < 0)
        return libc_fail(EINVAL);
    if ((uint64_t)length > limit_of(RLIMIT_FSIZE) && !fstat(fd, &status) && length > status.st_size) {
        raise(SIGXFSZ);
        return libc_fail(EFBIG);
    }
    struct open_file *file = file_for_io(fd);
    if (!file)
        return -1;
    err_t err = E_INVALID;
    if (file_kind(file) == FILE_REGULAR)
        err = file_truncate(file->handle, DEADLINE_NEVER, (uint64_t)length);
    if (!err)
        err = file_modified(file);
    file_release(file);
    return libc_result(err == E_ACCESS ? E_INVALID : err);
}

int truncate(const char *path, off_t length)
{
    int fd = length < 0 ? libc_fail(EINVAL) : open(path, O_WRONLY | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0)
        return errno == ENXIO ? libc_fail(EINVAL) : -1;
    int result = ftruncate(fd, length);
    return close(fd) ? -1 : result;
}

int posix_fadvise(int fd, off_t offset, off_t length, int advice)
{
    if (!shoal_fd_allows(fd, F_OK))
        return EBADF;
    if (shoal_fd_kind(fd) == FILE_PIPE)
        return ESPIPE;
    return length < 0 || advice < POSIX_FADV_NORMAL || advice > POSIX_FADV_NOREUSE ? EINVAL : 0;
}

int file_set_append(struct open_file *file, bool append)
{
    if (file_kind(file) != FILE_REGULAR)
        return 0;
    return libc_result(file_flags(file->handle, DEADLINE_NEVER, OPEN_APPEND, append ? OPEN_APPEND : 0, NULL));
}

static int set_packets(const struct open_file *pipe, bool on)
{
    uint32_t flags = 0;
    const err_t err = file_flags(pipe->handle, DEADLINE_NEVER, OPEN_DIRECT, on ? OPEN_DIRECT : 0, &flags);
    if (err || (on && !(flags & OPEN_DIRECT)))
        return libc_fail(err == E_NO_MEMORY ? ENOMEM : EINVAL);
    return 0;
}

/* Files in memory have no cache to bypass, and their servers answer E_INVALID. */
int file_set_direct(struct open_file *file, bool direct)
{
    if (file_kind(file) == FILE_PIPE)
        return set_packets(file, direct);
    if (file_kind(file) != FILE_REGULAR)
        return libc_fail(EINVAL);
    const err_t err = file_flags(file->handle, DEADLINE_NEVER, OPEN_DIRECT, direct ? OPEN_DIRECT : 0, NULL);
    return libc_result(err == E_INVALID ? E_OK : err);
}

int file_pipe_capacity(struct open_file *file, uint32_t wanted)
{
    enum { USUAL_BYTES = 65536 }; /* of a server that cannot tell */
    uint32_t capacity = USUAL_BYTES;
    if (file_kind(file) != FILE_PIPE)
        return libc_fail(EBADF);
    if (wanted > 1u << 31)
        return libc_fail(EINVAL);
    const err_t err = file_capacity(file->handle, DEADLINE_NEVER, wanted, &capacity);
    if (err == E_BAD_SYSCALL || err == E_NOT_SUPPORTED)
        return wanted > USUAL_BYTES ? libc_fail(EPERM) : USUAL_BYTES;
    if (err)
        return libc_result(err == E_FULL ? E_NO_MEMORY : err);
    return (int)capacity;
}

/* ---- locks ---- */

static int lock_result(err_t err)
{
    if (err == E_FULL)
        return libc_fail(ENOLCK);
    return libc_result(err == E_BAD_SYSCALL ? E_INVALID : err);
}

static uint32_t type_to_send(const struct file_lock_in *lock)
{
    return lock->type | (lock->owner == FILE_LOCK_OPEN_FILE ? FILE_LOCK_OF_OPEN_FILE : 0);
}

static err_t send_lock(int fd, const struct file_lock_in *lock)
{
    struct open_file *file = file_for_io(fd);
    if (!file)
        return E_BAD_HANDLE;
    int useless = lock->type == FILE_LOCK_SHARED ? O_WRONLY : O_RDONLY;
    bool allowed =
        lock->owner == FILE_LOCK_FLOCK || lock->type == FILE_UNLOCKED || (file->flags & O_ACCMODE) != useless;
    err_t err = E_BAD_HANDLE;
    if (allowed)
        err = file_lock(file->handle, DEADLINE_NEVER, type_to_send(lock), lock->wait, lock->owner, lock->first,
                        lock->last);
    file_release(file);
    return err;
}

static int set_lock(int fd, const struct file_lock_in *lock)
{
    err_t err;
    if (!lock->wait || lock->type == FILE_UNLOCKED)
        return lock_result(send_lock(fd, lock));
    do {
        blocking_begin();
        err = send_lock(fd, lock);
    } while (blocking_end(err));
    return lock_result(err);
}

static int test_lock(int fd, const struct file_lock_in *wanted, struct flock *out)
{
    uint32_t type;
    uint64_t owner, first, last;
    struct open_file *file = file_of(fd);
    if (!file)
        return -1;
    err_t err = file_lock_test(file->handle, DEADLINE_NEVER, type_to_send(wanted), wanted->owner, wanted->first,
                               wanted->last, &type, &owner, &first, &last);
    file_release(file);
    if (!err && type == FILE_UNLOCKED)
        out->l_type = F_UNLCK;
    else if (!err)
        *out = (struct flock){.l_type = type == FILE_LOCK_SHARED ? F_RDLCK : F_WRLCK,
                              .l_whence = SEEK_SET,
                              .l_start = (off_t)first,
                              .l_len = last == UINT64_MAX ? 0 : (off_t)(last - first + 1),
                              .l_pid = (pid_t)owner};
    return lock_result(err);
}

static off_t origin_of(int fd, int whence)
{
    struct stat status;
    switch (whence) {
    case SEEK_SET:
        return 0;
    case SEEK_CUR:
        return lseek(fd, 0, SEEK_CUR);
    case SEEK_END:
        return fstat(fd, &status) ? -1 : status.st_size;
    default:
        return libc_fail(EINVAL);
    }
}

static int range_of(int fd, const struct flock *lock, struct file_lock_in *out)
{
    off_t start = origin_of(fd, lock->l_whence), other_end;
    if (start < 0)
        return -1;
    if (ckd_add(&start, start, lock->l_start) || ckd_add(&other_end, start, lock->l_len - (lock->l_len > 0)))
        return libc_fail(EOVERFLOW);
    if (start < 0 || other_end < 0)
        return libc_fail(EINVAL);
    out->first = (uint64_t)(lock->l_len < 0 ? other_end : start);
    const off_t last = lock->l_len < 0 ? start - 1 : other_end;
    out->last = lock->l_len == 0 ? UINT64_MAX : (uint64_t)last;
    return 0;
}

int file_record_lock(int fd, int command, struct flock *lock)
{
    const bool is_open_files = command >= F_OFD_GETLK;
    if (!shoal_fd_allows(fd, F_OK))
        return libc_fail(EBADF);
    if (is_open_files && lock->l_pid)
        return libc_fail(EINVAL);
    if (is_open_files)
        command += F_GETLK - F_OFD_GETLK;
    struct file_lock_in wanted = {.wait = command == F_SETLKW,
                                  .owner = is_open_files ? FILE_LOCK_OPEN_FILE : (uint64_t)getpid()};
    if (lock->l_type == F_RDLCK || lock->l_type == F_WRLCK)
        wanted.type = lock->l_type == F_RDLCK ? FILE_LOCK_SHARED : FILE_LOCK_EXCLUSIVE;
    else if (lock->l_type != F_UNLCK || command == F_GETLK)
        return libc_fail(EINVAL);
    if (range_of(fd, lock, &wanted))
        return -1;
    if (command == F_GETLK)
        return test_lock(fd, &wanted, lock);
    took_record_locks |= !is_open_files;
    return set_lock(fd, &wanted);
}

int lockf(int fd, int command, off_t length)
{
    struct flock lock = {.l_type = command == F_ULOCK ? F_UNLCK : F_WRLCK, .l_whence = SEEK_CUR, .l_len = length};
    if (command < F_ULOCK || command > F_TEST)
        return libc_fail(EINVAL);
    if (command != F_TEST)
        return file_record_lock(fd, command == F_LOCK ? F_SETLKW : F_SETLK, &lock);
    if (file_record_lock(fd, F_GETLK, &lock))
        return -1;
    return lock.l_type == F_UNLCK ? 0 : libc_fail(EACCES);
}

enum flock_report { FLOCK_RELEASED, FLOCK_NEEDED, FLOCK_CHECKED_BY_CALLER };

/* E_FULL: the process server cannot guard the lock. E_IO: the lock has ended with its server. */
static err_t report_flock(int fd, enum flock_report report)
{
    struct open_file *file = file_for_io(fd);
    handle_t server;
    err_t err;
    if (!file)
        return E_BAD_HANDLE;
    do {
        server = libc_process_server();
        if (report == FLOCK_NEEDED)
            err = process_flock_needed(server, DEADLINE_NEVER, file->handle);
        else
            err = process_flock(server, DEADLINE_NEVER, file->handle, report != FLOCK_RELEASED);
    } while (err == E_INTERRUPTED || err == E_DROPPED || (err && process_server_has_restarted(server)));
    const bool has_ended = err && !os_endpoint_is_alive(file->handle);
    file_release(file);
    if (has_ended)
        return E_IO;
    if (!err || !server || err == E_ACCESS || err == E_NOT_SUPPORTED) /* a server, or a file of another node */
        return E_OK;
    return E_FULL;
}

/* A reader that locks its own input, as HDF5 does, learns of a loss when a read fails. It need not be killed. */
static bool locks_its_input(int fd, int operation)
{
    struct stat status;
    return operation == LOCK_SH && !fstat(fd, &status) && S_ISREG(status.st_mode) && status.st_size > 0;
}

void shoal_flock_spare_caller(int fd)
{
    (void)report_flock(fd, FLOCK_CHECKED_BY_CALLER);
}

int flock(int fd, int operation)
{
    struct file_lock_in lock = {.wait = !(operation & LOCK_NB), .owner = FILE_LOCK_FLOCK, .last = UINT64_MAX};
    operation &= ~LOCK_NB;
    if (operation == LOCK_SH || operation == LOCK_EX)
        lock.type = operation == LOCK_SH ? FILE_LOCK_SHARED : FILE_LOCK_EXCLUSIVE;
    else if (operation != LOCK_UN)
        return libc_fail(EINVAL);
    if (set_lock(fd, &lock))
        return -1;
    if (operation == LOCK_UN) {
        (void)report_flock(fd, FLOCK_RELEASED);
        return 0;
    }
    const err_t err = report_flock(fd, locks_its_input(fd, operation) ? FLOCK_CHECKED_BY_CALLER : FLOCK_NEEDED);
    if (err) {
        lock.type = FILE_UNLOCKED;
        (void)send_lock(fd, &lock);
    }
    return lock_result(err);
}
