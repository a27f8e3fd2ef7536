/* System V shared memory. A segment's file has a page with its struct shmid_ds, and then its data. */
#include <abi/mounts.h>
#include <abi/sizes.h>
#include <idl/file.h>
#include <sys/param.h>
#include <sys/shm.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "memory/page_marks.h"
#include "memory/sysv.h"

#define FAMILY            SYSV_SEGMENTS
#define SEGMENT_BYTES_MAX (MEMORY_BYTES_BOUND - PAGE_BYTES)

/* Where shmat has mapped segments, since a region does not tell one from another file. After munmap, an entry stays
 * until its address is mapped again. Under libc_lock. */
static struct attachment {
    struct attachment *next;
    uint64_t at;
    int id;
} *attachments;

void attachments_replace(uint64_t at, uint64_t bytes, uint64_t from)
{
    struct attachment *replaced = NULL, *a;
    if (!__atomic_load_n(&attachments, __ATOMIC_RELAXED))
        return;
    libc_lock();
    for (struct attachment **link = &attachments;;) {
        a = *link;
        if (!a)
            break;
        if (a->at != from && a->at - at < bytes) {
            *link = a->next;
            a->next = replaced;
            replaced = a;
            continue;
        }
        if (a->at == from)
            a->at = at;
        link = &a->next;
    }
    libc_unlock();
    for (a = replaced; a; a = replaced) {
        replaced = a->next;
        libc_free(a);
    }
}

/* -1: none is attached there. */
static int segment_at(uint64_t at)
{
    libc_lock();
    const struct attachment *a = attachments;
    while (a && a->at != at)
        a = a->next;
    const int id = a ? a->id : -1;
    libc_unlock();
    return id;
}

static int finish(handle_t file, int result)
{
    os_handle_close(file);
    return result;
}

static mode_t file_mode_of(mode_t mode)
{
    return 0600 | (mode & 0177);
}

static int open_segment(int id, unsigned access, struct shmid_ds *header, handle_t *file_out)
{
    char path[SYSV_PATH_BYTES];
    if (sysv_open(sysv_path(path, FAMILY, "id", id), access & SYSV_WRITE, header, sizeof *header, file_out)) {
        if (errno == EACCES && (access & SYSV_OWN))
            return libc_fail(EPERM);
        return errno == ENOENT ? libc_fail(EINVAL) : -1;
    }
    const int error = sysv_check_access(&header->shm_perm, access & SYSV_OWN ? SYSV_OWN : access);
    return error ? finish(*file_out, libc_fail(error)) : 0;
}

/* Another account that may only read the segment leaves no record. */
static void record_use(int id, size_t time_offset)
{
    char path[SYSV_PATH_BYTES];
    handle_t file;
    if (sysv_open(sysv_path(path, FAMILY, "id", id), true, NULL, 0, &file))
        return;
    sysv_write(file, time_offset, &(time_t){time(NULL)}, sizeof(time_t));
    sysv_write(file, offsetof(struct shmid_ds, shm_lpid), &(int){getpid()}, sizeof(int));
    os_handle_close(file);
}

int shmget(key_t key, size_t bytes, int flags)
{
    struct shmid_ds header = {
        .shm_perm = sysv_permissions(key, flags), .shm_segsz = bytes, .shm_ctime = time(NULL), .shm_cpid = getpid()};
    const uint64_t file_bytes = bytes && bytes <= SEGMENT_BYTES_MAX ? PAGE_BYTES + pages_up(bytes) : 0;
    if (flags & SHM_HUGETLB)
        return libc_fail(ENOMEM);
    bool is_new;
    const int id = sysv_get(
        FAMILY, flags,
        &(struct sysv_contents){&header.shm_perm, sizeof header, file_bytes, file_mode_of((mode_t)flags), true},
        &is_new);
    if (id < 0 || is_new)
        return id;
    handle_t file;
    if (open_segment(id, sysv_access_of(flags), &header, &file))
        return -1;
    return finish(file, bytes > header.shm_segsz ? libc_fail(EINVAL) : id);
}

static err_t map_segment(handle_t file, struct mapping *m)
{
    handle_t memory;
    uint64_t offset;
    if (!memory_may_grow(m->bytes, false))
        return E_NO_MEMORY;
    err_t err = file_memory(file, DEADLINE_NEVER, FILE_MAP_SHARED, PAGE_BYTES, m->bytes, &memory, &offset, NULL);
    if (err)
        return err == E_FULL ? E_NO_MEMORY : err;
    err = mapping_place(m, memory, offset + PAGE_BYTES, m->bytes);
    os_handle_close(memory);
    return err == E_EXISTS ? E_INVALID : err;
}

static int attach(int id, struct mapping *m)
{
    struct shmid_ds header;
    handle_t file;
    const unsigned access =
        SYSV_READ | (m->protection & PROT_WRITE ? SYSV_WRITE : 0) | (m->protection & PROT_EXEC ? SYSV_EXECUTE : 0);
    if (m->at % PAGE_BYTES || (!m->at && (m->flags & (MAP_FIXED | MAP_FIXED_NOREPLACE))))
        return libc_fail(EINVAL);
    if (open_segment(id, access, &header, &file))
        return -1;
    m->bytes = pages_up(header.shm_segsz);
    const err_t err = map_segment(file, m);
    if (!err)
        record_use(id, offsetof(struct shmid_ds, shm_atime));
    return finish(file, libc_result(err));
}

void *shmat(int id, const void *wanted, int flags)
{
    struct mapping m = {.at = (uint64_t)wanted & (flags & SHM_RND ? ~(PAGE_BYTES - 1) : UINT64_MAX),
                        .flags = MAP_SHARED};
    m.protection = PROT_READ | (flags & SHM_RDONLY ? 0 : PROT_WRITE) | (flags & SHM_EXEC ? PROT_EXEC : 0);
    if (flags & SHM_REMAP)
        m.flags |= MAP_FIXED;
    else if (wanted)
        m.flags |= MAP_FIXED_NOREPLACE;
    struct attachment *a = libc_malloc(sizeof *a);
    if (!a) {
        errno = ENOMEM;
        return MAP_FAILED;
    }
    if (attach(id, &m)) {
        libc_free(a);
        return MAP_FAILED;
    }
    mapping_populate(&m);
    libc_lock();
    *a = (struct attachment){attachments, m.at, id};
    attachments = a;
    libc_unlock();
    return (void *)m.at;
}

/* mprotect may have split the attachment into several regions. */
int shmdt(const void *address)
{
    uint64_t at = (uint64_t)address, end = at;
    struct region_info first, r;
    const int id = segment_at(at);
    if (id < 0 || !region_next(at, at + 1, &first) || first.start != at ||
        first.offset != MOUNT_MEMORY_OFFSET + PAGE_BYTES || (first.flags & VM_PRIVATE) ||
        !(first.memory_flags & MEMORY_FILE))
        return libc_fail(EINVAL);
    while (region_next(end, end + 1, &r) && r.memory == first.memory && r.offset == first.offset + (end - at))
        end = r.end;
    attachments_replace(at, end - at, 0);
    record_use(id, offsetof(struct shmid_ds, shm_dtime));
    return munmap((void *)at, end - at);
}

/* The regions that show the file's Memory: all its users but the server and this call. */
static int count_attachments(handle_t file, shmatt_t *count_out)
{
    handle_t memory;
    err_t err = file_memory(file, DEADLINE_NEVER, FILE_MAP_SHARED, 0, 0, &memory, NULL, NULL);
    if (!err) /* the server closes its copy of that handle after its answer, and so before the next */
        (void)file_stat(file, DEADLINE_NEVER, NULL, NULL, NULL, NULL, NULL);
    if (err)
        return libc_result(err);
    uint64_t users = os_control(memory, OP_MEMORY_USERS, 0, 0, 0, 0).value;
    os_handle_close(memory);
    *count_out = users ? users - 1 : 0;
    return 0;
}

static int change(handle_t file, struct shmid_ds *header, const struct ipc_perm *wanted)
{
    const int error = sysv_set_permissions(&header->shm_perm, wanted, file, file_mode_of(wanted->mode));
    header->shm_ctime = time(NULL);
    if (error)
        return libc_fail(error);
    return sysv_write(file, 0, header, sizeof *header);
}

/* Nothing is ever paged out, so only the mode changes. */
static int change_lock(handle_t file, struct shmid_ds *header, bool locks)
{
    struct ipc_perm *p = &header->shm_perm;
    int error = 0;
    if (locks)
        error = lock_error(header->shm_segsz, ENOMEM);
    p->mode = (p->mode & 0777) | (locks ? SHM_LOCKED : 0);
    if (error)
        return libc_fail(error);
    return sysv_write(file, 0, p, sizeof *p);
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
    if (shoal_sysv_survey(FAMILY, add_segment, &sum) < 0 || statvfs(MOUNT_SHARED_MEMORY, &space))
        return -1;
    if (command == SHM_INFO)
        *(struct shm_info *)to = sum;
    else
        *(struct shminfo *)to =
            (struct shminfo){SEGMENT_BYTES_MAX, 1, space.f_files, space.f_files, space.f_blocks, {0}};
    return MAX(sum.used_ids - 1, 0);
}

static unsigned access_for(int command)
{
    if (command == IPC_SET || command == SHM_LOCK || command == SHM_UNLOCK)
        return SYSV_OWN | SYSV_WRITE;
    if (command == IPC_RMID)
        return SYSV_OWN;
    return command == SHM_STAT_ANY ? 0 : SYSV_READ;
}

static int control(int id, int command, struct shmid_ds *buffer)
{
    struct shmid_ds header;
    handle_t file;
    if (open_segment(id, access_for(command), &header, &file))
        return -1;
    switch (command) {
    case IPC_STAT:
    case SHM_STAT:
    case SHM_STAT_ANY:
        *buffer = header;
        return finish(file, count_attachments(file, &buffer->shm_nattch));
    case IPC_SET:
        return finish(file, change(file, &header, &buffer->shm_perm));
    case IPC_RMID: /* the memory stays until the last attachment has gone */
        return finish(file, sysv_remove(FAMILY, id, header.shm_perm.key));
    case SHM_LOCK:
    case SHM_UNLOCK:
        return finish(file, change_lock(file, &header, command == SHM_LOCK));
    default:
        return finish(file, libc_fail(EINVAL));
    }
}

int shmctl(int id, int command, struct shmid_ds *buffer)
{
    if (command == IPC_INFO || command == SHM_INFO) {
        if (id < 0)
            return libc_fail(EINVAL);
        return describe_all(command, buffer);
    }
    if (command != SHM_STAT && command != SHM_STAT_ANY)
        return control(id, command, buffer);
    id = sysv_id_at(FAMILY, id);
    return id < 0 || control(id, command, buffer) ? -1 : id;
}
