/* Named shared memory and semaphores: files in /dev/shm, mapped with MAP_SHARED. */
#define _GNU_SOURCE
#include <base/format.h>
#include <fcntl.h>
#include <idl/sealing.h>
#include <limits.h>
#include <semaphore.h>
#include <shoal/fd.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "memory/mapping.h"

static struct open_semaphore {
    sem_t *at;
    ino_t inode;
    uint32_t opens;
    struct open_semaphore *next;
} *semaphores;
static struct os_mutex lock;

int named_path(const char *prefix, const char *name, char path[NAMED_PATH_BYTES])
{
    name += strspn(name, "/");
    if (!*name || strchr(name, '/'))
        return libc_fail(EINVAL);
    return (size_t)base_format(path, NAMED_PATH_BYTES, "/dev/shm/%s%s", prefix, name) < NAMED_PATH_BYTES
               ? 0
               : libc_fail(ENAMETOOLONG);
}

int shm_open(const char *name, int flags, mode_t mode)
{
    char path[NAMED_PATH_BYTES];
    return named_path("", name, path) ? -1 : open(path, flags | O_CLOEXEC | O_NOFOLLOW, mode);
}

int shm_unlink(const char *name)
{
    char path[NAMED_PATH_BYTES];
    return named_path("", name, path) ? -1 : unlink(path);
}

int memfd_create(const char *name, unsigned flags)
{
    char path[] = "/dev/shm/.memfd-XXXXXX";
    if ((flags & ~(unsigned)(MFD_CLOEXEC | MFD_ALLOW_SEALING)) || (name && strlen(name) > NAME_MAX - strlen("memfd:")))
        return libc_fail(EINVAL);
    int fd = mkostemp(path, flags & MFD_CLOEXEC ? O_CLOEXEC : 0);
    if (fd >= 0 && !unlink(path))
        (void)fchmod(fd, 0777);
    if (fd >= 0 && (flags & MFD_ALLOW_SEALING)) /* a server without seals refuses them when they are added */
        (void)sealing_allow(shoal_fd_handle(fd), DEADLINE_NEVER);
    return fd;
}

int sem_unlink(const char *name)
{
    char path[NAMED_PATH_BYTES];
    return named_path(".sem.", name, path) ? -1 : unlink(path);
}

/* Sets a file's size and allocates its pages now, so that a store to them cannot fail later. */
static int allocate(int fd, uint64_t bytes)
{
    void *at = ftruncate(fd, (off_t)bytes) ? MAP_FAILED : mmap(NULL, bytes, PROT_WRITE, MAP_SHARED, fd, 0);
    if (at == MAP_FAILED)
        return -1;
    const err_t err = os_pages_commit(at, pages_up(bytes));
    munmap(at, bytes);
    return err ? libc_fail(ENOSPC) : 0;
}

int named_create(const char *path, mode_t mode, const void *start, size_t start_bytes, uint64_t bytes)
{
    char draft[] = "/dev/shm/.new-XXXXXX";
    int fd = mkstemp(draft);
    if (fd < 0)
        return errno;
    bool made = write(fd, start, start_bytes) == (ssize_t)start_bytes &&
                (bytes == start_bytes || !allocate(fd, bytes)) && !fchmod(fd, file_creation_mode(mode)) &&
                !link(draft, path);
    int error = made ? 0 : errno;
    close(fd);
    unlink(draft);
    return error;
}

static int create(const char *path, va_list arguments)
{
    mode_t mode = va_arg(arguments, mode_t);
    sem_t initial;
    return sem_init(&initial, true, va_arg(arguments, unsigned))
               ? errno
               : named_create(path, mode, &initial, sizeof initial, sizeof initial);
}

/* Opening one semaphore twice gives the same address. */
static sem_t *attach(int fd)
{
    struct stat status;
    if (fstat(fd, &status))
        return SEM_FAILED;
    struct open_semaphore *s = semaphores;
    while (s && s->inode != status.st_ino)
        s = s->next;
    if (s) {
        s->opens++;
        return s->at;
    }
    s = malloc(sizeof *s);
    sem_t *at = s ? mmap(NULL, sizeof *at, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0) : MAP_FAILED;
    if (at == MAP_FAILED) {
        free(s);
        return SEM_FAILED;
    }
    *s = (struct open_semaphore){at, status.st_ino, 1, semaphores};
    semaphores = s;
    return at;
}

sem_t *sem_open(const char *name, int flags, ...)
{
    char path[NAMED_PATH_BYTES];
    va_list arguments;
    if (named_path(".sem.", name, path))
        return SEM_FAILED;
    va_start(arguments, flags);
    int error = 0;
    if (flags & O_CREAT)
        error = create(path, arguments);
    va_end(arguments);
    int fd = error && (error != EEXIST || (flags & O_EXCL)) ? libc_fail(error) : open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return SEM_FAILED;
    os_mutex_lock(&lock);
    sem_t *semaphore = attach(fd);
    os_mutex_unlock(&lock);
    close(fd);
    return semaphore;
}

int sem_close(sem_t *semaphore)
{
    struct open_semaphore **link = &semaphores, *s;
    os_mutex_lock(&lock);
    for (s = *link; s && s->at != semaphore; s = *link)
        link = &s->next;
    int result = s ? 0 : libc_fail(EINVAL);
    if (s && --s->opens == 0) {
        *link = s->next;
        free(s);
        result = munmap(semaphore, sizeof *semaphore);
    }
    os_mutex_unlock(&lock);
    return result;
}
