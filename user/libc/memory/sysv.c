/* Naming, permissions and locking of System V objects. sysv.h has the rules. */
#include <abi/mounts.h>
#include <base/format.h>
#include <dirent.h>
#include <idl/file.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "memory/sysv.h"

#define NAME   ".sysv-"
#define PREFIX MOUNT_SHARED_MEMORY "/" NAME

/* The id is the inode number at creation. It is also stored, since a file gets another one when its task moves. */
#define STORED_ID(permissions) ((permissions)->reserved[2])

const char *sysv_path(char path[SYSV_PATH_BYTES], const char *family, const char *kind, int number)
{
    base_format(path, SYSV_PATH_BYTES, PREFIX "%s%s-%x", family, kind, (unsigned)number);
    return path;
}

struct ipc_perm sysv_permissions(key_t key, int flags)
{
    return (struct ipc_perm){
        .key = key, .uid = geteuid(), .gid = getegid(), .cuid = geteuid(), .cgid = getegid(), .mode = flags & 0777};
}

static int id_of_key(const char *family, key_t key)
{
    char path[SYSV_PATH_BYTES];
    struct ipc_perm permissions = {0};
    struct stat status;
    const int fd = open(sysv_path(path, family, "key", key), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0)
        return -1;
    const bool is_valid = !fstat(fd, &status) && pread(fd, &permissions, sizeof permissions, 0) == sizeof permissions;
    close(fd);
    if (!is_valid)
        return libc_fail(EINVAL);
    return (int)((STORED_ID(&permissions) ? STORED_ID(&permissions) : status.st_ino) & INT32_MAX);
}

static bool fill(int fd, const struct sysv_contents *c)
{
    return write(fd, c->start, c->start_bytes) == (ssize_t)c->start_bytes &&
           !(c->is_sparse ? ftruncate(fd, (off_t)c->bytes) : named_allocate(fd, c->bytes)) && !fchmod(fd, c->file_mode);
}

/* The names appear only once the object is complete. EEXIST: the key is taken. */
static int create(const char *family, const struct sysv_contents *c)
{
    char draft[] = PREFIX "XXXXXX", by_id[SYSV_PATH_BYTES], by_key[SYSV_PATH_BYTES];
    struct stat status = {0};
    const key_t key = c->start->key;
    const int fd = c->bytes ? mkstemp(draft) : libc_fail(EINVAL);
    if (fd < 0)
        return -1;
    (void)fstat(fd, &status);
    int id = (int)(status.st_ino & INT32_MAX);
    while (access(sysv_path(by_id, family, "id", id), F_OK) == 0) /* it came with a task */
        id = (int)(((unsigned)id + 1) & INT32_MAX);
    STORED_ID(c->start) = (unsigned)id;
    const bool named = fill(fd, c) && !link(draft, by_id);
    const int error = named && (key == IPC_PRIVATE || !link(draft, sysv_path(by_key, family, "key", key))) ? 0 : errno;
    if (named && error)
        unlink(by_id);
    unlink(draft);
    close(fd);
    return error ? libc_fail(error == EFBIG ? EINVAL : error) : id;
}

int sysv_get(const char *family, int flags, const struct sysv_contents *contents)
{
    const key_t key = contents->start->key;
    for (;;) {
        int id = key == IPC_PRIVATE ? libc_fail(ENOENT) : id_of_key(family, key);
        if ((id >= 0 || errno == EACCES) && (flags & IPC_CREAT) && (flags & IPC_EXCL))
            return libc_fail(EEXIST);
        if (id >= 0 || errno != ENOENT || (key != IPC_PRIVATE && !(flags & IPC_CREAT)))
            return id;
        id = create(family, contents);
        if (id >= 0 || errno != EEXIST)
            return id;
    }
}

int sysv_remove(const char *family, int id, key_t key)
{
    char by_id[SYSV_PATH_BYTES], by_key[SYSV_PATH_BYTES];
    struct stat object, keyed;
    if (lstat(sysv_path(by_id, family, "id", id), &object))
        return libc_fail(EINVAL);
    if (key != IPC_PRIVATE && !lstat(sysv_path(by_key, family, "key", key), &keyed) && keyed.st_ino == object.st_ino &&
        unlink(by_key))
        return -1;
    return unlink(by_id);
}

int sysv_survey(const char *family, void (*visit)(int id, const struct stat *status, void *context), void *context)
{
    char prefix[SYSV_PATH_BYTES];
    struct stat status;
    int count = 0;
    const size_t length = (size_t)base_format(prefix, sizeof prefix, NAME "%sid-", family);
    DIR *directory = opendir(MOUNT_SHARED_MEMORY);
    if (!directory)
        return -1;
    for (const struct dirent *entry; (entry = readdir(directory));) {
        if (strncmp(entry->d_name, prefix, length) != 0 ||
            fstatat(dirfd(directory), entry->d_name, &status, AT_SYMLINK_NOFOLLOW))
            continue;
        visit((int)(strtoul(entry->d_name + length, NULL, 16) & INT32_MAX), &status, context);
        count++;
    }
    closedir(directory);
    return count;
}

struct search {
    int index, id;
};

static void count_down(int id, const struct stat *status, void *context)
{
    struct search *search = context;
    search->id = search->index-- == 0 ? id : search->id;
}

int sysv_id_at(const char *family, int index)
{
    struct search search = {MAX(index, -1), -1};
    if (sysv_survey(family, count_down, &search) < 0)
        return -1;
    return search.id < 0 ? libc_fail(EINVAL) : search.id;
}

key_t ftok(const char *path, int project)
{
    struct stat status;
    if (stat(path, &status))
        return -1;
    return (int)((status.st_ino & 0xffff) | (status.st_dev & 0xffu) << 16 | (project & 0xffu) << 24);
}

/* ---- sets and queues ---- */

mode_t sysv_file_mode(mode_t mode)
{
    return 0600 | (mode & 0066) | (mode & 0022) << 1;
}

unsigned sysv_access_of(int flags)
{
    return (unsigned)(flags >> 6 | flags >> 3 | flags) & (SYSV_READ | SYSV_WRITE);
}

/* The file's mode keeps accounts apart. This applies the object's mode to the ids that a process has chosen. */
static int check_access(const struct ipc_perm *p, unsigned access)
{
    const bool owns = geteuid() == p->uid || geteuid() == p->cuid;
    unsigned granted = p->mode;
    if (geteuid() == 0)
        return 0;
    if (access == SYSV_OWN)
        return owns ? 0 : EPERM;
    if (owns)
        granted >>= 6;
    else if (getegid() == p->gid || getegid() == p->cgid)
        granted >>= 3;
    return access & ~granted ? EACCES : 0;
}

static void unmap(const struct sysv_visit *v)
{
    if (v->object)
        os_vm_unmap(os_process(), (uint64_t)v->object, pages_up(v->bytes));
    file_release(v->file);
}

/* The file stays open without a descriptor, so that its pages outlast its removal. */
static int map(const char *family, int id, size_t least_bytes, struct sysv_visit *v)
{
    char path[SYSV_PATH_BYTES];
    handle_t memory;
    uint64_t offset, at = 0;
    const int fd = open(sysv_path(path, family, "id", id), O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    *v = (struct sysv_visit){.file = fd < 0 ? NULL : file_of(fd)};
    if (!v->file)
        return errno == ENOENT ? EINVAL : errno;
    close(fd);
    err_t err = file_memory(v->file->handle, DEADLINE_NEVER, FILE_MAP_SHARED, 0, 1, &memory, &offset, &v->bytes);
    if (!err) {
        err = v->bytes < least_bytes
                  ? E_INVALID
                  : os_vm_map(os_process(), memory, offset, pages_up(v->bytes), 0, VM_READ | VM_WRITE, &at);
        os_handle_close(memory);
    }
    v->object = (void *)at;
    if (err)
        unmap(v);
    return err ? libc_errno(err) : 0;
}

int sysv_enter(const char *family, int id, unsigned access, size_t least_bytes, struct sysv_visit *v)
{
    int error = id < 0 ? EINVAL : map(family, id, least_bytes, v);
    if (error)
        return error == EACCES && access == SYSV_OWN ? EPERM : error;
    struct sysv_object *o = v->object;
    signals_hold();
    shared_lock(&o->lock);
    error = o->removed ? EINVAL : check_access(&o->permissions, access);
    if (error)
        sysv_leave(v);
    return error;
}

void sysv_leave(const struct sysv_visit *v)
{
    shared_unlock(&((struct sysv_object *)v->object)->lock);
    unmap(v);
    signals_release();
}

void sysv_announce(const struct sysv_visit *v)
{
    struct sysv_object *o = v->object;
    o->changes++;
    os_futex_wake(&o->changes, UINT32_MAX);
}

int sysv_await(const struct sysv_visit *v, uint64_t deadline)
{
    struct sysv_object *o = v->object;
    const uint32_t seen = o->changes;
    shared_unlock(&o->lock);
    const err_t err =
        signal_control_of(os_ipc_buffer())->due ? E_INTERRUPTED : os_futex_wait(&o->changes, seen, deadline);
    shared_lock(&o->lock);
    if (o->removed)
        return EIDRM;
    return err == E_INTERRUPTED ? EINTR : 0;
}

int sysv_run(int (*call)(void *context), void *context)
{
    int error;
    do {
        blocking_begin();
        error = call(context);
        blocking_end(error == EINTR ? E_INTERRUPTED : E_OK);
    } while (error == EINTR && !blocking_was_handled());
    return error;
}

int sysv_set(const struct sysv_visit *v, const struct ipc_perm *wanted)
{
    struct sysv_object *o = v->object;
    if (file_change(v->file->handle, DEADLINE_NEVER, CHANGE_MODE, sysv_file_mode(wanted->mode), 0, 0, 0, 0))
        return EPERM;
    o->permissions.uid = wanted->uid;
    o->permissions.gid = wanted->gid;
    o->permissions.mode = wanted->mode & 0777;
    o->changed_s = time(NULL);
    return 0;
}

int sysv_destroy(const char *family, int id, const struct sysv_visit *v)
{
    struct sysv_object *o = v->object;
    if (sysv_remove(family, id, o->permissions.key))
        return errno == EACCES ? EPERM : errno;
    sysv_announce(v);
    o->removed = true;
    return 0;
}
