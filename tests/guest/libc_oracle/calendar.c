/* strftime, strptime, mktime and localtime, in zones that are rules and zones that are files. */
#include "oracle.h"

#include <time.h>

#pragma GCC diagnostic ignored "-Wformat-nonliteral"

#define YEAR_S 31556952ll

/* Changes the zone now and then. glibc applies the rule of a TZ string only from 1970 on. On Debian 13 it has no file
 * for EST5EDT, and lacks that zone's earlier names. */
static const char *draw_moment(time_t *moment_out)
{
    static const char *const zones[] = {"UTC0",
                                        "CET-1CEST,M3.5.0,M10.5.0/3",
                                        "<+0545>-5:45",
                                        "NZST-12NZDT,M9.5.0,M4.1.0/3",
                                        "Europe/Berlin",
                                        "America/New_York",
                                        "Australia/Lord_Howe",
                                        "Asia/Kolkata",
                                        "America/Sao_Paulo",
                                        "EST5EDT",
                                        ":Europe/London",
                                        "Africa/Casablanca"};
    static const char *zone;
    if (!zone || below(20) == 0) {
        setenv("TZ", zone = PICK(zones), 1);
        tzset();
    }
    const time_t first = strchr(zone, ',') || !strcmp(zone, "EST5EDT") ? YEAR_S : -60 * YEAR_S;
    *moment_out = first + (time_t)(draw() % (uint64_t)(130 * YEAR_S - first));
    return zone;
}

static const char *fields(const struct tm *t)
{
    static char text[120];
    snprintf(text, sizeof text, "%d-%d-%d %d:%d:%d day %d %d summer %d offset %ld", t->tm_year, t->tm_mon, t->tm_mday,
             t->tm_hour, t->tm_min, t->tm_sec, t->tm_wday, t->tm_yday, t->tm_isdst, t->tm_gmtoff);
    return text;
}

static void draw_conversion(char *format)
{
    static const char *const flags[] = {"", "", "", "-", "_", "0", "^", "#", "6", "_6", "06"};
    static const char plain[] = "aAbBCdegGhHIjklmMpSuUVwWyYZ", compound[] = "cDFnPrRstTxXz%Q";
    if (below(3)) {
        const char *flag = PICK(flags);
        sprintf(strchr(format, 0), "%%%s%c ", flag, plain[below(sizeof plain - 1)]);
    } else {
        sprintf(strchr(format, 0), "%%%c:", compound[below(sizeof compound - 1)]);
    }
}

void case_strftime(void)
{
    char format[80] = "", text[200];
    time_t moment;
    struct tm local;
    const char *zone = draw_moment(&moment);
    const size_t room = below(8) ? sizeof text : below(20);
    for (unsigned left = 1 + below(4); left; left--)
        draw_conversion(format);
    const size_t length = strftime(text, room, format, localtime_r(&moment, &local));
    result("strftime %s %lld [%s] [%.*s] %zu", zone, (long long)moment, format, (int)length, text, length);
}

void case_strptime(void)
{
    static const char *const formats[] = {"%Y%m%d",
                                          "%Y-%m-%dT%H:%M:%S%z",
                                          "%F %T",
                                          "%d/%b/%Y:%H:%M:%S %z",
                                          "%a, %e %B %y %R",
                                          "%D %r",
                                          "%c",
                                          "%s",
                                          "%Y %j",
                                          "%Y %U %w",
                                          "%Y %W %a",
                                          "%C%y.%m.%d",
                                          "%I%p",
                                          "%k:%M %Z",
                                          "%H%M%S",
                                          "%x%n%X",
                                          "%G-W%V-%u",
                                          "%b %d %%",
                                          "%y%m%d%H%M"};
    static const char wrong[] = "0139 :-xZ";
    char text[100];
    time_t moment;
    struct tm local, read = {.tm_mday = 1};
    draw_moment(&moment);
    const char *format = PICK(formats);
    const size_t length = strftime(text, sizeof text, format, localtime_r(&moment, &local));
    const size_t spoiled = below(60);
    const char character = wrong[below(sizeof wrong)];
    if (spoiled < length && !strpbrk(format, "jUW")) /* glibc accepts a day that the year does not have */
        text[spoiled] = character;
    const char *end = strptime(text, format, &read);
    result("strptime [%s] [%s] %td %s", format, text, end ? end - text : -1, end ? fields(&read) : "");
}

static bool is_near_a_change(time_t moment)
{
    struct tm before, after;
    localtime_r(&(time_t){moment - 7200}, &before);
    localtime_r(&(time_t){moment + 7200}, &after);
    return before.tm_gmtoff != after.tm_gmtoff;
}

/* What glibc makes of a local time that is skipped or occurs twice depends on its earlier calls. */
void case_mktime(void)
{
    time_t moment;
    struct tm local;
    const char *zone = draw_moment(&moment);
    localtime_r(&moment, &local);
    result("localtime %s %lld %s %s", zone, (long long)moment, fields(&local), local.tm_zone);
    struct tm moved = local, universal;
    result("mktime back %d", mktime(&local) == moment || is_near_a_change(moment));
    moved.tm_mon += (int)below(30);
    moved.tm_mday += (int)below(200) - 100;
    moved.tm_min += (int)below(5000) - 2500;
    moved.tm_sec += (int)below(200) - 100;
    moved.tm_isdst = -1;
    universal = moved;
    moment = mktime(&moved);
    result("mktime %lld %s", is_near_a_change(moment) ? 0 : (long long)moment,
           is_near_a_change(moment) ? "" : fields(&moved));
    universal.tm_year += (int)below(20000) - 10000;
    moment = timegm(&universal);
    result("timegm %lld %s", (long long)moment, fields(&universal));
}
