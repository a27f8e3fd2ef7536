/* The driver of a virtio block device. */
#include <driver/block.h>
#include <driver/virtio.h>
#include <os/log.h>

#define F_SIZE_MAX     (1ull << 1)
#define F_READ_ONLY    (1ull << 5)
#define F_BLOCK_SIZE   (1ull << 6)
#define F_FLUSH        (1ull << 9)
#define F_CONFIG_CACHE (1ull << 11)
#define F_DISCARD      (1ull << 13)

enum { QUEUE = 0, QUEUE_ENTRIES = 128, REQUEST_PIECES = 3, VECTOR = 0 };
enum { TYPE_READ = 0, TYPE_WRITE = 1, TYPE_FLUSH = 4, TYPE_GET_ID = 8, TYPE_DISCARD = 11, ID_BYTES = 20 };
enum { STATUS_OK = 0, STATUS_PENDING = 0xff };
enum { CONFIG_CAPACITY = 0, CONFIG_SIZE_MAX = 8, CONFIG_BLOCK_SIZE = 20, CONFIG_CACHE = 32, CONFIG_DISCARD_MAX = 36 };

/* Beside the data of a slot: what the device reads before it and writes after it. */
struct slot_frame {
    uint32_t type, reserved;
    uint64_t sector;
    uint8_t status;
    uint8_t pad[15];
};
_Static_assert(sizeof(struct slot_frame) == 32, "slot_frame");

struct discard_range {
    uint64_t sector;
    uint32_t sectors, flags;
};

static struct virtio virtio;
static struct os_memory frames_memory;
static struct slot_frame *frames;
static uint64_t frames_bus;

/* Writes that begin and end while the cache is off are durable. That spares a request for the flush, and its interrupt.
 * The host can turn the cache on without notice, as QEMU does in a migration, so the setting is read back after each
 * commit. The host makes such a write durable by flushing the whole disk, so its failure counts as that of a flush. */
static struct {
    bool off;
    bool commits[BLOCK_SLOTS_DEEP];
    bool exposed[BLOCK_SLOTS_DEEP]; /* the commit was in flight when the cache was found on */
    bool met_off[BLOCK_SLOTS_DEEP]; /* the cache was off at some time since the request began */
    uint32_t under_way;
} cache;

static err_t send(uint32_t slot, uint32_t type, uint64_t sector, uint64_t data, uint32_t bytes)
{
    uint64_t frame = frames_bus + slot * sizeof(struct slot_frame);
    frames[slot].type = type;
    frames[slot].reserved = 0;
    frames[slot].sector = sector;
    frames[slot].status = STATUS_PENDING;
    struct virtqueue_piece pieces[3] = {{frame, 16, false}};
    uint32_t count = 1;
    if (bytes > 0)
        pieces[count++] = (struct virtqueue_piece){data, bytes, type == TYPE_READ};
    pieces[count++] = (struct virtqueue_piece){frame + offsetof(struct slot_frame, status), 1, true};
    err_t err = virtqueue_add(&virtio.queues[QUEUE], pieces, count, &frames[slot]);
    if (err == E_OK)
        virtio_notify(&virtio, QUEUE);
    return err;
}

static err_t turn_cache(bool off)
{
    err_t err = cache.off == off ? E_OK : virtio_configure(&virtio, CONFIG_CACHE, !off);
    if (err == E_OK)
        cache.off = off;
    if (off)
        __builtin_memset(cache.met_off, true, sizeof cache.met_off);
    return err;
}

static err_t note_begin(uint32_t slot, enum block_kind kind)
{
    if (kind == BLOCK_WRITE && cache.under_way == 0)
        turn_cache(false); /* for speed only */
    cache.met_off[slot] = cache.off;
    if (kind != BLOCK_COMMIT)
        return E_OK;
    err_t err = turn_cache(true);
    cache.commits[slot] = err == E_OK;
    cache.under_way += cache.commits[slot];
    return err;
}

static void note_end(uint32_t slot)
{
    cache.under_way -= cache.commits[slot];
    cache.commits[slot] = cache.exposed[slot] = false;
}

static bool commit_needs_flush(uint32_t slot)
{
    uint8_t on;
    if (!cache.commits[slot])
        return false;
    virtio_config(&virtio, CONFIG_CACHE, &on, sizeof on);
    if (on) {
        cache.off = false;
        __builtin_memcpy(cache.exposed, cache.commits, sizeof cache.exposed);
    }
    return cache.exposed[slot];
}

static void complete(uint32_t slot)
{
    bool written = frames[slot].status == STATUS_OK, in_cache = written && commit_needs_flush(slot);
    note_end(slot);
    if (in_cache)
        block_done_in_cache(slot);
    else if (!written && frames[slot].type == TYPE_WRITE && cache.met_off[slot])
        block_failed_with_cache(slot);
    else
        block_done(slot, written ? E_OK : E_IO);
}

static err_t submit(void *context, uint32_t slot, enum block_kind kind, uint64_t sector, uint64_t data, uint32_t bytes)
{
    if (kind == BLOCK_HEALTH)
        return E_NOT_SUPPORTED;
    if (kind == BLOCK_DISCARD) {
        struct discard_range *range = block_data(slot);
        *range = (struct discard_range){sector, bytes / BLOCK_SECTOR_BYTES, 0};
        return send(slot, TYPE_DISCARD, 0, data, sizeof *range) == E_OK ? E_OK : E_IO;
    }
    uint32_t type = kind == BLOCK_READ ? TYPE_READ : kind == BLOCK_FLUSH ? TYPE_FLUSH : TYPE_WRITE;
    err_t err = note_begin(slot, kind);
    if (err == E_OK)
        err = send(slot, type, sector, data, bytes);
    if (err != E_OK)
        note_end(slot);
    return err == E_OK ? E_OK : E_IO;
}

static void interrupt(void *context, uint64_t bits)
{
    void *cookie;
    uint32_t length;
    err_t err;
    while ((err = virtqueue_take(&virtio.queues[QUEUE], &cookie, &length)) == E_OK)
        complete((uint32_t)((struct slot_frame *)cookie - frames));
    if (err == E_BAD_MESSAGE) {
        os_log_error("virtio_blk: the device corrupted its queue");
        block_lost();
    }
}

static bool identify(struct block_hardware *hardware)
{
    uint64_t sectors;
    uint32_t block_bytes = BLOCK_SECTOR_BYTES, piece_bytes = UINT32_MAX, discard_sectors;
    struct virtqueue_piece pieces[] = {{frames_bus, 16, false},
                                       {frames_bus + sizeof *frames, ID_BYTES, true},
                                       {frames_bus + offsetof(struct slot_frame, status), 1, true}};
    frames[0] = (struct slot_frame){.type = TYPE_GET_ID, .status = STATUS_PENDING};
    if (virtio_request(&virtio, QUEUE, pieces, 3) == E_OK && frames[0].status == STATUS_OK)
        block_set_text(hardware->serial, &frames[1], ID_BYTES);
    virtio_config(&virtio, CONFIG_CAPACITY, &sectors, sizeof sectors);
    if (virtio.features & F_BLOCK_SIZE)
        virtio_config(&virtio, CONFIG_BLOCK_SIZE, &block_bytes, sizeof block_bytes);
    if (virtio.features & F_SIZE_MAX)
        virtio_config(&virtio, CONFIG_SIZE_MAX, &piece_bytes, sizeof piece_bytes);
    hardware->transfer_bytes = piece_bytes;
    if (virtio.features & F_DISCARD) {
        virtio_config(&virtio, CONFIG_DISCARD_MAX, &discard_sectors, sizeof discard_sectors);
        hardware->discard_bytes = discard_sectors ? (uint64_t)discard_sectors * BLOCK_SECTOR_BYTES : UINT64_MAX;
    }
    return block_bytes && block_set_size(hardware, sectors * BLOCK_SECTOR_BYTES / block_bytes, block_bytes);
}

const char driver_name[] = "virtio_blk";

/* A disk that cannot be told to flush is refused: nobody could promise anything on it. */
err_t driver_main(struct driver *driver)
{
    static struct block_hardware hardware = {.submit = submit, .interrupt = interrupt, .identity = "virtio"};
    err_t err = driver_dma(driver, 4096, &frames_memory, &frames_bus);
    if (err == E_OK)
        err = virtio_open(&virtio, driver,
                          F_SIZE_MAX | F_READ_ONLY | F_BLOCK_SIZE | F_FLUSH | F_CONFIG_CACHE | F_DISCARD, F_FLUSH);
    if (err == E_OK)
        err = virtio_queue(&virtio, QUEUE, QUEUE_ENTRIES, VECTOR);
    if (err == E_OK)
        err = virtio_start(&virtio);
    if (err != E_OK)
        return err;
    frames = frames_memory.at;
    if (virtio.queues[QUEUE].free_count < REQUEST_PIECES || !identify(&hardware))
        return E_NOT_SUPPORTED;
    hardware.slots = virtio.queues[QUEUE].free_count / REQUEST_PIECES;
    hardware.read_only = (virtio.features & F_READ_ONLY) != 0;
    hardware.commits = (virtio.features & F_CONFIG_CACHE) && turn_cache(true) == E_OK;
    return block_run(driver, &hardware);
}
