/* lookups.msg and direct_read.msg for /data. */
#include "files/lending/lending.h"
#include "server/name_space.h"

/* A read under a grant gives no event. */
static bool is_watched(const struct file *file)
{
    EACH (const struct link, link, file->inode.links) {
        if (watched_find(link->directory))
            return true;
    }
    return watched_find(file->id) != NULL;
}

/* Returns the ticket, or 0. The attributes are then in the scratch memory. */
static uint64_t lend(const struct request *r, struct opener *o)
{
    if (r->remote || (watched_inodes.count && is_watched(o->file)))
        return 0;
    return lent_files_grant(o, r->reply, request_scratch(r));
}

static err_t on_look_up(struct request *r, const struct lookups_look_up_in *in, struct lookups_look_up_out *out)
{
    struct names_attributes_out found;
    const char *path;
    TRY(path_below_mount(in->path, &path));
    const err_t err = vfs_names_attributes(r, &(struct names_attributes_in){.path = in->path}, &found);
    if (err && err != E_NO_ENTRY)
        return err;
    if (err)
        memset(request_scratch(r), 0, sizeof(struct file_attributes));
    *out = (struct lookups_look_up_out){.attributes = request_scratch(r),
                                        .attributes_length = sizeof(struct file_attributes)};
    if (r->remote)
        return E_OK;
    lent_paths_note(&the_fs, badge_user(r->badge), in->path, path);
    if (in->has_grant)
        return E_OK;
    out->ticket = lent_paths_grant(&the_fs, badge_user(r->badge), r->reply, &out->buckets);
    out->now_ns = host_now();
    return E_OK;
}

static err_t on_open(struct request *r, const struct lookups_open_in *in, struct lookups_open_out *out)
{
    const struct directory_open_at_in request = {
        .flags = OPEN_READ, .follow = in->follow, .path = in->path, .directory = in->directory};
    struct directory_open_at_out opened = {0};
    const uint32_t user = badge_user(r->badge);
    const char *path;
    const bool is_absolute = path_below_mount(in->path, &path) == E_OK;
    const uint64_t found = is_absolute ? lent_paths_file(&the_fs, user, in->path) : 0;
    uint64_t badge;
    err_t err = request_open(r, &request, &opened, found, &badge);
    if (err == E_NO_ENTRY && found) /* another file may have replaced it meanwhile */
        err = request_open(r, &request, &opened, 0, &badge);
    TRY(err);
    if (is_absolute && !found && opened.kind == FILE_REGULAR)
        lent_paths_note(&the_fs, user, in->path, path);
    *out = (struct lookups_open_out){.file = opened.file,
                                     .file_give = opened.file_give,
                                     .kind = opened.kind,
                                     .bytes = opened.bytes,
                                     .attributes = request_scratch(r)};
    if (opened.kind == FILE_REGULAR)
        out->ticket = lend(r, badge_opener(badge));
    out->attributes_length = out->ticket ? sizeof(struct file_attributes) : 0;
    return E_OK;
}

static err_t on_lend(struct request *r, const struct direct_read_lend_in *in, struct direct_read_lend_out *out)
{
    struct opener *o = badge_opener(r->badge);
    if (o->flags & OPEN_WRITE)
        return E_NOT_SUPPORTED;
    TRY(opener_attributes(o, request_scratch(r)));
    *out = (struct direct_read_lend_out){lend(r, o), o->position, request_scratch(r), sizeof(struct file_attributes)};
    return out->ticket ? E_OK : E_NOT_SUPPORTED;
}

const struct lookups_server lookups_handlers = {.look_up = on_look_up, .open = on_open};
const struct direct_read_server direct_read_handlers = {.lend = on_lend};
