/* The image server: mounting, and a pool of workers that grows while all of them are busy.
 *
 * A worker holds its request's object, and then takes the layer's mutex. A slow read of /data so stalls one layer, and
 * the other layers get other workers. Workers never end. */
#include "server.h"

#include <abi/roles.h>
#include <base/try.h>
#include <os/capture.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/thread.h>
#include <shoal/net_mounts.h>
#include <stdlib.h>
#include <string.h>

#define WORKERS_MAX 64u

static uint32_t workers = 1, busy_workers;

static void worker_thread(void *worker);

/* ---- images.msg ---- */

static err_t start_helpers(void)
{
    static struct os_mutex starting;
    os_mutex_lock(&starting);
    err_t err = content_start();
    dns_start();
    stores_start_cleaning();
    os_mutex_unlock(&starting);
    return err;
}

/* After a restart of the names server, new layers use the new one. Other workers may still use the old handle. */
static err_t user_of(handle_t names, uint32_t *user_out)
{
    handle_t fresh;
    if (stored_user_of(names, user_out) == E_OK)
        return E_OK;
    if (names_stat(os_startup_handle(STARTUP_NAMES), DEADLINE_NEVER, "/", NULL, NULL, NULL, NULL, NULL) == E_GONE &&
        os_lookup("names", DEADLINE_NEVER, &fresh) == E_OK)
        os_startup_set(STARTUP_NAMES, fresh);
    return stored_user_of(names, user_out);
}

static err_t serve_mount(struct request *r, const struct images_mount_in *in, struct images_mount_out *out)
{
    struct content *content;
    struct layer *l;
    uint32_t user;
    TRY(user_of(in->names, &user));
    TRY(start_helpers());
    TRY(content_open(in->hash, user, &content));
    TRY(layer_create(content, request_take(r, in->names), user, &l));
    out->root_give = true;
    err_t err = layer_name_members(l, request_mark(r).task);
    if (!err)
        err = object_create(l, NULL, 0, &out->root);
    if (err)
        layer_destroy(l);
    return err;
}

static err_t serve_make_group_store(struct request *r, const struct images_make_group_store_in *in,
                                    struct images_make_group_store_out *out)
{
    uint32_t user;
    if (user_of(in->names, &user))
        return E_ACCESS;
    return stores_prepare(user, in->group);
}

static err_t serve_make_store(struct request *r, const struct images_make_store_in *in,
                              struct images_make_store_out *out)
{
    uint32_t user;
    if (user_of(in->names, &user))
        return E_ACCESS;
    return stores_prepare(user, user);
}

static err_t serve_environment(struct request *r, const struct images_environment_in *in,
                               struct images_environment_out *out)
{
    struct content *content;
    uint32_t user;
    TRY(user_of(in->names, &user));
    TRY(start_helpers());
    TRY(content_open(in->hash, user, &content));
    out->root_give = true;
    return environment_enter(content, request_take(r, in->names), user, in->reports ? &out->notices : NULL, &out->root);
}

static err_t serve_find_temporary(struct request *r, const struct images_find_temporary_in *in,
                                  struct images_find_temporary_out *out)
{
    uint32_t user;
    if (user_of(in->names, &user))
        return E_ACCESS;
    out->state = environment_find_temporary(user, in->path);
    return E_OK;
}

static err_t serve_update_temporary(struct request *r, const struct images_update_temporary_in *in,
                                    struct images_update_temporary_out *out)
{
    uint32_t user;
    if (user_of(in->names, &user))
        return E_ACCESS;
    return environment_update_temporary(user, in->path, in->copies);
}

static err_t serve_reset(struct request *r, const struct images_reset_in *in, struct images_reset_out *out)
{
    uint32_t user;
    if (user_of(in->names, &user) || (in->user && in->user != user && user != OWNER_ADMIN))
        return E_ACCESS;
    environment_reset(in->user ? in->user : user, !in->user || in->user == user);
    return E_OK;
}

/* Whoever has a directory can reach its root through "..", so this gives the layer's user nothing new. */
static err_t serve_visit(struct request *r, const struct images_visit_in *in, struct images_visit_out *out)
{
    uint32_t user;
    struct object *o = user_of(in->names, &user) ? NULL : object_hold(vfs_badge_of(r, in->file));
    if (!o)
        return E_ACCESS;
    struct layer *l = o->layer;
    os_mutex_lock(&l->mutex);
    err_t err = E_ACCESS;
    if (user == l->user || user == OWNER_ADMIN)
        err = object_create(l, NULL, OBJECT_VISIT, &out->root);
    os_mutex_unlock(&l->mutex);
    object_release(o);
    out->root_give = !err;
    return err;
}

static err_t serve_identity(struct request *r, const struct images_identity_in *in, struct images_identity_out *out)
{
    *out = (struct images_identity_out){strcpy(worker_of(r)->scratch, layer_of(r)->content->hash), IMAGE_HASH_CHARS};
    return E_OK;
}

static err_t serve_config(struct request *r, const struct images_config_in *in, struct images_config_out *out)
{
    const struct image_header *index = layer_of(r)->content->index;
    if (in->offset > index->config_bytes)
        return E_RANGE;
    uint32_t left = index->config_bytes - in->offset;
    out->text_length = left < IMAGES_CONFIG_TEXT_MAX ? left : IMAGES_CONFIG_TEXT_MAX;
    out->text = memcpy(worker_of(r)->scratch, image_config(index) + in->offset, out->text_length);
    return E_OK;
}

static const struct images_server image_handlers = {.mount = serve_mount,
                                                    .environment = serve_environment,
                                                    .find_temporary = serve_find_temporary,
                                                    .update_temporary = serve_update_temporary,
                                                    .generated = serve_generated,
                                                    .reset = serve_reset,
                                                    .written = serve_written,
                                                    .visit = serve_visit,
                                                    .identity = serve_identity,
                                                    .config = serve_config,
                                                    .locate = serve_locate,
                                                    .known_paths = serve_known_paths,
                                                    .table = serve_table,
                                                    .look_up = serve_look_up,
                                                    .open_known = serve_open_known,
                                                    .stand = serve_stand,
                                                    .begin_build = serve_begin_build,
                                                    .end_build = serve_end_build,
                                                    .mount_point = serve_mount_point,
                                                    .name = serve_stored_name,
                                                    .make_group_store = serve_make_group_store,
                                                    .make_store = serve_make_store};

/* ---- workers ---- */

static void add_worker(void)
{
    struct os_thread *thread;
    struct worker *worker = malloc(sizeof *worker);
    if (worker && os_thread_create(worker_thread, worker, 0, WORKER_PRIORITY, &thread) == E_OK)
        return;
    free(worker);
    __atomic_sub_fetch(&workers, 1, __ATOMIC_RELAXED);
}

static void begin_work(void)
{
    uint32_t all = __atomic_add_fetch(&busy_workers, 1, __ATOMIC_RELAXED);
    if (all < WORKERS_MAX &&
        __atomic_compare_exchange_n(&workers, &all, all + 1, false, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
        add_worker();
}

static void end_work(void)
{
    __atomic_sub_fetch(&busy_workers, 1, __ATOMIC_RELAXED);
}

/* Open files take the file service, roots the others, and the published endpoint only what needs no root. */
static err_t dispatch_to(struct object *o, const struct service *service, struct request *r)
{
    worker_of(r)->object = o;
    const uint32_t op = TAG_OP(r->in.tag);
    if (op == IMAGES_OP_ENVIRONMENT || op == IMAGES_OP_FIND_TEMPORARY || op == IMAGES_OP_UPDATE_TEMPORARY ||
        op == IMAGES_OP_RESET || op == IMAGES_OP_VISIT)
        return o ? E_BAD_SYSCALL : service->dispatch(service->handlers, r); /* they take the mutexes of layers */
    if (!o)
        return op == IMAGES_OP_MOUNT || op == IMAGES_OP_MAKE_STORE || op == IMAGES_OP_MAKE_GROUP_STORE
                   ? service->dispatch(service->handlers, r)
                   : E_BAD_SYSCALL;
    if (service->handlers != &capture_handlers && (service->handlers == &file_handlers) != (o->entry != NULL))
        return E_BAD_SYSCALL;
    os_mutex_lock(&o->layer->mutex);
    layer_trim(o->layer);
    err_t err = vfs_dispatch(service, r);
    os_mutex_unlock(&o->layer->mutex);
    return err;
}

static err_t dispatch(const void *service, struct request *r)
{
    struct object *o = object_hold(r->badge);
    begin_work();
    err_t err = dispatch_to(o, service, r);
    if (o)
        object_release(o);
    end_work();
    return err == E_GONE ? E_IO : err; /* to a client, E_GONE means that this server has ended */
}

static void on_closed(struct server *server, uint64_t badge)
{
    begin_work();
    object_closed(badge);
    end_work();
}

static void worker_thread(void *worker)
{
    static const struct service inner[] = {
        NAMES_SERVED_BY(&path_handlers),      FILE_SERVED_BY(&file_handlers),
        IMAGES_SERVED_BY(&image_handlers),    DIRECTORY_SERVED_BY(&directory_handlers),
        CAPTURE_SERVED_BY(&capture_handlers), INOTIFY_SERVED_BY(&inotify_handlers),
        SPECIAL_SERVED_BY(&special_handlers)};
    struct service outer[sizeof inner / sizeof *inner];
    struct server server = {.endpoint = server_endpoint, .services = outer, .closed = on_closed, .context = worker};
    for (const struct service *s = inner; s < inner + sizeof inner / sizeof *inner; s++)
        outer[server.service_count++] = (struct service){s->number, dispatch, s};
    os_panic("images: %s", os_error_text(os_serve(&server)));
}

int main(void)
{
    static struct worker first;
    shoal_net_refuse();
    stored_clean_up();
    if (os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &server_endpoint) || os_publish("images", server_endpoint))
        os_panic("images: cannot start");
    worker_thread(&first);
}
