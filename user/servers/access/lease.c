/* Each lease is a process, because the kernel ties a lock to a process and freezes it when its node loses the quorum.
 * The HTTPS server must keep answering then. The lock's delay equals the time to live, so nobody else gets the lock
 * before the client's lease ends, even if this process or its node dies. */
#include "lease.h"
#include "access.h"

#include <base/try.h>
#include <idl/cluster.h>
#include <idl/lease.h>
#include <os/serve.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <poll.h>
#include <shoal/fd.h>
#include <shoal/txn.h>
#include <stdio.h>
#include <unistd.h>

#define BIT_EXPIRED 1ull

struct lease_result {
    uint64_t err, fence;
};

static char *name_of(const char *id, char name[SHOAL_KEY_MAX + 1])
{
    snprintf(name, SHOAL_KEY_MAX + 1, ACCESS_PREFIX "leases/%s", id);
    return name;
}

/* ---- in the HTTPS server ---- */

err_t lease_find(const char *id, uint64_t deadline, handle_t *endpoint_out)
{
    char name[SHOAL_KEY_MAX + 1];
    return cluster_name_lookup(shoal_cluster(), deadline, name_of(id, name), endpoint_out);
}

/* The request goes through a pipe: `ps` shows arguments, and the id is a secret. */
static err_t start_holder(const struct lease_request *request, int result_fd)
{
    struct spawn spawn = {.arguments = (char *[]){ACCESS_PROGRAM, "--lease", NULL}, .detached = true};
    struct spawned holder;
    int input[2];
    if (pipe(input))
        return E_NO_MEMORY;
    os_spawn_fd(&spawn, STDIN_FILENO, shoal_fd_handle(input[0]));
    os_spawn_fd(&spawn, STDOUT_FILENO, shoal_fd_handle(result_fd));
    err_t err = E_NO_MEMORY;
    if (write(input[1], request, sizeof *request) == sizeof *request)
        err = role_spawn_admin(&spawn, &holder);
    close(input[0]);
    close(input[1]);
    if (!err)
        os_handle_close(holder.control);
    return err;
}

err_t lease_acquire(const struct lease_request *request, uint64_t *fence_out)
{
    struct lease_result result = {0};
    int output[2];
    if (pipe(output))
        return E_NO_MEMORY;
    err_t err = start_holder(request, output[1]);
    close(output[1]);
    struct pollfd answer = {.fd = output[0], .events = POLLIN};
    if (!err && (poll(&answer, 1, (int)(request->wait_ms + 2ull * CLUSTER_LIMIT_MS)) != 1 ||
                 read(output[0], &result, sizeof result) != sizeof result))
        err = E_UNKNOWN;
    close(output[0]);
    *fence_out = result.fence;
    if (err)
        return err;
    return (err_t)result.err;
}

/* ---- the holder ---- */

static struct {
    struct lease_request request;
    struct shoal_hold hold;
    handle_t timer;
    uint64_t expires_ns;
} lease;

static void restart_timer(void)
{
    lease.expires_ns = shoal_in_ms(lease.request.ttl_ms);
    os_control(lease.timer, OP_NOTIFICATION_TIMER, lease.expires_ns, BIT_EXPIRED, 0, 0);
}

static err_t on_renew(struct request *r, const struct lease_renew_in *in, struct lease_renew_out *out)
{
    struct shoal_txn check;
    bool held;
    shoal_txn_begin(&check);
    shoal_txn_if_held(&check, lease.hold.name, lease.hold.fence);
    if (shoal_txn_commit(&check, shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), &held, NULL))
        return E_NOT_DELIVERED;
    if (!held)
        return E_STALE_FENCE;
    restart_timer();
    *out = (struct lease_renew_out){.fence = lease.hold.fence, .ttl_ms = lease.request.ttl_ms};
    return E_OK;
}

static err_t on_release(struct request *r, const struct lease_release_in *in, struct lease_release_out *out)
{
    r->server->stop = true;
    return shoal_release(&lease.hold, shoal_in_ms(CLUSTER_LIMIT_MS));
}

static void on_timer(struct server *server, uint64_t bits)
{
    if (shoal_now_ns() >= lease.expires_ns)
        server->stop = true;
}

static err_t take_lock(void)
{
    const struct lease_request *r = &lease.request;
    struct shoal_lock_options options = {.shared = r->shared, .try_only = true, .delay_ms = r->ttl_ms};
    err_t err = shoal_lock(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), r->lock, &options, &lease.hold);
    if (err != E_BUSY || r->wait_ms == 0)
        return err;
    options.try_only = false;
    err = shoal_lock(shoal_cluster(), shoal_in_ms(r->wait_ms), r->lock, &options, &lease.hold);
    return err == E_TIMED_OUT ? E_BUSY : err;
}

static err_t publish(struct server *server)
{
    char name[SHOAL_KEY_MAX + 1];
    TRY(os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &server->endpoint));
    TRY(os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &lease.timer));
    TRY(os_server_bind(server, lease.timer));
    return cluster_name_register(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), name_of(lease.request.id, name),
                                 server->endpoint);
}

int lease_main(int argc, char **argv)
{
    static const struct lease_server handlers = {.renew = on_renew, .release = on_release};
    static const struct service services[] = {LEASE_SERVED_BY(&handlers)};
    struct server server = {.services = services, .service_count = 1, .notified = on_timer};
    if (read(STDIN_FILENO, &lease.request, sizeof lease.request) != sizeof lease.request)
        return 2;
    err_t err = take_lock();
    if (!err)
        err = publish(&server);
    struct lease_result result = {err, lease.hold.fence};
    if (write(STDOUT_FILENO, &result, sizeof result) == sizeof result && !result.err) {
        close(STDIN_FILENO);
        close(STDOUT_FILENO);
        restart_timer();
        if (os_serve(&server))
            return 1; /* without a release, so that the lock's delay protects the client */
    }
    if (lease.hold.handle)
        shoal_release(&lease.hold, shoal_in_ms(CLUSTER_LIMIT_MS));
    return 0;
}
