/* The supervised listener. It owns the ports and reads nothing from clients. It starts a server only when a client
 * connects, so a node that nobody visits creates no keys and spends no memory on SSH or TLS. */
#include "access.h"
#include "accounts/role.h"
#include "connections/admission.h"
#include "connections/share_query.h"
#include "credentials/expiry.h"
#include "credentials/self_service.h"
#include "review.h"

#include <abi/file.h>
#include <idl/file.h>
#include <idl/net.h>
#include <idl/socket.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <shoal/cluster.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { SSH_PORT = 22, HTTPS_PORT = 443, KIND_TCP = 1, REUSE_ADDRESS = 3, BACKLOG = 64, RETRY_US = 200000 };
#define SSH_CONNECTION_BYTES ((4u << 20) / 5 * 4)

static handle_t user_cluster;

static err_t try_listen(uint32_t port, handle_t *socket_out)
{
    handle_t net;
    err_t err = os_lookup("net", DEADLINE_NEVER, &net);
    if (err)
        return err;
    err = net_socket(net, DEADLINE_NEVER, KIND_TCP, socket_out);
    os_handle_close(net);
    if (err)
        return err;
    socket_option(*socket_out, DEADLINE_NEVER, REUSE_ADDRESS, 1);
    err = socket_bind(*socket_out, DEADLINE_NEVER, 0, port);
    if (!err)
        err = socket_listen(*socket_out, DEADLINE_NEVER, BACKLOG);
    if (err)
        os_handle_close(*socket_out);
    return err;
}

/* Blocks. Retries with a growing pause: the network server may be restarting, or this node may have none. */
static handle_t listen_on(uint32_t port)
{
    handle_t socket = HANDLE_NONE;
    for (unsigned pause_s = 1; try_listen(port, &socket) != E_OK; pause_s++)
        sleep(pause_s);
    return socket;
}

/* Blocks. Runs a server until it ends. It takes over `socket` as descriptor 0. Returns whether it ended normally.
 * `ticket` is that of its only connection, or NULL. */
static bool run_server(char *option, handle_t socket, handle_t listening, struct ticket *ticket)
{
    struct spawn spawn = {.arguments = (char *[]){ACCESS_PROGRAM, option, NULL}};
    struct spawned server;
    struct spawn_end end;
    struct share_query query;
    spawn.handles[STARTUP_USER_CLUSTER] = user_cluster;
    spawn.handles[STARTUP_LISTENING] = listening;
    os_spawn_fd(&spawn, 0, socket);
    if (ticket)
        share_query_open(&query, &spawn);
    err_t err = role_spawn_admin(&spawn, &server);
    os_handle_close(socket);
    if (ticket)
        share_query_answer(&query, ticket);
    if (err) {
        os_log_error("access: cannot start the %s server: %s", option + 2, os_error_text(err));
        return false;
    }
    err = os_spawn_wait(&server, DEADLINE_NEVER, &end);
    os_handle_close(server.control);
    return !err && os_spawn_status(&end) == 0;
}

static void serve_ssh_connection(handle_t socket, struct ticket *ticket)
{
    run_server("--ssh", socket, HANDLE_NONE, ticket);
}

static void admit_ssh(handle_t socket, uint32_t peer)
{
    static const char refusal[] = "Too many SSH connections; try again later.\r\n";
    static struct admission admission = ADMISSION("ssh", "SSH connections", SSH_CONNECTION_BYTES, 20, 100);
    if (admission_serve(&admission, socket, peer, serve_ssh_connection))
        return;
    file_write(socket, os_deadline_ms(100), FILE_OFFSET_OWN, refusal, sizeof refusal - 1, NULL);
    os_handle_close(socket);
}

static _Noreturn void listen_for_ssh(void)
{
    for (;; usleep(RETRY_US)) {
        handle_t listening = listen_on(SSH_PORT), socket;
        uint32_t peer;
        while (socket_accept(listening, DEADLINE_NEVER, &socket, &peer, NULL) == E_OK)
            admit_ssh(socket, peer);
        os_handle_close(listening);
    }
}

/* The server gets the first connection and accepts the others itself. */
static void *listen_for_https(void *unused)
{
    for (;; usleep(RETRY_US)) {
        handle_t listening = listen_on(HTTPS_PORT), first;
        while (socket_accept(listening, DEADLINE_NEVER, &first, NULL, NULL) == E_OK)
            if (!run_server("--https", first, listening, NULL))
                usleep(RETRY_US);
        os_handle_close(listening);
    }
}

int listen_main(int argc, char **argv)
{
    if (argc == 1 && strcmp(argv[0], REVIEW_OPTION) == 0)
        return expiry_review() != E_OK;
    unsetenv("run"); /* the configured command is for the console's shell only */
    setenv("PATH", "/bin", 0);
    setenv("HOME", ROLES_HOME, 0);
    shoal_cluster_narrow(shoal_cluster(), DEADLINE_NEVER, USER_CLASSES, "", &user_cluster);
    if (!connection_start_thread(listen_for_https, NULL) || !connection_start_thread(broker_serve, NULL) ||
        !connection_start_thread(review_schedule, NULL))
        return 1;
    listen_for_ssh();
}
