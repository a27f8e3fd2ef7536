/* exec: the new program is mapped into a scratch Process, whose address space this process then takes over. */
#define _GNU_SOURCE
#include <idl/process.h>
#include <shoal/spawn.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "process.h"

/* What close would do for descriptors that do not survive. */
static void settle_files(const struct descriptors *d)
{

    for (int fd = 0; fd < d->count; fd++)
        if (d->at[fd].file && d->at[fd].close_on_exec)
            (void)file_closing(d->at[fd].file);
}

static err_t replace(const struct program *p, const struct descriptors *d, bool report)
{
    static const uint32_t default_mxcsr = 0x1f80;
    uint32_t count = STARTUP_HANDLES + p->inherited->descriptor_count;
    handle_t *keep = malloc(count * sizeof *keep);
    if (!keep)
        return E_NO_MEMORY;
    memcpy(keep, p->load.handles, sizeof p->load.handles);
    for (uint32_t i = STARTUP_HANDLES; i < count; i++)
        keep[i] = p->inherited->descriptors[i - STARTUP_HANDLES].handle;
    settle_files(d);
    signal_pass_child_options(HANDLE_NONE, false);
    if (report)
        (void)process_loaded(libc_process_server(), DEADLINE_NEVER, E_OK);
    struct process_replace request = {p->loaded.entry, p->loaded.stack_high, STARTUP_VA, (uint64_t)keep,
                                      count,           p->loaded.process};
    __asm__ volatile("fninit; ldmxcsr %0" : : "m"(default_mxcsr));
    err_t err = os_control(os_process(), OP_PROCESS_REPLACE, (uint64_t)&request, 0, 0, 0).err;
    free(keep);
    return err;
}

static err_t become(struct program *p, bool report)
{
    struct descriptors d;
    program_pass_handles(p);
    p->load.handles[STARTUP_PROCESS] = os_process();
    p->load.handles[STARTUP_THREAD] = os_self()->handle;
    p->load.handles[STARTUP_BUDGET] = os_budget();
    p->load.handles[STARTUP_CONTROL] = os_startup_handle(STARTUP_CONTROL);
    if (files_may_have_record_locks())
        p->load.fd_mask |= STARTUP_HAS_RECORD_LOCKS;
    p->load.process_id = os_startup()->process_id;
    p->loaded.ipc_buffer = (uint64_t)os_ipc_buffer();
    err_t err = descriptors_copy(&d, 0);
    if (!err)
        err = program_finish(p, &d, os_process());
    if (!err)
        err = replace(p, &d, report);
    for (uint32_t i = 0; p->inherited && i < p->inherited->descriptor_count; i++)
        os_handle_close(p->inherited->descriptors[i].handle);
    descriptors_free(&d);
    os_load_abandon(&p->loaded);
    return err;
}

static err_t execute(const struct program_request *request, bool report)
{
    struct program p;
    signals_hold();
    err_t err = program_load(&p, request, os_budget());
    if (!err && (files_commit() || read_ahead_finish())) /* the new program could not report the loss */
        err = E_IO;
    if (!err)
        err = become(&p, report);
    program_free(&p);
    signals_release();
    return err;
}

int execve(const char *path, char *const argv[], char *const envp[])
{
    return libc_fail(program_errno(execute(&(struct program_request){path, argv, envp, true}, false)));
}

int shoal_execve_any(const char *path, char *const argv[], char *const envp[])
{
    return libc_fail(program_errno(execute(&(struct program_request){path, argv, envp, false}, false)));
}

void shoal_exec_spawned(const char *path, char *const argv[])
{
    err_t err = execute(&(struct program_request){path, argv, environ, false}, true);
    (void)process_loaded(libc_process_server(), DEADLINE_NEVER, err);
}

int execv(const char *path, char *const argv[])
{
    return execve(path, argv, environ);
}

/* A file that is no program runs as a shell script. */
static int try_path(const char *path, void *context)
{
    const struct program_request *request = context;
    size_t count = 0;
    execve(path, request->arguments, request->environment);
    if (errno != ENOEXEC)
        return errno;
    while (request->arguments[count])
        count++;
    char **argv = calloc(count + 3, sizeof *argv);
    if (!argv)
        return ENOMEM;
    memcpy(argv + 1, request->arguments, count * sizeof *argv);
    argv[0] = "sh";
    argv[1] = (char *)path;
    execve("/bin/sh", argv, request->environment);
    free(argv);
    return ENOEXEC;
}

int execvpe(const char *name, char *const argv[], char *const envp[])
{
    return libc_fail(program_search(name, try_path, &(struct program_request){name, argv, envp, true}));
}

int execvp(const char *name, char *const argv[])
{
    return execvpe(name, argv, environ);
}

typedef int exec_function(const char *path, char *const argv[], char *const envp[]);

static int exec_list(exec_function *exec, const char *path, const char *first, va_list rest, bool with_environment)
{
    va_list counting;
    size_t count = 0;
    va_copy(counting, rest);
    for (const char *word = first; word; word = va_arg(counting, const char *))
        count++;
    va_end(counting);
    char **argv = __builtin_alloca((count + 1) * sizeof *argv);
    argv[0] = (char *)first;
    for (size_t i = 1; i <= count; i++)
        argv[i] = va_arg(rest, char *);
    return exec(path, argv, with_environment ? va_arg(rest, char **) : environ);
}

int execl(const char *path, const char *first, ...)
{
    va_list rest;
    va_start(rest, first);
    int result = exec_list(execve, path, first, rest, false);
    va_end(rest);
    return result;
}

int execle(const char *path, const char *first, ...)
{
    va_list rest;
    va_start(rest, first);
    int result = exec_list(execve, path, first, rest, true);
    va_end(rest);
    return result;
}

int execlp(const char *path, const char *first, ...)
{
    va_list rest;
    va_start(rest, first);
    int result = exec_list(execvpe, path, first, rest, false);
    va_end(rest);
    return result;
}
