/* The virtio-blk driver against a model of a device with a queue of eight descriptors and a switchable cache. This file
 * also replaces the driver library. Bus addresses are host addresses. */
#include <driver/block.h>
#include <driver/virtio.h>
#include <os/log.h>
#include <test/check.h>

enum { ENTRIES = 8, CONFIG_CACHE = 32, OK = 0, IO_ERROR = 1 };
enum outcome { NONE, DONE, DONE_IN_CACHE, FAILED, FAILED_WITH_CACHE };

static struct virtqueue *queue;
static uint8_t config[64] = {100, [21] = 2, [CONFIG_CACHE] = 1}; /* 100 sectors of 512 bytes */
static uint16_t heads[BLOCK_SLOTS];
static const struct block_hardware *disk;
static enum outcome outcome;

err_t virtio_open(struct virtio *virtio, struct driver *driver, uint64_t wanted, uint64_t needed)
{
    virtio->features = wanted;
    return E_OK;
}

err_t virtio_queue(struct virtio *virtio, uint32_t n, uint32_t size, uint32_t vector)
{
    static _Alignas(PAGE_BYTES) uint8_t rings[2 * PAGE_BYTES];
    queue = &virtio->queues[n];
    virtqueue_init(queue, ENTRIES, rings, (uint64_t)rings);
    return E_OK;
}

err_t virtio_start(struct virtio *virtio)
{
    return E_OK;
}

void virtio_notify(struct virtio *virtio, uint32_t n) {}

err_t virtio_request(struct virtio *virtio, uint32_t n, const struct virtqueue_piece *pieces, uint32_t count)
{
    return E_IO;
}

void virtio_config(const struct virtio *virtio, uint32_t offset, void *to, uint32_t bytes)
{
    memcpy(to, config + offset, bytes);
}

err_t virtio_configure(struct virtio *virtio, uint32_t offset, uint8_t value)
{
    config[offset] = value;
    return E_OK;
}

err_t driver_dma(struct driver *driver, uint64_t bytes, struct os_memory *memory_out, uint64_t *bus_out)
{
    static _Alignas(PAGE_BYTES) uint8_t memory[PAGE_BYTES];
    memory_out->at = memory;
    *bus_out = (uint64_t)memory;
    return E_OK;
}

void os_log_at(enum log_severity severity, const char *format, ...) {}

err_t block_run(struct driver *driver, const struct block_hardware *hardware)
{
    disk = hardware;
    return E_OK;
}

void *block_data(uint32_t slot)
{
    static uint64_t data[PAGE_BYTES / 8];
    return data;
}

void block_done(uint32_t slot, err_t err)
{
    outcome = err == E_OK ? DONE : FAILED;
}

void block_done_in_cache(uint32_t slot)
{
    outcome = DONE_IN_CACHE;
}

void block_failed_with_cache(uint32_t slot)
{
    outcome = FAILED_WITH_CACHE;
}

void block_lost(void)
{
    abort();
}

static void begin(uint32_t slot, enum block_kind kind)
{
    heads[slot] = queue->free_first;
    CHECK_EQUAL(disk->submit(disk->context, slot, kind, 0, 0, 512), E_OK);
}

static enum outcome end(uint32_t slot, uint8_t status)
{
    const struct virtq_desc *last = &queue->desc[heads[slot]];
    while (last->flags & VIRTQ_DESC_NEXT)
        last = &queue->desc[last->next];
    *(uint8_t *)last->address = status;
    queue->used->ring[queue->used->index++ % ENTRIES].id = heads[slot];
    outcome = NONE;
    disk->interrupt(disk->context, DRIVER_IRQ_BIT(0));
    return outcome;
}

static void test_a_small_queue_holds_every_slot(void)
{
    CHECK_EQUAL(disk->slots, 2);
    for (uint32_t slot = 0; slot < disk->slots; slot++)
        begin(slot, BLOCK_READ);
    CHECK(end(1, OK) == DONE && end(0, IO_ERROR) == FAILED);
}

static void test_a_commit_notices_that_the_host_turned_the_cache_on(void)
{
    begin(0, BLOCK_COMMIT);
    CHECK(config[CONFIG_CACHE] == 0 && end(0, OK) == DONE);
    begin(0, BLOCK_COMMIT);
    config[CONFIG_CACHE] = 1;
    CHECK_EQUAL(end(0, OK), DONE_IN_CACHE);
}

static void test_a_write_that_fails_without_the_cache_counts_as_a_flush(void)
{
    begin(0, BLOCK_WRITE);
    CHECK_EQUAL(end(0, IO_ERROR), FAILED);
    begin(0, BLOCK_WRITE);
    begin(1, BLOCK_COMMIT);
    CHECK(end(0, IO_ERROR) == FAILED_WITH_CACHE && end(1, IO_ERROR) == FAILED_WITH_CACHE);
    begin(0, BLOCK_COMMIT);
    CHECK_EQUAL(end(0, IO_ERROR), FAILED_WITH_CACHE);
}

int main(void)
{
    static struct driver driver;
    CHECK_EQUAL(driver_main(&driver), E_OK);
    RUN(test_a_small_queue_holds_every_slot);
    RUN(test_a_commit_notices_that_the_host_turned_the_cache_on);
    RUN(test_a_write_that_fails_without_the_cache_counts_as_a_flush);
    return 0;
}
