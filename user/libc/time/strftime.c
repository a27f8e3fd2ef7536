/* strftime and wcsftime: musl's conversions, with the flags, widths and letters that GNU systems add and scripts use.
 */
#define _GNU_SOURCE
#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <wchar.h>

#include "time/zone.h"

#define WIDTH_MAX (1u << 30)

/* The output, and likewise the format, is of wchar_t if `wide`. */
struct output {
    void *to;
    size_t length, room;
    bool wide;
};

struct conversion {
    int padding; /* the flag: _, - or 0 */
    bool upper, swap_case, plus;
    size_t width;
    wint_t letter;
};

static void put(struct output *out, wint_t character)
{
    if (out->length < out->room && out->wide)
        ((wchar_t *)out->to)[out->length] = (wchar_t)character;
    else if (out->length < out->room)
        ((char *)out->to)[out->length] = (char)character;
    out->length++;
}

static wint_t format_at(const struct output *out, const void *format, size_t at)
{
    return out->wide ? (wint_t)((const wchar_t *)format)[at] : ((const unsigned char *)format)[at];
}

static bool is_one_of(wint_t character, const char *set)
{
    return character > 0 && character < 0x80 && strchr(set, (int)character);
}

/* Leaves *at on the letter. */
static struct conversion parse(const struct output *out, const void *format, size_t *at)
{
    struct conversion c = {0};
    c.letter = format_at(out, format, ++*at);
    for (; is_one_of(c.letter, "_-0^#+"); c.letter = format_at(out, format, ++*at)) {
        c.upper |= c.letter == '^';
        c.swap_case |= c.letter == '#';
        c.plus |= c.letter == '+';
        if (is_one_of(c.letter, "_-0"))
            c.padding = (int)c.letter;
    }
    for (; is_one_of(c.letter, "0123456789"); c.letter = format_at(out, format, ++*at))
        c.width = MIN(c.width * 10 + c.letter - '0', WIDTH_MAX);
    if (c.letter == 'E' || c.letter == 'O')
        c.letter = format_at(out, format, ++*at);
    return c;
}

/* NULL: there is no such letter. */
static const char *text_of(const struct conversion *c, const struct tm *time, char (*buffer)[100])
{
    size_t length;
    struct tm copy = *time;
    char posix[32];
    if (is_one_of(c->letter, "CFGY") && c->width && c->width < sizeof *buffer / 2 && c->padding != '_' &&
        c->padding != '-') {
        snprintf(posix, sizeof posix, "%%%c%zu%c", c->plus ? '+' : '0', c->width, (int)c->letter);
        return __strftime_l(*buffer, sizeof *buffer, posix, time, NULL) ? *buffer : NULL;
    }
    switch (c->letter) {
    case 'k':
    case 'l':
        return __strftime_fmt_1(buffer, &length, c->letter == 'k' ? 'H' : 'I', time, NULL, c->padding ?: '_');
    case 'P':
        return time->tm_hour < 12 ? "am" : "pm";
    case 's':
        snprintf(*buffer, sizeof *buffer, "%lld", (long long)mktime(&copy));
        return *buffer;
    default:
        return __strftime_fmt_1(buffer, &length, (int)c->letter, time, NULL, c->padding);
    }
}

static void put_text(struct output *out, const struct conversion *c, const char *text)
{
    const bool zeros = c->padding ? c->padding == '0' : is_one_of(c->letter, "CdgGHIjmMSuUVwWyY");
    const bool lower = c->letter == 'P' || (c->swap_case && is_one_of(c->letter, "pZ"));
    const bool upper = c->upper || (c->swap_case && is_one_of(c->letter, "aAbBh"));
    for (size_t length = strlen(text); length < c->width && out->length < out->room; length++)
        put(out, zeros ? '0' : ' ');
    for (const unsigned char *at = (const unsigned char *)text; *at; at++) {
        int character = *at;
        if (lower)
            character = tolower(character);
        else if (upper)
            character = toupper(character);
        put(out, (wint_t)character);
    }
}

static size_t format_time(struct output out, const void *format, const struct tm *time)
{
    for (size_t at = 0; format_at(&out, format, at); at++) {
        char buffer[100];
        const size_t start = at;
        if (format_at(&out, format, at) == '%') {
            const struct conversion c = parse(&out, format, &at);
            const char *text = text_of(&c, time, &buffer);
            if (!c.letter)
                at--;
            if (text) {
                put_text(&out, &c, text);
                continue;
            }
        }
        for (size_t i = start; i <= at; i++)
            put(&out, format_at(&out, format, i));
    }
    const size_t length = out.length;
    out.length = out.room ? MIN(length, out.room - 1) : 0;
    put(&out, 0);
    return length < out.room ? length : 0;
}

size_t strftime(char *restrict to, size_t room, const char *restrict format, const struct tm *restrict time)
{
    return format_time((struct output){.to = to, .room = room}, format, time);
}

size_t wcsftime(wchar_t *restrict to, size_t room, const wchar_t *restrict format, const struct tm *restrict time)
{
    return format_time((struct output){.to = to, .room = room, .wide = true}, format, time);
}

/* All locales have the same calendar. */
size_t strftime_l(char *restrict to, size_t room, const char *restrict format, const struct tm *restrict time,
                  locale_t locale)
{
    return strftime(to, room, format, time);
}

size_t wcsftime_l(wchar_t *restrict to, size_t room, const wchar_t *restrict format, const struct tm *restrict time,
                  locale_t locale)
{
    return wcsftime(to, room, format, time);
}
