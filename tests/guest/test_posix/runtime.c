/* What belongs to the whole process: random numbers, the heap, exit, fork and the standard streams. */
#include "test.h"

#include <complex.h>
#include <fenv.h>
#include <iconv.h>
#include <langinfo.h>
#include <limits.h>
#include <locale.h>
#include <math.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <sys/resource.h>
#include <time.h>
#include <wchar.h>

#define MIB (1ul << 20)

/* glibc reads zones and character sets from files, which a static Linux program does not find on Shoal. */
static bool glibc_lacks(const char *path)
{
#ifdef __shoal__
    return false;
#else
    return access(path, F_OK) != 0;
#endif
}

static void *draw_two(void *to)
{
    ((long *)to)[0] = rand();
    ((long *)to)[1] = lrand48();
    return NULL;
}

static void one_random_sequence(void)
{
    long alone[4], in_threads[4];
    char state[64];
    srand(7), srand48(7);
    draw_two(alone), draw_two(alone + 2);
    srand(7), srand48(7);
    for (int i = 0; i < 4; i += 2) {
        pthread_t thread;
        CHECK(pthread_create(&thread, NULL, draw_two, in_threads + i) == 0 && pthread_join(thread, NULL) == 0);
    }
    CHECK(memcmp(alone, in_threads, sizeof alone) == 0 && alone[0] != alone[2] && alone[1] == 572184555);
    srand(1);
    CHECK(rand() == 1804289383 && random() == 846930886);
    srand(4000000000u);
    CHECK(rand() == 1111130805);
    srandom(3);
    const long first = random();
    srandom(3);
    char *before = initstate(9, state, sizeof state);
    CHECK(random() != first && setstate(before) == state && random() == first);
}

static void exact_mathematics(void)
{
    volatile double five = 5, tenth = 0.1, zero = 0;
    for (int bits = -1074; bits < 1024; bits += 9)
        CHECK(log2(ldexp(five / 5, bits)) == bits);
    CHECK(ceil(log2((1 << 29) + zero)) == 29 && tgamma(five) == 24 && fma(tenth, 10, -1) == 0x1p-54);
    errno = 0;
    CHECK(isnan(log(-five)) && errno == EDOM);
    errno = 0;
    CHECK(isinf(log(zero)) && errno == ERANGE);
}

static void complex_numbers(void)
{
    volatile double complex z = 3 + 4 * I;
    CHECK(cabs(z) == 5 && cabsf((float complex)z) == 5 && cabsl(z) == 5 && csqrt(z) == 2 + I && conj(z) == 3 - 4 * I);
    CHECK(cabs(cexp(clog(z)) - z) < 1e-14 && cabs(cpow(z, 2) - z * z) < 1e-13 && cabs(csin(casin(z)) - z) < 1e-13);
}

static void *convert_rounded(void *to)
{
    *(double *)to = fegetround() == FE_DOWNWARD ? strtod("-0.3", NULL) : 0;
    return NULL;
}

static void a_thread_inherits_the_rounding_mode(void)
{
    pthread_t thread;
    double rounded = 0;
    fesetround(FE_DOWNWARD);
    CHECK(pthread_create(&thread, NULL, convert_rounded, &rounded) == 0 && pthread_join(thread, NULL) == 0);
    fesetround(FE_TONEAREST);
    CHECK(rounded == -0x1.3333333333334p-2);
}

static void numbers_as_text(void)
{
    char text[40];
    long long high, low;
    const char *volatile old_sizes = "%qd %.1llf", *volatile two = "%lld %lld";
    CHECK(sscanf("99999999999999999999 -99999999999999999999", two, &high, &low) == 2);
    CHECK(high == LLONG_MAX && low == LLONG_MIN && strcmp(gcvt(1e10, 5, text), "1e+10") == 0);
    CHECK(sprintf(text, old_sizes, 1LL << 40, 0.5L) == 17 && strcmp(text, "1099511627776 0.5") == 0);
    CHECK(strcmp(strerror(EDQUOT), "Disk quota exceeded") == 0);
}

static void a_variable_is_restored(void)
{
    CHECK(setenv("SAVED", "first", 1) == 0);
    const char *saved = getenv("SAVED");
    CHECK(setenv("SAVED", "other", 1) == 0 && setenv("SAVED", "third", 1) == 0 && setenv("SAVED", "no", 0) == 0);
    CHECK(strcmp(getenv("SAVED"), "third") == 0 && setenv("SAVED", saved, 1) == 0);
    CHECK(strcmp(getenv("SAVED"), "first") == 0 && unsetenv("SAVED") == 0);
    FAILS(setenv("A=B", "", 1), EINVAL);
}

static void locale_of_a_thread(void)
{
    if (glibc_lacks("/usr/lib/locale/C.utf8"))
        return;
    wchar_t wide = 0;
    locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL), before = uselocale(utf8);
    CHECK(mbtowc(&wide, "\xc3\xa9", 2) == 2 && wide == 0xe9 && MB_CUR_MAX >= 4 &&
          strcmp(nl_langinfo(CODESET), "UTF-8") == 0);
    CHECK(close(create("bad", "\xff")) == 0);
    FILE *f = fopen("bad", "r");
    CHECK(fgetwc(f) == WEOF && errno == EILSEQ && ferror(f));
    fclose(f);
    CHECK(uselocale(before) == utf8 && MB_CUR_MAX == 1);
    freelocale(utf8);
}

static void everyday_dates(void)
{
    char text[40];
    struct tm t = {0};
    const time_t summer = 1720000000;
    CHECK(strptime("20240703", "%Y%m%d", &t) && t.tm_year == 124 && t.tm_mon == 6 && t.tm_mday == 3 && t.tm_wday == 3);
    CHECK(strptime("2024-07-03T09:46:40+0200", "%Y-%m-%dT%H:%M:%S%z", &t) && t.tm_gmtoff == 7200);
    CHECK(!strptime("2024-13-45", "%Y-%m-%d", &t));
    if (glibc_lacks("/usr/share/zoneinfo"))
        return;
    CHECK(setenv("TZ", "America/New_York", 1) == 0 && localtime(&summer) && localtime_r(&summer, &t));
    CHECK(t.tm_hour == 5 && t.tm_gmtoff == -4 * 3600 && timezone == 5 * 3600 && daylight &&
          strcmp(tzname[0], "EST") == 0);
    CHECK(setenv("TZ", "Asia/Tokyo", 1) == 0 && localtime(&summer)->tm_hour == 18);
    CHECK(strftime(text, sizeof text, "%Z", &t) && strcmp(text, "EDT") == 0);
    CHECK(glibc_lacks("/usr/share/zoneinfo/W-SU") ||
          (setenv("TZ", "W-SU", 1) == 0 && localtime(&summer)->tm_hour == 12));
    char *here = getcwd(NULL, 0), path[PATH_MAX];
    snprintf(path, sizeof path, "%s/cut", here);
    CHECK(close(create("cut", "TZif2 and then a header that ends too early, although it is long enough")) == 0);
    CHECK(setenv("TZ", path, 1) == 0 && localtime(&summer)->tm_hour == 9 && unsetenv("TZ") == 0);
    free(here);
}

static long resident_mib(void)
{
    struct rusage usage;
    return getrusage(RUSAGE_SELF, &usage) ? LONG_MAX : usage.ru_maxrss / 1024;
}

static void sparse_calloc(void)
{
    const long before = resident_mib();
    char *volatile first = calloc(40, MIB), *volatile second = calloc(40, MIB);
    CHECK(first && second && !first[12345] && !second[40 * MIB - 1]);
    first[0] = first[20 * MIB] = first[40 * MIB - 1] = 1;
    free(first);
    first = calloc(40, MIB);
    CHECK(first && !first[0] && !first[20 * MIB] && !first[40 * MIB - 1] && resident_mib() < before + 10);
    free(first), free(second);
    for (size_t bytes = 5000; bytes < 3 * MIB; bytes += bytes / 2) {
        first = calloc(1, bytes);
        CHECK(!first[0] && memcmp(first, first + 1, bytes - 1) == 0);
        memset(first, 1, bytes);
        free(first);
    }
}

static void jumps(void)
{
    static jmp_buf back;
    static int jumps_made;
    jumps_made = 0;
    switch (setjmp(back)) {
    case 0:
        if (!jumps_made++)
            longjmp(back, 0);
        CHECK(!"longjmp with 0 makes setjmp return 1");
        break;
    default:
        CHECK(jumps_made == 1);
    }
}

/* Returns errno, or 0 if all the input was taken. */
static int convert(const char *target, const char *text, char to[16])
{
    char *in = (char *)text;
    size_t in_left = strlen(text), out_left = 15;
    iconv_t converter = iconv_open(target, "UTF-8");
    iconv(converter, &in, &in_left, &to, &out_left);
    const int error = in_left ? errno : 0;
    *to = 0;
    iconv_close(converter);
    return error;
}

static void conversions(void)
{
    if (glibc_lacks("/usr/lib/x86_64-linux-gnu/gconv"))
        return;
    char from[] = "Gr\xfc\xdf\x65", to[16] = "", *in = from, *out = to;
    size_t in_left = strlen(from), out_left = sizeof to;
    iconv_t latin = iconv_open("UTF-8", "ISO-8859-1"), wide = iconv_open("UTF-16BE", "UTF-8");
    CHECK(iconv(latin, &in, &in_left, &out, &out_left) == 0 && strcmp(to, "Gr\xc3\xbc\xc3\x9f\x65") == 0);
    in = strcpy(from, "a\xff"), in_left = 2, out = to;
    FAILS((long)iconv(wide, &in, &in_left, &out, &out_left), EILSEQ);
    CHECK(out == to + 2 && to[1] == 'a' && iconv_close(latin) == 0 && iconv_close(wide) == 0);
    FAILS((long)iconv_open("UTF-8", "no such"), EINVAL);
    CHECK(convert("ISO-8859-1", "a\u4e2dz", to) == EILSEQ && strcmp(to, "a") == 0);
    CHECK(convert("UCS-2LE", "a\U0001f41f", to) == EILSEQ && strcmp(to, "a") == 0);
    CHECK(convert("ASCII//TRANSLIT", "a\u4e2dz", to) == 0 && strcmp(to, "a?z") == 0);
    CHECK(convert("ASCII//IGNORE", "a\u4e2dz", to) == 0 && strcmp(to, "az") == 0);
    CHECK(convert("UTF-8//IGNORE", "a\xffz", to) == 0 && strcmp(to, "az") == 0);

    /* CVE-2025-26519: this pair is outside the table of EUC-KR. */
    iconv_t korean = iconv_open("UTF-8", "EUC-KR");
    in = strcpy(from, "\xb0\xa1\xc8\x41"), in_left = 4, out = to, out_left = sizeof to;
    FAILS((long)iconv(korean, &in, &in_left, &out, &out_left), EILSEQ);
    CHECK(in_left == 2 && out == to + 3 && memcmp(to, "\uac00", 3) == 0 && iconv_close(korean) == 0);
}

static FILE *exit_log;
static bool logs_at_exit;

static void log_handler(void)
{
    static int calls;
    if (++calls == 100)
        fputs("handlers ", exit_log);
}

static __attribute__((destructor)) void log_destructor(void)
{
    if (logs_at_exit)
        fputs("destructor", exit_log);
}

static void *read_forever(void *stream)
{
    flockfile(stream);
    return fgets((char[8]){0}, 8, stream);
}

/* From version 2.38 on, glibc's exit waits for every locked stream. */
#if defined __GLIBC__ && __GLIBC_MINOR__ >= 38
#define EXIT_WAITS_FOR_READERS true
#else
#define EXIT_WAITS_FOR_READERS false
#endif

static void block_a_reader(void)
{
    int ends[2];
    pthread_t reader;
    FILE *input = pipe(ends) ? NULL : fdopen(ends[0], "r");
    pthread_create(&reader, NULL, read_forever, input);
    while (ftrylockfile(input) == 0) {
        funlockfile(input);
        sched_yield();
    }
}

static void exit_runs_everything(void)
{
    const pid_t child = fork();
    if (child == 0) {
        exit_log = fopen("log", "w");
        if (!EXIT_WAITS_FOR_READERS)
            block_a_reader();
        for (int i = 0; i < 100; i++)
            atexit(log_handler);
        logs_at_exit = true;
        exit(0);
    }
    CHECK(status_of(child) == 0 && holds("log", "handlers destructor"));
}

static pthread_barrier_t meeting;

static void *hold_stream(void *stream)
{
    flockfile(stream);
    pthread_barrier_wait(&meeting);
    pthread_barrier_wait(&meeting);
    funlockfile(stream);
    return NULL;
}

static void fork_while_a_stream_is_locked(void)
{
    pthread_t holder;
    FILE *log = fopen("log", "w");
    CHECK(pthread_barrier_init(&meeting, NULL, 2) == 0 && pthread_create(&holder, NULL, hold_stream, log) == 0);
    pthread_barrier_wait(&meeting);
    const pid_t child = fork();
    if (child == 0)
        _exit(fprintf(log, "child %d", 1) < 0 || fclose(log));
    CHECK(status_of(child) == 0 && holds("log", "child 1"));
    pthread_barrier_wait(&meeting);
    CHECK(pthread_join(holder, NULL) == 0 && fclose(log) == 0);
}

static void flushing_keeps_piped_input(void)
{
    int ends[2];
    CHECK(pipe(ends) == 0 && write(ends[1], "ab", 2) == 2 && close(ends[1]) == 0);
    FILE *input = fdopen(ends[0], "r");
    CHECK(getc(input) == 'a' && fflush(input) == 0 && getc(input) == 'b' && fclose(input) == 0);
}

static void too_many_descriptors(void)
{
    struct rlimit before, few;
    int ends[2];
    const int lowest = dup(STDERR_FILENO);
    CHECK(close(create("kept", "text")) == 0 && close(lowest) == 0 && getrlimit(RLIMIT_NOFILE, &before) == 0);
    few = (struct rlimit){(rlim_t)lowest, before.rlim_max};
    CHECK(setrlimit(RLIMIT_NOFILE, &few) == 0);
    FAILS(open("new", O_WRONLY | O_CREAT, 0644), EMFILE);
    FAILS(pipe(ends), EMFILE);
    CHECK(!fopen("kept", "w") && errno == EMFILE && !tmpfile() && errno == EMFILE);
    CHECK(setrlimit(RLIMIT_NOFILE, &before) == 0 && holds("kept", "text") && access("new", F_OK) != 0);
}

static void long_relative_paths(void)
{
    enum { BYTES = 1023, NAME_BYTES = 200 };
    char path[BYTES + 1] = "", other[BYTES + 1];
    struct stat status;
    for (int at = 0; at < BYTES; at++) {
        const bool ends_name = at % NAME_BYTES == NAME_BYTES - 1;
        if (ends_name)
            CHECK(mkdir(path, 0755) == 0);
        path[at] = ends_name ? '/' : 'n';
    }
    strcpy(other, path)[BYTES - 1] = 'o';
    CHECK(close(create(path, "deep")) == 0 && stat(path, &status) == 0 && status.st_size == 4);
    CHECK(rename(path, other) == 0 && holds(other, "deep") && unlink(other) == 0);
    for (char *slash = strrchr(path, '/'); slash; slash = strrchr(path, '/')) {
        *slash = 0;
        CHECK(rmdir(path) == 0);
    }
}

static long links_of(const char *path)
{
    struct stat status;
    return stat(path, &status) ? -1 : (long)status.st_nlink;
}

/* A file system that does not count gives 1. */
static void directory_links(void)
{
    const bool counts = links_of(".") != 1;
    CHECK(mkdir("a", 0755) == 0 && mkdir("a/b", 0755) == 0 && mkdir("c", 0755) == 0 && close(create("f", "")) == 0);
    CHECK(!counts || (links_of(".") == 4 && links_of("a") == 3 && links_of("c") == 2));
    CHECK(rename("a/b", "c/b") == 0 && rmdir("a") == 0 && (!counts || (links_of(".") == 3 && links_of("c") == 3)));
}

const struct test runtime_tests[] = {{"random_sequence", one_random_sequence},
                                     {"exact_mathematics", exact_mathematics},
                                     {"complex_numbers", complex_numbers},
                                     {"rounding_mode", a_thread_inherits_the_rounding_mode},
                                     {"numbers_as_text", numbers_as_text},
                                     {"restored_variable", a_variable_is_restored},
                                     {"thread_locale", locale_of_a_thread},
                                     {"everyday_dates", everyday_dates},
                                     {"sparse_calloc", sparse_calloc},
                                     {"jumps", jumps},
                                     {"conversions", conversions},
                                     {"exit", exit_runs_everything},
                                     {"fork_with_locked_stream", fork_while_a_stream_is_locked},
                                     {"piped_input", flushing_keeps_piped_input},
                                     {"too_many_descriptors", too_many_descriptors},
                                     {"long_relative_paths", long_relative_paths},
                                     {"directory_links", directory_links},
                                     {0}};
