/* Between the files of the library. */
#pragma once

#include <base/assert.h>
#include <base/try.h>
#include <vfs/vfs.h>

#define SET_USER_ID   04000u
#define SET_GROUP_ID  02000u
#define STICKY        01000u
#define GROUP_EXECUTE 010u

/* Whether `directory` and `name` are valid. */
static inline bool vfs_has_name(const struct vfs_place *p)
{
    return p->ending == VFS_ENDS_IN_NAME && p->name_bytes && p->name_bytes <= VFS_NAME_MAX && !p->name[p->name_bytes];
}

/* ---- walk.c ---- */

struct vfs_walk {
    const struct vfs *v;
    const struct vfs_path *path;
    uint32_t links;     /* that it has followed */
    bool is_redirected; /* so that ".." and links no longer mean what the caller sees */
    bool minds_mounts;  /* the caller's mount table has not seen the names that come now */
};

static inline bool vfs_is_dots(const struct vfs_step *step)
{
    return step->name[0] == '.' && step->bytes <= 2 && step->name[step->bytes - 1] == '.';
}

/* Takes a name and the slashes after it from the text. `is_final`: nothing comes after the text. */
static inline struct vfs_step vfs_next_step(const char **text, struct vfs_place *p, bool is_final)
{
    const char *at = *text;
    struct vfs_step step = {.directory = &p->directory, .name = at};
    while (*at && *at != '/')
        at++;
    step.bytes = (size_t)(at - step.name);
    while (*at == '/')
        at++;
    step.is_last = is_final && !*at;
    p->has_final_slash |= step.is_last && at[-1] == '/';
    *text = at;
    return step;
}

err_t vfs_walk_start(struct vfs_walk *w, struct vfs_place *p);
err_t vfs_take_step(struct vfs_walk *w, struct vfs_step *step, struct vfs_place *p);
err_t vfs_walk_begin(struct vfs_walk *w, struct vfs_place *p);
/* vfs_find without the check of what the request's ids want of the file. */
err_t vfs_walk_to_file(const struct vfs *v, const struct vfs_path *path, struct vfs_place *p);
/* Moves the place, a final link, to the link's target. */
err_t vfs_walk_follow(struct vfs_walk *w, struct vfs_place *p);

/* ---- ids.c. All need a request with ids. ---- */

err_t vfs_ids_check_search(const struct vfs *v, const struct vfs_node *directory);
/* What the ids' flags want of the file that the request names. */
err_t vfs_ids_check_wanted(const struct vfs *v, const struct vfs_node *node);
err_t vfs_ids_check_file(const struct file_ids *ids, const struct file_attributes *file);
/* The place's name is to be added, removed or replaced. */
err_t vfs_ids_check_name(const struct vfs *v, const struct vfs_place *p);
err_t vfs_ids_check_rename(const struct vfs *v, const struct vfs_pair *pair, bool exchanges);
/* Makes the ids the owners of the place's new file, if the role may give it away. */
void vfs_ids_own(const struct vfs *v, struct vfs_place *p);

/* ---- access.c ---- */

/* Whether the user has that as a member of the node's group. */
bool vfs_group_permits(uint32_t user, const struct vfs_node *node, uint32_t wanted);
bool vfs_may_add(uint32_t user, const struct vfs_place *p, uint32_t kind);
bool vfs_may_remove(uint32_t user, const struct vfs_place *p);
bool vfs_may_move(uint32_t user, const struct vfs_place *from, const struct vfs_place *to);
/* Whether another user has taken the name in a directory that all share. */
bool vfs_is_planted(const struct vfs *v, const struct vfs_place *p);
/* Sets the kind, mode, user and group of the place's new file. */
void vfs_describe_new(const struct vfs *v, struct vfs_place *p, uint32_t kind, uint32_t mode);
