/* Finds the processes of the tasks, and writes the report. A *round* reads each process once. */
#include <abi/monitor.h>
#include <base/compare.h>
#include <fcntl.h>
#include <idl/process.h>
#include <idl/sampling.h>
#include <os/log.h>
#include <os/service.h>
#include <os/syscall.h>
#include <search.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "stack.h"

#define PROCESS_S      120       /* the job may hang because its files do not answer */
#define PIPE_BYTES     (1 << 20) /* the command reads one node at a time */
#define TEXT_BYTES     1280u
#define REST_PER_PAUSE 9u /* ranks wait for each other, so all pauses together get a tenth of the time */

enum { WORD_FRAMES = 1, WORD_THREADS, WORD_MS, WORD_RATE, WORD_TASKS };

static bool shows_all, counts_idle, is_profile;
static uint64_t rounds; /* that are complete */
static struct stack_tally tally;
static struct sample *found; /* only `process` and `task` are set */
static size_t found_count;

void require(err_t err)
{
    if (!err)
        return;
    stack_write_error(stdout, os_error_text(err));
    exit(EXIT_SUCCESS); /* the report has the cause */
}

static int by_text(const void *a, const void *b)
{
    return strcmp(a, b);
}

/* A profile meets the same error in every round. */
void complain(const char *format, ...)
{
    static void *written;
    char text[TEXT_BYTES];
    va_list arguments;
    const int used =
        snprintf(text, sizeof text, "task %u, %s, pid %u: ", sample.task, sample.process.name, sample.process.pid);
    va_start(arguments, format);
    vsnprintf(text + used, sizeof text - (size_t)used, format, arguments);
    va_end(arguments);
    if (tfind(text, &written, by_text))
        return;
    const char *copy = strdup(text);
    require(copy && tsearch(copy, &written, by_text) ? E_OK : E_NO_MEMORY);
    stack_write_error(stdout, text);
}

/* False: the task does not run. A task may end during a profile, so that is an error only in the first round. */
static bool find_members(const char *word)
{
    struct task_member members[SAMPLING_MEMBERS_MEMBERS_MAX / sizeof(struct task_member)];
    char text[TEXT_BYTES], *rest;
    const uint32_t task = (uint32_t)strtoul(word, &rest, 10);
    const uint64_t id = *rest == ':' ? strtoull(rest + 1, NULL, 10) : 0;
    uint32_t position = 0, bytes;
    bool runs = false;
    do {
        const err_t err = sampling_members(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, id, position, &position,
                                           members, sizeof members, &bytes);
        if (err && !rounds) {
            snprintf(text, sizeof text, "task %u: %s", task,
                     err == E_NOT_FOUND ? "it is starting, moving or ending" : os_error_text(err));
            stack_write_error(stdout, text);
        }
        if (err)
            return false;
        runs |= bytes != 0;
        for (const struct task_member *m = members; m < members + bytes / sizeof *m; m++) {
            if (!shows_all && is_launcher(m->name))
                continue;
            found = grow(found, found_count, sizeof *found);
            found[found_count++] = (struct sample){.process = *m, .task = task};
        }
    } while (position);
    return runs;
}

static void report_threads(void)
{
    char scope[STACK_SCOPE_BYTES];
    const uint32_t rank = rank_of(sample.variables, sample.task, scope);
    for (size_t i = 0; i < sample.thread_count; i++) {
        struct stack s = {.place = {sample.task, sample.process.pid, sample.threads[i].id, rank},
                          .scope = scope,
                          .program = sample.process.name,
                          .is_main = sample.threads[i].is_main,
                          .frames = sample.threads[i].frames,
                          .count = sample.threads[i].frame_count};
        if (!shows_all)
            stack_trim(&s);
        if (is_profile)
            require(stack_tally_add(&tally, &s) ? E_OK : E_NO_MEMORY);
        else
            stack_write(stdout, &s);
    }
}

/* A process that has ended meanwhile is left out. So is one that is being loaded, in a profile. */
static void report_process(void)
{
    const err_t err = sample_take(counts_idle);
    if (!err)
        report_threads();
    else if (err == E_NOT_PERMITTED)
        complain("not permitted: it is not dumpable, has the shared user role, or has more rights than the job");
    else if (err != E_NOT_FOUND && (err != E_AGAIN || !is_profile))
        complain("%s", err == E_AGAIN ? "its program is still being loaded" : os_error_text(err));
    sample_free();
}

/* Such a process needs no pause. During one, the threads of a stopped process would also look like running ones. */
static bool is_idle(uint32_t pid)
{
    struct process_details d = {0};
    return !process_details(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, pid, &d, sizeof d, NULL) &&
           !d.usage.runnable;
}

/* The unwinder keeps the files of recent programs open. */
static int by_program(const void *a, const void *b)
{
    return strcmp(((const struct sample *)a)->process.name, ((const struct sample *)b)->process.name);
}

/* False: none of the tasks runs. */
static bool take_round(char **tasks, uint64_t *paused_ns_out)
{
    bool any_runs = false;
    *paused_ns_out = 0;
    found_count = 0;
    for (; *tasks; tasks++)
        any_runs |= find_members(*tasks);
    if (found_count)
        qsort(found, found_count, sizeof *found, by_program);
    for (size_t i = 0; i < found_count; i++) {
        sample = found[i];
        if (!counts_idle && is_idle(sample.process.pid))
            continue;
        alarm(PROCESS_S);
        report_process();
        alarm(0);
        fflush(stdout);
        *paused_ns_out += sample.paused_ns;
    }
    rounds++;
    return any_runs;
}

/* The first round reads the programs' files, which is slow, so the time begins after it. The intervals are random, so
 * that the samples cannot fall into step with a loop of the program. */
static void take_profile(char **tasks, uint64_t ms, uint64_t rate)
{
    const uint64_t period_ns = 1000000000 / rate;
    uint64_t paused_ns;
    bool goes_on = take_round(tasks, &paused_ns);
    const uint64_t start = os_deadline_ms(0), end = os_deadline_ms(ms);
    uint64_t round_start = start, now = start;
    while (goes_on && now < end) {
        const uint64_t interval_ns = larger(period_ns, (REST_PER_PAUSE + 1) * paused_ns);
        const uint64_t due = round_start + interval_ns / 2 + interval_ns * (uint64_t)(rand() % 1024) / 1024;
        while (os_deadline_ms(0) < smaller(due, end))
            os_futex_wait(&(uint32_t){0}, 0, smaller(due, end));
        round_start = os_deadline_ms(0);
        goes_on = due < end && take_round(tasks, &paused_ns);
        now = os_deadline_ms(0);
    }
    stack_tally_write(stdout, &tally, larger(now - start, period_ns) / rounds / 1000);
}

int main(int argc, char **argv)
{
    if (argc < WORD_TASKS)
        return EXIT_FAILURE;
    const uint64_t ms = strtoul(argv[WORD_MS], NULL, 10), rate = strtoul(argv[WORD_RATE], NULL, 10);
    shows_all = strcmp(argv[WORD_FRAMES], "all") == 0;
    counts_idle = strcmp(argv[WORD_THREADS], "idle") == 0;
    is_profile = ms && rate;
    (void)fcntl(STDOUT_FILENO, F_SETPIPE_SZ, PIPE_BYTES);
    if (is_profile)
        take_profile(argv + WORD_TASKS, ms, rate);
    else
        (void)take_round(argv + WORD_TASKS, &(uint64_t){0});
    return EXIT_SUCCESS;
}
