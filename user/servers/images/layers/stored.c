/* A layer's stored files: LAYERS/LAYER/FILE in the node's name space, both named by numbers. Requests for a layer
 * are made with its creator's handle, so its files belong to that user, and nothing in it can act for the admin. */
#include "layer.h"

#include <abi/roles.h>
#include <abi/saved.h>
#include <base/assert.h>
#include <base/format.h>
#include <base/try.h>
#include <dirent.h>
#include <fcntl.h>
#include <idl/file.h>
#include <idl/names.h>
#include <idl/scratch.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <vfs/vfs.h>

#define LAYERS LAYERS_DIRECTORY

void stored_directory(const struct layer *l, char path_out[STORED_PATH_BYTES])
{
    base_format(path_out, STORED_PATH_BYTES, LAYERS "/%llu", (unsigned long long)l->number);
}

void stored_path(const struct layer *l, uint64_t number, char path_out[STORED_PATH_BYTES])
{
    base_format(path_out, STORED_PATH_BYTES, LAYERS "/%llu/%llu", (unsigned long long)l->number,
                (unsigned long long)number);
}

err_t stored_attributes(const struct layer *l, const char *path, struct file_attributes *attributes_out)
{
    uint8_t bytes[NAMES_ATTRIBUTES_ATTRIBUTES_MAX];
    const err_t err = names_attributes(l->names, DEADLINE_NEVER, path, bytes, sizeof bytes, NULL);
    if (!err)
        memcpy(attributes_out, bytes, sizeof *attributes_out);
    return err;
}

void stored_unlink(const struct layer *l, uint64_t number)
{
    char path[STORED_PATH_BYTES];
    stored_path(l, number, path);
    (void)names_unlink(l->names, DEADLINE_NEVER, false, path);
}

/* ---- the layer's directory ---- */

/* Removes a directory and its files, with the rights of `names`. */
static void remove_directory(handle_t names, const char *path, uint32_t depth)
{
    char inner[STORED_PATH_BYTES];
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
    DIR *entries = fd < 0 ? NULL : fdopendir(fd);
    while (entries) {
        const struct dirent *e = readdir(entries);
        if (!e)
            break;
        if (e->d_name[0] == '.' || (size_t)base_format(inner, sizeof inner, "%s/%s", path, e->d_name) >= sizeof inner)
            continue;
        if (e->d_type == DT_DIR && depth)
            remove_directory(names, inner, depth - 1);
        else
            (void)names_unlink(names, DEADLINE_NEVER, false, inner);
    }
    if (entries)
        closedir(entries);
    else if (fd >= 0)
        close(fd);
    (void)rmdir(path);
}

void stored_clean_up(void)
{
    remove_directory(os_startup_handle(STARTUP_NAMES), LAYERS, 1);
}

err_t stored_user_of(handle_t names, uint32_t *user_out)
{
    struct handle_info given, own;
    if (os_handle_info(names, &given) || os_handle_info(os_startup_handle(STARTUP_NAMES), &own) || given.remote ||
        given.serial != own.serial || !(given.rights & RIGHT_CALL) || (given.badge && !(given.badge & BADGE_USER_ROLE)))
        return E_ACCESS;
    *user_out = badge_user(given.badge);
    return E_OK;
}

err_t stored_begin(struct layer *l)
{
    static uint64_t last_number;
    const handle_t admin = os_startup_handle(STARTUP_NAMES);
    char path[STORED_PATH_BYTES];
    err_t err = names_mkdir(admin, DEADLINE_NEVER, 0711, LAYERS);
    if (err && err != E_EXISTS)
        return err;
    do {
        l->number = __atomic_add_fetch(&last_number, 1, __ATOMIC_RELAXED);
        stored_directory(l, path);
        err = names_mkdir(admin, DEADLINE_NEVER, 0700, path);
    } while (err == E_EXISTS);
    if (err)
        l->number = 0;
    else /* an environment must not come under the limits of a task that writes to one of its files */
        err = scratch_area(admin, DEADLINE_NEVER, 0, 0, !l->environment, path);
    if (!err && l->environment)
        err = scratch_lasting(admin, DEADLINE_NEVER, path);
    if (err)
        return err;
    return names_change(admin, DEADLINE_NEVER, CHANGE_USER, 0, l->user, 0, 0, 0, path);
}

void stored_end(struct layer *l)
{
    char path[STORED_PATH_BYTES];
    stored_directory(l, path);
    if (l->number)
        remove_directory(l->names, path, 0);
    os_handle_close(l->names);
}

/* ---- any entry ---- */

err_t entry_attributes(const struct layer *l, const struct entry *e, struct file_attributes *attributes_out)
{
    char path[STORED_PATH_BYTES];
    *attributes_out = e->attributes;
    if (!e->stored)
        return E_OK;
    stored_path(l, e->stored, path);
    const err_t err = stored_attributes(l, path, attributes_out);
    if (!err && e->offered) {
        const struct file_attributes stored = *attributes_out;
        *attributes_out = e->attributes;
        attributes_out->device = stored.device;
        attributes_out->inode = stored.inode;
    }
    return err;
}

static err_t change_stored(const struct layer *l, const char *path, uint32_t which, const struct file_attributes *c)
{
    return names_change(l->names, DEADLINE_NEVER, which | CHANGE_LINK, c->mode, c->user, c->group, c->accessed_ns,
                        c->modified_ns, path);
}

/* A layer is private, so its user may change any entry. */
err_t entry_change(const struct layer *l, struct entry *e, uint32_t which, const struct file_attributes *values)
{
    if (e->stored) {
        char path[STORED_PATH_BYTES];
        stored_path(l, e->stored, path);
        return change_stored(l, path, which, values);
    }
    const err_t err = vfs_change(OWNER_ADMIN, which, values, os_clock(CLOCK_ID_REALTIME_NS), &e->attributes);
    if (!err)
        known_change_file(l, e);
    return err;
}

err_t entry_readlink(const struct layer *l, const struct entry *e, char target_out[LAYER_PATH_BYTES])
{
    char path[STORED_PATH_BYTES];
    if (e->attributes.kind != FILE_SYMLINK)
        return E_INVALID;
    if (!e->stored)
        return erofs_readlink(&l->content->fs, &e->data, target_out);
    stored_path(l, e->stored, path);
    return names_readlink(l->names, DEADLINE_NEVER, path, target_out);
}

/* ---- copying up ---- */

static err_t copy_bytes(const struct layer *l, const struct erofs_data *data, handle_t file)
{
    uint8_t buffer[FILE_WRITE_DATA_MAX];
    err_t err = E_OK;
    uint32_t written = 0;
    for (uint64_t offset = 0; !err && offset < data->bytes; offset += written) {
        uint32_t part = data->bytes - offset < sizeof buffer ? (uint32_t)(data->bytes - offset) : sizeof buffer;
        err = erofs_read(&l->content->fs, data, offset, buffer, part);
        if (!err)
            err = file_write(file, DEADLINE_NEVER, offset, buffer, part, &written);
    }
    return err;
}

static err_t copy_xattrs(const struct layer *l, const struct erofs_data *data, handle_t file)
{
    char set[XATTR_SET_MAX];
    uint32_t bytes;
    const err_t err = erofs_xattrs(&l->content->fs, data, set, &bytes);
    if (err || !bytes)
        return err;
    return file_xattr(file, DEADLINE_NEVER, XATTR_ACTION_LOAD, set, bytes, set, sizeof set, NULL);
}

static err_t make_copy(const struct layer *l, const struct entry *e, bool empty, const char *path)
{
    char target[LAYER_PATH_BYTES];
    handle_t file;
    err_t err;
    switch (e->attributes.kind) {
    case FILE_REGULAR:
        TRY(names_open(l->names, DEADLINE_NEVER, OPEN_WRITE | OPEN_CREATE | OPEN_EXCLUSIVE, 0600, path, &file, NULL,
                       NULL));
        if (empty)
            err = E_OK;
        else
            err = copy_bytes(l, &e->data, file);
        if (!err)
            err = copy_xattrs(l, &e->data, file);
        os_handle_close(file);
        return err;
    case FILE_SYMLINK:
        TRY(entry_readlink(l, e, target));
        return names_symlink(l->names, DEADLINE_NEVER, target, path);
    case FILE_PIPE:
        return names_mknod(l->names, DEADLINE_NEVER, FILE_PIPE, 0, path, HANDLE_NONE);
    default:
        return E_NOT_PERMITTED;
    }
}

err_t stored_copy_up(struct layer *l, struct entry *e, bool empty)
{
    char path[STORED_PATH_BYTES];
    const uint32_t owner = layer_keeps_owners(l) ? CHANGE_USER | CHANGE_GROUP : 0;
    const uint32_t all = CHANGE_MODE | owner | CHANGE_ACCESSED | CHANGE_MODIFIED;
    if (e->stored)
        return E_OK;
    const uint64_t number = ++l->sequence;
    stored_path(l, number, path);
    err_t err = make_copy(l, e, empty, path);
    if (!err)
        err = change_stored(l, path, all, &e->attributes);
    if (err) {
        stored_unlink(l, number);
        return err;
    }
    e->stored = number;
    known_change_file(l, e);
    if (e->opens)
        content_recall(l->content);
    return E_OK;
}

void stored_drop_copy(struct layer *l, struct entry *e)
{
    ASSERT(e->stored);
    stored_unlink(l, e->stored);
    e->stored = 0;
}

void stored_drop_xattrs(const struct layer *l, struct entry *e)
{
    if (e->xattrs)
        stored_unlink(l, e->xattrs);
    e->xattrs = 0;
}

/* ---- copying from the name space ---- */

err_t stored_begin_import(struct layer *l, const char *source, uint32_t kind, uint64_t *number_out)
{
    char path[STORED_PATH_BYTES], target[LAYER_PATH_BYTES];
    handle_t file;
    err_t err;
    stored_path(l, *number_out = ++l->sequence, path);
    switch (kind) {
    case FILE_REGULAR:
        err = names_open(l->names, DEADLINE_NEVER, OPEN_WRITE | OPEN_CREATE | OPEN_EXCLUSIVE, 0600, path, &file, NULL,
                         NULL);
        if (!err)
            os_handle_close(file);
        return err;
    case FILE_SYMLINK:
        TRY(names_readlink(l->names, DEADLINE_NEVER, source, target));
        return names_symlink(l->names, DEADLINE_NEVER, target, path);
    default: /* a copy of a socket or a pipe would lead nowhere */
        return E_NO_ENTRY;
    }
}

/* The user may have put anything in the file's place, and a worker must not wait for that. */
static err_t open_regular(const struct layer *l, const char *path, uint32_t flags, handle_t *file_out)
{
    uint32_t kind;
    const err_t err = names_open(l->names, DEADLINE_NEVER, flags | OPEN_NO_WAIT, 0, path, file_out, &kind, NULL);
    if (err || kind == FILE_REGULAR)
        return err;
    os_handle_close(*file_out);
    return E_NO_ENTRY;
}

static err_t import_bytes(const struct layer *l, const char *source, uint64_t bytes, handle_t to)
{
    uint8_t buffer[FILE_READ_DATA_MAX];
    handle_t from;
    uint32_t part = 1, written = 0;
    err_t err = open_regular(l, source, OPEN_READ, &from);
    if (err)
        return err;
    for (uint64_t offset = 0; !err && part && offset < bytes; offset += written) {
        err = file_read(from, DEADLINE_NEVER, offset, FILE_WRITE_DATA_MAX, buffer, sizeof buffer, &part);
        if (!err)
            err = file_write(to, DEADLINE_NEVER, offset, buffer, part, &written);
    }
    os_handle_close(from);
    return err;
}

err_t stored_import(const struct layer *l, const char *source, const struct file_attributes *a, uint64_t number)
{
    char path[STORED_PATH_BYTES];
    handle_t file;
    if (a->kind != FILE_REGULAR)
        return E_OK;
    stored_path(l, number, path);
    err_t err = open_regular(l, path, OPEN_WRITE | OPEN_TRUNCATE, &file);
    if (err)
        return err;
    if (a->bytes)
        err = import_bytes(l, source, a->bytes, file);
    if (err)
        (void)file_truncate(file, DEADLINE_NEVER, 0); /* a useless part would keep the layer full */
    os_handle_close(file);
    (void)change_stored(l, path, CHANGE_GROUP, a); /* the user may have left that group */
    if (err)
        return err;
    return change_stored(l, path, CHANGE_MODE | CHANGE_ACCESSED | CHANGE_MODIFIED, a);
}
