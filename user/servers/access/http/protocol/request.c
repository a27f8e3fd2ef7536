/* Feeds llhttp and enforces the limits on a request's size and time. */
#include "request.h"
#include "proxies.h"

#include <base/assert.h>
#include <ctype.h>
#include <string.h>

#define IDLE_LIMIT_MS    75000u /* longer than Prometheus's default scrape interval */
#define HEAD_BYTES_MAX   8192u  /* also of a chunk's extensions, and of the trailers */
#define COOKIE_BYTES_MAX 65536u /* besides that. Browsers send those of a whole domain; Shoal reads none. */

/* Returns false if the text was truncated. */
static bool append(char *text, size_t capacity, const char *more, size_t bytes)
{
    size_t free_bytes = capacity - 1 - strlen(text);
    strncat(text, more, bytes < free_bytes ? bytes : free_bytes);
    return bytes <= free_bytes;
}

static struct exchange *exchange_of(llhttp_t *parser)
{
    return ((struct connection *)parser->data)->exchange;
}

static int on_url(llhttp_t *parser, const char *at, size_t bytes)
{
    struct exchange *x = exchange_of(parser);
    if (append(x->url, sizeof x->url, at, bytes))
        return 0;
    refuse(x, 414, "the URL exceeds %d bytes", URL_BYTES_MAX);
    return -1;
}

static int on_header_name(llhttp_t *parser, const char *at, size_t bytes)
{
    struct incoming *request = &((struct connection *)parser->data)->request;
    append(request->header, sizeof request->header, at, bytes);
    return 0;
}

static int on_header_value(llhttp_t *parser, const char *at, size_t bytes)
{
    struct incoming *request = &((struct connection *)parser->data)->request;
    if (!request->has_head && strcasecmp(request->header, "Cookie") == 0)
        request->cookie_bytes += bytes;
    else if (!append(request->value, sizeof request->value, at, bytes))
        request->is_value_cut = true;
    return 0;
}

static int on_header_end(llhttp_t *parser)
{
    struct connection *c = parser->data;
    struct incoming *request = &c->request;
    size_t length = strlen(request->value);
    while (length && isblank((unsigned char)request->value[length - 1]))
        request->value[--length] = 0;
    if (!request->has_head && !c->exchange->error[0])
        header_take(c->exchange, &request->headers, request->header, request->value, request->is_value_cut);
    request->header[0] = request->value[0] = 0;
    request->is_value_cut = false;
    return 0;
}

static int on_body(llhttp_t *parser, const char *at, size_t bytes)
{
    struct incoming *request = &((struct connection *)parser->data)->request;
    ASSERT(request->part && request->part_bytes + bytes <= PART_BYTES);
    memcpy(request->part + request->part_bytes, at, bytes);
    request->part_bytes += bytes;
    return 0;
}

/* Pausing leaves the body in the input until the request has been routed. */
static int on_headers_end(llhttp_t *parser)
{
    struct connection *c = parser->data;
    c->exchange->method = llhttp_method_name(parser->method == HTTP_HEAD ? HTTP_GET : parser->method);
    c->exchange->announced_bytes = parser->content_length;
    if (!c->exchange->error[0])
        headers_check(c->exchange, &c->request.headers, llhttp_method_name(parser->method));
    c->request.has_head = true;
    return HPE_PAUSED;
}

/* Pausing leaves pipelined requests in the input. */
static int on_request_end(llhttp_t *parser)
{
    struct connection *c = parser->data;
    c->request.complete = true;
    return HPE_PAUSED;
}

static bool fill(struct connection *c)
{
    if (c->input_at == c->input_end) {
        c->input_at = 0;
        c->input_end = tls_read(&c->tls, c->input, sizeof c->input);
    }
    return c->input_end > 0;
}

/* A typed head may end its lines with LF alone (RFC 9112, 2.2), which llhttp 9.2 mishandles even when it is lenient.
 * So it gets the head in pieces that begin at an LF, and a missing CR before each. Returns the size of the piece. */
static size_t begin_head_piece(struct connection *c, const char *from, size_t bytes)
{
    const char *end = memchr(from + 1, '\n', bytes - 1);
    if (end)
        bytes = (size_t)(end - from);
    if (from[0] == '\n' && !c->request.follows_cr)
        (void)llhttp_execute(&c->parser, "\r", 1); /* the next call repeats an error */
    c->request.follows_cr = from[bytes - 1] == '\r';
    return bytes;
}

static void parse(struct connection *c)
{
    struct incoming *request = &c->request;
    const char *from = c->input + c->input_at;
    const size_t body_before = request->part_bytes;
    size_t bytes = c->input_end - c->input_at;
    if (!request->has_head && !proxy_is_trusted(c->exchange->peer)) /* a proxy might have seen other lines */
        bytes = begin_head_piece(c, from, bytes);
    const llhttp_errno_t error = llhttp_execute(&c->parser, from, bytes);
    if (error == HPE_PAUSED)
        bytes = (size_t)(llhttp_get_error_pos(&c->parser) - from);
    c->input_at += bytes;
    request->framing_bytes = request->part_bytes == body_before ? request->framing_bytes + bytes : 0;
    if (c->exchange->error[0])
        return;
    if (error != HPE_OK && error != HPE_PAUSED)
        refuse(c->exchange, 400, "invalid HTTP: %s", llhttp_get_error_reason(&c->parser));
    else if (request->cookie_bytes > COOKIE_BYTES_MAX)
        refuse(c->exchange, 431, "the cookies exceed %u bytes", COOKIE_BYTES_MAX);
    else if (request->framing_bytes > HEAD_BYTES_MAX + request->cookie_bytes)
        refuse(c->exchange, 431, "the headers other than cookies exceed %u bytes", HEAD_BYTES_MAX);
}

static void read_more(struct connection *c)
{
    if (fill(c))
        parse(c);
    else
        refuse(c->exchange, 408, "the request was not complete within %u s", TRANSFER_LIMIT_MS / 1000);
}

static void begin_body(struct connection *c)
{
    c->request.complete = !c->parser.content_length && !(c->parser.flags & F_TRANSFER_ENCODING);
    c->request.framing_bytes = c->request.cookie_bytes = 0;
    c->exchange->awaits_continue = c->request.headers.expect[0] && c->parser.http_minor > 0;
    llhttp_resume(&c->parser);
}

bool request_read_head(struct connection *c, struct exchange *x)
{
    static const llhttp_settings_t callbacks = {.on_url = on_url,
                                                .on_header_field = on_header_name,
                                                .on_header_value = on_header_value,
                                                .on_header_value_complete = on_header_end,
                                                .on_headers_complete = on_headers_end,
                                                .on_body = on_body,
                                                .on_message_complete = on_request_end};
    llhttp_init(&c->parser, HTTP_REQUEST, &callbacks);
    c->parser.data = c;
    c->exchange = x;
    c->request = (struct incoming){0};
    c->tls.deadline = shoal_in_ms(IDLE_LIMIT_MS);
    if (!fill(c))
        return false;
    c->tls.deadline = shoal_in_ms(TRANSFER_LIMIT_MS);
    while (!c->request.has_head && !x->error[0])
        read_more(c);
    if (!x->error[0])
        begin_body(c);
    proxy_find_client(x, c->request.headers.forwarded_for);
    return true;
}

/* A client that sent `Expect: 100-continue` is asked for the body only here, so it sends none that is refused. */
ssize_t request_read_body(struct exchange *x, char part[PART_BYTES])
{
    static const char go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
    struct connection *c = x->context;
    struct incoming *request = &c->request;
    c->tls.deadline = shoal_in_ms(TRANSFER_LIMIT_MS);
    if (x->awaits_continue)
        (void)tls_write(&c->tls, go_on, strlen(go_on)); /* after a failure, reading fails too */
    x->awaits_continue = false;
    request->part = part;
    request->part_bytes = 0;
    while (!request->complete && !x->error[0] && request->part_bytes + sizeof c->input <= PART_BYTES)
        read_more(c);
    request->part = NULL;
    return x->error[0] ? -1 : (ssize_t)request->part_bytes;
}
