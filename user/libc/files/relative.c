/* Paths that go to the server of an open directory as they are, with directory.msg. Such a call acts on that directory,
 * whatever its name is meanwhile and however deep it lies. If the server hands the path back, the caller resolves it by
 * name. */
#include <abi/directory.h>
#include <fcntl.h>
#include <idl/directory.h>
#include <idl/names.h>
#include <os/syscall.h>
#include <string.h>

#include "files.h"

#define LONG_PATH_BYTES 4096

static err_t open_absolute(handle_t server, const char *absolute, void *directory)
{
    return names_open(server, DEADLINE_NEVER, OPEN_NAME_ONLY | OPEN_DIRECTORY, 0, absolute, directory, NULL, NULL);
}

static err_t open_relative(const struct start *s, bool follow, void *directory)
{
    return directory_open_at(s->server, DEADLINE_NEVER, OPEN_NAME_ONLY | OPEN_DIRECTORY, 0, follow, s->path,
                             s->directory, directory, NULL, NULL);
}

/* Moves the first directories of a long path to `head`. False: its first name is too long. */
static bool take_head(struct start *s, char head[PATH_MAX_BYTES])
{
    size_t bytes = PATH_MAX_BYTES - 1;
    while (bytes && s->path[bytes] != '/')
        bytes--;
    memcpy(head, s->path, bytes);
    head[bytes] = 0;
    s->path += bytes + strspn(s->path + bytes, "/");
    if (!*s->path)
        s->path = ".";
    return bytes;
}

/* Opens the directories of a path until the rest is short. Not inlined, so that others need no stack for its buffer. */
__attribute__((noinline)) static err_t start_long(int directory, struct start *s)
{
    char head[PATH_MAX_BYTES];
    if (strnlen(s->path, LONG_PATH_BYTES) == LONG_PATH_BYTES || !take_head(s, head))
        return E_TOO_LONG;
    err_t err = path_call(directory, head, true, open_relative, open_absolute, &s->directory);
    if (!err && !(s->server = mount_server_of(s->directory)))
        err = E_TOO_LONG;
    while (!err && strlen(s->path) >= PATH_MAX_BYTES) {
        const struct start outer = {s->server, s->directory, head, NULL};
        s->directory = HANDLE_NONE;
        err = take_head(s, head) ? open_relative(&outer, true, &s->directory) : E_TOO_LONG;
        os_handle_close(outer.directory);
    }
    return err;
}

static err_t start_short(int directory, struct start *s)
{
    if (*s->path == '/' || !*s->path)
        return E_SYMLINK;
    if (directory == AT_FDCWD)
        s->directory = cwd_duplicate();
    else if ((s->file = file_of(directory)) && file_kind(s->file) == FILE_DIRECTORY)
        s->directory = s->file->handle;
    return s->directory && (s->server = mount_server_of(s->directory)) ? E_OK : E_SYMLINK;
}

static err_t start_begin(int directory, const char *path, struct start *s)
{
    *s = (struct start){.path = path};
    if (!path)
        return E_BAD_POINTER;
    return strnlen(path, PATH_MAX_BYTES) < PATH_MAX_BYTES ? start_short(directory, s) : start_long(directory, s);
}

/* A named pipe in an image and a server that has ended or is old are for the mount table, too. */
static err_t start_end(const struct start *s, err_t err)
{
    if (s->file)
        file_release(s->file);
    else if (s->directory)
        os_handle_close(s->directory);
    return err == E_NODE_BOUND || err == E_GONE || err == E_BAD_SYSCALL ? E_SYMLINK : err;
}

err_t relative_call(int directory, const char *path, bool follow, relative_request *request, void *context)
{
    struct start s;
    if (path && *path == '/' && strnlen(path, PATH_MAX_BYTES) < PATH_MAX_BYTES) /* the common case */
        return E_SYMLINK;
    const err_t err = start_begin(directory, path, &s);
    return start_end(&s, err ? err : request(&s, follow, context));
}

err_t relative_call_pair(int from_directory, const char *from, int to_directory, const char *to, uint32_t flags,
                         relative_pair_request *request)
{
    struct start source, target;
    err_t err = start_begin(from_directory, from, &source);
    if (err)
        return start_end(&source, err);
    if (!(err = start_begin(to_directory, to, &target)))
        err = source.server == target.server ? request(&source, &target, flags) : E_SYMLINK;
    return start_end(&source, start_end(&target, err));
}
