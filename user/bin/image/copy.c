#define _GNU_SOURCE
#include "copy.h"

#include "command.h"

#include <abi/roles.h>
#include <base/assert.h>
#include <base/try.h>
#include <dirent.h>
#include <fcntl.h>
#include <os/account_groups.h>
#include <sys/stat.h>

#define BLOCK_BYTES 65536u
#define KEPT_MODE   01777u

static void note_failure(struct copy *c, const char *path, int error, bool may_pass)
{
    if (!error || c->may_pass || (c->error && !may_pass))
        return;
    c->error = error;
    c->may_pass = may_pass;
    strlcpy(c->failed, path, sizeof c->failed);
}

void copy_fail(struct copy *c, const char *path, int error)
{
    note_failure(c, path, error,
                 error == ENOSPC || error == EDQUOT || error == EIO || error == ENOMEM || error == EAGAIN ||
                     error == ETIMEDOUT);
}

static void fail_to_read(struct copy *c)
{
    note_failure(c, c->from, errno, errno == ENOMEM);
}

/* ---- one name ---- */

static int make_parent(char *path) // NOLINT(misc-no-recursion): once for each name of the path
{
    char *slash = strrchr(path, '/');
    ASSERT(slash); /* every target is an absolute path */
    *slash = 0;
    int error = mkdir(path, 0755) == 0 || errno == EEXIST ? 0 : errno;
    if (error == ENOENT && strrchr(path, '/') != path && !make_parent(path))
        error = mkdir(path, 0755) == 0 || errno == EEXIST ? 0 : errno;
    *slash = '/';
    return error;
}

/* Returns a descriptor for a regular file, and -1 with errno. The owner can always empty a directory. */
static int try_to_create(const char *path, mode_t mode, const char *link)
{
    if (S_ISDIR(mode))
        return mkdir(path, (mode & KEPT_MODE) | S_IRWXU) == 0 || errno == EEXIST ? 0 : -1;
    if (S_ISLNK(mode))
        return symlink(link, path);
    return open(path, O_WRONLY | O_CREAT | O_EXCL, mode & KEPT_MODE);
}

static int create(struct copy *c, mode_t mode, const char *link)
{
    const mode_t mask = umask(0);
    int fd = try_to_create(c->to, mode, link), error = fd < 0 ? errno : 0;
    if (error == ENOENT || error == EEXIST) {
        if (error == ENOENT)
            error = make_parent(c->to);
        else
            error = unlink(c->to) == 0 ? 0 : errno;
        if (!error)
            fd = try_to_create(c->to, mode, link);
        if (!error && fd < 0)
            error = errno;
    }
    umask(mask);
    copy_fail(c, c->to, error);
    return fd;
}

static int write_at(int fd, const char *bytes, size_t count, off_t offset)
{
    for (size_t done = 0; done < count;) {
        const ssize_t written = pwrite(fd, bytes + done, count - done, offset + (off_t)done);
        if (written <= 0)
            return written ? errno : ENOSPC;
        done += (size_t)written;
    }
    return 0;
}

/* Returns an error of the writes. */
static int copy_bytes(struct copy *c, int in, int out, const struct stat *status)
{
    static char block[BLOCK_BYTES];
    off_t written_end = 0;
    for (off_t at = 0; at < status->st_size;) {
        const ssize_t count = pread(in, block, sizeof block, at);
        if (count < 0)
            fail_to_read(c);
        if (count <= 0)
            return 0;
        if (block[0] || memcmp(block, block + 1, (size_t)count - 1) != 0) {
            TRY(write_at(out, block, (size_t)count, at));
            at = written_end = at + count;
            continue;
        }
        const off_t data = lseek(in, at + count, SEEK_DATA);
        if (data < 0 && errno == ENXIO)
            break;
        at = data < 0 ? at + count : data;
    }
    return written_end >= status->st_size || ftruncate(out, status->st_size) == 0 ? 0 : errno;
}

static void copy_file(struct copy *c, const struct stat *status)
{
    int in = open(c->from, O_RDONLY | O_NOFOLLOW);
    if (in < 0 && errno == EACCES && chmod(c->from, S_IRUSR | (status->st_mode & KEPT_MODE)) == 0)
        in = open(c->from, O_RDONLY | O_NOFOLLOW);
    if (in < 0) {
        fail_to_read(c);
        return;
    }
    const int out = create(c, status->st_mode, NULL);
    if (out >= 0) {
        int error = copy_bytes(c, in, out, status);
        if (!error && futimens(out, (struct timespec[]){status->st_atim, status->st_mtim}) != 0)
            error = errno;
        if (close(out) != 0 && !error)
            error = errno;
        if (error)
            (void)unlink(c->to);
        copy_fail(c, c->to, error);
    }
    close(in);
}

static void copy_link(struct copy *c, const struct stat *status)
{
    static char link[COPY_PATH_BYTES];
    const ssize_t length = readlink(c->from, link, sizeof link - 1);
    if (length < 0) {
        fail_to_read(c);
        return;
    }
    link[length] = 0;
    (void)create(c, status->st_mode, link);
}

/* An id of the cluster's own would give the file away. */
static uint32_t harmless(uint32_t id)
{
    return user_is_account(id) || id == OWNER_USER_ROLE || id_is_group(id) ? OWNER_ADMIN : id;
}

/* Returns whether it is a directory. */
static bool copy_one(struct copy *c)
{
    struct stat status;
    if (lstat(c->from, &status) != 0) {
        fail_to_read(c);
        return false;
    }
    if (S_ISREG(status.st_mode))
        copy_file(c, &status);
    else if (S_ISLNK(status.st_mode))
        copy_link(c, &status);
    else if (!S_ISDIR(status.st_mode) || create(c, status.st_mode, NULL) < 0)
        return false;
    const uint32_t user = harmless(status.st_uid), group = harmless(status.st_gid);
    if (c->keeps_owners && (user || group) && !S_ISLNK(status.st_mode) && chown(c->to, user, group) != 0)
        copy_fail(c, c->to, errno);
    return S_ISDIR(status.st_mode);
}

void copy_entry(struct copy *c)
{
    (void)copy_one(c);
}

/* ---- trees ---- */

static bool append(char path[COPY_PATH_BYTES], size_t length, const char *name)
{
    ASSERT(length < COPY_PATH_BYTES);
    return (size_t)snprintf(path + length, COPY_PATH_BYTES - length, "/%s", name) < COPY_PATH_BYTES - length;
}

/* Calls `visit` with both paths at each entry of the directory, until it returns true. Returns whether it has. */
static bool each_entry(struct copy *c, bool (*visit)(struct copy *c))
{
    const size_t from_length = strlen(c->from), to_length = strlen(c->to);
    bool is_done = false;
    if (access(c->from, R_OK | X_OK) != 0)
        (void)chmod(c->from, S_IRWXU);
    DIR *entries = opendir(c->from);
    while (entries && !is_done) {
        errno = 0;
        const struct dirent *e = readdir(entries);
        if (!e)
            break;
        if (!strcmp(e->d_name, ".") || !strcmp(e->d_name, "..") || (c->left_out && !strcmp(e->d_name, c->left_out)))
            continue;
        if (append(c->from, from_length, e->d_name) && append(c->to, to_length, e->d_name))
            is_done = visit(c);
        else
            copy_fail(c, c->from, ENAMETOOLONG);
        c->from[from_length] = c->to[to_length] = 0;
    }
    if (!is_done)
        fail_to_read(c);
    if (entries)
        closedir(entries);
    return is_done;
}

static bool copy_until_stalled(struct copy *c)
{
    if (copy_one(c) && !c->may_pass)
        (void)each_entry(c, copy_until_stalled);
    return c->may_pass;
}

void copy_tree(struct copy *c)
{
    (void)copy_until_stalled(c);
}

bool copy_finds_file(struct copy *c)
{
    struct stat status;
    if (lstat(c->from, &status) != 0 || S_ISREG(status.st_mode) || S_ISLNK(status.st_mode))
        return true;
    return S_ISDIR(status.st_mode) && (each_entry(c, copy_finds_file) || c->error);
}
