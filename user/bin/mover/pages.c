/* The pages of checkpoints. A page is stored once, however many images or places have it, and is known by its hash.
 *
 * The hash is NH, as in UMAC, on 64-bit words. With a random key, two different pages have the same one with a
 * probability of 2^-64. It is also the page's checksum. Images store it, so it is part of their format.
 *
 * A checkpoint refers to the pages of up to 31 earlier ones, and stops using a file of which less than a quarter is
 * live. Reused pages are read back, and stored again if their file is damaged. A task that leaves has all of them
 * checked, and a periodic checkpoint a different eighth each time.
 *
 * The early copy looks twice at a process's page that no file has yet, and stores it only if it has not changed in
 * between. A solver rewrites most of its memory all the time, and the final capture would store that again. */
#include <abi/paging.h>
#include <base/assert.h>
#include <base/sha256.h>
#include <base/vector.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "direct.h"

#define WORDS      (PAGE_BYTES / sizeof(uint64_t))
#define PARTS_MAX  8u    /* a periodic checkpoint verifies one of so many parts of the pages that it takes over */
#define PART_PAGES 2048u /* at least */

static uint64_t key[WORDS];

void page_hash(const void *page, uint64_t hash_out[2])
{
    const uint64_t *words = page;
    unsigned __int128 sum = 0;
#pragma clang loop unroll_count(8)
    for (size_t i = 0; i < WORDS; i += 2)
        sum += (unsigned __int128)(words[i] + key[i]) * (words[i + 1] + key[i + 1]);
    hash_out[0] = (uint64_t)sum;
    hash_out[1] = (uint64_t)(sum >> 64);
}

static bool has_hash(const void *bytes, const struct page *page)
{
    uint64_t hash[2];
    page_hash(bytes, hash);
    return memcmp(hash, page->hash, sizeof hash) == 0;
}

static void derive_key(void)
{
    for (uint64_t at = 0; at < sizeof key; at += SHA256_BYTES) {
        struct sha256 state;
        sha256_begin(&state);
        sha256_add(&state, mover.header.key, sizeof mover.header.key);
        sha256_add(&state, &at, sizeof at);
        sha256_end(&state, (uint8_t *)key + at);
    }
}

/* ---- saving ---- */

static struct map stored;  /* by hash: pack << 32 | slot + 1 */
static struct map earlier; /* by process and address: the index in `copied`, plus 1 */
static struct page *copied;
static size_t copied_count;
static uint32_t own_pack;

struct walk {
    size_t cursor;
    const struct page *next, *end;
};

/* Of the image that was read. NULL: no more. */
static const struct page *next_page(struct walk *w, uint64_t owner)
{
    while (w->next == w->end) {
        w->next = w->end = image_next(RECORD_PAGES, owner, &w->cursor);
        if (!w->next)
            return NULL;
        w->end += record_of(w->next)->bytes / sizeof *w->next;
    }
    return w->next++;
}

/* Reads back one of `parts` parts of what the base has in one file of that many slots. Successive checkpoints take
 * turns. A part is contiguous, so that what the file server reads ahead is used. */
static bool is_intact(uint32_t pack, uint64_t slots, uint64_t parts)
{
    static struct map seen;
    struct walk w = {0};
    map_clear(&seen);
    for (const struct page *p = next_page(&w, ANY_OWNER); p; p = next_page(&w, ANY_OWNER)) {
        if (p->pack != pack || (p->slot * parts / slots + pack) % parts != mover.number % parts ||
            map_get(&seen, p->slot, 0))
            continue;
        const void *bytes = pack_peek(pack, p->slot);
        if (!bytes || !has_hash(bytes, p))
            return false;
        map_set(&seen, p->slot, 0, true);
    }
    return true;
}

/* A task that leaves will have nothing but this checkpoint. */
static uint64_t parts_for(uint64_t pages)
{
    if (mover.stays_frozen || pages < PART_PAGES)
        return 1;
    return pages / PART_PAGES < PARTS_MAX ? pages / PART_PAGES : PARTS_MAX;
}

/* mover.header is the base's. A file that is damaged, or of which less than a quarter is in use, is left behind, and so
 * are the last when there are too many. */
static void adopt_packs(uint64_t packs_out[CHECKPOINT_PACKS])
{
    uint64_t live[CHECKPOINT_PACKS] = {0}, total = 0;
    uint32_t numbers[CHECKPOINT_PACKS] = {0};
    struct walk counting = {0}, adopting = {0};
    for (const struct page *p = next_page(&counting, ANY_OWNER); p; p = next_page(&counting, ANY_OWNER)) {
        live[p->pack % CHECKPOINT_PACKS]++;
        total++;
    }
    for (uint32_t i = 0; i < mover.header.pack_count && own_pack < CHECKPOINT_PACKS - 1; i++) {
        const uint64_t slots = live[i] ? pack_slots(mover.header.packs[i]) : 0;
        if (!slots || 4 * live[i] < slots || !is_intact(i, slots, parts_for(total)))
            continue;
        packs_out[own_pack] = mover.header.packs[i];
        numbers[i] = ++own_pack;
    }
    for (const struct page *p = next_page(&adopting, ANY_OWNER); p; p = next_page(&adopting, ANY_OWNER))
        if (numbers[p->pack % CHECKPOINT_PACKS])
            map_set(&stored, p->hash[0], p->hash[1],
                    (uint64_t)(numbers[p->pack % CHECKPOINT_PACKS] - 1) << 32 | (p->slot + 1));
}

void pages_begin_saving(void)
{
    struct checkpoint_header header = {0};
    const bool has_base = !mover.stream && mover.base && image_read(mover.base) == 0;
    if (!has_base && getrandom(mover.header.key, sizeof mover.header.key, GRND_NONBLOCK) < 0)
        fail_with_errno(errno, "get random numbers");
    derive_key();
    if (has_base)
        adopt_packs(header.packs);
    memcpy(header.key, mover.header.key, sizeof header.key);
    ASSERT(own_pack < CHECKPOINT_PACKS);
    header.packs[own_pack] = mover.number;
    header.pack_count = own_pack + 1;
    mover.header = header;
    image_clear();
    if (!mover.stream)
        pack_create();
}

static struct page identify(uint64_t at, const void *bytes)
{
    struct page p = {.at = at};
    page_hash(bytes, p.hash);
    return p;
}

static struct page store(struct page p, const void *bytes)
{
    uint64_t place = map_get(&stored, p.hash[0], p.hash[1]);
    if (!place)
        map_set(&stored, p.hash[0], p.hash[1], place = (uint64_t)own_pack << 32 | (pack_add(bytes) + 1));
    p.pack = (uint32_t)(place >> 32);
    p.slot = (uint32_t)place - 1;
    return p;
}

static void remember(uint64_t process, struct page p)
{
    if (copied_count % 4096 == 0)
        copied = resize(copied, (copied_count + 4096) * sizeof *copied);
    copied[copied_count++] = p;
    map_set(&earlier, process, p.at, copied_count);
}

/* The records of the object that is being saved. An early copy makes none. */
static struct {
    uint64_t id;
    struct page pages[PAGE_BATCH_ENTRIES];
    uint32_t count;
} list;

static void list_flush(void)
{
    if (list.count && capture.final)
        image_add(RECORD_PAGES, list.id, list.pages, list.count * sizeof *list.pages);
    list.count = 0;
}

static void list_add(struct page page)
{
    list.pages[list.count++] = page;
    if (list.count == PAGE_BATCH_ENTRIES)
        list_flush();
}

static void store_and_list(uint64_t at, const void *bytes)
{
    list_add(store(identify(at, bytes), bytes));
}

struct new_page {
    handle_t process;
    uint64_t serial;
    struct page page;
};

static VECTOR(struct new_page) new_pages; /* that await the early copy's second look, in the order of the first */

static void look_first(handle_t process, uint64_t serial, uint64_t at, const void *bytes)
{
    const struct page p = identify(at, bytes);
    if (map_get(&stored, p.hash[0], p.hash[1]))
        remember(serial, store(p, bytes));
    else
        *VECTOR_ADD(&new_pages, resize) = (struct new_page){process, serial, p};
}

/* Reading marks a page anew, so the range must have no page that is remembered. */
static void look_again(const struct new_page *first, size_t count)
{
    struct page_batch b = {.next = first->page.at, .end = first->page.at + count * PAGE_BYTES};
    for (const uint8_t *bytes = batch_read(first->process, &b, true); bytes;
         bytes = batch_read(first->process, &b, true)) {
        for (uint32_t i = 0; i < b.count; i++, bytes += PAGE_BYTES) {
            const struct new_page *seen = first + (b.entries[i] - first->page.at) / PAGE_BYTES;
            ASSERT(seen < first + count);
            if (has_hash(bytes, &seen->page))
                remember(seen->serial, store(seen->page, bytes));
        }
    }
}

void pages_save_settled(void)
{
    const struct new_page *end = new_pages.at + new_pages.count;
    size_t count;
    for (const struct new_page *first = new_pages.at; first < end; first += count) {
        count = 1;
        while (first + count < end && first[count].serial == first->serial &&
               first[count].page.at == first->page.at + count * PAGE_BYTES)
            count++;
        look_again(first, count);
    }
    free(new_pages.at);
    memset(&new_pages, 0, sizeof new_pages);
}

/* A page that has last changed between the two looks is marked as unchanged, although no file has it. */
static struct page unchanged_page(handle_t process, uint64_t serial, uint64_t at)
{
    static uint64_t bytes[WORDS];
    const uint64_t known = map_get(&earlier, serial, at);
    if (known)
        return copied[known - 1];
    struct page_batch one = {.next = at, .end = at + PAGE_BYTES, .pages = (uint64_t)bytes};
    must(kernel(OP_CAPTURE_PAGES, process, (uint64_t)&one, 0, 0).err, "read the task's memory");
    if (one.count != 1)
        fail(MOVER_FAILED, "a page of the frozen task has vanished");
    return store(identify(at, bytes), bytes);
}

/* The early copy counts for one more reading, which marks the pages anew. */
uint64_t pages_save_process(handle_t process, uint64_t serial)
{
    enum { NOT_A_PAGE = 1, COPIED = 1, USED = 2 };
    if (mover.stream)
        return send_process(process, serial);
    const bool is_copied = capture.final && map_get(&earlier, serial, NOT_A_PAGE) == COPIED;
    struct page_batch b = {.end = PAGE_BATCH_END, .only_changed = is_copied ? LIST_UNCHANGED_TOO : LIST_ALL};
    uint64_t total = 0;
    map_set(&earlier, serial, NOT_A_PAGE, capture.final ? USED : COPIED);
    list.id = serial;
    for (;; total += b.count) {
        const uint8_t *bytes = batch_read(process, &b, !capture.final);
        if (!bytes)
            break;
        for (const uint64_t *e = b.entries; e < b.entries + b.count; e++) {
            if (*e & PAGE_UNCHANGED) {
                list_add(unchanged_page(process, serial, *e - PAGE_UNCHANGED));
                continue;
            }
            if (capture.final)
                store_and_list(*e, bytes);
            else
                look_first(process, serial, *e, bytes);
            bytes += PAGE_BYTES;
        }
    }
    list_flush();
    return total;
}

uint64_t pages_save_memory(handle_t memory, uint64_t offset, uint64_t end, uint64_t id)
{
    if (mover.stream)
        return send_memory(memory, offset, end, id);
    list.id = id;
    const uint64_t total = memory_each_page(memory, offset, end, store_and_list);
    list_flush();
    return total;
}

/* A MEMORY_FILE is saved whole, and its size can change. */
void pages_save_fixed(const struct object *o, uint64_t offset, uint64_t end)
{
    if (mover.stream && !(o->info.memory.flags & MEMORY_FILE))
        send_fixed(o, offset, end);
    else
        pages_save_memory(o->copy, offset, end, o->id);
}

void pages_save_file(handle_t file, uint64_t bytes, uint64_t id)
{
    if (mover.stream) {
        send_file(file, bytes, id);
        return;
    }
    list.id = id;
    file_each_page(file, bytes, store_and_list);
    list_flush();
}

/* ---- loading ---- */

void pages_begin_loading(void)
{
    derive_key();
}

bool pages_are_those_of(uint64_t id, int fd, uint64_t bytes)
{
    struct walk w = {0};
    const struct page *next = next_page(&w, id);
    bool is_same = true;
    for (uint64_t at = 0; is_same && at < bytes; at += PAGE_BYTES) {
        uint64_t page[WORDS] = {0};
        if (file_read_at(fd, page, bytes - at < PAGE_BYTES ? bytes - at : PAGE_BYTES, at))
            return false;
        if (next && next->at == at) {
            is_same = has_hash(page, next);
            next = next_page(&w, id);
        } else {
            is_same = mover.stream ? received_page_is(id, at, page) : page_is_zero(page);
        }
    }
    return is_same;
}

/* How many pages from `first` on follow each other, both where they belong and in one block. */
static uint32_t run_length(const struct page *first, const struct page *end)
{
    uint32_t n = 1;
    while (first + n < end && (first->slot + n) % BLOCK_PAGES && first[n].pack == first->pack &&
           first[n].slot == first->slot + n && first[n].at == first->at + n * PAGE_BYTES)
        n++;
    return n;
}

static void load_run(const struct page *first, uint32_t count, page_sink *sink, handle_t to)
{
    const uint8_t *bytes = pack_page(first->pack, first->slot);
    for (uint32_t i = 0; i < count; i++)
        if (!has_hash(bytes + i * PAGE_BYTES, first + i))
            fail_to_read(EBADMSG, "one of its pages");
    must(sink(to, first->at, bytes, count), "restore the task's memory and files");
}

void pages_load(uint64_t id, page_sink *sink, handle_t to)
{
    if (mover.stream)
        received_load(id, sink, to);
    IMAGE_EACH (const struct page, pages, RECORD_PAGES, id) {
        const struct page *end = pages + record_of(pages)->bytes / sizeof *pages;
        uint32_t count;
        for (const struct page *p = pages; p < end; p += count)
            load_run(p, count = run_length(p, end), sink, to);
    }
}
