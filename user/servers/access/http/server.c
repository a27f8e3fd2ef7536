/* The HTTPS server: a thread for each connection. It exits when idle, and the listener starts it again on demand. */
#include "access.h"
#include "connection.h"
#include "rate.h"
#include "request.h"

#include <idl/socket.h>
#include <os/log.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <signal.h>
#include <stdlib.h>

#define CONNECTION_BYTES (1u << 20)
#define EXIT_AFTER_MS    120000u
#define FIXED_HEADERS                                                                                                  \
    "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n"                                                   \
    "Content-Security-Policy: default-src 'self'; style-src 'self' 'unsafe-inline'; img-src data:; "                   \
    "frame-ancestors 'none'\r\n"

static _Atomic uint32_t connections;

static void replace_body_with_error(struct exchange *x)
{
    rewind(x->json.out);
    x->json = (struct json){.out = x->json.out};
    x->type = TYPE_JSON;
    x->gzipped = false;
    json_object(&x->json, NULL);
    json_string(&x->json, "error", x->error);
    json_end(&x->json);
}

/* Returns whether the connection stays open. */
static bool respond(struct reader *r, const struct exchange *x, const char *body, size_t bytes)
{
    char head[512];
    bool keep = r->complete && http_should_keep_alive(&r->parser);
    const char *extra = x->gzipped         ? "Content-Encoding: gzip\r\n"
                        : x->status == 401 ? "WWW-Authenticate: Bearer\r\n"
                        : x->status == 429 ? "Retry-After: 1\r\n"
                                           : "";
    int length = snprintf(
        head, sizeof head,
        "HTTP/1.1 %d %s\r\nContent-Type: %s\r\nContent-Length: %lu\r\nConnection: %s\r\n%s" FIXED_HEADERS "\r\n",
        x->status, http_status_str((enum http_status)x->status), x->type, bytes, keep ? "keep-alive" : "close", extra);
    OS_ASSERT(length < (int)sizeof head);
    metrics_count_response(x->status);
    r->tls.deadline = shoal_in_ms(TRANSFER_LIMIT_MS);
    return tls_write(&r->tls, head, (size_t)length) &&
           (r->parser.method == HTTP_HEAD || tls_write(&r->tls, body, bytes)) && keep;
}

static bool answer(struct reader *r, struct exchange *x)
{
    char *body = NULL;
    size_t bytes = 0;
    x->json.out = open_memstream(&body, &bytes);
    if (!x->json.out)
        return false;
    if (r->complete)
        route(x);
    if (ferror(x->json.out))
        succeeded(x, E_NO_MEMORY);
    if (x->error[0])
        replace_body_with_error(x);
    bool keep = fclose(x->json.out) == 0 && respond(r, x, body, bytes);
    free(body);
    return keep;
}

static void *serve_connection(void *socket)
{
    struct reader reader = {.tls = {.socket = (handle_t)(uintptr_t)socket, .deadline = shoal_in_ms(TRANSFER_LIMIT_MS)}};
    uint32_t peer = connection_prepare(reader.tls.socket);
    for (bool keep = tls_handshake(&reader.tls); keep;) {
        struct exchange x = {.peer = peer, .status = 200, .type = TYPE_JSON};
        keep = request_read(&reader, &x) && answer(&reader, &x);
        free(x.body);
    }
    tls_close(&reader.tls);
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
