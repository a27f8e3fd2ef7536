/* MAP_SHARED mappings whose stores must be written back: those of /data and /net, and of files that another node
 * serves. They are committed by msync, munmap, exec and exit, which also report a failure. Mappings of /tmp need none
 * of this. */
#include <abi/fs.h>
#include <base/try.h>
#include <idl/file.h>
#include <stdlib.h>
#include <sys/param.h>

#include "memory/mapping.h"

/* Is given the part of a view's file that a range shows. */
typedef err_t view_action(struct view *v, uint64_t offset, uint64_t bytes);

static struct os_mutex lock;
static struct view *views;

static void enter(void)
{
    signals_hold();
    os_mutex_lock(&lock);
}

static void leave(void)
{
    os_mutex_unlock(&lock);
    signals_release();
}

static uint64_t serial_of(handle_t memory)
{
    struct handle_info info = {0};
    (void)os_handle_info(memory, &info);
    return info.serial;
}

static struct view *view_with(uint64_t serial)
{
    struct view *v = views;
    while (v && serial_of(v->memory ? v->memory : v->replica.handle) != serial)
        v = v->next;
    return v;
}

/* Needs no lock, so that other mappings never wait for a commit. */
static bool may_have_views(uint64_t at, uint64_t bytes)
{
    if (!__atomic_load_n(&views, __ATOMIC_RELAXED))
        return false;
    for (struct region_info r = {.end = at}; region_next(r.end, at + bytes, &r);)
        if (!(r.flags & VM_PRIVATE) && (r.memory_flags & MEMORY_SHARED))
            return true;
    return false;
}

/* Returns the first error. */
static err_t each_view(uint64_t at, uint64_t bytes, view_action *action)
{
    err_t first = E_OK;
    for (struct region_info r = {.end = at}; region_next(r.end, at + bytes, &r);) {
        struct view *v = r.flags & VM_PRIVATE ? NULL : view_with(r.memory);
        uint64_t low = MAX(r.start, at), high = MIN(r.end, at + bytes);
        err_t err = E_OK;
        if (v && r.start != (uint64_t)v->replica.at)
            err = action(v, r.offset + (low - r.start), high - low);
        if (!first)
            first = err;
    }
    return first;
}

static err_t each_view_locked(uint64_t at, uint64_t bytes, view_action *action)
{
    if (!may_have_views(at, bytes))
        return E_OK;
    enter();
    err_t err = each_view(at, bytes, action);
    leave();
    return err;
}

static void view_free(struct view *v)
{
    os_memory_destroy(&v->replica);
    if (v->memory)
        os_handle_close(v->memory);
    if (v->token)
        os_handle_close(v->token);
    if (v->file)
        file_release(v->file);
    free(v);
}

static void free_unmapped(void)
{
    for (struct view **link = &views, *v;;) {
        v = *link;
        if (!v)
            break;
        if (v->mapped_bytes) {
            link = &v->next;
        } else {
            *link = v->next;
            view_free(v);
        }
    }
}

/* ---- actions ---- */

/* Brings the range up to date with the file. */
static err_t load(struct view *v, uint64_t offset, uint64_t bytes)
{
    handle_t memory = HANDLE_NONE;
    if (v->replica.at)
        return replica_sync(v, offset, bytes, true);
    err_t err = file_memory(v->file->handle, DEADLINE_NEVER, FILE_MAP_SHARED | (v->stores ? FILE_MAP_STORES : 0),
                            offset, bytes, &memory, NULL, NULL);
    if (!err)
        os_handle_close(memory);
    return err == E_GONE ? E_IO : err;
}

static err_t write_back(struct view *v, uint64_t offset, uint64_t bytes)
{
    if (!v->stores)
        return E_OK;
    err_t err = E_OK;
    if (v->replica.at)
        err = replica_sync(v, offset, bytes, false);
    if (!err)
        err = file_sync(v->file->handle, DEADLINE_NEVER);
    if (err == E_BAD_SYSCALL)
        return E_OK;
    return err == E_GONE ? E_IO : err;
}

static err_t synchronize(struct view *v, uint64_t offset, uint64_t bytes)
{
    TRY(write_back(v, offset, bytes));
    return load(v, offset, bytes);
}

static err_t prepare_to_leave(struct view *v, uint64_t offset, uint64_t bytes)
{
    v->leaving_bytes += bytes;
    return write_back(v, offset, bytes);
}

/* Nodes share no memory, so their stores would overwrite each other. The claim ends with the open file. */
static err_t allow_stores(struct view *v, uint64_t offset, uint64_t bytes)
{
    if (v->stores || !file_may_store(v->file))
        return E_OK;
    err_t err = E_OK;
    if (v->claims)
        err = file_lock(v->file->handle, DEADLINE_NEVER, FILE_LOCK_EXCLUSIVE, false, FS_LOCK_MAPPING, 0, UINT64_MAX);
    if (!err && v->replica.at)
        err = replica_protect(v);
    if (err)
        return err == E_AGAIN ? E_BUSY : err;
    v->stores = true;
    err = load(v, offset, bytes);
    v->stores = !err;
    return err;
}

/* ---- mapping ---- */

static err_t view_get(const struct stat *status, handle_t memory, struct view **out)
{
    struct view *v = calloc(1, sizeof *v);
    if (!v)
        return E_NO_MEMORY;
    err_t err;
    if (memory)
        err = os_handle_dup(memory, RIGHT_INFO, &v->memory);
    else
        err = replica_open(v, status);
    if (!err)
        *out = view_with(serial_of(memory ? memory : v->replica.handle));
    if (err || *out) {
        view_free(v);
        return err;
    }
    v->claims = status->st_dev == FILE_DEVICE_DATA;
    v->next = views;
    *out = views = v;
    return E_OK;
}

/* A mapping can outlast the server of its descriptor. */
static bool is_better(const struct open_file *file, const struct open_file *old)
{
    handle_t copy;
    if (file == old || file_may_store(file) != file_may_store(old))
        return file != old && file_may_store(file);
    const err_t err = os_handle_dup(old->handle, 0, &copy);
    if (!err)
        os_handle_close(copy);
    return err == E_GONE;
}

static err_t view_prepare(struct view *v, const struct mapping *m, struct open_file *file)
{
    if (!v->file || is_better(file, v->file)) {
        __atomic_add_fetch(&file->refs, 1, __ATOMIC_RELAXED);
        if (v->file)
            file_release(v->file);
        v->file = file;
    }
    if (v->replica.at && (m->offset > REPLICA_BYTES || m->bytes > REPLICA_BYTES - m->offset))
        return E_NO_MEMORY;
    if ((m->protection & PROT_WRITE) && !v->stores)
        return allow_stores(v, m->offset, m->bytes);
    if (v->replica.at)
        return load(v, m->offset, m->bytes);
    return E_OK;
}

static err_t place_replica(struct mapping *m, const struct view *v, const struct open_file *file)
{
    handle_t allowed;
    err_t err =
        os_handle_dup(v->replica.handle, RIGHT_READ | RIGHT_EXEC | (file_may_store(file) ? RIGHT_WRITE : 0), &allowed);
    if (err)
        return err;
    err = mapping_place(m, allowed, m->offset, m->bytes);
    os_handle_close(allowed);
    return err;
}

err_t view_map(struct mapping *m, struct open_file *file, const struct stat *status, handle_t memory)
{
    struct view *v;
    enter();
    err_t err = view_get(status, memory, &v);
    if (!err)
        err = view_prepare(v, m, file);
    if (!err)
        v->mapped_bytes += m->bytes;
    free_unmapped();
    leave();
    if (err)
        return err;
    if (memory)
        err = mapping_place(m, memory, m->offset, m->bytes);
    else
        err = place_replica(m, v, file);
    if (!err)
        return err;
    enter();
    v->leaving_bytes = m->bytes;
    views_left(true);
    return err;
}

bool views_leave(uint64_t at, uint64_t bytes, err_t *err_out)
{
    if (!may_have_views(at, bytes))
        return false;
    enter();
    *err_out = each_view(at, bytes, prepare_to_leave);
    return true;
}

void views_left(bool unmapped)
{
    for (struct view *v = views; v; v = v->next) {
        v->mapped_bytes -= unmapped ? v->leaving_bytes : 0;
        v->leaving_bytes = 0;
    }
    free_unmapped();
    leave();
}

err_t views_sync(uint64_t at, uint64_t bytes)
{
    return each_view_locked(at, bytes, synchronize);
}

err_t views_allow_stores(uint64_t at, uint64_t bytes)
{
    return each_view_locked(at, bytes, allow_stores);
}

err_t views_grow(const struct region_info *region, uint64_t offset, int64_t bytes)
{
    if (region->flags & VM_PRIVATE)
        return E_OK;
    enter();
    struct view *v = view_with(region->memory);
    err_t err = E_OK;
    if (v && bytes > 0 && !v->replica.at)
        err = load(v, offset, (uint64_t)bytes);
    if (v && !err)
        v->mapped_bytes += (uint64_t)bytes;
    leave();
    return err;
}

err_t shared_maps_flush(void)
{
    return each_view_locked(0, UINT64_MAX, write_back);
}

/* Another thread of the parent may have held the lock. */
void shared_maps_forked(void)
{
    lock = (struct os_mutex){0};
    for (struct view *v = views; v; v = v->next)
        v->leaving_bytes = 0;
}
