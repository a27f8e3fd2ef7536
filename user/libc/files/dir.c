/* Directories. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/file.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "files.h"

#define UNKNOWN_INODE ((ino_t)-1) /* 0 would mean a deleted entry */

struct libc_dir {
    int fd;
    uint32_t length, at; /* of what is in `entries` */
    uint64_t next;       /* position of what comes after them */
    long count;          /* of entries returned, "." and ".." included */
    bool without_inodes; /* its server does not list them */
    struct dirent entry;
    _Alignas(8) uint8_t entries[FILE_READDIR_ENTRIES_MAX];
};

DIR *fdopendir(int fd)
{
    struct open_file *file = file_for_io(fd);
    if (!file)
        return NULL;
    uint32_t kind = file_kind(file);
    file_release(file);
    if (kind != FILE_DIRECTORY) {
        errno = ENOTDIR;
        return NULL;
    }
    DIR *dir = calloc(1, sizeof *dir);
    if (dir)
        dir->fd = fd;
    return dir;
}

DIR *opendir(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (!dir && fd >= 0)
        close(fd);
    return dir;
}

static err_t refill(DIR *dir)
{
    struct open_file *file = file_of(dir->fd);
    if (!file)
        return E_BAD_HANDLE;
    dir->at = dir->length = 0;
    err_t err = dir->without_inodes ? E_BAD_SYSCALL
                                    : file_list(file->handle, DEADLINE_NEVER, dir->next, &dir->next, dir->entries,
                                                sizeof dir->entries, &dir->length);
    dir->without_inodes = err == E_BAD_SYSCALL;
    if (dir->without_inodes)
        err = file_readdir(file->handle, DEADLINE_NEVER, dir->next, &dir->next, dir->entries, sizeof dir->entries,
                           &dir->length);
    file_release(file);
    return err;
}

/* One entry out of the buffer: u32 kind, u32 name length, name padded to 4, perhaps u64 inode. */
static err_t take_entry(DIR *dir)
{
    static const unsigned char types[] = {
        [FILE_REGULAR] = DT_REG,  [FILE_DIRECTORY] = DT_DIR, [FILE_TERMINAL] = DT_CHR, [FILE_PIPE] = DT_FIFO,
        [FILE_ENDPOINT] = DT_CHR, [FILE_SOCKET] = DT_SOCK,   [FILE_SYMLINK] = DT_LNK};
    uint32_t kind, length, left = dir->length - dir->at;
    if (left < 8)
        return E_BAD_MESSAGE;
    memcpy(&kind, dir->entries + dir->at, 4);
    memcpy(&length, dir->entries + dir->at + 4, 4);
    const uint32_t padded = (length + 3) & ~3u, inode_bytes = dir->without_inodes ? 0 : sizeof dir->entry.d_ino;
    if (length > MAXNAMLEN || padded + inode_bytes > left - 8)
        return E_BAD_MESSAGE;
    dir->entry.d_ino = UNKNOWN_INODE;
    memcpy(&dir->entry.d_ino, dir->entries + dir->at + 8 + padded, inode_bytes);
    dir->entry.d_type = kind < sizeof types ? types[kind] : DT_UNKNOWN;
    dir->entry.d_namlen = (unsigned char)length;
    memcpy(dir->entry.d_name, dir->entries + dir->at + 8, length);
    dir->entry.d_name[length] = 0;
    dir->at += 8 + padded + inode_bytes;
    dir->count++;
    return E_OK;
}

err_t directory_visit(handle_t directory, void (*visit)(const char *name, void *context), void *context)
{
    DIR dir = {.without_inodes = true};
    err_t err;
    do {
        dir.at = 0;
        err =
            file_readdir(directory, DEADLINE_NEVER, dir.next, &dir.next, dir.entries, sizeof dir.entries, &dir.length);
        while (!err && dir.at < dir.length && !(err = take_entry(&dir)))
            visit(dir.entry.d_name, context);
    } while (!err && dir.length);
    return err;
}

struct dirent *readdir(DIR *dir)
{
    if (dir->count < 2) { /* servers do not list these */
        struct stat status;
        const int error = errno;
        dir->entry = (struct dirent){.d_type = DT_DIR, .d_namlen = (unsigned char)++dir->count};
        memset(dir->entry.d_name, '.', dir->entry.d_namlen);
        const int failed = dir->count == 1 ? fstat(dir->fd, &status) : fstatat(dir->fd, "..", &status, 0);
        if (dir->count == 1 && !failed && !status.st_nlink && (refill(dir) || !dir->length)) { /* it was removed */
            dir->count = 0;
            errno = shoal_proc_mount ? ENOENT : error; /* as getdents, or as readdir */
            return NULL;
        }
        dir->entry.d_ino = failed || !status.st_ino ? UNKNOWN_INODE : status.st_ino;
        errno = error;
        return &dir->entry;
    }
    err_t err = dir->at == dir->length ? refill(dir) : E_OK;
    if (err == E_OK && dir->length == 0)
        return NULL;
    if (err == E_OK)
        err = take_entry(dir);
    return libc_result(err) ? NULL : &dir->entry;
}

int readdir_r(DIR *restrict dir, struct dirent *restrict entry, struct dirent **restrict result)
{
    int before = errno;
    errno = 0;
    struct dirent *next = readdir(dir);
    int error = errno;
    errno = before;
    if (next)
        *entry = *next;
    *result = next ? entry : NULL;
    return next ? 0 : error;
}

void rewinddir(DIR *dir)
{
    dir->at = dir->length = 0;
    dir->next = 0;
    dir->count = 0;
}

long telldir(DIR *dir)
{
    return dir->count;
}

void seekdir(DIR *dir, long position)
{
    if (position < dir->count)
        rewinddir(dir);
    while (dir->count < position && readdir(dir))
        ;
}

int dirfd(DIR *dir)
{
    return dir->fd;
}

int fdclosedir(DIR *dir)
{
    int fd = dir->fd;
    free(dir);
    return fd;
}

int closedir(DIR *dir)
{
    return close(fdclosedir(dir));
}

int alphasort(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static int collect(DIR *dir, struct dirent ***list, int (*wanted)(const struct dirent *))
{
    int count = 0, room = 0;
    for (struct dirent *entry; errno = 0, (entry = readdir(dir));) {
        if (wanted && !wanted(entry))
            continue;
        if (count == room) {
            struct dirent **more = realloc(*list, (size_t)(room = room * 2 + 16) * sizeof *more);
            if (!more)
                return -1 - count;
            *list = more;
        }
        struct dirent *copy = malloc(sizeof *copy);
        if (!copy)
            return -1 - count;
        *copy = *entry;
        (*list)[count++] = copy;
    }
    return errno ? -1 - count : count;
}

int scandir(const char *path, struct dirent ***result, int (*wanted)(const struct dirent *),
            int (*compare)(const struct dirent **, const struct dirent **))
{
    DIR *dir = opendir(path);
    if (!dir)
        return -1;
    struct dirent **list = NULL;
    const int before = errno, count = collect(dir, &list, wanted), error = errno;
    closedir(dir);
    errno = count < 0 ? error : before;
    if (count < 0) {
        for (int i = 0; i < -1 - count; i++)
            free(list[i]);
        free(list);
        return -1;
    }
    if (compare && count)
        qsort(list, (size_t)count, sizeof *list, (int (*)(const void *, const void *))compare);
    *result = list;
    return count;
}
