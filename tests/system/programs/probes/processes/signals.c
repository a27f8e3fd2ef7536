/* Signals. */
#include <setjmp.h>
#include <sys/signalfd.h>

#include "process_probes.h"

static siginfo_t seen;
static sigset_t mask_seen;
static stack_t stack_seen;
static sigjmp_buf recovery;
static _Alignas(PAGE) char area[16 * PAGE];

static void record(int number, siginfo_t *info, void *context)
{
    seen = *info;
    sigprocmask(SIG_BLOCK, NULL, &mask_seen);
    sigaltstack(NULL, &stack_seen);
}

static int catch_with(int number, int flags)
{
    return sigaction(number, &(struct sigaction){.sa_sigaction = record, .sa_flags = SA_SIGINFO | flags}, NULL);
}

GROUP(actions)
{
    struct sigaction action = {0};
    EACH (number, -1, 0, SIGKILL, SIGSTOP, SIGUSR1, SIGRTMAX, 65) {
        P(catch_with(number, 0));
        P(sigaction(number, NULL, &action));
    }
    EACH (flags, 0, SA_NODEFER, SA_RESETHAND, 0x400) {
        P(catch_with(SIGUSR1, flags));
        P(raise(SIGUSR1));
        P(sigismember(&mask_seen, SIGUSR1));
        sigaction(SIGUSR1, NULL, &action);
        P(action.sa_handler == SIG_DFL);
        P(action.sa_flags & (SA_SIGINFO | 0x400));
    }
    sigfillset(&action.sa_mask);
    sigaction(SIGUSR1, &action, NULL);
    P(sigaction(SIGUSR1, NULL, &action), sigismember(&action.sa_mask, SIGKILL));
    LINUX(RAW(rt_sigaction, SIGUSR1, bad, 0, 8));
    LINUX(RAW(rt_sigaction, SIGUSR1, 0, bad, 8));
    LINUX(RAW(rt_sigaction, SIGUSR1, 0, 0, 4));
    EACH (number, SIGHUP, SIGQUIT, SIGTRAP, SIGBUS, SIGSYS, SIGIO, SIGURG, SIGCHLD, SIGCONT, SIGWINCH, SIGXFSZ, SIGPROF,
          SIGRTMIN, SIGRTMAX) {
        P(DIES_OF(number, signal(number, SIG_DFL), raise(number)));
    }
}

GROUP(masks)
{
    sigset_t set;
    P(sigprocmask(9, only(SIGUSR1), NULL));
    P(sigprocmask(9, NULL, &set));
    P(sigprocmask(SIG_BLOCK, only(SIGKILL), NULL));
    P(sigprocmask(SIG_BLOCK, only(SIGUSR1), &set), sigismember(&set, SIGKILL));
    P(raise(SIGUSR1), sigpending(&set), sigismember(&set, SIGUSR1));
    IN_CHILD
    {
        P(sigpending(&set), sigismember(&set, SIGUSR1));
    }
    P(signal(SIGUSR1, SIG_IGN), sigpending(&set), sigismember(&set, SIGUSR1));
    P(raise(SIGUSR1), sigpending(&set), sigismember(&set, SIGUSR1));
    LINUX(RAW(rt_sigpending, &set, 4));
    LINUX(RAW(rt_sigpending, &set, 9));
    LINUX(RAW(rt_sigpending, bad, 8));
    LINUX(RAW(rt_sigprocmask, 0, bad, 0, 8));
    LINUX(RAW(rt_sigprocmask, 0, 0, bad, 8));
    LINUX(RAW(rt_sigsuspend, bad, 8));
    LINUX(RAW(rt_sigsuspend, &set, 4));
    LINUX(RAW(rt_sigtimedwait, bad, 0, 0, 8));
    P(sigtimedwait(only(SIGUSR2), NULL, SPAN(0, 1000)));
    P(sigtimedwait(only(SIGUSR2), NULL, SPAN(-1, 0)));
    P(sigtimedwait(only(SIGUSR2), NULL, SPAN(0, 1000000000)));
    interrupt_often();
    P(sigwaitinfo(only(SIGUSR2), NULL));
    P(pause());
    P(sigsuspend(only(SIGUSR2)));
    P(sigprocmask(SIG_BLOCK, NULL, &set), sigismember(&set, SIGUSR2));
}

GROUP(sending)
{
    const pid_t self = getpid();
    EACH (pid, NO_PID, -NO_PID, INT_MAX, INT_MIN) {
        P(kill(pid, 0));
        P(sigqueue(pid, 0, (union sigval){0}));
        LINUX(tgkill(self, pid, 0));
        LINUX(RAW(tkill, pid, 0));
    }
    P(kill(self, -1));
    P(kill(self, 65));
    P(kill(0, 0));
    LINUX(tgkill(self, self, 65));
    LINUX(RAW(rt_sigqueueinfo, self, 0, bad));
    catch_with(SIGUSR1, 0);
    P(kill(self, SIGUSR1), seen.si_code == SI_USER && seen.si_pid == self);
    LINUX(raise(SIGUSR1), seen.si_code);
    P(sigqueue(self, SIGUSR1, (union sigval){.sival_ptr = area}),
      seen.si_code == SI_QUEUE && seen.si_value.sival_ptr == area);
    sigprocmask(SIG_BLOCK, only(SIGRTMIN), NULL);
    EACH (value, 1, -2, 3) {
        P(outcome(START(sigqueue(self, SIGRTMIN, (union sigval){value}))));
    }
    EACH (value, 1, -2, 3) {
        P(sigwaitinfo(only(SIGRTMIN), &seen), seen.si_value.sival_int);
    }
#ifndef SDK
    siginfo_t info = {.si_code = SI_QUEUE};
    info.si_value.sival_int = 5;
    LINUX(outcome(START(RAW(rt_tgsigqueueinfo, self, self, SIGRTMIN, &info))));
    LINUX(sigwaitinfo(only(SIGRTMIN), &seen), seen.si_value.sival_int);
    LINUX(RAW(rt_sigqueueinfo, getppid(), 0, &(siginfo_t){0}));
    const pid_t thread = sleeping_thread();
    LINUX(kill(thread, 0));
    LINUX(RAW(rt_sigqueueinfo, thread, 0, &info));
    LINUX(getpgid(thread) == getpgrp());
    LINUX(getsid(thread) == getsid(0));
    LINUX(tgkill(getppid(), thread, 0));
#endif
}

GROUP(signalfd)
{
    struct signalfd_siginfo records[2];
    sigprocmask(SIG_BLOCK, only(SIGUSR1), NULL);
    const int fd = OK(signalfd(-1, only(SIGUSR1), SFD_NONBLOCK | SFD_CLOEXEC));
    P(signalfd(-1, only(SIGUSR1), 1));
    OK(signalfd(fd, only(SIGUSR1), 1));
    P(signalfd(99, only(SIGUSR1), 0));
    P(signalfd(1, only(SIGUSR1), 0));
    P(fcntl(fd, F_GETFD));
    P(read(fd, records, sizeof records));
    P(sigqueue(getpid(), SIGUSR1, (union sigval){9}));
    P(read(fd, records, 8));
    P(read(fd, records, sizeof records));
    P(records[0].ssi_signo == SIGUSR1 && records[0].ssi_code == SI_QUEUE);
    P(records[0].ssi_int);
    P(write(fd, records, 8));
}

#define STACK(flags, bytes) (&(stack_t){.ss_sp = area, .ss_flags = flags, .ss_size = bytes})

GROUP(stacks)
{
    P(sigaltstack(STACK(0, 100), NULL));
    P(sigaltstack(STACK(8, sizeof area), NULL));
    LINUX(sigaltstack(bad, NULL));
    LINUX(sigaltstack(NULL, bad));
    catch_with(SIGUSR1, SA_ONSTACK);
    EACH (flags, 0, SS_ONSTACK, SS_DISABLE) {
        P(sigaltstack(STACK(flags, sizeof area), NULL));
        P(raise(SIGUSR1), stack_seen.ss_flags);
        P(stack_seen.ss_size);
        P(stack_seen.ss_sp == area);
    }
}

static void recover(int number, siginfo_t *info, void *context)
{
    seen = *info;
    siglongjmp(recovery, 1);
}

static bool raises(int number, int code, void (*fault)(void))
{
    sigaction(number, &(struct sigaction){.sa_sigaction = recover, .sa_flags = SA_SIGINFO}, NULL);
    seen.si_signo = 0;
    if (!sigsetjmp(recovery, 1))
        fault();
    return seen.si_signo == number && seen.si_code == code;
}

static volatile char *target;
static void store(void)
{
    *target = 1;
}
static void undefined(void)
{
    __asm__ volatile("ud2");
}
static void divide(void)
{
    __asm__ volatile("div %0" : : "c"(0) : "eax", "edx");
}
static void divide_float(void)
{
    __asm__ volatile("fldcw %0; fld1; fdivs %1; fwait" : : "m"((short){0x37b}), "m"((float){0}));
}

GROUP(faults)
{
    P(raises(SIGSEGV, SEGV_MAPERR, store));
    target = bad;
    P(raises(SIGSEGV, SEGV_ACCERR, store));
    P(seen.si_addr == target);
    target = mmap(NULL, PAGE, RW, MAP_SHARED, open("empty", O_RDWR | O_CREAT, 0600), 0);
    P(raises(SIGBUS, BUS_ADRERR, store));
    P(seen.si_addr == target);
    LINUX(raises(SIGILL, ILL_ILLOPN, undefined));
    P(raises(SIGFPE, FPE_INTDIV, divide));
    P(DIES_OF(SIGBUS, sigprocmask(SIG_BLOCK, only(SIGBUS), NULL), store()));
    P(DIES_OF(SIGBUS, signal(SIGBUS, SIG_IGN), store()));
    LINUX(raises(SIGFPE, FPE_FLTDIV, divide_float));
}

#ifndef SDK
__attribute__((naked)) static void use_no_stack(int number)
{
    __asm__("ret");
}

static void *flip_protection(void *done)
{
    for (int i = 0; i < 4000; i++, usleep(50))
        mprotect(area, sizeof area, i % 2 ? RW : PROT_READ);
    __atomic_store_n((bool *)done, true, __ATOMIC_RELEASE);
    return NULL;
}

/* A signal whose alternate stack another thread makes read-only becomes a SIGSEGV that can be caught. */
GROUP(linux_signal_stack_protected)
{
    bool done = false;
    P(sigaltstack(STACK(0, sizeof area), NULL));
    P(sigaction(SIGUSR1, &(struct sigaction){.sa_handler = use_no_stack, .sa_flags = SA_ONSTACK}, NULL));
    signal(SIGSEGV, use_no_stack);
    ERR(pthread_create(&(pthread_t){0}, NULL, flip_protection, &done));
    while (!__atomic_load_n(&done, __ATOMIC_ACQUIRE))
        raise(SIGUSR1);
}
#endif
