/* Paths: the names service. /tmp, /dev, /svc and /usr are nodes in memory, everything else is the boot bundle. */
#include "names.h"

#include <base/format.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

static uint64_t now_ns(void)
{
    return os_clock(CLOCK_ID_REALTIME_NS);
}

static bool starts_with(const char *path, const char *dir)
{
    size_t n = strlen(dir);
    return strncmp(path, dir, n) == 0 && (path[n] == 0 || path[n] == '/');
}

static bool is_in_memory(const char *path)
{
    size_t at = 0, bytes;
    const char *first;
    return path_next(path, &at, &first, &bytes) && memfs_child(&names.fs, MEMFS_ROOT, first, bytes) != MEMFS_NONE;
}

/* May names come and go here? */
static bool is_below_tmp(const char *path)
{
    return strncmp(path, "/tmp/", 5) == 0 || strncmp(path, "/dev/shm/", 9) == 0;
}
static bool is_bindable(const char *path)
{
    return (starts_with(path, "/dev") || starts_with(path, "/svc")) && path[4] == '/';
}

static err_t take_path(struct request *r, const char *text, struct path *out)
{
    const err_t err = r->badge == 0 || names.user ? path_normalize(text, out) : E_ACCESS;
    if (!err)
        old_shm_rename(out->text);
    return err;
}

/* ---- services and devices ---- */

static err_t link_take(const char *service, handle_t endpoint, uint32_t *link_out)
{
    for (uint32_t i = 0; i < NAMES_LINKS_MAX; i++) {
        struct link *link = &names.links[i];
        if (link->used)
            continue;
        *link = (struct link){.used = true, .endpoint = endpoint};
        strncpy(link->service, service, sizeof link->service - 1);
        *link_out = i;
        return E_OK;
    }
    return E_FULL;
}

static err_t create_node(const char *path, enum file_kind kind, uint32_t mode, uint32_t *node_out)
{
    uint32_t dir;
    const char *name;
    err_t err = memfs_find_parent(&names.fs, path, &dir, &name);
    if (!err)
        err = memfs_create(&names.fs, dir, name, kind, mode, now_ns(), node_out);
    if (!err)
        names.fs.nodes[*node_out].user = names.fs.nodes[*node_out].group = names.user;
    if (!err)
        saved_note_creation(*node_out);
    return err;
}

static err_t create_symlink(const char *path, const char *target)
{
    uint32_t node, written;
    err_t err = create_node(path, FILE_SYMLINK, 0777, &node);
    if (err)
        return err;
    err = memfs_write(&names.fs, node, 0, target, (uint32_t)strlen(target), now_ns(), &written);
    if (err)
        memfs_unlink(&names.fs, node, false, now_ns());
    return err;
}

static void add_node(const char *path, enum file_kind kind, uint32_t mode, uint32_t tag)
{
    uint32_t node;
    if (create_node(path, kind, mode, &node) == E_OK)
        names.fs.nodes[node].tag = tag;
}

/* The tag of a socket is the handle of its endpoint, and that of a binding is its link. */
static void release_tag(const struct memfs_node *node)
{
    if (node->kind == FILE_SOCKET && node->tag)
        os_handle_close(node->tag);
    if (node->kind == FILE_ENDPOINT) {
        os_handle_close(names.links[node->tag].endpoint);
        names.links[node->tag].used = false;
    }
}

void tree_add_service(const char *path, const char *service)
{
    uint32_t link;
    bool is_terminal = starts_with(path, "/dev"); /* an admin types secrets there */
    if (is_bindable(path) && link_take(service, HANDLE_NONE, &link) == E_OK)
        add_node(path, is_terminal ? FILE_TERMINAL : FILE_ENDPOINT, is_terminal ? 0600 : 0666, link);
}

void tree_init(void)
{
    names.fs.freed = release_tag;
    add_node("/tmp", FILE_DIRECTORY, 01777, 0);
    add_node("/dev", FILE_DIRECTORY, 0755, 0);
    add_node("/svc", FILE_DIRECTORY, 0755, 0);
    add_node("/dev/null", FILE_ENDPOINT, 0666, TAG_NULL_DEVICE);
    add_node("/dev/zero", FILE_ENDPOINT, 0666, TAG_ZERO_DEVICE);
    add_node("/dev/full", FILE_ENDPOINT, 0666, TAG_FULL_DEVICE);
    add_node("/dev/random", FILE_ENDPOINT, 0666, TAG_RANDOM_DEVICE);
    add_node("/dev/urandom", FILE_ENDPOINT, 0666, TAG_URANDOM_DEVICE);
    add_node("/dev/shm", FILE_DIRECTORY, 01777, 0);
    add_node("/data", FILE_DIRECTORY, 0555, 0); /* the mount point: libc sends these paths to the fs service */
    add_node("/usr", FILE_DIRECTORY, 0555, 0);
    create_symlink("/usr/bin", "/bin");
}

static err_t open_link(const struct memfs_node *node, struct names_open_out *out)
{
    const struct link *link = &names.links[node->tag];
    out->kind = node->kind;
    out->file = link->endpoint;
    if (link->endpoint)
        return E_OK;
    out->file_give = true;
    err_t err = os_find_for(link->service, names.user, &out->file);
    if (err == E_ACCESS && names.user != OWNER_ADMIN) /* everybody uses the same endpoint */
        err = os_find_for(link->service, OWNER_ADMIN, &out->file);
    return err == E_NOT_FOUND || err == E_ACCESS ? E_NO_ENTRY : err;
}

static err_t open_service(const struct memfs_node *node, uint32_t flags, struct names_open_out *out)
{
    if (node->kind == FILE_SOCKET) {
        *out = (struct names_open_out){.file = node->tag, .kind = FILE_SOCKET};
        return node->tag ? E_OK : E_NO_DEVICE;
    }
    if (node->tag < NAMES_LINKS_MAX)
        return open_link(node, out);
    out->kind = FILE_ENDPOINT;
    out->file_give = true;
    return open_make(OPEN_DEVICE, node->content, flags, &out->file, NULL);
}

/* ---- open ---- */

static err_t attributes_of_path(const char *path, struct file_attributes *out);

/* Why a name cannot be created outside /tmp. */
static err_t creation_error(const char *path)
{
    char parent[PATH_BYTES_MAX];
    struct file_attributes attributes;
    char *slash = strrchr(strcpy(parent, path), '/');
    slash[slash == parent] = 0;
    err_t err = attributes_of_path(parent, &attributes);
    if (err)
        return err;
    return attributes.kind == FILE_DIRECTORY || attributes.kind == FILE_SYMLINK ? E_READ_ONLY : E_NOT_DIRECTORY;
}

static err_t open_bundle(const struct path *path, uint32_t flags, struct names_open_out *out)
{
    const struct bundle_part *part = path->must_be_directory ? NULL : bundle_tree_find(&names.bundle, path->text);
    bool directory = !part && bundle_tree_is_directory(&names.bundle, path->text);
    if (!part && !directory)
        return bundle_tree_find(&names.bundle, path->text) ? E_NOT_DIRECTORY
               : flags & OPEN_CREATE                       ? creation_error(path->text)
                                                           : E_NO_ENTRY;
    if (flags & OPEN_CREATE && flags & OPEN_EXCLUSIVE)
        return E_EXISTS;
    if (flags & (OPEN_WRITE | OPEN_TRUNCATE | OPEN_APPEND))
        return directory ? E_IS_DIRECTORY : E_READ_ONLY;
    if (part && flags & OPEN_DIRECTORY)
        return E_NOT_DIRECTORY;
    struct open_file *file;
    uint32_t index = part ? (uint32_t)(part - names.bundle.parts) : 0;
    err_t err = open_make(part ? OPEN_PART : OPEN_BUNDLE_LIST, index, flags, &out->file, &file);
    if (err)
        return err;
    if (directory) /* shorter than a part's name: it is the prefix of one */
        strcpy(file->path, path->text);
    out->file_give = true;
    out->kind = part ? FILE_REGULAR : FILE_DIRECTORY;
    out->bytes = part ? part->bytes : 0;
    return E_OK;
}

/* Whether another user has taken a name in a shared directory. */
static bool is_planted(uint32_t n)
{
    const struct memfs_node *directory = &names.fs.nodes[names.fs.nodes[n].parent];
    uint32_t owner = names.fs.nodes[memfs_content(&names.fs, n)].user;
    return owners_distrust(names.user, owner) && directory->user != owner && directory->mode & 01000;
}

/* The node to open; made if that is asked for. */
static err_t find_or_create(const struct path *path, uint32_t flags, uint32_t mode, uint32_t *node_out)
{
    err_t err = memfs_find(&names.fs, path->text, node_out);
    if (err == E_OK && flags & OPEN_CREATE)
        return flags & OPEN_EXCLUSIVE ? E_EXISTS : is_planted(*node_out) ? E_ACCESS : E_OK;
    if (err != E_NO_ENTRY || !(flags & OPEN_CREATE))
        return err;
    if (!is_below_tmp(path->text))
        return creation_error(path->text);
    if (path->must_be_directory || flags & OPEN_DIRECTORY)
        return E_NO_ENTRY;
    err = create_node(path->text, FILE_REGULAR, mode, node_out);
    if (!err)
        views_note_open(*node_out, flags, true);
    return err;
}

static enum file_use use_of(uint32_t flags)
{
    if (flags & OPEN_TRUNCATE)
        return USE_EMPTIES;
    return flags & OPEN_WRITE ? USE_WRITES : USE_READS;
}

static err_t open_memory(struct request *r, const struct path *path, const struct names_open_in *in,
                         struct names_open_out *out)
{
    const uint32_t flags = in->flags;
    struct open_file *file;
    uint32_t n;
    err_t err = find_or_create(path, flags, in->mode, &n);
    if (err)
        return err;
    n = memfs_content(&names.fs, n);
    const struct memfs_node *node = &names.fs.nodes[n];
    if (node->kind == FILE_SYMLINK)
        return E_SYMLINK;
    if (node->kind != FILE_DIRECTORY && (path->must_be_directory || flags & OPEN_DIRECTORY))
        return E_NOT_DIRECTORY;
    if (node->kind == FILE_PIPE || node->kind == FILE_SOCKET)
        (void)users_note(n, USE_READS);
    if (node->kind == FILE_PIPE)
        return pipes_open_named(n, flags, r, out);
    if (node->kind != FILE_DIRECTORY && node->kind != FILE_REGULAR)
        return open_service(node, flags, out);
    if (node->kind == FILE_DIRECTORY && flags & (OPEN_WRITE | OPEN_TRUNCATE | OPEN_APPEND))
        return E_IS_DIRECTORY;
    err = open_make(OPEN_MEMORY, n, flags, &out->file, &file);
    if (err)
        return err;
    file->by_old_name = starts_with(in->path, "/tmp") && starts_with(path->text, "/dev");
    file->opener = users_note(n, use_of(flags));
    views_note_open(n, flags, false);
    if (flags & OPEN_TRUNCATE)
        memfs_truncate(&names.fs, n, 0, now_ns());
    out->file_give = true;
    out->kind = node->kind;
    out->bytes = node->bytes;
    return E_OK;
}

static err_t tree_open(struct request *r, const struct names_open_in *in, struct names_open_out *out)
{
    struct path path;
    err_t err = take_path(r, in->path, &path);
    if (err)
        return err;
    if (in->flags & ~(uint32_t)(OPEN_READ | OPEN_WRITE | OPEN_CREATE | OPEN_EXCLUSIVE | OPEN_TRUNCATE | OPEN_APPEND |
                                OPEN_DIRECTORY | OPEN_NO_WAIT))
        return E_INVALID;
    if (in->flags & OPEN_TRUNCATE && !(in->flags & OPEN_WRITE))
        return E_INVALID;
    return is_in_memory(path.text) ? open_memory(r, &path, in, out) : open_bundle(&path, in->flags, out);
}

/* ---- the rest ---- */

static err_t attributes_of_path(const char *path, struct file_attributes *out)
{
    if (is_in_memory(path)) {
        uint32_t node;
        err_t err = memfs_find(&names.fs, path, &node);
        if (!err)
            *out = attributes_of_node(node);
        return err;
    }
    const struct bundle_part *part = bundle_tree_find(&names.bundle, path);
    if (!part && !bundle_tree_is_directory(&names.bundle, path))
        return E_NO_ENTRY;
    *out = part ? attributes_of_part(part) : attributes_of_bundle_directory(path);
    return E_OK;
}

static err_t describe(struct request *r, const char *text, struct file_attributes *out)
{
    struct path path;
    err_t err = take_path(r, text, &path);
    if (!err)
        err = attributes_of_path(path.text, out);
    return !err && path.must_be_directory && out->kind != FILE_DIRECTORY ? E_NOT_DIRECTORY : err;
}

static err_t tree_stat(struct request *r, const struct names_stat_in *in, struct names_stat_out *out)
{
    struct file_attributes a;
    err_t err = describe(r, in->path, &a);
    if (err)
        return err;
    *out = (struct names_stat_out){a.kind, a.mode, a.bytes, a.modified_ns, a.inode};
    return a.kind == FILE_SYMLINK ? E_SYMLINK : E_OK;
}

static err_t tree_attributes(struct request *r, const struct names_attributes_in *in, struct names_attributes_out *out)
{
    static struct file_attributes attributes;
    out->attributes = (const void *)&attributes;
    out->attributes_length = sizeof attributes;
    return describe(r, in->path, &attributes);
}

static err_t tree_space(struct request *r, const struct names_space_in *in, struct names_space_out *out)
{
    struct file_attributes attributes;
    uint32_t node;
    err_t err = describe(r, in->path, &attributes);
    if (err)
        return err;
    if (tree_find_node(r, in->path, E_READ_ONLY, &node) != E_OK)
        *out = (struct names_space_out){
            .total_bytes = names.bundle.bytes, .total_files = names.bundle.count, .read_only = true};
    else
        *out = (struct names_space_out){.total_bytes = (names.pages.limit - names.fs.reserve) * PAGE_BYTES,
                                        .free_bytes = memory_free_bytes(memfs_content(&names.fs, node)),
                                        .total_files = names.fs.node_limit,
                                        .free_files = names.fs.node_limit - names.fs.node_count};
    return E_OK;
}

/* What a path that is to be changed names: E_READ_ONLY outside of what may change. */
static err_t find_changeable(const struct path *path, uint32_t *node_out)
{
    if (is_below_tmp(path->text) || is_bindable(path->text))
        return memfs_find(&names.fs, path->text, node_out);
    struct file_attributes attributes;
    err_t err = attributes_of_path(path->text, &attributes);
    return err ? err : E_READ_ONLY;
}

static err_t tree_unlink(struct request *r, const struct names_unlink_in *in, struct names_unlink_out *out)
{
    struct path path;
    uint32_t n;
    err_t err = take_path(r, in->path, &path);
    if (!err)
        err = find_changeable(&path, &n);
    if (err)
        return err;
    const struct memfs_node *node = &names.fs.nodes[n];
    bool is_link = node->kind == FILE_ENDPOINT || node->kind == FILE_TERMINAL;
    uint32_t tag = node->tag;
    if (is_link ? tag >= NAMES_LINKS_MAX || !names.links[tag].endpoint : !is_below_tmp(path.text))
        return E_READ_ONLY; /* built in */
    if (path.must_be_directory && node->kind != FILE_DIRECTORY)
        return E_NOT_DIRECTORY;
    if (in->directory)
        views_before_rmdir(n);
    return memfs_unlink(&names.fs, n, in->directory != 0, now_ns());
}

/* The path of a name that is to be created. */
static err_t take_new_path(struct request *r, const char *text, struct path *out)
{
    struct file_attributes attributes;
    err_t err = take_path(r, text, out);
    if (err || is_below_tmp(out->text))
        return err;
    return attributes_of_path(out->text, &attributes) == E_OK ? E_EXISTS : creation_error(out->text);
}

static err_t tree_mkdir(struct request *r, const struct names_mkdir_in *in, struct names_mkdir_out *out)
{
    struct path path;
    uint32_t node;
    err_t err = take_new_path(r, in->path, &path);
    return err ? err : create_node(path.text, FILE_DIRECTORY, in->mode, &node);
}

err_t tree_create_file(struct request *r, const char *text, uint32_t mode, uint32_t *node_out)
{
    struct path path;
    err_t err = take_new_path(r, text, &path);
    return err ? err : create_node(path.text, FILE_REGULAR, mode, node_out);
}

static err_t tree_mknod(struct request *r, const struct names_mknod_in *in, struct names_mknod_out *out)
{
    struct path path;
    uint32_t node;
    err_t err = in->kind == FILE_PIPE || in->kind == FILE_SOCKET ? take_new_path(r, in->path, &path) : E_INVALID;
    if (!err)
        err = create_node(path.text, in->kind, in->mode, &node);
    if (!err && in->kind == FILE_SOCKET)
        names.fs.nodes[node].tag = request_take(r, in->endpoint);
    return err;
}

static err_t tree_symlink(struct request *r, const struct names_symlink_in *in, struct names_symlink_out *out)
{
    struct path path;
    err_t err = in->target[0] ? take_new_path(r, in->path, &path) : E_NO_ENTRY;
    return err ? err : create_symlink(path.text, in->target);
}

err_t tree_find_node(struct request *r, const char *text, err_t in_bundle, uint32_t *node_out)
{
    struct path path;
    struct file_attributes attributes;
    err_t err = take_path(r, text, &path);
    if (!err && is_in_memory(path.text))
        return memfs_find(&names.fs, path.text, node_out);
    if (!err)
        err = attributes_of_path(path.text, &attributes);
    return err ? err : in_bundle;
}

static err_t tree_readlink(struct request *r, const struct names_readlink_in *in, struct names_readlink_out *out)
{
    uint32_t node;
    err_t err = tree_find_node(r, in->path, E_INVALID, &node);
    if (err || names.fs.nodes[node].kind != FILE_SYMLINK)
        return err ? err : E_INVALID;
    out->target = (const char *)names_bulk;
    out->target_length = memfs_read(&names.fs, memfs_content(&names.fs, node), 0, names_bulk, PATH_BYTES_MAX - 1);
    names_bulk[out->target_length] = 0;
    return E_OK;
}

static err_t tree_change(struct request *r, const struct names_change_in *in, struct names_change_out *out)
{
    uint32_t node;
    err_t err = tree_find_node(r, in->path, E_READ_ONLY, &node);
    if (err)
        return err;
    if (names.fs.nodes[node].kind == FILE_SYMLINK && !(in->which & CHANGE_LINK))
        return E_SYMLINK;
    return attributes_change(
        node, &(struct file_change_in){in->which, in->mode, in->user, in->group, in->accessed_ns, in->modified_ns},
        names.user);
}

static err_t tree_link(struct request *r, const struct names_link_in *in, struct names_link_out *out)
{
    struct path to;
    uint32_t node, dir;
    const char *name;
    err_t err = tree_find_node(r, in->from, E_CROSS_DEVICE, &node);
    if (!err && (names.fs.nodes[node].kind == FILE_ENDPOINT || names.fs.nodes[node].kind == FILE_TERMINAL))
        err = E_CROSS_DEVICE;
    if (!err)
        err = take_new_path(r, in->to, &to);
    if (!err)
        err = memfs_find_parent(&names.fs, to.text, &dir, &name);
    if (!err && !(err = memfs_link(&names.fs, node, dir, name, now_ns())))
        (void)users_note(node, USE_RENAMES);
    return err;
}

static err_t tree_rename(struct request *r, const struct names_rename_in *in, struct names_rename_out *out)
{
    struct path from, to;
    uint32_t node, dir;
    const char *name;
    err_t err = take_path(r, in->from, &from);
    if (!err)
        err = take_path(r, in->to, &to);
    if (!err)
        err = find_changeable(&from, &node);
    if (err)
        return err;
    if (!is_below_tmp(from.text) || !is_below_tmp(to.text))
        return E_READ_ONLY;
    if ((from.must_be_directory || to.must_be_directory) && names.fs.nodes[node].kind != FILE_DIRECTORY)
        return E_NOT_DIRECTORY;
    err = memfs_find_parent(&names.fs, to.text, &dir, &name);
    if (!err)
        err = memfs_rename(&names.fs, node, dir, name, now_ns());
    if (err)
        return err;
    names.fs.nodes[node].origin = ORIGIN_WRITTEN; /* it stands for the whole file of its new name */
    (void)users_note(node, USE_RENAMES);
    return E_OK;
}

static err_t tree_bind(struct request *r, const struct names_bind_in *in, struct names_bind_out *out)
{
    struct path path;
    uint32_t node, link;
    err_t err = take_path(r, in->path, &path);
    if (!err && !is_bindable(path.text))
        err = E_READ_ONLY;
    if (!err)
        err = link_take("", in->endpoint, &link);
    if (err)
        return err;
    err = create_node(path.text, FILE_ENDPOINT, 0666, &node);
    if (err) {
        names.links[link].used = false;
        return err;
    }
    names.fs.nodes[node].tag = link;
    request_take(r, in->endpoint);
    return E_OK;
}

static err_t tree_pipe(struct request *r, const struct names_pipe_in *in, struct names_pipe_out *out)
{
    if (r->badge != 0 && !names.user)
        return E_ACCESS;
    out->read_end_give = out->write_end_give = true;
    return pipes_make(&out->read_end, &out->write_end);
}

static err_t describe_for_check(void *unused, const char *path, struct file_attributes *out)
{
    struct path present;
    const bool renamed = path_normalize(path, &present) == E_OK && old_shm_rename(present.text);
    return attributes_of_path(renamed ? present.text : path, out);
}

err_t tree_dispatch(const void *handlers, struct request *r)
{
    ration_serves(r);
    names.user = badge_user(r->badge);
    names.request = r;
    users_reclaim(false);
    views_before(r);
    err_t err = owners_check_request(&r->in, names.user, (struct owners_tree){describe_for_check, NULL});
    if (!err)
        err = names_dispatch(handlers, r);
    views_after();
    return err;
}

const struct names_server tree_handlers = {.open = tree_open,
                                           .stat = tree_stat,
                                           .unlink = tree_unlink,
                                           .mkdir = tree_mkdir,
                                           .rename = tree_rename,
                                           .bind = tree_bind,
                                           .pipe = tree_pipe,
                                           .counter = counters_make,
                                           .old_memory = old_shm_memory,
                                           .attributes = tree_attributes,
                                           .change = tree_change,
                                           .link = tree_link,
                                           .symlink = tree_symlink,
                                           .readlink = tree_readlink,
                                           .space = tree_space,
                                           .reserve = tasks_reserve,
                                           .sponsor = tasks_sponsor,
                                           .usage = tasks_usage,
                                           .clone = tasks_clone,
                                           .view = views_make,
                                           .leave = views_leave,
                                           .mknod = tree_mknod};
