/* Handlers, masks and interrupted calls. */
#include "test.h"

#include <mqueue.h>
#include <poll.h>
#include <semaphore.h>
#include <setjmp.h>
#include <sys/signalfd.h>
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

static void signal_parent_often(void)
{
    for (;; usleep(1000))
        kill(getppid(), SIGUSR1);
}

/* The sender takes the processor, so each signal meets this process just after a switch. */
static void registers_survive_many_signals(void)
{
    double sum = 0;
    long count = 0;
    count_signal(SIGUSR1, SA_RESTART);
    pid_t sender = in_child(signal_parent_often);
    for (; seen[SIGUSR1] < 100; count++)
        sum += 0.5;
    CHECK(kill(sender, SIGKILL) == 0 && waitpid(sender, NULL, 0) == sender);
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

static void realtime_signals_are_queued(void)
{
    sigset_t set;
    siginfo_t info;
    sigemptyset(&set);
    CHECK(sigaddset(&set, SIGRTMIN) == 0 && sigaddset(&set, SIGRTMAX) == 0 && sigismember(&set, SIGRTMAX) == 1);
    FAILS(sigaddset(&set, SIGRTMAX + 1), EINVAL);
    count_signal(SIGRTMAX, 0);
    CHECK(sigprocmask(SIG_BLOCK, &set, NULL) == 0 && raise(SIGRTMAX) == 0 && raise(SIGRTMAX) == 0);
    for (int i = 0; i < 3; i++)
        CHECK(sigqueue(getpid(), SIGRTMIN, (union sigval){.sival_ptr = (char *)&info + i}) == 0);
    sigdelset(&set, SIGRTMAX);
    for (int i = 0; i < 3; i++)
        CHECK(sigwaitinfo(&set, &info) == SIGRTMIN && info.si_code == SI_QUEUE &&
              info.si_value.sival_ptr == (char *)&info + i);
    CHECK(sigprocmask(SIG_SETMASK, &set, NULL) == 0 && seen[SIGRTMAX] == 2);
    const pid_t child = in_child(idle);
    CHECK(kill(child, SIGRTMIN + 1) == 0 && WTERMSIG(status_of(child, 0)) == SIGRTMIN + 1);
}

static void signals_are_read_from_a_descriptor(void)
{
    sigset_t set;
    struct signalfd_siginfo info;
    sigemptyset(&set);
    sigaddset(&set, SIGUSR2);
    CHECK(sigprocmask(SIG_BLOCK, &set, NULL) == 0);
    struct pollfd readable = {dup(signalfd(-1, &set, SFD_NONBLOCK)), POLLIN, 0};
    FAILS(read(readable.fd, &info, sizeof info), EAGAIN);
    CHECK(raise(SIGUSR2) == 0 && poll(&readable, 1, 0) == 1);
    FAILS(read(readable.fd, &info, 8), EINVAL);
    CHECK(read(readable.fd, &info, sizeof info) == sizeof info && info.ssi_signo == SIGUSR2);
    const pid_t child = in_child(queue_to_parent);
    while (poll(&readable, 1, -1) == 1 && read(readable.fd, &info, sizeof info) < 0)
        continue;
    CHECK(info.ssi_pid == (uint32_t)child && info.ssi_code == SI_QUEUE && info.ssi_int == 77);
    FAILS(signalfd(STDERR_FILENO, &set, 0), EINVAL);
}

static void post(union sigval semaphore)
{
    sem_post(semaphore.sival_ptr);
}

static void timers_keep_their_overruns_and_start_threads(void)
{
    static sem_t expired;
    const struct itimerspec often = {.it_interval = {0, 1000000}, .it_value = {0, 1000000}};
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN};
    sigset_t set, pending;
    timer_t timer;
    sigemptyset(&set);
    sigaddset(&set, SIGRTMIN);
    CHECK(sigprocmask(SIG_BLOCK, &set, NULL) == 0 && timer_create(CLOCK_MONOTONIC, &event, &timer) == 0);
    CHECK(timer_settime(timer, 0, &often, NULL) == 0);
    while (timer_getoverrun(timer) == 0)
        CHECK(usleep(20000) == 0 && sigwaitinfo(&set, NULL) == SIGRTMIN);
    const int overruns = timer_getoverrun(timer);
    while (sigpending(&pending) == 0 && !sigismember(&pending, SIGRTMIN))
        usleep(1000);
    CHECK(overruns > 0 && timer_getoverrun(timer) == overruns && timer_delete(timer) == 0);
    event = (struct sigevent){.sigev_notify = SIGEV_THREAD, .sigev_value.sival_ptr = &expired};
    event.sigev_notify_function = post;
    CHECK(sem_init(&expired, 0, 0) == 0 && timer_create(CLOCK_MONOTONIC, &event, &timer) == 0);
    CHECK(timer_settime(timer, 0, &often, NULL) == 0 && sem_wait(&expired) == 0 && sem_wait(&expired) == 0);
    CHECK(timer_delete(timer) == 0);
}

static void chosen_user_ids_own_files(void)
{
    char name[] = "/tmp/idsXXXXXX";
    struct stat status;
    if (geteuid() != 0)
        return;
    CHECK(setgid(70) == 0 && seteuid(71) == 0 && getuid() == 0 && seteuid(0) == 0 && setuid(72) == 0);
    FAILS(setuid(0), EPERM);
    CHECK(fstat(mkstemp(name), &status) == 0 && status.st_uid == 72 && status.st_gid == 70 && chmod(name, 0400) == 0);
    FAILS(open(name, O_WRONLY), EACCES);
    FAILS(chown(name, 0, 0), EPERM);
    CHECK(access(name, R_OK) == 0 && unlink(name) == 0);
}

static mqd_t queue;

static void send_two(void)
{
    CHECK(mq_send(queue, "a", 1, 0) == 0 && mq_send(queue, "bb", 2, 9) == 0);
}

static void messages_are_queued_by_priority(void)
{
    char name[32], text[8];
    struct mq_attr attributes = {.mq_maxmsg = 2, .mq_msgsize = sizeof text};
    const struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGUSR1};
    unsigned priority;
    snprintf(name, sizeof name, "/queue-%d", (int)getpid());
    queue = mq_open(name, O_RDWR | O_CREAT | O_EXCL, 0600, &attributes);
    count_signal(SIGUSR1, SA_RESTART);
    CHECK(queue >= 0 && mq_unlink(name) == 0 && mq_notify(queue, &event) == 0);
    FAILS(mq_notify(queue, &event), EBUSY);
    CHECK(status_of(in_child(send_two), 0) == 0 && seen[SIGUSR1] == 1);
    FAILS(mq_timedsend(queue, "c", 1, 0, &(struct timespec){1, 0}), ETIMEDOUT);
    FAILS(mq_receive(queue, text, 1, NULL), EMSGSIZE);
    const pid_t waiting = in_child(send_two);
    CHECK(mq_receive(queue, text, sizeof text, &priority) == 2 && priority == 9 && text[0] == 'b');
    for (int i = 0; i < 3; i++)
        CHECK(mq_receive(queue, text, sizeof text, NULL) > 0);
    CHECK(status_of(waiting, 0) == 0 && mq_getattr(queue, &attributes) == 0 && attributes.mq_curmsgs == 0);
}

const struct test_case signal_cases[] = {
    CASE(realtime_signals_are_queued),
    CASE(signals_are_read_from_a_descriptor),
    CASE(timers_keep_their_overruns_and_start_threads),
    CASE(chosen_user_ids_own_files),
    CASE(messages_are_queued_by_priority),
    CASE(handlers_preserve_registers),
    CASE(registers_survive_many_signals),
    CASE(restarted_calls_lose_no_data),
    CASE(blocking_calls_are_interrupted),
    CASE(blocked_signals_wait),
    CASE(faults_reach_the_alternate_stack),
    {0},
};
