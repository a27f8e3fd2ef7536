/* Requests for paths. /tmp, /dev, /svc and /usr are nodes in memory, everything else is the boot bundle. No other
 * request runs between the library's checks and the change. */
#include "counters/counters.h"
#include "events/events.h"
#include "files/files.h"
#include "memory/memory.h"
#include "pipes/pipes.h"
#include "private.h"
#include "spill/spill.h"
#include "tasks/tasks.h"

#include <base/assert.h>
#include <base/try.h>
#include <os/ration.h>
#include <os/service.h>
#include <os/shares.h>
#include <os/syscall.h>
#include <string.h>

static struct vfs vfs = {.ops = &nodes_ops, .tree = (void *)&name_space}; /* for the request at hand */

static uint64_t now_ns(void)
{
    return os_clock(CLOCK_ID_REALTIME_NS);
}

/* ---- paths ---- */

err_t directory_of_badge(const struct request *r, uint64_t badge, uint64_t *id_out)
{
    const struct open_file *file = open_of_badge(badge);
    if (file && file->kind == OPEN_BUNDLE_LIST) {
        *id_out = NODE_BUNDLE | file->index;
        return file->index ? E_OK : E_SYMLINK; /* the root has mount points */
    }
    if (!file || file->kind != OPEN_MEMORY || memfs.nodes[file->index].kind != FILE_DIRECTORY)
        return E_NOT_DIRECTORY;
    *id_out = file->index;
    return E_OK;
}

static err_t take_path(const struct request *r, handle_t directory, const char *text, bool follow, enum view_use use,
                       struct vfs_path *path_out)
{
    const err_t err = vfs_path_of(r, directory, text, follow, path_out);
    path_out->use = use;
    vfs.ids = vfs_ids_of(r);
    return err;
}

bool tree_redirect(const struct vfs *v, const struct vfs_path *path, struct vfs_step *step)
{
    const bool is_view = step->directory->id != paths.tmp && path->use != VIEW_IGNORED;
    if (is_view)
        *step->directory = nodes_describe(&name_space, views_redirect(path, step));
    return is_view;
}

err_t tree_find_node(const char *text, err_t in_bundle, uint32_t *node_out)
{
    const struct vfs as_admin = {.ops = &nodes_ops, .tree = (void *)&name_space};
    struct vfs_place p;
    const err_t err = text[0] == '/' ? vfs_find(&as_admin, &(struct vfs_path){.text = text}, &p) : E_INVALID;
    if (err)
        return err;
    *node_out = (uint32_t)p.node.id;
    return node_is_in_memory(p.node.id) ? E_OK : in_bundle;
}

/* ---- creating ---- */

static err_t report_if_full(err_t err, uint32_t owner)
{
    if (err == E_FULL)
        os_share_refused(holder_user(owner), "names in /tmp");
    return err;
}

err_t tree_store(const struct vfs_place *p, uint32_t *node_out)
{
    ASSERT(p->directory.id < NODE_BUNDLE);
    const err_t err = memfs_create(&memfs, (uint32_t)p->directory.id, p->name, p->node.kind, p->node.mode, p->node.user,
                                   now_ns(), node_out);
    if (err)
        return report_if_full(err, p->node.user);
    memfs.nodes[*node_out].group = p->node.group;
    saved_note_creation(*node_out);
    events_created(*node_out);
    return E_OK;
}

err_t tree_store_target(uint32_t link, const char *target)
{
    uint32_t written;
    const err_t err = memfs_write(&memfs, link, 0, target, (uint32_t)strlen(target), now_ns(), &written);
    if (err)
        tree_unlink(link);
    return err;
}

err_t tree_create(const char *text, enum file_kind kind, uint32_t mode, uint32_t *node_out)
{
    struct vfs_place p;
    const err_t err = text[0] == '/' ? vfs_create(&vfs, &(struct vfs_path){.text = text}, kind, mode, &p) : E_INVALID;
    return err ? err : tree_store(&p, node_out);
}

static err_t tree_make(struct request *r, const struct directory_make_at_in *in, struct directory_make_at_out *out)
{
    struct vfs_path path;
    struct vfs_place p;
    uint32_t n;
    err_t err = vfs_check_make(in);
    if (err || (err = take_path(r, in->directory, in->path, false, VIEW_CREATE, &path)) ||
        (err = vfs_create(&vfs, &path, in->kind, in->mode, &p)) || (err = tree_store(&p, &n)))
        return err;
    if (in->kind == FILE_SOCKET)
        memfs.nodes[n].tag = request_take(r, in->endpoint);
    return in->kind == FILE_SYMLINK ? tree_store_target(n, in->target) : E_OK;
}

/* ---- opening ---- */

static err_t open_bundle(uint64_t id, uint32_t flags, struct directory_open_at_out *out)
{
    char path[BUNDLE_NAME_MAX + 1];
    struct open_file *file;
    ASSERT(!node_is_in_memory(id));
    const struct bundle_part *part = nodes_in_bundle(&name_space, id, path);
    const uint32_t index = part ? (uint32_t)(part - name_space.bundle->parts) : (uint32_t)id;
    const err_t err = open_make(part ? OPEN_PART : OPEN_BUNDLE_LIST, index, flags, &out->file, &file);
    if (err)
        return err;
    if (!part)
        strcpy(file->path, path);
    out->file_give = true;
    out->kind = part ? FILE_REGULAR : FILE_DIRECTORY;
    out->bytes = part ? part->bytes : 0;
    return E_OK;
}

static enum file_use use_of(uint32_t flags)
{
    if (flags & OPEN_TRUNCATE)
        return USE_EMPTIES;
    return flags & OPEN_WRITE ? USE_WRITES : USE_READS;
}

static err_t open_memory(struct request *r, uint32_t name, uint32_t flags, struct directory_open_at_out *out)
{
    const uint32_t n = memfs_content(&memfs, name);
    const struct memfs_node *node = &memfs.nodes[n];
    struct open_file *file;
    if (!(flags & OPEN_NAME_ONLY) && node->kind != FILE_DIRECTORY && node->kind != FILE_REGULAR) {
        if (node->kind == FILE_PIPE || node->kind == FILE_SOCKET)
            (void)users_note(n, USE_READS);
        return node->kind == FILE_PIPE ? pipes_open_named(n, flags, r, out) : devices_open(node, flags, out);
    }
    if ((flags & OPEN_TRUNCATE) && seals_forbid_length(node, 0))
        return E_NOT_PERMITTED;
    const err_t err = open_make(OPEN_MEMORY, n, flags, &out->file, &file);
    if (err)
        return err;
    file->name = name;
    events_of_file(file, IN_OPEN);
    file->opener = users_note(n, use_of(flags));
    views_note_open(n, flags, false);
    out->file_give = true;
    out->kind = node->kind;
    out->bytes = node->bytes;
    return E_OK;
}

static err_t open_unnamed(struct request *r, const struct vfs_place *p, uint32_t flags,
                          struct directory_open_at_out *out)
{
    uint32_t n;
    err_t err = memfs_create_unnamed(&memfs, views_scratch((uint32_t)p->directory.id), p->node.mode, p->node.user,
                                     now_ns(), &n);
    if (err)
        return report_if_full(err, p->node.user);
    memfs.nodes[n].group = p->node.group;
    saved_note_creation(n);
    err = open_memory(r, n, flags, out);
    memfs_release(&memfs, n);
    return err;
}

static err_t open_existing(struct request *r, const struct vfs_node *node, uint32_t flags,
                           struct directory_open_at_out *out)
{
    const uint32_t n = (uint32_t)node->id;
    const bool truncates = node->kind == FILE_REGULAR && flags & OPEN_TRUNCATE;
    if (!node_is_in_memory(node->id))
        return open_bundle(node->id, flags, out);
    if (flags & OPEN_PROGRAM) {
        char head[VFS_PROGRAM_HEAD_BYTES];
        TRY(vfs_check_program(head, memfs_read(&memfs, memfs_content(&memfs, n), 0, head, sizeof head)));
        flags &= ~OPEN_PROGRAM;
    }
    if (truncates)
        attributes_before_write(memfs_content(&memfs, n), names.user);
    const err_t err = open_memory(r, n, flags, out);
    if (err || !truncates)
        return err;
    const uint32_t content = memfs_content(&memfs, n);
    memfs_truncate(&memfs, content, 0, now_ns());
    out->bytes = memfs.nodes[content].bytes;
    events_of_node(n, IN_MODIFY);
    return E_OK;
}

static err_t tree_open(struct request *r, const struct directory_open_at_in *in, struct directory_open_at_out *out)
{
    struct vfs_path path;
    struct vfs_place p;
    err_t err = take_path(r, in->directory, in->path, in->follow, views_use_of_open(in->flags), &path);
    if (err || (err = vfs_open(&vfs, &path, in->flags, in->mode, &p)))
        return err;
    if (in->flags & OPEN_UNNAMED)
        return open_unnamed(r, &p, in->flags, out);
    if (p.exists)
        return open_existing(r, &p.node, in->flags, out);
    uint32_t n;
    if ((err = tree_store(&p, &n)))
        return err;
    views_note_open(n, in->flags, true);
    return open_memory(r, n, in->flags, out);
}

static err_t tree_reopen(struct request *r, const struct directory_reopen_in *in, struct directory_reopen_out *out)
{
    struct directory_open_at_out anew = {0};
    struct vfs_place p;
    const struct open_file *file = open_of_badge(vfs_badge_of(r, in->opened));
    if (!file || attributes_of_file(file).kind != FILE_REGULAR)
        return file ? E_NOT_SUPPORTED : E_SYMLINK;
    const uint64_t id = file->kind == OPEN_PART ? nodes_of_part(&name_space, file->index) : file->index;
    vfs.ids = vfs_ids_of(r);
    err_t err = vfs_open(&vfs, &(struct vfs_path){.start = id, .text = ""}, in->flags, 0, &p);
    if (!err)
        err = open_existing(r, &p.node, in->flags, &anew);
    *out = (struct directory_reopen_out){.file = anew.file, .file_give = true, .kind = anew.kind, .bytes = anew.bytes};
    return err;
}

err_t directory_walk(struct request *r, struct vfs_path *path, uint64_t top, struct vfs_stop *stop_out)
{
    path->use = VIEW_LOOK;
    vfs.ids = vfs_ids_of(r);
    stop_out->head = (char *)names_bulk;
    TRY(vfs_advance(&vfs, path, top, stop_out));
    site_paths_name_mount(stop_out);
    return E_OK;
}

err_t directory_handle(struct request *r, uint64_t id, handle_t *handle_out)
{
    struct directory_open_at_out out = {0};
    if (node_is_in_memory(id))
        return open_make(OPEN_MEMORY, (uint32_t)id, OPEN_NAME_ONLY, handle_out, NULL);
    const err_t err = open_bundle(id, OPEN_NAME_ONLY, &out);
    *handle_out = out.file;
    return err;
}

/* ---- attributes ---- */

static err_t find(const struct request *r, handle_t directory, const char *text, bool follow, enum view_use use,
                  struct vfs_place *p)
{
    struct vfs_path path;
    const err_t err = take_path(r, directory, text, follow, use, &path);
    return err ? err : vfs_find(&vfs, &path, p);
}

err_t tree_look(const struct request *r, handle_t directory, const char *text, bool follow, struct vfs_place *p)
{
    ASSERT(r == names.request && vfs.user == names.user);
    return find(r, directory, text, follow, VIEW_LOOK, p);
}

static struct file_attributes attributes_of(uint64_t id)
{
    char path[BUNDLE_NAME_MAX + 1];
    if (node_is_in_memory(id))
        return attributes_seen_by(names.user, (uint32_t)id);
    const struct bundle_part *part = nodes_in_bundle(&name_space, id, path);
    return part ? attributes_of_part(part) : attributes_of_bundle_directory(path);
}

static err_t tree_attributes(struct request *r, const struct directory_attributes_at_in *in,
                             struct directory_attributes_at_out *out)
{
    static struct file_attributes attributes;
    struct vfs_place p;
    const err_t err = find(r, in->directory, in->path, in->follow, VIEW_LOOK, &p);
    if (err)
        return err;
    attributes = attributes_of(p.node.id);
    *out = (struct directory_attributes_at_out){(const void *)&attributes, sizeof attributes};
    return E_OK;
}

static err_t tree_xattr(struct request *r, const struct directory_xattr_at_in *in, struct directory_xattr_at_out *out)
{
    struct vfs_place p;
    const err_t err = find(r, in->directory, in->path, in->follow, VIEW_LOOK, &p);
    return err ? err : xattrs_read(&p.node, in, out);
}

static err_t tree_readlink(struct request *r, const struct directory_readlink_at_in *in,
                           struct directory_readlink_at_out *out)
{
    char *target = (char *)names_bulk;
    struct vfs_place p;
    err_t err = find(r, in->directory, in->path, false, VIEW_LOOK, &p);
    if (!err)
        err = p.node.kind == FILE_SYMLINK ? nodes_ops.readlink(&vfs, &p.node, target) : E_INVALID;
    if (!err)
        *out = (struct directory_readlink_at_out){target, (uint32_t)strlen(target)};
    return err;
}

static err_t tree_change(struct request *r, const struct directory_change_at_in *in,
                         struct directory_change_at_out *out)
{
    struct vfs_place p;
    err_t err = find(r, in->directory, in->path, !(in->which & CHANGE_LINK), VIEW_CHANGE, &p);
    if (err || p.node.traits & VFS_READ_ONLY)
        return err ? err : E_READ_ONLY;
    if (!(err = attributes_change((uint32_t)p.node.id, in->which, VFS_VALUES_OF(in), names.user, vfs.ids)))
        events_of_node((uint32_t)p.node.id, vfs_mask_of_change(in->which));
    return err;
}

static err_t tree_space(struct request *r, const struct names_space_in *in, struct names_space_out *out)
{
    struct vfs_place p;
    const err_t err = find(r, HANDLE_NONE, in->path, false, VIEW_LOOK, &p);
    if (err)
        return err;
    if (!node_is_in_memory(p.node.id))
        *out = (struct names_space_out){
            .total_bytes = name_space.bundle->bytes, .total_files = name_space.bundle->count, .read_only = true};
    else
        *out = (struct names_space_out){.total_bytes = (page_pool.limit - memfs.reserve) * PAGE_BYTES,
                                        .free_bytes = memory_free_bytes(memfs_content(&memfs, (uint32_t)p.node.id)),
                                        .total_files = memfs.node_limit,
                                        .free_files = memfs.node_limit - memfs.node_count};
    if (node_is_in_memory(p.node.id) && memfs.nodes[p.node.id].area)
        return park_if_waiting(r, spill_space(&memfs.nodes[p.node.id], out));
    return E_OK;
}

/* ---- removing, linking and renaming ---- */

err_t tree_unlink(uint32_t node)
{
    events_removing(node);
    return memfs_unlink(&memfs, node, now_ns());
}

static err_t tree_remove(struct request *r, const struct directory_remove_at_in *in,
                         struct directory_remove_at_out *out)
{
    struct vfs_path path;
    struct vfs_place p;
    err_t err = take_path(r, in->directory, in->path, false, VIEW_CHANGE, &path);
    if (err || (err = vfs_remove(&vfs, &path, in->is_directory, &p)))
        return err;
    if (in->is_directory)
        views_before_rmdir((uint32_t)p.node.id);
    return tree_unlink((uint32_t)p.node.id);
}

static err_t add_link(uint32_t n, const struct vfs_place *to)
{
    const err_t err = memfs_link(&memfs, n, (uint32_t)to->directory.id, to->name, now_ns());
    if (err)
        return err;
    (void)users_note(n, USE_RENAMES);
    events_created(memfs.nodes[to->directory.id].last_child);
    return E_OK;
}

static err_t tree_link(struct request *r, const struct directory_link_at_in *in, struct directory_link_at_out *out)
{
    struct vfs_path from, to;
    struct vfs_pair pair;
    err_t err = take_path(r, in->from_directory, in->from, in->follow, VIEW_CHANGE, &from);
    if (err || (err = take_path(r, in->to_directory, in->to, false, VIEW_SECOND_NEW, &to)) ||
        (err = vfs_link(&vfs, &from, &to, &pair)))
        return err;
    return add_link((uint32_t)pair.from.node.id, &pair.to);
}

static err_t tree_link_file(struct request *r, const struct directory_link_file_in *in,
                            struct directory_link_file_out *out)
{
    struct open_file *file = open_of_badge(vfs_badge_of(r, in->file));
    struct vfs_path path;
    struct vfs_place to;
    err_t err = take_path(r, in->directory, in->path, false, VIEW_SECOND_NEW, &path);
    if (err || !file || file->kind != OPEN_MEMORY)
        return err ? err : vfs_link_foreign(&vfs, &path);
    const struct vfs_node node = nodes_describe(&name_space, file->index);
    err = vfs_link_file(&vfs, &node, memfs.nodes[file->index].links, file->flags, &path, &to);
    if (!err && !(err = add_link(file->index, &to)))
        file->flags &= (uint16_t)~OPEN_UNNAMED;
    return err;
}

static void note_renamed(uint32_t n, enum memfs_origin origin)
{
    memfs.nodes[memfs_content(&memfs, n)].origin = origin;
    (void)users_note(n, USE_RENAMES);
}

static err_t tree_rename(struct request *r, const struct directory_rename_at_in *in,
                         struct directory_rename_at_out *out)
{
    struct vfs_path from, to;
    struct vfs_pair pair;
    const enum view_use second = in->flags & RENAME_FLAG_NO_REPLACE ? VIEW_SECOND_NEW : VIEW_SECOND;
    err_t err = take_path(r, in->from_directory, in->from, false, VIEW_CHANGE, &from);
    if (err || (err = take_path(r, in->to_directory, in->to, false, second, &to)) ||
        (err = vfs_rename(&vfs, &from, &to, in->flags, &pair)) || pair.is_same)
        return err;
    const uint32_t n = (uint32_t)pair.from.node.id;
    const enum memfs_origin origin = pair.to.exists ? views_origin_after((uint32_t)pair.to.node.id) : ORIGIN_WRITTEN;
    const bool replaces = pair.to.exists && !(in->flags & RENAME_FLAG_EXCHANGE);
    events_renaming(n, &pair.to, replaces ? (uint32_t)pair.to.node.id : MEMFS_NONE);
    if (in->flags & RENAME_FLAG_EXCHANGE) {
        events_renaming((uint32_t)pair.to.node.id, &pair.from, MEMFS_NONE);
        memfs_exchange(&memfs, n, (uint32_t)pair.to.node.id, now_ns());
        note_renamed((uint32_t)pair.to.node.id, views_origin_after(n));
    } else if ((err = memfs_rename(&memfs, n, (uint32_t)pair.to.directory.id, pair.to.name, now_ns()))) {
        return err;
    }
    note_renamed(n, origin);
    return E_OK;
}

/* ---- the services ---- */

static err_t tree_pipe(struct request *r, const struct names_pipe_in *in, struct names_pipe_out *out)
{
    out->read_end_give = out->write_end_give = true;
    return pipes_make(&out->read_end, &out->write_end);
}

static bool is_for_job_server(uint32_t op)
{
    return op == NAMES_OP_RESERVE || op == NAMES_OP_SPONSOR || op == NAMES_OP_USAGE || op == NAMES_OP_CLONE ||
           op == NAMES_OP_VIEW || op == NAMES_OP_LEAVE || op == NAMES_OP_ORIGIN;
}

err_t tree_dispatch(const void *service, struct request *r)
{
    const struct service *inner = service;
    ration_serves(r);
    vfs.user = vfs.owner = names.user = badge_user(r->badge);
    names.request = r;
    if (r->badge && !names.user) /* an open file */
        return E_ACCESS;
    if (names.user && is_for_job_server(TAG_OP(r->in.tag)))
        return E_BAD_SYSCALL;
    users_reclaim(false);
    const err_t err = vfs_dispatch(inner, r);
    vfs.ids = NULL; /* they end with the request */
    views_after();
    return err;
}

const struct directory_server directory_handlers = {.open_at = tree_open,
                                                    .reopen = tree_reopen,
                                                    .attributes_at = tree_attributes,
                                                    .make_at = tree_make,
                                                    .remove_at = tree_remove,
                                                    .rename_at = tree_rename,
                                                    .link_at = tree_link,
                                                    .link_file = tree_link_file,
                                                    .xattr_at = tree_xattr,
                                                    .change_at = tree_change,
                                                    .readlink_at = tree_readlink,
                                                    .advance = vfs_serve_advance};

const struct names_server tree_handlers = {VFS_NAMES_HANDLERS,       .space = tree_space,      .bind = devices_bind,
                                           .pipe = tree_pipe,        .counter = counters_make, .reserve = tasks_reserve,
                                           .sponsor = tasks_sponsor, .usage = tasks_usage,     .clone = tasks_clone,
                                           .view = views_make,       .leave = views_leave,     .origin = views_origin};
