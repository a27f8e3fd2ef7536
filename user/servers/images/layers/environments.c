/* An environment is the layer that all logins of one user share on this node. It stays when the last of them ends.
 *
 * - A login with another image makes a new layer the present one. Programs in an earlier layer go on there.
 * - Each login carries over what the earlier layers have gained. An earlier layer ends only once nobody uses it and all
 *   its files have been carried, or after a reset.
 * - A layer that nobody uses holds no image, so that a replaced image can be deleted.
 * - A marker in the name space outlives this server, and tells its successor that an environment was lost.
 *
 * An environment's mutex guards its fields and its layers' `earlier` and `is_discarded`. It comes before the mutex of
 * any layer, and only its holder may take two of those. Environments are never freed. */
#include "server.h"

#include <abi/saved.h>
#include <base/assert.h>
#include <base/format.h>
#include <base/try.h>
#include <images/login_root.h>
#include <os/startup.h>
#include <stdlib.h>
#include <string.h>

#define IMAGE_TEMPORARIES_MAX 1024u /* an image must not fill the server with entries */

struct environment {
    struct environment *next;
    uint32_t user;
    struct os_mutex mutex;
    struct layer *layers; /* the newest first */
    image_hash hash;      /* of the newest */
    uint32_t notices;     /* enum image_notice: what no login has reported yet */
};

static struct os_mutex list_mutex;
static struct environment *environments;

/* Returns it with its mutex, or NULL. */
static struct environment *lock_environment(uint32_t user, bool creates)
{
    os_mutex_lock(&list_mutex);
    struct environment *v = environments;
    while (v && v->user != user)
        v = v->next;
    if (!v && creates) {
        v = malloc(sizeof *v);
        if (v) {
            *v = (struct environment){.next = environments, .user = user};
            environments = v;
        }
    }
    os_mutex_unlock(&list_mutex);
    if (v)
        os_mutex_lock(&v->mutex);
    return v;
}

static struct layer *present_layer(const struct environment *v)
{
    return v->layers && !v->layers->is_discarded ? v->layers : NULL;
}

/* E_EXISTS: it was set already. */
static err_t set_marker(uint32_t user, bool is_set)
{
    char path[sizeof LAYERS_DIRECTORY + 16];
    const handle_t admin = os_startup_handle(STARTUP_NAMES);
    base_format(path, sizeof path, LAYERS_DIRECTORY "/.%u", user);
    if (is_set)
        return names_symlink(admin, DEADLINE_NEVER, "environment", path);
    return names_unlink(admin, DEADLINE_NEVER, false, path);
}

/* ---- layers that nobody uses ---- */

static void tidy_and_unlock(struct environment *v)
{
    for (struct layer **link = &v->layers, *l;;) {
        l = *link;
        if (!l)
            break;
        os_mutex_lock(&l->mutex);
        const bool has_ended = !l->badges && (l->is_discarded || (l != v->layers && l->carried == l->sequence));
        if (!l->badges && l->content)
            layer_suspend(l);
        os_mutex_unlock(&l->mutex);
        if (has_ended) {
            ASSERT(l != present_layer(v));
            *link = l->earlier;
            layer_destroy(l);
        } else {
            link = &l->earlier;
        }
    }
    os_mutex_unlock(&v->mutex);
}

void environment_tidy(struct environment *v)
{
    os_mutex_lock(&v->mutex);
    tidy_and_unlock(v);
}

static void discard_layers(const struct environment *v)
{
    for (struct layer *l = v->layers; l; l = l->earlier)
        l->is_discarded = true;
}

void environment_reset(uint32_t user, bool by_owner)
{
    struct environment *v = lock_environment(user, false);
    (void)set_marker(user, false);
    if (!v)
        return;
    if (by_owner)
        v->notices = 0;
    else if (present_layer(v))
        v->notices = IMAGE_NOTICE_RESET;
    discard_layers(v);
    tidy_and_unlock(v);
}

/* After a restart of the names server, the stored files are gone. */
static void check_name_space(struct environment *v)
{
    if (!present_layer(v) || stored_user_of(v->layers->names, &(uint32_t){0}) == E_OK)
        return;
    discard_layers(v);
    v->notices = IMAGE_NOTICE_LOST;
}

/* ---- entering ---- */

/* Adds /run, and keeps entries for the image's own files in /tmp, for environment_find_temporary. */
static err_t prepare(struct layer *l)
{
    struct entry *tmp = entry_known(l, l->root, "tmp"), *e;
    struct erofs_entry found;
    uint64_t position = 0;
    err_t err = entry_child(l, l->root, "run", &e);
    if (err == E_NO_ENTRY)
        err = entry_create(l, l->root, "run", FILE_DIRECTORY, 0755, &e);
    for (uint32_t count = 0; !err && count < IMAGE_TEMPORARIES_MAX; count++) {
        err = erofs_next(&l->content->fs, &tmp->data, &position, &found);
        if (!err)
            err = entry_child(l, tmp, found.name, &e);
        if (!err)
            e->changed = true;
    }
    return err == E_NO_ENTRY ? E_OK : err;
}

static err_t add_layer(struct environment *v, struct content *content, handle_t names)
{
    struct layer *l;
    TRY(layer_create_for(v, content, names, v->user, &l));
    err_t err = prepare(l);
    if (err) {
        layer_destroy(l);
        return err;
    }
    if (set_marker(v->user, true) == E_EXISTS && !present_layer(v))
        v->notices = IMAGE_NOTICE_LOST;
    strcpy(v->hash, content->hash);
    l->earlier = v->layers;
    v->layers = l;
    return E_OK;
}

static err_t open_root(struct environment *v, handle_t *root_out)
{
    struct layer *l = present_layer(v);
    ASSERT(l);
    v->notices &= ~(uint32_t)IMAGE_NOTICE_INCOMPLETE;
    os_mutex_lock(&l->mutex);
    for (struct layer *old = l->earlier; old && !old->is_discarded; old = old->earlier) {
        os_mutex_lock(&old->mutex);
        if (layer_carry(old, l, &v->notices))
            v->notices |= IMAGE_NOTICE_INCOMPLETE;
        os_mutex_unlock(&old->mutex);
    }
    const err_t err = object_create(l, NULL, 0, root_out);
    os_mutex_unlock(&l->mutex);
    return err;
}

err_t environment_enter(struct content *content, handle_t names, uint32_t user, uint32_t *notices_out,
                        handle_t *root_out)
{
    err_t err = E_OK;
    struct environment *v = lock_environment(user, true);
    if (!v) {
        content_close(content);
        os_handle_close(names);
        return E_NO_MEMORY;
    }
    check_name_space(v);
    if (present_layer(v) && strcmp(v->hash, content->hash) == 0) {
        os_mutex_lock(&v->layers->mutex);
        layer_resume(v->layers, content, names);
        layer_refresh_resolver(v->layers);
        (void)layer_update_site_paths(v->layers); /* the owner of a full environment must still get in */
        os_mutex_unlock(&v->layers->mutex);
    } else {
        err = add_layer(v, content, names);
    }
    if (!err)
        err = open_root(v, root_out);
    if (!err && notices_out) {
        *notices_out = v->notices;
        v->notices = 0;
    }
    tidy_and_unlock(v);
    return err;
}

enum image_temporary environment_find_temporary(uint32_t user, const char *path)
{
    enum image_temporary state = TEMPORARY_ABSENT;
    struct environment *v = lock_environment(user, false);
    if (!v)
        return state;
    check_name_space(v);
    for (struct layer *l = v->layers; l && !l->is_discarded && state == TEMPORARY_ABSENT; l = l->earlier) {
        os_mutex_lock(&l->mutex);
        state = shared_compare(l, path);
        os_mutex_unlock(&l->mutex);
    }
    os_mutex_unlock(&v->mutex);
    return state;
}

err_t environment_update_temporary(uint32_t user, const char *path, bool copies)
{
    err_t err = E_OK;
    struct environment *v = lock_environment(user, false);
    if (!v)
        return E_OK;
    check_name_space(v);
    for (struct layer *l = v->layers; l && !l->is_discarded && !err; l = l->earlier) {
        os_mutex_lock(&l->mutex);
        err = shared_update(l, path, copies);
        os_mutex_unlock(&l->mutex);
    }
    os_mutex_unlock(&v->mutex);
    return err;
}
