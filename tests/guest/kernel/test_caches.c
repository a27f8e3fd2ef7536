/* Caches: the faults that reach their pager, and the order in which their pages are evicted. */
#include "guest.h"

#include <os/pager.h>

#define MIB       (1ull << 20)
#define SET_BYTES (4 * MIB)

static handle_t payer;
static uint8_t block[SUPPLY_BYTES_MAX] = {42};

/* Returns the free memory, in whole MiB. */
static uint64_t begin(void)
{
    struct system_info node;
    OK(os_create(guest.root, OBJECT_BUDGET, UINT64_MAX, 1, BUDGET_BY_USE, &payer));
    OK(os_control(guest.system, OP_SYSTEM_INFO, (uint64_t)&node, 0, 0, 0).err);
    return node.free_bytes & -MIB;
}

static void end(void)
{
    CHECK_EQ(guest_used(payer), 0);
    OK(os_control(payer, OP_BUDGET_DESTROY, 0, 0, 0, 0).err);
    guest_close(payer);
}

static void supply(handle_t cache, uint64_t offset, uint64_t bytes, bool pins)
{
    for (uint64_t at = 0; at < bytes; at += sizeof block)
        OK(os_cache_supply(cache, offset + at, block, sizeof block, pins));
}

static handle_t new_cache(uint64_t bytes, uint64_t supplied_bytes)
{
    handle_t cache = HANDLE_NONE;
    OK(os_cache_create(payer, bytes, MEMORY_FILE, &cache));
    supply(cache, 0, supplied_bytes, false);
    return cache;
}

static uint64_t resident(handle_t cache)
{
    struct memory_info info;
    OK(os_control(cache, OP_MEMORY_INFO, (uint64_t)&info, 0, 0, 0).err);
    return info.resident_bytes;
}

static void touch(const volatile uint8_t *view, uint64_t bytes)
{
    for (uint64_t at = 0; at < bytes; at += PAGE_BYTES)
        (void)view[at];
}

static void increment(void *byte, struct ipc_buffer *ipc)
{
    const uint8_t value = *(volatile uint8_t *)byte;
    __asm__ volatile("" ::: "memory");
    *(volatile uint8_t *)byte = value + 1;
}

/* An answer also waits for the next fault, so this thread provides one. */
static void increment_and_fault(void *byte, struct ipc_buffer *ipc)
{
    increment(byte, ipc);
    touch((uint8_t *)byte + PAGE_BYTES, 1);
}

static void answer_last(void *fault, struct ipc_buffer *ipc)
{
    CHECK_EQ(os_next_fault(payer, fault, false), E_INTERRUPTED);
}

static void faults_reach_the_pager(void)
{
    struct guest_thread program, pager;
    struct page_fault fault = {0};
    begin();
    const handle_t cache = new_cache(MIB, 0);
    uint8_t *view = guest_map(cache, MIB, VM_READ | VM_WRITE);
    guest_thread_start(&program, 0, increment_and_fault, view + PAGE_BYTES);
    OK(os_next_fault(payer, &fault, false));
    fault = (struct page_fault){.id = ALL_FAULTS}; /* as a restarted server */
    for (uint64_t stores = 0; stores < 2; stores++) {
        OK(os_next_fault(payer, &fault, false));
        CHECK(fault.offset == PAGE_BYTES && fault.stores == stores);
        OK(os_cache_supply(cache, fault.offset, block, PAGE_BYTES, stores));
    }
    OK(os_next_fault(payer, &fault, false));
    CHECK_EQ(view[PAGE_BYTES], 43);
    CHECK_EQ(os_cache_unpin(cache, PAGE_BYTES), E_BUSY);
    OK(os_cache_supply(cache, fault.offset, block, PAGE_BYTES, false));
    guest_thread_start(&pager, 1, answer_last, &fault);
    guest_thread_join(&program);
    OK(os_control(pager.handle, OP_THREAD_INTERRUPT, 0, 0, 0, 0).err);
    guest_thread_join(&pager);
    guest_unmap(view, MIB);
    guest_close(cache);
    end();
}

static void a_stream_spares_used_pages(void)
{
    const uint64_t stream_bytes = 3 * begin();
    const handle_t mapped = new_cache(SET_BYTES, SET_BYTES), half_read = new_cache(SET_BYTES, SET_BYTES);
    const handle_t idle = new_cache(SET_BYTES, SET_BYTES), stream = new_cache(stream_bytes, 0);
    uint8_t *view = guest_map(mapped, SET_BYTES, VM_READ), *idle_view = guest_map(idle, SET_BYTES, VM_READ);
    supply(idle, 0, MIB, true);
    touch(idle_view, SET_BYTES);
    for (uint64_t at = 0; at + SET_BYTES <= stream_bytes && resident(mapped) == SET_BYTES; at += SET_BYTES) {
        touch(view, SET_BYTES);
        for (uint64_t page = 0; page < SET_BYTES; page += 2 * PAGE_BYTES)
            (void)os_cache_read(half_read, page, &(uint8_t){0}, 1);
        supply(stream, at, SET_BYTES, false);
    }
    CHECK_EQ(resident(mapped), SET_BYTES);
    CHECK_EQ(resident(half_read), SET_BYTES / 2);
    CHECK_EQ(resident(idle), MIB);
    guest_unmap(view, SET_BYTES);
    guest_unmap(idle_view, SET_BYTES);
    guest_close(mapped);
    guest_close(half_read);
    guest_close(idle);
    guest_close(stream);
    end();
}

/* Nothing is supplied meanwhile, so the pages do not age by themselves. */
static void programs_take_unused_pages_first(void)
{
    const uint64_t bytes = begin() - 3 * SET_BYTES;
    const handle_t used = new_cache(SET_BYTES, SET_BYTES), unused = new_cache(bytes, bytes);
    handle_t own;
    OK(os_create(payer, OBJECT_MEMORY, bytes, 0, 0, &own));
    uint8_t *view = guest_map(used, SET_BYTES, VM_READ), *own_view = guest_map(own, bytes, VM_READ | VM_WRITE);
    for (uint64_t at = 0; at < bytes / 2 && resident(used) == SET_BYTES; at += MIB) {
        touch(view, SET_BYTES);
        touch(own_view + at, MIB);
    }
    CHECK_EQ(resident(used), SET_BYTES);
    CHECK(resident(unused) < bytes * 3 / 4);
    guest_unmap(view, SET_BYTES);
    guest_unmap(own_view, bytes);
    guest_close(used);
    guest_close(unused);
    guest_close(own);
    end();
}

const struct guest_test guest_tests[] = {
    {"faults reach the pager, and its successor", faults_reach_the_pager},
    {"a stream spares used and pinned pages", a_stream_spares_used_pages},
    {"programs take unused pages first", programs_take_unused_pages_first},
};
const uint32_t guest_test_count = sizeof(guest_tests) / sizeof(guest_tests[0]);
