/* System V shared memory. A segment's file has a page with its struct shmid_ds, and then its data. */
#include <abi/mounts.h>
#include <abi/sizes.h>
#include <idl/file.h>
#include <sys/param.h>
#include <sys/shm.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "memory/sysv.h"

#define FAMILY ""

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
    char path[SYSV_PATH_BYTES];
    int fd = open(sysv_path(path, FAMILY, "id", id), access | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return errno == ENOENT ? libc_fail(EINVAL) : -1;
    return pread(fd, header, sizeof *header, 0) == sizeof *header ? fd : finish(fd, libc_fail(EINVAL));
}

int shmget(key_t key, size_t bytes, int flags)
{
    struct shmid_ds header = {
        .shm_perm = sysv_permissions(key, flags), .shm_segsz = bytes, .shm_ctime = time(NULL), .shm_cpid = getpid()};
    const uint64_t file_bytes = bytes && bytes <= MEMORY_BYTES_BOUND - PAGE_BYTES ? PAGE_BYTES + pages_up(bytes) : 0;
    if (flags & SHM_HUGETLB)
        return libc_fail(ENOMEM);
    const int id = sysv_get(FAMILY, flags,
                            &(struct sysv_contents){&header.shm_perm, sizeof header, file_bytes, flags & 0777, true});
    if (id < 0 || key == IPC_PRIVATE)
        return id;
    const int fd = open_segment(id, O_RDONLY, &header);
    return fd < 0 ? -1 : finish(fd, bytes > header.shm_segsz ? libc_fail(EINVAL) : id);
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

static void add_segment(int id, const struct stat *status, void *context)
{
    struct shm_info *sum = context;
    sum->used_ids++;
    sum->shm_tot += MAX((uint64_t)status->st_size / PAGE_BYTES, 1) - 1; /* without the header */
    sum->shm_rss += MAX((uint64_t)status->st_blocks * 512 / PAGE_BYTES, 1) - 1;
}

/* Returns the highest index. */
static int describe_all(int command, void *to)
{
    struct shm_info sum = {0};
    struct statvfs space;
    if (sysv_survey(FAMILY, add_segment, &sum) < 0 || statvfs(MOUNT_SHARED_MEMORY, &space))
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
    case IPC_RMID: /* the memory stays until the last attachment has gone */
        return finish(fd, sysv_remove(FAMILY, id, header.shm_perm.key));
    case SHM_LOCK: /* nothing is ever paged out */
    case SHM_UNLOCK:
        return finish(fd, 0);
    default:
        return finish(fd, libc_fail(EINVAL));
    }
}

int shmctl(int id, int command, struct shmid_ds *buffer)
{
    if (command == IPC_INFO || command == SHM_INFO)
        return id < 0 ? libc_fail(EINVAL) : describe_all(command, buffer);
    if (command != SHM_STAT)
        return control(id, command, buffer);
    id = sysv_id_at(FAMILY, id);
    return id < 0 || control(id, IPC_STAT, buffer) ? -1 : id;
}
