/* Paths: made absolute, and cleared of symbolic links.
 *
 * - The resolved part is shorter than ABSOLUTE_BYTES, so its terminator fits. The root has length 0.
 * - The remainder lies within `pending`. A step shortens it or follows one of at most SYMLOOP_MAX links, so a walk
 * ends.
 * - Only a name that the walk has just appended is followed as a link. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <idl/directory.h>
#include <idl/names.h>
#include <limits.h>
#include <os/log.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "files.h"

void path_start(void)
{
    mounts_start();
    cwd_start();
}

handle_t libc_names(void)
{
    return os_startup_handle(STARTUP_NAMES);
}

err_t libc_service(const char *name, handle_t *handle_out)
{
    char path[64] = "/svc/";
    uint32_t kind;
    uint64_t bytes;
    strncat(path, name, sizeof path - 6);
    return names_open(libc_names(), DEADLINE_NEVER, OPEN_READ | OPEN_WRITE, 0, path, handle_out, &kind, &bytes);
}

/* Appends the names of `path` to what is in absolute; . and .. are worked on the text. */
static bool append(char absolute[ABSOLUTE_BYTES], size_t *length, const char *path)
{
    while (*path) {
        size_t name = strcspn(path, "/");
        if (name == 2 && path[0] == '.' && path[1] == '.') {
            while (*length && absolute[--*length] != '/')
                ;
        } else if (name && !(name == 1 && path[0] == '.')) {
            if (*length + 1 + name >= ABSOLUTE_BYTES)
                return false;
            absolute[(*length)++] = '/';
            memcpy(absolute + *length, path, name);
            *length += name;
        }
        path += name;
        path += strspn(path, "/");
    }
    return true;
}

/* Puts the directory that `path` is relative to into `absolute`, where the root has length 0. */
static err_t start_at(int directory, const char *path, char absolute[ABSOLUTE_BYTES], size_t *length)
{
    err_t err = E_OK;
    if (!path || !*path)
        return path ? E_NO_ENTRY : E_BAD_POINTER;
    if (strnlen(path, PATH_MAX_BYTES) == PATH_MAX_BYTES)
        return E_TOO_LONG;
    strcpy(absolute, "/");
    if (*path != '/' && directory == AT_FDCWD) {
        err = cwd_name(DEADLINE_NEVER, absolute);
        if (err == E_NO_ENTRY && strcspn(path, "/") == 2 && strncmp(path, "..", 2) == 0)
            err = E_OK; /* a removed directory can still be left */
    } else if (*path != '/') {
        struct open_file *file = file_of(directory);
        if (!file)
            return E_BAD_HANDLE;
        err = file_kind(file) == FILE_DIRECTORY ? directory_path(file->handle, DEADLINE_NEVER, absolute)
                                                : E_NOT_DIRECTORY;
        file_release(file);
    }
    *length = absolute[1] ? strlen(absolute) : 0;
    return err;
}

static void terminate(char *absolute, size_t length)
{
    OS_ASSERT(length < ABSOLUTE_BYTES);
    strcpy(absolute + length, length ? "" : "/");
}

struct walk {
    char *absolute; /* the part that is resolved */
    size_t length;
    char *rest; /* the remainder; it ends at the end of `pending`, so that link targets fit before it */
    char pending[2 * PATH_MAX_BYTES];
    int links;
};

static err_t push_front(struct walk *w, const char *text)
{
    size_t bytes = strlen(text);
    OS_ASSERT(w->rest >= w->pending && w->rest < w->pending + sizeof w->pending);
    if (bytes > (size_t)(w->rest - w->pending))
        return E_TOO_LONG;
    w->rest = memcpy(w->rest - bytes, text, bytes);
    return E_OK;
}

static err_t follow_link(struct walk *w)
{
    char target[PATH_MAX_BYTES];
    const char *last_slash = strrchr(w->absolute, '/');
    OS_ASSERT(last_slash && last_slash[1]);
    err_t err = ++w->links > SYMLOOP_MAX ? E_SYMLINK : mount_readlink(w->absolute, target);
    if (err)
        return err;
    w->length = target[0] == '/' ? 0 : (size_t)(last_slash - w->absolute);
    return push_front(w, target);
}

static err_t walk_name(struct walk *w, bool follow)
{
    struct file_attributes attributes;
    OS_ASSERT(*w->rest && w->links <= SYMLOOP_MAX);
    const char *name = w->rest + strspn(w->rest, "/");
    w->rest = (char *)name + strcspn(name, "/");
    char separator = *w->rest;
    size_t before = w->length;
    *w->rest = 0;
    if (!append(w->absolute, &w->length, name))
        return E_TOO_LONG;
    *w->rest = separator;
    terminate(w->absolute, w->length);
    if (w->length <= before || (!separator && !follow))
        return E_OK;
    err_t err = mount_attributes(w->absolute, &attributes);
    if (err)
        return err == E_NO_ENTRY && !w->rest[strspn(w->rest, "/")] ? E_OK : err;
    if (attributes.kind == FILE_SYMLINK)
        return follow_link(w);
    return separator && attributes.kind != FILE_DIRECTORY ? E_NOT_DIRECTORY : E_OK;
}

err_t path_resolve_long(int directory, const char *path, bool follow, char absolute[ABSOLUTE_BYTES])
{
    struct walk w = {.absolute = absolute};
    w.rest = w.pending + sizeof w.pending - 1;
    err_t err = start_at(directory, path, absolute, &w.length);
    if (!err)
        err = push_front(&w, path);
    while (!err && *w.rest)
        err = walk_name(&w, follow);
    return err;
}

err_t path_resolve_at(int directory, const char *path, bool follow, char absolute[PATH_MAX_BYTES])
{
    char whole[ABSOLUTE_BYTES];
    const err_t err = path_resolve_long(directory, path, follow, whole);
    return err ? err : strlcpy(absolute, whole, PATH_MAX_BYTES) < PATH_MAX_BYTES ? E_OK : E_TOO_LONG;
}

int path_resolve(const char *path, char absolute[PATH_MAX_BYTES])
{
    return libc_result(path_resolve_at(AT_FDCWD, path, true, absolute));
}

/* The canonical path by text alone. E_SYMLINK if its meaning depends on what kind of file a name in it is. */
static err_t resolve_text(int directory, const char *path, char absolute[ABSOLUTE_BYTES])
{
    size_t length;
    err_t err = start_at(directory, path, absolute, &length);
    if (err)
        return err;
    if (strstr(path, "../") || strchr("/.", path[strlen(path) - 1]))
        return E_SYMLINK;
    if (!append(absolute, &length, path))
        return E_TOO_LONG;
    terminate(absolute, length);
    return E_OK;
}

err_t path_call(int directory, const char *path, bool follow, relative_request *relative, path_request *request,
                void *context)
{
    char absolute[ABSOLUTE_BYTES];
    err_t err = relative_call(directory, path, follow, relative, context);
    if (err != E_SYMLINK)
        return err;
    err = resolve_text(directory, path, absolute);
    if (!err)
        err = mount_call(absolute, request, context);
    if (err != E_SYMLINK)
        return err;
    err = path_resolve_long(directory, path, follow, absolute);
    return err ? err : mount_call(absolute, request, context);
}

static err_t relative_attributes(const struct start *s, bool follow, void *attributes_out)
{
    uint8_t bytes[DIRECTORY_ATTRIBUTES_AT_ATTRIBUTES_MAX] = {0};
    const err_t err =
        directory_attributes_at(s->server, DEADLINE_NEVER, follow, s->path, s->directory, bytes, sizeof bytes, NULL);
    memcpy(attributes_out, bytes, sizeof(struct file_attributes));
    return err;
}

err_t path_attributes(int directory, const char *path, bool follow, struct file_attributes *attributes_out)
{
    char absolute[ABSOLUTE_BYTES];
    err_t err = relative_call(directory, path, follow, relative_attributes, attributes_out);
    if (err != E_SYMLINK)
        return err;
    err = resolve_text(directory, path, absolute);
    if (!err)
        err = mount_attributes(absolute, attributes_out);
    if (err ? err != E_SYMLINK : !follow || attributes_out->kind != FILE_SYMLINK)
        return err;
    err = path_resolve_long(directory, path, follow, absolute);
    return err ? err : mount_attributes(absolute, attributes_out);
}

char *realpath(const char *restrict path, char *restrict resolved)
{
    char absolute[PATH_MAX_BYTES];
    struct file_attributes attributes;
    if (libc_result(path ? E_OK : E_INVALID) || path_resolve(path, absolute) ||
        libc_result(mount_attributes(absolute, &attributes)))
        return NULL;
    return resolved ? strcpy(resolved, absolute) : strdup(absolute);
}

int shoal_path_at(int directory, const char *path, char *absolute)
{
    return libc_result(*path ? path_resolve_at(directory, path, true, absolute) : E_NO_ENTRY);
}
