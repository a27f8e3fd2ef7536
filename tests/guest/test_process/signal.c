/* Handlers, masks and interrupted calls. */
#include "test.h"

#include <setjmp.h>
#include <sys/time.h>

static int ends[2];

static void every_ms(int ms)
{
    struct itimerval timer = {{0, ms * 1000}, {0, ms * 1000}};
    CHECK(setitimer(ITIMER_REAL, &timer, NULL) == 0);
}

static void use_registers_and_files(int number)
{
    struct stat status;
    __asm__ volatile("pcmpeqd %%xmm0, %%xmm0; pcmpeqd %%xmm1, %%xmm1; pcmpeqd %%xmm2, %%xmm2" ::
                         : "xmm0", "xmm1", "xmm2");
    CHECK(stat("/tmp", &status) == 0 && close(open("/dev/null", O_RDONLY)) == 0);
    seen[number]++;
}

static void handlers_preserve_registers(void)
{
    double sum = 0;
    long count = 0;
    signal(SIGALRM, use_registers_and_files);
    every_ms(10);
    for (; seen[SIGALRM] < 10; count++)
        sum += 0.5;
    CHECK(sum * 2 == (double)count);
}

static void write_numbers(void)
{
    every_ms(5);
    for (int block[500] = {0}; block[0] < 1000; block[499] = ++block[0]) {
        CHECK(write(ends[1], block, sizeof block) == sizeof block);
        if (block[0] % 200 == 0)
            pause();
    }
}

static void restarted_calls_lose_no_data(void)
{
    int block[500], count = 0;
    CHECK(pipe(ends) == 0);
    signal(SIGALRM, use_registers_and_files);
    pid_t writer = in_child(write_numbers);
    close(ends[1]);
    every_ms(7);
    for (FILE *in = fdopen(ends[0], "r"); fread(block, sizeof block, 1, in); count++) {
        CHECK(block[0] == count && block[499] == count);
        if (count % 100 == 50)
            pause();
    }
    CHECK(count == 1000 && status_of(writer, 0) == 0);
}

static void blocking_calls_are_interrupted(void)
{
    char byte;
    pid_t child = in_child(idle);
    CHECK(pipe(ends) == 0);
    count_signal(SIGALRM, 0);
    every_ms(20);
    FAILS(read(ends[0], &byte, 1), EINTR);
    FAILS(wait(NULL), EINTR);
    count_signal(SIGALRM, SA_RESTART);
    CHECK(sleep(1000) > 0);
    kill(child, SIGKILL);
}

static void queue_to_parent(void)
{
    CHECK(sigqueue(getppid(), SIGUSR2, (union sigval){.sival_int = 77}) == 0);
    _exit(5);
}

static void blocked_signals_wait(void)
{
    sigset_t all, set;
    siginfo_t info;
    sigfillset(&all);
    sigemptyset(&set);
    FAILS(sigprocmask(99, &all, NULL), EINVAL);
    count_signal(SIGUSR1, SA_RESETHAND);
    CHECK(sigprocmask(SIG_BLOCK, &all, NULL) == 0 && raise(SIGUSR1) == 0 && !seen[SIGUSR1]);
    FAILS(sigsuspend(&set), EINTR);
    CHECK(seen[SIGUSR1] == 1 && signal(SIGUSR1, SIG_DFL) == SIG_DFL);
    pid_t child = in_child(queue_to_parent);
    sigaddset(&set, SIGUSR2);
    CHECK(sigwaitinfo(&set, &info) == SIGUSR2 && info.si_pid == child && info.si_value.sival_int == 77);
    CHECK(sigwaitinfo(&all, &info) == SIGCHLD && info.si_code == CLD_EXITED && info.si_status == 5);
    FAILS(sigtimedwait(&all, &info, &(struct timespec){0}), EAGAIN);
}

static sigjmp_buf recovery;

static void recover(int number, siginfo_t *info, void *context)
{
    stack_t stack;
    CHECK(info->si_addr == (void *)8 && info->si_code == SEGV_MAPERR);
    CHECK(sigaltstack(NULL, &stack) == 0 && stack.ss_flags == SS_ONSTACK);
    seen[number]++;
    siglongjmp(recovery, 1);
}

static void faults_reach_the_alternate_stack(void)
{
    static char stack[65536];
    struct sigaction action = {.sa_sigaction = recover, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    CHECK(sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL) == 0);
    sigaction(SIGSEGV, &action, NULL);
    sigsetjmp(recovery, true);
    if (seen[SIGSEGV] < 2)
        *(volatile int *)8 = 1;
    CHECK(seen[SIGSEGV] == 2);
}

const struct test_case signal_cases[] = {
    CASE(handlers_preserve_registers), CASE(restarted_calls_lose_no_data),     CASE(blocking_calls_are_interrupted),
    CASE(blocked_signals_wait),        CASE(faults_reach_the_alternate_stack), {0},
};
