/* Mutexes, conditions, read-write locks, barriers, spin locks and semaphores, all on the futex locks of libos. */
#define _GNU_SOURCE
#include <abi/held_locks.h>
#include <errno.h>
#include <os/sync.h>
#include <pthread.h>
#include <semaphore.h>
#include <unistd.h>

#include "process/process.h"
#include "thread/robust.h"

#define MUTEX_KIND   0xff
#define MUTEX_SHARED 0x100   /* in the type of a mutex and its attributes */
#define COND_SHARED  0x100ul /* in the clock of the attributes */

static struct os_mutex *lock_of(unsigned *word)
{
    _Static_assert(sizeof(struct os_mutex) == sizeof(unsigned), "a mutex is one word");
    return (struct os_mutex *)word;
}

static struct os_cond *cond_of(unsigned *word)
{
    _Static_assert(sizeof(struct os_cond) == sizeof(unsigned), "a condition is one word");
    return (struct os_cond *)word;
}

static int type_of(const pthread_mutex_t *mutex)
{
    return mutex->type & MUTEX_KIND;
}

/* After fork, pthread_self() is the same in two processes. */
static pthread_t owner_of(const pthread_mutex_t *mutex)
{
    return mutex->type & MUTEX_SHARED ? (pthread_t)((uint64_t)getpid() << 32 | os_self()->handle) : pthread_self();
}

static bool is_sharing(int shared)
{
    return shared == PTHREAD_PROCESS_PRIVATE || shared == PTHREAD_PROCESS_SHARED;
}

static bool is_time_limit(clockid_t clock, const struct timespec *until)
{
    return (clock == CLOCK_REALTIME || clock == CLOCK_MONOTONIC) && timespec_valid(until);
}

int pthread_mutex_init(pthread_mutex_t *mutex, const pthread_mutexattr_t *attributes)
{
    *mutex = (pthread_mutex_t){.type = attributes ? attributes->type : PTHREAD_MUTEX_DEFAULT};
    return 0;
}

/* A robust one may still carry the mark of a dead owner. */
int pthread_mutex_destroy(pthread_mutex_t *mutex)
{
    return __atomic_load_n(&mutex->lock, __ATOMIC_RELAXED) & HELD_OWNER_MASK ? EBUSY : 0;
}

static bool is_own(const pthread_mutex_t *mutex)
{
    if (mutex->type & MUTEX_ROBUST)
        return robust_is_own(mutex);
    return __atomic_load_n(&mutex->owner, __ATOMIC_RELAXED) == owner_of(mutex);
}

static bool may_release(const pthread_mutex_t *mutex)
{
    return (type_of(mutex) == PTHREAD_MUTEX_NORMAL && !(mutex->type & MUTEX_ROBUST)) || is_own(mutex);
}

/* Blocks, unless the deadline is DEADLINE_POLL. */
static int acquire(pthread_mutex_t *mutex, unsigned depth, uint64_t deadline)
{
    int error = 0;
    if (mutex->type & MUTEX_ROBUST)
        error = robust_lock(mutex, deadline);
    else if (deadline == DEADLINE_POLL ? !os_mutex_try(lock_of(&mutex->lock))
                                       : os_mutex_lock_until(lock_of(&mutex->lock), deadline) != E_OK)
        error = ETIMEDOUT;
    else if (type_of(mutex) != PTHREAD_MUTEX_NORMAL)
        __atomic_store_n(&mutex->owner, owner_of(mutex), __ATOMIC_RELAXED);
    if (!error || error == EOWNERDEAD)
        mutex->depth = depth;
    return error;
}

static void release(pthread_mutex_t *mutex)
{
    if (mutex->type & MUTEX_ROBUST) {
        robust_unlock(mutex);
        return;
    }
    __atomic_store_n(&mutex->owner, NULL, __ATOMIC_RELAXED);
    os_mutex_unlock(lock_of(&mutex->lock));
}

static int lock_until(pthread_mutex_t *mutex, uint64_t deadline)
{
    if (type_of(mutex) == PTHREAD_MUTEX_NORMAL || !is_own(mutex))
        return acquire(mutex, 1, deadline);
    if (type_of(mutex) == PTHREAD_MUTEX_ERRORCHECK)
        return EDEADLK;
    mutex->depth++;
    return 0;
}

int pthread_mutex_lock(pthread_mutex_t *mutex)
{
    return lock_until(mutex, DEADLINE_NEVER);
}

int pthread_mutex_clocklock(pthread_mutex_t *mutex, clockid_t clock, const struct timespec *until)
{
    if (is_time_limit(clock, until))
        return lock_until(mutex, deadline_of(clock, until));
    const int error = pthread_mutex_trylock(mutex);
    return error == EBUSY ? EINVAL : error;
}

int pthread_mutex_timedlock(pthread_mutex_t *mutex, const struct timespec *until)
{
    return pthread_mutex_clocklock(mutex, CLOCK_REALTIME, until);
}

int pthread_mutex_trylock(pthread_mutex_t *mutex)
{
    const int error = lock_until(mutex, DEADLINE_POLL);
    return error == ETIMEDOUT || error == EDEADLK ? EBUSY : error;
}

int pthread_mutex_unlock(pthread_mutex_t *mutex)
{
    if (!may_release(mutex))
        return EPERM;
    if (type_of(mutex) != PTHREAD_MUTEX_RECURSIVE || --mutex->depth == 0)
        release(mutex);
    return 0;
}

int pthread_mutexattr_init(pthread_mutexattr_t *attributes)
{
    *attributes = (pthread_mutexattr_t){0};
    return 0;
}

int pthread_mutexattr_destroy(pthread_mutexattr_t *attributes)
{
    return 0;
}

int pthread_mutexattr_settype(pthread_mutexattr_t *attributes, int type)
{
    if (type < PTHREAD_MUTEX_NORMAL || type > PTHREAD_MUTEX_ERRORCHECK)
        return EINVAL;
    attributes->type = type | (attributes->type & ~MUTEX_KIND);
    return 0;
}

int pthread_mutexattr_gettype(const pthread_mutexattr_t *attributes, int *type)
{
    *type = attributes->type & MUTEX_KIND;
    return 0;
}

int pthread_condattr_init(pthread_condattr_t *attributes)
{
    *attributes = (pthread_condattr_t){.clock = CLOCK_REALTIME};
    return 0;
}

int pthread_condattr_destroy(pthread_condattr_t *attributes)
{
    return 0;
}

int pthread_condattr_setclock(pthread_condattr_t *attributes, clockid_t clock)
{
    if (clock != CLOCK_REALTIME && clock != CLOCK_MONOTONIC)
        return EINVAL;
    attributes->clock = clock | (attributes->clock & COND_SHARED);
    return 0;
}

int pthread_cond_init(pthread_cond_t *cond, const pthread_condattr_t *attributes)
{
    *cond = (pthread_cond_t){.clock = attributes ? attributes->clock & ~COND_SHARED : CLOCK_REALTIME};
    return 0;
}

int pthread_cond_destroy(pthread_cond_t *cond)
{
    return 0;
}

struct cond_waiter {
    pthread_mutex_t *mutex;
    unsigned depth;
    int error;
};

static void lock_again(void *argument)
{
    struct cond_waiter *w = argument;
    w->error = acquire(w->mutex, w->depth, DEADLINE_NEVER);
}

static int cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *mutex, uint64_t deadline)
{
    struct cond_waiter waiter = {mutex, mutex->depth, 0};
    uint32_t seen = __atomic_load_n(&cond->sequence, __ATOMIC_RELAXED);
    err_t err;
    if (!may_release(mutex))
        return EPERM;
    release(mutex);
    pthread_cleanup_push(lock_again, &waiter);
    blocking_begin();
    err = os_futex_wait(&cond->sequence, seen, deadline);
    blocking_end(err);
    pthread_cleanup_pop(true);
    return waiter.error ? waiter.error : err == E_TIMED_OUT ? ETIMEDOUT : 0;
}

int pthread_cond_wait(pthread_cond_t *cond, pthread_mutex_t *mutex)
{
    return cond_wait_until(cond, mutex, DEADLINE_NEVER);
}

int pthread_cond_clockwait(pthread_cond_t *cond, pthread_mutex_t *mutex, clockid_t clock, const struct timespec *until)
{
    return is_time_limit(clock, until) ? cond_wait_until(cond, mutex, deadline_of(clock, until)) : EINVAL;
}

int pthread_cond_timedwait(pthread_cond_t *cond, pthread_mutex_t *mutex, const struct timespec *until)
{
    /* A static initialiser leaves the clock at 0, which stands for the real-time clock. */
    return pthread_cond_clockwait(cond, mutex, cond->clock ? cond->clock : CLOCK_REALTIME, until);
}

int pthread_cond_signal(pthread_cond_t *cond)
{
    os_cond_signal(cond_of(&cond->sequence));
    return 0;
}

int pthread_cond_broadcast(pthread_cond_t *cond)
{
    os_cond_broadcast(cond_of(&cond->sequence));
    return 0;
}

int pthread_rwlock_init(pthread_rwlock_t *lock, const pthread_rwlockattr_t *attributes)
{
    *lock = (pthread_rwlock_t){0};
    return 0;
}

int pthread_rwlock_destroy(pthread_rwlock_t *lock)
{
    return 0;
}

/* Readers do not wait for waiting writers: a thread may hold several read locks. */
static int rwlock_take(pthread_rwlock_t *lock, bool write, uint64_t deadline)
{
    struct os_mutex *mutex = lock_of(&lock->lock);
    int error = 0;
    os_mutex_lock(mutex);
    while (!error && (write ? lock->readers != 0 : lock->readers < 0)) {
        if (os_cond_wait(cond_of(&lock->sequence), mutex, deadline) == E_TIMED_OUT)
            error = ETIMEDOUT;
    }
    if (!error)
        lock->readers = write ? -1 : lock->readers + 1;
    os_mutex_unlock(mutex);
    return error;
}

int pthread_rwlock_rdlock(pthread_rwlock_t *lock)
{
    return rwlock_take(lock, false, DEADLINE_NEVER);
}

int pthread_rwlock_tryrdlock(pthread_rwlock_t *lock)
{
    return rwlock_take(lock, false, DEADLINE_POLL) ? EBUSY : 0;
}

int pthread_rwlock_wrlock(pthread_rwlock_t *lock)
{
    return rwlock_take(lock, true, DEADLINE_NEVER);
}

int pthread_rwlock_trywrlock(pthread_rwlock_t *lock)
{
    return rwlock_take(lock, true, DEADLINE_POLL) ? EBUSY : 0;
}

int pthread_rwlock_clockrdlock(pthread_rwlock_t *lock, clockid_t clock, const struct timespec *until)
{
    return is_time_limit(clock, until) ? rwlock_take(lock, false, deadline_of(clock, until)) : EINVAL;
}

int pthread_rwlock_timedrdlock(pthread_rwlock_t *lock, const struct timespec *until)
{
    return pthread_rwlock_clockrdlock(lock, CLOCK_REALTIME, until);
}

int pthread_rwlock_clockwrlock(pthread_rwlock_t *lock, clockid_t clock, const struct timespec *until)
{
    return is_time_limit(clock, until) ? rwlock_take(lock, true, deadline_of(clock, until)) : EINVAL;
}

int pthread_rwlock_timedwrlock(pthread_rwlock_t *lock, const struct timespec *until)
{
    return pthread_rwlock_clockwrlock(lock, CLOCK_REALTIME, until);
}

int pthread_rwlock_unlock(pthread_rwlock_t *lock)
{
    struct os_mutex *mutex = lock_of(&lock->lock);
    os_mutex_lock(mutex);
    lock->readers = lock->readers < 0 ? 0 : lock->readers - 1;
    if (lock->readers == 0)
        os_cond_broadcast(cond_of(&lock->sequence));
    os_mutex_unlock(mutex);
    return 0;
}

int pthread_barrier_init(pthread_barrier_t *barrier, const pthread_barrierattr_t *attributes, unsigned count)
{
    *barrier = (pthread_barrier_t){.count = count};
    return count ? 0 : EINVAL;
}

int pthread_barrier_destroy(pthread_barrier_t *barrier)
{
    return 0;
}

int pthread_barrier_wait(pthread_barrier_t *barrier)
{
    struct os_mutex *mutex = lock_of(&barrier->lock);
    os_mutex_lock(mutex);
    unsigned round = barrier->sequence;
    bool last = ++barrier->arrived == barrier->count;
    if (last) {
        barrier->arrived = 0;
        os_cond_broadcast(cond_of(&barrier->sequence)); /* also counts the round */
    }
    while (!last && barrier->sequence == round)
        os_cond_wait(cond_of(&barrier->sequence), mutex, DEADLINE_NEVER);
    os_mutex_unlock(mutex);
    return last ? PTHREAD_BARRIER_SERIAL_THREAD : 0;
}

/* Spinning would waste the time slice of whoever has it: these are mutexes. */
int pthread_spin_init(pthread_spinlock_t *lock, int shared)
{
    *lock = 0;
    return 0;
}

int pthread_spin_destroy(pthread_spinlock_t *lock)
{
    return 0;
}

int pthread_spin_lock(pthread_spinlock_t *lock)
{
    os_mutex_lock(lock_of(lock));
    return 0;
}

int pthread_spin_trylock(pthread_spinlock_t *lock)
{
    return os_mutex_try(lock_of(lock)) ? 0 : EBUSY;
}

int pthread_spin_unlock(pthread_spinlock_t *lock)
{
    os_mutex_unlock(lock_of(lock));
    return 0;
}

static struct os_semaphore *semaphore_of(sem_t *semaphore)
{
    _Static_assert(sizeof(struct os_semaphore) == sizeof(sem_t), "a semaphore is two words");
    return (struct os_semaphore *)semaphore;
}

static bool semaphore_take(sem_t *semaphore)
{
    for (unsigned count; (count = __atomic_load_n(&semaphore->count, __ATOMIC_SEQ_CST));)
        if (__sync_bool_compare_and_swap(&semaphore->count, count, count - 1))
            return true;
    return false;
}

static int semaphore_wait(sem_t *semaphore, uint64_t deadline)
{
    err_t err;
    do {
        blocking_begin();
        __atomic_add_fetch(&semaphore->waiters, 1, __ATOMIC_SEQ_CST);
        for (err = E_OK; !err && !semaphore_take(semaphore);) {
            err = os_futex_wait(&semaphore->count, 0, deadline);
            err = err == E_AGAIN ? E_OK : err;
        }
        __atomic_sub_fetch(&semaphore->waiters, 1, __ATOMIC_SEQ_CST);
    } while (blocking_end(err));
    return libc_result(err);
}

int sem_init(sem_t *semaphore, int shared, unsigned value)
{
    if (value > SEM_VALUE_MAX)
        return libc_fail(EINVAL);
    *semaphore = (sem_t){.count = value};
    return 0;
}

int sem_destroy(sem_t *semaphore)
{
    return 0;
}

int sem_wait(sem_t *semaphore)
{
    return semaphore_wait(semaphore, DEADLINE_NEVER);
}

int sem_trywait(sem_t *semaphore)
{
    return semaphore_take(semaphore) ? 0 : libc_fail(EAGAIN);
}

int sem_timedwait(sem_t *restrict semaphore, const struct timespec *restrict until)
{
    if (!timespec_valid(until))
        return semaphore_take(semaphore) ? 0 : libc_fail(EINVAL);
    return semaphore_wait(semaphore, deadline_of(CLOCK_REALTIME, until));
}

int sem_post(sem_t *semaphore)
{
    if (__atomic_load_n(&semaphore->count, __ATOMIC_RELAXED) >= SEM_VALUE_MAX)
        return libc_fail(EOVERFLOW);
    os_semaphore_post(semaphore_of(semaphore));
    return 0;
}

int sem_getvalue(sem_t *restrict semaphore, int *restrict value)
{
    *value = (int)__atomic_load_n(&semaphore->count, __ATOMIC_RELAXED);
    return 0;
}

int pthread_condattr_getclock(const pthread_condattr_t *restrict attributes, clockid_t *restrict clock)
{
    *clock = attributes->clock & ~COND_SHARED;
    return 0;
}

/* Every lock works between processes when it lies in shared memory. Only a mutex needs to know. */
#define SHARING_ATTRIBUTE(kind, field, bit)                                                                            \
    int pthread_##kind##attr_setpshared(pthread_##kind##attr_t *attributes, int shared)                                \
    {                                                                                                                  \
        if (!is_sharing(shared))                                                                                       \
            return EINVAL;                                                                                             \
        attributes->field = shared ? attributes->field | (bit) : attributes->field & ~(bit);                           \
        return 0;                                                                                                      \
    }                                                                                                                  \
    int pthread_##kind##attr_getpshared(const pthread_##kind##attr_t *attributes, int *shared)                         \
    {                                                                                                                  \
        *shared = (attributes->field & (bit)) != 0;                                                                    \
        return 0;                                                                                                      \
    }
SHARING_ATTRIBUTE(mutex, type, MUTEX_SHARED)
SHARING_ATTRIBUTE(cond, clock, COND_SHARED)
SHARING_ATTRIBUTE(rwlock, unused, 1)
SHARING_ATTRIBUTE(barrier, unused, 1)

int pthread_rwlockattr_init(pthread_rwlockattr_t *attributes)
{
    *attributes = (pthread_rwlockattr_t){0};
    return 0;
}

int pthread_rwlockattr_destroy(pthread_rwlockattr_t *attributes)
{
    return 0;
}

int pthread_barrierattr_init(pthread_barrierattr_t *attributes)
{
    *attributes = (pthread_barrierattr_t){0};
    return 0;
}

int pthread_barrierattr_destroy(pthread_barrierattr_t *attributes)
{
    return 0;
}
