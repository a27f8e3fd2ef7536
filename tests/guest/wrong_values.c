/* wrong_values CASE: calls whose right result a test compares. It builds for Shoal and for Linux. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define WIDE 0xfedcba9876543210ull

static struct timespec until;

static void *on_sleep(void *unused)
{
    return clock_nanosleep(CLOCK_REALTIME, TIMER_ABSTIME, &until, NULL) ? NULL : "sleep";
}

static void *on_condition(void *unused)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    static pthread_cond_t condition = PTHREAD_COND_INITIALIZER;
    pthread_mutex_lock(&mutex);
    return pthread_cond_timedwait(&condition, &mutex, &until) == ETIMEDOUT ? "condition" : NULL;
}

static void *on_semaphore(void *unused)
{
    static sem_t semaphore;
    return !sem_init(&semaphore, 0, 0) && sem_timedwait(&semaphore, &until) && errno == ETIMEDOUT ? "semaphore" : NULL;
}

static int timer_at(time_t second, int flags)
{
    const int timer = timerfd_create(CLOCK_REALTIME, 0);
    timerfd_settime(timer, TFD_TIMER_ABSTIME | flags, &(struct itimerspec){.it_value.tv_sec = second}, NULL);
    return timer;
}

static void *on_timer(void *unused)
{
    uint64_t count;
    return read(timer_at(until.tv_sec, 0), &count, sizeof count) == sizeof count && count == 1 ? "timer" : NULL;
}

static void *run_wait(void *wait)
{
    void *name = ((void *(*)(void *))wait)(NULL);
    return time(NULL) >= until.tv_sec ? name : "early";
}

/* Waits until `ahead_s` from now, and moves the date by `step_s` meanwhile. */
static int wait_for_date(long ahead_s, long step_s)
{
    void *const waits[] = {on_sleep, on_condition, on_semaphore, on_timer};
    pthread_t threads[sizeof waits / sizeof *waits];
    uint64_t count;
    until.tv_sec = time(NULL) + ahead_s;
    const int watcher = timer_at(until.tv_sec + 1000000, TFD_TIMER_CANCEL_ON_SET);
    for (size_t i = 0; i < sizeof waits / sizeof *waits; i++)
        pthread_create(&threads[i], NULL, run_wait, waits[i]);
    sleep(1);
    if (clock_settime(CLOCK_REALTIME, &(struct timespec){.tv_sec = time(NULL) + step_s}))
        return 1;
    for (size_t i = 0; i < sizeof waits / sizeof *waits; i++) {
        void *name;
        pthread_join(threads[i], &name);
        printf("%s ", name ? (char *)name : "failed");
    }
    puts(read(watcher, &count, sizeof count) < 0 && errno == ECANCELED ? "cancelled" : "failed");
    return 0;
}

/* The test moves this process, and then sets the date a day ahead. */
static int await_step(void)
{
    uint64_t count;
    const int timer = timer_at(time(NULL) + 3600, 0), watcher = timer_at(time(NULL) + 1000000, TFD_TIMER_CANCEL_ON_SET);
    dprintf(STDOUT_FILENO, "ready\n");
    printf("%s ", read(timer, &count, sizeof count) == sizeof count && count == 1 ? "expired" : "failed");
    puts(read(watcher, &count, sizeof count) < 0 && errno == ECANCELED ? "cancelled" : "failed");
    return 0;
}

static volatile uint64_t handled;

static void on_signal(int number, siginfo_t *info, void *context)
{
    handled = info->si_pid == getppid() ? (uint64_t)info->si_value.sival_ptr : 0;
}

static int queue_values(void)
{
    sigset_t all, none, one;
    siginfo_t info;
    struct signalfd_siginfo records[2];
    sigfillset(&all);
    sigemptyset(&none);
    sigemptyset(&one);
    sigaddset(&one, SIGRTMIN);
    sigprocmask(SIG_BLOCK, &all, NULL);
    sigaction(SIGUSR1, &(struct sigaction){.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO}, NULL);
    const pid_t child = fork();
    if (child) {
        for (uint64_t i = 0; i < 3; i++)
            sigqueue(child, SIGRTMIN, (union sigval){.sival_ptr = (void *)(WIDE >> 16 * i)});
        sigqueue(child, SIGUSR1, (union sigval){.sival_ptr = (void *)WIDE});
        return waitpid(child, NULL, 0) != child;
    }
    sigsuspend(&one);
    sigwaitinfo(&one, &info);
    if (read(signalfd(-1, &one, 0), records, sizeof records) != sizeof records)
        return 1;
    printf("%lx %p %lx %lx ", handled, info.si_value.sival_ptr, records[0].ssi_ptr, records[1].ssi_ptr);
    sigqueue(getpid(), SIGRTMIN, (union sigval){.sival_ptr = (void *)(WIDE >> 1)});
    sigwaitinfo(&one, &info);
    printf("%p\n", info.si_value.sival_ptr);
    return 0;
}

static int read_overwritten(const char *path)
{
    static char block[4096];
    const int in = open(path, O_RDONLY), out = open(path, O_WRONLY);
    for (int i = 0; i < 40; i++)
        if (read(in, block, sizeof block) != sizeof block)
            return 1;
    if (pwrite(out, "new", 3, 40 * sizeof block) != 3 || close(out) || read(in, block, sizeof block) != sizeof block)
        return 1;
    printf("%.3s\n", block);
    return 0;
}

int main(int argc, char **argv)
{
    if (argc == 4 && strcmp(argv[1], "date") == 0)
        return wait_for_date(strtol(argv[2], NULL, 10), strtol(argv[3], NULL, 10));
    if (argc == 2 && strcmp(argv[1], "step") == 0)
        return await_step();
    if (argc == 2 && strcmp(argv[1], "queue") == 0)
        return queue_values();
    if (argc == 3 && strcmp(argv[1], "overwritten") == 0)
        return read_overwritten(argv[2]);
    while (argc == 2 && strcmp(argv[1], "spin") == 0)
        handled++;
    if (argc != 3 || strcmp(argv[1], "setparam") != 0)
        return 2;
    puts(sched_setparam((pid_t)strtol(argv[2], NULL, 10), &(struct sched_param){0}) ? strerror(errno) : "done");
    return 0;
}
