/* Sends responses. A short one is held back, so that an error can replace it. A long one is sent as it is written; if
 * it then fails, the connection is closed before the last chunk, which clients report as an error. */
#include "request.h"

#include <base/assert.h>
#include <stdlib.h>
#include <string.h>

#define HELD_BYTES_MAX (256u << 10)
#define FIXED_HEADERS                                                                                                  \
    "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n"                                                   \
    "Content-Security-Policy: default-src 'self'; style-src 'self' 'unsafe-inline'; img-src data:; "                   \
    "frame-ancestors 'none'\r\n"

static bool transmit(struct connection *c, const char *bytes, size_t count)
{
    c->tls.deadline = shoal_in_ms(TRANSFER_LIMIT_MS);
    c->response.broken = c->response.broken || !tls_write(&c->tls, bytes, count);
    return !c->response.broken;
}

static const char *extra_header(const struct exchange *x, char *text, size_t capacity)
{
    if (x->status == 206) {
        int length = snprintf(text, capacity, "Shoal-Missing: %s\r\n", x->missing);
        for (int i = 0; i < length - 2; i++)
            text[i] = text[i] < ' ' || text[i] > '~' ? '?' : text[i];
        return text;
    }
    if (x->gzipped)
        return "Content-Encoding: gzip\r\n";
    if (x->status == 401)
        return "WWW-Authenticate: Bearer\r\n";
    return x->status == 429 ? "Retry-After: 1\r\n" : "";
}

/* `length` is NULL if it is not known. */
static void send_head(struct connection *c, const struct exchange *x, const uint64_t *length)
{
    char head[1024], framing[48] = "", extra[sizeof x->missing + 32];
    struct outgoing *out = &c->response;
    ASSERT(!out->has_head);
    out->has_head = true;
    out->chunked = !length && c->parser.http_minor > 0;
    out->keep = c->request.complete && http_should_keep_alive(&c->parser) && (length || out->chunked);
    if (length)
        snprintf(framing, sizeof framing, "Content-Length: %lu\r\n", *length);
    int bytes =
        snprintf(head, sizeof head, "HTTP/1.1 %d %s\r\nContent-Type: %s\r\n%sConnection: %s\r\n%s" FIXED_HEADERS "\r\n",
                 x->status, http_status_str((enum http_status)x->status), x->type,
                 out->chunked ? "Transfer-Encoding: chunked\r\n" : framing, out->keep ? "keep-alive" : "close",
                 extra_header(x, extra, sizeof extra));
    ASSERT(bytes < (int)sizeof head);
    metrics_count_response(x->status);
    transmit(c, head, (size_t)bytes);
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
    x->gzipped = false;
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
    }
    bool keep = whole && out->keep && !out->broken;
    free(out->held);
    *out = (struct outgoing){0};
    return keep;
}
