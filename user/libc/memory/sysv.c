/* Naming, permissions and locking of System V objects. sysv.h has the rules. */
#include <abi/mounts.h>
#include <base/format.h>
#include <idl/file.h>
#include <os/own_maps.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "files/paths/request_ids.h"
#include "memory/sysv.h"
#include "process/ids.h"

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

int sysv_open(const char *path, bool writes, void *start_out, uint32_t bytes, handle_t *file_out)
{
    struct opening o = {.flags = OPEN_READ | OPEN_NO_WAIT | (writes ? OPEN_WRITE : 0)};
    uint32_t count = 0;
    if (libc_result(mount_call(path, path_send_open, &o)))
        return -1;
    if (o.kind != FILE_REGULAR || (bytes && file_read(o.handle, DEADLINE_NEVER, 0, bytes, start_out, bytes, &count)) ||
        count != bytes) {
        os_handle_close(o.handle);
        return libc_fail(EINVAL);
    }
    *file_out = o.handle;
    return 0;
}

int sysv_write(handle_t file, uint64_t offset, const void *from, uint32_t bytes)
{
    uint32_t written = 0;
    if (libc_result(file_write(file, DEADLINE_NEVER, offset, from, bytes, &written)))
        return -1;
    return written == bytes ? 0 : libc_fail(ENOSPC);
}

static uint64_t inode_of(handle_t file)
{
    uint64_t inode = 0;
    (void)file_stat(file, DEADLINE_NEVER, NULL, NULL, NULL, NULL, &inode);
    return inode;
}

static int id_of_key(const char *family, key_t key)
{
    char path[SYSV_PATH_BYTES];
    struct ipc_perm permissions = {0};
    handle_t file;
    if (sysv_open(sysv_path(path, family, "key", key), false, &permissions, sizeof permissions, &file))
        return -1;
    const uint64_t id = STORED_ID(&permissions) ? STORED_ID(&permissions) : inode_of(file);
    os_handle_close(file);
    return (int)(id & INT32_MAX);
}

/* Maps all of v->file. */
static err_t map(struct sysv_visit *v, uint64_t least_bytes)
{
    handle_t memory;
    uint64_t offset, at = 0;
    err_t err = file_memory(v->file, DEADLINE_NEVER, FILE_MAP_SHARED, 0, 1, &memory, &offset, &v->bytes);
    if (err)
        return err;
    if (v->bytes < least_bytes)
        err = E_INVALID;
    else
        err = os_map_own(memory, offset, pages_up(v->bytes), VM_READ | VM_WRITE, &at);
    os_handle_close(memory);
    v->object = (void *)at;
    return err;
}

static void unmap(const struct sysv_visit *v)
{
    os_vm_unmap(os_process(), (uint64_t)v->object, pages_up(v->bytes));
}

/* Allocates the pages now, so that a store to them cannot fail later. */
static err_t allocate(handle_t file, uint64_t bytes)
{
    struct sysv_visit v = {.file = file};
    err_t err = map(&v, bytes);
    if (err)
        return err;
    err = os_pages_commit(v.object, pages_up(bytes));
    unmap(&v);
    return err ? E_FULL : E_OK;
}

static bool fill(handle_t file, const struct sysv_contents *c)
{
    if (sysv_write(file, 0, c->start, (uint32_t)c->start_bytes))
        return false;
    err_t err = file_truncate(file, DEADLINE_NEVER, c->bytes);
    if (!err && !c->is_sparse)
        err = allocate(file, c->bytes);
    if (!err)
        err = file_change(file, DEADLINE_NEVER, CHANGE_MODE, c->file_mode, 0, 0, 0, 0);
    return !libc_result(err);
}

/* The names appear only once the object is complete. EEXIST: the key or the draft's name is taken. */
static int create(const char *family, const struct sysv_contents *c)
{
    char draft[SYSV_PATH_BYTES], by_id[SYSV_PATH_BYTES], by_key[SYSV_PATH_BYTES];
    struct opening o = {.flags = OPEN_READ | OPEN_WRITE | OPEN_CREATE | OPEN_EXCLUSIVE, .mode = 0600};
    const key_t key = c->start->key;
    if (!c->bytes)
        return libc_fail(EINVAL);
    sysv_path(draft, family, "draft", (int)arc4random());
    if (libc_result(path_call((struct path_at){AT_FDCWD, draft, FINAL_LINK}, NEEDS_OWNER, path_send_open, &o)))
        return -1;
    int id = (int)(inode_of(o.handle) & INT32_MAX);
    while (access(sysv_path(by_id, family, "id", id), F_OK) == 0) /* it came with a task */
        id = (int)(((unsigned)id + 1) & INT32_MAX);
    STORED_ID(c->start) = (unsigned)id;
    const bool named = fill(o.handle, c) && !link(draft, by_id);
    const int error = named && (key == IPC_PRIVATE || !link(draft, sysv_path(by_key, family, "key", key))) ? 0 : errno;
    if (named && error)
        unlink(by_id);
    unlink(draft);
    os_handle_close(o.handle);
    if (error)
        return libc_fail(error == EFBIG ? EINVAL : error);
    return id;
}

int sysv_get(const char *family, int flags, const struct sysv_contents *contents, bool *is_new_out)
{
    const key_t key = contents->start->key;
    for (;;) {
        int id = key == IPC_PRIVATE ? libc_fail(ENOENT) : id_of_key(family, key);
        *is_new_out = id < 0;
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

struct survey {
    char prefix[SYSV_PATH_BYTES];
    void (*visit)(int id, const struct stat *status, void *context);
    void *context;
    int count;
};

static void survey_name(const char *name, void *context)
{
    struct survey *s = context;
    char path[SYSV_PATH_BYTES];
    struct stat status;
    const size_t length = strlen(s->prefix);
    base_format(path, sizeof path, MOUNT_SHARED_MEMORY "/%s", name);
    if (strncmp(name, s->prefix, length) != 0 || lstat(path, &status))
        return;
    s->visit((int)(strtoul(name + length, NULL, 16) & INT32_MAX), &status, s->context);
    s->count++;
}

int shoal_sysv_survey(const char *family, void (*visit)(int id, const struct stat *status, void *context),
                      void *context)
{
    struct survey s = {.visit = visit, .context = context};
    struct opening o = {.flags = OPEN_READ | OPEN_DIRECTORY};
    base_format(s.prefix, sizeof s.prefix, NAME "%sid-", family);
    if (libc_result(mount_call(MOUNT_SHARED_MEMORY, path_send_open, &o)))
        return -1;
    const err_t err = directory_visit(o.handle, survey_name, &s);
    os_handle_close(o.handle);
    return err ? libc_result(err) : s.count;
}

struct search {
    int index, id;
};

static void count_down(int id, const struct stat *status, void *context)
{
    struct search *search = context;
    if (search->index-- == 0)
        search->id = id;
}

int sysv_id_at(const char *family, int index)
{
    struct search search = {MAX(index, -1), -1};
    if (shoal_sysv_survey(family, count_down, &search) < 0)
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

int sysv_check_access(const struct ipc_perm *p, unsigned access)
{
    const bool owns = geteuid() == p->uid || geteuid() == p->cuid;
    unsigned granted = p->mode;
    if (shoal_capable(CAP_IPC_OWNER))
        return 0;
    if (access == SYSV_OWN)
        return owns ? 0 : EPERM;
    if (owns)
        granted >>= 6;
    else if (ids_in_group(p->gid) || ids_in_group(p->cgid))
        granted >>= 3;
    return access & ~granted ? EACCES : 0;
}

/* The file stays open, so that its pages outlast its removal. */
static int open_object(const char *family, int id, size_t least_bytes, struct sysv_visit *v)
{
    char path[SYSV_PATH_BYTES];
    *v = (struct sysv_visit){0};
    if (sysv_open(sysv_path(path, family, "id", id), true, NULL, 0, &v->file))
        return errno == ENOENT ? EINVAL : errno;
    const err_t err = map(v, least_bytes);
    if (err)
        os_handle_close(v->file);
    return err ? libc_errno(err) : 0;
}

int sysv_enter(const char *family, int id, unsigned access, size_t least_bytes, struct sysv_visit *v)
{
    int error = EINVAL;
    if (id >= 0)
        error = open_object(family, id, least_bytes, v);
    if (error)
        return error == EACCES && access == SYSV_OWN ? EPERM : error;
    struct sysv_object *o = v->object;
    signals_hold();
    shared_lock(&o->lock);
    if (o->removed)
        error = EINVAL;
    else
        error = sysv_check_access(&o->permissions, access);
    if (error)
        sysv_leave(v);
    return error;
}

void sysv_leave(const struct sysv_visit *v)
{
    shared_unlock(&((struct sysv_object *)v->object)->lock);
    unmap(v);
    os_handle_close(v->file);
    signals_release();
}

void sysv_announce(const struct sysv_visit *v)
{
    struct sysv_object *o = v->object;
    o->changes++;
    os_futex_wake(&o->changes, UINT32_MAX);
}

int sysv_await(const struct sysv_visit *v, uint64_t deadline, int32_t *thread)
{
    struct sysv_object *o = v->object;
    const uint32_t seen = o->changes;
    shared_unlock(&o->lock);
    held_locks_of(os_ipc_buffer())->word = (uint64_t)thread;
    err_t err = E_INTERRUPTED;
    if (!signal_control_of(os_ipc_buffer())->due)
        err = os_futex_wait(&o->changes, seen, deadline);
    shared_lock(&o->lock);
    if (o->removed)
        return EIDRM;
    return err == E_INTERRUPTED ? EINTR : 0;
}

bool sysv_has_ended(pid_t pid)
{
    struct process_details details;
    if (pid == getpid())
        return false;
    return shoal_process_details(pid, &details) ? errno == ESRCH : details.ended;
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

int sysv_set_permissions(struct ipc_perm *p, const struct ipc_perm *wanted, handle_t file, mode_t file_mode)
{
    if (wanted->uid == (uid_t)-1 || wanted->gid == (gid_t)-1)
        return EINVAL;
    if (file_change(file, DEADLINE_NEVER, CHANGE_MODE, file_mode, 0, 0, 0, 0))
        return EPERM;
    p->uid = wanted->uid;
    p->gid = wanted->gid;
    p->mode = (p->mode & ~0777u) | (wanted->mode & 0777);
    return 0;
}

int sysv_set(const struct sysv_visit *v, const struct ipc_perm *wanted)
{
    struct sysv_object *o = v->object;
    const int error = sysv_set_permissions(&o->permissions, wanted, v->file, sysv_file_mode(wanted->mode));
    if (!error)
        o->changed_s = time(NULL);
    return error;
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
