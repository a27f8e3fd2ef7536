/* Memory objects. Each is one block of the host's heap, so ASan sees accesses beyond its end. */
#include "kernel_objects.h"

#include <abi/pager.h>

enum page_state { HOLE, CACHED, CLEAN, DIRTY };

uint32_t free_pages = UINT32_MAX / 2;
err_t (*the_pager)(const struct page_fault *fault);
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
        if (o->pages[page] >= CLEAN)
            free_pages++;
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
    err_t err;
    if (o->type == OBJECT_REPLY)
        err = reply_lent(o, direction, bytes, &offset, &o);
    else
        err = handle_check(h, OBJECT_MEMORY, right);
    *done_out = 0;
    if (err || !bytes)
        return err;
    CHECK(fits(offset, bytes, o->bytes));
    for (uint64_t page = offset / PAGE_BYTES; o->is_cache && page * PAGE_BYTES < offset + bytes; page++)
        if (o->pages[page] == HOLE)
            return E_NOT_FOUND;
    if (direction == IPC_LEND_IN) {
        memcpy(buffer, o->memory + offset, bytes);
    } else {
        err = fill_holes(o, offset, bytes);
        if (!err)
            memcpy(o->memory + offset, buffer, bytes);
    }
    *done_out = err ? 0 : bytes;
    return err;
}

uint64_t memory_describe(const struct object *o, struct memory_info *info_out, uint64_t offset)
{
    uint64_t next = o->bytes;
    *info_out = (struct memory_info){.bytes = o->bytes};
    for (uint64_t page = o->bytes / PAGE_BYTES; page-- > 0;) {
        info_out->resident_bytes += o->pages[page] == HOLE ? 0 : PAGE_BYTES;
        if (o->pages[page] != HOLE && page >= offset / PAGE_BYTES)
            next = page * PAGE_BYTES;
    }
    return offset ? next : 0;
}

err_t memory_supply(struct object *o, uint64_t offset, const char *from, uint64_t bytes, bool pins)
{
    CHECK(o->is_cache && offset % PAGE_BYTES == 0 && fits(offset, bytes, o->bytes));
    for (uint64_t at = 0; at < bytes; at += PAGE_BYTES) {
        uint8_t *state = &o->pages[(offset + at) / PAGE_BYTES];
        if (*state >= CLEAN)
            continue;
        if (pins && !free_pages)
            return E_NO_MEMORY;
        if (pins)
            free_pages--;
        *state = pins ? CLEAN : CACHED;
        memset(o->memory + offset + at, 0, PAGE_BYTES);
        memcpy(o->memory + offset + at, from + at, bytes - at < PAGE_BYTES ? bytes - at : PAGE_BYTES);
    }
    return E_OK;
}

err_t memory_unpin(struct object *o, uint64_t offset)
{
    CHECK(o->pages[offset / PAGE_BYTES] >= CLEAN);
    if (o->pages[offset / PAGE_BYTES] == DIRTY)
        return E_BUSY;
    o->pages[offset / PAGE_BYTES] = CACHED;
    free_pages++;
    return E_OK;
}

void memory_evict(struct object *o, uint64_t offset, uint64_t end)
{
    for (; offset < end && offset < o->bytes; offset += PAGE_BYTES)
        if (o->pages[offset / PAGE_BYTES] == CACHED)
            o->pages[offset / PAGE_BYTES] = HOLE;
}

void memory_reclaim(handle_t memory)
{
    memory_evict(object_of(memory), 0, UINT64_MAX);
}

err_t memory_touch(handle_t memory, uint64_t offset, bool stores)
{
    const struct object *o = object_of(memory);
    if (!o->is_cache || o->pages[offset / PAGE_BYTES] >= (stores ? CLEAN : CACHED))
        return E_OK;
    struct handle_info info;
    CHECK_EQUAL(os_handle_info(memory, &info), E_OK);
    return the_pager(&(struct page_fault){1, info.serial, offset - offset % PAGE_BYTES, stores});
}

void memory_store(handle_t memory, uint64_t offset, const char *text)
{
    for (uint64_t bytes; *text; offset += bytes, text += bytes) {
        for (bytes = 1; text[bytes] && (offset + bytes) % PAGE_BYTES;)
            bytes++;
        CHECK_EQUAL(memory_touch(memory, offset, true), E_OK);
        CHECK_EQUAL(os_memory_rw(memory, offset, (void *)text, bytes, IPC_LEND_OUT, &bytes), E_OK);
        object_of(memory)->pages[offset / PAGE_BYTES] = DIRTY;
    }
}

char *memory_at(handle_t memory)
{
    for (uint64_t at = 0; object_of(memory)->is_cache && at < memory_bytes(memory); at += PAGE_BYTES)
        CHECK_EQUAL(memory_touch(memory, at, false), E_OK);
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
