/* What main.c and the C library give a command. */
#include "world.h"

#include <os/service.h>
#include <os/syscall.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <test/unreached.h>
#include <unistd.h>

enum { WORDS_MAX = 16, SHOWN_BYTES = 3000 };

struct cli_parser parsed;
static int capture; /* a file with the output of the command that runs */

const char *command_name(void)
{
    return "upgrade";
}

int fail(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vprintf(format, arguments);
    va_end(arguments);
    putchar('\n');
    return 1;
}

bool parse_words(char **words, const struct cli_option *options, unsigned rules, int min, int max)
{
    free(parsed.operands);
    parsed = (struct cli_parser){.rules = rules, .min = min, .max = max};
    return cli_parse(&parsed, options, words);
}

static void print_warning(void *context, const char *text)
{
    puts(text);
}

struct control *control(void)
{
    static struct control c = {.cluster = 1, .deadline = DEADLINE_NEVER, .warn = print_warning};
    return &c;
}

int __wrap_usleep(useconds_t us);
int __wrap_isatty(int fd);

// clang-format off
int __wrap_usleep(useconds_t us) { world.now_ns += us * 1000ull; CHECK(world.now_ns < 100000 * SECOND_NS); return 0; }
int __wrap_isatty(int fd) { return world.is_terminal; }
uint64_t os_clock(enum clock_id clock) { return world.now_ns; }
uint64_t os_deadline_ms(uint64_t ms) { return world.now_ns + ms * 1000000; }
err_t os_handle_close(handle_t h) { return E_OK; }
const char *os_error_text(err_t err) { return "an error"; }
const char *words_for(err_t err) { return "an error"; }
handle_t shoal_cluster(void) { return 1; }
int usage(void) { return 2; }
void admin_action_record(void) {}
// clang-format on

static char *captured(void)
{
    const size_t bytes = (size_t)lseek(capture, 0, SEEK_END);
    char *text = calloc(1, bytes + 1);
    CHECK_EQUAL(pread(capture, text, bytes, 0), bytes);
    CHECK(!ftruncate(capture, 0) && !lseek(capture, 0, SEEK_SET));
    return text;
}

int command(command_run *run, const char *line)
{
    char *copy = strdup(line), *rest = copy, *words[WORDS_MAX + 1] = {0};
    int count = 0;
    while (rest && count < WORDS_MAX)
        words[count++] = strsep(&rest, " ");
    fflush(stdout);
    const int log = dup(STDOUT_FILENO);
    dup2(capture, STDOUT_FILENO);
    dup2(capture, STDERR_FILENO);
    const int status = run(count, words);
    fflush(stdout);
    dup2(log, STDOUT_FILENO);
    dup2(log, STDERR_FILENO);
    free(world.output);
    world.output = captured();
    printf("$ %s\n%.*s", line, SHOWN_BYTES, world.output);
    fflush(stdout);
    close(log);
    free(copy);
    return status;
}

uint32_t output_count(const char *text)
{
    uint32_t count = 0;
    for (const char *at = world.output;; at++) {
        at = strstr(at, text);
        if (!at)
            break;
        count++;
    }
    return count;
}

void run_alone(const char *name, void (*test)(void))
{
    int status;
    printf("run %s\n", name);
    fflush(stdout);
    capture = memfd_create("output", 0);
    if (!fork()) {
        test();
        exit(0);
    }
    CHECK(wait(&status) > 0);
    if (status)
        fputs(captured(), stderr);
    CHECK_EQUAL(status, 0);
    close(capture);
}

UNREACHED(departure_run)
UNREACHED(encrypt_run)
UNREACHED(jobs_profile)
UNREACHED(nothing_runs)
UNREACHED(os_control)
UNREACHED(os_startup_handle)
