/* fork: the process server provides a pid and a Budget, and the kernel copies the process onto it. */
#include <abi/address_space.h>
#include <abi/clone.h>
#include <fcntl.h>
#include <idl/process.h>
#include <malloc.h>
#include <os/pids.h>
#include <os/spawn.h>
#include <pthread.h>
#include <shoal/process_state.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "math/control.h"
#include "memory/heaps.h"
#include "process.h"

struct fork_handlers {
    void (*prepare)(void), (*parent)(void), (*child)(void);
    struct fork_handlers *older;
};

static struct fork_handlers *newest;
uint64_t fork_count;

int pthread_atfork(void (*prepare)(void), void (*parent)(void), void (*child)(void))
{
    struct fork_handlers *handlers = malloc(sizeof *handlers);
    if (!handlers)
        return ENOMEM;
    libc_lock();
    *handlers = (struct fork_handlers){prepare, parent, child, newest};
    newest = handlers;
    libc_unlock();
    return 0;
}

err_t child_create(struct new_child *out)
{
    uint32_t limit = limit_of(RLIMIT_NPROC) < UINT32_MAX ? (uint32_t)limit_of(RLIMIT_NPROC) : UINT32_MAX;
    const err_t err = process_create(libc_process_server(), DEADLINE_NEVER, limit, &out->pid, &out->budget, &out->self);
    if (!err)
        out->startup_id = os_pid_for_startup(out->pid);
    return err;
}

/* A server that has stored the child's pid in its note has passed the child on to its successor. */
err_t child_attach(const struct new_child *child, handle_t process, handle_t thread)
{
    struct process_state state = {0};
    const err_t err = process_attach(child->self, DEADLINE_NEVER, process, thread);
    if (!err || os_endpoint_is_alive(child->self))
        return err;
    os_control(process, OP_PROCESS_STATE, (uint64_t)&state, 0, 0, 0);
    if ((uint32_t)state.note[0] != child->pid)
        return err;
    os_control(thread, OP_THREAD_START, 0, 0, 0, 0); /* unless that server has done so */
    return E_OK;
}

void child_close(const struct new_child *child)
{
    os_handle_close(child->budget);
    os_handle_close(child->self);
}

/* The copy starts with fresh floating-point registers. A function call needs to keep only their control words. */
static __attribute__((noinline)) struct sys_result clone_onto(handle_t budget, const struct clone_loan *loan)
{
    const struct float_control control = float_control_get();
    struct sys_result r = os_control(os_process(), OP_PROCESS_CLONE, budget, (uint64_t)loan, 0, 0);
    float_control_set(control);
    return r;
}

static void become_child(const struct new_child *child, bool borrows)
{
    os_handle_close(child->budget);
    os_handle_close(os_startup_handle(STARTUP_CONTROL));
    os_startup_set(STARTUP_CONTROL, child->self);
    os_startup_set(STARTUP_THREAD, os_self()->handle);
    os_forked(child->startup_id);
    children_usage = (struct ended_usage){0};
    libc_fd_forked();
    files_forked();
    pipe_ends_forked();
    streams_forked();
    if (shared_maps_forked)
        shared_maps_forked();
    if (timers_forked)
        timers_forked();
    if (pthreads_forked)
        pthreads_forked();
    if (signalfds_forked)
        signalfds_forked();
    if (marks_forked)
        marks_forked(borrows);
    if (shoal_inherited_more()->policy & POLICY_RESET_ON_FORK)
        shoal_inherited_more()->policy -= POLICY_RESET_ON_FORK;
}

static err_t start_child(const struct new_child *child, handle_t process, handle_t thread)
{
    limits_apply(process);
    os_control(thread, OP_THREAD_PRIORITY, PRIORITY_NORMAL, 0, 0, 0); /* a server's own may be higher */
    err_t err = child_attach(child, process, thread);
    if (err)
        os_control(process, OP_PROCESS_KILL, EXIT_KILLED, SIGKILL, 0, 0);
    os_handle_close(process);
    os_handle_close(thread);
    return err;
}

static pid_t fork_held(const struct clone_loan *loan)
{
    struct new_child child;
    read_ahead_end_all();
    if (libc_fd_share_all()) /* the child would get a position of its own */
        return libc_fail(ENOMEM);
    if (libc_result(child_create(&child)))
        return -1;
    library_state_lock();
    __malloc_lock(_REENT);
    if (libc_thread_heaps_pause)
        libc_thread_heaps_pause();
    libc_lock();
    __atomic_add_fetch(&fork_count, 1, __ATOMIC_SEQ_CST);
    struct sys_result r = clone_onto(child.budget, loan);
    libc_unlock();
    if (libc_thread_heaps_resume)
        libc_thread_heaps_resume(!r.err && !r.value);
    __malloc_unlock(_REENT);
    library_state_unlock();
    if (!r.err && !r.value) {
        become_child(&child, loan != NULL);
        return 0;
    }
    err_t err;
    if (r.err)
        err = r.err;
    else
        err = start_child(&child, (handle_t)r.value, (handle_t)(r.value >> 32));
    child_close(&child);
    return libc_result(err) ? -1 : (pid_t)child.pid;
}

static pid_t fork_plain(const struct clone_loan *loan)
{
    signals_hold();
    pid_t pid;
    handle_t server;
    do {
        server = libc_process_server();
        pid = fork_held(loan);
    } while (pid < 0 && process_server_has_restarted(server));
    signals_release();
    return pid;
}

/* Prepare handlers run from the newest to the oldest, the others in the opposite order. */
static pid_t fork_within(const struct fork_handlers *handlers)
{
    if (!handlers)
        return fork_plain(NULL);
    if (handlers->prepare)
        handlers->prepare();
    pid_t pid = fork_within(handlers->older);
    int error = errno;
    void (*after)(void) = pid ? handlers->parent : handlers->child;
    if (after)
        after();
    errno = error;
    return pid;
}

pid_t fork(void)
{
    return fork_within(newest);
}

pid_t vfork(void)
{
    return fork_plain(NULL);
}

pid_t shoal_fork_borrowing(void)
{
    extern char tls_image_start[], program_end[]; /* around its data */
    const uint64_t stack = (uint64_t)__builtin_frame_address(0);
    return fork_plain(&(struct clone_loan){
        {{(uint64_t)tls_image_start, (uint64_t)program_end}, {HEAP_VA, HEAP_VA + HEAP_BYTES}, {stack, stack + 1}}});
}

int daemon(int keep_directory, int keep_descriptors)
{
    _sig_func_ptr before = signal(SIGHUP, SIG_IGN); /* the parent's exit may hang up the session before setsid */
    pid_t pid = fork();
    if (pid > 0)
        _exit(0);
    bool failed = pid < 0 || setsid() < 0 || (!keep_directory && chdir("/"));
    signal(SIGHUP, before);
    if (failed)
        return -1;
    if (keep_descriptors)
        return 0;
    int null = open("/dev/null", O_RDWR);
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        if (dup2(null, fd) < 0)
            return -1;
    return null > STDERR_FILENO ? close(null) : 0;
}
