/* Threads, their cancellation, keys and one-time calls. */
#define _GNU_SOURCE
#include <errno.h>
#include <limits.h>
#include <os/memory.h>
#include <shoal/runtime.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "memory/heaps.h"
#include "process/process.h"
#include "thread/pthread_block.h"

static struct pthread_block first;
static __thread struct pthread_block *self, foreign;
static __thread void *values[PTHREAD_KEYS_MAX];
static __thread uint32_t value_generations[PTHREAD_KEYS_MAX];
static __thread int cancel_state, cancel_type;
static __thread struct _pthread_cleanup_context *cleanups;
static uint32_t living = 1;

static struct os_mutex keys_lock;
static struct {
    bool used;
    uint32_t generation; /* a key that is created again has no values */
    void (*destructor)(void *);
} keys[PTHREAD_KEYS_MAX];

pthread_t pthread_self(void)
{
    if (!self && os_self()->handle == os_startup_handle(STARTUP_THREAD))
        self = &first;
    if (!self) /* made by os_thread_create */
        self = &foreign;
    self->thread = os_self();
    return self;
}

void pthreads_forked(void)
{
    living = 1;
}

int pthread_equal(pthread_t a, pthread_t b)
{
    return a == b;
}

static void run_destructors(void)
{
    for (int round = 0; round < PTHREAD_DESTRUCTOR_ITERATIONS; round++) {
        bool any = false;
        for (int key = 0; key < PTHREAD_KEYS_MAX; key++) {
            void *value = pthread_getspecific((pthread_key_t)key);
            values[key] = NULL;
            if (!value || !keys[key].destructor)
                continue;
            keys[key].destructor(value);
            any = true;
        }
        if (!any)
            return;
    }
}

static void block_free(struct pthread_block *block)
{
    if (block->entry)
        libc_free(block);
}

/* libos looks at each of its detached threads whenever one is created, so it is told only of those that end. */
static void release_detached(struct pthread_block *block)
{
    os_thread_detach(block->thread);
    block_free(block);
}

void pthread_exit(void *result)
{
    struct pthread_block *block = pthread_self();
    cancel_state = PTHREAD_CANCEL_DISABLE;
    streams_thread_ending();
    while (cleanups)
        _pthread_cleanup_pop(cleanups, true);
    run_destructors();
    if (block != &foreign && __atomic_sub_fetch(&living, 1, __ATOMIC_ACQ_REL) == 0)
        exit(0);
    signals_mask(0, UINT64_MAX);
    if (libc_thread_heap_close)
        libc_thread_heap_close();
    block->result = result;
    if (__atomic_fetch_or(&block->state, THREAD_ENDED, __ATOMIC_ACQ_REL) & THREAD_DETACHED)
        release_detached(block);
    else
        os_futex_wake(&block->state, UINT32_MAX);
    shoal_thread_exit();
}

static _Noreturn void run(void)
{
    if (libc_thread_heap_allow)
        libc_thread_heap_allow();
    float_control_set(self->float_control);
    signals_mask(UINT64_MAX, self->mask);
    pthread_exit(self->entry(self->argument));
}

static void begin(void *argument)
{
    self = argument;
    const pthread_attr_t *attributes = &self->attributes;
    struct os_thread *thread = os_self();
    if (self->inherits_cpus) {
        os_control(thread->handle, OP_THREAD_CPUS, (uint64_t)&self->creator_cpus, true, 0, 0);
        __atomic_store_n(&self->inherits_cpus, false, __ATOMIC_RELEASE);
        os_futex_wake(&self->inherits_cpus, UINT32_MAX);
    }
    if (!attributes->stack) {
        if (further_guard(attributes))
            (void)os_vm_protect(os_process(), thread->stack_low, further_guard(attributes), 0);
        run();
    }
    thread->stack_low = (uint64_t)attributes->stack;
    thread->stack_high = (thread->stack_low + attributes->stack_bytes) & ~15ull;
    __asm__ volatile("mov %0, %%rsp; xor %%ebp, %%ebp; call *%1" : : "D"(thread->stack_high), "S"(run) : "memory");
    __builtin_unreachable();
}

/* With a stack of the caller's, libos's own only serves begin(). */
static uint64_t area_bytes(const pthread_attr_t *attributes)
{
    if (attributes->stack)
        return PAGE_BYTES;
    return (attributes->stack_bytes ?: DEFAULT_STACK_BYTES) + MINSIGSTKSZ + further_guard(attributes);
}

int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*entry)(void *), void *argument)
{
    if (attributes && attributes->explicit_policy && scheduling_check(attributes->policy, attributes->priority))
        return scheduling_check(attributes->policy, attributes->priority);
    struct pthread_block *block = libc_malloc(sizeof *block);
    if (!block)
        return EAGAIN;
    *block = (struct pthread_block){.entry = entry, .argument = argument};
    os_control(os_self()->handle, OP_THREAD_CPUS, (uint64_t)&block->creator_cpus, false, 0, 0);
    for (uint32_t i = 0; i < CPU_MASK_WORDS; i++)
        block->inherits_cpus |= block->creator_cpus.words[i] != UINT64_MAX;
    block->attributes = attributes ? *attributes : (pthread_attr_t){.guard_bytes = PAGE_BYTES};
    block->state = block->attributes.detached ? THREAD_DETACHED : 0;
    block->float_control = float_control_get();
    *thread = block;
    __atomic_add_fetch(&living, 1, __ATOMIC_RELAXED);
    uint64_t mask = block->mask = signals_mask(0, UINT64_MAX); /* no handler runs before it knows itself */
    err_t err = os_thread_create(begin, block, area_bytes(&block->attributes), PRIORITY_NORMAL, &block->thread);
    signals_mask(UINT64_MAX, mask);
    if (err == E_OK)
        return 0;
    __atomic_sub_fetch(&living, 1, __ATOMIC_RELAXED);
    libc_free(block);
    return EAGAIN;
}

/* Claims the right to join or detach, once. */
static bool claim(pthread_t thread, uint32_t how, uint32_t *before)
{
    *before = __atomic_fetch_or(&thread->state, how, __ATOMIC_ACQ_REL);
    return !(*before & (THREAD_DETACHED | THREAD_JOINED));
}

/* A joiner that is cancelled here leaves the thread joinable. */
static void await_end(pthread_t thread)
{
    uint32_t state;
    do {
        blocking_begin();
        state = __atomic_load_n(&thread->state, __ATOMIC_ACQUIRE);
        blocking_end(state & THREAD_ENDED ? E_OK : os_futex_wait(&thread->state, state, DEADLINE_NEVER));
    } while (!(state & THREAD_ENDED));
}

int pthread_join(pthread_t thread, void **result)
{
    uint32_t before;
    if (thread == pthread_self())
        return EDEADLK;
    if (__atomic_load_n(&thread->state, __ATOMIC_ACQUIRE) & THREAD_DETACHED)
        return EINVAL;
    await_end(thread);
    if (!claim(thread, THREAD_JOINED, &before))
        return EINVAL;
    err_t err = os_thread_join(thread->thread, DEADLINE_NEVER);
    if (err != E_OK)
        return libc_errno(err);
    if (result)
        *result = thread->result;
    block_free(thread);
    return 0;
}

int pthread_detach(pthread_t thread)
{
    uint32_t before;
    if (!claim(thread, THREAD_DETACHED, &before))
        return EINVAL;
    if (before & THREAD_ENDED)
        release_detached(thread);
    return 0;
}

enum { ONCE_NEW, ONCE_RUNNING, ONCE_DONE };

static void once_set(pthread_once_t *once, unsigned state)
{
    __atomic_store_n(&once->state, state, __ATOMIC_RELEASE);
    os_futex_wake(&once->state, UINT32_MAX);
}

static void once_cancelled(void *once)
{
    once_set(once, ONCE_NEW);
}

int pthread_once(pthread_once_t *once, void (*call)(void))
{
    for (unsigned state; (state = __atomic_load_n(&once->state, __ATOMIC_ACQUIRE)) != ONCE_DONE;) {
        if (state != ONCE_NEW || !__sync_bool_compare_and_swap(&once->state, ONCE_NEW, ONCE_RUNNING)) {
            os_futex_wait(&once->state, ONCE_RUNNING, DEADLINE_NEVER);
            continue;
        }
        pthread_cleanup_push(once_cancelled, once);
        call();
        pthread_cleanup_pop(false);
        once_set(once, ONCE_DONE);
    }
    return 0;
}

int pthread_key_create(pthread_key_t *key, void (*destructor)(void *))
{
    int error = EAGAIN;
    os_mutex_lock(&keys_lock);
    for (unsigned i = 0; error && i < PTHREAD_KEYS_MAX; i++) {
        if (keys[i].used)
            continue;
        keys[i].used = true;
        keys[i].generation++;
        keys[i].destructor = destructor;
        *key = i;
        error = 0;
    }
    os_mutex_unlock(&keys_lock);
    return error;
}

int pthread_key_delete(pthread_key_t key)
{
    if (key >= PTHREAD_KEYS_MAX || !keys[key].used)
        return EINVAL;
    os_mutex_lock(&keys_lock);
    keys[key].used = false;
    keys[key].destructor = NULL;
    os_mutex_unlock(&keys_lock);
    return 0;
}

int pthread_setspecific(pthread_key_t key, const void *value)
{
    if (key >= PTHREAD_KEYS_MAX || !keys[key].used)
        return EINVAL;
    value_generations[key] = keys[key].generation;
    values[key] = (void *)value;
    return 0;
}

void *pthread_getspecific(pthread_key_t key)
{
    return key < PTHREAD_KEYS_MAX && value_generations[key] == keys[key].generation ? values[key] : NULL;
}

int pthread_setname_np(pthread_t thread, const char *name)
{
    if (strlen(name) >= sizeof thread->name)
        return ERANGE;
    strcpy(thread->name, name);
    return 0;
}

int pthread_getname_np(pthread_t thread, char *name, size_t capacity)
{
    return strlcpy(name, thread->name, capacity) < capacity ? 0 : ERANGE;
}

/* ---- signals and cancellation ---- */

int pthread_kill(pthread_t thread, int number)
{
    if (!signal_is_valid(number))
        return number ? EINVAL : 0;
    return shoal_signal_thread(thread->thread->handle, number, SIGNAL_DETAIL(getpid(), 0)) && errno == EAGAIN ? EAGAIN
                                                                                                              : 0;
}

void pthread_testcancel(void)
{
    if (cancel_state != PTHREAD_CANCEL_ENABLE || !self || !__atomic_load_n(&self->cancelled, __ATOMIC_ACQUIRE))
        return;
    signal_control_of(os_ipc_buffer())->held = 0; /* blocking_begin's hold has no end now */
    pthread_exit(PTHREAD_CANCELED);
}

/* The signal's main effect is to end the thread's blocking call. */
static void cancel_if_asynchronous(int unused)
{
    if (cancel_type == PTHREAD_CANCEL_ASYNCHRONOUS)
        pthread_testcancel();
}

int pthread_cancel(pthread_t thread)
{
    handle_t handle = thread->thread->handle; /* a detached thread may be gone once it sees the flag */
    cancellation_test = pthread_testcancel;
    signal_catch_cancel(cancel_if_asynchronous);
    __atomic_store_n(&thread->cancelled, true, __ATOMIC_SEQ_CST);
    os_control(handle, OP_THREAD_SIGNAL, SIGNAL_CANCEL, 0, 0, 0);
    return 0;
}

/* State and type both have the values 0 and 1. */
static int set_cancel_mode(int *mode, int value, int *before)
{
    if (value != 0 && value != 1)
        return EINVAL;
    if (before)
        *before = *mode;
    *mode = value;
    cancel_if_asynchronous(0);
    return 0;
}

int pthread_setcancelstate(int state, int *before)
{
    return set_cancel_mode(&cancel_state, state, before);
}

int pthread_setcanceltype(int type, int *before)
{
    return set_cancel_mode(&cancel_type, type, before);
}

void _pthread_cleanup_push(struct _pthread_cleanup_context *context, void (*routine)(void *), void *argument)
{
    *context = (struct _pthread_cleanup_context){._routine = routine, ._arg = argument, ._previous = cleanups};
    __atomic_store_n(&cleanups, context, __ATOMIC_RELEASE);
}

void _pthread_cleanup_pop(struct _pthread_cleanup_context *context, int execute)
{
    cleanups = context->_previous;
    if (execute)
        context->_routine(context->_arg);
}

void _pthread_cleanup_push_defer(struct _pthread_cleanup_context *context, void (*routine)(void *), void *argument)
{
    const int type = cancel_type;
    cancel_type = PTHREAD_CANCEL_DEFERRED;
    _pthread_cleanup_push(context, routine, argument);
    context->_canceltype = type;
}

void _pthread_cleanup_pop_restore(struct _pthread_cleanup_context *context, int execute)
{
    _pthread_cleanup_pop(context, execute);
    pthread_setcanceltype(context->_canceltype, NULL);
}
