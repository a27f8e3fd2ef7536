/* Error responses, bodies and query parameters. */
#include "access.h"
#include "http.h"

#include <abi/system_keys.h>
#include <base/assert.h>
#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

bool refuse(struct exchange *x, int status, const char *format, ...)
{
    va_list arguments;
    ASSERT(status >= 400);
    va_start(arguments, format);
    vsnprintf(x->error, sizeof x->error, format, arguments);
    va_end(arguments);
    x->status = status;
    return false;
}

bool succeeded(struct exchange *x, err_t err)
{
    static const struct {
        err_t err;
        int status;
        const char *text;
    } errors[] = {
        {E_INVALID, 400, "invalid argument"},
        {E_NO_RIGHT, 403, "this needs the admin role"},
        {E_NOT_FOUND, 404, "not found"},
        {E_BUSY, 409, "the lock is held"},
        {E_WRONG_TYPE, 409, "the name is in use by a semaphore, election or barrier"},
        {E_NOT_SUPPORTED, 409, "the cluster's upgrade is not finalized"},
        {E_CONFLICT, 412, "the condition does not hold; nothing was changed"},
        {E_TOO_LONG, 413, "the name or value is too long"},
        {E_NOT_DELIVERED, 503, "this node has no quorum or is overloaded; nothing was changed"},
        {E_NO_MEMORY, 503, "this node is out of memory"},
        {E_TIMED_OUT, 504, "the cluster did not answer in time"},
        {E_UNKNOWN, 504, "the cluster did not answer in time; a change may still be committed"},
        {E_FULL, 507, "a table of the cluster or of this node is full"},
    };
    for (size_t i = 0; i < COUNT_OF(errors); i++)
        if (errors[i].err == err)
            return refuse(x, errors[i].status, "%s", errors[i].text);
    return err == E_OK || refuse(x, 500, "%s", shoal_error_text(err));
}

bool refuse_errno(struct exchange *x, const char *path)
{
    static const struct {
        int error, status;
    } statuses[] = {{ENOENT, 404}, {ENOTDIR, 404},   {EACCES, 403},       {EPERM, 403}, {EROFS, 403},  {EEXIST, 409},
                    {EISDIR, 409}, {ENOTEMPTY, 409}, {ENAMETOOLONG, 400}, {ELOOP, 400}, {EINVAL, 400}, {ENOSPC, 507},
                    {EDQUOT, 507}, {ENOMEM, 507},    {EFBIG, 413},        {EIO, 503},   {ENOLCK, 503}};
    int status = 500;
    for (size_t i = 0; i < COUNT_OF(statuses); i++)
        if (statuses[i].error == errno)
            status = statuses[i].status;
    return refuse(x, status, "%s: %s", path, strerror(errno));
}

bool controlled(struct exchange *x, err_t err)
{
    if (err == E_NO_ENTRY)
        err = E_INVALID;
    else if (err == E_CONFLICT || err == E_IO)
        err = E_BUSY;
    if (succeeded(x, err))
        return true;
    return refuse(x, x->status, "%s", x->control.error);
}

static void note_missing(void *context, const char *text)
{
    struct exchange *x = context;
    if (!x->missing[0])
        strlcpy(x->missing, text, sizeof x->missing);
}

void watch_for_gaps(struct exchange *x)
{
    x->control.warn = note_missing;
    x->control.context = x;
}

static void add_warning(void *json, const char *text)
{
    json_string(json, NULL, text);
}

void begin_with_warnings(struct exchange *x)
{
    x->control.warn = add_warning;
    x->control.context = &x->json;
    json_object(&x->json, NULL);
    json_array(&x->json, "warnings");
}

static ssize_t write_body(void *exchange, const char *bytes, size_t count)
{
    struct exchange *x = exchange;
    return x->transport->write(x, bytes, count) ? (ssize_t)count : -1;
}

bool response_open(struct exchange *x)
{
    x->json.out = fopencookie(x, "w", (cookie_io_functions_t){.write = write_body});
    if (!x->json.out)
        return succeeded(x, E_NO_MEMORY);
    setvbuf(x->json.out, NULL, _IOFBF, 8192);
    return true;
}

void response_stream(struct exchange *x)
{
    x->streamed = true;
    (void)x->transport->write(x, "", 0); /* a later write fails too */
}

bool body_collect(struct exchange *x, uint32_t limit)
{
    char part[PART_BYTES];
    for (ssize_t count = 1; count > 0;) {
        if (x->announced_bytes <= limit) {
            count = x->transport->read(x, part);
            if (count < 0)
                return false;
        }
        if (x->announced_bytes > limit || x->body_bytes + (size_t)count > limit)
            return refuse(x, 413, "the request body exceeds %u bytes", limit);
        char *grown = realloc(x->body, x->body_bytes + (size_t)count + 1);
        if (!grown)
            return succeeded(x, E_NO_MEMORY);
        x->body = grown;
        memcpy(x->body + x->body_bytes, part, (size_t)count);
        x->body_bytes += (size_t)count;
        x->body[x->body_bytes] = 0;
    }
    return true;
}

bool url_decode(struct exchange *x, const char *from, size_t bytes, char *to, size_t capacity)
{
    size_t used = 0;
    for (size_t i = 0; i < bytes; i++) {
        char c = from[i];
        if (c == '%') {
            if (bytes - i < 3 || !isxdigit((unsigned char)from[i + 1]) || !isxdigit((unsigned char)from[i + 2]))
                return refuse(x, 400, "invalid percent-encoding in the URL");
            c = (char)strtol((char[]){from[i + 1], from[i + 2], 0}, NULL, 16);
            i += 2;
        }
        if (c == 0 || used == capacity - 1)
            return refuse(x, 400, "a name has at most %lu bytes and no zero byte", capacity - 1);
        to[used++] = c;
    }
    to[used] = 0;
    return true;
}

static const char *next_item(const char *list, const char *separator)
{
    list += strcspn(list, separator);
    return list + strspn(list, separator);
}

bool query_check(struct exchange *x, const char *known)
{
    for (const char *at = x->query; *at; at = next_item(at, "&")) {
        size_t length = strcspn(at, "=&");
        const char *word = known;
        while (*word && (strcspn(word, " ") != length || strncmp(word, at, length) != 0))
            word = next_item(word, " ");
        if (!*word)
            return refuse(x, 400, "unknown parameter '%.*s'; known: %s", (int)length, at, *known ? known : "none");
        if (at[length] != '=')
            return refuse(x, 400, "parameter '%.*s' has no value", (int)length, at);
    }
    return true;
}

static const char *query_find(const struct exchange *x, const char *name)
{
    size_t length = strlen(name);
    for (const char *at = x->query; *at; at = next_item(at, "&"))
        if (strncmp(at, name, length) == 0 && at[length] == '=')
            return at + length + 1;
    return NULL;
}

bool query_text(struct exchange *x, const char *name, char value[SHOAL_KEY_MAX + 1])
{
    const char *found = query_find(x, name);
    return url_decode(x, found, found ? strcspn(found, "&") : 0, value, SHOAL_KEY_MAX + 1);
}

bool query_number(struct exchange *x, const char *name, uint64_t least, uint64_t most, uint64_t *value)
{
    char *end;
    const char *found = query_find(x, name);
    if (!found)
        return true;
    errno = 0;
    *value = strtoull(found, &end, 10);
    if (errno || !isdigit((unsigned char)*found) || (*end && *end != '&') || *value < least || *value > most)
        return refuse(x, 400, "%s must be a number from %llu to %llu", name, (unsigned long long)least,
                      (unsigned long long)most);
    return true;
}

bool query_flag(struct exchange *x, const char *name, bool *value)
{
    const char *found = query_find(x, name);
    size_t length = found ? strcspn(found, "&") : 0;
    if (length && (strncmp(found, "true", length) == 0 || strncmp(found, "false", length) == 0)) {
        *value = found[0] == 't';
        return true;
    }
    uint64_t number = *value;
    bool valid = query_number(x, name, 0, 1, &number);
    *value = number == 1;
    return valid;
}

void json_fence(struct json *j, uint64_t fence)
{
    char digits[24];
    snprintf(digits, sizeof digits, "%llu", (unsigned long long)fence);
    json_string(j, "fence", digits);
}

bool is_internal(const char *name)
{
    return is_system_key(name, strlen(name));
}
