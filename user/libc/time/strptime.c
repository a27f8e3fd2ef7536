/* strptime. newlib's reads numbers of any length and value. musl's lacks %F, %s, %z and the week numbers, and leaves
 * tm_wday and tm_yday unset. This one gives glibc's results. */
#define _GNU_SOURCE
#include <ctype.h>
#include <langinfo.h>
#include <stdbool.h>
#include <stdckdint.h>
#include <string.h>
#include <strings.h>
#include <time.h>

/* What has been read, apart from the fields of `time`. */
struct reading {
    const char *at;
    struct tm *time;
    int century, week; /* -1: not read */
    int first_weekday; /* of `week` */
    bool short_year, twelve_hours, afternoon;
    bool has_date, has_month, has_day, has_weekday, has_day_of_year;
};

static void skip_spaces(struct reading *r)
{
    while (isspace((unsigned char)*r->at))
        r->at++;
}

/* Stops before a digit that would make the number too large. Stores it minus `bias`. */
static bool number(struct reading *r, int least, int most, int digits, int bias, int *out)
{
    int value = 0;
    skip_spaces(r);
    if (!isdigit((unsigned char)*r->at))
        return false;
    do
        value = value * 10 + *r->at++ - '0';
    while (--digits && value * 10 <= most && isdigit((unsigned char)*r->at));
    if (value < least || value > most)
        return false;
    *out = value - bias;
    return true;
}

static bool word(struct reading *r, nl_item item)
{
    const char *text = nl_langinfo(item);
    const bool found = strncasecmp(r->at, text, strlen(text)) == 0;
    r->at += found ? strlen(text) : 0;
    return found;
}

static bool name(struct reading *r, nl_item full, nl_item abbreviated, int count, int *out)
{
    for (int i = 0; i < count; i++)
        if (word(r, full + i) || word(r, abbreviated + i)) {
            *out = i;
            return true;
        }
    return false;
}

/* Z, +hh, +hhmm or +hh:mm. */
static bool offset(struct reading *r)
{
    int digits = 0, value = 0;
    skip_spaces(r);
    const char sign = *r->at;
    if (sign != 'Z' && sign != '+' && sign != '-')
        return false;
    for (r->at++; sign != 'Z' && digits < 4 && isdigit((unsigned char)*r->at);) {
        value = value * 10 + *r->at++ - '0';
        if (++digits == 2 && *r->at == ':' && isdigit((unsigned char)r->at[1]))
            r->at++;
    }
    value *= digits == 2 ? 100 : 1;
    if (sign != 'Z' && ((digits != 2 && digits != 4) || value % 100 >= 60))
        return false;
    r->time->tm_gmtoff = (sign == '-' ? -60L : 60L) * (value / 100 * 60 + value % 100);
    return true;
}

static bool seconds_since_1970(struct reading *r)
{
    time_t seconds = 0;
    if (!isdigit((unsigned char)*r->at))
        return false;
    while (isdigit((unsigned char)*r->at))
        if (ckd_mul(&seconds, seconds, 10) || ckd_add(&seconds, seconds, *r->at++ - '0'))
            return false;
    return localtime_r(&seconds, r->time);
}

static const char *expansion_of(char letter)
{
    static const char letters[] = "cDFrRTxX";
    static const char *const formats[] = {
        "%a %b %e %H:%M:%S %Y", "%m/%d/%y", "%Y-%m-%d", "%I:%M:%S %p", "%H:%M", "%H:%M:%S", "%m/%d/%y", "%H:%M:%S"};
    const char *found = letter ? strchr(letters, letter) : NULL;
    return found ? formats[found - letters] : NULL;
}

static bool date_field(struct reading *r, char letter)
{
    struct tm *t = r->time;
    r->has_date = true;
    switch (letter) {
    case 'b':
    case 'B':
    case 'h':
        return r->has_month = name(r, MON_1, ABMON_1, 12, &t->tm_mon);
    case 'm':
        return r->has_month = number(r, 1, 12, 2, 1, &t->tm_mon);
    case 'd':
    case 'e':
        return r->has_day = number(r, 1, 31, 2, 0, &t->tm_mday);
    case 'C':
        return number(r, 0, 99, 2, 0, &r->century);
    case 'y':
        r->short_year = number(r, 0, 99, 2, 0, &t->tm_year);
        t->tm_year += r->short_year && t->tm_year < 69 ? 100 : 0;
        return r->short_year;
    case 'Y':
        r->short_year = false;
        return number(r, 0, 9999, 4, 1900, &t->tm_year);
    default:
        return false;
    }
}

static bool field(struct reading *r, char letter)
{
    struct tm *t = r->time;
    int value;
    switch (letter) {
    case '%':
        return *r->at++ == '%';
    case 'n':
    case 't':
        skip_spaces(r);
        return true;
    case 'a':
    case 'A':
        return r->has_weekday = name(r, DAY_1, ABDAY_1, 7, &t->tm_wday);
    case 'w':
        return r->has_weekday = number(r, 0, 6, 1, 0, &t->tm_wday);
    case 'u':
        r->has_weekday = number(r, 1, 7, 1, 0, &value);
        if (r->has_weekday)
            t->tm_wday = value % 7;
        return r->has_weekday;
    case 'j':
        return r->has_day_of_year = number(r, 1, 366, 3, 1, &t->tm_yday);
    case 'U':
    case 'W':
        r->first_weekday = letter == 'W';
        return number(r, 0, 53, 2, 0, &r->week);
    case 'V': /* the ISO week and its year are checked, and set nothing */
        return number(r, 0, 53, 2, 0, &value);
    case 'g':
        return number(r, 0, 99, 2, 0, &value);
    case 'G':
        value = (int)strspn(r->at, "0123456789");
        r->at += value;
        return value;
    case 'H':
    case 'k':
        r->twelve_hours = false;
        return number(r, 0, 23, 2, 0, &t->tm_hour);
    case 'I':
    case 'l':
        r->twelve_hours = number(r, 1, 12, 2, 0, &value);
        if (r->twelve_hours)
            t->tm_hour = value % 12;
        return r->twelve_hours;
    case 'p':
    case 'P':
        r->afternoon = word(r, PM_STR);
        return r->afternoon || word(r, AM_STR);
    case 'M':
        return number(r, 0, 59, 2, 0, &t->tm_min);
    case 'S':
        return number(r, 0, 61, 2, 0, &t->tm_sec);
    case 's':
        return seconds_since_1970(r);
    case 'z':
        return offset(r);
    case 'Z': /* any word */
        skip_spaces(r);
        r->at += strcspn(r->at, " \t\n\v\f\r");
        return true;
    default:
        return date_field(r, letter);
    }
}

static bool read_format(struct reading *r, const char *format)
{
    for (; *format; format++) {
        if (isspace((unsigned char)*format)) {
            skip_spaces(r);
        } else if (*format != '%') {
            if (*r->at++ != *format)
                return false;
        } else {
            format += 1 + strspn(format + 1, "_-^#+0123456789");
            if (*format == 'E' || *format == 'O')
                format++;
            if (!(expansion_of(*format) ? read_format(r, expansion_of(*format)) : field(r, *format)))
                return false;
        }
    }
    return true;
}

static struct tm normalised(int year, int month, int day)
{
    struct tm date = {.tm_year = year, .tm_mon = month, .tm_mday = day};
    timegm(&date);
    return date;
}

/* False if the year has no such day. */
static bool date_from_day_of_year(const struct reading *r)
{
    struct tm *t = r->time;
    const struct tm date = normalised(t->tm_year, 0, t->tm_yday + 1);
    if (!r->has_month)
        t->tm_mon = date.tm_mon;
    if (!r->has_day)
        t->tm_mday = date.tm_mday;
    return date.tm_year == t->tm_year;
}

/* Fills in the fields that follow from the others. */
static bool complete(struct reading *r)
{
    struct tm *t = r->time;
    t->tm_hour += r->twelve_hours && r->afternoon ? 12 : 0;
    if (r->century >= 0)
        t->tm_year = (r->century - 19) * 100 + (r->short_year ? t->tm_year % 100 : 0);
    const bool has_week = r->week >= 0 && r->has_weekday;
    if (has_week && !r->has_day_of_year) {
        const int first_week_starts = (7 + r->first_weekday - normalised(t->tm_year, 0, 1).tm_wday) % 7;
        t->tm_yday = first_week_starts + (r->week - 1) * 7 + (t->tm_wday - r->first_weekday + 7) % 7;
    }
    if ((has_week || (r->has_day_of_year && r->has_date)) && !(r->has_month && r->has_day) && !date_from_day_of_year(r))
        return false;
    if (r->has_date && (unsigned)t->tm_mon < 12) {
        const struct tm first = normalised(t->tm_year, t->tm_mon, 1);
        if (!r->has_weekday)
            t->tm_wday = (int)(((first.tm_wday + t->tm_mday - 1L) % 7 + 7) % 7);
        if (!r->has_day_of_year && !has_week)
            t->tm_yday = (int)(first.tm_yday + t->tm_mday - 1L);
    }
    return true;
}

char *strptime(const char *restrict text, const char *restrict format, struct tm *restrict time)
{
    struct reading r = {.at = text, .time = time, .century = -1, .week = -1};
    return read_format(&r, format) && complete(&r) ? (char *)r.at : NULL;
}

char *strptime_l(const char *restrict text, const char *restrict format, struct tm *restrict time, locale_t locale)
{
    return strptime(text, format, time);
}
