/* libc_oracle SEED CASES [EXPECTED]: prints the results, or compares them with the file that such a run has printed. */
#include "oracle.h"

#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <unistd.h>

#define LINE_BYTES 8192
#define SHOWN_MAX  8 /* differences of each part */

static const struct {
    const char *name;
    void (*run)(void);
    int divisor; /* of the number of cases */
} parts[] = {{"printf", case_printf, 1},     {"scanf", case_scanf, 2},       {"strtod", case_strtod, 1},
             {"strtol", case_strtol, 1},     {"fnmatch", case_fnmatch, 1},   {"wide", case_wide, 2},
             {"strftime", case_strftime, 1}, {"strptime", case_strptime, 1}, {"mktime", case_mktime, 1},
             {"libm", case_libm, 1},         {"stdio", case_stdio, 40},      {"complex", case_complex, 2}};

static uint64_t state;
static FILE *expected;
static long compared, differences;

uint64_t draw(void)
{
    uint64_t x = state += 0x9e3779b97f4a7c15;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
    x = (x ^ x >> 27) * 0x94d049bb133111eb;
    return x ^ x >> 31;
}

unsigned below(unsigned limit)
{
    return (unsigned)(draw() % limit);
}

double draw_double(void)
{
    static const double special[] = {0,    1,        2,      0.5,     0.1,     10,        2.5,     1e15,
                                     1e-5, 999999.5, 0x1p29, DBL_MAX, DBL_MIN, 0x1p-1074, INFINITY};
    static const double scales[] = {1, 8, 10, 1000, 65536, 1e9};
    const unsigned kind = below(8), sign = below(3);
    uint64_t bits = draw() >> 1;
    double value = (double)(bits % 20000);
    if (kind == 0)
        value = PICK(special);
    else if (kind == 1 && bits >> 52 != 0x7ff)
        memcpy(&value, &bits, sizeof value);
    else if (kind == 2)
        value = (double)(bits % 40);
    else
        value /= PICK(scales);
    return sign ? value : -value;
}

void draw_text(char *text, const char *const *pieces, size_t count, unsigned most)
{
    for (unsigned left = 1 + below(most); left; left--)
        strcat(text, pieces[below((unsigned)count)]);
}

const char *error_name(void)
{
    static const struct {
        int number;
        const char *name;
    } names[] = {{0, "0"},           {EDOM, "EDOM"},   {ERANGE, "ERANGE"},      {EINVAL, "EINVAL"},
                 {EILSEQ, "EILSEQ"}, {EBADF, "EBADF"}, {EOVERFLOW, "EOVERFLOW"}};
    for (size_t i = 0; i < COUNT(names); i++)
        if (names[i].number == errno)
            return names[i].name;
    return "other";
}

static void report(const char *call, const char *value, int64_t tolerance)
{
    static char line[LINE_BYTES], theirs[LINE_BYTES];
    snprintf(line, sizeof line, "%s%s", call, value);
    for (char *at = strchr(line, '\n'); at; at = strchr(at, '\n'))
        *at = '~';
    if (!expected) {
        puts(line);
        return;
    }
    const size_t length = strlen(call);
    compared++;
    if (!fgets(theirs, sizeof theirs, expected))
        theirs[0] = 0;
    theirs[strcspn(theirs, "\n")] = 0;
    if (strcmp(line, theirs) == 0)
        return;
    if (tolerance && strncmp(line, theirs, length) == 0) {
        const __int128 distance = (__int128)strtoll(theirs + length, NULL, 10) - strtoll(value, NULL, 10);
        if (distance >= -tolerance && distance <= tolerance)
            return;
    }
    if (differences++ < SHOWN_MAX)
        printf("  expected %.250s\n       got %.250s\n", theirs, line);
}

void result(const char *format, ...)
{
    static char line[LINE_BYTES / 2];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    report(line, "", 0);
}

void result_near(const char *call, int64_t value, int64_t tolerance)
{
    char text[24];
    snprintf(text, sizeof text, " %" PRId64, value);
    report(call, text, tolerance);
}

int main(int argc, char **argv)
{
    char directory[] = "/tmp/oracleXXXXXX";
    bool differs = false;
    if (argc > 3)
        expected = fopen(argv[3], "r");
    if (argc < 3 || (argc > 3 && !expected) || !mkdtemp(directory) || chdir(directory)) {
        fprintf(stderr, "usage: libc_oracle SEED CASES [EXPECTED]\n");
        return 2;
    }
    for (size_t part = 0; part < COUNT(parts); part++) {
        state = strtoull(argv[1], NULL, 10) << 8 | part;
        compared = differences = 0;
        for (int left = atoi(argv[2]) / parts[part].divisor; left > 0; left--)
            parts[part].run();
        if (expected)
            printf("%s: %ld compared, %ld differ\n", parts[part].name, compared, differences);
        differs |= differences != 0;
    }
    return rmdir(directory) || differs;
}
