/* The C library with faults. The linker puts each __wrap_ function in the place of the __real_ one. */
#include "machine.h"

#include <fcntl.h>
#include <os/setting.h>
#include <shoal/net_mounts.h>
#include <stdarg.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define WRAPPED(name) __typeof__(name) __real_##name, __wrap_##name
WRAPPED(malloc);
WRAPPED(calloc);
WRAPPED(realloc);
WRAPPED(open);
WRAPPED(read);
WRAPPED(write);
WRAPPED(close);
WRAPPED(unlink);
WRAPPED(fdopen);
WRAPPED(chown);
WRAPPED(fchown);
WRAPPED(statvfs);
WRAPPED(_exit);
bool __real_path_is_shared(const char *path), __wrap_path_is_shared(const char *path);

struct faults faults = {.space = UINT64_MAX};
const char *history_days;
uint32_t data_opens;
size_t largest_allocation, peak_bytes;
uint64_t data_bytes_read, server_bytes_read;
char being_unlinked[STORE_PATH_MAX];
static bool is_in_data[1024];

/* ---- memory ---- */

size_t __sanitizer_get_current_allocated_bytes(void);

static bool fails(size_t bytes)
{
    if (thread_is_servers() && __sanitizer_get_current_allocated_bytes() + bytes > peak_bytes)
        peak_bytes = __sanitizer_get_current_allocated_bytes() + bytes;
    if (thread_is_servers() && bytes > largest_allocation)
        largest_allocation = bytes;
    if (!thread_is_servers() || !faults.allocation || --faults.allocation)
        return false;
    errno = ENOMEM;
    return true;
}

void *__wrap_malloc(size_t bytes)
{
    return fails(bytes) ? NULL : __real_malloc(bytes);
}

void *__wrap_calloc(size_t count, size_t bytes)
{
    return fails(count * bytes) ? NULL : __real_calloc(count, bytes);
}

void *__wrap_realloc(void *block, size_t bytes)
{
    return fails(bytes) ? NULL : __real_realloc(block, bytes);
}

/* ---- files. Opening one in /data takes the server a millisecond. ---- */

static int fail_with(int error)
{
    errno = error;
    return -1;
}

/* Each file system has 64 GiB and is half full, whatever the state of the host's disk. */
int __wrap_statvfs(const char *, struct statvfs *space)
{
    *space = (struct statvfs){
        .f_frsize = 4096, .f_blocks = 1 << 24, .f_bavail = 1 << 23, .f_files = 1 << 20, .f_ffree = 1 << 19};
    return 0;
}

static const char *relative(const char *path)
{
    return strncmp(path, ABSOLUTE, strlen(ABSOLUTE)) == 0 ? path + strlen(ABSOLUTE) : path;
}

bool __wrap_path_is_shared(const char *path)
{
    return __real_path_is_shared(relative(path));
}

int __wrap_open(const char *path, int flags, ...)
{
    va_list arguments;
    va_start(arguments, flags);
    const mode_t mode = flags & O_CREAT ? va_arg(arguments, mode_t) : 0;
    va_end(arguments);
    const bool is_data = strncmp(relative(path), STORE_MOUNT "/", sizeof STORE_MOUNT) == 0;
    if (is_data && thread_is_servers()) {
        data_opens++;
        sleep_ms(1);
    }
    const int fd = is_data && faults.open_error ? fail_with(faults.open_error) : __real_open(path, flags, mode);
    CHECK(fd < (int)sizeof is_in_data);
    if (fd >= 0)
        is_in_data[fd] = is_data;
    return fd;
}

ssize_t __wrap_read(int fd, void *to, size_t bytes)
{
    const ssize_t count =
        is_in_data[fd] && faults.read_error ? fail_with(faults.read_error) : __real_read(fd, to, bytes);
    if (count > 0 && is_in_data[fd])
        *(thread_is_servers() ? &server_bytes_read : &data_bytes_read) += (uint64_t)count;
    return count;
}

int __wrap_unlink(const char *path)
{
    if (faults.unlink_ms && thread_is_servers() && strncmp(path, STORE_MOUNT "/", sizeof STORE_MOUNT) == 0) {
        snprintf(being_unlinked, sizeof being_unlinked, "%s", path);
        sleep_ms(faults.unlink_ms);
        being_unlinked[0] = 0;
    }
    struct stat status;
    if (faults.unlink_frees && stat(path, &status) == 0 && S_ISREG(status.st_mode))
        faults.space += (uint64_t)status.st_size;
    return __real_unlink(path);
}

ssize_t __wrap_write(int fd, const void *from, size_t bytes)
{
    if (!is_in_data[fd])
        return __real_write(fd, from, bytes);
    if (!faults.space)
        return fail_with(faults.is_quota ? EDQUOT : ENOSPC);
    if (bytes >= faults.space)
        bytes = faults.space;
    faults.space -= bytes;
    return __real_write(fd, from, bytes);
}

int __wrap_close(int fd)
{
    const bool commits = fd >= 0 && is_in_data[fd] && (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY;
    if (fd >= 0)
        is_in_data[fd] = false;
    const int result = __real_close(fd);
    return commits && faults.close_error ? fail_with(faults.close_error) : result;
}

static ssize_t stream_write(void *fd, const char *bytes, size_t count)
{
    return store_write_all((int)(intptr_t)fd, bytes, count) ? 0 : (ssize_t)count;
}

static int stream_seek(void *fd, off64_t *offset, int whence)
{
    *offset = lseek((int)(intptr_t)fd, *offset, whence);
    return *offset < 0 ? -1 : 0;
}

static int stream_close(void *fd)
{
    return __wrap_close((int)(intptr_t)fd);
}

FILE *__wrap_fdopen(int fd, const char *mode)
{
    const cookie_io_functions_t functions = {.write = stream_write, .seek = stream_seek, .close = stream_close};
    return fails(BUFSIZ) ? NULL : fopencookie((void *)(intptr_t)fd, mode, functions);
}

/* The tests need not run as root. */
int __wrap_chown(const char *path, uid_t user, gid_t group)
{
    return access(path, F_OK);
}

int __wrap_fchown(int fd, uid_t user, gid_t group)
{
    return 0;
}

static int count_entry(const char *path, void *count)
{
    ++*(uint32_t *)count;
    return 0;
}

uint32_t count_entries(const char *directory)
{
    uint32_t count = 0;
    CHECK_EQUAL(store_each_entry(directory, count_entry, &count), 0);
    return count;
}

void write_file(const char *path, const void *bytes, size_t count)
{
    FILE *file = fopen(path, "w");
    CHECK(file && fwrite(bytes, 1, count, file) == count && fclose(file) == 0);
}

/* No mount has a site path. */
bool shoal_net_is_site_path(const char *absolute)
{
    return false;
}

const char *shoal_net_path_of(const char *text, char *buffer, size_t capacity)
{
    return text;
}

/* ---- the process ---- */

void __wrap__exit(int status)
{
    CHECK(faults.restart && has_logged(faults.restart));
    exit(0);
}

const char *os_setting(const char *key)
{
    if (strcmp(key, "job_history_days") == 0)
        return history_days;
    return strcmp(key, "service_log_mib") == 0 ? "1" : NULL;
}
