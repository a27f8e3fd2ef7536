/* The server's loop and its heap. */
#include "machine.h"

#include <base/assert.h>
#include <base/vector.h>
#include <os/fence.h>
#include <os/log.h>
#include <os/serve.h>
#include <os/thread.h>
#include <os/watch.h>
#include <sanitizer/asan_interface.h>
#include <sanitizer/lsan_interface.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/uio.h>

/* The linker puts each __wrap_ function in the place of the __real_ one. */
err_t __real_os_serve(struct server *s);
err_t __wrap_os_serve(struct server *s);
void *__real_heap_allocate(size_t bytes);
void *__wrap_heap_allocate(size_t bytes);
void *__wrap_heap_allocate_zeroed(size_t count, size_t bytes);
void __real_heap_free(void *block);
void __wrap_heap_free(void *block);

handle_t process_endpoint;
size_t process_refused_bytes;
static void (*servers_after)(struct server *s);
static uint32_t heap_blocks;

/* ---- the loop ---- */

/* The server's `after` may use the IPC buffer. Here it always does, so no answer can depend on luck. */
static void after(struct server *s)
{
    servers_after(s);
    memset(os_ipc_buffer()->bytes, 0xee, IPC_BYTES_MAX);
}

err_t __wrap_os_serve(struct server *s)
{
    process_endpoint = s->endpoint;
    servers_after = s->after;
    s->after = after;
    return __real_os_serve(s);
}

bool watch_signal(handle_t notification, uint64_t bits)
{
    return os_signal(notification, bits) == E_OK && bits & AWAITED_BIT;
}

struct lock_state the_lock = {.until_ns = UINT64_MAX};

err_t os_fence_until(handle_t lock, uint64_t deadline, uint64_t *until_ns_out)
{
    *until_ns_out = the_lock.until_ns;
    return the_lock.err;
}

/* ---- memory ---- */

err_t os_pages(uint64_t bytes, void **at_out)
{
    *at_out = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return *at_out == MAP_FAILED ? E_NO_MEMORY : E_OK;
}

static VECTOR(struct iovec) root_regions;

/* Only the buckets of hash tables are committed. They may hold the last pointer to a block. */
err_t os_pages_commit(void *at, uint64_t bytes)
{
    __lsan_register_root_region(at, bytes);
    struct iovec *region = VECTOR_ADD(&root_regions, realloc);
    ASSERT(region);
    *region = (struct iovec){at, bytes};
    return E_OK;
}

err_t os_vm_map(handle_t process, handle_t memory, uint64_t offset, uint64_t bytes, uint64_t address, uint32_t flags,
                uint64_t *at_out)
{
    *at_out = (uint64_t)memory_at(memory) + offset;
    return E_OK;
}

/* The leak check maps and unmaps memory of its own, and would read that if it lay in a forgotten root region. */
static void forget_root_regions(uint64_t address, uint64_t bytes)
{
    for (size_t i = root_regions.count; i--;) {
        const struct iovec region = root_regions.at[i];
        if ((uint64_t)region.iov_base - address < bytes) {
            __lsan_unregister_root_region(region.iov_base, region.iov_len);
            root_regions.at[i] = root_regions.at[--root_regions.count];
        }
    }
}

err_t os_vm_unmap(handle_t process, uint64_t address, uint64_t bytes)
{
    forget_root_regions(address, bytes);
    ASSERT(munmap((void *)address, bytes) == 0);
    return E_OK;
}

/* ASan cannot see into slabs. The server's heap still decides whether there is space, but the bytes come from malloc,
 * after a hidden pointer to the slab's block. */
void *__wrap_heap_allocate(size_t bytes)
{
    if (process_refused_bytes && bytes >= process_refused_bytes)
        return NULL;
    void *in_slab = __real_heap_allocate(bytes), **block = in_slab ? malloc(sizeof in_slab + bytes) : NULL;
    if (!block)
        return NULL;
    heap_blocks++;
    *block = in_slab;
    ASAN_POISON_MEMORY_REGION(block, sizeof in_slab);
    return block + 1;
}

void *__wrap_heap_allocate_zeroed(size_t count, size_t bytes)
{
    void *block = __wrap_heap_allocate(count * bytes);
    return block ? memset(block, 0, count * bytes) : NULL;
}

void __wrap_heap_free(void *data)
{
    if (!data)
        return;
    void **block = (void **)data - 1;
    ASAN_UNPOISON_MEMORY_REGION(block, sizeof *block);
    __real_heap_free(*block);
    free(block);
    heap_blocks--;
}

/* lwIP links the fragments of a packet through pointers in their unaligned headers. */
const char *__lsan_default_options(void)
{
    return "use_unaligned=1";
}

uint32_t process_heap_blocks(void)
{
    return heap_blocks;
}

void os_progress_at(enum log_severity severity, const char *text) {}
