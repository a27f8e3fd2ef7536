/* A SATA disk with two tags that enforces the rules of NCQ, which QEMU does not. This file also replaces the driver
 * library. Bus addresses are host addresses. */
#include "sata_disk.h"

#include <os/log.h>
#include <test/check.h>

enum { IS = 0x10, CMD = 0x18, SIG = 0x24, SSTS = 0x28, SACT = 0x34, CI = 0x38, DEVICE_ERROR = 1 << 30 };
enum outcome { NONE, DONE, FAILED, RETRIED };

const char driver_name[] = "ahci";
static _Alignas(PAGE_BYTES) uint8_t *memory[3 * PAGE_BYTES / 8]; /* it begins with the command headers */
static uint32_t registers[CI + 1] = {[SIG] = 0x101, [SSTS] = 3};
static uint64_t trim_list[64];
static uint8_t last_code;
static bool needs_log_read;
static enum outcome outcomes[8];
static struct driver driver;
static struct port port;
static struct block_hardware unit;
static struct sata_disk disk = {.port = &port, .unit = &unit};

static void take_command(size_t tag)
{
    static const uint16_t identity[256] = {[75] = 1, [76] = 1 << 8, [83] = 1 << 10, [102] = 1, [169] = 1};
    const uint8_t *table = memory[4 * tag + 1];
    last_code = table[2];
    CHECK(!registers[CI] && needs_log_read == (last_code == ATA_READ_LOG));
    needs_log_read = false;
    if (last_code == ATA_READ_QUEUED || last_code == ATA_WRITE_QUEUED) {
        CHECK(tag < 2 && (registers[SACT] >> tag & 1) && table[12] == tag << 3 && table[3] == 8);
        return;
    }
    CHECK(!registers[SACT]);
    if (last_code == ATA_IDENTIFY)
        memcpy(*(void *const *)(table + 128), identity, sizeof identity);
    else if (last_code != ATA_READ_LOG)
        registers[CI] = 1;
}

void reg_write(const struct registers *r, uint32_t offset, uint32_t value)
{
    if (offset == CI)
        take_command((size_t)__builtin_ctz(value));
    else if (offset == SACT)
        registers[SACT] |= value;
    else if (offset == IS)
        registers[IS] &= ~value;
    else if (offset == CMD && !(value & 1))
        registers[CI] = registers[SACT] = 0;
}

err_t driver_dma(struct driver *self, uint64_t bytes, struct os_memory *memory_out, uint64_t *bus_out)
{
    CHECK(bytes <= sizeof memory);
    memory_out->at = (void *)memory;
    *bus_out = (uint64_t)memory;
    return E_OK;
}

// clang-format off
uint32_t reg_read(const struct registers *r, uint32_t offset) { return registers[offset]; }
void *block_data(uint32_t slot) { return trim_list; }
void block_done(uint32_t slot, err_t err) { outcomes[slot] = err ? FAILED : DONE; }
void block_retry(uint32_t slot, enum block_failure failure) { outcomes[slot] = RETRIED; }
void driver_restart(const struct driver *self, const char *reason) { abort(); }
void driver_sleep_us(uint32_t us) {}
void os_log_at(enum log_severity severity, const char *format, ...) {}
// clang-format on

static void begin(uint32_t slot, enum block_kind kind, uint32_t bytes)
{
    outcomes[slot] = NONE;
    CHECK_EQUAL(sata_submit(&disk, slot, kind, 16, 0, bytes), E_OK);
}

static void end(uint32_t tags)
{
    registers[CI] &= ~tags;
    registers[SACT] &= ~tags;
    sata_complete(&disk, &driver);
}

static void test_transfers_are_queued_and_a_trim_runs_alone(void)
{
    for (uint32_t slot = 0; slot < 3; slot++)
        begin(slot, BLOCK_WRITE, 4096);
    begin(3, BLOCK_DISCARD, 32 << 20);
    begin(4, BLOCK_READ, 4096);
    end(2);
    CHECK(outcomes[0] == NONE && outcomes[1] == DONE && registers[SACT] == 3);
    end(2);
    CHECK(outcomes[2] == DONE && registers[SACT] == 1);
    end(1);
    CHECK(last_code == ATA_MANAGE_DATASET && trim_list[0] == 0xffff000000000010 && trim_list[1] == 0x100000001000f &&
          !trim_list[2]);
    end(1);
    CHECK(outcomes[3] == DONE && last_code == ATA_READ_QUEUED);
    end(1);
}

static void test_after_an_error_the_requests_run_alone(void)
{
    for (uint32_t slot = 0; slot < 4; slot++)
        begin(slot, BLOCK_READ, 4096);
    registers[IS] = DEVICE_ERROR;
    needs_log_read = true;
    end(0);
    CHECK(outcomes[0] == RETRIED && outcomes[1] == RETRIED && last_code == ATA_READ);
    registers[IS] = DEVICE_ERROR;
    end(0);
    end(1);
    CHECK(outcomes[2] == RETRIED && outcomes[3] == DONE);
    for (uint32_t i = 0; last_code != ATA_READ_QUEUED; i++, end(1)) {
        CHECK(i < 1000);
        begin(0, BLOCK_READ, 4096);
    }
}

int main(void)
{
    CHECK(port_start(&port, &driver) == E_OK && sata_identify(&disk, UINT32_MAX) == E_OK);
    RUN(test_transfers_are_queued_and_a_trim_runs_alone);
    RUN(test_after_an_error_the_requests_run_alone);
    return 0;
}
