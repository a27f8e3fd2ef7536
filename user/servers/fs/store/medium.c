/* This file reads, writes and flushes the disk of a store, and tells a bad sector from a failed disk.
 *
 * A *transfer* is one read or one write of at most TRANSFER_BLOCKS. A *test read* fetches a random block to see whether
 * the disk works. A bad sector gives E_CORRUPT, and the store goes on. A failed disk gives E_IO and sets `failed`.
 *
 * 1. A transfer that the disk fails is repeated, with a test read after each attempt. The error counts as a bad sector
 *    only if it recurs after BAD_SECTOR_AT test reads have succeeded.
 * 2. The store fails if the attempts run out before that, or if the driver has ended or does not answer.
 * 3. A flush is never repeated. If it fails, the store fails.
 * 4. A transfer or a discard first waits for the background transfers of its blocks (io_pool.c), and a flush waits for
 *    all background writes.
 * 5. Once the store has failed, its transfers, discards and flushes return E_IO. */
#include "store/drives.h"
#include "store/store.h"

#define ATTEMPTS      8u
#define BAD_SECTOR_AT 5u /* failures, each after a transfer elsewhere that succeeded */
#define RETRY_DELAY   (2 * NS_PER_MS)
#define IDLE_TIME     (60 * NS_PER_S) /* without a transfer, after which the disk gets a test read */

/* Reads into `to`, or writes from `from`. If both are NULL, it flushes. */
static err_t use_disk(struct store *s, uint64_t offset, void *to, const void *from, size_t bytes)
{
    err_t err;
    s->drive->replica.transfer_began = host_now();
    if (to)
        err = host_disk_read(s->fs, s->drive->index, offset, to, bytes);
    else if (from)
        err = host_disk_write(s->fs, s->drive->index, offset, from, bytes);
    else
        err = host_disk_flush(s->fs, s->drive->index);
    s->drive->replica.transfer_began = 0;
    s->last_transfer = host_now();
    return err;
}

static bool disk_works(struct store *s, uint64_t suspect)
{
    uint8_t *sample = host_resize(NULL, BLOCK_BYTES);
    uint64_t blocks = s->bytes / BLOCK_BYTES;
    err_t err =
        use_disk(s, (suspect + 1 + host_random() % (blocks - 1)) % blocks * BLOCK_BYTES, sample, NULL, BLOCK_BYTES);
    release(sample);
    return err == E_OK;
}

static err_t transfer(struct store *s, uint64_t block, void *to, const void *from, size_t blocks)
{
    uint64_t offset = block * BLOCK_BYTES;
    size_t bytes = blocks * BLOCK_BYTES;
    ASSERT((to == NULL) != (from == NULL));
    ASSERT(blocks && blocks <= TRANSFER_BLOCKS && offset + bytes <= s->bytes);
    if (io_pool_settle(s, block, blocks, to) || (from && io_pool_write(s, block, blocks, from)))
        return s->failed ? E_IO : E_OK;
    for (uint32_t attempt = 0, alone = 0; attempt < ATTEMPTS && !s->failed; attempt++) {
        err_t err = use_disk(s, offset, to, from, bytes);
        if (!err)
            return E_OK;
        if (err != E_IO) /* the driver has ended, or does not answer */
            break;
        if (alone == BAD_SECTOR_AT)
            return E_CORRUPT;
        pause_for(RETRY_DELAY << attempt);
        if (disk_works(s, block))
            alone++;
    }
    s->failed = true;
    return E_IO;
}

err_t medium_read(struct store *s, uint64_t block, void *to, size_t blocks)
{
    for (size_t done = 0; done < blocks; done += TRANSFER_BLOCKS)
        TRY(transfer(s, block + done, (uint8_t *)to + done * BLOCK_BYTES, NULL,
                     smaller(blocks - done, TRANSFER_BLOCKS)));
    return E_OK;
}

err_t medium_write(struct store *s, uint64_t block, struct slice bytes)
{
    for (; bytes.bytes; block += TRANSFER_BLOCKS, bytes = slice_from(bytes, CHUNK_BYTES)) {
        size_t part = smaller(bytes.bytes, CHUNK_BYTES), blocks = blocks_for(part);
        void *padded = part % BLOCK_BYTES ? memcpy(allocate(blocks * BLOCK_BYTES), bytes.at, part) : NULL;
        err_t err = transfer(s, block, NULL, padded ? padded : bytes.at, blocks);
        release(padded);
        TRY(err);
    }
    return E_OK;
}

/* After any error but the disk's own, the discard may still be in flight. */
err_t medium_discard(struct store *s, uint64_t block, uint64_t blocks)
{
    ASSERT(block >= SUPERBLOCKS && (block + blocks) * BLOCK_BYTES <= s->bytes);
    io_pool_settle(s, block, blocks, NULL);
    if (s->failed)
        return E_IO;
    s->drive->replica.transfer_began = host_now();
    const err_t err = host_disk_discard(s->fs, s->drive->index, block * BLOCK_BYTES, blocks * BLOCK_BYTES);
    s->drive->replica.transfer_began = 0;
    s->failed |= err && err != E_IO && err != E_NOT_SUPPORTED;
    return err;
}

uint64_t medium_test_read_due_at(const struct store *s)
{
    if (!s->format || s->in_memory)
        return DEADLINE_NEVER;
    return s->is_suspect ? 0 : s->last_transfer + IDLE_TIME;
}

/* A random block is unlikely to be in the disk's cache. It may be unused, so a bad sector is left to the scrub. */
void medium_test_read(struct store *s)
{
    uint8_t *block = allocate(BLOCK_BYTES);
    s->is_suspect = false;
    (void)medium_read(s, host_random() % (s->bytes / BLOCK_BYTES), block, 1);
    release(block);
}

/* A flush is not retried, because a disk may drop the data that it failed to flush, and then report success. */
err_t medium_flush(struct store *s)
{
    io_pool_finish_writes(s);
    s->failed = s->failed || use_disk(s, 0, NULL, NULL, 0) != E_OK;
    return s->failed ? E_IO : E_OK;
}
