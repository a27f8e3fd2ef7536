/* Makes and removes a task's directory with one message each, by running the handlers of several. */
#include "paths/paths.h"
#include "spill/spill.h"
#include "tasks.h"

#include <base/format.h>
#include <string.h>
#include <vfs/serve.h>

#define DIRECTORY_MODE 0750u

err_t tasks_begin(struct request *r, const struct scratch_begin_in *in, struct scratch_begin_out *out)
{
    const struct scratch_area_in area = {
        .limit_bytes = in->limit_bytes, .reserved_bytes = in->reserved_bytes, .path = in->path};
    const struct names_change_in owner = {
        .which = CHANGE_USER | CHANGE_GROUP, .user = in->owner, .group = in->owner, .path = in->path};
    struct names_view_out view = {.directory = ""};
    err_t err = vfs_names_mkdir(r, &(struct names_mkdir_in){.mode = DIRECTORY_MODE, .path = in->path}, NULL);
    if (!err)
        err = spill_make_area(r, &area, NULL);
    if (!err && in->has_view && in->owner != OWNER_ADMIN)
        err = vfs_names_change(r, &owner, NULL);
    if (!err && in->has_view)
        err = views_make(r, &(struct names_view_in){.job = in->job, .movable = in->movable, .path = in->path}, &view);
    *out = (struct scratch_begin_out){.directory = view.directory, .directory_length = view.directory_length};
    return err;
}

static err_t remove_path(struct request *r, const char *path, bool is_directory)
{
    return vfs_names_unlink(r, &(struct names_unlink_in){.directory = is_directory, .path = path}, NULL);
}

err_t tasks_end(struct request *r, const struct scratch_end_in *in, struct scratch_end_out *out)
{
    char path[SCRATCH_END_PATH_MAX + 1 + PATH_PART_MAX + 1];
    const char *name = in->names, *end = name + in->names_length;
    if (in->names_length && end[-1])
        return E_INVALID;
    if (in->view[0])
        (void)remove_path(r, in->view, true);
    for (; name < end; name += strlen(name) + 1) {
        if (strlen(name) > PATH_PART_MAX || strchr(name, '/')) /* a link of the task's could lead elsewhere */
            continue;
        base_format(path, sizeof path, "%s/%s", in->path, name);
        if (tasks_is_unchanged_clone(path))
            (void)remove_path(r, path, false);
    }
    return remove_path(r, in->path, true);
}
