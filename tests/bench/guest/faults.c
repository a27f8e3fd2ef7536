/* Page faults per second of one thread, and of two threads of one process on two CPUs. The pages are small. */
#include <abi/paging.h>

#include "guest.h"

enum { THREADS_MAX = 2, PAGES = 8192, ROUNDS = 20 };

static void touch(void *pages, struct ipc_buffer *ipc)
{
    for (uint64_t i = 0; i < PAGES; i++)
        ((volatile uint8_t *)pages)[i * PAGE_BYTES] = 1;
}

static uint64_t round_ns(uint32_t count)
{
    struct guest_thread threads[THREADS_MAX];
    const uint64_t each = PAGES * PAGE_BYTES;
    uint8_t *at = guest_map(HANDLE_NONE, count * each, VM_READ | VM_WRITE | VM_PRIVATE);
    OK(os_control(guest.process, OP_PROCESS_PAGES, (uint64_t)at, count * each, PAGES_SMALL, 0).err);
    for (uint32_t i = 0; i < count; i++) {
        guest_thread_create(&threads[i], i, touch, at + i * each);
        guest_thread_pin(&threads[i], i);
    }
    const uint64_t began = now();
    for (uint32_t i = 0; i < count; i++)
        guest_thread_run(&threads[i]);
    for (uint32_t i = 0; i < count; i++)
        guest_thread_join(&threads[i]);
    const uint64_t taken = now() - began;
    guest_unmap(at, count * each);
    return taken;
}

static void scaling(void)
{
    uint64_t ns[THREADS_MAX + 1] = {0};
    round_ns(THREADS_MAX); /* the host provides the guest's memory at its first use */
    for (uint32_t round = 0; round < ROUNDS; round++)
        for (uint32_t count = 1; count <= THREADS_MAX; count++)
            ns[count] += round_ns(count);
    for (uint32_t count = 1; count <= THREADS_MAX; count++)
        say("{\"threads\": %u, \"per_s\": %llu}", count,
            (unsigned long long)(SECOND * ROUNDS * PAGES * count / ns[count]));
}

const struct guest_test guest_tests[] = {{"scaling", scaling}};
const uint32_t guest_test_count = sizeof(guest_tests) / sizeof(guest_tests[0]);
