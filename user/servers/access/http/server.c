/* The HTTPS server: a thread for each connection. It exits when idle, and the listener starts it again on demand. */
#include "access.h"
#include "connections/admission.h"
#include "http/protocol/proxies.h"
#include "http/protocol/request.h"

#include <abi/file.h>
#include <idl/file.h>
#include <idl/socket.h>
#include <os/log.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#define CONNECTION_BYTES ((1u << 20) / 5 * 4)
#define EXIT_AFTER_MS    120000u
#define ACCEPT_PAUSE_US  100000u

static struct admission admission = ADMISSION("https", "HTTPS connections", CONNECTION_BYTES, 50, 250);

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

static void serve_connection(handle_t socket, struct ticket *ticket)
{
    static const struct transport to_client = {request_read_body, response_write, is_closed};
    struct connection c = {.tls = {.socket = socket, .deadline = shoal_in_ms(TRANSFER_LIMIT_MS)}};
    uint32_t peer = connection_prepare(c.tls.socket);
    for (bool keep = tls_handshake(&c.tls); keep;) {
        struct exchange x = {
            .transport = &to_client, .context = &c, .ticket = ticket, .peer = peer, .status = 200, .type = TYPE_JSON};
        keep = request_read_head(&c, &x) && answer(&x);
        if (ticket) /* the next request may be another user's */
            admission_unassign(ticket);
        free(x.body);
    }
    tls_close(&c.tls);
}

static void admit(handle_t socket, uint32_t peer)
{
    if (!admission_serve(&admission, socket, peer, serve_connection))
        os_handle_close(socket);
}

int https_main(int argc, char **argv)
{
    signal(SIGPIPE, SIG_IGN);
    admission.is_proxy = proxy_is_trusted;
    if (!tls_configure()) {
        os_log_error("https: no entropy or no usable certificate");
        return 1;
    }
    const handle_t first = os_startup_handle(STARTUP_STDIN); /* libc never uses it here, so a thread may close it */
    admit(first, connection_prepare(first));
    for (;;) {
        handle_t socket;
        uint32_t peer;
        err_t err =
            socket_accept(os_startup_handle(STARTUP_LISTENING), shoal_in_ms(EXIT_AFTER_MS), &socket, &peer, NULL);
        if (err == E_OK)
            admit(socket, peer);
        else if (err == E_GONE || admission_is_idle(&admission))
            return 0;
        else if (err != E_TIMED_OUT) /* the connection stays queued, so the next call would fail at once too */
            usleep(ACCEPT_PAUSE_US);
    }
}
