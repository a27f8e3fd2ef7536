/* Edge cases of the functions that come from newlib and musl. */
#include "test.h"

#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <locale.h>
#include <malloc.h>
#include <math.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <wchar.h>

/* Out of the compiler's sight, so that it calls the library. */
static volatile size_t huge = SIZE_MAX;
static volatile long double one = 1;

static bool refused(void *volatile allocated)
{
    bool right = !allocated && errno == ENOMEM;
    free(allocated);
    errno = 0;
    return right;
}

static void allocation(void)
{
    void *at = NULL;
    errno = 0;
    CHECK(refused(malloc(huge)));
    CHECK(refused(malloc(huge / 2)));
    CHECK(refused(calloc(huge / 2 + 2, 2)));
    CHECK(refused(reallocarray(NULL, huge / 2 + 2, 2)));
    CHECK(refused(memalign(4096, huge - 4096)));
    CHECK(posix_memalign(&at, 24, 8) == EINVAL && posix_memalign(&at, 4096, huge - 100) == ENOMEM);
    CHECK(posix_memalign(&at, 65536, 1) == 0 && (uintptr_t)at % 65536 == 0);
    free(at);
}

static void long_doubles(void)
{
    CHECK(fabsl(4 * atanl(one) - 3.14159265358979323846L) < 1e-18L &&
          fabsl(expl(one) - 2.71828182845904523536L) < 1e-18L);
    CHECK(fabsl(powl(sinl(one), 2) + powl(cosl(one), 2) - 1) < 1e-18L && fabsl(logl(expl(3 * one)) - 3) < 1e-18L);
    CHECK(isfinite(1e4000L * one) && !isinf(1e4000L * one) && isnormal(1e-4000L * one));
    CHECK(lrintl(2.5L * one) == 2 && lroundl(2.5L * one) == 3 && nextafterl(one, 2) == 1 + 0x1p-63L);
    CHECK(lgammal(-one / 2) > 0 && signgam == -1 && sqrtl(4 * one) == 2 && sqrtl(2 * one) != (double)sqrtl(2 * one));
}

static void numbers(void)
{
    char *end = NULL;
    errno = 0;
    CHECK(strtol("0x", &end, 16) == 0 && *end == 'x');
    CHECK(strtol("9223372036854775808", NULL, 10) == LONG_MAX && errno == ERANGE);
    CHECK(strtoul("1", NULL, 37) == 0 && errno == EINVAL);
    CHECK(strtol("1", NULL, 37) == 0 && errno == EINVAL);
    CHECK(strtod("0x1.8p1", NULL) == 3 && strtod("2.2250738585072011e-308", NULL) == 0x0.fffffffffffffp-1022);
    CHECK(strtold("0.1", NULL) == 0.1L && isnan(strtod("nan(1)", &end)) && !*end);
    CHECK(strtod("1e999", NULL) == HUGE_VAL && errno == ERANGE);
}

static bool prints(const char *expected, const char *format, ...)
{
    char text[80] = "";
    va_list arguments;
    va_start(arguments, format);
    int length = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    return length == (int)strlen(expected) && strcmp(text, expected) == 0;
}

static void printing(void)
{
    CHECK(prints("0.1000000000000000055511 2 0x1.8p+1", "%.22f %.0f %a", 0.1, 2.5, 3.0));
    CHECK(prints("-1 255 18446744073709551615 1234", "%hhd %hhu %zu %'d", 255, 255, SIZE_MAX, 1234));
    CHECK(prints("  inf|-0|1e+06|0010||", "%05f|%g|%g|%#.4o|%.0d|", INFINITY, -0.0, 1e6, 8, 0));
    CHECK(prints("9223372036854775807 1e+4000", "%.0Lf %Lg", (long double)INT64_MAX, 1e4000L));
    CHECK(prints("0.333333333333333333342", "%.21Lf", one / 3));
    CHECK(prints("ab wide", "%.*s %ls", 2, "abc", L"wide"));
    CHECK(strcmp(strsignal(SIGABRT), "Aborted") == 0);
}

static void streams(void)
{
    char *text = NULL;
    size_t room = 0;
    struct stat s;
    FILE *file = fopen("f", "wxe");
    CHECK(file && fcntl(fileno(file), F_GETFD) == FD_CLOEXEC && fputs("one\ntwo\n", file) >= 0 && fclose(file) == 0);
    CHECK(!fopen("f", "wx") && errno == EEXIST);
    CHECK(!fopen("f", "q") && errno == EINVAL);
    file = fopen("f", "a+");
    CHECK(file && fseek(file, 0, SEEK_SET) == 0 && getline(&text, &room, file) == 4 && fflush(file) == 0);
    CHECK(lseek(fileno(file), 0, SEEK_CUR) == 4 && fputs("x", file) >= 0 && ftell(file) == 9 && fclose(file) == 0);
    file = tmpfile();
    CHECK(file && fseeko(file, 3L << 30, SEEK_SET) == 0 && ftello(file) == 3L << 30 && fstat(fileno(file), &s) == 0);
    CHECK(fclose(file) == 0);
    free(text);
    file = open_memstream(&text, &room);
    CHECK(file && fprintf(file, "%5000d", 1) == 5000 && fclose(file) == 0 && room == 5000);
    free(text);
}

static void zones(void)
{
    char text[40] = "";
    struct tm local;
    const time_t summer = 1720000000, late = 1L << 33;
    CHECK(setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1) == 0);
    tzset();
    CHECK(localtime_r(&summer, &local) && strftime(text, sizeof text, "%H %Z %z %s", &local) > 0);
    CHECK(strcmp(text, "11 CEST +0200 1720000000") == 0 && mktime(&local) == summer);
    CHECK(setenv("TZ", "UTC0", 1) == 0 && localtime(&late)->tm_year == 342 && unsetenv("TZ") == 0);
    FAILS(setenv("A=B", "c", 1), EINVAL);
    FAILS(setenv("", "c", 1), EINVAL);
    FAILS(unsetenv(""), EINVAL);
}

/* A search for a longer name must not read on into the next page. */
static void variable_at_end_of_page(void)
{
    const size_t page = (size_t)getpagesize();
    char *pages = mmap(NULL, 2 * page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    CHECK(pages != MAP_FAILED && mprotect(pages + page, page, PROT_NONE) == 0);
    CHECK(putenv(strcpy(pages + page - sizeof "E=a=", "E=a=")) == 0);
    CHECK(!getenv("EDG") && !getenv("EDGES") && setenv("EDGES", "b", 1) == 0);
    CHECK(strcmp(getenv("E"), "a=") == 0 && strcmp(getenv("EDGES"), "b") == 0);
    CHECK(unsetenv("EDGES") == 0 && !getenv("EDGES") && unsetenv("E") == 0 && !getenv("E"));
    CHECK(munmap(pages, 2 * page) == 0);
}

static void allocated_text(void)
{
    for (int length = 254; length <= 257; length++) {
        char *text = NULL;
        CHECK(asprintf(&text, "%*d", length, 7) == length);
        CHECK(text && strlen(text) == (size_t)length && text[length - 1] == '7');
        free(text);
    }
}

static void wide_text(void)
{
    wchar_t wide = 0;
    CHECK(setlocale(LC_ALL, "C.UTF-8") && mbrtowc(&wide, "\xf0\x9f\x98\x80", 4, &(mbstate_t){0}) == 4 &&
          wide == 0x1f600);
    CHECK(mbrtowc(&wide, "\xc0\x80", 2, &(mbstate_t){0}) == (size_t)-1 && errno == EILSEQ);
    CHECK(mbrtowc(&wide, "\xe2\x82", 2, &(mbstate_t){0}) == (size_t)-2 && wcwidth(0x4e00) == 2 &&
          setlocale(LC_ALL, "C"));
}

static void globs(void)
{
    glob_t found;
    CHECK(mkdir("d", 0700) == 0 && close(create("a1", "")) == 0);
    CHECK(glob("[[:alpha:]]*", GLOB_MARK, NULL, &found) == 0 && found.gl_pathc == 2 &&
          strcmp(found.gl_pathv[1], "d/") == 0);
    globfree(&found);
    CHECK(glob("z*", 0, NULL, &found) == GLOB_NOMATCH);
}

static void random_after_fork(void)
{
    uint64_t ours = arc4random(), theirs = 0;
    int ends[2] = {-1, -1};
    CHECK(pipe(ends) == 0);
    pid_t child = fork();
    arc4random_buf(&ours, sizeof ours);
    if (child == 0)
        _exit(write(ends[1], &ours, sizeof ours) < 0);
    CHECK(read(ends[0], &theirs, sizeof theirs) == sizeof theirs && ours != theirs && waitpid(child, NULL, 0) == child);
    CHECK(close(ends[0]) == 0 && close(ends[1]) == 0);
}

const struct test library_tests[] = {{"allocation", allocation},
                                     {"long_doubles", long_doubles},
                                     {"numbers", numbers},
                                     {"printing", printing},
                                     {"streams", streams},
                                     {"zones", zones},
                                     {"variable_at_end_of_page", variable_at_end_of_page},
                                     {"allocated_text", allocated_text},
                                     {"wide_text", wide_text},
                                     {"globs", globs},
                                     {"random_after_fork", random_after_fork},
                                     {0}};
