/* Feeds http-parser and enforces the limits on a request's size and time. */
#include "request.h"

#include <base/assert.h>
#include <ctype.h>
#include <limits.h>
#include <string.h>

#define IDLE_LIMIT_MS 75000u /* longer than Prometheus's default scrape interval */

/* Returns false if the text was truncated. */
static bool append(char *text, size_t capacity, const char *more, size_t bytes)
{
    size_t free_bytes = capacity - 1 - strlen(text);
    strncat(text, more, bytes < free_bytes ? bytes : free_bytes);
    return bytes <= free_bytes;
}

static struct exchange *exchange_of(http_parser *parser)
{
    return ((struct connection *)parser->data)->exchange;
}

static int on_url(http_parser *parser, const char *at, size_t bytes)
{
    struct exchange *x = exchange_of(parser);
    return append(x->url, sizeof x->url, at, bytes) || refuse(x, 414, "the URL exceeds %d bytes", URL_BYTES_MAX) ? 0
                                                                                                                 : -1;
}

static void end_header(struct connection *c)
{
    struct incoming *request = &c->request;
    if (!request->in_header_value)
        return;
    size_t length = strlen(request->value);
    while (length && isblank((unsigned char)request->value[length - 1]))
        request->value[--length] = 0;
    if (!request->has_head && !c->exchange->error[0])
        header_take(c->exchange, &request->headers, request->header, request->value, request->is_value_cut);
    request->header[0] = request->value[0] = 0;
    request->in_header_value = request->is_value_cut = false;
}

static int on_header_name(http_parser *parser, const char *at, size_t bytes)
{
    struct connection *c = parser->data;
    end_header(c);
    append(c->request.header, sizeof c->request.header, at, bytes);
    return 0;
}

static int on_header_value(http_parser *parser, const char *at, size_t bytes)
{
    struct incoming *request = &((struct connection *)parser->data)->request;
    request->in_header_value = true;
    if (!append(request->value, sizeof request->value, at, bytes))
        request->is_value_cut = true;
    return 0;
}

static int on_body(http_parser *parser, const char *at, size_t bytes)
{
    struct incoming *request = &((struct connection *)parser->data)->request;
    ASSERT(request->part && request->part_bytes + bytes <= PART_BYTES);
    memcpy(request->part + request->part_bytes, at, bytes);
    request->part_bytes += bytes;
    return 0;
}

/* Pausing leaves the body in the input until the request has been routed. */
static int on_headers_end(http_parser *parser)
{
    struct connection *c = parser->data;
    c->exchange->method = http_method_str(parser->method == HTTP_HEAD ? HTTP_GET : parser->method);
    c->exchange->announced_bytes = parser->content_length == ULLONG_MAX ? 0 : parser->content_length;
    end_header(c);
    if (!c->exchange->error[0])
        headers_check(c->exchange, &c->request.headers, http_method_str(parser->method));
    c->request.has_head = true;
    http_parser_pause(parser, 1);
    return 0;
}

/* Pausing leaves pipelined requests in the input. */
static int on_request_end(http_parser *parser)
{
    struct connection *c = parser->data;
    c->request.complete = true;
    http_parser_pause(parser, 1);
    return 0;
}

static bool fill(struct connection *c)
{
    if (c->input_at == c->input_end) {
        c->input_at = 0;
        c->input_end = tls_read(&c->tls, c->input, sizeof c->input);
    }
    return c->input_end > 0;
}

static void parse(struct connection *c)
{
    static const http_parser_settings callbacks = {.on_url = on_url,
                                                   .on_header_field = on_header_name,
                                                   .on_header_value = on_header_value,
                                                   .on_headers_complete = on_headers_end,
                                                   .on_body = on_body,
                                                   .on_message_complete = on_request_end};
    c->input_at += http_parser_execute(&c->parser, &callbacks, c->input + c->input_at, c->input_end - c->input_at);
    enum http_errno error = HTTP_PARSER_ERRNO(&c->parser);
    if (error != HPE_OK && error != HPE_PAUSED && !c->exchange->error[0])
        refuse(c->exchange, error == HPE_HEADER_OVERFLOW ? 431 : 400, "%s", http_errno_description(error));
}

static void read_more(struct connection *c)
{
    if (fill(c))
        parse(c);
    else
        refuse(c->exchange, 408, "the request was not complete within %u s", TRANSFER_LIMIT_MS / 1000);
}

bool request_read_head(struct connection *c, struct exchange *x)
{
    http_parser_init(&c->parser, HTTP_REQUEST);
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
        http_parser_pause(&c->parser, 0);
    return true;
}

/* A client that sent `Expect: 100-continue` is asked for the body only here, so it sends none that is refused. */
ssize_t request_read_body(struct exchange *x, char part[PART_BYTES])
{
    static const char go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";
    struct connection *c = x->context;
    struct incoming *request = &c->request;
    c->tls.deadline = shoal_in_ms(TRANSFER_LIMIT_MS);
    if (request->headers.expect[0] && c->parser.http_minor > 0)
        (void)tls_write(&c->tls, go_on, strlen(go_on)); /* after a failure, reading fails too */
    request->headers.expect[0] = 0;
    request->part = part;
    request->part_bytes = 0;
    while (!request->complete && !x->error[0] && request->part_bytes + sizeof c->input <= PART_BYTES)
        read_more(c);
    request->part = NULL;
    return x->error[0] ? -1 : (ssize_t)request->part_bytes;
}
