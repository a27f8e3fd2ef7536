/* malloc and free. Linux supplies the memory and the mutex, and the rest is the shipped code. A row gives the time in
 * which each thread replaces REPLACEMENTS blocks of random sizes, up to the row's number of bytes. */
#include <abi/address_space.h>
#include <abi/signal.h>
#include <err.h>
#include <os/thread.h>
#include <pthread.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>

#include "contest.h"

enum { REPLACEMENTS = 100000, LIVE_BLOCKS = 64 };

void *user_libc_malloc(size_t bytes);
void user_libc_free(void *block), user_libc_thread_heap_allow(void), user_libc_thread_heap_close(void);

static pthread_mutex_t heap_mutex = PTHREAD_MUTEX_INITIALIZER;
void *user_stdin, *user_stdout, *user_stderr;

void user_os_mutex_lock(void *unused)
{
    pthread_mutex_lock(&heap_mutex);
}

void user_os_mutex_unlock(void *unused)
{
    pthread_mutex_unlock(&heap_mutex);
}

void user_signals_run_due(void)
{
    errx(1, "a signal is due, but none was sent");
}

void *user_sbrk(ptrdiff_t change)
{
    static _Alignas(PAGE_BYTES) char heap[16 << 20];
    static size_t used;
    if (used + (size_t)change > sizeof heap)
        errx(1, "the heap is full");
    used += (size_t)change;
    return heap + used - change;
}

/* The slots of user/libc/memory/heaps.h. */
void *user_libc_slot_map(size_t bytes)
{
    static uint64_t next = LOW_MAPS_VA / 2;
    void *at = (void *)__atomic_fetch_add(&next, 32 << 20, __ATOMIC_RELAXED);
    if (mmap(at, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0) != at)
        err(1, "cannot map a slot");
    return at;
}

void user_libc_slot_unmap(void *at, size_t bytes)
{
    munmap(at, bytes);
}

err_t user_os_pages_discard(void *at, uint64_t bytes)
{
    return madvise(at, bytes, MADV_DONTNEED) ? E_BAD_POINTER : E_OK;
}

uint64_t user_limit_of(int resource)
{
    return UINT64_MAX;
}

int user_clock_gettime(int clock, struct timespec *now)
{
    return clock_gettime(CLOCK_MONOTONIC, now);
}

int user_sched_yield(void)
{
    return sched_yield();
}

struct allocator {
    void *(*allocate)(size_t);
    void (*release)(void *);
};

static size_t largest;

/* Shoal finds a thread's IPC buffer where glibc has its table of dynamic TLS, which nothing in here uses. */
static void replace_blocks(const struct allocator *allocator)
{
    _Alignas(64) char ipc[SIGNAL_CONTROL_OFFSET + sizeof(struct signal_control)] = {0};
    struct ipc_buffer *saved = os_self()->ipc;
    os_self()->ipc = (void *)ipc;
    user_libc_thread_heap_allow();
    char *blocks[LIVE_BLOCKS] = {NULL};
    for (uint32_t n = 0, random = 1; n < REPLACEMENTS; n++, random = random * 1664525 + 1013904223) {
        char **block = &blocks[n % LIVE_BLOCKS];
        allocator->release(*block);
        *block = allocator->allocate(1 + (random * largest >> 32));
        **block = 1;
    }
    for (size_t i = 0; i < LIVE_BLOCKS; i++)
        allocator->release(blocks[i]);
    user_libc_thread_heap_close();
    os_self()->ipc = saved;
}

static uint64_t on_first_thread(void *allocator, size_t bytes, size_t count)
{
    largest = bytes;
    while (count--)
        replace_blocks(allocator);
    return 0;
}

static void *work(void *allocator)
{
    replace_blocks(allocator);
    return NULL;
}

static uint64_t on_two_threads(void *allocator, size_t bytes, size_t count)
{
    largest = bytes;
    while (count--) {
        pthread_t other;
        if (pthread_create(&other, NULL, work, allocator))
            errx(1, "cannot start a thread");
        work(allocator);
        pthread_join(other, NULL);
    }
    return 0;
}

void measure_malloc(void)
{
    static struct allocator ours = {user_libc_malloc, user_libc_free}, theirs = {malloc, free};
    static const struct contest contests[] = {
        {"100,000 malloc and free, one thread", "glibc", on_first_thread, &ours, &theirs, TARGET},
        {"100,000 malloc and free, two threads", "glibc", on_two_threads, &ours, &theirs, TARGET},
    };
    for (size_t c = 0; c < COUNT(contests); c++) {
        measure(&contests[c], 512);
        measure(&contests[c], 8192);
    }
}
