/* Unique names for temporary files and directories. newlib's mkdtemp always fails, and its names can be predicted. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <os/syscall.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "files.h"

#define RANDOM_LETTERS 6
#define TRIES          100

static void randomize(char *letters)
{
    static const char alphabet[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
    uint64_t bits;
    if (getentropy(&bits, sizeof bits))
        bits = os_clock(CLOCK_ID_MONOTONIC_NS);
    for (int i = 0; i < RANDOM_LETTERS; i++, bits /= sizeof alphabet - 1)
        letters[i] = alphabet[bits % (sizeof alphabet - 1)];
}

/* Tries names until `claim` no longer fails with EEXIST, and returns its result. */
static int claim_unique(char *path, int suffix_length, int (*claim)(const char *path, int flags), int flags)
{
    long at = (long)strlen(path) - suffix_length - RANDOM_LETTERS;
    if (suffix_length < 0 || at < 0 || strspn(path + at, "X") < RANDOM_LETTERS)
        return libc_fail(EINVAL);
    for (int tries = 0; tries < TRIES; tries++) {
        randomize(path + at);
        int result = claim(path, flags);
        if (result >= 0 || errno != EEXIST)
            return result;
    }
    return -1;
}

static int claim_file(const char *path, int flags)
{
    return open(path, (flags & ~O_ACCMODE) | O_RDWR | O_CREAT | O_EXCL, 0600);
}

static int claim_directory(const char *path, int flags)
{
    return mkdir(path, 0700);
}

static int check_unused(const char *path, int flags)
{
    struct stat status;
    if (lstat(path, &status) == 0)
        return libc_fail(EEXIST);
    return errno == ENOENT ? 0 : -1;
}

int mkostemps(char *path, int suffix_length, int flags)
{
    return claim_unique(path, suffix_length, claim_file, flags);
}

int mkstemps(char *path, int suffix_length)
{
    return mkostemps(path, suffix_length, 0);
}

int mkostemp(char *path, int flags)
{
    return mkostemps(path, 0, flags);
}

int mkstemp(char *path)
{
    return mkostemps(path, 0, 0);
}

char *mkdtemp(char *path)
{
    return claim_unique(path, 0, claim_directory, 0) ? NULL : path;
}

char *mktemp(char *path)
{
    if (claim_unique(path, 0, check_unused, 0))
        path[0] = 0;
    return path;
}

FILE *tmpfile(void)
{
    char path[] = P_tmpdir "/tmpfXXXXXX";
    int fd = mkstemp(path);
    if (fd < 0)
        return NULL;
    unlink(path);
    FILE *stream = fdopen(fd, "w+");
    if (!stream)
        close(fd);
    return stream;
}

char *tmpnam(char *path)
{
    static char own[L_tmpnam];
    path = strcpy(path ? path : own, P_tmpdir "/fileXXXXXX");
    return claim_unique(path, 0, check_unused, 0) ? NULL : path;
}

static bool is_directory(const char *path)
{
    struct stat status;
    return path && stat(path, &status) == 0 && S_ISDIR(status.st_mode);
}

char *tempnam(const char *directory, const char *prefix)
{
    char *path;
    const char *preferred = getenv("TMPDIR");
    if (is_directory(preferred))
        directory = preferred;
    else if (!is_directory(directory))
        directory = P_tmpdir;
    if (asprintf(&path, "%s/%.5sXXXXXX", directory, prefix ? prefix : "file") < 0)
        return NULL;
    if (claim_unique(path, 0, check_unused, 0) == 0)
        return path;
    free(path);
    return NULL;
}
