/* The files that hold pages. A page has a slot, and BLOCK_PAGES slots make a block. The file is:
 *
 *     the blocks, each compressed with LZ4 unless that gains little
 *     a uint32_t for each block: its length, with BLOCK_PLAIN if it is not compressed
 *     a uint32_t: the number of blocks
 *
 * Nothing here has a checksum, because the image has the hash of each page. */
#include <abi/roles.h>
#include <base/assert.h>
#include <base/try.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/quotas.h>
#include <lz4.h>
#include <os/memory.h>
#include <shoal/fd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "mover.h"

#define BLOCK_BYTES  (BLOCK_PAGES * PAGE_BYTES)
#define BLOCK_PLAIN  (1u << 31)
#define CHUNK_PAGES  (4 * BLOCK_PAGES)
#define CHUNK_BYTES  (CHUNK_PAGES * PAGE_BYTES)
#define CACHE_BLOCKS (2 * CHECKPOINT_PACKS)
#define SPARED_PART  32u /* of /data, which checkpoints leave to the results of programs */

static char packed[BLOCK_BYTES];

/* ---- writing ---- */

static struct {
    int fd;
    uint32_t *lengths, blocks; /* that are written */
    uint8_t **chunks;          /* of the pages that are not */
    uint32_t chunk_count, unwritten;
    uint64_t room; /* bytes that it may still write */
    bool holding;
} own;

static void write_bytes(const void *bytes, size_t count)
{
    int error = ENOSPC;
    if (count <= own.room)
        error = store_write_all(own.fd, bytes, count);
    own.room -= count;
    if (error)
        fail_with_errno(error, "write the checkpoint to " STORE_MOUNT);
}

static void write_block(const uint8_t *pages, uint32_t bytes)
{
    ASSERT(bytes && bytes <= BLOCK_BYTES);
    const int length = LZ4_compress_default((const char *)pages, packed, (int)bytes, (int)(bytes - bytes / 16));
    write_bytes(length ? (const void *)packed : pages, length ? (uint32_t)length : bytes);
    let_task_run();
    if (own.blocks % 1024 == 0)
        own.lengths = resize(own.lengths, (own.blocks + 1024) * sizeof *own.lengths);
    own.lengths[own.blocks++] = length ? (uint32_t)length : bytes | BLOCK_PLAIN;
}

static uint8_t *unwritten_page(uint32_t index)
{
    ASSERT(index / CHUNK_PAGES < own.chunk_count);
    return own.chunks[index / CHUNK_PAGES] + index % CHUNK_PAGES * PAGE_BYTES;
}

static void flush(void)
{
    for (uint32_t at = 0; at < own.unwritten; at += BLOCK_PAGES)
        write_block(unwritten_page(at),
                    own.unwritten - at < BLOCK_PAGES ? (own.unwritten - at) * PAGE_BYTES : BLOCK_BYTES);
    own.unwritten = 0;
}

void *spare_memory(size_t bytes)
{
    void *at;
    bytes += -bytes % PAGE_BYTES;
    if (os_pages(bytes, &at) != E_OK)
        return NULL;
    if (os_pages_commit(at, bytes) == E_OK)
        return at;
    os_vm_unmap(os_process(), (uint64_t)at, bytes);
    return NULL;
}

static bool add_chunk(void)
{
    void *at = spare_memory(CHUNK_BYTES);
    if (!at)
        return false;
    own.chunks = resize(own.chunks, (own.chunk_count + 1) * sizeof *own.chunks);
    own.chunks[own.chunk_count++] = at;
    return true;
}

void pack_create(void)
{
    struct statvfs space;
    if (statvfs(STORE_MOUNT, &space) != 0)
        fail_with_errno(errno, "find the free space of " STORE_MOUNT);
    const uint64_t spared = space.f_blocks / SPARED_PART;
    own.room = space.f_bavail > spared ? (space.f_bavail - spared) * space.f_frsize : 0;
    must(add_chunk() ? E_OK : E_NO_MEMORY, "get memory");
    own.fd = file_create(mover.number, PAGES_SUFFIX);
    if (mover.owner != OWNER_ADMIN)
        must(quotas_enforce(shoal_fd_handle(own.fd), DEADLINE_NEVER), "write the checkpoint to " STORE_MOUNT);
}

void pack_hold(bool held)
{
    if (held)
        flush();
    own.holding = held;
}

uint32_t pack_add(const void *page)
{
    if (own.unwritten && own.unwritten % CHUNK_PAGES == 0 &&
        !(own.holding && (own.unwritten / CHUNK_PAGES < own.chunk_count || add_chunk())))
        flush();
    memcpy(unwritten_page(own.unwritten), page, PAGE_BYTES);
    return own.blocks * BLOCK_PAGES + own.unwritten++;
}

void pack_finish(void)
{
    flush();
    write_bytes(own.lengths, own.blocks * sizeof *own.lengths);
    write_bytes(&own.blocks, sizeof own.blocks);
    if (close(own.fd) != 0)
        fail_with_errno(errno, "write the checkpoint to " STORE_MOUNT);
}

/* ---- reading ---- */

struct pack {
    int fd;
    uint32_t blocks, *lengths;
    uint64_t *offsets;
};

static int read_lengths(struct pack *p)
{
    struct stat status;
    uint64_t end = 0;
    if (fstat(p->fd, &status) != 0)
        return errno;
    const uint64_t size = (uint64_t)status.st_size, word = sizeof p->blocks;
    if (size < word)
        return EBADMSG;
    TRY(file_read_at(p->fd, &p->blocks, word, size - word));
    if (p->blocks >= size / word)
        return EBADMSG;
    const uint64_t lengths_at = size - word - p->blocks * word;
    p->lengths = resize(NULL, p->blocks * word);
    p->offsets = resize(NULL, p->blocks * sizeof *p->offsets);
    int error = file_read_at(p->fd, p->lengths, p->blocks * word, lengths_at);
    for (uint32_t i = 0; !error && i < p->blocks; i++) {
        p->offsets[i] = end;
        end += p->lengths[i] & ~BLOCK_PLAIN;
        error = (p->lengths[i] & ~BLOCK_PLAIN) > BLOCK_BYTES ? EBADMSG : 0;
    }
    if (error)
        return error;
    return end == lengths_at ? 0 : EBADMSG;
}

static int pack_open(uint64_t number, struct pack *p)
{
    char path[STORE_PATH_MAX];
    checkpoint_path(mover.task, number, PAGES_SUFFIX, path);
    *p = (struct pack){.fd = open(path, O_RDONLY)};
    return p->fd < 0 ? errno : read_lengths(p);
}

uint64_t pack_slots(uint64_t number)
{
    struct pack p;
    const int error = pack_open(number, &p);
    close(p.fd);
    free(p.lengths);
    free(p.offsets);
    return error ? 0 : (uint64_t)p.blocks * BLOCK_PAGES;
}

static int read_block(uint32_t index, uint32_t block, char *pages)
{
    static struct pack packs[CHECKPOINT_PACKS];
    if (index >= mover.header.pack_count)
        return EBADMSG;
    struct pack *p = &packs[index];
    if (!p->lengths)
        TRY(pack_open(mover.header.packs[index], p));
    if (block >= p->blocks)
        return EBADMSG;
    const uint32_t length = p->lengths[block] & ~BLOCK_PLAIN;
    const bool is_plain = p->lengths[block] & BLOCK_PLAIN;
    int error = file_read_at(p->fd, is_plain ? pages : packed, length, p->offsets[block]);
    if (error || is_plain)
        return error;
    return LZ4_decompress_safe(packed, pages, (int)length, BLOCK_BYTES) > 0 ? 0 : EBADMSG;
}

/* It needs less memory than pack_page(), which matters beside the running task. */
const void *pack_peek(uint32_t index, uint32_t slot)
{
    static alignas(8) char pages[BLOCK_BYTES];
    static uint64_t held = UINT64_MAX;
    const uint64_t wanted = (uint64_t)index << 32 | slot / BLOCK_PAGES;
    if (held != wanted) {
        held = read_block(index, slot / BLOCK_PAGES, pages) ? UINT64_MAX : wanted;
        let_task_run();
    }
    return held == wanted ? pages + slot % BLOCK_PAGES * PAGE_BYTES : NULL;
}

/* An image goes through each of its files in order, but alternates between them. */
const void *pack_page(uint32_t index, uint32_t slot)
{
    static struct cached {
        uint32_t index, block;
        uint64_t used_at; /* 0: it is empty */
        alignas(8) char pages[BLOCK_BYTES];
    } cache[CACHE_BLOCKS];
    static uint64_t uses;
    struct cached *c = cache, *oldest = cache;
    for (; c < cache + CACHE_BLOCKS && !(c->used_at && c->index == index && c->block == slot / BLOCK_PAGES); c++)
        if (c->used_at < oldest->used_at)
            oldest = c;
    if (c == cache + CACHE_BLOCKS) {
        c = oldest;
        c->index = index;
        c->block = slot / BLOCK_PAGES;
        const int error = read_block(index, c->block, c->pages);
        if (error)
            fail_to_read(error, "a file of its pages");
    }
    c->used_at = ++uses;
    return c->pages + slot % BLOCK_PAGES * PAGE_BYTES;
}
