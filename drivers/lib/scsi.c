/* A disk for each direct-access logical unit of a SCSI host adapter. */
#include <base/compare.h>
#include <driver/scsi.h>
#include <os/log.h>
#include <string.h>

enum {
    TEST_UNIT_READY = 0,
    INQUIRY = 0x12,
    MODE_SENSE = 0x1a,
    READ_CAPACITY_10 = 0x25,
    SYNCHRONIZE_CACHE = 0x35,
    UNMAP = 0x42,
    LOG_SENSE = 0x4d,
    READ_16 = 0x88,
    WRITE_16 = 0x8a,
    SERVICE_IN = 0x9e,
    REPORT_LUNS = 0xa0
};
enum { READ_CAPACITY = 0x10, PAGE_SERIAL = 0x80, ALL_MODE_PAGES = 0x3f, WRITE_PROTECTED = 0x80, TYPE_DISK = 0 };
enum { PAGE_LIMITS = 0xb0, LIMITS_TRANSFER = 8, LIMITS_UNMAP = 20, LIMITS_BYTES = 64 };
enum { PAGE_PROVISIONING = 0xb2, PROVISIONING_UNMAP = 0x80, UNMAP_HEADER = 8, UNMAP_BYTES = 24 };
enum { MODE_HEADER = 4, PAGE_CACHING = 8, CACHING_WRITES = 4, LOG_CUMULATIVE = 0x40 };
enum { STATUS_CHECK_CONDITION = 2, STATUS_BUSY = 8, STATUS_TASK_SET_FULL = 0x28 };
enum { SENSE_DEFERRED = 0x71, SENSE_DESCRIPTOR = 0x72 };
enum { KEY_RECOVERED = 1, KEY_NOT_READY = 2, KEY_ILLEGAL_REQUEST = 5, KEY_UNIT_ATTENTION = 6, KEY_ABORTED = 11 };
enum { CODE_BECOMING_READY = 0x04, CODE_RESET = 0x29 };
enum { PROBE_TRIES = 50, ANSWER_BYTES = 248, TARGETS_MAX = 256, POLL_US = 100, POLLS_MAX = 300000 };

struct address {
    uint8_t target, lun_high, lun_low;
};

static struct driver *self;
static const struct scsi_adapter *adapter;
static struct block_hardware units[BLOCK_UNITS_MAX];
static struct address addresses[BLOCK_UNITS_MAX];
static uint32_t unit_count;
static bool lacks_cache[BLOCK_UNITS_MAX];
static enum block_kind kinds[BLOCK_SLOTS_MAX];

/* The scan runs one command at a time, in slot 0. */
static struct {
    bool running, answered;
    struct scsi_result result;
    struct os_memory answer;
    uint64_t answer_bus;
} scan;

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

/* Sense key << 8 | additional sense code; 0: none. */
static uint32_t sense_of(const struct scsi_result *r)
{
    if (r->delivery != SCSI_DELIVERED || r->status != STATUS_CHECK_CONDITION)
        return 0;
    return (r->sense[0] & 0x7e) == SENSE_DESCRIPTOR ? (r->sense[1] & 15u) << 8 | r->sense[2]
                                                    : (r->sense[2] & 15u) << 8 | r->sense[12];
}

/* The error is that of an earlier write, which the disk had acknowledged from its cache. This command did not run. */
static bool is_deferred(const struct scsi_result *r)
{
    return sense_of(r) && (r->sense[0] & 0x7d) == SENSE_DEFERRED; /* in either format */
}

static bool succeeded(const struct scsi_result *r)
{
    return (r->delivery == SCSI_DELIVERED && r->status == 0) || (sense_of(r) >> 8 == KEY_RECOVERED && !is_deferred(r));
}

static bool is_busy(const struct scsi_result *r)
{
    return r->delivery == SCSI_ADAPTER_BUSY || sense_of(r) == (KEY_NOT_READY << 8 | CODE_BECOMING_READY) ||
           (r->delivery == SCSI_DELIVERED && (r->status == STATUS_BUSY || r->status == STATUS_TASK_SET_FULL));
}

/* A unit attention reports an event in place of running the command. QEMU reports the host's I/O errors as aborted
 * commands, so such a flush may have lost data. */
static bool is_transient(const struct scsi_result *r, bool is_flush)
{
    const uint32_t key = sense_of(r) >> 8;
    return key == KEY_UNIT_ATTENTION || (key == KEY_ABORTED && !is_flush);
}

static err_t send(uint32_t slot, const struct address *address, const uint8_t cdb[SCSI_CDB_BYTES], uint64_t data,
                  uint32_t bytes)
{
    struct scsi_command command = {.target = address->target,
                                   .lun = {address->lun_high, address->lun_low},
                                   .reads = cdb[0] != WRITE_16 && cdb[0] != UNMAP,
                                   .data = data,
                                   .bytes = bytes};
    memcpy(command.cdb, cdb, SCSI_CDB_BYTES);
    return adapter->send(slot, &command);
}

static err_t unmap(uint32_t slot, const struct address *address, uint64_t lba, uint32_t blocks, uint64_t data)
{
    static const uint8_t cdb[SCSI_CDB_BYTES] = {UNMAP, [8] = UNMAP_BYTES};
    uint8_t *list = block_data(slot);
    put_big_endian(list, 2, UNMAP_BYTES - 2);
    put_big_endian(list + 2, 2, UNMAP_BYTES - UNMAP_HEADER);
    put_big_endian(list + UNMAP_HEADER, 8, lba);
    put_big_endian(list + UNMAP_HEADER + 8, 4, blocks);
    return send(slot, address, cdb, data, UNMAP_BYTES);
}

static err_t read_log(uint32_t slot, const struct address *address, uint64_t page, uint64_t data)
{
    uint8_t cdb[SCSI_CDB_BYTES] = {LOG_SENSE, 0, (uint8_t)(LOG_CUMULATIVE | page)};
    put_big_endian(cdb + 7, 2, DISK_PAGE_BYTES);
    if (page > DISK_PAGE_SCSI_LAST)
        return E_NOT_SUPPORTED;
    return send(slot, address, cdb, data, DISK_PAGE_BYTES);
}

static err_t submit(void *context, uint32_t slot, enum block_kind kind, uint64_t sector, uint64_t data, uint32_t bytes)
{
    const struct block_hardware *unit = context;
    if (unit->sectors == 0)
        return E_IO;
    const struct address *address = &addresses[unit - units];
    kinds[slot] = kind;
    if (kind == BLOCK_DISCARD)
        return unmap(slot, address, block_lba(unit, sector), bytes / unit->sector_bytes, data);
    if (kind == BLOCK_HEALTH)
        return read_log(slot, address, sector, data);
    uint8_t cdb[SCSI_CDB_BYTES] = {WRITE_16};
    if (kind == BLOCK_READ)
        cdb[0] = READ_16;
    else if (kind == BLOCK_FLUSH) /* any command brings out a reset or a deferred error */
        cdb[0] = lacks_cache[unit - units] ? TEST_UNIT_READY : SYNCHRONIZE_CACHE;
    put_big_endian(cdb + 2, 8, block_lba(unit, sector));
    put_big_endian(cdb + 10, 4, bytes / unit->sector_bytes);
    return send(slot, address, cdb, data, bytes);
}

void scsi_done(uint32_t slot, const struct scsi_result *r)
{
    if (scan.running) {
        scan.result = *r;
        scan.answered = true;
        return;
    }
    if (r->delivery == SCSI_WAS_RESET || sense_of(r) == (KEY_UNIT_ATTENTION << 8 | CODE_RESET))
        driver_restart(self, "a disk was reset and may have lost its cache");
    if (is_deferred(r)) {
        os_log_error("%s: an earlier write failed with sense 0x%x", self->name, sense_of(r));
        block_failed_with_cache(slot);
        return;
    }
    if (is_busy(r)) {
        block_retry(slot, BLOCK_BUSY);
        return;
    }
    const bool is_optional = kinds[slot] == BLOCK_HEALTH || kinds[slot] == BLOCK_DISCARD;
    if (is_optional && sense_of(r) >> 8 == KEY_ILLEGAL_REQUEST) {
        block_done(slot, E_NOT_SUPPORTED);
        return;
    }
    bool good = succeeded(r) && (!r->is_short || is_optional);
    if (!good)
        os_log_error("%s: a command failed with response %u, sense 0x%x", self->name, r->adapter_code, sense_of(r));
    if (is_transient(r, kinds[slot] == BLOCK_FLUSH))
        block_retry(slot, BLOCK_TRANSIENT);
    else
        block_done(slot, good ? E_OK : E_IO);
}

static void interrupt(void *context, uint64_t bits)
{
    adapter->collect();
}

/* Blocks. */
static void await_answer(void)
{
    for (uint32_t polls = 0; adapter->collect(), !scan.answered; polls++) {
        if (polls == POLLS_MAX)
            driver_restart(self, "a request timed out");
        driver_sleep_us(POLL_US);
    }
}

/* Runs a command whose data goes to scan.answer. Blocks. */
static bool ask(const struct address *address, const uint8_t cdb[SCSI_CDB_BYTES])
{
    memset(scan.answer.at, 0, ANSWER_BYTES);
    for (uint32_t tries = 0; tries < PROBE_TRIES; tries++) {
        scan.answered = false;
        if (send(0, address, cdb, scan.answer_bus, cdb[0] == SYNCHRONIZE_CACHE ? 0 : ANSWER_BYTES) != E_OK)
            return false;
        await_answer();
        if (is_busy(&scan.result))
            driver_sleep_us(BLOCK_PAUSE_MS * 1000);
        else if (!is_transient(&scan.result, false))
            break;
    }
    return succeeded(&scan.result);
}

/* Disks of SCSI-2 know only the short command. Blocks. */
static bool ask_size(const struct address *address, uint64_t *blocks_out, uint64_t *block_bytes_out)
{
    static const uint8_t capacity[SCSI_CDB_BYTES] = {SERVICE_IN, READ_CAPACITY, [13] = 32};
    static const uint8_t short_capacity[SCSI_CDB_BYTES] = {READ_CAPACITY_10};
    const uint8_t *answer = scan.answer.at;
    const uint32_t width = ask(address, capacity) ? 8 : 4;
    if (width == 4 && (!ask(address, short_capacity) || big_endian(answer, 4) == UINT32_MAX))
        return false;
    *blocks_out = big_endian(answer, width) + 1;
    *block_bytes_out = big_endian(answer + width, 4);
    return true;
}

/* Blocks. */
static void ask_limits(const struct address *address, struct block_hardware *unit)
{
    static const uint8_t limits[SCSI_CDB_BYTES] = {INQUIRY, 1, PAGE_LIMITS, [4] = LIMITS_BYTES};
    static const uint8_t provisioning[SCSI_CDB_BYTES] = {INQUIRY, 1, PAGE_PROVISIONING, [4] = 8};
    const uint8_t *answer = scan.answer.at;
    const uint64_t most = adapter->transfer_bytes ? adapter->transfer_bytes : BLOCK_SLOT_BYTES;
    unit->transfer_bytes = smaller(most, BLOCK_SLOT_BYTES);
    if (!ask(address, limits) || answer[1] != PAGE_LIMITS)
        return;
    const uint64_t bytes = big_endian(answer + LIMITS_TRANSFER, 4) * unit->sector_bytes;
    const uint64_t unmap_bytes = big_endian(answer + LIMITS_UNMAP, 4) * unit->sector_bytes;
    unit->transfer_bytes = bytes ? smaller(bytes, most) : most;
    if (unmap_bytes && ask(address, provisioning) && answer[1] == PAGE_PROVISIONING && (answer[5] & PROVISIONING_UNMAP))
        unit->discard_bytes = unmap_bytes;
}

/* A disk that accepts flushes always gets them, because its cache may be turned on later. Blocks. */
static bool ask_lacks_cache(const struct address *address)
{
    static const uint8_t caching[SCSI_CDB_BYTES] = {MODE_SENSE, 0, PAGE_CACHING, [4] = ANSWER_BYTES};
    static const uint8_t flush[SCSI_CDB_BYTES] = {SYNCHRONIZE_CACHE};
    const uint8_t *answer = scan.answer.at;
    if (ask(address, caching) && MODE_HEADER + answer[3] + 2 < ANSWER_BYTES) {
        const uint8_t *page = answer + MODE_HEADER + answer[3]; /* after the block descriptors */
        if ((page[0] & ALL_MODE_PAGES) == PAGE_CACHING && (page[2] & CACHING_WRITES))
            return false;
    }
    return !ask(address, flush) && sense_of(&scan.result) >> 8 == KEY_ILLEGAL_REQUEST;
}

static void add_unit(struct address address)
{
    static const uint8_t inquiry[SCSI_CDB_BYTES] = {INQUIRY, [4] = 36};
    static const uint8_t serial[SCSI_CDB_BYTES] = {INQUIRY, 1, PAGE_SERIAL, [4] = ANSWER_BYTES};
    static const uint8_t mode[SCSI_CDB_BYTES] = {MODE_SENSE, 0, ALL_MODE_PAGES, [4] = 4};
    uint64_t blocks, block_bytes;
    struct block_hardware *unit = &units[unit_count];
    const uint8_t *answer = scan.answer.at;
    if (!ask(&address, inquiry) || answer[0] != TYPE_DISK)
        return;
    if (unit_count == BLOCK_UNITS_MAX) {
        os_log_warning("%s: a disk of target %u is ignored; the limit is %u disks", self->name, address.target,
                       BLOCK_UNITS_MAX);
        return;
    }
    *unit = (struct block_hardware){
        .context = unit, .slots = adapter->slots, .times_out = true, .submit = submit, .interrupt = interrupt};
    block_set_text(unit->identity, answer + 16, 16);
    if (ask(&address, serial))
        block_set_text(unit->serial, answer + 4, answer[3] < ANSWER_BYTES - 4 ? answer[3] : ANSWER_BYTES - 4);
    unit->read_only = ask(&address, mode) && (answer[2] & WRITE_PROTECTED);
    /* A disk that does not tell its size may hold the log, so it is listed, with no sectors. */
    if (!ask_size(&address, &blocks, &block_bytes) || block_set_size(unit, blocks, block_bytes))
        addresses[unit_count++] = address;
    if (!unit->sectors)
        return;
    ask_limits(&address, unit);
    lacks_cache[unit - units] = ask_lacks_cache(&address);
}

static void scan_target(uint8_t target)
{
    static const uint8_t report[SCSI_CDB_BYTES] = {REPORT_LUNS, [9] = ANSWER_BYTES};
    uint8_t list[ANSWER_BYTES];
    const struct address first = {target, 0, 0};
    if (!ask(&first, report)) {
        if (scan.result.delivery == SCSI_DELIVERED)
            add_unit(first); /* SCSI-2 has no list */
        return;
    }
    memcpy(list, scan.answer.at, sizeof list);
    for (uint32_t at = 8; at < sizeof list && at <= big_endian(list, 4); at += 8)
        add_unit((struct address){target, list[at], list[at + 1]});
}

err_t scsi_run(struct driver *driver, const struct scsi_adapter *host_adapter)
{
    self = driver;
    adapter = host_adapter;
    err_t err = driver_dma(driver, PAGE_BYTES, &scan.answer, &scan.answer_bus);
    if (err != E_OK)
        return err;
    scan.running = true;
    for (uint32_t target = 0; target < adapter->targets && target < TARGETS_MAX; target++)
        scan_target((uint8_t)target);
    scan.running = false;
    return block_run_units(driver, units, unit_count);
}
