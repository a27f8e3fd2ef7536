/* The route of a path: it starts at an open directory or at a mount, and goes to that server as it is.
 *
 * - If the server cannot resolve all of it, directory.advance moves the start past one link or up to one mount, and the
 *   request is sent again. The start stays a handle, so a rename of the directories before it changes nothing.
 * - Only a directory next to a mount is asked for its name, which the mount table needs.
 * - /proc and /sys have fixed names, so a path there stays absolute. A link there may lead to an open file.
 * - Such a link may also lead into another process's layer, whose names mean nothing in this process.
 * - The mount table sees only the beginning of an absolute path. One with ".." therefore advances first.
 * - A server follows up to SERVERS_LINKS links in a request without saying so. Near SYMLOOP_MAX a path advances to its
 *   end first, so that all are counted.
 * - E_SYMLINK comes only from a request, and says that its server did nothing and leaves the path to the caller. What
 *   the route does next has results of its own, which do not leave this file. */
#define _GNU_SOURCE
#include <abi/directory.h>
#include <abi/mounts.h>
#include <abi/path_stop.h>
#include <base/assert.h>
#include <base/try.h>
#include <fcntl.h>
#include <idl/directory.h>
#include <idl/directory_codec.h>
#include <limits.h>
#include <os/syscall.h>
#include <shoal/mounts.h>
#include <string.h>

#include "net.h"
#include "request_ids.h"

enum { SERVERS_LINKS = 8, HOPS_MAX = LONG_PATH_BYTES };

#define ROUTE_AT_MOUNT     ((err_t)0xfe00) /* the mount table takes the next step */
#define ROUTE_MUST_ADVANCE ((err_t)0xfe01) /* nothing was done; the request is sent again after a hop */

struct route {
    struct start start;
    struct open_file *file; /* that has the start's directory; NULL: the handle is the route's own */
    enum final_link final;
    uint32_t links, hops;
    uint32_t needs; /* of request_ids.h */
    bool is_at_cwd, must_advance, is_at_end;
    bool may_send_ids, is_exempt;
    char text[LONG_PATH_BYTES];
    struct linked_file linked;
};

static void drop_directory(struct route *r)
{
    if (r->file)
        file_release(r->file);
    else if (r->start.directory)
        os_handle_close(r->start.directory);
    r->file = NULL;
    r->start.directory = HANDLE_NONE;
    r->is_at_cwd = false;
}

static bool begins_with_dots(const char *path)
{
    return path[0] == '.' && path[1] == '.' && (!path[2] || path[2] == '/');
}

/* Whether no name is empty or begins with a dot. */
static bool is_plain(const char *absolute)
{
    for (const char *slash = absolute; slash; slash = strchr(slash + 1, '/'))
        if (slash[1] == '/' || slash[1] == '.')
            return false;
    return true;
}

/* Leaves out empty names and ".". Returns the length of the route's text, which `absolute` may be. */
static size_t take_text(struct route *r, const char *absolute, size_t length)
{
    char *to = r->text;
    if (is_plain(absolute)) {
        memmove(to, absolute, length + 1);
        return length;
    }
    for (const char *from = absolute; *from; from++) {
        if (*from == '/' && from[1] == '.' && from[2] == '/' && from[2 + strspn(from + 2, "/")]) {
            from++;
        } else if (*from != '/' || from[1] != '/') {
            r->must_advance |= *from == '/' && begins_with_dots(from + 1);
            *to++ = *from;
        }
    }
    *to = 0;
    return (size_t)(to - r->text);
}

static err_t start_at_mount(struct route *r, const char *absolute, size_t length)
{
    r->must_advance = false;
    length = take_text(r, absolute, length);
    r->must_advance |= length >= PATH_MAX_BYTES;
    if (ids_are_dropped)
        r->is_exempt |= request_ids_exempt(r->text);
    r->start.is_bound = false;
    drop_directory(r);
    return (chroot_is_set ? chroot_find : mount_find)(r->text, &r->start);
}

/* The path becomes the three texts, of which `rest` may lie in the route's own. */
static err_t continue_with(struct route *r, const char *head, const char *separator, const char *rest)
{
    const size_t head_bytes = strlen(head), rest_at = head_bytes + strlen(separator), rest_bytes = strlen(rest);
    if (rest_at + rest_bytes >= sizeof r->text)
        return E_TOO_LONG;
    memmove(r->text + rest_at, rest, rest_bytes + 1);
    memcpy(mempcpy(r->text, head, head_bytes), separator, rest_at - head_bytes);
    if (r->text[0] == '/')
        return start_at_mount(r, r->text, rest_at + rest_bytes);
    r->start.path = r->text[0] ? r->text : ".";
    r->start.name = NULL;
    r->must_advance = rest_at + rest_bytes >= PATH_MAX_BYTES;
    return r->start.directory ? E_OK : E_BAD_MESSAGE;
}

/* The process's name for the start's directory. The path continues with `*rest_out`. */
static err_t name_start(const struct route *r, char absolute[PATH_MAX_BYTES], const char **rest_out)
{
    *rest_out = r->start.name ? r->start.name : r->start.path;
    if (r->start.name) {
        memcpy(absolute, "/", sizeof "/");
        return E_OK;
    }
    if (!r->is_at_cwd)
        return directory_path(r->start.directory, DEADLINE_NEVER, absolute);
    const err_t err = cwd_name(DEADLINE_NEVER, absolute);
    return err == E_NO_ENTRY && begins_with_dots(r->start.path) ? E_OK : err; /* a removed one can still be left */
}

/* Functions with a buffer are not inlined, so that a usual path needs no stack for it. */

/* The path continues in this node's name space, which has the mount points of /data and /net too. */
__attribute__((noinline)) static err_t leave_other_root(struct route *r)
{
    char outside[LONG_PATH_BYTES];
    handle_t top;
    err_t err = other_root_leave(r->start.directory, r->start.path, outside);
    if (!err && mount_is_proc(outside))
        return continue_with(r, "", "", outside);
    if (!err)
        err = shoal_open_top(HANDLE_NONE, &top);
    if (err)
        return err;
    drop_directory(r);
    r->start.directory = top;
    r->start.mount = mount_of(top);
    return continue_with(r, "", "", outside + strspn(outside, "/"));
}

/* A link in /proc has led to the root of this node's name space, and the mount table has another node's /tmp. */
static bool goes_to_local_tmp(const struct route *r, const char *name, const char *rest)
{
    return r->start.mount == LOCAL_NAMES && !r->start.name && strcmp(name, shoal_root() ? MOUNT_OUTSIDE : "/") == 0 &&
           strncmp(rest, "tmp", strlen("tmp")) == 0 && strcspn(rest, "/") == strlen("tmp");
}

static err_t enter_local_tmp(struct route *r, const char *rest)
{
    struct opening o = {.flags = OPEN_NAME_ONLY | OPEN_DIRECTORY};
    const err_t err = mount_send(&(struct start){.mount = LOCAL_NAMES, .path = "/tmp"}, path_send_open, &o);
    if (err)
        return err;
    drop_directory(r);
    r->start.directory = o.handle;
    return continue_with(r, "", "", rest + strspn(rest, "/"));
}

__attribute__((noinline)) static err_t cross_mount(struct route *r)
{
    char name[PATH_MAX_BYTES];
    const char *rest;
    if (r->start.mount == OTHER_ROOT)
        return leave_other_root(r);
    const err_t err = name_start(r, name, &rest);
    if (err)
        return err == E_UNREACHABLE ? E_NO_ENTRY : err;
    if (goes_to_local_tmp(r, name, rest))
        return enter_local_tmp(r, rest + strlen("tmp"));
    if (!begins_with_dots(rest))
        return continue_with(r, name, "/", rest);
    *strrchr(name, '/') = 0;
    return continue_with(r, name, "/", rest + 1);
}

/* For a directory that no server of this process knows. A working directory counts by its name. */
static bool enter_other_root(struct route *r)
{
    if (r->is_at_cwd || !r->start.directory || r->start.mount == OTHER_ROOT || !other_root_has(r->start.directory))
        return false;
    r->start.mount = OTHER_ROOT;
    return true;
}

static bool follows(const struct route *r)
{
    return r->final == FINAL_TARGET || (r->final == FINAL_LINK && r->start.path[strlen(r->start.path) - 1] == '/');
}

/* What a canonical path lacks of the meaning of this one. */
static const char *ending_of(const char *path)
{
    size_t end = strlen(path), dots = 0;
    while (end > 0 && path[end - 1] == '/')
        end--;
    while (dots < end && dots < 2 && path[end - 1 - dots] == '.')
        dots++;
    if (dots && (dots == end || path[end - 1 - dots] == '/'))
        return "/.";
    return path[end] ? "/" : "";
}

/* For a server without directory.advance, and for bound files, which exist only as names. */
__attribute__((noinline)) static err_t end_by_name(struct route *r, bool only_if_bound)
{
    char name[ABSOLUTE_BYTES];
    const char *rest;
    bool is_bound = false;
    err_t err = E_NOT_SUPPORTED;
    if (!chroot_is_set)
        err = name_start(r, name, &rest);
    if (!err)
        err = path_name_walk(name, rest, follows(r), &is_bound);
    if (only_if_bound && !is_bound)
        return E_OK;
    r->is_at_end = true;
    if (err)
        return err;
    return continue_with(r, name, ending_of(rest), "");
}

struct advance {
    handle_t top, reached;
    uint32_t stop, consumed;
    char head[DIRECTORY_ADVANCE_HEAD_MAX + 1];
};

static err_t request_advance(handle_t server, const struct start *s, void *context)
{
    struct advance *a = context;
    struct directory_advance_out out;
    const err_t err = SEND_REQUEST(directory_advance, server, s->ids, &out, .follow = s->follow,
                                   TEXT_FIELD(path, s->path), .directory = start_handle(server, s), .top = a->top);
    if (err)
        return err;
    a->reached = out.reached;
    a->stop = out.stop;
    a->consumed = out.consumed;
    stub_take_string(a->head, out.head, out.head_length);
    return E_OK;
}

/* Of a long path, the server gets the first directories and a "." in place of the next name. */
static err_t send_advance(const struct route *r, bool is_long, struct advance *a)
{
    struct start s = r->start;
    struct request_ids ids;
    s.follow = follows(r);
    if (r->may_send_ids)
        s.ids = request_ids_for_paths(r->needs & NEEDS_REAL_IDS, r->is_exempt, &s, 1, &ids);
    if (is_long) {
        const char *slash = memrchr(s.path, '/', PATH_MAX_BYTES - sizeof ".");
        if (!slash || slash == s.path)
            return E_TOO_LONG;
        memcpy(mempcpy(a->head, s.path, (size_t)(slash - s.path)), "/.", sizeof "/.");
        s.path = a->head;
    }
    err_t err = mount_top(&s, &a->top);
    if (!err)
        err = mount_send(&s, request_advance, a);
    if (a->top)
        os_handle_close(a->top);
    if (a->top && (err == E_SYMLINK || err == E_GONE)) /* the server has restarted */
        mount_forget_top();
    return err;
}

/* A site path of any other root is followed like a link to /net. */
static bool is_in_own_root(const struct start *s)
{
    if (shoal_root())
        return s->mount == ROOT && !chroot_is_set;
    return s->mount != OTHER_ROOT && !chroot_is_set;
}

/* May return ROUTE_AT_MOUNT, which is also the way on from a directory that its server does not know. */
__attribute__((noinline)) static err_t ask_server(struct route *r)
{
    struct advance a;
    const size_t length = strlen(r->start.path);
    a.top = a.reached = HANDLE_NONE;
    err_t err = send_advance(r, length >= PATH_MAX_BYTES, &a);
    if (err == E_SYMLINK && enter_other_root(r))
        return E_OK;
    if (err == E_SYMLINK && r->start.mount >= NET_FIRST && !r->start.directory)
        site_path_forget(r->start.path);
    if (err == E_SYMLINK || (err == E_GONE && r->start.directory && !r->hops))
        return ROUTE_AT_MOUNT;
    if (err)
        return err;
    if (a.reached) {
        drop_directory(r);
        r->start.directory = a.reached;
    }
    if (a.consumed > length)
        return E_BAD_MESSAGE;
    if (a.stop == PATH_STOP_LINK)
        r->links++;
    if (a.stop == PATH_STOP_SITE && is_in_own_root(&r->start))
        (void)site_path_enter(a.head);
    r->is_at_end = a.stop == PATH_STOP_END && length < PATH_MAX_BYTES;
    if (r->is_at_end && !a.reached && r->start.name)
        return E_OK;
    const char *rest = r->start.path + a.consumed;
    err = continue_with(r, a.head, "", a.head[0] ? rest : rest + strspn(rest, "/"));
    return !err && a.stop == PATH_STOP_MOUNT ? ROUTE_AT_MOUNT : err;
}

/* Another process's directory may have a server where its name means something else. */
static err_t continue_at_file(struct route *r, const char *rest)
{
    struct file_attributes a;
    r->start = (struct start){OPEN_FILE, r->linked.handle, ".", .follow = r->start.follow, .file = &r->linked};
    err_t err = shoal_linked_attributes(&r->linked, &a);
    if (err)
        return err;
    const bool is_unknown = a.kind == FILE_DIRECTORY && mount_check(r->linked.handle);
    if (is_unknown && enter_other_root(r))
        return continue_with(r, "", "", rest + strspn(rest, "/"));
    if (a.kind != FILE_DIRECTORY || (r->linked.descriptor < 0 && is_unknown)) {
        r->is_at_end = true;
        if (*rest)
            return a.kind == FILE_DIRECTORY ? E_ACCESS : E_NOT_DIRECTORY;
        return E_OK;
    }
    r->start.mount = mount_of(r->linked.handle);
    err = continue_with(r, "", "", rest + strspn(rest, "/"));
    return !err && r->start.mount == UNKNOWN_MOUNT ? ROUTE_AT_MOUNT : err;
}

/* As ask_server. */
__attribute__((noinline)) static err_t ask_proc(struct route *r)
{
    struct proc_stop stop;
    ASSERT(!r->start.directory);
    TRY(shoal_proc_mount->advance(r->start.path, follows(r), &stop));
    if (stop.kind == PATH_STOP_LINK)
        r->links++;
    r->is_at_end = stop.kind == PATH_STOP_END;
    r->linked = stop.file;
    if (stop.file.handle)
        return continue_at_file(r, stop.rest);
    return continue_with(r, stop.head, "", stop.rest);
}

/* Takes one hop. */
static err_t advance(struct route *r)
{
    r->is_at_end = false;
    err_t err = E_OK;
    if (r->start.mount != OTHER_ROOT && mount_binds_mention(r->start.path))
        err = end_by_name(r, true);
    if (err || r->is_at_end)
        return err;
    if (r->start.mount == PROC)
        err = ask_proc(r);
    else
        err = ask_server(r);
    if (++r->hops > HOPS_MAX || r->links > SYMLOOP_MAX)
        return E_LOOP;
    if (err == E_BAD_SYSCALL)
        return end_by_name(r, false);
    if (err != ROUTE_AT_MOUNT)
        return err;
    return cross_mount(r);
}

static err_t advance_to_end(struct route *r)
{
    err_t err = E_OK;
    while (!err && !r->is_at_end)
        err = advance(r);
    return err;
}

static bool is_ready(const struct route *r)
{
    return r->is_at_end || (!r->must_advance && r->links + SERVERS_LINKS <= SYMLOOP_MAX &&
                            (r->start.name || !mount_binds_mention(r->start.path)));
}

/* drop_directory ends a route, also after an error. */
static err_t begin(struct route *r, struct path_at path)
{
    __builtin_memset(r, 0, offsetof(struct route, text));
    r->final = path.final;
    r->start.follow = path.final == FINAL_TARGET;
    if (!path.text)
        return E_BAD_POINTER;
    if (!*path.text)
        return E_NO_ENTRY;
    const size_t length = strnlen(path.text, LONG_PATH_BYTES);
    if (length == LONG_PATH_BYTES)
        return E_TOO_LONG;
    if (*path.text == '/')
        return start_at_mount(r, path.text, length);
    r->start.path = path.text;
    r->must_advance = length >= PATH_MAX_BYTES;
    r->is_at_cwd = path.directory == AT_FDCWD;
    r->is_exempt = ids_are_dropped && r->is_at_cwd && request_ids_exempt(NULL);
    const char *in_proc = shoal_proc_mount && !r->is_at_cwd ? shoal_proc_mount->directory_path(path.directory) : NULL;
    if (in_proc)
        return continue_with(r, in_proc, "/", path.text);
    if (!r->is_at_cwd) {
        r->file = file_of(path.directory);
        if (!r->file)
            return E_BAD_HANDLE;
    }
    if (r->file && file_kind(r->file) != FILE_DIRECTORY)
        return E_NOT_DIRECTORY;
    r->start.directory = r->file ? r->file->handle : cwd_duplicate();
    r->start.mount = r->start.directory ? mount_of(r->start.directory) : UNKNOWN_MOUNT;
    if (r->start.mount == UNKNOWN_MOUNT && !enter_other_root(r))
        return cross_mount(r);
    return E_OK;
}

/* ---- requests ---- */

/* From a directory whose handle lacks RIGHT_DUP, a server follows no link and no "..". */
static err_t send(const struct route *routes, uint32_t count, path_request *request, void *context)
{
    struct start starts[2];
    struct request_ids ids;
    bool has_directory = false, is_at_end = true;
    err_t err = E_OK;
    for (uint32_t i = 0; i < count; i++) {
        handle_t confined;
        starts[i] = routes[i].start;
        has_directory |= starts[i].directory != HANDLE_NONE;
        is_at_end &= routes[i].is_at_end;
        if (!err && starts[i].directory && !routes[i].is_at_end && mount_is_confined(starts[i].mount)) {
            err = os_handle_dup(starts[i].directory, RIGHT_CALL | RIGHT_TRANSFER | RIGHT_INFO, &confined);
            if (!err)
                starts[i].directory = confined;
        }
    }
    if (routes->may_send_ids)
        starts->ids =
            request_ids_for_paths(routes->needs, routes->is_exempt || routes[count - 1].is_exempt, starts, count, &ids);
    if (!err)
        err = mount_send(starts, request, context);
    for (uint32_t i = 0; i < count; i++)
        if (starts[i].directory != routes[i].start.directory)
            os_handle_close(starts[i].directory);
    const bool is_unresolved =
        err == E_SYMLINK || (has_directory && (err == E_NODE_BOUND || err == E_GONE || err == E_BAD_SYSCALL));
    if (!is_unresolved)
        return err;
    if (!is_at_end)
        return ROUTE_MUST_ADVANCE;
    if (starts->mount == OTHER_ROOT && count > 1) /* two layers */
        return E_CROSS_DEVICE;
    if (has_directory && starts->mount != OTHER_ROOT)
        err = path_name_send(starts, count, request, context);
    return err == E_SYMLINK ? E_FINAL_LINK : err;
}

static err_t call(struct route *r, path_request *request, void *context)
{
    for (;;) {
        err_t err;
        if (is_ready(r))
            err = send(r, 1, request, context);
        else
            err = ROUTE_MUST_ADVANCE;
        const bool is_new_link = err == E_FINAL_LINK && follows(r); /* it has appeared since the last hop */
        if (err != ROUTE_MUST_ADVANCE && !is_new_link)
            return err;
        if (is_new_link && ++r->links > SYMLOOP_MAX)
            return E_LOOP;
        TRY(advance(r));
    }
}

err_t path_call_as_role(struct path_at path, path_request *request, void *context)
{
    struct route r;
    err_t err = begin(&r, path);
    if (!err)
        err = call(&r, request, context);
    drop_directory(&r);
    return err;
}

err_t path_call(struct path_at path, uint32_t needs, path_request *request, void *context)
{
    struct route r;
    err_t err = begin(&r, path);
    r.needs = needs;
    r.may_send_ids = request_ids_may_apply(needs);
    if (!err)
        err = call(&r, request, context);
    drop_directory(&r);
    return err;
}

static err_t call_pair(struct route r[2], path_request *request, void *context)
{
    const bool may_try = is_ready(&r[0]) && is_ready(&r[1]) && r[0].start.mount == r[1].start.mount;
    err_t err = ROUTE_MUST_ADVANCE;
    if (may_try)
        err = send(r, 2, request, context);
    if (err != ROUTE_MUST_ADVANCE && err != E_BAD_SYSCALL)
        return err;
    TRY(advance_to_end(&r[0]));
    TRY(advance_to_end(&r[1]));
    r[0].start.follow = false;
    if (request == path_send_rename && mount_is_top(&r[0].start)) /* after E_CROSS_DEVICE, `mv` would empty it */
        return E_BUSY;
    if (r[0].start.mount != r[1].start.mount)
        return E_CROSS_DEVICE;
    return send(r, 2, request, context);
}

err_t path_call_pair(struct path_at from, struct path_at to, path_request *request, void *context)
{
    struct route r[2];
    err_t err = begin(&r[0], from);
    if (!err) {
        err = begin(&r[1], to);
        r[0].may_send_ids = r[1].may_send_ids = request_ids_may_apply(0);
        if (!err)
            err = call_pair(r, request, context);
        drop_directory(&r[1]);
    }
    drop_directory(&r[0]);
    return err;
}

__attribute__((noinline)) static err_t name_end(const struct route *r, char absolute[PATH_MAX_BYTES])
{
    char whole[ABSOLUTE_BYTES];
    const char *rest;
    ASSERT(r->is_at_end);
    if (r->start.mount == OTHER_ROOT)
        return E_ACCESS;
    TRY(name_start(r, whole, &rest));
    TRY(path_name_append(whole, rest));
    return strlcpy(absolute, whole, PATH_MAX_BYTES) < PATH_MAX_BYTES ? E_OK : E_TOO_LONG;
}

err_t path_resolve(struct path_at path, char absolute[PATH_MAX_BYTES])
{
    struct route r;
    err_t err = begin(&r, path);
    if (!err)
        err = advance_to_end(&r);
    if (!err)
        err = name_end(&r, absolute);
    drop_directory(&r);
    return err;
}

int shoal_path_descriptor(int directory, const char *path)
{
    struct route r;
    const bool ends = !begin(&r, (struct path_at){directory, path, FINAL_TARGET}) && !advance_to_end(&r);
    drop_directory(&r);
    return ends && r.start.mount == OPEN_FILE ? r.linked.descriptor : -1;
}
