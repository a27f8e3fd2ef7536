/* Formatting, scanning, patterns, options and dates. */
#include "test.h"

#include <fnmatch.h>
#include <locale.h>
#include <pwd.h>
#include <regex.h>
#include <time.h>

static void formats(void)
{
    char text[64];
    double real = 0;
    int first = 0, second = 0;
    CHECK(snprintf(text, sizeof text, "%3$.1f %2$s %1$ld", 1L, "two", 3.0) == 9 && strcmp(text, "3.0 two 1") == 0);
    CHECK(sscanf("0x1.8p1", "%lf", &real) == 1 && real == 3);
    CHECK(sscanf("12345 ab-", "%2d%d %9[a-z]", &first, &second, text) == 3 && first == 12 && second == 345 &&
          strcmp(text, "ab") == 0);
    CHECK(sscanf("1 2", "%2$d %1$d", &first, &second) == 2 && first == 2);
    CHECK(sscanf(" ", "%d", &first) == EOF && sscanf("x", "%d", &first) == 0);
    FILE *stream = fmemopen("1234 2.5x", 9, "r");
    CHECK(fscanf(stream, "%2d", &first) == 1 && getc(stream) == '3');
    CHECK(fscanf(stream, "%d%lf", &first, &real) == 2 && first == 4 && real == 2.5 && getc(stream) == 'x');
    fclose(stream);
    CHECK(!setlocale(LC_ALL, "xx_YY") && setlocale(LC_ALL, "C.UTF-8") && mblen("\xc3\xa9", 2) == 2 &&
          setlocale(LC_ALL, "C"));
}

static void patterns(void)
{
    char fields[] = "a,", *rest = fields;
    CHECK(strsep(&rest, ",") == fields && strsep(&rest, ",") == fields + 2 && !rest);
    regex_t regex;
    regmatch_t match[2];
    CHECK(fnmatch("[[:digit:]]", "7", 0) == 0 && fnmatch("*", "a/b", FNM_PATHNAME) == FNM_NOMATCH);
    CHECK(regcomp(&regex, "\\(a\\|b\\)\\+\\s\\w", 0) == 0 && regexec(&regex, "xab c", 2, match, 0) == 0 &&
          match[1].rm_so == 2);
    regfree(&regex);
    CHECK(regcomp(&regex, "a(", REG_EXTENDED) == REG_EPAREN);
}

static void options(void)
{
    char *words[] = {"program", "file", "-ab", "value", "-z", NULL};
    optind = opterr = 0;
    CHECK(getopt(5, words, "ab:") == 'a');
    CHECK(getopt(5, words, "ab:") == 'b' && strcmp(optarg, "value") == 0);
    CHECK(getopt(5, words, "ab:") == '?' && optopt == 'z');
    CHECK(getopt(5, words, "ab:") == -1 && strcmp(words[optind], "file") == 0);
}

static void dates_and_users(void)
{
    struct tm overflowing = {.tm_year = 99, .tm_mon = 13, .tm_mday = 30};
    CHECK(timegm(&overflowing) == 951868800 && overflowing.tm_mon == 2 && overflowing.tm_mday == 1);
    int wrong = 0;
    for (time_t at = -5000000000; at < 5000000000; at += 12345677)
        if (timegm(gmtime(&at)) != at)
            wrong++;
    CHECK(wrong == 0);
    CHECK(strcmp(getpwuid(0)->pw_name, "root") == 0 && !getpwnam("no such user"));
    FAILS(sysconf(-7), EINVAL);
    CHECK(pathconf(".", _PC_NAME_MAX) == 255);
}

const struct test text_tests[] = {
    {"formats", formats}, {"patterns", patterns}, {"options", options}, {"dates_and_users", dates_and_users}, {0}};
