/* The HTTPS server: a thread for each connection. It exits when idle, and the listener starts it again on demand. */
#include "access.h"
#include "connection.h"
#include "rate.h"
#include "request.h"

#include <abi/file.h>
#include <idl/file.h>
#include <idl/socket.h>
#include <os/log.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <signal.h>
#include <stdlib.h>

#define CONNECTION_BYTES (1u << 20)
#define EXIT_AFTER_MS    120000u

static _Atomic uint32_t connections;

/* During a response, whatever can be read is taken for the end: a TLS alert or the closing of the socket. */
static bool is_closed(struct exchange *x)
{
    const struct connection *c = x->context;
    uint32_t ready = 0;
    return file_poll(c->tls.socket, DEADLINE_NEVER, POLL_READABLE, 0, HANDLE_NONE, &ready) ||
           ready & (POLL_READABLE | POLL_HANGUP);
}

/* Returns whether the connection stays open. */
static bool answer(struct exchange *x)
{
    if (!x->error[0] && response_open(x)) {
        route(x);
        role_close(&x->who);
        if (fclose(x->json.out) != 0)
            succeeded(x, E_NO_MEMORY);
    }
    return response_finish(x);
}

static void *serve_connection(void *socket)
{
    static const struct transport to_client = {request_read_body, response_write, is_closed};
    struct connection c = {.tls = {.socket = (handle_t)(uintptr_t)socket, .deadline = shoal_in_ms(TRANSFER_LIMIT_MS)}};
    uint32_t peer = connection_prepare(c.tls.socket);
    for (bool keep = tls_handshake(&c.tls); keep;) {
        struct exchange x = {.transport = &to_client, .context = &c, .peer = peer, .status = 200, .type = TYPE_JSON};
        keep = request_read_head(&c, &x) && answer(&x);
        free(x.body);
    }
    tls_close(&c.tls);
    connections--;
    return NULL;
}

static void admit(handle_t socket, uint32_t peer)
{
    static struct rate arrivals = {.per_second = 50, .burst = 250}, log_lines = {.per_second = 1, .burst = 1};
    char address[ADDRESS_TEXT_BYTES];
    if (++connections <= connection_limit(CONNECTION_BYTES) && rate_admit(&arrivals, shoal_now_ns()) &&
        connection_start_thread(serve_connection, socket))
        return;
    connections--;
    os_handle_close(socket);
    if (rate_admit(&log_lines, shoal_now_ns()))
        os_log("https: refused %s: too many connections", address_text(peer, address));
}

int https_main(int argc, char **argv)
{
    signal(SIGPIPE, SIG_IGN);
    if (!tls_configure()) {
        os_log("https: no entropy or no usable certificate");
        return 1;
    }
    admit(os_startup_handle(STARTUP_STDIN), 0); /* libc never uses descriptor 0 here, so the thread may close it */
    for (;;) {
        handle_t socket;
        uint32_t peer;
        err_t err =
            socket_accept(os_startup_handle(STARTUP_LISTENING), shoal_in_ms(EXIT_AFTER_MS), &socket, &peer, NULL);
        if (err == E_OK)
            admit(socket, peer);
        else if (err == E_GONE || connections == 0)
            return 0;
    }
}
