/* file.msg for open files under /data. */
#include "files/accounts/holdings.h"
#include "files/contents/allocate.h"
#include "files/lending/lending.h"
#include "files/names/directory.h"
#include "files/xattrs.h"
#include "server/name_space.h"
#include "server/requests/binds.h"
#include "server/requests/lockers.h"

#include <abi/net_mounts.h>

#define OPEN_FILES_MIN    4096u
#define BYTES_FOR_A_FILE  (48u << 10) /* of the server's memory, which is 30 % of the node's */
#define FILES_IN_A_BUCKET 16u

struct badge {
    struct badge *next, *next_unlocking;
    uint64_t inode;
    uint64_t close_number; /* not 0: it is in `unlocking` */
    uint32_t refs;
    bool is_locker, has_asked_for_flock;
    struct opener opener; /* its id is the badge */
};

static struct badge **badges;
static uint64_t bucket_count, close_count;
static struct badge *unlocking; /* closed, and still releasing their locks */
static struct event closed;

static uint64_t open_files_max(void)
{
    return larger(host_memory_bytes() / BYTES_FOR_A_FILE, OPEN_FILES_MIN);
}

static struct holding open_file_of(uint32_t user)
{
    return (struct holding){user, RESOURCE_OPEN_FILES, 1};
}

static struct badge **find(uint64_t badge)
{
    if (!badges) {
        bucket_count = open_files_max() / FILES_IN_A_BUCKET;
        badges = memset(allocate(bucket_count * sizeof *badges), 0, bucket_count * sizeof *badges);
    }
    struct badge **link = &badges[badge % bucket_count];
    while (*link && (*link)->opener.id != badge)
        link = &(*link)->next;
    return link;
}

struct opener *badge_opener(uint64_t badge)
{
    struct badge *found = *find(badge);
    return found ? &found->opener : NULL;
}

/* The request's handle keeps the badge. */
err_t directory_of_badge(const struct request *r, uint64_t badge, uint64_t *id_out)
{
    const struct badge *found = *find(badge);
    if (!found || found->opener.file->inode.fields.header.type != FILE_DIRECTORY)
        return E_NOT_DIRECTORY;
    *id_out = found->opener.file->id;
    return E_OK;
}

static struct opener *opener_of(const struct request *r)
{
    return badge_opener(r->badge);
}

err_t request_origin(const struct request *r, bool changes, struct origin *origin)
{
    *origin = (struct origin){.fence = request_fence(r)};
    TRY(request_writer(r, changes && !(opener_of(r)->flags & OPEN_TASK_OUTPUT), &origin->writer));
    origin->writer.undone_token = opener_of(r)->undone_token;
    return E_OK;
}

err_t badge_require_room(uint32_t user)
{
    return holding_fits(&the_fs, open_file_of(user), open_files_max()) ? E_OK : E_NO_MEMORY;
}

static err_t mint(const struct opener *opener, handle_t *handle)
{
    const uint32_t rights = RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO;
    if (!holding_begin(&the_fs, open_file_of(opener->user), open_files_max()))
        return E_NO_MEMORY;
    const err_t err = os_handle_mint(fs_endpoint, opener->id, rights, handle);
    if (err)
        holding_end(&the_fs, open_file_of(opener->user));
    return err;
}

err_t badge_create(struct opener *opener, handle_t *handle)
{
    struct badge **link = find(opener->id);
    if (mint(opener, handle) != E_OK) {
        opener_close(opener);
        return E_NO_MEMORY;
    }
    struct badge *badge = allocate(sizeof *badge);
    *badge = (struct badge){.inode = opener->file->id, .refs = 1, .opener = *opener};
    *link = badge;
    binds_are_used |= (opener->flags & OPEN_BIND_BITS) != 0;
    return E_OK;
}

err_t badge_hold(uint64_t badge)
{
    struct badge *found = *find(badge);
    if (found)
        found->refs++;
    return found ? E_OK : E_BAD_HANDLE;
}

err_t badge_note_lock(uint64_t badge, const struct range_lock *lock)
{
    struct badge *found = *find(badge);
    if (lock->type == FILE_UNLOCKED || lock->owner == FS_LOCK_MAPPING)
        return E_OK;
    if (lock->owner == FILE_LOCK_FLOCK && !found->has_asked_for_flock) {
        TRY(lost_flocks_watch(badge));
        found->has_asked_for_flock = true;
    }
    if (found->is_locker)
        return E_OK;
    found->is_locker = true;
    lockers_add(found->opener.user);
    return E_OK;
}

void badge_release(uint64_t badge)
{
    struct badge **link = find(badge), *found = *link;
    if (!found || --found->refs)
        return;
    *link = found->next;
    holding_end(&the_fs, open_file_of(found->opener.user));
    if (found->is_locker)
        lockers_remove(found->opener.user);
    (void)events_after(E_OK, &found->opener, vfs_mask_of_close(found->opener.flags));
    if (opener_close(&found->opener) != E_OK)
        host_log_event(&the_fs, LOG_EVENT_WRITES_LOST, LOG_SEVERITY_ERROR,
                       "writes were lost: their program ended before they could be committed");
    events_closed(found->inode);
    if (found->close_number) {
        for (link = &unlocking; *link != found;)
            link = &(*link)->next_unlocking;
        *link = found->next_unlocking;
        host_wake(&closed);
        lock_waiters_wake();
    }
    release(found);
}

/* A killed program can leave a call in flight, which may still take a lock. */
bool badge_close(uint64_t badge)
{
    struct badge *found = *find(badge);
    if (!found->opener.file->locks.bytes && found->refs == 1)
        return false;
    ASSERT(!found->close_number);
    found->close_number = ++close_count;
    found->next_unlocking = unlocking;
    unlocking = found;
    host_wake(&closed);
    return true;
}

/* A closed caller must not wait, because others wait for it. */
static bool must_wait(uint64_t inode, uint64_t caller, uint64_t last_close)
{
    bool is_unlocking = false;
    for (const struct badge *b = unlocking; b; b = b->next_unlocking) {
        if (b->opener.id == caller)
            return false;
        is_unlocking |= b->inode == inode && b->close_number <= last_close;
    }
    return is_unlocking;
}

void badges_await_closes(uint64_t inode, uint64_t caller, uint64_t deadline)
{
    const uint64_t last_close = close_count;
    while (must_wait(inode, caller, last_close) && host_now() < deadline)
        host_wait(&closed, deadline);
}

static err_t write_slice(struct request *r, uint64_t offset, struct slice data)
{
    struct opener *o = opener_of(r);
    struct origin origin;
    TRY(request_origin(r, true, &origin));
    return events_after(opener_write(o, offset, data, origin), o, data.bytes ? IN_MODIFY : 0);
}

/* From the caller's memory to the scratch memory. */
static err_t take_lent(const struct request *r, uint32_t bytes)
{
    if (bytes < PARALLEL_COPY_BYTES)
        return lent_read(r->reply, 0, request_scratch(r), bytes);
    return UNLOCKED(lent_read(r->reply, 0, request_scratch(r), bytes));
}

static err_t fill_lent(const struct request *r, struct slice data)
{
    if (data.bytes < PARALLEL_COPY_BYTES)
        return lent_write(r->reply, 0, data.at, data.bytes);
    return UNLOCKED(lent_write(r->reply, 0, data.at, data.bytes));
}

static err_t on_read(struct request *r, const struct file_read_in *in, struct file_read_out *out)
{
    const uint32_t bytes = (uint32_t)smaller(in->count, FILE_READ_DATA_MAX);
    out->data = request_scratch(r);
    TRY(opener_read(opener_of(r), in->offset, request_scratch(r), bytes, &out->data_length));
    lent_files_note_read(opener_of(r), in->offset, out->data_length);
    return events_after(E_OK, opener_of(r), out->data_length ? IN_ACCESS : 0);
}

static err_t on_read_bulk(struct request *r, const struct file_read_bulk_in *in, struct file_read_bulk_out *out)
{
    const uint32_t bytes = (uint32_t)smaller(in->data_length, IPC_LENT_MAX);
    struct slice data;
    struct buffer *chunk;
    TRY(opener_read_shared(opener_of(r), in->offset, request_scratch(r), bytes, &data, &chunk));
    out->count = (uint32_t)data.bytes;
    (void)events_after(E_OK, opener_of(r), data.bytes ? IN_ACCESS : 0);
    const err_t err = fill_lent(r, data);
    buffer_drop(chunk);
    lent_files_note_read(opener_of(r), in->offset, out->count);
    return err;
}

static err_t on_write(struct request *r, const struct file_write_in *in, struct file_write_out *out)
{
    out->written = in->data_length;
    return write_slice(r, in->offset, (struct slice){in->data, in->data_length});
}

static err_t on_write_bulk(struct request *r, const struct file_write_bulk_in *in, struct file_write_bulk_out *out)
{
    out->written = (uint32_t)smaller(in->data_length, IPC_LENT_MAX);
    TRY(take_lent(r, out->written));
    return write_slice(r, in->offset, (struct slice){request_scratch(r), out->written});
}

static err_t on_stat(struct request *r, const struct file_stat_in *in, struct file_stat_out *out)
{
    struct file_attributes a;
    TRY(opener_attributes(opener_of(r), &a));
    *out = (struct file_stat_out){a.kind, a.mode, a.bytes, a.modified_ns, a.inode};
    return E_OK;
}

static err_t on_attributes(struct request *r, const struct file_attributes_in *in, struct file_attributes_out *out)
{
    *out = (struct file_attributes_out){request_scratch(r), sizeof(struct file_attributes)};
    return opener_attributes(opener_of(r), request_scratch(r));
}

static err_t on_seek(struct request *r, const struct file_seek_in *in, struct file_seek_out *out)
{
    TRY(opener_seek(opener_of(r), in->offset, in->whence));
    out->position = opener_of(r)->position;
    return E_OK;
}

static err_t on_truncate(struct request *r, const struct file_truncate_in *in, struct file_truncate_out *out)
{
    struct origin origin;
    TRY(request_origin(r, true, &origin));
    return events_after(opener_truncate(opener_of(r), in->bytes, origin), opener_of(r), IN_MODIFY);
}

static err_t on_allocate(struct request *r, const struct file_allocate_in *in, struct file_allocate_out *out)
{
    struct vfs_allocation a = {in->action, in->offset, in->offset + in->bytes};
    struct origin origin;
    TRY(request_origin(r, true, &origin));
    TRY(opener_allocate(opener_of(r), &a, origin));
    out->done = a.offset - in->offset;
    return events_after(E_OK, opener_of(r), in->action == ALLOCATE_CHECK ? 0 : IN_MODIFY);
}

static err_t on_xattr(struct request *r, const struct file_xattr_in *in, struct file_xattr_out *out)
{
    struct vfs_xattr_call call = VFS_XATTR_CALL_OF(in, opener_of(r)->user, request_scratch(r));
    if (vfs_xattr_changes(in->action) && opener_of(r)->flags & OPEN_BIND_READ_ONLY)
        return E_READ_ONLY;
    struct origin origin;
    TRY(request_origin(r, vfs_xattr_changes(in->action), &origin));
    TRY(opener_xattr(opener_of(r), &call, origin.writer));
    if (vfs_xattr_changes(in->action))
        events_report_use(opener_of(r)->file, IN_ATTRIB);
    *out = (struct file_xattr_out){call.result, vfs_xattr_answer_bytes(&call)};
    return E_OK;
}

static err_t require_directory(const struct request *r)
{
    return opener_of(r)->file->inode.fields.header.type == FILE_DIRECTORY ? E_OK : E_NOT_DIRECTORY;
}

static err_t require_listable(const struct request *r)
{
    if (opener_of(r)->flags & OPEN_NAME_ONLY)
        return E_BAD_HANDLE;
    return require_directory(r);
}

static err_t on_readdir(struct request *r, const struct file_readdir_in *in, struct file_readdir_out *out)
{
    struct array entries = {0};
    TRY(require_listable(r));
    out->next = in->position;
    err_t err = directory_list(&the_fs, opener_of(r)->file->id, false, &out->next, &entries);
    out->entries = request_output(r, &entries, &out->entries_length);
    return events_after(err, opener_of(r), IN_ACCESS);
}

static err_t on_list(struct request *r, const struct file_list_in *in, struct file_list_out *out)
{
    struct array entries = {0};
    TRY(require_listable(r));
    out->next = in->position;
    err_t err = directory_list(&the_fs, opener_of(r)->file->id, true, &out->next, &entries);
    out->entries = request_output(r, &entries, &out->entries_length);
    return events_after(err, opener_of(r), IN_ACCESS);
}

static err_t give_path(struct request *r, const char **path_out, uint32_t *bytes_out)
{
    struct array path = {0};
    err_t err = path_of_inode(&the_fs, opener_of(r)->file->id, &path);
    array_insert(&path, 0, (struct slice){MOUNT_POINT, strlen(MOUNT_POINT)});
    *path_out = request_output(r, &path, bytes_out);
    return err;
}

static err_t on_path(struct request *r, const struct file_path_in *in, struct file_path_out *out)
{
    TRY(require_directory(r));
    return give_path(r, &out->path, &out->path_length);
}

static err_t on_name(struct request *r, const struct file_name_in *in, struct file_name_out *out)
{
    *out = (struct file_name_out){.device = FILE_DEVICE_DATA, .inode = opener_of(r)->file->id};
    const err_t err = give_path(r, &out->path, &out->path_length);
    if (err != E_NO_ENTRY)
        return out->path_length > FILE_NAME_PATH_MAX ? E_TOO_LONG : err;
    out->path_length = 0;
    return E_OK;
}

static err_t on_change(struct request *r, const struct file_change_in *in, struct file_change_out *out)
{
    if (opener_of(r)->flags & OPEN_BIND_READ_ONLY)
        return E_READ_ONLY;
    struct origin origin;
    TRY(request_origin(r, true, &origin));
    return opener_change(opener_of(r), in->which, &VFS_VALUES_OF(in), origin.writer, vfs_ids_of(r));
}

static err_t on_sync(struct request *r, const struct file_sync_in *in, struct file_sync_out *out)
{
    return opener_sync_and_refresh(opener_of(r));
}

static err_t on_flags(struct request *r, const struct file_flags_in *in, struct file_flags_out *out)
{
    struct opener *opener = opener_of(r);
    uint32_t mask = in->mask & (OPEN_APPEND | OPEN_DIRECT);
    opener->flags = (opener->flags & ~mask) | (in->value & mask);
    out->flags = opener->flags;
    return E_OK;
}

static err_t on_poll(struct request *r, const struct file_poll_in *in, struct file_poll_out *out)
{
    out->ready = in->events & (POLL_READABLE | POLL_WRITABLE);
    return E_OK;
}

static err_t on_terminal_get(struct request *r, const struct file_terminal_get_in *in,
                             struct file_terminal_get_out *out)
{
    return E_NOT_SUPPORTED;
}

const struct file_server file_handlers = {.read = on_read,
                                          .read_bulk = on_read_bulk,
                                          .write = on_write,
                                          .write_bulk = on_write_bulk,
                                          .stat = on_stat,
                                          .attributes = on_attributes,
                                          .seek = on_seek,
                                          .truncate = on_truncate,
                                          .allocate = on_allocate,
                                          .xattr = on_xattr,
                                          .readdir = on_readdir,
                                          .list = on_list,
                                          .path = on_path,
                                          .name = on_name,
                                          .change = on_change,
                                          .sync = on_sync,
                                          .lock = serve_lock,
                                          .lock_test = serve_lock_test,
                                          .flags = on_flags,
                                          .poll = on_poll,
                                          .memory = serve_memory,
                                          .terminal_get = on_terminal_get};
