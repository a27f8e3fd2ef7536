/* Sends responses. A short one is held back, so that an error can replace it. A long one is sent as it is written; if
 * it then fails, the connection is closed before the last chunk, which clients report as an error. HTTP/1.0, which
 * nginx uses by default, has no chunks and takes a close for the end of the body. There the connection is reset. */
#include "access.h"
#include "request.h"

#include <base/assert.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define HELD_BYTES_MAX (256u << 10)
#define CONTENT_POLICY "default-src 'self'; style-src 'self' 'unsafe-inline'; img-src data:; frame-ancestors 'none'"

static bool transmit(struct connection *c, const char *bytes, size_t count)
{
    c->tls.deadline = shoal_in_ms(TRANSFER_LIMIT_MS);
    c->response.broken = c->response.broken || !tls_write(&c->tls, bytes, count);
    return !c->response.broken;
}

struct head {
    char text[1280];
    size_t bytes;
};

__attribute__((format(printf, 2, 3))) static void add_line(struct head *head, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    const int bytes = vsnprintf(head->text + head->bytes, sizeof head->text - head->bytes, format, arguments);
    va_end(arguments);
    ASSERT(bytes >= 0 && head->bytes + (size_t)bytes + 2 < sizeof head->text);
    for (char *at = head->text + head->bytes; *at; at++)
        if (*at < ' ' || *at > '~')
            *at = '?';
    head->bytes += (size_t)bytes;
    head->text[head->bytes++] = '\r';
    head->text[head->bytes++] = '\n';
}

/* What the handler has said about a body, or about the client's copy of it. */
static void describe_body(struct head *head, const struct exchange *x, int64_t now_s)
{
    char date[HTTP_DATE_BYTES];
    if (x->version.tag[0])
        add_line(head, "ETag: \"%s\"", x->version.tag);
    if (x->version.has_date && x->version.modified_s <= now_s && http_date(x->version.modified_s, date))
        add_line(head, "Last-Modified: %s", date);
    if (x->version.has_date)
        add_line(head, "Accept-Ranges: bytes");
    if (x->range.count)
        add_line(head, "Content-Range: bytes %lu-%lu/%lu", x->range.first, x->range.first + x->range.count - 1,
                 x->range.total);
    if (x->gzipped)
        add_line(head, "Content-Encoding: gzip");
}

/* The status 206 needs a range (RFC 9110, 15.3.7). The complete length is not known, and no range is empty. */
static void describe_gap(struct head *head, const struct exchange *x, uint64_t length)
{
    add_line(head, "Shoal-Missing: %s", x->missing);
    if (length)
        add_line(head, "Content-Range: bytes 0-%lu/*", length - 1);
    else
        add_line(head, "Content-Range: bytes */0");
}

static void describe_error(struct head *head, const struct exchange *x)
{
    if (x->status == 401)
        add_line(head, "WWW-Authenticate: Bearer");
    else if (x->status == 405)
        add_line(head, "Allow: %s", x->allowed);
    else if (x->status == 415)
        add_line(head, "Accept-Encoding: identity");
    else if (x->status == 416)
        add_line(head, "Content-Range: bytes */%lu", x->range.total);
    else if (x->status == 429)
        add_line(head, "Retry-After: 1");
}

/* Clients show it to their users. llhttp has only identifiers such as NOT_FOUND. */
static const char *reason_phrase(int status)
{
    // clang-format off
    static const struct { int status; const char *text; } phrases[] = {
        {200, "OK"}, {201, "Created"}, {206, "Partial Content"}, {304, "Not Modified"}, {400, "Bad Request"},
        {401, "Unauthorized"}, {403, "Forbidden"}, {404, "Not Found"}, {405, "Method Not Allowed"},
        {408, "Request Timeout"}, {409, "Conflict"}, {410, "Gone"}, {412, "Precondition Failed"},
        {413, "Payload Too Large"}, {414, "URI Too Long"}, {415, "Unsupported Media Type"},
        {416, "Range Not Satisfiable"}, {417, "Expectation Failed"}, {429, "Too Many Requests"},
        {431, "Request Header Fields Too Large"}, {500, "Internal Server Error"}, {501, "Not Implemented"},
        {503, "Service Unavailable"}, {504, "Gateway Timeout"}, {507, "Insufficient Storage"},
    };
    // clang-format on
    for (size_t i = 0; i < COUNT_OF(phrases); i++)
        if (phrases[i].status == status)
            return phrases[i].text;
    return "";
}

/* `length` is NULL if it is not known. */
static void send_head(struct connection *c, const struct exchange *x, const uint64_t *length)
{
    struct head head = {.bytes = 0};
    char date[HTTP_DATE_BYTES];
    const int64_t now_s = time(NULL);
    struct outgoing *out = &c->response;
    ASSERT(!out->has_head);
    out->has_head = true;
    out->chunked = !length && c->parser.http_minor > 0;
    out->keep = c->request.complete && llhttp_should_keep_alive(&c->parser) && c->parser.method != HTTP_CONNECT &&
                (length || out->chunked);
    if (!length && !out->chunked && c->parser.method != HTTP_HEAD)
        tls_set_unfinished(&c->tls, true);
    add_line(&head, "HTTP/1.1 %d %s", x->status, reason_phrase(x->status));
    if (x->status != 304) {
        add_line(&head, "Content-Type: %s", x->type);
        if (length)
            add_line(&head, "Content-Length: %lu", *length);
    }
    if (out->chunked)
        add_line(&head, "Transfer-Encoding: chunked");
    if (x->streamed) /* or nginx would hold the output back */
        add_line(&head, "X-Accel-Buffering: no");
    add_line(&head, "Connection: %s", out->keep ? "keep-alive" : "close");
    if (http_date(now_s, date))
        add_line(&head, "Date: %s", date);
    if (x->error[0])
        describe_error(&head, x);
    else
        describe_body(&head, x, now_s);
    if (x->status == 206 && x->missing[0] && length)
        describe_gap(&head, x, *length);
    add_line(&head, "Cache-Control: no-store");
    add_line(&head, "X-Content-Type-Options: nosniff");
    add_line(&head, "Content-Security-Policy: " CONTENT_POLICY);
    add_line(&head, "%s", "");
    metrics_count_response(x->status);
    transmit(c, head.text, head.bytes);
}

static bool send_part(struct connection *c, const char *bytes, size_t count)
{
    char size[24];
    ASSERT(c->response.has_head);
    if (!count || c->parser.method == HTTP_HEAD)
        return !c->response.broken;
    c->response.sent_bytes += count;
    if (!c->response.chunked)
        return transmit(c, bytes, count);
    return transmit(c, size, (size_t)snprintf(size, sizeof size, "%lx\r\n", count)) && transmit(c, bytes, count) &&
           transmit(c, "\r\n", 2);
}

static bool hold(struct outgoing *out, const char *bytes, size_t count)
{
    char *grown = out->held_bytes + count <= HELD_BYTES_MAX ? realloc(out->held, out->held_bytes + count + 1) : NULL;
    if (!grown)
        return false;
    out->held = grown;
    memcpy(grown + out->held_bytes, bytes, count);
    out->held_bytes += count;
    return true;
}

bool response_write(struct exchange *x, const char *bytes, size_t count)
{
    struct connection *c = x->context;
    struct outgoing *out = &c->response;
    if (x->error[0] || (!out->has_head && !x->streamed && hold(out, bytes, count)))
        return true;
    if (!out->has_head) {
        send_head(c, x, x->length ? &x->length : NULL);
        send_part(c, out->held, out->held_bytes);
    }
    return c->parser.method != HTTP_HEAD && send_part(c, bytes, count);
}

static void hold_error(struct exchange *x, struct outgoing *out)
{
    free(out->held);
    out->held = NULL;
    out->held_bytes = 0;
    x->type = TYPE_JSON;
    struct json j = {.out = open_memstream(&out->held, &out->held_bytes)};
    if (!j.out)
        return;
    json_object(&j, NULL);
    json_string(&j, "error", x->error);
    json_end(&j);
    fclose(j.out);
}

bool response_finish(struct exchange *x)
{
    struct connection *c = x->context;
    struct outgoing *out = &c->response;
    bool whole = true;
    if (!out->has_head) {
        if (x->error[0])
            hold_error(x, out);
        else if (x->missing[0])
            x->status = 206;
        send_head(c, x, &(uint64_t){out->held_bytes});
        send_part(c, out->held, out->held_bytes);
    } else if (c->parser.method != HTTP_HEAD) {
        whole = !x->error[0] && !x->missing[0] && (!x->length || x->length == out->sent_bytes);
        if (whole && out->chunked)
            transmit(c, "0\r\n\r\n", strlen("0\r\n\r\n"));
        if (whole && !out->broken && c->tls.is_unfinished)
            tls_set_unfinished(&c->tls, false);
    }
    bool keep = whole && out->keep && !out->broken;
    free(out->held);
    *out = (struct outgoing){0};
    return keep;
}
