/* See conditions.h. */
#include "access.h"
#include "http/http.h"

#include <base/assert.h>
#include <base/compare.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define DATE_FORMAT "%a, %d %b %Y %H:%M:%S GMT"
#define LAST_DATE_S 253402300799 /* the end of the year 9999 */

enum comparison { STRONG, WEAK };
enum match { MATCH_NO, MATCH_YES, MATCH_INVALID };

bool http_date(int64_t seconds, char text_out[HTTP_DATE_BYTES])
{
    const time_t time = seconds;
    struct tm parts;
    if (seconds < 0 || seconds > LAST_DATE_S || !gmtime_r(&time, &parts))
        return false;
    return strftime(text_out, HTTP_DATE_BYTES, DATE_FORMAT, &parts) > 0;
}

static bool parse_date(const char *text, int64_t *seconds_out)
{
    static const char *const formats[] = {DATE_FORMAT, "%A, %d-%b-%y %H:%M:%S GMT", "%a %b %e %H:%M:%S %Y"};
    for (size_t i = 0; i < COUNT_OF(formats); i++) {
        struct tm parts = {0};
        const char *end = strptime(text, formats[i], &parts);
        if (end && !*end) {
            *seconds_out = timegm(&parts);
            return true;
        }
    }
    return false;
}

/* `list` is `*`, or entity tags with commas between them. */
static enum match match_tags(const char *list, const struct version *version, enum comparison comparison)
{
    if (strcmp(list, "*") == 0)
        return version->exists ? MATCH_YES : MATCH_NO;
    enum match match = MATCH_NO;
    for (const char *at = list + strspn(list, ", \t"); *at; at += strspn(at, ", \t")) {
        const bool is_weak = strncmp(at, "W/", 2) == 0;
        if (is_weak)
            at += 2;
        if (*at++ != '"')
            return MATCH_INVALID;
        const size_t length = strcspn(at, "\"");
        if (!at[length])
            return MATCH_INVALID;
        const bool is_same = length && length == strlen(version->tag) && strncmp(at, version->tag, length) == 0;
        if (is_same && (!is_weak || comparison == WEAK))
            match = MATCH_YES;
        at += length + 1;
    }
    return match;
}

static bool is_read(const struct exchange *x)
{
    return strcmp(x->method, "GET") == 0;
}

bool conditions_guard_change(const struct exchange *x)
{
    const struct conditions *c = &x->conditions;
    return !is_read(x) && (c->if_match[0] || c->if_none_match[0] || c->if_unmodified_since[0]);
}

static bool refuse_failed(struct exchange *x, const char *header)
{
    return refuse(x, 412, "the condition %s does not hold; nothing was changed", header);
}

static bool refuse_tags(struct exchange *x, const char *header)
{
    return refuse(x, 400, "%s must be * or a list of entity tags, each in double quotes", header);
}

/* The RFC ignores a date that cannot be compared. For a change that would overwrite what the client meant to keep. */
static bool is_unmodified(struct exchange *x, const struct version *version)
{
    int64_t since_s;
    if (!parse_date(x->conditions.if_unmodified_since, &since_s))
        return is_read(x) || refuse(x, 400, "If-Unmodified-Since must be a date such as Sun, 06 Nov 1994 08:49:37 GMT");
    if (version->has_date)
        return version->modified_s <= since_s || refuse_failed(x, "If-Unmodified-Since");
    return is_read(x) || !version->exists ||
           refuse(x, 400, "this resource has no date for If-Unmodified-Since; use If-Match");
}

/* The headers that ask for the version which the client knows. */
static bool is_as_expected(struct exchange *x, const struct version *version)
{
    if (!x->conditions.if_match[0])
        return !x->conditions.if_unmodified_since[0] || is_unmodified(x, version);
    const enum match match = match_tags(x->conditions.if_match, version, STRONG);
    if (match == MATCH_INVALID)
        return refuse_tags(x, "If-Match");
    return match == MATCH_YES || refuse_failed(x, "If-Match");
}

static bool answer_not_modified(struct exchange *x, const struct version *version)
{
    ASSERT(is_read(x));
    x->status = 304;
    x->version = *version;
    return false;
}

bool conditions_hold(struct exchange *x, const struct version *version)
{
    const struct conditions *c = &x->conditions;
    int64_t since_s;
    ASSERT(version->exists || (!version->tag[0] && !version->has_date));
    if (!is_as_expected(x, version))
        return false;
    if (c->if_none_match[0]) {
        const enum match match = match_tags(c->if_none_match, version, WEAK);
        if (match == MATCH_INVALID)
            return refuse_tags(x, "If-None-Match");
        if (match == MATCH_NO)
            return true;
        if (is_read(x))
            return answer_not_modified(x, version);
        return refuse_failed(x, "If-None-Match");
    }
    if (is_read(x) && version->has_date && parse_date(c->if_modified_since, &since_s) && version->modified_s <= since_s)
        return answer_not_modified(x, version);
    return true;
}

/* Whether the part that the client has is of this version. */
static bool continues(const char *if_range, const struct version *version)
{
    int64_t date_s;
    if (!if_range[0])
        return true;
    if (if_range[0] == '"')
        return match_tags(if_range, version, STRONG) == MATCH_YES;
    return version->has_date && parse_date(if_range, &date_s) && date_s == version->modified_s;
}

/* Advances `*text`. A number that is too large counts as UINT64_MAX. */
static bool take_number(const char **text, uint64_t *number_out)
{
    char *end;
    if (!isdigit((unsigned char)**text))
        return false;
    *number_out = strtoull(*text, &end, 10);
    *text = end;
    return true;
}

/* Returns false for anything but one valid range of bytes. The whole is a correct answer to all of those. */
static bool parse_range(const char *text, uint64_t total, uint64_t *first_out, uint64_t *last_out)
{
    static const char unit[] = "bytes=";
    if (strncasecmp(text, unit, strlen(unit)) != 0)
        return false;
    text += strlen(unit);
    const bool has_first = take_number(&text, first_out);
    if (*text++ != '-')
        return false;
    *last_out = UINT64_MAX;
    const bool has_last = take_number(&text, last_out);
    if (*text)
        return false;
    if (has_first)
        return *first_out <= *last_out;
    *first_out = total - smaller(*last_out, total); /* the number counts from the end */
    *last_out = UINT64_MAX;
    return has_last && total > 0;
}

bool range_choose(struct exchange *x, const struct version *version, uint64_t total, struct range *range_out)
{
    uint64_t first, last;
    *range_out = (struct range){.count = total, .total = total};
    if (!parse_range(x->conditions.range, total, &first, &last) || !continues(x->conditions.if_range, version))
        return true;
    if (first >= total) {
        x->range = (struct range){.total = total};
        return refuse(x, 416, "the range is beyond the end; there are %llu bytes", (unsigned long long)total);
    }
    *range_out = x->range = (struct range){first, smaller(last, total - 1) - first + 1, total};
    x->status = 206;
    ASSERT(range_out->count > 0 && range_out->count <= total - first);
    return true;
}
