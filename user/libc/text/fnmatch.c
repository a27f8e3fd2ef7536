/* Shell patterns. newlib's fnmatch lacks character classes, and musl's ignores the backslashes with which a shell
 * quotes characters inside brackets. */
#define _GNU_SOURCE
#include <fnmatch.h>
#include <limits.h>
#include <stdbool.h>
#include <string.h>
#include <wchar.h>
#include <wctype.h>

/* A byte that is invalid in the locale stands for itself. */
static wint_t take_character(const char **text, int flags)
{
    wchar_t character = (unsigned char)**text, wide;
    long length = character < 0x80 ? 1 : (long)mbrtowc(&wide, *text, strnlen(*text, MB_LEN_MAX), &(mbstate_t){0});
    if (length > 1)
        character = wide;
    *text += length > 1 ? length : 1;
    return flags & FNM_CASEFOLD ? towlower((wint_t)character) : (wint_t)character;
}

static wint_t take_quoted(const char **pattern, int flags)
{
    if (**pattern == '\\' && (*pattern)[1] && !(flags & FNM_NOESCAPE))
        ++*pattern;
    return take_character(pattern, flags);
}

/* In the C locale, [.x.] and [=x=] both mean x. */
static wint_t take_range_end(const char **pattern, int flags)
{
    const char *at = *pattern;
    if (at[0] != '[' || (at[1] != '.' && at[1] != '=') || !at[2] || at[3] != at[1] || at[4] != ']')
        return take_quoted(pattern, flags);
    *pattern += 5;
    at += 2;
    return take_character(&at, flags);
}

/* Consumes one class, range or character of a bracket expression. */
static bool member_matches(const char **pattern, wint_t character, int flags)
{
    char name[16] = "";
    size_t length = strncmp(*pattern, "[:", 2) == 0 ? strspn(*pattern + 2, "abcdefghijklmnopqrstuvwxyz") : 0;
    if (length > 0 && length < sizeof name && strncmp(*pattern + 2 + length, ":]", 2) == 0) {
        memcpy(name, *pattern + 2, length);
        *pattern += length + 4;
        return iswctype(character, wctype(name)) ||
               (flags & FNM_CASEFOLD && iswctype(towupper(character), wctype(name)));
    }
    wint_t low = take_range_end(pattern, flags), high = low;
    if (**pattern == '-' && (*pattern)[1] && (*pattern)[1] != ']') {
        ++*pattern;
        high = take_range_end(pattern, flags);
    }
    return low <= character && character <= high;
}

/* Consumes one element other than a star. Only a literal matches a `reserved` character. */
static bool element_matches(const char **pattern, wint_t character, bool reserved, int flags)
{
    const char *at = *pattern + 1;
    if (**pattern == '?') {
        *pattern = at;
        return !reserved;
    }
    if (**pattern != '[')
        return take_quoted(pattern, flags) == character;
    bool negated = *at == '!' || *at == '^', found = false;
    if (negated)
        at++;
    for (const char *first = at; *at && (*at != ']' || at == first);)
        found |= member_matches(&at, character, flags);
    if (!*at) /* without its end, the bracket is a literal */
        return take_quoted(pattern, flags) == character;
    *pattern = at + 1;
    return !reserved && found != negated;
}

int fnmatch(const char *pattern, const char *text, int flags)
{
    const char *start = text, *after_star = NULL, *star_end = NULL;
    const bool paths = flags & FNM_PATHNAME;
    for (;;) {
        bool hidden = flags & FNM_PERIOD && *text == '.' && (text == start || (paths && text[-1] == '/'));
        bool reserved = hidden || (paths && *text == '/');
        if (*pattern == '*') {
            if (hidden)
                return FNM_NOMATCH;
            after_star = ++pattern;
            star_end = text;
            continue;
        }
        if (!*pattern && (!*text || (flags & FNM_LEADING_DIR && *text == '/')))
            return 0;
        if (*pattern && *text && element_matches(&pattern, take_character(&text, flags), reserved, flags))
            continue;
        if (!after_star || !*star_end || (paths && *star_end == '/'))
            return FNM_NOMATCH;
        take_character(&star_end, flags); /* the last star takes one more character */
        pattern = after_star;
        text = star_end;
    }
}
