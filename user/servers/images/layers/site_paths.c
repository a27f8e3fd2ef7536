/* The site paths of NFS mounts, such as /home, in a root. A walk stops there, and directory.advance names the mount.
 *
 * - A mount covers an empty directory. If the root has files there, they stay, and only other names lead to the mount.
 * - The home of the root's own account always leads to the mount, so that nothing is written to a namesake by mistake.
 * - A root that has something else than a directory on the way does not get the site path.
 * - A root takes the list when it is created, and an environment again at each login. A build has none. */
#include "server.h"

#include <base/format.h>
#include <base/try.h>
#include <mounts/record.h>
#include <os/account_site.h>
#include <os/startup.h>
#include <shoal/net_mounts.h>
#include <stdlib.h>
#include <string.h>

struct site_path {
    struct site_path *next;
    const char *last_name; /* in `path` */
    char path[NET_SITE_PATH_MAX + 1], top[NET_MOUNT_PATH_BYTES];
    char own_name[VFS_NAME_MAX + 1]; /* in the mount, that has the home of the root's account; or empty */
};

/* Takes the next name of an absolute path. */
static bool take_name(const char **path, char name_out[NET_SITE_PATH_MAX + 1])
{
    if (!**path)
        return false;
    const size_t bytes = strcspn(*path + 1, "/");
    strlcpy(name_out, *path + 1, bytes + 1);
    *path += 1 + bytes;
    return true;
}

/* ---- the list ---- */

static err_t provide_directories(struct layer *l, const char *path)
{
    char name[NET_SITE_PATH_MAX + 1];
    struct entry *e = l->root;
    while (take_name(&path, name)) {
        struct entry *parent = e;
        err_t err = entry_child(l, parent, name, &e);
        if (err == E_NO_ENTRY)
            err = entry_create(l, parent, name, FILE_DIRECTORY, 0755, &e);
        TRY(err);
        if (e->attributes.kind != FILE_DIRECTORY)
            return E_NOT_DIRECTORY;
    }
    if (!e->has_changed_name)
        known_change_name(l, e);
    return E_OK;
}

static void find_own_name(const struct layer *l, struct site_path *s)
{
    struct site_user account;
    s->own_name[0] = 0;
    if (!user_is_account(l->user) || os_site_user(os_startup_handle(STARTUP_CLUSTER), l->user, &account))
        return;
    const char *rest = mount_path_below(account.home, s->top);
    if (!rest)
        rest = mount_path_below(account.home, s->path);
    if (rest && *rest) {
        strlcpy(s->own_name, rest + 1, sizeof s->own_name);
        s->own_name[strcspn(s->own_name, "/")] = 0;
    }
}

static err_t add_site_path(struct layer *l, const struct mount_record *record)
{
    const err_t err = provide_directories(l, record->site_path);
    if (err)
        return err == E_NOT_DIRECTORY ? E_OK : err;
    struct site_path *s = malloc(sizeof *s);
    if (!s)
        return E_NO_MEMORY;
    s->last_name = strrchr(strcpy(s->path, record->site_path), '/') + 1;
    mount_record_path(record, s->top);
    find_own_name(l, s);
    s->next = l->site_paths;
    l->site_paths = s;
    return E_OK;
}

void layer_forget_site_paths(struct layer *l)
{
    for (struct site_path *s = l->site_paths; s; s = l->site_paths) {
        l->site_paths = s->next;
        free(s);
    }
}

err_t layer_update_site_paths(struct layer *l)
{
    struct {
        struct mount_table table;
        struct mount_record record;
    } *all = malloc(sizeof *all);
    if (!all)
        return E_NO_MEMORY;
    all->table.bytes = shoal_net_table(all->table.text, sizeof all->table.text);
    layer_forget_site_paths(l);
    err_t err = E_OK;
    for (uint32_t at = 0; !err && mount_table_next(&all->table, &at, &all->record);)
        if (all->record.site_path[0])
            err = add_site_path(l, &all->record);
    free(all);
    return err;
}

static void revert_added_directories(struct layer *l, const char *path)
{
    char name[NET_SITE_PATH_MAX + 1];
    struct entry *e = l->root;
    while (e && take_name(&path, name)) {
        e = entry_known(l, e, name);
        if (e && !e->shadows) {
            entry_revert(l, e);
            return;
        }
    }
}

void layer_revert_site_paths(struct layer *l)
{
    for (const struct site_path *s = l->site_paths; s; s = s->next)
        revert_added_directories(l, s->path);
    layer_forget_site_paths(l);
}

/* ---- walks ---- */

/* Not inlined, so that a usual lookup needs no stack for the buffer. */
__attribute__((noinline)) static bool has_path(const struct layer *l, const struct entry *e, const char *wanted)
{
    char buffer[LAYER_PATH_BYTES];
    const char *path = entry_path(l, e, buffer);
    return path && strcmp(path, wanted) == 0;
}

/* A volume goes first. */
static const struct site_path *site_path_of(const struct layer *l, const struct entry *e)
{
    if (!e->parent || e->mount_point || e->attributes.kind != FILE_DIRECTORY)
        return NULL;
    const struct site_path *s = l->site_paths;
    while (s && !(strcmp(e->name, s->last_name) == 0 && has_path(l, e, s->path)))
        s = s->next;
    return s;
}

static bool is_empty(struct layer *l, const struct entry *directory)
{
    struct erofs_entry first;
    return entry_next(l, directory, &(uint64_t){0}, &(const struct entry *){NULL}, &first) == E_NO_ENTRY;
}

/* The site path that is the name itself. */
static const struct site_path *find_at(struct layer *l, const struct entry *found)
{
    const struct site_path *s = found ? site_path_of(l, found) : NULL;
    return s && is_empty(l, found) ? s : NULL;
}

/* The site path whose mount has the name. */
static const struct site_path *find_above(const struct layer *l, const struct entry *directory,
                                          const struct entry *found)
{
    const struct site_path *s = site_path_of(l, directory);
    return s && (!found || (!found->mount_point && strcmp(found->name, s->own_name) == 0)) ? s : NULL;
}

bool layer_leads_to_mount(struct layer *l, const struct entry *directory, const struct entry *found)
{
    return l->site_paths && (find_at(l, found) || find_above(l, directory, found));
}

void layer_name_mount(struct layer *l, struct vfs_stop *stop)
{
    char name[VFS_NAME_MAX + 1];
    struct entry *found;
    const size_t bytes = strcspn(stop->rest, "/");
    if (!l->site_paths || stop->kind != PATH_STOP_MOUNT || bytes > VFS_NAME_MAX)
        return;
    strlcpy(name, stop->rest, bytes + 1);
    if (strcmp(name, "..") == 0)
        return;
    struct entry *directory = entry_of(&(struct vfs_node){.id = stop->directory});
    if (entry_child(l, directory, name, &found))
        found = NULL;
    const struct site_path *at = find_at(l, found), *above = find_above(l, directory, found);
    if (at)
        strcpy(stop->head, at->top);
    else if (above)
        base_format(stop->head, VFS_TARGET_BYTES, "%s/%s", above->top, name);
    else
        return;
    *stop = (struct vfs_stop){.kind = PATH_STOP_SITE, .head = stop->head, .rest = stop->rest + bytes};
}
