/* Feeds http-parser and enforces the limits on a request's size and time. */
#include "request.h"

#include <limits.h>
#include <stdlib.h>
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
    return ((struct reader *)parser->data)->exchange;
}

static int on_url(http_parser *parser, const char *at, size_t bytes)
{
    struct exchange *x = exchange_of(parser);
    return append(x->url, sizeof x->url, at, bytes) || refuse(x, 414, "the URL exceeds %d bytes", URL_BYTES_MAX) ? 0
                                                                                                                 : -1;
}

static int on_header_name(http_parser *parser, const char *at, size_t bytes)
{
    struct reader *r = parser->data;
    if (r->in_header_value)
        r->header[0] = 0;
    r->in_header_value = false;
    append(r->header, sizeof r->header, at, bytes);
    return 0;
}

static int on_header_value(http_parser *parser, const char *at, size_t bytes)
{
    struct reader *r = parser->data;
    r->in_header_value = true;
    if (strcasecmp(r->header, "Authorization") == 0)
        append(r->exchange->authorization, sizeof r->exchange->authorization, at, bytes);
    return 0;
}

static bool body_fits(struct exchange *x, uint64_t bytes)
{
    return bytes <= BODY_BYTES_MAX || refuse(x, 413, "the request body exceeds %d bytes", BODY_BYTES_MAX);
}

static int on_body(http_parser *parser, const char *at, size_t bytes)
{
    struct exchange *x = exchange_of(parser);
    char *grown = body_fits(x, x->body_bytes + bytes) ? realloc(x->body, x->body_bytes + bytes + 1) : NULL;
    if (!grown)
        return -1;
    memcpy(grown + x->body_bytes, at, bytes);
    x->body = grown;
    x->body_bytes += bytes;
    x->body[x->body_bytes] = 0;
    return 0;
}

static int on_headers_end(http_parser *parser)
{
    struct exchange *x = exchange_of(parser);
    x->method = http_method_str(parser->method == HTTP_HEAD ? HTTP_GET : parser->method);
    return parser->content_length == ULLONG_MAX || body_fits(x, parser->content_length) ? on_body(parser, "", 0) : -1;
}

/* Pausing leaves pipelined requests in the input. */
static int on_request_end(http_parser *parser)
{
    struct reader *r = parser->data;
    r->complete = true;
    http_parser_pause(parser, 1);
    return 0;
}

static bool fill(struct reader *r)
{
    if (r->input_at == r->input_end) {
        r->input_at = 0;
        r->input_end = tls_read(&r->tls, r->input, sizeof r->input);
    }
    return r->input_end > 0;
}

static void parse(struct reader *r)
{
    static const http_parser_settings callbacks = {.on_url = on_url,
                                                   .on_header_field = on_header_name,
                                                   .on_header_value = on_header_value,
                                                   .on_headers_complete = on_headers_end,
                                                   .on_body = on_body,
                                                   .on_message_complete = on_request_end};
    r->input_at += http_parser_execute(&r->parser, &callbacks, r->input + r->input_at, r->input_end - r->input_at);
    enum http_errno error = HTTP_PARSER_ERRNO(&r->parser);
    if (error != HPE_OK && !r->complete && !r->exchange->error[0])
        refuse(r->exchange, error == HPE_HEADER_OVERFLOW ? 431 : 400, "%s", http_errno_description(error));
}

bool request_read(struct reader *r, struct exchange *x)
{
    http_parser_init(&r->parser, HTTP_REQUEST);
    r->parser.data = r;
    r->exchange = x;
    r->complete = false;
    r->tls.deadline = shoal_in_ms(IDLE_LIMIT_MS);
    if (!fill(r))
        return false;
    r->tls.deadline = shoal_in_ms(TRANSFER_LIMIT_MS);
    while (!r->complete && !x->error[0]) {
        if (fill(r))
            parse(r);
        else
            refuse(x, 408, "the request was not complete within %u s", TRANSFER_LIMIT_MS / 1000);
    }
    return true;
}
