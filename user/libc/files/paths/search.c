/* Checks that the process may search each directory of a path; see permissions.h.
 *
 * Each directory costs a call, so the process remembers for at most a second that it may search one. It never remembers
 * a refusal, and its own changes take effect at once. */
#include <abi/mounts.h>
#include <fcntl.h>
#include <limits.h>
#include <os/syscall.h>
#include <string.h>
#include <unistd.h>

#include "permissions.h"

enum { REMEMBERED = 127, REMEMBERED_NS = 1000000000 };

static uint64_t searchable[REMEMBERED], changes; /* atomic */

void search_forget(void)
{
    __atomic_add_fetch(&changes, 1, __ATOMIC_RELAXED);
}

static uint64_t mix(uint64_t hash, uint64_t value)
{
    hash = (hash ^ value) * 0x9e3779b97f4a7c15;
    return hash ^ hash >> 32;
}

static uint64_t present_state(void)
{
    const uint64_t rights = mix(mix(1, permissions_identity()), __atomic_load_n(&changes, __ATOMIC_RELAXED));
    return mix(rights, os_clock(CLOCK_ID_REALTIME_NS) / REMEMBERED_NS);
}

/* These have rules of their own, which depend on the role. */
static bool is_shoals(const char *path)
{
    static const char system_v[] = MOUNT_SHARED_MEMORY "/.sysv-";
    if (IS_UNDER(path, MOUNT_SHARED_MEMORY))
        return strncmp(path, system_v, sizeof system_v - 1) == 0;
    return IS_UNDER(path, MOUNT_DEVICES) || IS_UNDER(path, MOUNT_SERVICES) || IS_UNDER(path, MOUNT_JOBS) ||
           IS_UNDER(path, MOUNT_DATA "/.jobs") || IS_UNDER(path, MOUNT_DATA "/.images") || mount_is_proc(path);
}

__attribute__((noinline)) static bool is_exempt(const struct found *f)
{
    char name[PATH_MAX_BYTES];
    return f->text[0] == '/' ? is_shoals(f->text) : f->directory == AT_FDCWD && is_shoals(cwd_last_name(name));
}

/* For the first `bytes` of the path. */
static err_t send(struct found *f, size_t bytes, path_request *request, void *context)
{
    const char next = f->text[bytes];
    f->text[bytes] = 0;
    const err_t err =
        path_call_unchecked((struct path_at){f->directory, bytes ? f->text : ".", FINAL_LINK}, request, context);
    f->text[bytes] = next;
    return err;
}

/* E_SYMLINK: the first `bytes` of the path name a link. */
static err_t enter(struct found *f, size_t bytes, uint64_t key)
{
    for (size_t i = 0; i < bytes; i++)
        key = mix(key, (uint8_t)f->text[i]);
    uint64_t *slot = f->text[0] == '/' || f->directory == AT_FDCWD ? &searchable[key % REMEMBERED] : NULL;
    if (slot && __atomic_load_n(slot, __ATOMIC_RELAXED) == key)
        return E_OK;
    if (send(f, bytes, path_send_attributes, &f->file) || f->file.device == FILE_DEVICE_PROC)
        return E_NOT_SUPPORTED;
    if (f->file.kind != FILE_DIRECTORY)
        return f->file.kind == FILE_SYMLINK ? E_SYMLINK : E_NOT_DIRECTORY;
    if (!permissions_allow(&f->file, X_OK))
        return E_ACCESS;
    if (slot)
        __atomic_store_n(slot, key, __ATOMIC_RELAXED);
    return E_OK;
}

static err_t describe_last(struct found *f, size_t end, enum final_link final)
{
    const err_t err = send(f, end, path_send_attributes, &f->file);
    const bool has_slash = f->text[end];
    f->exists = !err;
    if (err)
        return err == E_NO_ENTRY ? E_OK : E_NOT_SUPPORTED;
    if (f->file.kind == FILE_SYMLINK && (final == FINAL_TARGET || (final == FINAL_LINK && has_slash)))
        return E_SYMLINK;
    return has_slash && f->file.kind != FILE_DIRECTORY ? E_NOT_DIRECTORY : E_OK;
}

__attribute__((noinline)) static err_t replace_link(struct found *f, size_t end)
{
    char target[PATH_MAX_BYTES];
    if (send(f, end, path_send_readlink, target))
        return E_NOT_SUPPORTED;
    const size_t bytes = strlen(target), rest = strlen(f->text + end);
    if (target[0] == '/')
        f->name_at = 0;
    if (f->name_at + bytes + rest >= LONG_PATH_BYTES)
        return E_TOO_LONG;
    memmove(f->text + f->name_at + bytes, f->text + end, rest + 1);
    memcpy(f->text + f->name_at, target, bytes);
    return is_exempt(f) ? E_NOT_SUPPORTED : E_OK;
}

static err_t walk(struct path_at path, bool to_end, struct found *f)
{
    f->directory = path.directory;
    f->name_at = 0;
    if (!path.text || !*path.text || strlcpy(f->text, path.text, LONG_PATH_BYTES) >= LONG_PATH_BYTES || is_exempt(f))
        return E_NOT_SUPPORTED;
    const uint64_t state = present_state();
    err_t err = f->text[0] == '/' ? E_OK : enter(f, 0, state);
    for (int links = 0; !err;) {
        f->name_at += strspn(f->text + f->name_at, "/");
        const size_t end = f->name_at + strcspn(f->text + f->name_at, "/");
        const bool is_last = !f->text[end + strspn(f->text + end, "/")];
        if (is_last && !to_end)
            break;
        err = is_last ? describe_last(f, end, path.final) : enter(f, end, state);
        if (err == E_SYMLINK && ++links <= SYMLOOP_MAX)
            err = replace_link(f, end);
        else if (is_last)
            break;
        else
            f->name_at = end;
    }
    return err;
}

err_t search_path(struct path_at path, struct found *found_out)
{
    if (permissions_apply() && path.text != path_of_fd)
        return walk(path, true, found_out);
    found_out->exists = true;
    return attributes_get(path, &found_out->file) ? E_NOT_SUPPORTED : E_OK;
}

__attribute__((noinline)) err_t search_directories(struct path_at path)
{
    struct found found;
    return permissions_apply() ? walk(path, false, &found) : E_OK;
}

err_t search_parent(struct found *found, struct file_attributes *parent_out)
{
    return send(found, found->name_at, path_send_attributes, parent_out);
}
