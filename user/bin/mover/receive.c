/* Takes in the stream of a direct move, and gives its pages to the restore. See direct.h. */
#include <abi/paging.h>
#include <string.h>

#include "direct.h"

#define WHAT "receive the task's memory"

static struct map processes, fixed; /* handles, by space */
static struct map extents;          /* by id and 0: the start; and 1: the end */

static handle_t process_of(uint64_t space)
{
    static const char name[] = "pages";
    handle_t process = (handle_t)map_get(&processes, space, 0);
    uint64_t at;
    if (process)
        return process;
    must(os_create(os_budget(), OBJECT_PROCESS, (uint64_t)name, strlen(name), PRIORITY_NORMAL, &process), WHAT);
    must(os_vm_map(process, HANDLE_NONE, 0, PAGE_BATCH_END - PAGE_BYTES, PAGE_BYTES,
                   VM_READ | VM_WRITE | VM_PRIVATE | VM_FIXED, &at),
         WHAT);
    map_set(&processes, space, 0, process);
    return process;
}

static void end_process(handle_t process)
{
    os_control(process, OP_PROCESS_KILL, EXIT_KILLED, 0, 0, 0);
    os_handle_close(process);
}

static void write_page(uint64_t space, uint64_t at, void *page)
{
    const handle_t memory = received_fixed(space);
    uint64_t done;
    if (memory)
        must(os_memory_rw(memory, at, page, PAGE_BYTES, IPC_LEND_OUT, &done), WHAT);
    else
        must(kernel(OP_RESTORE_PAGES, process_of(space), at, (uint64_t)page, 1).err, WHAT);
}

/* NULL: it is absent. */
static const void *read_page(uint64_t space, uint64_t at)
{
    static struct page_batch b;
    b.next = at;
    b.end = at + PAGE_BYTES;
    const void *page = batch_read(process_of(space), &b, false);
    return page && b.count ? page : NULL;
}

static void discard(uint64_t space, uint64_t at, uint64_t end)
{
    must(os_control(process_of(space), OP_PROCESS_PAGES, at, end - at, PAGES_DISCARD, 0).err, WHAT);
}

static void receive_page(const struct part *m)
{
    static uint8_t page[PAGE_BYTES];
    if (m->kind == PART_PAGE) {
        stream_get(page, PAGE_BYTES);
    } else {
        const void *before = read_page(m->space, m->at);
        if (!before)
            fail(MOVER_FAILED, "its old node has sent changes to a page that it has not sent");
        memcpy(page, before, PAGE_BYTES);
        for (uint64_t lines = m->more; lines; lines &= lines - 1)
            stream_get(page + (size_t)__builtin_ctzll(lines) * LINE_BYTES, LINE_BYTES);
    }
    write_page(m->space, m->at, page);
}

/* MEMORY_SHARED outlives the mover's Budget. */
static void create_fixed(const struct part *m)
{
    handle_t memory;
    if (received_fixed(m->space))
        return;
    must(os_create(os_budget(), OBJECT_MEMORY, m->at, m->more | MEMORY_SHARED, 0, &memory), WHAT);
    map_set(&fixed, m->space, 0, memory);
}

/* A serial never returns, so the space of a process that has ended is not used again. */
static void receive(const struct part *m)
{
    switch (m->kind) {
    case PART_PAGE:
    case PART_LINES:
        receive_page(m);
        break;
    case PART_GAP:
        discard(m->space, m->at, m->more);
        break;
    case PART_ENDED:
        end_process(process_of(m->space));
        break;
    case PART_FIXED:
        create_fixed(m);
        break;
    case PART_EXTENT:
        map_set(&extents, m->space, 0, m->at);
        map_set(&extents, m->space, 1, m->more);
        break;
    default:
        fail(MOVER_FAILED, "a later release has sent it");
    }
}

void receive_task(void)
{
    struct part m;
    for (stream_get(&m, sizeof m); m.kind != PART_IMAGE; stream_get(&m, sizeof m))
        receive(&m);
    image_receive();
}

/* ---- for the restore ---- */

void received_adopt(uint64_t serial, handle_t process)
{
    const handle_t donor = process_of(serial);
    must(kernel(OP_RESTORE_ADOPT, process, donor, 0, 0).err, "restore the task's memory");
    end_process(donor);
}

handle_t received_fixed(uint64_t serial)
{
    return (handle_t)map_get(&fixed, serial, 0);
}

void received_load(uint64_t id, page_sink *sink, handle_t to)
{
    const uint64_t base = map_get(&extents, id, 0);
    struct page_batch b = {.next = base, .end = map_get(&extents, id, 1)};
    for (;;) {
        const uint8_t *pages = batch_read(process_of(OBJECTS_SPACE), &b, false);
        if (!pages || !b.count)
            break;
        discard(OBJECTS_SPACE, b.entries[0], b.next);
        for (uint32_t i = 0; i < b.count; i++)
            must(sink(to, b.entries[i] - base, pages + i * PAGE_BYTES, 1), "restore the task's memory and files");
    }
}

bool received_page_is(uint64_t id, uint64_t at, const void *page)
{
    const uint64_t base = map_get(&extents, id, 0);
    const void *received = base + at < map_get(&extents, id, 1) ? read_page(OBJECTS_SPACE, base + at) : NULL;
    return received ? memcmp(page, received, PAGE_BYTES) == 0 : page_is_zero(page);
}
