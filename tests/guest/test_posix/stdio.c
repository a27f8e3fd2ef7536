/* Streams where output could be lost or a lock kept: at exit, without space, in handlers and in cancelled threads. */
#include "test.h"

#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <sys/time.h>
#include <time.h>
#include <wchar.h>

static sem_t stop;
static pthread_t worker;
static bool joins_at_exit;

static void *log_when_stopped(void *log)
{
    const time_t zero = 0;
    sem_wait(&stop);
    fprintf(log, "%d", localtime(&zero)->tm_sec + !!getenv("NO_SUCH_NAME"));
    return NULL;
}

static __attribute__((destructor)) void join_worker(void)
{
    if (joins_at_exit && sem_post(&stop) == 0)
        pthread_join(worker, NULL);
}

static void a_destructor_waits_for_a_thread(void)
{
    const pid_t child = fork();
    if (child == 0) {
        joins_at_exit = !sem_init(&stop, 0, 0) && !pthread_create(&worker, NULL, log_when_stopped, fopen("log", "w"));
        exit(0);
    }
    CHECK(status_of(child) == 0 && holds("log", "0"));
}

#ifdef __shoal__
static void *keep_locked(void *log)
{
    flockfile(log);
    fputs("kept", log);
    sem_post(&stop);
    pause();
    return NULL;
}

static void exit_breaks_an_idle_lock(void)
{
    const pid_t child = fork();
    if (child == 0)
        exit(sem_init(&stop, 0, 0) || pthread_create(&worker, NULL, keep_locked, fopen("log", "w")) || sem_wait(&stop));
    CHECK(status_of(child) == 0 && holds("log", "kept"));
}
#endif

static int ticks[2];

static void tick(int number)
{
    if (write(ticks[1], "", 1) != 1)
        _exit(1);
}

static _Noreturn void exit_into_full_pipe(int fd)
{
    static const char block[512];
    const struct timeval often = {.tv_usec = 10000};
    fcntl(fd, F_SETFL, O_NONBLOCK);
    while (write(fd, block, sizeof block) > 0)
        continue;
    fcntl(fd, F_SETFL, 0);
    fputs("!", fdopen(fd, "w"));
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = tick, .sa_flags = SA_RESTART}, NULL);
    setitimer(ITIMER_REAL, &(struct itimerval){often, often}, NULL);
    exit(0);
}

static void signals_do_not_end_the_last_flush(void)
{
    int output[2];
    char bytes[4096], last = 0;
    CHECK(pipe(output) == 0 && pipe(ticks) == 0);
    const pid_t child = fork();
    if (child == 0)
        exit_into_full_pipe(output[1]);
    close(output[1]), close(ticks[1]);
    for (int i = 0; i < 3; i++)
        CHECK(read(ticks[0], bytes, 1) == 1);
    for (;;) {
        const ssize_t count = read(output[0], bytes, sizeof bytes);
        if (count <= 0)
            break;
        last = bytes[count - 1];
    }
    CHECK(status_of(child) == 0 && last == '!' && close(output[0]) == 0 && close(ticks[0]) == 0);
}

static ssize_t write_nothing(void *cookie, const char *from, size_t bytes)
{
    return 0;
}

static void lost_output_is_an_error(void)
{
    char small[4], *text;
    size_t bytes;
    FILE *f = fmemopen(small, sizeof small, "w");
    CHECK(fputs("too long", f) >= 0 && fflush(f) == EOF && ferror(f));
    fclose(f);
    f = fopencookie(NULL, "w", (cookie_io_functions_t){.write = write_nothing});
    CHECK(fputs("text", f) >= 0 && fclose(f) == EOF);
    f = open_memstream(&text, &bytes);
    CHECK(fseek(f, 1L << 55, SEEK_SET) != 0 || (fputs("far", f) >= 0 && fflush(f) == EOF && errno == ENOMEM));
    fclose(f);
    free(text);
    f = fopen("/dev/null", "r");
    FAILS(fputs("text", f), EBADF);
    fclose(f);
}

static void wide_memory_stream(void)
{
    wchar_t *text;
    size_t length;
    FILE *f = open_wmemstream(&text, &length);
    CHECK(fwprintf(f, L"a%d", 55) == 3 && fclose(f) == 0 && length == 3 && wcscmp(text, L"a55") == 0);
    free(text);
}

static FILE *unbuffered;

static void report_crash(int number)
{
    fprintf(unbuffered, "crashed %d", number == SIGSEGV);
    _exit(0);
}

static void a_handler_prints_inside_printf(void)
{
    const pid_t child = fork();
    if (child == 0) {
        const char *volatile unmapped = (const char *)8;
        setbuf(unbuffered = fopen("log", "w"), NULL);
        signal(SIGSEGV, report_crash);
        fprintf(unbuffered, "%s.", unmapped);
        _exit(1);
    }
    CHECK(status_of(child) == 0 && holds("log", "crashed 1"));
}

static void *read_line(void *stream)
{
    static char line[8];
    return fgets(line, sizeof line, stream);
}

static void a_reader_is_cancelled(void)
{
    int ends[2];
    pthread_t reader;
    void *result = NULL;
    FILE *input = pipe(ends) ? NULL : fdopen(ends[0], "r");
    CHECK(pthread_create(&reader, NULL, read_line, input) == 0 && pthread_cancel(reader) == 0);
    CHECK(pthread_join(reader, &result) == 0 && result == PTHREAD_CANCELED);
    CHECK(write(ends[1], "a", 1) == 1 && getc(input) == 'a' && fclose(input) == 0 && close(ends[1]) == 0);
}

static void long_pushback(void)
{
    enum { BYTES = 10000 };
    int right = 0;
    CHECK(close(create("file", "abc")) == 0);
    FILE *f = fopen("file", "r");
    CHECK(getc(f) == 'a');
    for (int i = 0; i < BYTES; i++)
        ungetc(i % 251, f);
    for (int i = BYTES; i--;)
        if (getc(f) == i % 251)
            right++;
    CHECK(right == BYTES && getc(f) == 'b' && ftell(f) == 2 && fclose(f) == 0);
}

const struct test stdio_tests[] = {{"destructor_joins", a_destructor_waits_for_a_thread},

#ifdef __shoal__ /* later releases of glibc wait for the lock */
                                   {"idle_lock", exit_breaks_an_idle_lock},
#endif
                                   {"wide_memory", wide_memory_stream},
                                   {"last_flush", signals_do_not_end_the_last_flush},
                                   {"lost_output", lost_output_is_an_error},
                                   {"handler_in_printf", a_handler_prints_inside_printf},
                                   {"cancelled_reader", a_reader_is_cancelled},
                                   {"long_pushback", long_pushback},
                                   {0}};
