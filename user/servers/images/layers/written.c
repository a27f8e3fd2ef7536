/* Lists what programs have written in a root's working directory and in its declared volumes, so that a task's results
 * can be kept. Only the layer's entries are visited, so the cost does not depend on the size of the image. */
#include "server.h"

#include <base/try.h>
#include <images/settings.h>
#include <string.h>

struct scope {
    const struct entry *directory; /* NULL: the working directory is not in the layer */
    size_t directory_bytes;        /* of its path */
    bool is_temporary;             /* so the owner has chosen such a place */
    const struct entry *volumes[SCHED_VOLUMES_MAX];
    uint32_t volume_count;
};

static err_t find(struct layer *l, const char *path, bool follows, const struct entry **entry_out)
{
    const struct vfs v = layer_vfs(l, NULL);
    struct vfs_place p;
    *entry_out = NULL;
    TRY(vfs_find(&v, &(struct vfs_path){.start = VFS_ROOT, .text = path, .follow = follows}, &p));
    *entry_out = entry_of(&p.node);
    return E_OK;
}

/* The entry is NULL if the path leads to nothing in the layer. */
static err_t find_place(struct layer *l, const char *path, const struct entry **entry_out)
{
    const err_t err = find(l, path, true, entry_out);
    return err == E_IO || err == E_NO_MEMORY || err == E_FULL ? err : E_OK;
}

static err_t find_scope(struct layer *l, const struct image_settings *settings, const char *directory, struct scope *s)
{
    char buffer[LAYER_PATH_BYTES];
    if (directory)
        TRY(find_place(l, directory, &s->directory));
    const char *path = s->directory && s->directory != l->root ? entry_path(l, s->directory, buffer) : NULL;
    s->directory_bytes = path ? strlen(path) : 0;
    s->is_temporary = path && image_path_is_temporary(path);
    for (const char *volume = image_setting(settings, IMAGE_VOLUME, NULL);
         volume && s->volume_count < SCHED_VOLUMES_MAX; volume = image_setting(settings, IMAGE_VOLUME, volume))
        TRY(find_place(l, volume, &s->volumes[s->volume_count++]));
    return E_OK;
}

static bool is_written(const struct entry *e, bool with_directories)
{
    const uint32_t kind = e->attributes.kind;
    if (e->removed || !e->parent)
        return false;
    if (kind == FILE_DIRECTORY)
        return with_directories && e->changed && !e->shadows;
    return e->stored && (kind == FILE_REGULAR || kind == FILE_SYMLINK);
}

enum place { ELSEWHERE, IN_VOLUME, IN_DIRECTORY };

static enum place place_of(const struct scope *s, const struct entry *e)
{
    enum place place = ELSEWHERE;
    for (const struct entry *above = e; above; above = above->parent) {
        if (above->mount_point || (above->name && strcmp(above->name, IMAGE_CACHE_DIRECTORY) == 0))
            return ELSEWHERE;
        if (above == s->directory && above != e)
            place = IN_DIRECTORY;
        for (uint32_t i = 0; i < s->volume_count && place == ELSEWHERE; i++)
            if (above == s->volumes[i])
                place = IN_VOLUME;
    }
    return place;
}

/* Shoal writes these at each start. */
static bool is_furnished(const char *path)
{
    static const char *const paths[] = {"/etc/hostname", "/etc/resolv.conf", "/etc/hosts",
                                        "/etc/passwd",   "/etc/group",       "/etc/profile.d/00-shoal.sh"};
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
        if (strcmp(path, paths[i]) == 0)
            return true;
    return false;
}

err_t serve_written(struct request *r, const struct images_written_in *in, struct images_written_out *out)
{
    struct layer *l = layer_of(r);
    const struct image_header *index = l->content->index;
    const struct image_settings settings = {(char *)image_config(index), index->config_bytes};
    const char *directory = in->directory[0] ? in->directory : image_setting(&settings, IMAGE_DIRECTORY, NULL);
    struct scope s = {0};
    const struct entry *e = l->root;
    TRY(find_scope(l, &settings, directory, &s));
    if (in->after[0])
        TRY(find(l, in->after, false, &e));
    *out = (struct images_written_out){.has_directory = directory, .path = ""};
    uint32_t depth = LAYER_PATH_BYTES; /* only its changes matter */
    for (e = next_entry(e, &depth); e; e = next_entry(e, &depth)) {
        const enum place place = is_written(e, in->with_directories) ? place_of(&s, e) : ELSEWHERE;
        if (place == ELSEWHERE)
            continue;
        const char *path = entry_path(l, e, worker_of(r)->scratch);
        if (!path)
            return E_TOO_LONG;
        if (is_furnished(path) || (image_path_is_temporary(path) && !(place == IN_DIRECTORY && s.is_temporary)))
            continue;
        out->is_in_volume = place == IN_VOLUME;
        out->start = place == IN_DIRECTORY ? (uint32_t)s.directory_bytes : 0;
        out->path = path;
        out->path_length = (uint32_t)strlen(path);
        break;
    }
    return E_OK;
}
