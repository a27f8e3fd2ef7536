/* Memory objects. Each is one block of the host's heap, so ASan sees accesses beyond its end. */
#include "kernel_objects.h"

enum page_state { HOLE, CLEAN, DIRTY };

uint32_t free_pages = UINT32_MAX / 2;
static uint32_t memories;

static void *resized(void *block, uint64_t old_bytes, uint64_t bytes)
{
    void *copy = bytes ? kernel_allocate(bytes) : NULL;
    if (block && copy)
        memcpy(copy, block, bytes < old_bytes ? bytes : old_bytes);
    free(block);
    return copy;
}

void memory_resize(struct object *o, uint64_t bytes)
{
    const uint64_t pages = (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
    for (uint64_t page = pages; page < o->bytes / PAGE_BYTES; page++)
        free_pages += o->pages[page] != HOLE;
    o->pages = resized(o->pages, o->bytes / PAGE_BYTES, pages);
    o->memory = resized(o->memory, o->bytes, pages * PAGE_BYTES);
    o->bytes = pages * PAGE_BYTES;
}

void memory_begin(struct object *o, uint64_t bytes)
{
    memory_resize(o, bytes);
    memories++;
}

void memory_end(struct object *o)
{
    memory_resize(o, 0);
    memories--;
}

uint64_t memory_take_dirty(struct object *o, uint64_t offset, uint64_t most_bytes)
{
    const uint64_t end = o->bytes / PAGE_BYTES;
    uint64_t first = offset / PAGE_BYTES, count = 0;
    while (first < end && o->pages[first] != DIRTY)
        first++;
    while (first + count < end && count < most_bytes / PAGE_BYTES && o->pages[first + count] == DIRTY)
        o->pages[first + count++] = CLEAN;
    return count ? first << 32 | count : 0;
}

static err_t fill_holes(struct object *o, uint64_t offset, uint64_t bytes)
{
    for (uint64_t page = offset / PAGE_BYTES; page * PAGE_BYTES < offset + bytes; page++) {
        if (o->pages[page] != HOLE)
            continue;
        if (!free_pages)
            return E_NO_MEMORY;
        free_pages--;
        o->pages[page] = CLEAN;
    }
    return E_OK;
}

err_t os_memory_rw(handle_t h, uint64_t offset, void *buffer, uint64_t bytes, enum ipc_lend direction,
                   uint64_t *done_out)
{
    struct object *o = object_of(h);
    const uint32_t right = direction == IPC_LEND_IN ? RIGHT_READ : RIGHT_WRITE;
    err_t err =
        o->type == OBJECT_REPLY ? reply_lent(o, direction, bytes, &offset, &o) : handle_check(h, OBJECT_MEMORY, right);
    *done_out = 0;
    if (err || !bytes)
        return err;
    CHECK(fits(offset, bytes, o->bytes));
    if (direction == IPC_LEND_IN)
        memcpy(buffer, o->memory + offset, bytes);
    else if (!(err = fill_holes(o, offset, bytes)))
        memcpy(o->memory + offset, buffer, bytes);
    *done_out = err ? 0 : bytes;
    return err;
}

void memory_store(handle_t memory, uint64_t offset, const char *text)
{
    uint64_t bytes;
    CHECK_EQUAL(os_memory_rw(memory, offset, (void *)text, strlen(text), IPC_LEND_OUT, &bytes), E_OK);
    for (uint64_t at = offset; at < offset + bytes; at++)
        object_of(memory)->pages[at / PAGE_BYTES] = DIRTY;
}

char *memory_at(handle_t memory)
{
    return object_of(memory)->memory;
}

uint64_t memory_bytes(handle_t memory)
{
    return object_of(memory)->bytes;
}

uint32_t memories_open(void)
{
    return memories;
}
