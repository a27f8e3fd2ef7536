/* Volumes: parts of /data or /net that the programs of a root see at other paths.
 *
 * - Each is a symbolic link in the root, where no path of a program leads. So it outlasts `env -i` and a move.
 * - A process reads them once, at its first use of a path. The list does not change afterwards.
 * - A link holds "SOURCE\nTARGET\nFLAGS". That of a writable /data holds only SOURCE, which release 0.4 reads too.
 * - A path in a volume starts at the open source. The server marks all that is opened from there (abi/binds.h). */
#include "volumes.h"

#include <abi/binds.h>
#include <abi/directory.h>
#include <abi/mounts.h>
#include <base/assert.h>
#include <base/format.h>
#include <base/try.h>
#include <idl/file.h>
#include <idl/names.h>
#include <os/syscall.h>
#include <shoal/fd.h>
#include <shoal/volumes.h>
#include <stdlib.h>
#include <string.h>

#include "files/files.h"
#include "net.h"

#define LINK       MOUNT_OUTSIDE "/volume"
#define LINK_BYTES sizeof LINK "255"
#define NUMBER_MAX (UINT32_MAX >> OPEN_BIND_SHIFT)

struct volume {
    struct volume *next; /* by falling number */
    uint32_t number, flags;
    handle_t top;       /* under libc_lock; of a file, its directory */
    uint64_t top_inode; /* atomic; 0: not known yet */
    char source[VOLUME_PATH_BYTES], target[VOLUME_PATH_BYTES];
};

static struct volume *volumes;
static bool are_known;

/* ---- the links ---- */

static const char *link_of(uint32_t number, char link[LINK_BYTES])
{
    ASSERT(number <= NUMBER_MAX);
    if (!number)
        return LINK;
    base_format(link, LINK_BYTES, LINK "%u", number);
    return link;
}

static bool is_valid(const char *source, const char *target, uint32_t flags)
{
    return (source[0] == '/' || (!source[0] && !(flags & VOLUME_FILE))) && target[0] == '/' &&
           !(flags & ~(uint32_t)(VOLUME_READ_ONLY | VOLUME_FILE | VOLUME_NESTED));
}

static char *last_slash(const char *absolute)
{
    ASSERT(absolute[0] == '/');
    return strrchr(absolute, '/');
}

static err_t read_volume(handle_t root, uint32_t number, struct volume *v)
{
    char link[LINK_BYTES], text[NAMES_READLINK_TARGET_MAX + 1], *rest = text;
    err_t err;
    for (;;) {
        err = names_readlink(root, DEADLINE_NEVER, link_of(number, link), text);
        if (err != E_INTERRUPTED)
            break;
    }
    if (err)
        return err == E_NO_ENTRY ? err : E_IO;
    *v = (struct volume){.number = number};
    strlcpy(v->source, strsep(&rest, "\n"), sizeof v->source);
    strlcpy(v->target, rest ? strsep(&rest, "\n") : MOUNT_DATA, sizeof v->target);
    v->flags = rest ? (uint32_t)(*rest - '0') : 0;
    return is_valid(v->source, v->target, v->flags) ? E_OK : E_IO;
}

static void free_list(struct volume *v)
{
    for (struct volume *next; v; v = next) {
        next = v->next;
        free(v);
    }
}

__attribute__((noinline)) static err_t read_volumes(void)
{
    struct volume *list = NULL, *none = NULL, found;
    err_t err = E_OK;
    for (uint32_t number = 0; number <= NUMBER_MAX && !err; number++) {
        err = read_volume(shoal_root(), number, &found);
        if (err)
            break;
        struct volume *v = malloc(sizeof *v);
        found.next = list;
        if (v)
            list = memcpy(v, &found, sizeof *v);
        else
            err = E_NO_MEMORY;
    }
    if (err == E_NO_ENTRY)
        err = E_OK;
    if (err || !__atomic_compare_exchange_n(&volumes, &none, list, false, __ATOMIC_ACQ_REL, __ATOMIC_ACQUIRE))
        free_list(list);
    if (!err)
        __atomic_store_n(&are_known, true, __ATOMIC_RELEASE);
    return err;
}

static err_t learn(void)
{
    if (__atomic_load_n(&are_known, __ATOMIC_ACQUIRE) || !shoal_root())
        return E_OK;
    return read_volumes();
}

void volumes_forget(void)
{
    mount_forget_top();
    free_list(volumes);
    volumes = NULL;
    are_known = false;
    cwd_forget();
}

err_t shoal_root_add_volume(uint32_t number, const char *source, const char *target, uint32_t flags)
{
    char link[LINK_BYTES], text[NAMES_READLINK_TARGET_MAX + 1];
    if (!shoal_root() || number > NUMBER_MAX || strchr(source, '\n') || strchr(target, '\n') ||
        !is_valid(source, target, flags))
        return E_INVALID;
    if (strlen(source) >= VOLUME_PATH_BYTES || strlen(target) >= VOLUME_PATH_BYTES)
        return E_TOO_LONG;
    base_format(text, sizeof text, "%s\n%s\n%u", source, target, flags);
    volumes_forget();
    return names_symlink(shoal_root(), DEADLINE_NEVER, number || flags || !source[0] ? text : source,
                         link_of(number, link));
}

err_t shoal_root_set_volume(const char *folder)
{
    if (!IS_UNDER(folder, MOUNT_DATA))
        return E_INVALID;
    return shoal_root_add_volume(0, folder, MOUNT_DATA, 0);
}

err_t shoal_root_volume(uint32_t number, char source_out[VOLUME_PATH_BYTES])
{
    struct volume v;
    err_t err = E_NO_ENTRY;
    if (number <= NUMBER_MAX)
        err = read_volume(shoal_root(), number, &v);
    if (!err)
        strcpy(source_out, v.source);
    return err;
}

bool shoal_volume_at(uint32_t number, struct shown_volume *out)
{
    const struct volume *v = learn() ? NULL : volumes;
    while (v && v->number != number)
        v = v->next;
    if (v)
        *out = (struct shown_volume){v->source, v->target, v->flags};
    return v;
}

/* ---- their open sources ---- */

void mount_forget_top(void)
{
    libc_lock();
    for (struct volume *v = volumes; v; v = v->next) {
        if (v->top)
            os_handle_close(v->top);
        v->top = HANDLE_NONE;
        __atomic_store_n(&v->top_inode, 0, __ATOMIC_RELAXED);
    }
    libc_unlock();
}

/* Another thread may drop the handle, so the caller gets a copy. */
static err_t copy_top(struct volume *v, handle_t fresh, handle_t *top_out)
{
    libc_lock();
    if (!v->top)
        v->top = fresh;
    else if (fresh)
        os_handle_close(fresh);
    err_t err = E_GONE;
    if (v->top)
        err = os_handle_dup(v->top, RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO, top_out);
    libc_unlock();
    if (err == E_GONE && v->top) /* the server has restarted */
        mount_forget_top();
    return err;
}

static enum mount mount_of_source(const struct volume *v)
{
    if (IS_UNDER(v->source, NET_DIRECTORY))
        return net_find(v->source);
    return v->source[0] ? DATA : ROOT;
}

/* Neither the image's own /data nor all of the cluster's needs a handle. */
static err_t open_top(struct volume *v, handle_t *top_out)
{
    char path[VOLUME_PATH_BYTES];
    struct opening o = {.flags = OPEN_NAME_ONLY | OPEN_DIRECTORY | v->number << OPEN_BIND_SHIFT};
    const bool is_whole = !v->number && !v->flags && strcmp(v->source, MOUNT_DATA) == 0;
    if (!v->source[0] || is_whole || copy_top(v, HANDLE_NONE, top_out) == E_OK)
        return E_OK;
    strcpy(path, v->source);
    if (v->flags & VOLUME_FILE)
        *last_slash(path) = 0;
    o.flags |= v->flags & VOLUME_READ_ONLY ? OPEN_BIND_READ_ONLY : 0;
    const struct start source = {.mount = mount_of_source(v), .path = path};
    if (!mount_is_shared(source.mount))
        return E_NO_ENTRY;
    TRY(mount_send(&source, path_send_open, &o));
    return copy_top(v, o.handle, top_out);
}

/* A directory without a mark counts as reached through /data. */
static err_t volume_of(handle_t directory, struct volume **volume_out)
{
    uint32_t flags = 0;
    err_t err = E_OK;
    ASSERT(volumes);
    while (directory && volumes->next) {
        err = file_flags(directory, DEADLINE_NEVER, 0, 0, &flags);
        if (err != E_INTERRUPTED)
            break;
    }
    if (err == E_GONE) /* the server has restarted */
        mount_forget_top();
    for (*volume_out = volumes; (*volume_out)->next && (*volume_out)->number != flags >> OPEN_BIND_SHIFT;)
        *volume_out = (*volume_out)->next;
    return err;
}

err_t volumes_top(const struct start *s, handle_t *top_out)
{
    struct volume *v;
    *top_out = HANDLE_NONE;
    err_t err = learn();
    if (err || !volumes)
        return err;
    TRY(volume_of(s->directory, &v));
    const bool is_in_source = s->mount == mount_of_source(v) && (s->directory || s->mount == DATA);
    if (is_in_source)
        return open_top(v, top_out);
    return E_OK;
}

/* Without a volume, or without a handle to it, the top is that of the cluster's /data. */
static uint64_t ask_top_inode(struct volume *v)
{
    struct file_attributes a;
    handle_t top = HANDLE_NONE;
    if (v && open_top(v, &top))
        return 0;
    const struct start whole = {.mount = DATA, .path = MOUNT_DATA};
    err_t err;
    if (top)
        err = handle_attributes(top, DEADLINE_NEVER, &a);
    else
        err = mount_send(&whole, path_send_attributes, &a);
    if (top)
        os_handle_close(top);
    return err ? 0 : a.inode;
}

uint64_t volumes_top_inode(handle_t directory)
{
    static uint64_t without_volumes;
    struct volume *v = NULL;
    if (learn() || (volumes && volume_of(directory, &v)))
        return 0;
    uint64_t *known = v ? &v->top_inode : &without_volumes;
    if (!__atomic_load_n(known, __ATOMIC_RELAXED))
        __atomic_store_n(known, ask_top_inode(v), __ATOMIC_RELAXED);
    return __atomic_load_n(known, __ATOMIC_RELAXED);
}

/* ---- paths ---- */

/* What follows the directory. NULL: the path lies outside it. */
static const char *below(const char *path, const char *directory)
{
    const size_t length = strlen(directory);
    return length && strncmp(path, directory, length) == 0 && (!path[length] || path[length] == '/') ? path + length
                                                                                                     : NULL;
}

/* An inner volume has a higher number than the one around it. */
err_t volumes_route(struct start *s)
{
    const char *rest = NULL;
    err_t err = learn();
    struct volume *v = volumes;
    while (v) {
        rest = below(s->path, v->target);
        if (rest)
            break;
        v = v->next;
    }
    if (err || !v)
        return err;
    if (v->flags & VOLUME_FILE && rest[0])
        return E_NOT_DIRECTORY;
    s->mount = mount_of_source(v);
    err = open_top(v, &s->directory);
    if (err || !s->directory)
        return err;
    if (v->flags & VOLUME_FILE) {
        rest = last_slash(v->source);
        s->is_bound = true;
    }
    s->path = rest[0] && rest[1] ? rest + 1 : ".";
    return E_OK;
}

static err_t replace_head(char *path, size_t capacity, const char *old, const char *new)
{
    const char *rest = path + strlen(old);
    const size_t head = strlen(new), tail = strlen(rest) + 1;
    if (head + tail > capacity)
        return E_TOO_LONG;
    memmove(path + head, rest, tail);
    memcpy(path, new, head);
    return E_OK;
}

err_t volumes_name(handle_t directory, char path[PATH_MAX_BYTES])
{
    err_t err = learn();
    struct volume *v = volumes;
    if (err || !v)
        return err;
    if (directory)
        TRY(volume_of(directory, &v));
    while (v && !below(path, v->source))
        v = v->next;
    if (!v)
        return E_UNREACHABLE;
    return replace_head(path, PATH_MAX_BYTES, v->source, v->target);
}

err_t volumes_translate(handle_t root, enum volume_side from, char *path, size_t capacity)
{
    struct volume v, inner = {0};
    uint32_t count = 0;
    err_t err = E_OK;
    for (; count <= NUMBER_MAX; count++) {
        err = read_volume(root, count, &v);
        if (err)
            break;
        if (v.source[0] && below(path, from == VOLUME_SOURCE ? v.source : v.target))
            inner = v;
    }
    if (err && err != E_NO_ENTRY)
        return err;
    if (!inner.source[0])
        return count ? E_UNREACHABLE : E_OK;
    if (from == VOLUME_SOURCE)
        return replace_head(path, capacity, inner.source, inner.target);
    return replace_head(path, capacity, inner.target, inner.source);
}

bool volumes_exist(void)
{
    return learn() || volumes;
}

bool volumes_have_target(const char *absolute)
{
    for (const struct volume *v = learn() ? NULL : volumes; v; v = v->next) {
        const char *rest = below(absolute, v->target);
        if (rest && !rest[strspn(rest, "/")])
            return true;
    }
    return false;
}

bool volumes_forbid_changes(struct path_at in_data)
{
    struct opening o = {.flags = OPEN_NAME_ONLY};
    const struct volume *v = learn() ? NULL : volumes;
    uint32_t flags = 0;
    while (v && !(v->flags & VOLUME_READ_ONLY))
        v = v->next;
    if (!v || (*in_data.text && path_call_as_role(in_data, path_send_open, &o)))
        return false;
    (void)file_flags(*in_data.text ? o.handle : shoal_fd_handle(in_data.directory), DEADLINE_NEVER, 0, 0, &flags);
    os_handle_close(o.handle);
    return flags & OPEN_BIND_READ_ONLY;
}

bool volumes_mention(const char *path)
{
    for (const struct volume *v = learn() ? NULL : volumes; v; v = v->next)
        if (v->flags & VOLUME_NESTED && strstr(path, last_slash(v->target) + 1))
            return true;
    return false;
}
