/* A request's body as JSON. Scripts write JSON with printf, so some text outside RFC 8259 is accepted: a byte order
 * mark, strings with raw control characters or bytes that are not UTF-8, and numbers with leading zeros or a
 * final point. Members keep their order, and a repeated name is kept too. */
#include "http/http.h"

#include <base/assert.h>
#include <ctype.h>
#include <float.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

#define BYTE_ORDER_MARK "\xef\xbb\xbf"

/* Replaces leading zeros and a final point by blanks. Returns the number's last character. */
static char *relax_number(char *number)
{
    char *last = number + strspn(number, "0123456789+-.eE") - 1;
    const bool is_negative = *number == '-';
    for (char *digit = is_negative ? number + 1 : number; digit[0] == '0' && isdigit((unsigned char)digit[1]);
         digit++) {
        *digit = is_negative ? '-' : ' ';
        *number++ = ' ';
    }
    if (*last == '.')
        *last = ' ';
    return last;
}

/* Blanks out what yyjson has no option for, so positions stay the same. Returns false if a string contains \u0000. */
static bool relax(char *text)
{
    bool in_string = false;
    if (strncmp(text, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)) == 0)
        memset(text, ' ', strlen(BYTE_ORDER_MARK));
    for (char *at = text; *at; at++) {
        if (*at == '"')
            in_string = !in_string;
        else if (!in_string && (*at == '-' || isdigit((unsigned char)*at)))
            at = relax_number(at);
        else if (!in_string && (unsigned char)*at < ' ')
            *at = ' ';
        else if (*at == '\\' && at[1] && strncmp(++at, "u0000", strlen("u0000")) == 0)
            return false;
    }
    return true;
}

static bool parse(struct exchange *x)
{
    const yyjson_read_flag flags = YYJSON_READ_ALLOW_INVALID_UNICODE | YYJSON_READ_BIGNUM_AS_RAW;
    yyjson_read_err error;
    if (strlen(x->body) != x->body_bytes)
        return refuse(x, 400, "the body must be UTF-8 text without zero bytes");
    if (!relax(x->body))
        return refuse(x, 400, "a string must not contain \\u0000");
    x->document = yyjson_read_opts(x->body, x->body_bytes, flags, NULL, &error);
    if (x->document)
        return yyjson_is_obj(yyjson_doc_get_root(x->document)) || refuse(x, 400, "the body must be a JSON object");
    if (error.code == YYJSON_READ_ERROR_MEMORY_ALLOCATION)
        return succeeded(x, E_NO_MEMORY);
    return refuse(x, 400, "invalid JSON at byte %zu: %s", error.pos, error.msg);
}

yyjson_val *body_json(struct exchange *x)
{
    ASSERT(x->body && !x->document);
    return parse(x) ? yyjson_doc_get_root(x->document) : NULL;
}

static void write_real(double number, char text_out[NUMBER_BYTES])
{
    for (int digits = DBL_DIG; digits <= DBL_DECIMAL_DIG; digits++) {
        snprintf(text_out, NUMBER_BYTES, "%.*g", digits, number);
        if (strtod(text_out, NULL) == number)
            return;
    }
}

const char *body_number_text(yyjson_val *value, char buffer[NUMBER_BYTES])
{
    if (yyjson_is_uint(value))
        snprintf(buffer, NUMBER_BYTES, "%llu", (unsigned long long)yyjson_get_uint(value));
    else if (yyjson_is_sint(value))
        snprintf(buffer, NUMBER_BYTES, "%lld", (long long)yyjson_get_sint(value));
    else if (yyjson_is_real(value))
        write_real(yyjson_get_real(value), buffer);
    else
        return yyjson_get_raw(value); /* a number that is too large for those types */
    return buffer;
}

void body_json_free(struct exchange *x)
{
    yyjson_doc_free(x->document);
    x->document = NULL;
}
