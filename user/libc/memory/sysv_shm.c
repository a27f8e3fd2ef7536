/* System V shared memory. A segment is a hidden file in /dev/shm: a page with its struct shmid_ds, then its data. The
 * file has one name for its id, which is its inode number, and one for its key. */
#include <abi/mounts.h>
#include <base/format.h>
#include <dirent.h>
#include <idl/file.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/shm.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "memory/mapping.h"

#define NAME       ".sysv-"
#define PREFIX     MOUNT_SHARED_MEMORY "/" NAME
#define PATH_BYTES 40

static const char *path_of(char path[PATH_BYTES], const char *kind, int number)
{
    base_format(path, PATH_BYTES, PREFIX "%s-%x", kind, (unsigned)number);
    return path;
}

static int id_of(const struct stat *status)
{
    return (int)(status->st_ino & INT32_MAX);
}

/* Closes the file and keeps errno. */
static int finish(int fd, int result)
{
    int error = errno;
    close(fd);
    errno = error;
    return result;
}

static int open_segment(int id, int access, struct shmid_ds *header)
{
    char path[PATH_BYTES];
    int fd = open(path_of(path, "id", id), access | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return errno == ENOENT ? libc_fail(EINVAL) : -1;
    return pread(fd, header, sizeof *header, 0) == sizeof *header ? fd : finish(fd, libc_fail(EINVAL));
}

/* The names appear only once the segment is complete. */
static int create(key_t key, size_t bytes, mode_t mode)
{
    char draft[] = PREFIX "XXXXXX", by_id[PATH_BYTES], by_key[PATH_BYTES];
    struct stat status;
    const struct shmid_ds header = {
        .shm_perm =
            {.key = key, .uid = geteuid(), .gid = getegid(), .cuid = geteuid(), .cgid = getegid(), .mode = mode},
        .shm_segsz = bytes,
        .shm_ctime = time(NULL),
        .shm_cpid = getpid()};
    if (!bytes || bytes > MEMORY_BYTES_MAX - PAGE_BYTES)
        return libc_fail(EINVAL);
    int fd = mkstemp(draft);
    if (fd < 0)
        return -1;
    bool named = write(fd, &header, sizeof header) == sizeof header &&
                 !ftruncate(fd, (off_t)(PAGE_BYTES + pages_up(bytes))) && !fchmod(fd, mode) && !fstat(fd, &status) &&
                 !link(draft, path_of(by_id, "id", id_of(&status)));
    int error = named && (key == IPC_PRIVATE || !link(draft, path_of(by_key, "key", key))) ? 0 : errno;
    if (named && error)
        unlink(by_id);
    unlink(draft);
    close(fd);
    return error ? libc_fail(error == EFBIG ? EINVAL : error) : id_of(&status);
}

int shmget(key_t key, size_t bytes, int flags)
{
    char path[PATH_BYTES];
    struct stat status;
    struct shmid_ds header;
    if (flags & SHM_HUGETLB)
        return libc_fail(ENOMEM);
    while (key == IPC_PRIVATE || lstat(path_of(path, "key", key), &status)) {
        if (key != IPC_PRIVATE && (errno != ENOENT || !(flags & IPC_CREAT)))
            return -1;
        int id = create(key, bytes, flags & 0777);
        if (id >= 0 || errno != EEXIST || key == IPC_PRIVATE)
            return id;
    }
    if ((flags & IPC_CREAT) && (flags & IPC_EXCL))
        return libc_fail(EEXIST);
    int fd = open_segment(id_of(&status), O_RDONLY, &header);
    return fd < 0 ? -1 : finish(fd, bytes > header.shm_segsz ? libc_fail(EINVAL) : id_of(&status));
}

void *shmat(int id, const void *wanted, int flags)
{
    struct shmid_ds header;
    uint64_t at = (uint64_t)wanted & (flags & SHM_RND ? ~(PAGE_BYTES - 1) : UINT64_MAX);
    int protection = PROT_READ | (flags & SHM_RDONLY ? 0 : PROT_WRITE) | (flags & SHM_EXEC ? PROT_EXEC : 0);
    int place = flags & SHM_REMAP ? MAP_FIXED : wanted ? MAP_FIXED_NOREPLACE : 0;
    int fd = place && !at ? libc_fail(EINVAL) : open_segment(id, flags & SHM_RDONLY ? O_RDONLY : O_RDWR, &header);
    if (fd < 0)
        return MAP_FAILED;
    void *result = mmap((void *)at, header.shm_segsz, protection, MAP_SHARED | place, fd, PAGE_BYTES);
    if (result != MAP_FAILED && !(flags & SHM_RDONLY)) {
        pwrite(fd, &(time_t){time(NULL)}, sizeof(time_t), offsetof(struct shmid_ds, shm_atime));
        pwrite(fd, &(int){getpid()}, sizeof(int), offsetof(struct shmid_ds, shm_lpid));
    }
    finish(fd, result == MAP_FAILED && errno == EEXIST ? libc_fail(EINVAL) : 0);
    return result;
}

/* mprotect may have split the attachment into several regions. */
int shmdt(const void *address)
{
    uint64_t at = (uint64_t)address, end = at;
    struct region_info first, r;
    if (!region_next(at, at + 1, &first) || first.start != at || first.offset != MOUNT_MEMORY_OFFSET + PAGE_BYTES ||
        (first.flags & VM_PRIVATE) || !(first.memory_flags & MEMORY_FILE))
        return libc_fail(EINVAL);
    while (region_next(end, end + 1, &r) && r.memory == first.memory && r.offset == first.offset + (end - at))
        end = r.end;
    return munmap((void *)at, end - at);
}

/* The regions that show the file's Memory: all its users but the server and this call. */
static int count_attachments(int fd, shmatt_t *count_out)
{
    handle_t memory;
    struct open_file *file = file_of(fd);
    if (!file)
        return -1;
    err_t err = file_memory(file->handle, DEADLINE_NEVER, FILE_MAP_SHARED, 0, 0, &memory, NULL, NULL);
    if (!err) /* the server closes its copy of that handle after its answer, and so before the next */
        (void)file_stat(file->handle, DEADLINE_NEVER, NULL, NULL, NULL, NULL, NULL);
    file_release(file);
    if (err)
        return libc_result(err);
    uint64_t users = os_control(memory, OP_MEMORY_USERS, 0, 0, 0, 0).value;
    os_handle_close(memory);
    *count_out = users ? users - 1 : 0;
    return 0;
}

static int change(int fd, struct shmid_ds *header, const struct ipc_perm *wanted)
{
    header->shm_perm.uid = wanted->uid;
    header->shm_perm.gid = wanted->gid;
    header->shm_perm.mode = wanted->mode & 0777;
    header->shm_ctime = time(NULL);
    return fchmod(fd, header->shm_perm.mode) || pwrite(fd, header, sizeof *header, 0) < 0 ? -1 : 0;
}

/* The memory stays until the last attachment has gone. */
static int remove_names(int id, key_t key)
{
    char path[PATH_BYTES];
    struct stat status;
    if (key != IPC_PRIVATE && !lstat(path_of(path, "key", key), &status) && id_of(&status) == id && unlink(path))
        return -1;
    return unlink(path_of(path, "id", id));
}

/* Adds up the segments. One's index is its place in the directory; *id_out is the id at `index`, or -1. */
static int survey(struct shm_info *sum, int index, int *id_out)
{
    DIR *directory = opendir(MOUNT_SHARED_MEMORY);
    struct stat status;
    *sum = (struct shm_info){0};
    *id_out = -1;
    if (!directory)
        return -1;
    for (const struct dirent *entry; (entry = readdir(directory));) {
        if (strncmp(entry->d_name, NAME "id-", strlen(NAME "id-")) != 0 ||
            fstatat(dirfd(directory), entry->d_name, &status, AT_SYMLINK_NOFOLLOW))
            continue;
        *id_out = sum->used_ids++ == index ? id_of(&status) : *id_out;
        sum->shm_tot += MAX((uint64_t)status.st_size / PAGE_BYTES, 1) - 1; /* without the header */
        sum->shm_rss += MAX((uint64_t)status.st_blocks * 512 / PAGE_BYTES, 1) - 1;
    }
    return closedir(directory);
}

/* Returns the highest index. */
static int describe_all(int command, void *to)
{
    struct shm_info sum;
    struct statvfs space;
    int unused;
    if (survey(&sum, -1, &unused) || statvfs(MOUNT_SHARED_MEMORY, &space))
        return -1;
    if (command == SHM_INFO)
        *(struct shm_info *)to = sum;
    else
        *(struct shminfo *)to =
            (struct shminfo){space.f_blocks * PAGE_BYTES, 1, space.f_files, space.f_files, space.f_blocks, {0}};
    return MAX(sum.used_ids - 1, 0);
}

static int control(int id, int command, struct shmid_ds *buffer)
{
    struct shmid_ds header;
    int fd = open_segment(id, command == IPC_SET ? O_RDWR : O_RDONLY, &header);
    if (fd < 0)
        return -1;
    switch (command) {
    case IPC_STAT:
        *buffer = header;
        return finish(fd, count_attachments(fd, &buffer->shm_nattch));
    case IPC_SET:
        return finish(fd, change(fd, &header, &buffer->shm_perm));
    case IPC_RMID:
        return finish(fd, remove_names(id, header.shm_perm.key));
    case SHM_LOCK: /* nothing is ever paged out */
    case SHM_UNLOCK:
        return finish(fd, 0);
    default:
        return finish(fd, libc_fail(EINVAL));
    }
}

int shmctl(int id, int command, struct shmid_ds *buffer)
{
    struct shm_info unused;
    if (command == IPC_INFO || command == SHM_INFO)
        return id < 0 ? libc_fail(EINVAL) : describe_all(command, buffer);
    if (command != SHM_STAT)
        return control(id, command, buffer);
    return survey(&unused, id, &id) || control(id, IPC_STAT, buffer) ? -1 : id;
}

key_t ftok(const char *path, int project)
{
    struct stat status;
    if (stat(path, &status))
        return -1;
    return (int)((status.st_ino & 0xffff) | (status.st_dev & 0xffu) << 16 | (project & 0xffu) << 24);
}
