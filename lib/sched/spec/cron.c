/* Cron expressions: minute, hour, day of the month, month and day of the week, in UTC. */
#include <sched/spec.h>
#include <string.h>

#include "calendar.h"

#define SEARCH_DAYS (8 * 366u) /* the longest gap between two leap days */

enum { MINUTE, HOUR, DAY, MONTH, WEEKDAY, FIELDS };

static const struct field {
    uint32_t min, max;
    const char *names; /* three letters for each value from `min` on */
} fields[FIELDS] = {{0, 59, ""},
                    {0, 23, ""},
                    {1, 31, ""},
                    {1, 12, "janfebmaraprmayjunjulaugsepoctnovdec"},
                    {0, 7, "sunmontuewedthufrisat"}};

struct schedule {
    uint64_t values[FIELDS]; /* bit n: the value n matches */
    bool restricted[FIELDS]; /* the field does not start with `*` */
};

static bool read_number(const char **at, uint32_t *value_out)
{
    const char *start = *at;
    for (*value_out = 0; **at >= '0' && **at <= '9' && *value_out < 100; ++*at)
        *value_out = *value_out * 10 + (uint32_t)(**at - '0');
    return *at != start;
}

static bool read_value(const char **at, const struct field *field, uint32_t *value_out)
{
    const char lower_case = 0x20;
    for (const char *name = field->names; *name; name += 3) {
        uint32_t same = 0;
        while (same < 3 && ((*at)[same] | lower_case) == name[same])
            same++;
        if (same == 3) {
            *at += 3;
            *value_out = field->min + (uint32_t)(name - field->names) / 3;
            return true;
        }
    }
    return read_number(at, value_out) && *value_out >= field->min && *value_out <= field->max;
}

static bool take(const char **at, char c)
{
    bool found = **at == c;
    if (found)
        (*at)++;
    return found;
}

/* `*`, VALUE or FIRST-LAST, with an optional /STEP. */
static bool read_range(const char **at, const struct field *field, uint64_t *values)
{
    uint32_t first = field->min, last = field->max, step = 1;
    if (!take(at, '*')) {
        if (!read_value(at, field, &first))
            return false;
        last = **at == '/' ? field->max : first;
        if (take(at, '-') && (!read_value(at, field, &last) || last < first))
            return false;
    }
    if (take(at, '/') && (!read_number(at, &step) || !step || step > field->max + 1))
        return false;
    for (uint32_t value = first; value <= last; value += step)
        *values |= 1ull << value;
    return true;
}

static const char *expand(const char *expression)
{
    static const char *const words[][2] = {
        {"@hourly", "0 * * * *"},  {"@daily", "0 0 * * *"},  {"@midnight", "0 0 * * *"}, {"@weekly", "0 0 * * 0"},
        {"@monthly", "0 0 1 * *"}, {"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"}};
    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (strcmp(expression, words[i][0]) == 0)
            return words[i][1];
    return expression;
}

static bool read_schedule(const char *at, struct schedule *schedule)
{
    *schedule = (struct schedule){0};
    for (uint32_t i = 0; i < FIELDS; i++) {
        size_t blanks = strspn(at, " \t");
        if (i && !blanks)
            return false;
        at += blanks;
        schedule->restricted[i] = *at != '*';
        do {
            if (!read_range(&at, &fields[i], &schedule->values[i]))
                return false;
        } while (take(&at, ','));
    }
    schedule->values[WEEKDAY] |= schedule->values[WEEKDAY] >> 7; /* 7 is Sunday too */
    return !at[strspn(at, " \t")];
}

/* As in cron, a day needs to match only one of the two day fields if both are restricted. */
static bool matches_day(const struct schedule *schedule, uint64_t days)
{
    const uint32_t thursday = 4; /* 1 January 1970 */
    struct date date = date_of(days);
    bool day = schedule->values[DAY] >> date.day & 1, weekday = schedule->values[WEEKDAY] >> (days + thursday) % 7 & 1;
    bool either = schedule->restricted[DAY] && schedule->restricted[WEEKDAY];
    return (schedule->values[MONTH] >> date.month & 1) && (either ? day || weekday : day && weekday);
}

uint64_t sched_cron_next(const char *expression, uint64_t after_s)
{
    struct schedule schedule;
    uint64_t first = after_s / 60 + 1, first_day = first / DAY_MINUTES;
    if (!read_schedule(expand(expression), &schedule))
        return 0;
    for (uint64_t day = first_day; day < first_day + SEARCH_DAYS; day++) {
        if (!matches_day(&schedule, day))
            continue;
        for (uint64_t minute = day == first_day ? first % DAY_MINUTES : 0; minute < DAY_MINUTES; minute++)
            if ((schedule.values[HOUR] >> minute / 60 & 1) && (schedule.values[MINUTE] >> minute % 60 & 1))
                return (day * DAY_MINUTES + minute) * 60;
    }
    return 0;
}
