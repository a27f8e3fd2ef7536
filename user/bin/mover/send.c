/* Sends a task to its new node, in rounds while it runs and in a last one while it is frozen. See direct.h.
 *
 * The kernel says which private pages have changed. Of those, a copy is kept as far as there is memory to spare, so
 * that the next round sends only the lines that differ. Shared memory and files have no such marks, and are compared by
 * their hashes.
 *
 * Invariants:
 *   - Reading a private page clears its mark of change, so each page that is read is sent, or the move fails.
 *   - A copy holds what was last sent for its address. The final round updates none, so no round follows it.
 *   - An object's pages are visited in rising order, and lie within its place. */
#include <base/assert.h>
#include <stdlib.h>
#include <string.h>

#include "direct.h"

#define COPIES_PART      8u /* of the task's private pages */
#define COPIES_PER_CHUNK 64u
#define LINE_WORDS       (LINE_BYTES / sizeof(uint64_t))

/* What the new node has of a process or an object. */
struct sent {
    uint64_t id;
    uint32_t round; /* the last that had it; 0: the new node has nothing */
    bool is_process;
    uint32_t drop_round;     /* of a process: its first round, or the last that has sent a gap */
    struct map gaps;         /* of a process, by start and end: the last round that had it */
    uint64_t base, capacity; /* of an object, in OBJECTS_SPACE */
    struct page *pages;      /* of an object, by `at` */
    size_t count;
};

static struct sent *all;
static size_t all_count;
static uint32_t this_round = 1;
static uint64_t round_bytes, private_pages;

static void put(struct part m, const void *bytes, size_t count)
{
    stream_put(&m, sizeof m);
    stream_put(bytes, count);
    round_bytes += sizeof m + count;
}

static void put_page(uint64_t space, uint64_t at, const void *page)
{
    put((struct part){PART_PAGE, space, at, 0}, page, PAGE_BYTES);
}

static void put_gap(uint64_t space, uint64_t at, uint64_t end)
{
    put((struct part){PART_GAP, space, at, end}, NULL, 0);
}

static struct sent *sent_of(uint64_t id)
{
    static struct map index; /* of `all`, plus 1 */
    if (!map_get(&index, id, 0)) {
        if (all_count % 256 == 0)
            all = resize(all, (all_count + 256) * sizeof *all);
        all[all_count++] = (struct sent){.id = id};
        map_set(&index, id, 0, all_count);
    }
    return &all[map_get(&index, id, 0) - 1];
}

/* ---- private pages ---- */

struct copy {
    uint64_t words[PAGE_BYTES / sizeof(uint64_t)];
    uint64_t round;
};

/* NULL: there is none, and none is made. */
static struct copy *copy_of(uint64_t process, uint64_t at)
{
    static struct map copies;
    static struct copy *next, *end;
    struct copy *c = (struct copy *)map_get(&copies, process, at);
    if (c || capture.final || copies.table.count >= private_pages / COPIES_PART)
        return c;
    if (next == end) {
        next = spare_memory(COPIES_PER_CHUNK * sizeof *c);
        end = next ? next + COPIES_PER_CHUNK : NULL;
    }
    if (!next)
        return NULL;
    map_set(&copies, process, at, (uint64_t)next);
    return next++;
}

static void put_lines(uint64_t process, uint64_t at, const uint64_t *words, const uint64_t *before)
{
    uint64_t lines[PAGE_BYTES / sizeof(uint64_t)], mask = 0;
    size_t count = 0;
    for (size_t line = 0; line < PAGE_BYTES / LINE_BYTES; line++, words += LINE_WORDS, before += LINE_WORDS) {
        uint64_t difference = 0;
        for (size_t i = 0; i < LINE_WORDS; i++)
            difference |= words[i] ^ before[i];
        if (!difference)
            continue;
        mask |= 1ull << line;
        memcpy(lines + count++ * LINE_WORDS, words, LINE_BYTES);
    }
    if (mask)
        put((struct part){PART_LINES, process, at, mask}, lines, count * LINE_BYTES);
}

/* Whether the new node's page equals the copy. A gap in a round between the copy's and this one may have dropped it. */
static bool is_current(const struct copy *c, const struct sent *s)
{
    return c->round == this_round - 1 || c->round >= s->drop_round;
}

static void send_private_page(const struct sent *s, uint64_t at, const void *page)
{
    struct copy *c = s->round ? copy_of(s->id, at) : NULL;
    if (c && is_current(c, s))
        put_lines(s->id, at, page, c->words);
    else
        put_page(s->id, at, page);
    if (c && !capture.final) {
        memcpy(c->words, page, PAGE_BYTES);
        c->round = this_round;
    }
}

static void send_private_gap(struct sent *s, uint64_t at, uint64_t end)
{
    if (map_get(&s->gaps, at, end) != this_round - 1) {
        put_gap(s->id, at, end);
        s->drop_round = this_round;
    }
    map_set(&s->gaps, at, end, this_round);
}

/* The first time, marks that the pages have are another mover's, or a parent's. */
uint64_t send_process(handle_t process, uint64_t serial)
{
    struct sent *s = sent_of(serial);
    struct page_batch b = {
        .next = PAGE_BYTES, .end = PAGE_BATCH_END, .only_changed = s->round ? LIST_CHANGES : LIST_ALL};
    uint64_t listed = 0, absent_bytes = 0;
    s->is_process = true;
    for (;;) {
        const uint8_t *page = batch_read(process, &b, !capture.final);
        if (!page)
            break;
        for (const uint64_t *e = b.entries; e < b.entries + b.count; e++) {
            if (*e & PAGE_GAP) {
                const uint64_t at = *e - PAGE_GAP, end = *++e;
                send_private_gap(s, at, end);
                absent_bytes += end - at;
                continue;
            }
            send_private_page(s, *e, page);
            page += PAGE_BYTES;
            listed++;
        }
    }
    const bool is_first = !s->round;
    s->round = this_round;
    if (!is_first)
        return (PAGE_BATCH_END - PAGE_BYTES - absent_bytes) / PAGE_BYTES;
    s->drop_round = this_round;
    private_pages += listed;
    return listed;
}

/* ---- shared memory and files ---- */

static struct {
    struct sent *object;
    struct page *old; /* its pages of the last time */
    size_t old_count, next_old;
} current;

static void forget_object(struct sent *s)
{
    if (s->count)
        put_gap(OBJECTS_SPACE, s->base, s->base + s->capacity);
    s->count = 0;
}

/* One that has outgrown its place gets another, with room to grow. */
static void begin_object(uint64_t id, uint64_t bytes)
{
    static uint64_t free_from = PAGE_BYTES;
    struct sent *s = sent_of(id);
    if (bytes > s->capacity) {
        forget_object(s);
        must(bytes < (PAGE_BATCH_END - free_from) / 4 ? E_OK : E_FULL, "send the task's shared memory and files");
        s->base = free_from;
        s->capacity = (2 * bytes + IPC_LENT_MAX) / PAGE_BYTES * PAGE_BYTES;
        free_from += s->capacity;
    }
    current.object = s;
    current.old = s->pages;
    current.old_count = s->count;
    current.next_old = 0;
    s->pages = NULL;
    s->count = 0;
    s->round = this_round;
}

static void drop_old_pages_below(uint64_t at)
{
    const uint64_t base = current.object->base;
    const size_t first = current.next_old;
    while (current.next_old < current.old_count && current.old[current.next_old].at < at)
        current.next_old++;
    if (current.next_old > first)
        put_gap(OBJECTS_SPACE, base + current.old[first].at, base + current.old[current.next_old - 1].at + PAGE_BYTES);
}

static void send_object_page(uint64_t at, const void *bytes)
{
    struct sent *s = current.object;
    struct page page = {.at = at};
    if (at >= s->capacity) /* a file has grown since it was measured */
        return;
    ASSERT(!s->count || s->pages[s->count - 1].at < at);
    page_hash(bytes, page.hash);
    drop_old_pages_below(at);
    const bool was_there = current.next_old < current.old_count && current.old[current.next_old].at == at;
    if (!was_there || memcmp(current.old[current.next_old].hash, page.hash, sizeof page.hash) != 0)
        put_page(OBJECTS_SPACE, s->base + at, bytes);
    if (was_there)
        current.next_old++;
    if ((s->count & (s->count - 1)) == 0)
        s->pages = resize(s->pages, (2 * s->count + 1) * sizeof page);
    s->pages[s->count++] = page;
}

static uint64_t end_object(void)
{
    drop_old_pages_below(UINT64_MAX);
    free(current.old);
    return current.object->count;
}

uint64_t send_memory(handle_t memory, uint64_t offset, uint64_t end, uint64_t id)
{
    begin_object(id, end);
    memory_each_page(memory, offset, end, send_object_page);
    return end_object();
}

void send_file(handle_t file, uint64_t bytes, uint64_t id)
{
    begin_object(id, bytes);
    file_each_page(file, bytes, send_object_page);
    end_object();
}

/* ---- Memory that cannot change ---- */

static uint64_t fixed_space;

static void send_fixed_page(uint64_t at, const void *bytes)
{
    put_page(fixed_space, at, bytes);
}

/* A file server may still fill in pages that were absent. */
void send_fixed(const struct object *o, uint64_t offset, uint64_t end)
{
    static struct map views; /* by id and range: the bytes that were resident, plus 1 */
    const uint64_t range = offset / PAGE_BYTES << 32 | end / PAGE_BYTES;
    const uint64_t state = o->info.traits & TRAIT_SEALED ? 1 : o->info.memory.resident_bytes + 1;
    if (map_get(&views, o->id, range) == state)
        return;
    map_set(&views, o->id, range, state);
    put((struct part){PART_FIXED, o->id, o->info.memory.bytes, o->info.memory.flags}, NULL, 0);
    fixed_space = o->id;
    memory_each_page(o->copy, offset, end, send_fixed_page);
}

/* ---- rounds ---- */

uint64_t send_end_round(void)
{
    ASSERT(!capture.final);
    for (struct sent *s = all; s < all + all_count; s++) {
        if (!s->round || s->round == this_round)
            continue;
        if (s->is_process)
            put((struct part){PART_ENDED, s->id, 0, 0}, NULL, 0);
        forget_object(s);
        map_clear(&s->gaps);
        s->round = 0;
    }
    stream_flush();
    const uint64_t bytes = round_bytes;
    round_bytes = 0;
    this_round++;
    return bytes;
}

uint64_t send_finish(void)
{
    ASSERT(capture.final);
    for (const struct sent *s = all; s < all + all_count; s++)
        if (s->round == this_round && s->count)
            put((struct part){PART_EXTENT, s->id, s->base, s->base + s->capacity}, NULL, 0);
    put((struct part){.kind = PART_IMAGE}, NULL, 0);
    image_send();
    stream_flush();
    return round_bytes;
}
