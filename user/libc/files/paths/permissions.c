/* Linux's rules for file modes, and access(); see permissions.h.
 *
 * A server creates a file as root's, and a second request gives it away. In between, and after a crash there, other
 * processes of the same user must be able to use it. So it has the sticky bit as a mark until then. */
#define _GNU_SOURCE
#include "permissions.h"

#include <abi/mounts.h>
#include <fcntl.h>
#include <os/account_groups.h>
#include <os/owners.h>
#include <shoal/files.h>
#include <shoal/mounts.h>
#include <sys/stat.h>
#include <unistd.h>

#include "volumes.h"

bool ids_are_dropped;
static __thread bool uses_real_ids; /* during access() */

static uid_t user(void)
{
    return uses_real_ids ? getuid() : ids_file_user();
}

static gid_t group(void)
{
    return uses_real_ids ? getgid() : ids_file_group();
}

static bool is_member(gid_t wanted)
{
    return wanted == group() || (wanted != ids_file_group() && ids_in_group(wanted));
}

static bool is_capable(unsigned capability)
{
    return !user() || (ids_are_dropped && !uses_real_ids && shoal_capable(capability));
}

bool permissions_apply(void)
{
    return ids_are_dropped && user();
}

uint64_t permissions_identity(void)
{
    return ((uint64_t)user() << 32 | group()) ^ (uses_real_ids ? 0 : shoal_capabilities().effective << 20);
}

/* ---- one file ---- */

static bool is_own(const struct file_attributes *file)
{
    return ids_shown(file->user, user()) == user();
}

bool permissions_are_nominal(const struct file_attributes *file)
{
    return user_is_account(ids_owner()) && file->user != ids_owner();
}

static uint32_t id_to_store(const struct file_attributes *file, uint32_t own_id)
{
    return permissions_are_nominal(file) ? own_id : ids_stored(own_id, own_id);
}

/* An image that was imported without root has lost its owners. */
static bool may_have_lost_owner(const struct file_attributes *file)
{
    return !file->user && file->device == FILE_DEVICE_IMAGE && file->inode < LAYER_NEW_INODES;
}

/* A volume does not get the owner that its target has in the image. */
static bool is_volume(const struct file_attributes *file)
{
    struct file_attributes top;
    return shoal_root() && file->device == FILE_DEVICE_DATA && file->kind == FILE_DIRECTORY &&
           (volumes_have_source(file->inode) ||
            (!mount_call(MOUNT_DATA, path_send_attributes, &top) && top.inode == file->inode));
}

/* Whether it is another user's, and that counts here. */
static bool is_foreign(const struct file_attributes *file)
{
    if (!permissions_apply() || is_own(file) || ids_owner() != OWNER_ADMIN || file->device == FILE_DEVICE_PROC ||
        file->kind == FILE_ENDPOINT || file->kind == FILE_TERMINAL)
        return false;
    const bool is_marked = (file->mode & (S_ISVTX | S_IWOTH)) == S_ISVTX;
    return file->user || !(is_marked || may_have_lost_owner(file) || is_volume(file));
}

static bool lacks_ownership(const struct file_attributes *file)
{
    return !is_capable(CAP_FOWNER) && is_foreign(file);
}

bool permissions_allow(const struct file_attributes *file, int wanted)
{
    const bool only_reads = file->kind == FILE_DIRECTORY ? !(wanted & W_OK) : wanted == R_OK;
    if (is_capable(CAP_DAC_OVERRIDE) || (only_reads && is_capable(CAP_DAC_READ_SEARCH)))
        return true;
    if (is_own(file))
        return !((uint32_t)wanted & ~(file->mode >> 6));
    return !((uint32_t)wanted & ~(is_member(file->group) ? file->mode >> 3 : file->mode)) || !is_foreign(file);
}

static err_t refusal_in(err_t err)
{
    return err == E_ACCESS ? err : E_OK;
}

__attribute__((noinline)) err_t permissions_check(struct path_at path, int wanted)
{
    struct found f;
    const err_t err = permissions_apply() ? search_path(path, &f) : E_NOT_SUPPORTED;
    return !err && f.exists && !permissions_allow(&f.file, wanted) ? E_ACCESS : refusal_in(err);
}

/* ---- names ---- */

static err_t check_new(const struct file_attributes *parent, struct creation *creation)
{
    creation->keeps_group = parent->mode & S_ISGID;
    creation->mark = ids_owner() == OWNER_ADMIN ? S_ISVTX & ~creation->mode : 0;
    creation->mode |= creation->mark;
    return permissions_allow(parent, W_OK | X_OK) ? E_OK : E_ACCESS;
}

static err_t check_free_name(struct found *f, struct creation *creation)
{
    struct file_attributes parent;
    return f->exists || search_parent(f, &parent) ? E_OK : check_new(&parent, creation);
}

__attribute__((noinline)) err_t permissions_create(struct path_at path, struct creation *creation)
{
    struct found f;
    const err_t err = permissions_apply() ? search_path(path, &f) : E_NOT_SUPPORTED;
    return err ? refusal_in(err) : check_free_name(&f, creation);
}

void permissions_give(struct path_at path, const struct creation *creation)
{
    struct file_attributes file;
    if (!ids_are_changed() || attributes_get(path, &file) || file.user)
        return;
    struct file_change_in change = {.which = CHANGE_USER | CHANGE_GROUP | (file.kind == FILE_SYMLINK ? 0 : CHANGE_MODE),
                                    .mode = file.mode & ~creation->mark,
                                    .user = id_to_store(&file, user()),
                                    .group =
                                        creation->keeps_group || file.group ? file.group : id_to_store(&file, group())};
    if (file.kind != FILE_DIRECTORY && !is_capable(CAP_FSETID) && !is_member(change.group))
        change.mode &= ~(uint32_t)S_ISGID;
    (void)attributes_set(path, change);
}

/* The name is to be added, removed or replaced. */
static err_t check_name(struct found *f, struct file_attributes *parent_out)
{
    if (search_parent(f, parent_out))
        return E_OK;
    if (!permissions_allow(parent_out, W_OK | X_OK))
        return E_ACCESS;
    return f->exists && parent_out->mode & S_ISVTX && !is_own(parent_out) && lacks_ownership(&f->file) ? E_NOT_PERMITTED
                                                                                                       : E_OK;
}

__attribute__((noinline)) err_t permissions_remove(struct path_at path)
{
    struct found f;
    struct file_attributes parent;
    const err_t err = permissions_apply() ? search_path(path, &f) : E_NOT_SUPPORTED;
    if (err || !f.exists)
        return refusal_in(err);
    if (f.file.kind == FILE_DIRECTORY)
        search_forget();
    return check_name(&f, &parent);
}

__attribute__((noinline)) err_t permissions_rename(struct path_at from, struct path_at to, unsigned flags)
{
    struct found source, target;
    struct file_attributes left = {0}, entered = {0};
    err_t err = permissions_apply() ? search_path(from, &source) : E_NOT_SUPPORTED;
    if (err || (err = search_path(to, &target)) || !source.exists || (target.exists && flags & RENAME_NOREPLACE))
        return refusal_in(err);
    if ((err = check_name(&source, &left)) || (err = check_name(&target, &entered)) ||
        source.file.kind != FILE_DIRECTORY)
        return err;
    search_forget();
    return left.inode == entered.inode || permissions_allow(&source.file, W_OK) ? E_OK : E_ACCESS; /* for its ".." */
}

/* ---- opening ---- */

static err_t check_existing(const struct file_attributes *file, int flags)
{
    static const int needed[] = {R_OK, W_OK, R_OK | W_OK};
    const int wanted = needed[flags & O_ACCMODE] | (flags & O_TRUNC ? W_OK : 0);
    const bool is_wrong_kind = file->kind == FILE_DIRECTORY ? wanted & W_OK || flags & O_CREAT : flags & O_DIRECTORY;
    if (is_wrong_kind || flags & O_PATH || (flags & O_CREAT && flags & O_EXCL))
        return E_OK;
    if (!permissions_allow(file, wanted) && !(flags & O_EXEC && wanted == R_OK && permissions_allow(file, X_OK)))
        return E_ACCESS;
    return flags & O_NOATIME && lacks_ownership(file) ? E_NOT_PERMITTED : E_OK;
}

__attribute__((noinline)) err_t permissions_open(struct path_at path, int flags, struct creation *creation,
                                                 struct file_attributes *file_out)
{
    struct found f;
    const err_t err = search_path(path, &f);
    *file_out = (struct file_attributes){0};
    if ((flags & O_TMPFILE) == O_TMPFILE)
        return !err && f.exists && f.file.kind == FILE_DIRECTORY && permissions_apply() ? check_new(&f.file, creation)
                                                                                        : refusal_in(err);
    if (err && flags & O_CREAT && permissions_apply() && attributes_get(path, file_out))
        file_out->kind = 0;
    if (err || !f.exists)
        return !err && flags & O_CREAT ? check_free_name(&f, creation) : refusal_in(err);
    *file_out = f.file;
    return check_existing(&f.file, flags);
}

/* A change copies an image's file into the layer, where root's files do restrict. */
static bool needs_owner(const struct file_attributes *file)
{
    return permissions_apply() && ids_owner() == OWNER_ADMIN && may_have_lost_owner(file) &&
           file->kind != FILE_DIRECTORY;
}

void permissions_written(int fd, const struct file_attributes *file)
{
    if (needs_owner(file))
        (void)attributes_set(PATH_OF_FD(fd), (struct file_change_in){.which = CHANGE_USER, .user = user()});
}

/* ---- attributes ---- */

static bool gives_away(const struct file_attributes *file, const struct file_change_in *change)
{
    return (change->which & CHANGE_USER && ids_shown(change->user, user()) != user()) ||
           (change->which & CHANGE_GROUP && !(file && change->group == file->group) &&
            !is_member(ids_shown(change->group, group())));
}

__attribute__((noinline)) err_t permissions_change(struct path_at path, bool is_touch, struct file_change_in *change)
{
    struct found f;
    if (!ids_are_changed() || !user())
        return E_OK;
    const err_t err = permissions_apply() ? search_path(path, &f) : E_NOT_SUPPORTED;
    const bool may_give = change->which & (CHANGE_USER | CHANGE_GROUP) && is_capable(CAP_CHOWN);
    if (err == E_ACCESS || (!err && !f.exists) || may_give)
        return refusal_in(err);
    if (gives_away(err ? NULL : &f.file, change))
        return E_NOT_PERMITTED;
    if (err || !change->which)
        return E_OK;
    if (lacks_ownership(&f.file) && is_touch)
        return permissions_allow(&f.file, W_OK) ? E_OK : E_ACCESS;
    if (lacks_ownership(&f.file))
        return E_NOT_PERMITTED;
    if (!is_capable(CAP_FSETID) && !is_member(ids_shown(f.file.group, group())))
        change->mode &= ~(uint32_t)S_ISGID;
    if (needs_owner(&f.file)) {
        change->which |= CHANGE_USER;
        change->user = user();
    }
    return E_OK;
}

/* ---- access ---- */

/* What the file's server would say. A layer is private, and its files may lie in the node's name space. */
static bool role_allows(const struct file_attributes *file, int wanted)
{
    const bool is_shared = file->device == FILE_DEVICE_DATA || (file->device == FILE_DEVICE_MEMORY && !shoal_root());
    return ids_owner() == OWNER_ADMIN || !is_shared || owners_permit(ids_owner(), file, (uint32_t)wanted) ||
           (file->user != ids_owner() && group_is_granted(file->group, file->mode, (uint32_t)wanted) &&
            ids_may_be_member(file->group));
}

/* The file's attributes usually suffice. Only a refusal depends on the path, as it does for open. */
static bool may_access(struct path_at path, const struct file_attributes *file, int wanted)
{
    const bool ids_allow =
        permissions_allow(file, wanted) || (permissions_apply() && *path.text && !permissions_check(path, wanted));
    return (ids_allow && role_allows(file, wanted)) || file_descriptor_named(path.text) >= 0 ||
           (!is_own(file) && shoal_path_descriptor(path.directory, path.text) >= 0);
}

static int check_access(int directory, const char *path, int wanted, int flags)
{
    struct file_attributes file;
    if (attributes_at(directory, path, flags, &file))
        return -1;
    if (!wanted)
        return 0;
    const struct path_at at = {directory, path, flags & AT_SYMLINK_NOFOLLOW ? FINAL_LINK : FINAL_TARGET};
    if ((wanted & X_OK && file.kind != FILE_DIRECTORY && !(file.mode & 0111)) ||
        (wanted & W_OK && file.device == FILE_DEVICE_PROC && !(file.mode & S_IWUSR)) || !may_access(at, &file, wanted))
        return libc_fail(EACCES);
    if (wanted & W_OK && file.device == FILE_DEVICE_DATA && volumes_forbid_changes(at))
        return libc_fail(EROFS);
    return wanted & W_OK && file.device == FILE_DEVICE_BUNDLE ? libc_fail(EROFS) : 0;
}

int faccessat(int directory, const char *path, int wanted, int flags)
{
    const bool before = uses_real_ids;
    if (wanted & ~(R_OK | W_OK | X_OK))
        return libc_fail(EINVAL);
    uses_real_ids = !(flags & AT_EACCESS);
    const int outcome = check_access(directory, path, wanted, flags & ~AT_EACCESS);
    uses_real_ids = before;
    return outcome;
}

int access(const char *path, int wanted)
{
    return faccessat(AT_FDCWD, path, wanted, 0);
}
