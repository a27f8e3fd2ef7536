/* Finds the processes of the tasks, and writes the report. */
#include <fcntl.h>
#include <idl/sampling.h>
#include <os/log.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "stack.h"

#define PROCESS_S  120       /* the job may hang because its files do not answer */
#define PIPE_BYTES (1 << 20) /* the command reads one node at a time */
#define TEXT_BYTES 1280u

static bool shows_all;
static struct sample *found; /* only `process` and `task` are set */
static size_t found_count;

void require(err_t err)
{
    if (!err)
        return;
    stack_write_error(stdout, os_error_text(err));
    exit(EXIT_SUCCESS); /* the report has the cause */
}

void complain(const char *format, ...)
{
    char text[TEXT_BYTES];
    va_list arguments;
    const int used =
        snprintf(text, sizeof text, "task %u, %s, pid %u: ", sample.task, sample.process.name, sample.process.pid);
    va_start(arguments, format);
    vsnprintf(text + used, sizeof text - (size_t)used, format, arguments);
    va_end(arguments);
    stack_write_error(stdout, text);
}

static void find_members(const char *word)
{
    struct task_member members[SAMPLING_MEMBERS_MEMBERS_MAX / sizeof(struct task_member)];
    char text[TEXT_BYTES], *rest;
    const uint32_t task = (uint32_t)strtoul(word, &rest, 10);
    const uint64_t id = *rest == ':' ? strtoull(rest + 1, NULL, 10) : 0;
    uint32_t position = 0, bytes;
    do {
        const err_t err = sampling_members(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, id, position, &position,
                                           members, sizeof members, &bytes);
        if (err) {
            snprintf(text, sizeof text, "task %u: %s", task,
                     err == E_NOT_FOUND ? "it is starting, moving or ending" : os_error_text(err));
            stack_write_error(stdout, text);
            return;
        }
        for (const struct task_member *m = members; m < members + bytes / sizeof *m; m++) {
            if (!shows_all && is_launcher(m->name))
                continue;
            found = grow(found, found_count, sizeof *found);
            found[found_count++] = (struct sample){.process = *m, .task = task};
        }
    } while (position);
}

static void write_threads(void)
{
    char scope[STACK_SCOPE_BYTES];
    const uint32_t rank = rank_of(sample.variables, sample.task, scope);
    for (size_t i = 0; i < sample.thread_count; i++) {
        struct stack s = {.place = {sample.task, sample.process.pid, sample.threads[i].id, rank},
                          .scope = scope,
                          .program = sample.process.name,
                          .is_main = i == 0,
                          .frames = sample.threads[i].frames,
                          .count = sample.threads[i].frame_count};
        if (!shows_all)
            stack_trim(&s);
        stack_write(stdout, &s);
    }
}

/* A process that has ended meanwhile is left out. */
static void write_process(void)
{
    const err_t err = sample_take();
    if (!err)
        write_threads();
    else if (err == E_NOT_PERMITTED)
        complain("not permitted: it is not dumpable, has the shared user role, or has more rights than the job");
    else if (err != E_NOT_FOUND)
        complain("%s", err == E_AGAIN ? "its program is still being loaded" : os_error_text(err));
    sample_free();
}

/* The unwinder keeps the files of the previous process open. */
static int by_program(const void *a, const void *b)
{
    return strcmp(((const struct sample *)a)->process.name, ((const struct sample *)b)->process.name);
}

int main(int argc, char **argv)
{
    shows_all = argc > 1 && strcmp(argv[1], "all") == 0;
    (void)fcntl(STDOUT_FILENO, F_SETPIPE_SZ, PIPE_BYTES);
    for (int i = 2; i < argc; i++)
        find_members(argv[i]);
    if (found_count)
        qsort(found, found_count, sizeof *found, by_program);
    for (size_t i = 0; i < found_count; i++) {
        sample = found[i];
        alarm(PROCESS_S);
        write_process();
        alarm(0);
        fflush(stdout);
    }
    return EXIT_SUCCESS;
}
