/* See headers.h. */
#include "headers.h"
#include "access.h"
#include "proxies.h"

#include <string.h>

struct kept {
    const char *name;
    char *text;
    size_t capacity;
    bool is_optional; /* the response is also correct without it */
};

static void keep(struct exchange *x, const struct kept *kept, const char *value, bool is_cut)
{
    const size_t used = strlen(kept->text);
    const int bytes = snprintf(kept->text + used, kept->capacity - used, "%s%s", used ? ", " : "", value);
    if (!is_cut && (size_t)bytes < kept->capacity - used)
        return;
    if (kept->is_optional)
        strlcpy(kept->text, "?", kept->capacity); /* which is no valid value */
    else
        refuse(x, 431, "the header %s exceeds %zu bytes", kept->name, kept->capacity - 1);
}

#define INTO(field) .text = (field), .capacity = sizeof(field)

void header_take(struct exchange *x, struct message_headers *headers, const char *name, const char *value, bool is_cut)
{
    struct conditions *conditions = &x->conditions;
    const struct kept all[] = {
        {"Authorization", INTO(x->authorization), .is_optional = true},
        {"Content-Encoding", INTO(headers->content_encoding)},
        {"Content-Range", INTO(headers->content_range)},
        {"Expect", INTO(headers->expect)},
        {"If-Match", INTO(conditions->if_match)},
        {"If-Modified-Since", INTO(conditions->if_modified_since), .is_optional = true},
        {"If-None-Match", INTO(conditions->if_none_match)},
        {"If-Range", INTO(conditions->if_range), .is_optional = true},
        {"If-Unmodified-Since", INTO(conditions->if_unmodified_since)},
        {"Range", INTO(conditions->range), .is_optional = true},
        {"Transfer-Encoding", INTO(headers->transfer_encoding)},
        {"Upload-Offset", INTO(headers->upload_offset)},
        {"X-Forwarded-For", INTO(headers->forwarded_for), .is_optional = !proxy_is_trusted(x->peer)},
        {"X-HTTP-Method", INTO(headers->method_override)},
        {"X-HTTP-Method-Override", INTO(headers->method_override)},
        {"X-Method-Override", INTO(headers->method_override)},
    };
    for (const struct kept *kept = all; kept < all + COUNT_OF(all); kept++) {
        if (strcasecmp(name, kept->name) != 0)
            continue;
        if (!value[0] && kept->text == conditions->if_match) /* as from a script whose variable is not set */
            refuse(x, 412, "If-Match names no entity tag; nothing was changed");
        if (value[0])
            keep(x, kept, value, is_cut);
    }
}

static bool is_absent_or(const char *text, const char *expected)
{
    return !text[0] || strcasecmp(text, expected) == 0;
}

/* `curl -C -` labels a whole upload with its range. */
static bool is_partial(const struct exchange *x, const struct message_headers *headers, const char *method)
{
    char whole[sizeof headers->content_range];
    const long long bytes = (long long)x->announced_bytes;
    snprintf(whole, sizeof whole, "bytes 0-%lld/%lld", bytes - 1, bytes);
    return !is_absent_or(headers->content_range, whole) || !is_absent_or(headers->upload_offset, "0") ||
           (x->conditions.range[0] && strcmp(method, "PUT") == 0);
}

/* Some clients name the character set here, which leaves the bytes as they are. */
static bool is_encoded(const struct message_headers *headers)
{
    return !is_absent_or(headers->content_encoding, "identity") && !is_absent_or(headers->content_encoding, "utf-8");
}

void headers_check(struct exchange *x, const struct message_headers *headers, const char *method)
{
    const bool has_body = x->announced_bytes || headers->transfer_encoding[0];
    if (!is_absent_or(headers->transfer_encoding, "chunked"))
        refuse(x, 501, "the only supported Transfer-Encoding is chunked");
    else if (!is_absent_or(headers->expect, "100-continue"))
        refuse(x, 417, "the only supported Expect is 100-continue");
    else if (!is_absent_or(headers->method_override, method))
        refuse(x, 400, "a header cannot override the method; send the request with the method itself");
    else if (strcmp(x->method, "GET") != 0 && is_partial(x, headers, method))
        refuse(x, 400, "an upload cannot be partial or resumed; send the whole body, without a range or offset");
    else if (has_body && is_encoded(headers))
        refuse(x, 415, "the body must be sent without a Content-Encoding");
}
