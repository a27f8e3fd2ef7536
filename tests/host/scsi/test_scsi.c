/* The SCSI library against answers that QEMU never gives. Target 0 is a disk of SCSI-2, and target 1 is absent. Target
 * 2 also rejects flushes, although it has a cache. Target 3 accepts them. This file also replaces the driver library.
 * Bus addresses are host addresses. */
#include <driver/scsi.h>
#include <os/log.h>
#include <test/check.h>

enum { INQUIRY = 0x12, READ_CAPACITY_10 = 0x25, CHECK_CONDITION = 2, ADAPTER_SLOTS = 5 };
enum { TEST_UNIT_READY = 0, MODE_SENSE = 0x1a, SYNCHRONIZE_CACHE = 0x35 };
enum { RECOVERED = 1, MEDIUM_ERROR = 3, ILLEGAL_REQUEST = 5, ABORTED = 11 };
enum { FIXED = 0x70, FIXED_DEFERRED = 0x71, DESCRIPTOR = 0x72, DESCRIPTOR_DEFERRED = 0x73, VALID = 0x80 };
enum outcome { NONE, DONE, FAILED, FAILED_WITH_CACHE, RETRIED };

const char driver_name[] = "scsi";
static struct scsi_command sent;
static const struct block_hardware *unit;
static enum outcome outcome;

static void answer_with_sense(uint8_t format, uint8_t key)
{
    static uint8_t sense[SCSI_SENSE_BYTES]; /* as a slot's buffer, it is read after scsi_done has returned */
    memset(sense, 0, sizeof sense);
    sense[0] = format;
    sense[(format & ~VALID) >= DESCRIPTOR ? 1 : 2] = key;
    scsi_done(0, &(struct scsi_result){.status = CHECK_CONDITION, .sense = sense});
}

static err_t send(uint32_t slot, const struct scsi_command *command)
{
    sent = *command;
    return E_OK;
}

static void collect(void)
{
    static const uint8_t last_block_and_size[] = {0, 0, 0, 99, 0, 0, 2, 0};
    static const uint8_t limits[12] = {0, 0xb0, [10] = 2};
    if (sent.cdb[0] == READ_CAPACITY_10)
        memcpy((void *)sent.data, last_block_and_size, sizeof last_block_and_size);
    if (sent.cdb[0] == INQUIRY && sent.cdb[2] == limits[1])
        memcpy((void *)sent.data, limits, sizeof limits);
    static const uint8_t caching[] = {[3] = 8, [12] = 8, [14] = 4};
    const bool tells_cache = sent.target == 2 && sent.cdb[0] == MODE_SENSE;
    const bool flushes = sent.target == 3 && sent.cdb[0] == SYNCHRONIZE_CACHE;
    if (tells_cache)
        memcpy((void *)sent.data, caching, sizeof caching);
    if (sent.target == 1)
        scsi_done(0, &(struct scsi_result){.delivery = SCSI_UNDELIVERED});
    else if (sent.cdb[0] == INQUIRY || sent.cdb[0] == READ_CAPACITY_10 || tells_cache || flushes)
        scsi_done(0, &(struct scsi_result){0});
    else
        answer_with_sense(FIXED, ILLEGAL_REQUEST);
}

err_t driver_dma(struct driver *driver, uint64_t bytes, struct os_memory *memory_out, uint64_t *bus_out)
{
    static uint8_t memory[PAGE_BYTES];
    memory_out->at = memory;
    *bus_out = (uint64_t)memory;
    return E_OK;
}

void driver_sleep_us(uint32_t us) {}

void os_log_at(enum log_severity severity, const char *format, ...) {}

void driver_restart(const struct driver *driver, const char *reason)
{
    abort();
}

err_t block_run_units(struct driver *driver, const struct block_hardware *units, uint32_t count)
{
    CHECK_EQUAL(count, 3);
    unit = units;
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

void block_failed_with_cache(uint32_t slot)
{
    outcome = FAILED_WITH_CACHE;
}

void block_retry(uint32_t slot, enum block_failure failure)
{
    outcome = RETRIED;
}

static enum outcome run(enum block_kind kind, uint8_t format, uint8_t key)
{
    outcome = NONE;
    CHECK_EQUAL(unit->submit(unit->context, 0, kind, 0, 0, kind == BLOCK_FLUSH ? 0 : 512), E_OK);
    answer_with_sense(format, key);
    return outcome;
}

static void test_a_disk_without_the_newer_commands_is_found(void)
{
    CHECK(unit->sectors == 100 && unit->sector_bytes == 512 && unit->slots == ADAPTER_SLOTS);
    CHECK_EQUAL(unit->transfer_bytes, 256 << 10);
}

static void test_current_errors(void)
{
    CHECK_EQUAL(run(BLOCK_READ, FIXED | VALID, RECOVERED), DONE);
    CHECK_EQUAL(run(BLOCK_READ, DESCRIPTOR, MEDIUM_ERROR), FAILED);
    CHECK_EQUAL(run(BLOCK_WRITE, FIXED, ABORTED), RETRIED);
    CHECK_EQUAL(run(BLOCK_FLUSH, FIXED, ABORTED), FAILED);
}

static void test_a_deferred_error_means_lost_writes(void)
{
    CHECK_EQUAL(run(BLOCK_READ, FIXED_DEFERRED | VALID, MEDIUM_ERROR), FAILED_WITH_CACHE);
    CHECK_EQUAL(run(BLOCK_WRITE, DESCRIPTOR_DEFERRED, ABORTED), FAILED_WITH_CACHE);
}

static void test_only_a_disk_without_a_cache_that_rejects_flushes_gets_none(void)
{
    for (uint32_t i = 0; i < 3; i++) {
        CHECK_EQUAL(unit[i].submit(unit[i].context, 0, BLOCK_FLUSH, 0, 0, 0), E_OK);
        CHECK_EQUAL(sent.cdb[0], i ? SYNCHRONIZE_CACHE : TEST_UNIT_READY);
    }
}

static void test_a_log_page_may_be_short(void)
{
    CHECK_EQUAL(unit->submit(unit->context, 0, BLOCK_HEALTH, DISK_PAGE_NVME, 0, DISK_PAGE_BYTES), E_NOT_SUPPORTED);
    CHECK_EQUAL(unit->submit(unit->context, 0, BLOCK_HEALTH, 0x2f, 0, DISK_PAGE_BYTES), E_OK);
    CHECK(sent.reads && memcmp(sent.cdb, (uint8_t[10]){0x4d, 0, 0x6f, [7] = 2}, 10) == 0);
    scsi_done(0, &(struct scsi_result){.is_short = true});
    CHECK_EQUAL(outcome, DONE);
}

int main(void)
{
    static struct driver driver;
    static const struct scsi_adapter adapter = {
        .targets = 4, .slots = ADAPTER_SLOTS, .transfer_bytes = 1 << 20, .send = send, .collect = collect};
    CHECK_EQUAL(scsi_run(&driver, &adapter), E_OK);
    RUN(test_a_disk_without_the_newer_commands_is_found);
    RUN(test_current_errors);
    RUN(test_a_deferred_error_means_lost_writes);
    RUN(test_only_a_disk_without_a_cache_that_rejects_flushes_gets_none);
    RUN(test_a_log_page_may_be_short);
    return 0;
}
