/* Threads and the clock. A thread is a coroutine, and another one runs only when it waits. */
#include "kernel_objects.h"

#include <errno.h>
#include <os/service.h>
#include <os/thread.h>
#include <ucontext.h>

#if __has_feature(address_sanitizer)
#include <sanitizer/common_interface_defs.h>
#else
#define __sanitizer_start_switch_fiber(...)
#define __sanitizer_finish_switch_fiber(...)
#endif

#define THREADS_MAX 512u
#define STACK_BYTES (256u << 10)
#define SPINS_MAX   1000000u /* turns at one instant */

static struct thread {
    const void *channel;
    uint64_t deadline; /* it can run from then on */
    bool has_started, is_servers;
    void *(*entry)(void *), *argument; /* NULL: it has ended and waits for a new entry, or it is main() */
    void *resume[5];                   /* of __builtin_setjmp */
    const void *stack;
    size_t stack_bytes;
    void *sanitizer_stack;
    struct os_thread os;
} threads[THREADS_MAX], *self = threads, *previous;
static uint32_t thread_count = 1, spins;

struct fake_kernel the_kernel = {.now_ns = MS_NS, .seed = 1, .level = UINT32_MAX};

/* ---- turns ---- */

static struct thread *choose(void)
{
    struct thread *best = NULL;
    for (uint32_t i = 0, first = (uint32_t)rand_r(&the_kernel.seed); i < thread_count; i++) {
        struct thread *t = &threads[(first + i) % thread_count];
        if (t->deadline <= the_kernel.now_ns) {
            CHECK(thread_count == 1 || ++spins < SPINS_MAX);
            return t;
        }
        if (!best || t->deadline < best->deadline)
            best = t;
    }
    CHECK(best && best->deadline != DEADLINE_NEVER && "some thread can run");
    spins = 0;
    the_kernel.now_ns = best->deadline;
    return best;
}

static void finish_switch(void)
{
    __sanitizer_finish_switch_fiber(self->sanitizer_stack, &previous->stack, &previous->stack_bytes);
}

static void run_entries(void)
{
    for (finish_switch();; (void)wait_on(NULL, DEADLINE_NEVER)) {
        self->entry(self->argument);
        self->entry = NULL;
    }
}

/* A context serves only for the start, since each use of one is a system call. */
static __attribute__((noinline, no_sanitize("address"))) void resume(void)
{
    static ucontext_t context;
    if (self->has_started)
        __builtin_longjmp(self->resume, 1);
    getcontext(&context);
    context.uc_stack = (stack_t){.ss_sp = (void *)self->stack, .ss_size = self->stack_bytes};
    makecontext(&context, run_entries, 0);
    setcontext(&context);
}

static __attribute__((noinline, no_sanitize("address"))) void switch_to(struct thread *next)
{
    previous = self;
    previous->has_started = true;
    self = next;
    __sanitizer_start_switch_fiber(&previous->sanitizer_stack, next->stack, next->stack_bytes);
    if (!__builtin_setjmp(previous->resume))
        resume();
    finish_switch();
}

bool wait_on(const void *channel, uint64_t deadline)
{
    const int error = errno;
    self->channel = channel;
    self->deadline = deadline;
    struct thread *next = choose();
    if (next != self)
        switch_to(next);
    errno = error;
    const bool was_woken = !self->channel;
    self->channel = NULL;
    return was_woken;
}

static uint32_t wake_some(const void *channel, uint32_t most)
{
    uint32_t count = 0;
    CHECK(channel);
    for (struct thread *t = threads; t < threads + thread_count && count < most; t++) {
        if (t->channel != channel)
            continue;
        t->channel = NULL;
        t->deadline = 0;
        count++;
    }
    return count;
}

void wake(const void *channel)
{
    (void)wake_some(channel, UINT32_MAX);
}

void sleep_ms(uint64_t ms)
{
    (void)wait_on(NULL, os_deadline_ms(ms));
}

uint64_t threads_next_ns(void)
{
    uint64_t next_ns = DEADLINE_NEVER;
    for (const struct thread *t = threads; t < threads + thread_count; t++)
        if (t != self && t->deadline < next_ns)
            next_ns = t->deadline;
    return next_ns;
}

void thread_create(void *(*entry)(void *), void *argument, bool is_servers)
{
    struct thread *t = threads + 1;
    while (t->entry)
        CHECK(++t < threads + THREADS_MAX);
    t->entry = entry;
    t->argument = argument;
    t->is_servers = is_servers;
    t->deadline = 0;
    if (t < threads + thread_count)
        return;
    thread_count++;
    t->stack = aligned_alloc(16, STACK_BYTES);
    t->stack_bytes = STACK_BYTES;
}

bool thread_is_servers(void)
{
    return self->is_servers;
}

/* ---- what programs call ---- */

struct os_thread *os_self(void)
{
    if (!self->os.ipc)
        self->os.ipc = kernel_allocate(sizeof *self->os.ipc);
    return &self->os;
}

err_t os_futex_wait(const uint32_t *word, uint32_t expected, uint64_t deadline)
{
    if (*word != expected)
        return E_AGAIN;
    return wait_on(word, deadline) ? E_OK : E_TIMED_OUT;
}

uint32_t os_futex_wake(const uint32_t *word, uint32_t count)
{
    return wake_some(word, count);
}

uint64_t os_clock(enum clock_id clock)
{
    return clock == CLOCK_ID_REALTIME_NS ? the_kernel.calendar_ns + the_kernel.now_ns : the_kernel.now_ns;
}
