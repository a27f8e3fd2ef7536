/* Carries a request of self_service.h from an account's program, through the listener, to a worker and back. The
 * listener parses nothing, because all connections end with it. */
#include "access.h"
#include "credentials/self_service.h"

#include <abi/file.h>
#include <idl/cluster.h>
#include <idl/names.h>
#include <idl/process.h>
#include <idl/self_service.h>
#include <os/log.h>
#include <os/serve.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <poll.h>
#include <shoal/fd.h>
#include <string.h>
#include <unistd.h>

enum { WORKER_LIMIT_MS = 30000, CALL_LIMIT_MS = 60000 };

struct order {
    uint32_t account;
    struct self_request request;
};

static_assert(sizeof(struct self_request) <= SELF_SERVICE_REQUEST_REQUEST_MAX &&
                  sizeof(struct self_answer) <= SELF_SERVICE_REQUEST_ANSWER_MAX,
              "each fits into a message, and so into one write to a pipe");

/* ---- in the account's program ---- */

err_t broker_call(handle_t authority, const struct self_request *request, struct self_answer *answer_out)
{
    const uint64_t deadline = shoal_in_ms(CALL_LIMIT_MS);
    handle_t names, service;
    if (process_names(os_startup_handle(STARTUP_CONTROL), deadline, &names))
        return E_NOT_DELIVERED;
    err_t err = names_open(names, deadline, OPEN_READ | OPEN_WRITE, 0, "/svc/access", &service, NULL, NULL);
    os_handle_close(names);
    if (err)
        return E_NOT_DELIVERED;
    err = self_service_request(service, deadline, request, sizeof *request, authority, answer_out, sizeof *answer_out,
                               NULL);
    os_handle_close(service);
    return err;
}

/* ---- in the listener ---- */

static err_t run_worker(const struct order *order, struct self_answer *answer_out)
{
    struct spawn spawn = {.arguments = (char *[]){ACCESS_PROGRAM, "--self-service", NULL}};
    struct spawned worker;
    int input[2] = {-1, -1}, output[2] = {-1, -1};
    const bool is_sent =
        pipe(input) == 0 && pipe(output) == 0 && write(input[1], order, sizeof *order) == sizeof *order;
    os_spawn_fd(&spawn, STDIN_FILENO, shoal_fd_handle(input[0]));
    os_spawn_fd(&spawn, STDOUT_FILENO, shoal_fd_handle(output[1]));
    err_t err = E_NO_MEMORY;
    if (is_sent)
        err = role_spawn_admin(&spawn, &worker);
    close(input[0]);
    close(input[1]);
    close(output[1]);
    if (!err) {
        if (poll(&(struct pollfd){.fd = output[0], .events = POLLIN}, 1, WORKER_LIMIT_MS) != 1 ||
            read(output[0], answer_out, sizeof *answer_out) != sizeof *answer_out)
            err = E_UNKNOWN;
        os_handle_close(worker.control);
    }
    close(output[0]);
    return err;
}

/* A credential has all of the account's permissions, so a handle that `allow` has narrowed gets none. */
static err_t on_request(struct request *r, const struct self_service_request_in *in,
                        struct self_service_request_out *out)
{
    static struct self_answer answer;
    char prefix[CLUSTER_PREFIX_MAX + 1];
    uint32_t classes = 0;
    if (cluster_permissions_of(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), in->authority, &classes, prefix) ||
        !user_is_account(cluster_account(classes)) || (classes & USER_CLASSES) != USER_CLASSES || prefix[0])
        return E_NO_RIGHT;
    struct order order = {.account = cluster_account(classes)};
    if (in->request_length != sizeof order.request)
        return E_INVALID;
    memcpy(&order.request, in->request, sizeof order.request);
    *out = (struct self_service_request_out){.answer = &answer, .answer_length = sizeof answer};
    return run_worker(&order, &answer);
}

void *broker_serve(void *unused)
{
    static const struct self_service_server handlers = {.request = on_request};
    static const struct service services[] = {SELF_SERVICE_SERVED_BY(&handlers)};
    struct server server = {.services = services, .service_count = 1};
    err_t err = os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &server.endpoint);
    if (!err)
        err = os_publish("access", server.endpoint);
    if (!err)
        err = os_serve(&server);
    os_log_error("access: cannot serve /svc/access: %s", os_error_text(err));
    return NULL;
}

/* ---- in the worker ---- */

int self_service_main(int argc, char **argv)
{
    struct order order;
    struct self_answer answer;
    if (read(STDIN_FILENO, &order, sizeof order) != sizeof order || !user_is_account(order.account))
        return 2;
    self_service_answer(shoal_cluster(), order.account, &order.request, &answer);
    return write(STDOUT_FILENO, &answer, sizeof answer) != sizeof answer;
}
