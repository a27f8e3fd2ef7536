/* The calendar functions for object files of SDK 0.1 and 0.2, whose struct tm has no tm_gmtoff and tm_zone. They keep
 * the plain symbols; <time.h> gives the present functions other ones. */
#define _GNU_SOURCE
#include <stddef.h>
#include <string.h>
#include <time.h>
#include <wchar.h>

#define SHORT_BYTES (offsetof(struct tm, tm_isdst) + sizeof(int))

#define OLD(type, name, parameters)                                                                                    \
    __attribute__((weak)) type short_##name parameters __asm__(#name);                                                 \
    type short_##name parameters

static struct tm widened(const void *time)
{
    struct tm full = {0};
    return *(struct tm *)memcpy(&full, time, SHORT_BYTES);
}

/* For %z and %Z, which mean the local zone. */
static struct tm in_local_zone(const void *time)
{
    struct tm full = widened(time), local = full;
    mktime(&local);
    full.tm_gmtoff = local.tm_gmtoff;
    return full;
}

static time_t normalise(time_t (*convert)(struct tm *), void *time)
{
    struct tm full = widened(time);
    const time_t seconds = convert(&full);
    memcpy(time, &full, SHORT_BYTES);
    return seconds;
}

OLD(time_t, mktime, (void *time))
{
    return normalise(mktime, time);
}

OLD(time_t, timegm, (void *time))
{
    return normalise(timegm, time);
}

OLD(void *, gmtime_r, (const time_t *seconds, void *time))
{
    struct tm full;
    return gmtime_r(seconds, &full) ? memcpy(time, &full, SHORT_BYTES) : NULL;
}

OLD(void *, localtime_r, (const time_t *seconds, void *time))
{
    struct tm full;
    return localtime_r(seconds, &full) ? memcpy(time, &full, SHORT_BYTES) : NULL;
}

OLD(size_t, strftime, (char *to, size_t room, const char *format, const void *time))
{
    const struct tm full = in_local_zone(time);
    return strftime(to, room, format, &full);
}

OLD(size_t, wcsftime, (wchar_t * to, size_t room, const wchar_t *format, const void *time))
{
    const struct tm full = in_local_zone(time);
    return wcsftime(to, room, format, &full);
}

OLD(char *, strptime, (const char *text, const char *format, void *time))
{
    struct tm full = widened(time);
    char *end = strptime(text, format, &full);
    memcpy(time, &full, SHORT_BYTES);
    return end;
}

OLD(size_t, strftime_l, (char *to, size_t room, const char *format, const void *time, locale_t locale))
{
    return short_strftime(to, room, format, time);
}

OLD(size_t, wcsftime_l, (wchar_t * to, size_t room, const wchar_t *format, const void *time, locale_t locale))
{
    return short_wcsftime(to, room, format, time);
}

OLD(char *, strptime_l, (const char *text, const char *format, void *time, locale_t locale))
{
    return short_strptime(text, format, time);
}
