/* For the tests that use ptrace(2). */
#pragma once

#include "tracing_checks.h"

#include <stddef.h>
#include <sys/user.h>

#define DO(request, id, address, data)                                                                                 \
    CHECK(ptrace(PTRACE_##request, id, (void *)(long)(address), (void *)(long)(data)) == 0)
#define STOPS(id, code) CHECK(status_of(id) == W_STOPCODE(code))
#define EXITS(id, code) CHECK(status_of(id) == W_EXITCODE(code, 0))

static inline struct user_regs_struct registers_of(pid_t id)
{
    struct user_regs_struct r;
    DO(GETREGS, id, 0, &r);
    return r;
}

static inline siginfo_t info_of(pid_t id)
{
    siginfo_t info;
    DO(GETSIGINFO, id, 0, &info);
    return info;
}

/* The child is stopped just before `body`. */
static inline pid_t start_traced(void (*body)(void), long options)
{
    const pid_t pid = fork();
    if (pid == 0) {
        DO(TRACEME, 0, 0, 0);
        kill(getpid(), SIGSTOP);
        body();
        _exit(0);
    }
    STOPS(pid, SIGSTOP);
    DO(SETOPTIONS, pid, 0, options);
    return pid;
}
