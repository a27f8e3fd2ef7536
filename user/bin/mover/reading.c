/* Reads the pages of processes, Memory and files. */
#include <idl/file.h>
#include <os/memory.h>
#include <string.h>
#include <sys/param.h>

#include "mover.h"

static const struct os_memory *buffer(void)
{
    static struct os_memory memory;
    if (!memory.at)
        must(os_memory_create(PAGE_BATCH_PAGES * PAGE_BYTES, 0, &memory), "get memory");
    return &memory;
}

bool page_is_zero(const void *page)
{
    static const uint8_t zeros[PAGE_BYTES];
    return memcmp(page, zeros, PAGE_BYTES) == 0;
}

const void *batch_read(handle_t object, struct page_batch *b, bool may_end)
{
    if (b->next >= b->end)
        return NULL;
    b->pages = (uint64_t)buffer()->at;
    const err_t err = kernel(OP_CAPTURE_PAGES, object, (uint64_t)b, 0, 0).err;
    if (err == E_GONE && may_end)
        return NULL;
    must(err, "read the task's memory");
    let_task_run();
    return buffer()->at;
}

static bool is_cache(handle_t memory)
{
    struct page_batch first = {.end = PAGE_BYTES, .pages = (uint64_t)buffer()->at};
    return kernel(OP_CAPTURE_PAGES, memory, (uint64_t)&first, 0, 0).err == E_NOT_SUPPORTED;
}

/* Only a fault loads a missing page. The kernel makes it, so that a failure is an error and no signal. */
static uint64_t cache_each_page(handle_t cache, uint64_t offset, uint64_t end, page_visitor *visit)
{
    const char *const what = "read a file that the task has mapped";
    uint64_t total = 0;
    for (uint64_t bytes, window; offset < end; offset += bytes) {
        bytes = MIN(end - offset, PAGE_BATCH_PAGES * PAGE_BYTES);
        must(os_vm_map(os_process(), cache, offset, bytes, 0, VM_READ, &window), what);
        for (uint64_t at = 0; at < bytes; at += PAGE_BYTES) {
            if (os_control(os_process(), OP_PROCESS_READ, window + at, (uint64_t)buffer()->at, PAGE_BYTES, 0).err)
                must(E_IO, what);
            if (page_is_zero(buffer()->at))
                continue;
            visit(offset + at, buffer()->at);
            total++;
        }
        os_vm_unmap(os_process(), window, bytes);
        let_task_run();
    }
    return total;
}

uint64_t memory_each_page(handle_t memory, uint64_t offset, uint64_t end, page_visitor *visit)
{
    if (is_cache(memory))
        return cache_each_page(memory, offset, end, visit);
    struct page_batch b = {.next = offset, .end = end};
    uint64_t total = 0;
    for (const uint8_t *pages = batch_read(memory, &b, !capture.final); pages;
         pages = batch_read(memory, &b, !capture.final)) {
        for (uint32_t i = 0; i < b.count; i++)
            visit(b.entries[i], pages + i * PAGE_BYTES);
        total += b.count;
    }
    return total;
}

void file_each_page(handle_t file, uint64_t bytes, page_visitor *visit)
{
    for (uint64_t offset = 0; offset < bytes; offset += IPC_LENT_MAX) {
        uint8_t *data = buffer()->at;
        uint32_t count = 0;
        must(file_read_bulk(file, DEADLINE_NEVER, offset, buffer()->handle, 0, IPC_LENT_MAX, &count),
             "read a file of the task");
        let_task_run();
        memset(data + count, 0, -count % PAGE_BYTES);
        for (uint32_t at = 0; at < count; at += PAGE_BYTES)
            if (!page_is_zero(data + at))
                visit(offset + at, data + at);
    }
}
