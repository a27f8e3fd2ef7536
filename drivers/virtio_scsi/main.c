/* Virtio SCSI (virtio 1.2, section 5.6): a disk for each direct-access logical unit. */
#include <driver/block.h>
#include <driver/virtio.h>
#include <os/log.h>
#include <string.h>

enum { CONTROL = 0, EVENTS = 1, REQUESTS = 2, QUEUE_ENTRIES = 64, CONFIG_MAX_TARGET = 30 };
enum {
    INQUIRY = 0x12,
    MODE_SENSE = 0x1a,
    SYNCHRONIZE_CACHE = 0x35,
    READ_16 = 0x88,
    WRITE_16 = 0x8a,
    SERVICE_IN = 0x9e,
    REPORT_LUNS = 0xa0
};
enum { READ_CAPACITY = 0x10, PAGE_SERIAL = 0x80, ALL_MODE_PAGES = 0x3f, WRITE_PROTECTED = 0x80, TYPE_DISK = 0 };
enum { STATUS_CHECK_CONDITION = 2, STATUS_BUSY = 8, STATUS_TASK_SET_FULL = 0x28 };
enum { RESPONSE_RESET = 4, RESPONSE_BUSY = 5 };
enum { SENSE_DESCRIPTOR = 0x72, KEY_NOT_READY = 2, KEY_UNIT_ATTENTION = 6, KEY_ABORTED = 11 };
enum { CODE_BECOMING_READY = 0x04, CODE_RESET = 0x29 };
enum { RESPONSE_PENDING = 0xff, PROBE_TRIES = 50, CDB_BYTES = 16, ANSWER_BYTES = 248, TARGETS_MAX = 256 };

struct address {
    uint8_t one, target, lun_high, lun_low, zero[4];
};

struct scsi_request {
    struct address address;
    uint64_t tag;
    uint8_t attribute, priority, reference, cdb[32];
} __attribute__((packed));

struct scsi_response {
    uint32_t sense_bytes, residual;
    uint16_t qualifier;
    uint8_t status, response, sense[96];
};

static struct dma {
    struct scsi_request requests[BLOCK_SLOTS];
    struct scsi_response responses[BLOCK_SLOTS];
    uint8_t answer[ANSWER_BYTES];
} * dma;
static uint64_t dma_bus;
_Static_assert(sizeof *dma <= PAGE_BYTES, "one page");

static struct chain {
    struct virtqueue_piece pieces[3];
    uint32_t count;
} chains[BLOCK_SLOTS];

static struct virtio virtio;
static struct block_hardware units[BLOCK_UNITS_MAX];
static struct address addresses[BLOCK_UNITS_MAX];
static uint32_t unit_count;

#define BUS(member) (dma_bus + offsetof(struct dma, member))

static void put_big_endian(uint8_t *to, uint32_t bytes, uint64_t value)
{
    for (; bytes-- > 0; value >>= 8)
        to[bytes] = (uint8_t)value;
}

static uint64_t big_endian(const uint8_t *from, uint32_t bytes)
{
    uint64_t value = 0;
    while (bytes-- > 0)
        value = value << 8 | *from++;
    return value;
}

static void prepare(uint32_t slot, const struct address *address, const uint8_t cdb[CDB_BYTES],
                    struct virtqueue_piece data)
{
    struct virtqueue_piece request = {BUS(requests[slot]), sizeof(struct scsi_request), false};
    struct virtqueue_piece response = {BUS(responses[slot]), sizeof(struct scsi_response), true};
    dma->requests[slot] = (struct scsi_request){.address = *address, .tag = slot};
    memcpy(dma->requests[slot].cdb, cdb, CDB_BYTES);
    dma->responses[slot] = (struct scsi_response){.response = RESPONSE_PENDING};
    if (data.length > 0 && !data.device_writes)
        chains[slot] = (struct chain){{request, data, response}, 3};
    else
        chains[slot] = (struct chain){{request, response, data}, data.length > 0 ? 3 : 2};
}

static bool succeeded(uint32_t slot)
{
    return dma->responses[slot].response == 0 && dma->responses[slot].status == 0;
}

/* Sense key << 8 | additional sense code; 0: none. */
static uint32_t sense_of(uint32_t slot)
{
    const struct scsi_response *r = &dma->responses[slot];
    if (r->response != 0 || r->status != STATUS_CHECK_CONDITION)
        return 0;
    return (r->sense[0] & 0x7e) == SENSE_DESCRIPTOR ? (r->sense[1] & 15u) << 8 | r->sense[2]
                                                    : (r->sense[2] & 15u) << 8 | r->sense[12];
}

static bool is_busy(uint32_t slot)
{
    const struct scsi_response *r = &dma->responses[slot];
    return r->response == RESPONSE_BUSY || sense_of(slot) == (KEY_NOT_READY << 8 | CODE_BECOMING_READY) ||
           (r->response == 0 && (r->status == STATUS_BUSY || r->status == STATUS_TASK_SET_FULL));
}

/* A unit attention reports an event in place of running the command. QEMU reports the host's I/O errors as aborted
 * commands, so such a flush may have lost data. */
static bool is_transient(uint32_t slot)
{
    const uint32_t key = sense_of(slot) >> 8;
    return key == KEY_UNIT_ATTENTION || (key == KEY_ABORTED && dma->requests[slot].cdb[0] != SYNCHRONIZE_CACHE);
}

static err_t send(uint32_t slot)
{
    err_t err = virtqueue_add(&virtio.queues[REQUESTS], chains[slot].pieces, chains[slot].count, &chains[slot]);
    virtio_notify(&virtio, REQUESTS);
    return err == E_OK ? E_OK : E_IO;
}

static err_t submit(void *context, uint32_t slot, enum block_kind kind, uint64_t sector, uint64_t data, uint32_t bytes)
{
    const struct block_hardware *unit = context;
    if (unit->sectors == 0)
        return E_IO;
    uint8_t cdb[CDB_BYTES] = {kind == BLOCK_READ ? READ_16 : kind == BLOCK_FLUSH ? SYNCHRONIZE_CACHE : WRITE_16};
    put_big_endian(cdb + 2, 8, block_lba(unit, sector));
    put_big_endian(cdb + 10, 4, bytes / unit->sector_bytes);
    prepare(slot, &addresses[unit - units], cdb, (struct virtqueue_piece){data, bytes, kind == BLOCK_READ});
    return send(slot);
}

static void complete(uint32_t slot)
{
    if (dma->responses[slot].response == RESPONSE_RESET || sense_of(slot) == (KEY_UNIT_ATTENTION << 8 | CODE_RESET))
        driver_restart(virtio.driver, "a disk was reset and may have lost its cache");
    if (is_busy(slot)) {
        block_retry(slot, BLOCK_BUSY);
        return;
    }
    bool good = succeeded(slot) && dma->responses[slot].residual == 0;
    if (!good)
        os_log("%s: a command failed with response %u, sense 0x%x", virtio.driver->name, dma->responses[slot].response,
               sense_of(slot));
    if (is_transient(slot))
        block_retry(slot, BLOCK_TRANSIENT);
    else
        block_done(slot, good ? E_OK : E_IO);
}

static void interrupt(void *context, uint64_t bits)
{
    void *chain;
    uint32_t length;
    err_t err;
    while ((err = virtqueue_take(&virtio.queues[REQUESTS], &chain, &length)) == E_OK)
        complete((uint32_t)((struct chain *)chain - chains));
    if (err == E_BAD_MESSAGE)
        driver_restart(virtio.driver, "the device corrupted its queue");
}

/* Runs a command whose data goes to dma->answer. */
static bool ask(const struct address *address, const uint8_t cdb[CDB_BYTES])
{
    memset(dma->answer, 0, ANSWER_BYTES);
    prepare(0, address, cdb, (struct virtqueue_piece){BUS(answer), ANSWER_BYTES, true});
    for (uint32_t tries = 0; tries < PROBE_TRIES; tries++) {
        if (virtio_request(&virtio, REQUESTS, chains[0].pieces, chains[0].count) || !(is_busy(0) || is_transient(0)))
            break;
        if (is_busy(0))
            driver_sleep_us(BLOCK_PAUSE_MS * 1000);
    }
    return succeeded(0);
}

static void add_unit(struct address address)
{
    static const uint8_t inquiry[CDB_BYTES] = {INQUIRY, [4] = 36};
    static const uint8_t serial[CDB_BYTES] = {INQUIRY, 1, PAGE_SERIAL, [4] = ANSWER_BYTES};
    static const uint8_t mode[CDB_BYTES] = {MODE_SENSE, 0, ALL_MODE_PAGES, [4] = 4};
    static const uint8_t capacity[CDB_BYTES] = {SERVICE_IN, READ_CAPACITY, [13] = 32};
    struct block_hardware *unit = &units[unit_count];
    const uint8_t *answer = dma->answer;
    if (!ask(&address, inquiry) || answer[0] != TYPE_DISK)
        return;
    *unit = (struct block_hardware){.context = unit, .times_out = true, .submit = submit, .interrupt = interrupt};
    block_set_text(unit->identity, answer + 16, 16);
    if (ask(&address, serial))
        block_set_text(unit->serial, answer + 4, answer[3] < ANSWER_BYTES - 4 ? answer[3] : ANSWER_BYTES - 4);
    unit->read_only = ask(&address, mode) && (answer[2] & WRITE_PROTECTED);
    /* A disk that does not tell its size may hold the log, so it is listed, with no sectors. */
    if (!ask(&address, capacity) || block_set_size(unit, big_endian(answer, 8) + 1, big_endian(answer + 8, 4)))
        addresses[unit_count++] = address;
}

static void scan_target(uint8_t target)
{
    enum { FLAT_ADDRESS = 0x40 };
    static const uint8_t report[CDB_BYTES] = {REPORT_LUNS, [9] = ANSWER_BYTES};
    uint8_t list[ANSWER_BYTES];
    if (!ask(&(struct address){1, target, FLAT_ADDRESS, 0, {0}}, report))
        return;
    memcpy(list, dma->answer, sizeof list);
    for (uint32_t at = 8; at < sizeof list && at <= big_endian(list, 4) && unit_count < BLOCK_UNITS_MAX; at += 8)
        add_unit((struct address){1, target, FLAT_ADDRESS | list[at], list[at + 1], {0}});
}

const char driver_name[] = "virtio_scsi";

err_t driver_main(struct driver *driver)
{
    struct os_memory memory;
    uint16_t max_target;
    err_t err = driver_dma(driver, PAGE_BYTES, &memory, &dma_bus);
    if (err == E_OK)
        err = virtio_open(&virtio, driver, 0, 0);
    for (uint32_t queue = CONTROL; queue <= REQUESTS && err == E_OK; queue++)
        err = virtio_queue(&virtio, queue, QUEUE_ENTRIES, queue == REQUESTS ? 0 : VIRTIO_NO_VECTOR);
    if (err == E_OK)
        err = virtio_start(&virtio);
    if (err != E_OK)
        return err;
    dma = memory.at;
    virtio_config(&virtio, CONFIG_MAX_TARGET, &max_target, sizeof max_target);
    for (uint32_t target = 0; target <= max_target && target < TARGETS_MAX; target++)
        scan_target((uint8_t)target);
    return block_run_units(driver, units, unit_count);
}
