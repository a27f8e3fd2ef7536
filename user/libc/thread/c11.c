/* C11's threads, on pthreads. */
#include <errno.h>
#include <pthread.h>
#include <stdint.h>
#include <threads.h>

#include "libc.h"

struct start {
    thrd_start_t entry;
    void *argument;
};

static int outcome(int error)
{
    if (!error)
        return thrd_success;
    if (error == EBUSY)
        return thrd_busy;
    return error == ETIMEDOUT ? thrd_timedout : thrd_error;
}

static void *begin(void *given)
{
    const struct start start = *(struct start *)given;
    libc_free(given);
    return (void *)(intptr_t)start.entry(start.argument);
}

int thrd_create(thrd_t *thread, thrd_start_t entry, void *argument)
{
    struct start *start = libc_malloc(sizeof *start);
    if (!start)
        return thrd_nomem;
    *start = (struct start){entry, argument};
    if (pthread_create(thread, NULL, begin, start) == 0)
        return thrd_success;
    libc_free(start);
    return thrd_nomem;
}

int thrd_join(thrd_t thread, int *result)
{
    void *value;
    const int error = pthread_join(thread, &value);
    if (!error && result)
        *result = (int)(intptr_t)value;
    return outcome(error);
}

_Noreturn void thrd_exit(int result)
{
    pthread_exit((void *)(intptr_t)result);
}

int thrd_sleep(const struct timespec *span, struct timespec *left)
{
    const int error = clock_nanosleep(CLOCK_MONOTONIC, 0, span, left);
    if (!error)
        return 0;
    return error == EINTR ? -1 : -2;
}

int mtx_init(mtx_t *mutex, int type)
{
    *mutex = type & mtx_recursive ? (mtx_t)PTHREAD_RECURSIVE_MUTEX_INITIALIZER : (mtx_t)PTHREAD_MUTEX_INITIALIZER;
    return thrd_success;
}

thrd_t thrd_current(void)
{
    return pthread_self();
}

int thrd_equal(thrd_t a, thrd_t b)
{
    return pthread_equal(a, b);
}

int thrd_detach(thrd_t thread)
{
    return outcome(pthread_detach(thread));
}

void thrd_yield(void)
{
    sched_yield();
}

void call_once(once_flag *once, void (*call)(void))
{
    pthread_once(once, call);
}

void mtx_destroy(mtx_t *mutex)
{
    pthread_mutex_destroy(mutex);
}

int mtx_lock(mtx_t *mutex)
{
    return outcome(pthread_mutex_lock(mutex));
}

int mtx_trylock(mtx_t *mutex)
{
    return outcome(pthread_mutex_trylock(mutex));
}

int mtx_timedlock(mtx_t *restrict mutex, const struct timespec *restrict until)
{
    return outcome(pthread_mutex_timedlock(mutex, until));
}

int mtx_unlock(mtx_t *mutex)
{
    return outcome(pthread_mutex_unlock(mutex));
}

int cnd_init(cnd_t *cond)
{
    return outcome(pthread_cond_init(cond, NULL));
}

void cnd_destroy(cnd_t *cond)
{
    pthread_cond_destroy(cond);
}

int cnd_signal(cnd_t *cond)
{
    return outcome(pthread_cond_signal(cond));
}

int cnd_broadcast(cnd_t *cond)
{
    return outcome(pthread_cond_broadcast(cond));
}

int cnd_wait(cnd_t *cond, mtx_t *mutex)
{
    return outcome(pthread_cond_wait(cond, mutex));
}

int cnd_timedwait(cnd_t *restrict cond, mtx_t *restrict mutex, const struct timespec *restrict until)
{
    return outcome(pthread_cond_timedwait(cond, mutex, until));
}

int tss_create(tss_t *key, tss_dtor_t destructor)
{
    return outcome(pthread_key_create(key, destructor));
}

void tss_delete(tss_t key)
{
    pthread_key_delete(key);
}

void *tss_get(tss_t key)
{
    return pthread_getspecific(key);
}

int tss_set(tss_t key, void *value)
{
    return outcome(pthread_setspecific(key, value));
}
