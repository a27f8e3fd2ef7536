/* Threads and thread-local storage. The area of a thread, from low to high: guard page, stack, TLS block, struct
 * os_thread (variant II of the TLS ABI: the block ends where the thread pointer points). */
#include <abi/address_space.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/startup.h>
#include <os/sync.h>
#include <os/syscall.h>

#include "private.h"

/* Set by the linker script: the initial image of the TLS block and its size in memory. */
extern const uint8_t tls_image_start[], tls_image_end[], tls_block_bytes[], tls_alignment[];

#define TLS_ALIGN       ((uint64_t)tls_alignment)
#define FIRST_TLS_BYTES 4096u /* more than this gets a mapping of its own */

static uint64_t align_up(uint64_t value, uint64_t to)
{
    return (value + to - 1) & ~(to - 1);
}

/* The linker script aligns the TLS segment to TLS_ALIGN, so the block's size is a multiple of it. */
static uint64_t tls_block(void)
{
    return align_up((uint64_t)tls_block_bytes, TLS_ALIGN);
}

uint64_t tls_bytes(void)
{
    return TLS_ALIGN + tls_block() + sizeof(struct os_thread);
}

struct os_thread *tls_make(void *area)
{
    area = (void *)align_up((uint64_t)area, TLS_ALIGN);
    struct os_thread *thread = (struct os_thread *)((uint8_t *)area + tls_block());
    __builtin_memcpy(area, tls_image_start, (uint64_t)(tls_image_end - tls_image_start));
    thread->self = thread;
    return thread;
}

void thread_first(const struct startup *startup)
{
    static _Alignas(64) uint8_t small[FIRST_TLS_BYTES];
    void *area = small;
    if (tls_bytes() > sizeof small && os_pages(tls_bytes(), &area) != E_OK)
        os_exit(1, 127);
    struct os_thread *thread = tls_make(area);
    thread->ipc = (struct ipc_buffer *)startup->ipc_buffer;
    thread->handle = startup->handles[STARTUP_THREAD];
    thread->stack_low = startup->stack_low;
    thread->stack_high = startup->stack_high;
    if (os_control(thread->handle, OP_THREAD_FS_BASE, (uint64_t)thread, 0, 0, 0).err != E_OK)
        os_exit(1, 127);
}

_Noreturn void os_thread_main(struct os_thread *thread)
{
    thread->entry(thread->argument);
    os_thread_exit();
}

static err_t thread_area(uint64_t stack_bytes, struct os_memory *area_out)
{
    uint64_t bytes = PAGE_BYTES + align_up(stack_bytes, PAGE_BYTES) + align_up(tls_bytes(), PAGE_BYTES);
    err_t err = os_memory_create(bytes, 0, area_out);
    if (err != E_OK)
        return err;
    err = os_vm_protect(os_process(), (uint64_t)area_out->at, PAGE_BYTES, 0);
    if (err != E_OK)
        os_memory_destroy(area_out);
    return err;
}

/* Where IPC buffers are put: a region of its own, slots used in turn, so that a new buffer does not meet what the
 * kernel placed, nor one whose thread is just ending. The region doubles when it is crowded. */
#define IPC_SLOTS_FIRST 4096u
#define IPC_SLOTS_MAX   (1u << 21)
#define IPC_SLOT_BYTES  (4 * PAGE_BYTES)
_Static_assert(IPC_BUFFERS_VA + IPC_SLOTS_MAX * IPC_SLOT_BYTES <= OWN_MAPS_VA, "other mappings follow");

static err_t thread_object(struct os_thread *thread, uint32_t priority)
{
    static uint32_t next_slot, slot_count = IPC_SLOTS_FIRST;
    for (uint32_t slots = __atomic_load_n(&slot_count, __ATOMIC_RELAXED);; slots *= 2) {
        for (uint32_t tries = 0; tries < slots / 2; tries++) {
            uint64_t slot = __atomic_fetch_add(&next_slot, 1, __ATOMIC_RELAXED) % slots;
            uint64_t at = IPC_BUFFERS_VA + slot * IPC_SLOT_BYTES;
            err_t err = os_create(os_budget(), OBJECT_THREAD, os_process(), at, priority, &thread->handle);
            if (err != E_EXISTS) {
                thread->ipc = (struct ipc_buffer *)at;
                return err;
            }
        }
        if (slots == IPC_SLOTS_MAX)
            return E_FULL;
        __atomic_store_n(&next_slot, slots, __ATOMIC_RELAXED);
        __atomic_store_n(&slot_count, 2 * slots, __ATOMIC_RELAXED);
    }
}

static err_t thread_run(struct os_thread *thread)
{
    err_t err = os_control(thread->handle, OP_THREAD_FS_BASE, (uint64_t)thread, 0, 0, 0).err;
    if (err == E_OK)
        err = os_control(thread->handle, OP_THREAD_START, (uint64_t)os_thread_begin, thread->stack_high,
                         (uint64_t)thread, 0)
                  .err;
    if (err != E_OK)
        os_handle_close(thread->handle);
    return err;
}

#define REAP_RUNNING_MAX 16u

/* Detached threads that may still run on their area; freed by whoever creates a thread after they ended. */
static struct os_mutex detached_lock;
static struct os_thread *detached, **reap_next = &detached;

static void thread_free(struct os_thread *thread)
{
    struct os_memory area = {.handle = thread->memory, .at = (void *)thread->base, .bytes = thread->mapped_bytes};
    os_handle_close(thread->handle);
    if (area.handle)
        os_memory_destroy(&area);
}

static bool thread_ended(const struct os_thread *thread)
{
    struct thread_info info;
    return os_control(thread->handle, OP_THREAD_INFO, (uint64_t)&info, 0, 0, 0).err == E_OK && info.state == 3;
}

/* Goes on where the last call stopped, and passes only a few running threads, so the cost does not grow with them. */
static void detached_reap(void)
{
    os_mutex_lock(&detached_lock);
    for (uint32_t running = 0; *reap_next && running < REAP_RUNNING_MAX;) {
        struct os_thread *thread = *reap_next;
        if (thread_ended(thread)) {
            *reap_next = thread->next;
            thread_free(thread);
        } else {
            reap_next = &thread->next;
            running++;
        }
    }
    if (!*reap_next)
        reap_next = &detached;
    os_mutex_unlock(&detached_lock);
}

void os_forked(uint64_t process_id)
{
    ((struct startup *)os_startup())->process_id = process_id;
    detached_lock = (struct os_mutex){0};
    detached = NULL;
    reap_next = &detached;
}

void os_thread_detach(struct os_thread *thread)
{
    os_mutex_lock(&detached_lock);
    thread->next = detached;
    detached = thread;
    os_mutex_unlock(&detached_lock);
}

err_t os_thread_join(struct os_thread *thread, uint64_t deadline)
{
    handle_t notification;
    uint64_t bits;
    err_t err = os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &notification);
    if (err != E_OK)
        return err;
    err = os_control(thread->handle, OP_THREAD_WATCH, notification, 1, 0, 0).err;
    while (err == E_OK && (err = os_wait(notification, 1, deadline, &bits)) == E_INTERRUPTED)
        err = E_OK;
    os_handle_close(notification);
    if (err == E_OK)
        thread_free(thread);
    return err;
}

_Noreturn void os_thread_exit(void)
{
    os_exit(0, 0);
}

static bool had_threads;
static void (*before_second_thread)(void);

bool os_thread_is_alone(void (*before_another)(void))
{
    before_second_thread = had_threads ? NULL : before_another;
    return !had_threads;
}

err_t os_thread_create(void (*entry)(void *), void *argument, uint64_t stack_bytes, uint32_t priority,
                       struct os_thread **thread_out)
{
    struct os_memory area;
    if (!had_threads) {
        had_threads = true;
        if (before_second_thread)
            before_second_thread();
    }
    detached_reap();
    err_t err = thread_area(stack_bytes ? stack_bytes : OS_STACK_BYTES, &area);
    if (err != E_OK)
        return err;
    uint64_t tls_at = (uint64_t)area.at + area.bytes - align_up(tls_bytes(), PAGE_BYTES);
    struct os_thread *thread = tls_make((void *)tls_at);
    thread->memory = area.handle;
    thread->base = (uint64_t)area.at;
    thread->mapped_bytes = area.bytes;
    thread->stack_low = thread->base + PAGE_BYTES;
    thread->stack_high = tls_at;
    thread->entry = entry;
    thread->argument = argument;
    *thread_out = thread;
    err = thread_object(thread, priority);
    if (err == E_OK)
        err = thread_run(thread);
    if (err != E_OK)
        os_memory_destroy(&area);
    return err;
}
