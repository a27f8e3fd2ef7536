/* Preloaded into nfs-ganesha, so that a test can take away what a power cut would. Each fsync appends the file's inode
 * and size to $SYNCED_SIZES. If the size exceeds the number in the file $FATAL_SIZE, the server is killed instead. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* With RTLD_DEEPBIND, the server's modules would get the C library's fsync. */
void *dlopen(const char *path, int flags)
{
    void *(*real)(const char *, int) = dlsym(RTLD_NEXT, "dlopen");
    return real(path, flags & ~RTLD_DEEPBIND);
}

int fsync(int fd)
{
    struct stat status;
    long fatal_size;
    FILE *limit = fopen(getenv("FATAL_SIZE"), "r"), *log = fopen(getenv("SYNCED_SIZES"), "a");
    if (!log || fstat(fd, &status) != 0)
        abort();
    if (limit && fscanf(limit, "%ld", &fatal_size) == 1 && status.st_size > fatal_size)
        raise(SIGKILL);
    if (limit)
        fclose(limit);
    fprintf(log, "%lu %ld\n", status.st_ino, status.st_size);
    fclose(log);
    return (int)syscall(SYS_fsync, fd);
}
