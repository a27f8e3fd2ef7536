/* Fetches an image's blocks from /data and unpacks them into its cache.
 *
 * A missing block that follows cached ones continues a sequential read. As many blocks are then fetched with it as
 * precede it, in one request, so the requests double in size. That needs no state, and so it works for any number of
 * readers at once. A failure ahead is ignored, since nobody may ever need that block. */
#include "content.h"

#include <base/compare.h>
#include <base/try.h>
#include <errno.h>
#include <os/log.h>
#include <os/pager.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define AHEAD_BLOCKS_MAX 32u
#define AHEAD_SHARE      512u /* of the node's memory, for the blocks of one request */

err_t blocks_reopen(struct content *c)
{
    int fd = image_open(c->store, c->hash);
    if (fd < 0)
        return content_error(errno);
    if (c->fd >= 0)
        close(c->fd);
    c->fd = fd;
    return E_OK;
}

err_t read_exactly(int fd, uint64_t offset, void *to, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        ssize_t count = pread(fd, (uint8_t *)to + done, bytes - done, (off_t)(offset + done));
        if (count <= 0)
            return count ? E_IO : E_CORRUPT;
        done += (size_t)count;
    }
    return E_OK;
}

static err_t unpack_once(struct content *c, const struct image_block *block, void *to)
{
    TRY(read_exactly(c->fd, block->offset, c->packed, block->packed_bytes));
    return image_block_unpack(block, c->packed, to);
}

/* Blocks. The second try helps after a restart of the file server, and after a damaged image was added again. */
static err_t unpack(struct content *c, uint32_t number, void *to)
{
    const struct image_block block = image_block_at(c->index, number);
    err_t err = unpack_once(c, &block, to);
    if (err && blocks_reopen(c) == E_OK)
        err = unpack_once(c, &block, to);
    if (err == E_CORRUPT)
        os_log_error("images: block %u of image %.12s is damaged; add the image again", number, c->hash);
    return err;
}

static bool is_cached(const struct content *c, uint32_t number)
{
    uint8_t unused;
    return os_cache_read(c->cache, (uint64_t)number * IMAGE_BLOCK_BYTES, &unused, 1) == E_OK;
}

/* How many blocks to fetch from a missing one on. */
static uint32_t run_length(const struct content *c, uint32_t first)
{
    const uint64_t limit = smaller(content_node_bytes / AHEAD_SHARE / IMAGE_BLOCK_BYTES, AHEAD_BLOCKS_MAX);
    uint32_t count = 1;
    while (count < limit && count <= first && first + count < image_block_count(c->index) &&
           is_cached(c, first - count) && !is_cached(c, first + count))
        count++;
    return count;
}

/* Blocks. With `reading`. */
static void read_ahead(struct content *c, uint32_t first)
{
    const uint32_t count = run_length(c, first);
    if (count == 1)
        return;
    const struct image_block last = image_block_at(c->index, first + count - 1);
    const uint64_t start = image_block_at(c->index, first).offset, bytes = last.offset + last.packed_bytes - start;
    uint8_t *packed = malloc(bytes);
    if (packed && read_exactly(c->fd, start, packed, bytes) == E_OK) {
        for (uint32_t number = first; number < first + count; number++) {
            const struct image_block block = image_block_at(c->index, number);
            if (image_block_unpack(&block, packed + (block.offset - start), c->unpacked) == E_OK)
                (void)os_cache_supply(c->cache, (uint64_t)number * IMAGE_BLOCK_BYTES, c->unpacked, IMAGE_BLOCK_BYTES,
                                      false);
        }
    }
    free(packed);
}

/* Blocks. With `reading`. The range lies in one block, which another thread may just have loaded. */
static err_t load_and_read(struct content *c, uint64_t position, void *to, size_t bytes)
{
    const uint64_t skipped = position % IMAGE_BLOCK_BYTES;
    if (os_cache_read(c->cache, position, to, bytes) == E_OK)
        return E_OK;
    read_ahead(c, (uint32_t)(position / IMAGE_BLOCK_BYTES));
    if (os_cache_read(c->cache, position, to, bytes) == E_OK)
        return E_OK;
    const err_t err = unpack(c, (uint32_t)(position / IMAGE_BLOCK_BYTES), c->unpacked);
    if (err)
        return err;
    memcpy(to, c->unpacked + skipped, bytes);
    (void)os_cache_supply(c->cache, position - skipped, c->unpacked, IMAGE_BLOCK_BYTES, false);
    return E_OK;
}

err_t blocks_read(struct content *c, uint64_t position, void *to, size_t bytes)
{
    err_t err = E_OK;
    for (size_t done = 0, part; !err && done < bytes; done += part) {
        part = MIN(bytes - done, IMAGE_BLOCK_BYTES - (position + done) % IMAGE_BLOCK_BYTES);
        if (os_cache_read(c->cache, position + done, (uint8_t *)to + done, part) == E_OK)
            continue;
        os_mutex_lock(&c->reading);
        err = load_and_read(c, position + done, (uint8_t *)to + done, part);
        os_mutex_unlock(&c->reading);
    }
    return err;
}
