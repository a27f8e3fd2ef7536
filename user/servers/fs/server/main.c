/* Starts the file server and its pool of workers, which grows while all of them are busy. */
#include "server/core/core.h"
#include "server/name_space.h"
#include "server/network/channel.h"
#include "server/paging/pager.h"

#include <malloc.h>
#include <os/capture.h>
#include <os/log.h>
#include <os/thread.h>

#define WORKERS_MAX 32u
#define WORKER_POLL (MILLISECOND / 5)

struct worker {
    void *scratch; /* NULL: it has not started */
    handle_t thread;
    uint64_t messages; /* that it has begun to work on */
    bool is_busy;
    bool wants_lock; /* it has a message; set without the tasks' lock */
};

struct fs the_fs;
handle_t fs_endpoint;
static struct worker pool[WORKERS_MAX];
static uint32_t workers, busy_workers;

static void worker_task(void *worker);

void *request_scratch(const struct request *r)
{
    const struct worker *w = r->server->context;
    return w->scratch;
}

const void *request_output(const struct request *r, struct array *bytes, uint32_t *length)
{
    ASSERT(bytes->bytes <= IPC_LENT_MAX);
    *length = (uint32_t)bytes->bytes;
    memcpy(request_scratch(r), array_slice(bytes).at, *length);
    array_free(bytes);
    return request_scratch(r);
}

/* Holders of a shared lock do not exclude each other, so their tokens say nothing. */
struct fence request_fence(const struct request *r)
{
    return r->fence.shared ? (struct fence){0} : (struct fence){r->fence.lock[0], r->fence.value};
}

struct writer request_writer(const struct request *r)
{
    const struct task_mark mark = request_mark(r);
    return (struct writer){mark.task, mark.journal, 0};
}

err_t path_below_mount(const char *absolute, const char **path)
{
    if (strncmp(absolute, MOUNT_POINT, strlen(MOUNT_POINT)) != 0)
        return E_CROSS_DEVICE;
    *path = absolute + strlen(MOUNT_POINT);
    return !**path || **path == '/' ? E_OK : E_CROSS_DEVICE;
}

static void begin_work(struct worker *w)
{
    __atomic_store_n(&w->wants_lock, true, __ATOMIC_RELEASE);
    tasks_lock();
    w->wants_lock = false;
    w->is_busy = true;
    w->messages++;
    if (++busy_workers == workers && workers < WORKERS_MAX && task_start(worker_task, &pool[workers]) == E_OK)
        workers++;
}

static void end_work(struct worker *w)
{
    w->is_busy = false;
    busy_workers--;
    tasks_unlock();
}

/* A worker that is not busy waits only for a message or for the tasks' lock. */
static bool is_between_messages(const struct worker *w)
{
    if (w->is_busy)
        return false;
    return !w->scratch || !task_is_waiting(w->thread) || __atomic_load_n(&w->wants_lock, __ATOMIC_ACQUIRE);
}

static void await_each_worker(uint64_t deadline)
{
    for (const struct worker *w = pool; w < pool + workers; w++) {
        const uint64_t messages = w->messages;
        while (w->messages == messages && is_between_messages(w) && host_now() < deadline)
            pause_for(WORKER_POLL);
    }
}

void workers_catch_up(uint64_t deadline)
{
    await_each_worker(deadline); /* one that has answered `open` closes its copy of the handle, maybe the last */
    await_each_worker(deadline); /* one that has received IPC_CLOSED calls badge_close */
}

static err_t dispatch(const void *handlers, struct request *r)
{
    const struct service *service = handlers;
    bool is_open_file = r->badge && !badge_user(r->badge);
    bool serves_both = service->handlers == &capture_handlers || service->handlers == &recovery_handlers ||
                       service->handlers == &quota_handlers;
    bool on_file = service->handlers == &file_handlers || (serves_both && is_open_file);
    begin_work(r->server->context);
    err_t err = E_OK;
    if (on_file)
        err = badge_hold(r->badge);
    else if (is_open_file)
        err = E_BAD_SYSCALL;
    if (!err) {
        err = vfs_dispatch(service, r);
        refusal_note(r, err);
        if (err == E_QUOTA)
            err = refuse_for_quota(r, on_file ? badge_opener(r->badge)->user : badge_user(r->badge));
        if (on_file)
            badge_release(r->badge);
    }
    end_work(r->server->context);
    return err == E_GONE ? E_IO : err; /* to a client, E_GONE means that this server has ended */
}

static void on_closed(struct server *server, uint64_t badge)
{
    begin_work(server->context);
    badge_close(badge);
    end_work(server->context);
}

static void worker_task(void *worker)
{
    static const struct service inner[] = {
        NAMES_SERVED_BY(&path_handlers),         FILE_SERVED_BY(&file_handlers),
        FS_SERVED_BY(&admin_handlers),           CAPTURE_SERVED_BY(&capture_handlers),
        RECOVERY_SERVED_BY(&recovery_handlers),  DIRECTORY_SERVED_BY(&directory_handlers),
        SNAPSHOTS_SERVED_BY(&snapshot_handlers), QUOTAS_SERVED_BY(&quota_handlers),
        TRANSFER_SERVED_BY(&transfer_handlers),  INOTIFY_SERVED_BY(&inotify_handlers),
        SPECIAL_SERVED_BY(&special_handlers),    REPLICAS_SERVED_BY(&replicas_handlers)};
    struct service outer[sizeof inner / sizeof *inner];
    struct server server = {.endpoint = fs_endpoint, .services = outer, .closed = on_closed, .context = worker};
    for (const struct service *s = inner; s < inner + sizeof inner / sizeof *inner; s++)
        outer[server.service_count++] = (struct service){s->number, dispatch, s};
    *(struct worker *)worker = (struct worker){.scratch = host_resize(NULL, IPC_LENT_MAX), .thread = os_self()->handle};
    os_panic("fs: %s", os_error_text(UNLOCKED(os_serve(&server))));
}

/* An existing file system starts to heal without waiting for its first user. */
static void join_task(void *unused)
{
    cluster_await_membership();
    if (task_start(transport_listen, NULL) != E_OK)
        os_panic("fs: cannot start the listener");
    if (spilling_add_task() != E_OK)
        os_panic("fs: cannot start the task for scratch files");
    watched_resume(true);
    while (!the_fs.roster && roster_refresh(&the_fs) != E_NOT_FOUND)
        pause_for(2 * SECOND);
}

int main(void)
{
    mallopt(M_TRIM_THRESHOLD, 4 << 20); /* chunk buffers come and go constantly */
    vfs_has_member = vfs_cluster_has_member;
    channel_choose_cipher();
    fs_create(&the_fs);
    tasks_lock();
    pager_resume();
    if (os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &fs_endpoint) || os_publish("fs", fs_endpoint) ||
        os_publish_for_users("fs", fs_endpoint) || task_start(join_task, NULL))
        os_panic("fs: cannot start");
    workers = 1;
    worker_task(&pool[0]);
}
