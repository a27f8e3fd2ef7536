/* Paths as text, for what knows no handles, such as bound files.
 * A concurrent rename can redirect such a path.
 *
 * - The resolved part is shorter than ABSOLUTE_BYTES, so its terminator fits. The root has length 0.
 * - The remainder lies within `pending`. A step shortens it or follows one of at most SYMLOOP_MAX links, so a walk
 * ends.
 * - Only a name that the walk has just appended is followed as a link. */
#include <base/assert.h>
#include <base/try.h>
#include <idl/file.h>
#include <limits.h>
#include <string.h>

#include "request_ids.h"
#include "volumes.h"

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

static void terminate(char *absolute, size_t length)
{
    ASSERT(length < ABSOLUTE_BYTES);
    absolute[0] = '/';
    absolute[length ? length : 1] = 0;
}

struct walk {
    char *absolute; /* the part that is resolved */
    size_t length;
    char *rest; /* the remainder; it ends at the end of `pending`, so that link targets fit before it */
    char pending[2 * PATH_MAX_BYTES];
    int links;
    bool is_bound;
};

static err_t push_front(struct walk *w, const char *text)
{
    size_t bytes = strlen(text);
    ASSERT(w->rest >= w->pending && w->rest < w->pending + sizeof w->pending);
    if (bytes > (size_t)(w->rest - w->pending))
        return E_TOO_LONG;
    w->rest = memcpy(w->rest - bytes, text, bytes);
    return E_OK;
}

static err_t follow_link(struct walk *w)
{
    char target[PATH_MAX_BYTES];
    const char *last_slash = strrchr(w->absolute, '/');
    ASSERT(last_slash && last_slash[1]);
    if (++w->links > SYMLOOP_MAX)
        return E_LOOP;
    TRY(mount_call(w->absolute, path_send_readlink, target));
    w->length = target[0] == '/' ? 0 : (size_t)(last_slash - w->absolute);
    return push_front(w, target);
}

static err_t walk_name(struct walk *w, bool follow)
{
    struct file_attributes attributes;
    ASSERT(*w->rest && w->links <= SYMLOOP_MAX);
    const char *name = w->rest + strspn(w->rest, "/");
    w->rest = (char *)name + strcspn(name, "/");
    char separator = *w->rest;
    size_t before = w->length;
    *w->rest = 0;
    if (!append(w->absolute, &w->length, name))
        return E_TOO_LONG;
    *w->rest = separator;
    terminate(w->absolute, w->length);
    const bool is_last = !w->rest[strspn(w->rest, "/")];
    w->is_bound |= mount_binds_target(w->absolute) != w->absolute || volumes_have_target(w->absolute);
    if (w->length <= before)
        return E_OK;
    err_t err = mount_call(w->absolute, path_send_attributes, &attributes);
    if (err)
        return err == E_NO_ENTRY && is_last ? E_OK : err;
    w->is_bound |= !attributes.inode && mount_binds_are_below(w->absolute);
    if (attributes.kind == FILE_SYMLINK && (follow || !is_last))
        return follow_link(w);
    return !is_last && attributes.kind != FILE_DIRECTORY ? E_NOT_DIRECTORY : E_OK;
}

static size_t length_of(const char *absolute)
{
    return absolute[1] ? strlen(absolute) : 0;
}

err_t path_name_walk(char absolute[ABSOLUTE_BYTES], const char *path, bool follow, bool *is_bound_out)
{
    struct walk w = {.absolute = absolute, .length = length_of(absolute)};
    w.rest = w.pending + sizeof w.pending - 1;
    err_t err = push_front(&w, path);
    while (!err && *w.rest)
        err = walk_name(&w, follow);
    *is_bound_out = w.is_bound;
    return err;
}

err_t path_name_append(char absolute[ABSOLUTE_BYTES], const char *path)
{
    size_t length = length_of(absolute);
    if (!append(absolute, &length, path))
        return E_TOO_LONG;
    terminate(absolute, length);
    return E_OK;
}

err_t path_name_send(const struct start *starts, uint32_t count, path_request *request, void *context)
{
    char names[2][ABSOLUTE_BYTES];
    struct start named[2];
    struct request_ids ids;
    ASSERT(count == 1 || count == 2);
    for (uint32_t i = 0; i < count; i++) {
        named[i] = starts[i];
        if (!starts[i].directory)
            continue;
        const err_t err = file_path(starts[i].directory, DEADLINE_NEVER, names[i]);
        if (err)
            return err;
        strlcat(names[i], names[i][1] ? "/" : "", ABSOLUTE_BYTES);
        if (strlcat(names[i], starts[i].path, ABSOLUTE_BYTES) >= ABSOLUTE_BYTES)
            return E_TOO_LONG;
        named[i].directory = HANDLE_NONE;
        named[i].path = names[i];
    }
    if (starts->ids) { /* the directories before the starts are no part of the process's paths */
        ids = *starts->ids;
        ids.flags &= ~(uint32_t)FILE_IDS_SEARCH;
        named->ids = &ids;
    }
    return mount_send(named, request, context);
}
