/* Attributes and scheduling of threads, and C11's threads. */
#include "test.h"

#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <threads.h>
#include <time.h>

struct stack {
    char *lowest, *frame;
    size_t bytes, guard_bytes;
};

static void *describe_stack(void *out)
{
    struct stack *stack = out;
    pthread_attr_t attributes;
    stack->frame = __builtin_frame_address(0);
    CHECK(pthread_getattr_np(pthread_self(), &attributes) == 0);
    CHECK(pthread_attr_getstack(&attributes, (void **)&stack->lowest, &stack->bytes) == 0);
    CHECK(pthread_attr_getguardsize(&attributes, &stack->guard_bytes) == 0 && pthread_attr_destroy(&attributes) == 0);
    CHECK(stack->frame > stack->lowest && stack->frame < stack->lowest + stack->bytes);
    return NULL;
}

static void stacks(void)
{
    static _Alignas(4096) char own[256 << 10];
    struct stack seen;
    pthread_attr_t attributes;
    pthread_t thread;
    describe_stack(&seen);
    CHECK(pthread_attr_init(&attributes) == 0 && pthread_attr_setguardsize(&attributes, 65536) == 0);
    CHECK(pthread_create(&thread, &attributes, describe_stack, &seen) == 0 && pthread_join(thread, NULL) == 0);
    CHECK(seen.guard_bytes == 65536 && pthread_attr_setstack(&attributes, own, sizeof own) == 0);
    CHECK(pthread_create(&thread, &attributes, describe_stack, &seen) == 0 && pthread_join(thread, NULL) == 0);
    CHECK(seen.lowest == own && seen.bytes == sizeof own);
    CHECK(pthread_attr_init(&attributes) == 0 && pthread_attr_setstacksize(&attributes, 1ul << 55) == 0);
    CHECK(pthread_create(&thread, &attributes, describe_stack, &seen) == EAGAIN);
}

static void scheduling(void)
{
    struct sched_param parameters = {.sched_priority = 5};
    struct timespec time;
    cpu_set_t all, one, now;
    clockid_t clock;
    int policy;
    CHECK(sched_getscheduler(0) == SCHED_OTHER && sched_get_priority_max(SCHED_FIFO) == 99);
    FAILS(sched_setscheduler(0, SCHED_OTHER, &parameters), EINVAL);
    FAILS(sched_get_priority_min(77), EINVAL);
    CHECK(pthread_getschedparam(pthread_self(), &policy, &parameters) == 0 && parameters.sched_priority == 0);
    CHECK(pthread_setschedparam(pthread_self(), policy, &parameters) == 0 && sched_rr_get_interval(0, &time) == 0);
    CHECK(pthread_getcpuclockid(pthread_self(), &clock) == 0 && clock_gettime(clock, &time) == 0);
    CHECK(time.tv_sec || time.tv_nsec);
    const int cpu = sched_getcpu();
    CPU_ZERO(&one);
    FAILS(sched_setaffinity(0, sizeof one, &one), EINVAL);
    CPU_SET(cpu, &one);
    CHECK(sched_getaffinity(0, sizeof all, &all) == 0 && CPU_ISSET(cpu, &all));
    CHECK(sched_setaffinity(0, sizeof one, &one) == 0 && sched_getaffinity(0, sizeof now, &now) == 0);
    CHECK(CPU_COUNT(&now) == 1 && sched_getcpu() == cpu && sched_setaffinity(0, sizeof all, &all) == 0);
}

static void *lock_and_end(void *mutexes)
{
    pthread_mutex_t *m = mutexes;
    CHECK(pthread_mutex_lock(&m[0]) == 0 && pthread_mutex_lock(&m[1]) == 0 && pthread_mutex_lock(&m[2]) == 0);
    CHECK(pthread_mutex_unlock(&m[1]) == 0);
    return NULL;
}

static void robust_mutexes(void)
{
    pthread_mutex_t *m = mmap(NULL, 3 * sizeof *m, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_mutexattr_t attributes;
    pthread_t thread;
    int status;
    CHECK(pthread_mutexattr_init(&attributes) == 0 &&
          pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST) == 0);
    CHECK(pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED) == 0);
    for (int i = 0; i < 3; i++)
        CHECK(pthread_mutex_init(&m[i], &attributes) == 0);
    CHECK(pthread_create(&thread, NULL, lock_and_end, m) == 0 && pthread_join(thread, NULL) == 0);
    CHECK(pthread_mutex_unlock(&m[0]) == EPERM && pthread_mutex_trylock(&m[0]) == EOWNERDEAD);
    CHECK(pthread_mutex_consistent(&m[0]) == 0 && pthread_mutex_unlock(&m[0]) == 0 && pthread_mutex_lock(&m[1]) == 0);
    CHECK(pthread_mutex_lock(&m[2]) == EOWNERDEAD && pthread_mutex_unlock(&m[2]) == 0);
    CHECK(pthread_mutex_lock(&m[2]) == ENOTRECOVERABLE);
    const pid_t child = fork();
    if (child == 0)
        _exit(pthread_mutex_trylock(&m[1]) != EBUSY || pthread_mutex_lock(&m[0]) || raise(SIGSTOP));
    CHECK(waitpid(child, &status, WUNTRACED) == child && WIFSTOPPED(status) && pthread_mutex_trylock(&m[0]) == EBUSY);
    CHECK(kill(child, SIGKILL) == 0 && pthread_mutex_lock(&m[0]) == EOWNERDEAD && waitpid(child, NULL, 0) == child);
    CHECK(pthread_mutex_unlock(&m[0]) == 0 && pthread_mutex_unlock(&m[1]) == 0 && munmap(m, 3 * sizeof *m) == 0);
}

static mtx_t mutex;
static cnd_t changed;
static tss_t key;
static int arrived, destroyed, started;

static void start_once(void)
{
    started++;
}

static void destroy_value(void *value)
{
    __atomic_add_fetch(&destroyed, 1, __ATOMIC_RELAXED);
}

static int arrive(void *value)
{
    static once_flag once = ONCE_FLAG_INIT;
    call_once(&once, start_once);
    tss_set(key, value);
    mtx_lock(&mutex);
    arrived++;
    cnd_signal(&changed);
    mtx_unlock(&mutex);
    return tss_get(key) == value ? -7 : 0;
}

static void c11_threads(void)
{
    thrd_t threads[3];
    int result = 0;
    CHECK(mtx_init(&mutex, mtx_timed) == thrd_success && cnd_init(&changed) == thrd_success);
    CHECK(tss_create(&key, destroy_value) == thrd_success && mtx_lock(&mutex) == thrd_success);
    CHECK(mtx_trylock(&mutex) == thrd_busy &&
          cnd_timedwait(&changed, &mutex, &(struct timespec){1, 0}) == thrd_timedout);
    for (int i = 0; i < 3; i++)
        CHECK(thrd_create(&threads[i], arrive, &threads[i]) == thrd_success);
    while (arrived < 3)
        cnd_wait(&changed, &mutex);
    CHECK(mtx_unlock(&mutex) == thrd_success);
    for (int i = 0; i < 3; i++)
        CHECK(thrd_join(threads[i], &result) == thrd_success && result == -7);
    CHECK(started == 1 && destroyed == 3 && thrd_sleep(&(struct timespec){0, 1000}, NULL) == 0);
    tss_delete(key);
}

const struct test thread_tests[] = {{"stacks", stacks},
                                    {"scheduling", scheduling},
                                    {"robust_mutexes", robust_mutexes},
                                    {"c11_threads", c11_threads},
                                    {0}};
