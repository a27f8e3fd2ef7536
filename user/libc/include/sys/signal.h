/* Signals. Replaces newlib's header, which has no SA_SIGINFO; the signal numbers are the same. */
#pragma once

#include <sys/_sigset.h>
#include <sys/_timespec.h>
#include <sys/types.h>

#ifndef _SIGSET_T_DECLARED
#define _SIGSET_T_DECLARED
typedef __sigset_t sigset_t;
#endif

#define SIGHUP    1
#define SIGINT    2
#define SIGQUIT   3
#define SIGILL    4
#define SIGTRAP   5
#define SIGABRT   6
#define SIGEMT    7
#define SIGFPE    8
#define SIGKILL   9
#define SIGBUS    10
#define SIGSEGV   11
#define SIGSYS    12
#define SIGPIPE   13
#define SIGALRM   14
#define SIGTERM   15
#define SIGURG    16
#define SIGSTOP   17
#define SIGTSTP   18
#define SIGCONT   19
#define SIGCHLD   20
#define SIGTTIN   21
#define SIGTTOU   22
#define SIGIO     23
#define SIGXCPU   24
#define SIGXFSZ   25
#define SIGVTALRM 26
#define SIGPROF   27
#define SIGWINCH  28
#define SIGLOST   29
#define SIGUSR1   30
#define SIGUSR2   31

#define SIGIOT  SIGABRT
#define SIGCLD  SIGCHLD
#define SIGPOLL SIGIO

/* 32 and 33 are left to C libraries, as on Linux. */
#define SIGRTMIN 34
#define SIGRTMAX 64

#define NSIG  65
#define _NSIG NSIG

#define SIG_SETMASK 0
#define SIG_BLOCK   1
#define SIG_UNBLOCK 2

#define SA_NOCLDSTOP 1
#define SA_NOCLDWAIT 2
#define SA_SIGINFO   4
#define SA_RESETHAND 0x04000000
#define SA_ONSTACK   0x08000000
#define SA_RESTART   0x10000000
#define SA_NODEFER   0x40000000

#define SS_ONSTACK  1
#define SS_DISABLE  2
#define MINSIGSTKSZ 12288
#define SIGSTKSZ    32768

#define SIGEV_NONE   1
#define SIGEV_SIGNAL 2
#define SIGEV_THREAD 3

#define SI_USER    1
#define SI_QUEUE   2
#define SI_TIMER   3
#define SI_ASYNCIO 4
#define SI_MESGQ   5
#define SI_KERNEL  6

#define CLD_EXITED    11
#define CLD_KILLED    12
#define CLD_DUMPED    13
#define CLD_TRAPPED   14
#define CLD_STOPPED   15
#define CLD_CONTINUED 16

#define SEGV_MAPERR 11
#define SEGV_ACCERR 12
#define ILL_ILLOPC  11
#define ILL_ILLOPN  12
#define ILL_ILLADR  13
#define ILL_ILLTRP  14
#define ILL_PRVOPC  15
#define ILL_PRVREG  16
#define ILL_COPROC  17
#define ILL_BADSTK  18
#define FPE_INTDIV  11
#define FPE_INTOVF  12
#define FPE_FLTDIV  13
#define FPE_FLTOVF  14
#define FPE_FLTUND  15
#define FPE_FLTRES  16
#define FPE_FLTINV  17
#define FPE_FLTSUB  18
#define BUS_ADRALN  11
#define BUS_ADRERR  12
#define BUS_OBJERR  13
#define TRAP_BRKPT  11
#define TRAP_TRACE  12

union sigval {
    int sival_int;
    void *sival_ptr;
};

struct sigevent {
    int sigev_notify, sigev_signo;
    union sigval sigev_value;
    void (*sigev_notify_function)(union sigval);
    pthread_attr_t *sigev_notify_attributes;
};

typedef struct {
    int si_signo, si_code;
    union sigval si_value;
    int si_errno, si_status;
    pid_t si_pid;
    uid_t si_uid;
    void *si_addr;
    long si_band;
} siginfo_t;

typedef void (*_sig_func_ptr)(int);

struct sigaction {
    __extension__ union {
        _sig_func_ptr sa_handler;
        void (*sa_sigaction)(int, siginfo_t *, void *);
    };
    sigset_t sa_mask;
    int sa_flags;
};

typedef struct sigaltstack {
    void *ss_sp;
    int ss_flags;
    size_t ss_size;
} stack_t;

typedef struct {
    unsigned long r15, r14, r13, r12, rbp, rbx, r11, r10, r9, r8, rax, rcx, rdx, rsi, rdi;
    unsigned long rip, rflags, rsp, fs_base;
} mcontext_t;

typedef struct ucontext {
    mcontext_t uc_mcontext;
    sigset_t uc_sigmask;
    stack_t uc_stack;
    struct ucontext *uc_link;
} ucontext_t;

int kill(pid_t pid, int number);
int killpg(pid_t group, int number);
int sigqueue(pid_t pid, int number, union sigval value);
int pthread_kill(pthread_t thread, int number);
int sigaction(int number, const struct sigaction *action, struct sigaction *before);
int siginterrupt(int number, int interrupts);
int sigaltstack(const stack_t *stack, stack_t *before);
int sigprocmask(int how, const sigset_t *change, sigset_t *before);
int pthread_sigmask(int how, const sigset_t *change, sigset_t *before);
int sigpending(sigset_t *set);
int sigsuspend(const sigset_t *mask);
int sigwait(const sigset_t *set, int *number);
int sigwaitinfo(const sigset_t *set, siginfo_t *info);
int sigtimedwait(const sigset_t *set, siginfo_t *info, const struct timespec *timeout);
int sigemptyset(sigset_t *set);
int sigfillset(sigset_t *set);
int sigaddset(sigset_t *set, int number);
int sigdelset(sigset_t *set, int number);
int sigismember(const sigset_t *set, int number);
int sigisemptyset(const sigset_t *set);

#include <signal.h>
