/* The server's process. */
#include "machine.h"

#include "server/core/core.h"
#include "server/name_space.h"
#include "server/network/channel.h"
#include "server/paging/pager.h"
#include "sim.h"

#include <idl/cluster.h>
#include <os/account_groups.h>
#include <pager/fault_loop.h>

__typeof__(os_serve) __real_os_serve, __wrap_os_serve;
__typeof__(os_call) __wrap_os_call;
int server_main(void);

static struct pooled {
    const struct server *server;
    uint32_t calls;
} pool[64];
static uint32_t pool_size;
uint32_t calls_without_worker;
static handle_t system_object;

handle_t server_endpoint(uint32_t id)
{
    handle_t endpoint;
    OK(os_handle_mint(fs_endpoint, badge_of_user(id), RIGHTS_ALL, &endpoint));
    return endpoint;
}

handle_t system_handle(void)
{
    CHECK(system_object || !os_create(HANDLE_NONE, OBJECT_SYSTEM, 0, 0, 0, &system_object));
    return system_object;
}

static void stop_serving(struct server *s)
{
    s->stop = true;
}

static void receive_one(void)
{
    struct pooled *worker = pool;
    while (worker->calls && worker < pool + pool_size - 1)
        worker++;
    if (worker->calls++)
        calls_without_worker++;
    struct server server = *worker->server;
    server.after = stop_serving;
    OK(__real_os_serve(&server));
    worker->calls--;
}

/* Only a caller without a deadline waits for a call that the server answers later. */
err_t __wrap_os_call(handle_t endpoint, struct message *m, uint64_t deadline)
{
    struct ipc_call *call = ipc_begin(endpoint, m);
    while (deadline == NEVER && !ipc_has_ended(call))
        pause_for(NS_PER_MS);
    return ipc_finish(call, m, deadline);
}

/* A worker only shows what it would serve. */
err_t __wrap_os_serve(struct server *s)
{
    CHECK(pool_size < sizeof pool / sizeof *pool);
    pool[pool_size++] = (struct pooled){.server = s};
    endpoint_serve_inline(s->endpoint, receive_one);
    for (;;)
        pause_for(1000 * NS_PER_S);
}

static struct start {
    void (*task)(void *);
    void *argument;
} starting[64];
static uint32_t starts;

static void run_started(struct fs *fs, void *argument)
{
    const struct start *start = argument;
    start->task(start->argument);
}

err_t task_start(void (*task)(void *), void *argument)
{
    CHECK(starts < sizeof starting / sizeof *starting);
    starting[starts] = (struct start){task, argument};
    host_spawn(&the_fs, run_started, &starting[starts++]);
    return E_OK;
}

static void run_main(struct fs *fs)
{
    server_main();
}

/* The sanitizer's padding between the variables goes too. */
__attribute__((no_sanitize("address"))) void clear_section(char *start, const char *end)
{
    for (volatile char *byte = start; byte < end; byte++)
        *byte = 0;
}

static void start_process(uint32_t node)
{
    extern char __start_server_bss[], __stop_server_bss[];
    clear_section(__start_server_bss, __stop_server_bss);
    system_object = starts = 0;
    pool_size = 0;
    served_fs = on(node);
    spawn(&the_fs, run_main);
    while (!pool_size)
        pause_for(NS_PER_MS);
}

void server_start(uint32_t node)
{
    handles_forget();
    supervisor_boot();
    start_process(node);
}

void server_restart(void)
{
    power_off(1);
    power_on(1);
    start_process(1);
}

static struct fault_loop *started_loop;

static err_t serve_inline(const struct page_fault *fault)
{
    return started_loop->serve(started_loop, fault);
}

err_t fault_loop_start(struct fault_loop *loop, handle_t budget)
{
    started_loop = loop;
    the_pager = serve_inline;
    return E_OK;
}

const struct fs_server admin_handlers;
const struct replicas_server replicas_handlers;
const struct snapshots_server snapshot_handlers;
const struct transfer_server transfer_handlers;

/* Stands for fs_create in main(), since the simulator has called that. */
__typeof__(fs_create) keep_simulated_fs;
void keep_simulated_fs(struct fs *fs) {}

void tasks_lock(void)
{
    if (before_serving)
        before_serving();
}

// clang-format off
void tasks_unlock(void) {}
bool task_is_waiting(handle_t thread) { return true; }
err_t tasks_relock(err_t result) { return result; }
void channel_choose_cipher(void) {}
bool cluster_awaits_finalize(void) { return false; }
void cluster_await_membership(void) {}
void transport_listen(void *unused) {}
err_t spilling_add_task(void) { return E_OK; }
err_t lost_flocks_watch(uint64_t badge) { return E_OK; }
err_t os_find_for(const char *name, uint32_t user, handle_t *endpoint_out) { return E_NOT_FOUND; }
err_t thread_start(void (*run)(void *), void *argument) { return E_NOT_SUPPORTED; }
uint64_t mirrors_bytes_max(void) { return 1u << 30; }
// clang-format on

/* No account has a quota. */
err_t cluster_get_local(handle_t service, uint64_t deadline, const char *key, uint64_t *revision_out, void *value_out,
                        uint32_t value_room, uint32_t *value_length_out)
{
    return E_NOT_FOUND;
}

/* Nobody may set one. */
err_t cluster_require(handle_t authority, uint32_t classes)
{
    return E_NO_RIGHT;
}

err_t cluster_put(handle_t service, uint64_t deadline, uint64_t if_revision, const char *key, const void *value,
                  uint32_t value_length, uint64_t *revision_out)
{
    return strcmp(key, ".shoal/fs/quota/shares") == 0 ? E_OK : E_NO_RIGHT; /* a new /data writes it */
}

err_t cluster_del(handle_t service, uint64_t deadline, uint64_t if_revision, const char *key, uint64_t *revision_out)
{
    return E_NO_RIGHT;
}

/* These machines have no groups. */
bool vfs_cluster_has_member(uint32_t group, uint32_t user)
{
    return false;
}

bool os_group_has_member(handle_t cluster, uint32_t group, uint32_t user)
{
    return false;
}

bool disk_is_being_checked(void)
{
    return false;
}
