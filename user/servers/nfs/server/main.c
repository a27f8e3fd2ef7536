/* The NFS client of one mount on one node. docs/internals/nfs-client.md has the design.
 *
 * One worker at a time is the *receiver*, so requests begin in their order: a lock is being released before the request
 * that follows its file's close. A request that blocks keeps its worker, and another becomes the receiver. */
#include <abi/roles.h>
#include <base/compare.h>
#include <malloc.h>
#include <mounts/client.h>
#include <os/flocks.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/thread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server.h"

#define WORKERS_MAX 1024u
#define PRIORITY    18u
#define STACK_BYTES (192u << 10)
#define PROBE_NS    (8 * NS_PER_S)

const struct mount_record *the_record;
handle_t server_endpoint;
uint64_t node_memory_bytes;
char mount_path[sizeof NET_DIRECTORY + NET_MOUNT_NAME_MAX + 1];

static uint32_t workers = 1, idle_workers;
static pthread_cond_t needs_receiver = PTHREAD_COND_INITIALIZER;
static const struct server *receiver;
static bool is_removed;
static enum net_mount_state state = NET_MOUNT_CONNECTING;
static char state_reason[NET_MOUNTS_STATE_REASON_MAX + 1];

static void worker_thread(void *worker);

/* ---- host.h ---- */

uint64_t host_now(void)
{
    return os_clock(CLOCK_ID_MONOTONIC_NS);
}

void host_random(void *to, size_t bytes)
{
    arc4random_buf(to, bytes);
}

struct thread_start {
    void (*run)(void *);
    void *argument;
};

static void *begin_thread(void *argument)
{
    const struct thread_start start = *(struct thread_start *)argument;
    free(argument);
    os_control(os_self()->handle, OP_THREAD_PRIORITY, PRIORITY, 0, 0, 0);
    start.run(start.argument);
    return NULL;
}

bool host_start_thread(void (*run)(void *), void *argument)
{
    pthread_t thread;
    pthread_attr_t attributes;
    struct thread_start *start = malloc(sizeof *start);
    if (!start)
        return false;
    *start = (struct thread_start){run, argument};
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    if (!pthread_create(&thread, &attributes, begin_thread, start))
        return true;
    free(start);
    return false;
}

void host_report(enum net_mount_state new_state, const char *reason)
{
    if (state == new_state && !strncmp(state_reason, reason, sizeof state_reason - 1))
        return;
    state = new_state;
    strlcpy(state_reason, reason, sizeof state_reason);
    if (state == NET_MOUNT_UP)
        os_progress("the server answers");
    else
        os_progress_at(LOG_SEVERITY_WARNING, state_reason);
}

void host_warn(const char *text)
{
    os_log_at(LOG_SEVERITY_WARNING, "%s: %s", mount_path, text);
}

void host_report_lost_flock(uint64_t file, uint32_t user)
{
    (void)os_report_lost_flock(server_endpoint, file, user);
}

/* ---- requests ---- */

static err_t serve_state(struct request *r, const struct net_mounts_state_in *in, struct net_mounts_state_out *out)
{
    struct worker *w = worker_of(r);
    w->deadline = host_now() + PROBE_NS;
    if (in->probe)
        mount_probe();
    const char *lock_problem = in->probe && state == NET_MOUNT_UP ? the_mount.arbiter->problem() : NULL;
    const char *reason = lock_problem && state == NET_MOUNT_UP ? lock_problem : state_reason;
    *out = (struct net_mounts_state_out){state, strcpy(w->scratch, reason), (uint32_t)strlen(reason)};
    return E_OK;
}

static const struct net_mounts_server mount_handlers = {.state = serve_state, .release_lock = serve_release_lock};

static bool is_waiting(const struct caller *caller)
{
    const struct worker *w = container_of(caller, struct worker, caller);
    return host_now() < w->deadline && reply_wanted(w->request->reply);
}

static void stop_receiving(void)
{
    receiver = NULL;
    pthread_cond_signal(&needs_receiver);
    struct worker *w = idle_workers || workers == WORKERS_MAX ? NULL : calloc(1, sizeof *w);
    if (w && host_start_thread(worker_thread, w))
        workers++;
    else
        free(w);
}

static void begin_work(void)
{
    client_enter();
    client_before_blocking(stop_receiving);
}

static void end_work(struct server *server)
{
    client_before_blocking(NULL);
    if (!receiver)
        receiver = server;
    server->stop = receiver != server;
    client_leave();
}

static void become_receiver(struct server *server)
{
    client_enter();
    idle_workers++;
    while (receiver)
        (void)client_wait(&needs_receiver);
    idle_workers--;
    receiver = server;
    server->stop = false;
    client_leave();
}

static err_t dispatch_for_file(const struct service *service, struct request *r)
{
    struct worker *w = worker_of(r);
    w->file = opened_hold(r->badge);
    if (!w->file)
        return E_BAD_HANDLE;
    const err_t err = vfs_dispatch(service, r);
    opened_release(w->file);
    return err;
}

static err_t dispatch_for_path(const struct service *service, struct request *r)
{
    struct walk *walk = &worker_of(r)->walk;
    *walk = (struct walk){.client.user = badge_user(r->badge), .is_read_only = the_record->flags & NET_MOUNT_READ_ONLY};
    worker_of(r)->bind = 0;
    TRY(mount_await());
    TRY(site_identity(walk->client.user, &walk->client.who));
    const err_t err = vfs_dispatch(service, r);
    paths_end(walk);
    return err;
}

/* An open file's badge names no user, so it takes no paths. */
static err_t dispatch_to(const struct service *service, struct request *r)
{
    const bool is_file = r->badge && !(r->badge & BADGE_USER_ROLE);
    if (service->number == CAPTURE_SERVICE && !is_removed)
        return service->dispatch(service->handlers, r);
    if (is_file != (service->number == FILE_SERVICE || service->number == DIRECT_READ_SERVICE))
        return E_BAD_SYSCALL;
    if (service->number == NET_MOUNTS_SERVICE || TAG_OP(r->in.tag) == INOTIFY_OP_RESUME) /* these need no server */
        return service->dispatch(service->handlers, r);
    if (is_removed)
        return E_IO;
    if (is_file)
        return dispatch_for_file(service, r);
    return dispatch_for_path(service, r);
}

static err_t dispatch(const void *service, struct request *r)
{
    struct worker *w = worker_of(r);
    w->request = r;
    w->deadline = DEADLINE_NEVER;
    begin_work();
    client_work_for(&w->caller);
    const err_t err = dispatch_to(service, r);
    client_work_for(NULL);
    end_work(r->server);
    return err == E_GONE ? E_IO : err; /* to a client, E_GONE means that this process has ended */
}

static void on_closed(struct server *server, uint64_t badge)
{
    begin_work();
    struct opened *o = opened_hold(badge);
    if (o) {
        o->references--; /* that of its handles */
        opened_release(o);
    }
    end_work(server);
}

static void worker_thread(void *worker)
{
    static const struct service inner[] = {
        FILE_SERVED_BY(&file_handlers),           NAMES_SERVED_BY(&path_handlers),
        DIRECTORY_SERVED_BY(&directory_handlers), DIRECT_READ_SERVED_BY(&direct_read_handlers),
        NET_MOUNTS_SERVED_BY(&mount_handlers),    SPECIAL_SERVED_BY(&special_handlers),
        CAPTURE_SERVED_BY(&capture_handlers),     INOTIFY_SERVED_BY(&inotify_handlers),
        LOOKUPS_SERVED_BY(&lookups_handlers)};
    struct service outer[sizeof inner / sizeof *inner];
    struct server server = {.endpoint = server_endpoint, .services = outer, .closed = on_closed, .context = worker};
    ((struct worker *)worker)->caller = (struct caller){is_waiting, reach_change_path};
    for (const struct service *s = inner; s < inner + sizeof inner / sizeof *inner; s++)
        outer[server.service_count++] = (struct service){s->number, dispatch, s};
    for (;;) {
        become_receiver(&server);
        const err_t err = os_serve(&server);
        if (err)
            os_panic("nfs: %s", os_error_text(err));
    }
}

/* ---- the beginning and the end ---- */

static void on_removed(void)
{
    client_enter();
    is_removed = true;
    host_withdraw(NULL);
    mappings_flush();
    (void)writes_commit_all();
    opened_end_all();
    locks_end();
    _exit(0);
}

static uint64_t share_of_memory(uint64_t divisor, uint64_t least, uint64_t most)
{
    return larger(smaller(node_memory_bytes / divisor, most), least);
}

/* Returns the node's number. */
static uint32_t configure(void)
{
    struct system_info machine = {0};
    uint32_t node;
    const uint32_t lock_id = peers_lock_id(the_record->number, &node);
    os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&machine, 0, 0, 0);
    node_memory_bytes = machine.usable_bytes;
    snprintf(mount_path, sizeof mount_path, NET_DIRECTORY "/%s", the_record->name);
    snprintf(machine_name, sizeof machine_name, "shoal-node%u", (unsigned)node);
    the_mount =
        (struct mount){.host = the_record->host,
                       .export = the_record->export,
                       .device = mount_device(the_record),
                       .arbiter = the_record->flags & NET_MOUNT_CLUSTER_LOCKS ? &cluster_arbiter : &lock_manager,
                       .lock_id = lock_id,
                       .limits = {.unwritten_bytes = share_of_memory(32, 4u << 20, 256u << 20),
                                  .names = (uint32_t)share_of_memory(32u << 10, 2048, 1u << 20),
                                  .cached_files = (uint32_t)share_of_memory(128u << 10, 512, 16384)}};
    return node;
}

int main(int argc, char **argv)
{
    static struct worker first;
    if (argc != 2)
        os_panic("nfs: the supervisor starts this program; see `mount add`");
    client_enter();
    the_record = mount_client_begin(argv[1], on_removed);
    const uint32_t node = configure();
    lending_start();
    (void)watches_load();               /* those of an earlier client */
    mallopt(M_TRIM_THRESHOLD, 4 << 20); /* the buffers of reads and writes come and go constantly */
    if (os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &server_endpoint) || !mount_start() ||
        !lock_notes_start(node) || !host_start_thread(worker_thread, &first) || mount_client_publish(server_endpoint))
        os_panic("nfs: cannot start");
    for (;;) {
        client_leave();
        sleep(1);
        client_enter();
        mount_tick();
    }
}
