/* What the supervisor does when it cannot start a server. */
#include "supervisor/supervisor.h"

#include <idl/cluster.h>
#include <os/load.h>
#include <test/check.h>
#include <test/fake_kernel.h>

struct supervisor supervisor;
static struct instance *const server = supervisor.instances;
static err_t load_error;
static uint32_t drops; /* each tells those who wait whether the server can still come */

static handle_t create(enum object_type type)
{
    handle_t handle;
    CHECK_EQUAL(os_create(HANDLE_NONE, type, 0, 0, 0, &handle), E_OK);
    return handle;
}

err_t os_load(const struct load *load, struct loaded *loaded_out, const char **why_out)
{
    if (!load_error)
        *loaded_out = (struct loaded){.process = create(OBJECT_PROCESS), .thread = create(OBJECT_THREAD)};
    return load_error;
}

static struct sys_result control(handle_t h, uint32_t op, uint64_t a, uint64_t b)
{
    if (op == OP_PROCESS_INFO)
        *(struct process_info *)a = (struct process_info){.cause = EXIT_MEMORY};
    return (struct sys_result){E_OK, 0};
}

// clang-format off
err_t os_load_run(const struct loaded *loaded) { return E_OK; }
const struct bundle_part *bundle_tree_find(const struct bundle_tree *fs, const char *path) { static struct bundle_part part; return &part; }
const void *bundle_tree_bytes(const struct bundle_tree *fs, const struct bundle_part *part) { return ""; }
handle_t published_find(const char *name) { return HANDLE_NONE; }
void published_drop(uint32_t instance) { drops++; }
err_t cluster_narrow(handle_t s, uint64_t d, uint32_t classes, const char *prefix, handle_t *out) { return E_NO_RIGHT; }
// clang-format on

static void start(uint32_t device, err_t err)
{
    static const struct manifest manifest = {.restart = RESTART_ALWAYS};
    *server = (struct instance){.manifest = &manifest, .device = device};
    load_error = err;
    instances_try_start();
}

static void await_restart(err_t err)
{
    CHECK_EQUAL(server->state, INSTANCE_BACKING_OFF);
    load_error = err;
    the_kernel.now_ns = server->restart_ns;
    instances_wake();
}

static void a_failed_restart_is_repeated_ever_more_slowly(void)
{
    start(NO_DEVICE, E_OK);
    the_kernel.now_ns += 60000 * MS_NS;
    instance_ended(0);
    for (uint64_t pause_ms = 100; pause_ms < 10000; pause_ms *= 2) {
        CHECK_EQUAL(server->restart_ns - the_kernel.now_ns, pause_ms * MS_NS);
        await_restart(pause_ms == 100 ? E_GONE : E_NO_MEMORY);
    }
    CHECK_EQUAL(server->restart_ns - the_kernel.now_ns, 10000 * MS_NS);
    await_restart(E_OK);
    CHECK_EQUAL(server->state, INSTANCE_RUNNING);
    CHECK_EQUAL(server->restarts, 1);
}

static void a_program_that_has_never_run_fails(void)
{
    drops = 0;
    start(NO_DEVICE, E_INVALID);
    CHECK_EQUAL(server->state, INSTANCE_FAILED);
    CHECK_EQUAL(drops, 1);
}

static void a_driver_without_its_device_fails(void)
{
    start(1, E_OK);
    instance_ended(0);
    await_restart(E_NO_MEMORY);
    await_restart(E_NOT_FOUND);
    CHECK_EQUAL(server->state, INSTANCE_FAILED);
}

int main(void)
{
    the_kernel.control = control;
    supervisor.endpoint = create(OBJECT_ENDPOINT);
    supervisor.notification = create(OBJECT_NOTIFICATION);
    supervisor.instance_count = 1;
    RUN(a_failed_restart_is_repeated_ever_more_slowly);
    RUN(a_program_that_has_never_run_fails);
    RUN(a_driver_without_its_device_fails);
    return 0;
}
