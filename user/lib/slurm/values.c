#include <base/time_units.h>
#include <slurm/syntax.h>
#include <string.h>
#include <strings.h>

/* Up to nine digits. */
static bool read_digits(const char **text, uint64_t *out)
{
    const size_t digits = strspn(*text, "0123456789");
    *out = 0;
    for (size_t i = 0; i < digits && digits <= 9; i++)
        *out = *out * 10 + (uint64_t)(*(*text)++ - '0');
    return digits && digits <= 9;
}

/* Up to three numbers with a separator between them. Returns how many; 0: the text is invalid. */
static uint32_t read_fields(const char **text, char separator, uint64_t fields[3])
{
    uint32_t count = 0;
    fields[0] = fields[1] = fields[2] = 0;
    while (read_digits(text, &fields[count])) {
        if (++count == 3 || **text != separator)
            return count;
        ++*text;
    }
    return 0;
}

bool slurm_read_limit(const char *text, uint64_t *minutes_out)
{
    uint64_t days = 0, f[3];
    *minutes_out = 0;
    if (strcasecmp(text, "UNLIMITED") == 0 || strcasecmp(text, "INFINITE") == 0 || strcmp(text, "-1") == 0)
        return true;
    const bool has_days = strchr(text, '-');
    if (has_days && (!read_digits(&text, &days) || *text++ != '-'))
        return false;
    const uint32_t count = read_fields(&text, ':', f);
    const uint64_t seconds = has_days || count == 3 ? f[0] * 3600 + f[1] * 60 + f[2] : f[0] * 60 + f[1];
    *minutes_out = (days * (long long)S_PER_DAY + seconds + 59) / 60;
    return count && !*text;
}

bool slurm_read_size(const char *text, uint64_t *mib_out)
{
    static const char units[] = "KkMmGgTt";
    if (!read_digits(&text, mib_out))
        return false;
    const char *unit = *text ? strchr(units, *text++) : "M";
    if (!unit || (*text && strcasecmp(text, "B") != 0))
        return false;
    const size_t power = (size_t)(strchr(units, *unit) - units) / 2;
    *mib_out = power ? *mib_out << 10 * (power - 1) : (*mib_out + 1023) / 1024;
    return *mib_out <= UINT64_MAX >> 21;
}

static bool read_offset(const char *text, time_t now, time_t *out)
{
    static const struct {
        const char *name;
        uint32_t seconds;
    } units[] = {{"seconds", 1},
                 {"minutes", 60},
                 {"hours", 3600},
                 {"days", (long long)S_PER_DAY},
                 {"weeks", 7 * (long long)S_PER_DAY}};
    const char sign = *text++;
    uint64_t count;
    if ((sign != '+' && sign != '-') || !read_digits(&text, &count))
        return false;
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        if (strncasecmp(text, units[i].name, strlen(text)) == 0) {
            *out = now + (sign == '+' ? 1 : -1) * (time_t)(count * units[i].seconds);
            return true;
        }
    }
    return false;
}

static bool read_clock(const char *text, struct tm *tm)
{
    uint64_t f[3];
    if (strcasecmp(text, "midnight") == 0 || strcasecmp(text, "noon") == 0) {
        tm->tm_hour = strcasecmp(text, "noon") == 0 ? 12 : 0;
        return true;
    }
    if (read_fields(&text, ':', f) < 2 || *text || f[0] > 23 || f[1] > 59 || f[2] > 59)
        return false;
    tm->tm_hour = (int)f[0];
    tm->tm_min = (int)f[1];
    tm->tm_sec = (int)f[2];
    return true;
}

static bool read_day(const char *text, struct tm *tm)
{
    uint64_t f[3], year = (uint64_t)tm->tm_year + 1900, month, day;
    const bool is_american = strchr(text, '/');
    const uint32_t count = read_fields(&text, is_american ? '/' : '-', f);
    if (count < (is_american ? 2 : 3))
        return false;
    if (count == 3)
        year = f[is_american ? 2 : 0];
    month = f[is_american ? 0 : 1];
    day = f[is_american ? 1 : 2];
    if (year > 9999 || month < 1 || month > 12 || day < 1 || day > 31)
        return false;
    tm->tm_year = (int)(year < 100 ? year + 100 : year - 1900);
    tm->tm_mon = (int)month - 1;
    tm->tm_mday = (int)day;
    return !*text || ((*text == 'T' || *text == '-') && read_clock(text + 1, tm));
}

bool slurm_read_date(const char *text, time_t now, bool is_future, time_t *out)
{
    struct tm tm;
    *out = now;
    if (strncasecmp(text, "now", 3) == 0)
        return !text[3] || read_offset(text + 3, now, out);
    localtime_r(&now, &tm);
    tm.tm_hour = tm.tm_min = tm.tm_sec = 0;
    tm.tm_isdst = -1;
    const bool is_clock = read_clock(text, &tm);
    if (strcasecmp(text, "tomorrow") == 0)
        tm.tm_mday++;
    else if (!is_clock && strcasecmp(text, "today") != 0 && !read_day(text, &tm))
        return false;
    *out = mktime(&tm);
    if (is_clock && is_future && *out < now)
        *out += (long long)S_PER_DAY;
    return *out != (time_t)-1;
}

const char *slurm_duration_text(uint64_t seconds, bool is_padded, char text[SLURM_VALUE_BYTES])
{
    const unsigned long long days = seconds / (long long)S_PER_DAY;
    const unsigned hours = seconds / 3600 % 24, minutes = seconds / 60 % 60, rest = seconds % 60;
    if (days)
        snprintf(text, SLURM_VALUE_BYTES, "%llu-%02u:%02u:%02u", days, hours, minutes, rest);
    else if (hours || is_padded)
        snprintf(text, SLURM_VALUE_BYTES, "%0*u:%02u:%02u", is_padded ? 2 : 1, hours, minutes, rest);
    else
        snprintf(text, SLURM_VALUE_BYTES, "%u:%02u", minutes, rest);
    return text;
}

const char *slurm_size_text(uint64_t mib, char text[SLURM_VALUE_BYTES])
{
    const char *unit = "MGT";
    for (; mib && mib % 1024 == 0 && unit[1]; unit++)
        mib /= 1024;
    snprintf(text, SLURM_VALUE_BYTES, "%llu%.*s", (unsigned long long)mib, mib != 0, unit);
    return text;
}
