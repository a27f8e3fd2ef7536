/* What newlib asks of threads: its locks, and the struct _reent of the calling thread. */
#include <malloc.h>
#include <reent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/lock.h>

#include "memory/heaps.h"
#include "process/process.h"

struct __lock {
    struct os_mutex mutex;
    uint32_t depth;
    struct os_thread *owner; /* of recursive ones */
};

struct __lock __lock___atexit_recursive_mutex, __lock___at_quick_exit_mutex, __lock___malloc_recursive_mutex,
    __lock___env_recursive_mutex, __lock___tz_mutex, __lock___arc4random_mutex;

void __retarget_lock_acquire(_LOCK_T lock)
{
    os_mutex_lock(&lock->mutex);
}

void __retarget_lock_release(_LOCK_T lock)
{
    os_mutex_unlock(&lock->mutex);
}

void __retarget_lock_acquire_recursive(_LOCK_T lock)
{
    /* Only this thread can have written itself there, so reading without the lock is enough. */
    if (__atomic_load_n(&lock->owner, __ATOMIC_RELAXED) != os_self()) {
        os_mutex_lock(&lock->mutex);
        __atomic_store_n(&lock->owner, os_self(), __ATOMIC_RELAXED);
    }
    lock->depth++;
}

void __retarget_lock_release_recursive(_LOCK_T lock)
{
    if (--lock->depth)
        return;
    __atomic_store_n(&lock->owner, NULL, __ATOMIC_RELAXED);
    os_mutex_unlock(&lock->mutex);
}

/* Handlers wait meanwhile: open, close and exec allocate, and they must be safe to call from a handler. */
void __malloc_lock(struct _reent *reent)
{
    signals_hold();
    __retarget_lock_acquire_recursive(&__lock___malloc_recursive_mutex);
}

void __malloc_unlock(struct _reent *reent)
{
    __retarget_lock_release_recursive(&__lock___malloc_recursive_mutex);
    signals_release();
}

void library_state_lock(void)
{
    signals_hold();
    __retarget_lock_acquire_recursive(&__lock___env_recursive_mutex);
}

void library_state_unlock(void)
{
    __retarget_lock_release_recursive(&__lock___env_recursive_mutex);
    signals_release();
}

/* newlib's own code finds the standard streams there. */
static struct _reent *with_streams(struct _reent *reent)
{
    reent->_stdin = stdin;
    reent->_stdout = stdout;
    reent->_stderr = stderr;
    return reent;
}

/* The first thread uses newlib's own; every other thread its own copy, made when it is first asked for. */
static __thread struct _reent *current;
static __thread struct _reent own;

void libc_thread_start(void)
{
    current = with_streams(_GLOBAL_REENT);
    if (libc_thread_heap_allow)
        libc_thread_heap_allow();
}

struct _reent *__getreent(void)
{
    if (!current) {
        _REENT_INIT_PTR((&own));
        current = with_streams(&own);
    }
    return current;
}
