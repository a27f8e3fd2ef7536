/* The pages of checkpoints. A page is stored once, however many images or places have it, and is known by its hash.
 *
 * The hash is NH, as in UMAC, on 64-bit words. With a random key, two different pages have the same one with a
 * probability of 2^-64. It is also the page's checksum. */
#include <base/sha256.h>
#include <errno.h>
#include <idl/file.h>
#include <os/memory.h>
#include <string.h>
#include <sys/random.h>

#include "mover.h"

#define WORDS       (PAGE_BYTES / sizeof(uint64_t))
#define CHUNK_BYTES (PAGE_BATCH_PAGES * PAGE_BYTES)

static uint64_t key[WORDS];
static struct os_memory transfer; /* CHUNK_BYTES */

static void hash_of(const void *page, uint64_t hash_out[2])
{
    const uint64_t *words = page;
    unsigned __int128 sum = 0;
#pragma clang loop unroll_count(8)
    for (size_t i = 0; i < WORDS; i += 2)
        sum += (unsigned __int128)(words[i] + key[i]) * (words[i + 1] + key[i + 1]);
    hash_out[0] = (uint64_t)sum;
    hash_out[1] = (uint64_t)(sum >> 64);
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

/* A file that is damaged, or of which less than a quarter is in use, is left behind, and so are the last when there are
 * too many. */
static void adopt_packs(const struct checkpoint_header *base)
{
    uint64_t live[CHECKPOINT_PACKS] = {0};
    uint32_t numbers[CHECKPOINT_PACKS] = {0};
    IMAGE_EACH (const struct page, pages, RECORD_PAGES, ANY_OWNER)
        for (size_t i = 0; i < record_of(pages)->bytes / sizeof *pages; i++)
            live[pages[i].pack % CHECKPOINT_PACKS]++;
    for (uint32_t i = 0; i < base->pack_count && own_pack < CHECKPOINT_PACKS - 1; i++) {
        const uint64_t slots = live[i] ? pack_slots(base->packs[i]) : 0;
        if (!slots || 4 * live[i] < slots)
            continue;
        mover.header.packs[own_pack] = base->packs[i];
        numbers[i] = ++own_pack;
    }
    IMAGE_EACH (const struct page, pages, RECORD_PAGES, ANY_OWNER)
        for (const struct page *p = pages; p < pages + record_of(pages)->bytes / sizeof *pages; p++)
            if (numbers[p->pack % CHECKPOINT_PACKS])
                map_set(&stored, p->hash[0], p->hash[1],
                        (uint64_t)(numbers[p->pack % CHECKPOINT_PACKS] - 1) << 32 | (p->slot + 1));
}

void pages_begin_saving(void)
{
    const bool has_base = mover.base && image_read(mover.base) == 0;
    const struct checkpoint_header base = mover.header;
    mover.header = (struct checkpoint_header){0};
    memcpy(mover.header.key, base.key, sizeof base.key);
    if (has_base)
        adopt_packs(&base);
    else if (getrandom(mover.header.key, sizeof mover.header.key, GRND_NONBLOCK) < 0)
        fail_with_errno(errno, "get random numbers");
    mover.header.packs[own_pack] = mover.number;
    mover.header.pack_count = own_pack + 1;
    image_clear();
    derive_key();
    must(os_memory_create(CHUNK_BYTES, 0, &transfer), "get memory");
    pack_create();
}

static struct page store(uint64_t at, const void *bytes)
{
    struct page p = {.at = at};
    hash_of(bytes, p.hash);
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

/* `process` is 0 for Memory. An object that ends during an early copy has just fewer pages. */
static uint64_t save_batches(handle_t object, struct page_batch *b, uint64_t process, uint64_t id)
{
    uint64_t total = 0;
    for (b->pages = (uint64_t)transfer.at; b->next < b->end; total += b->count) {
        struct page pages[PAGE_BATCH_ENTRIES];
        const uint8_t *bytes = transfer.at;
        const err_t err = kernel(OP_CAPTURE_PAGES, object, (uint64_t)b, 0, 0).err;
        if (err == E_GONE && !id)
            break;
        must(err, "read the task's memory");
        let_task_run();
        for (uint32_t i = 0; i < b->count; i++) {
            const uint64_t at = b->entries[i] & ~(uint64_t)PAGE_UNCHANGED,
                           known = at == b->entries[i] ? 0 : map_get(&earlier, process, at);
            if (at != b->entries[i] && !known)
                fail(MOVER_FAILED, "a page was saved without a record");
            pages[i] = known ? copied[known - 1] : store(at, bytes);
            bytes += known ? 0 : PAGE_BYTES;
            if (process && !id)
                remember(process, pages[i]);
        }
        if (id && b->count)
            image_add(RECORD_PAGES, id, pages, b->count * sizeof *pages);
    }
    return total;
}

/* The early copy counts for one more reading, which marks the pages anew. */
uint64_t pages_save_process(handle_t process, uint64_t serial, uint64_t id)
{
    enum { NOT_A_PAGE = 1, COPIED = 1, USED = 2 };
    struct page_batch batch = {.end = 1ull << 47,
                               .only_changed = id && map_get(&earlier, serial, NOT_A_PAGE) == COPIED};
    map_set(&earlier, serial, NOT_A_PAGE, id ? USED : COPIED);
    return save_batches(process, &batch, serial, id);
}

uint64_t pages_save_memory(handle_t memory, uint64_t offset, uint64_t end, uint64_t id)
{
    return save_batches(memory, &(struct page_batch){.next = offset, .end = end}, 0, id);
}

void pages_save_file(handle_t file, uint64_t bytes, uint64_t id)
{
    static const uint8_t zeros[PAGE_BYTES];
    for (uint64_t offset = 0; offset < bytes; offset += IPC_LENT_MAX) {
        struct page pages[IPC_LENT_MAX / PAGE_BYTES];
        uint8_t *data = transfer.at;
        uint32_t count = 0, kept = 0;
        must(file_read_bulk(file, DEADLINE_NEVER, offset, transfer.handle, 0, IPC_LENT_MAX, &count),
             "read a file of the task");
        let_task_run();
        memset(data + count, 0, -count % PAGE_BYTES);
        for (uint32_t at = 0; at < count; at += PAGE_BYTES)
            if (memcmp(data + at, zeros, PAGE_BYTES) != 0)
                pages[kept++] = store(offset + at, data + at);
        if (id && kept)
            image_add(RECORD_PAGES, id, pages, kept * sizeof *pages);
    }
}

/* ---- loading ---- */

void pages_begin_loading(void)
{
    derive_key();
}

bool pages_are_those_of(uint64_t id, int fd, uint64_t bytes)
{
    static const uint8_t zeros[PAGE_BYTES];
    const struct page *next = NULL, *end = NULL;
    size_t cursor = 0;
    for (uint64_t at = 0; at < bytes; at += PAGE_BYTES) {
        uint64_t page[WORDS] = {0}, hash[2];
        if (file_read_at(fd, page, bytes - at < PAGE_BYTES ? bytes - at : PAGE_BYTES, at))
            return false;
        if (next == end && (next = end = image_next(RECORD_PAGES, id, &cursor)))
            end += record_of(next)->bytes / sizeof *next;
        hash_of(page, hash);
        if (next < end && next->at == at ? memcmp(hash, next++->hash, sizeof hash) : memcmp(page, zeros, PAGE_BYTES))
            return false;
    }
    return true;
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
    for (uint32_t i = 0; i < count; i++) {
        uint64_t hash[2];
        hash_of(bytes + i * PAGE_BYTES, hash);
        if (memcmp(hash, first[i].hash, sizeof hash) != 0)
            fail_to_read(EBADMSG, "one of its pages");
    }
    must(sink(to, first->at, bytes, count), "restore the task's memory and files");
}

void pages_load(uint64_t id, page_sink *sink, handle_t to)
{
    IMAGE_EACH (const struct page, pages, RECORD_PAGES, id) {
        const struct page *end = pages + record_of(pages)->bytes / sizeof *pages;
        uint32_t count;
        for (const struct page *p = pages; p < end; p += count)
            load_run(p, count = run_length(p, end), sink, to);
    }
}
