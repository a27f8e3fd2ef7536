/* What logstore asks of a block driver that takes parts, and makes durable only what it commits. */
#include <block_disk.h>
#include <idl/block.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/syscall.h>
#include <test/check.h>

enum { PART = 65536, DISK = 8 * PART, RECOVERY_MS = 360000 };

static uint8_t cache[DISK], durable[DISK], memory[PART];
static uint32_t calls;

static err_t into_cache(uint64_t sector, uint64_t length)
{
    CHECK(length > 0 && length <= PART && sector * SECTOR_BYTES + length <= DISK);
    memcpy(cache + sector * SECTOR_BYTES, memory, length);
    calls++;
    return E_OK;
}

err_t block_write(handle_t service, uint64_t deadline, uint64_t sector, handle_t data_memory, uint64_t data_offset,
                  uint64_t data_length)
{
    return into_cache(sector, data_length);
}

err_t block_commit(handle_t service, uint64_t deadline, uint64_t sector, handle_t data_memory, uint64_t data_offset,
                   uint64_t data_length)
{
    CHECK(deadline > 60000 + RECOVERY_MS);
    memcpy(durable + sector * SECTOR_BYTES, memory, data_length);
    return into_cache(sector, data_length);
}

err_t block_flush(handle_t service, uint64_t deadline)
{
    memcpy(durable, cache, DISK);
    calls++;
    return E_OK;
}

err_t block_read(handle_t service, uint64_t deadline, uint64_t sector, handle_t data_memory, uint64_t data_offset,
                 uint64_t data_length)
{
    memcpy(memory, cache + sector * SECTOR_BYTES, data_length);
    return E_OK;
}

err_t block_info(handle_t service, uint64_t deadline, uint64_t *sectors_out, uint32_t *read_only_out,
                 char *identity_out)
{
    *sectors_out = DISK / SECTOR_BYTES;
    *read_only_out = 0;
    return E_OK;
}

err_t block_recovery(handle_t service, uint64_t deadline, uint32_t *extra_ms_out)
{
    *extra_ms_out = RECOVERY_MS;
    return E_OK;
}

err_t os_memory_create(uint64_t bytes, uint32_t flags, struct os_memory *out)
{
    CHECK_EQUAL(bytes, PART);
    *out = (struct os_memory){.at = memory, .bytes = bytes};
    return E_OK;
}

uint64_t os_deadline_ms(uint64_t ms)
{
    return ms;
}

static struct disk disk;
static uint8_t data[4 * PART];

static void test_a_commit_of_any_length_is_durable(void)
{
    static const uint32_t lengths[] = {SECTOR_BYTES, 4096, PART, PART + SECTOR_BYTES, 4 * PART};
    for (uint32_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        memset(data, (int)i + 1, sizeof data);
        CHECK_EQUAL(disk.commit(disk.context, PART, data, lengths[i]), E_OK);
        CHECK(memcmp(durable + PART, data, lengths[i]) == 0);
    }
}

static void test_a_short_one_is_one_call(void)
{
    calls = 0;
    CHECK_EQUAL(disk.commit(disk.context, 0, data, 4096), E_OK);
    CHECK_EQUAL(calls, 1);
}

static void test_what_was_written_is_read(void)
{
    static uint8_t read[4 * PART];
    for (uint32_t i = 0; i < sizeof data; i++)
        data[i] = (uint8_t)(i / SECTOR_BYTES * 7);
    CHECK_EQUAL(disk.write(disk.context, SECTOR_BYTES, data, sizeof data), E_OK);
    CHECK_EQUAL(disk.read(disk.context, SECTOR_BYTES, read, sizeof read), E_OK);
    CHECK(memcmp(read, data, sizeof data) == 0);
}

static void test_encryption_hides_the_text_and_costs_no_call(void)
{
    static uint8_t read[sizeof data];
    uint32_t counts[2];
    for (uint32_t encrypts = 0; encrypts <= 1; encrypts++) {
        block_disk_set_key(data + SECTOR_BYTES - 32, encrypts ? 64 : 0);
        calls = 0;
        CHECK(disk.commit(disk.context, 0, data, SECTOR_BYTES) == E_OK &&
              disk.commit(disk.context, PART, data, sizeof data) == E_OK);
        counts[encrypts] = calls;
        CHECK_EQUAL(memcmp(durable, data, 16) != 0 && memcmp(durable + 3 * PART, data + 2 * PART, 16) != 0, encrypts);
        CHECK(disk.read(disk.context, PART, read, sizeof read) == E_OK && memcmp(read, data, sizeof data) == 0);
        CHECK(disk.read(disk.context, 0, read, 4096) == E_OK && memcmp(read, data, SECTOR_BYTES) == 0);
    }
    CHECK_EQUAL(counts[1], counts[0]);
}

int main(void)
{
    struct block_disk about;
    CHECK_EQUAL(block_disk_use(1, &about, &disk), E_OK);
    CHECK(about.sectors == DISK / SECTOR_BYTES && disk.bytes == DISK);
    RUN(test_a_commit_of_any_length_is_durable);
    RUN(test_a_short_one_is_one_call);
    RUN(test_what_was_written_is_read);
    RUN(test_encryption_hides_the_text_and_costs_no_call);
    return 0;
}
