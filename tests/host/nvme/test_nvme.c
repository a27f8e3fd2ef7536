/* The NVMe driver against a model of a controller with queues of three entries, which QEMU cannot be. This file also
 * replaces the driver library. Bus addresses are host addresses. */
#include <driver/block.h>
#include <driver/power.h>
#include <driver/registers.h>
#include <os/log.h>
#include <setjmp.h>
#include <test/check.h>

enum { CAP = 0, CAP_HIGH = 4, CC = 0x14, CSTS = 0x1c, ASQ = 0x28, ACQ = 0x30, DOORBELLS = 0x1000 };
enum { CREATE_SQ = 1, CREATE_CQ = 5, IDENTIFY = 6, MAX_ENTRIES = 3, DO_NOT_RETRY = 0x4000, FUA = 1 << 30 };
enum outcome { NONE, DONE, FAILED, RETRIED, BUSY };

struct command {
    uint16_t opcode, id;
    uint32_t unused[5];
    uint8_t *page, *further;
    uint32_t words[6];
};

static struct queue {
    struct command *commands;
    uint32_t (*completions)[4];
    uint32_t entries, taken;
} queues[2] = {{.entries = 64}};
static uint32_t registers[16] = {[CAP / 4] = MAX_ENTRIES - 1, [CAP_HIGH / 4] = 1 << 5};
static uint32_t next_status, notice_ms, slept_us;
static jmp_buf powered_off;
static struct command last_command;
static const struct block_hardware *unit;
static enum outcome outcome;

static void run_admin(const struct command *c)
{
    if (c->opcode == CREATE_CQ)
        queues[1].completions = (void *)c->page;
    if (c->opcode == CREATE_SQ) {
        queues[1].commands = (void *)c->page;
        queues[1].entries = (c->words[0] >> 16) + 1;
        CHECK(queues[1].entries <= MAX_ENTRIES);
    }
    if (c->opcode == IDENTIFY) { /* no volatile cache; 200 sectors of 2^9 bytes */
        memset(c->page, 0, 4096);
        c->page[0] = 200;
        c->page[130] = 9;
        c->page[77] = 2;                               /* it transfers four pages at once */
        memcpy(c->page + 88, &(uint32_t){8000000}, 4); /* and shuts down in 8 seconds */
    }
}

static void ring(uint32_t number, uint32_t tail)
{
    struct queue *q = &queues[number];
    CHECK(tail < q->entries);
    for (; q->taken % q->entries != tail; q->taken++) {
        uint32_t at = q->taken % q->entries, phase = !(q->taken / q->entries % 2);
        last_command = q->commands[at];
        if (number == 0)
            run_admin(&last_command);
        q->completions[at][3] = next_status << 17 | phase << 16 | last_command.id;
    }
}

uint32_t reg_read(const struct registers *r, uint32_t offset)
{
    return offset == CSTS ? registers[CC / 4] & 1 : registers[offset / 4];
}

void reg_write(const struct registers *r, uint32_t offset, uint32_t value)
{
    if (offset >= DOORBELLS) {
        if (offset % 8 == 0)
            ring((offset - DOORBELLS) / 8, value);
        return;
    }
    registers[offset / 4] = value;
    memcpy((void *)&queues[0].commands, &registers[ASQ / 4], 8);
    memcpy((void *)&queues[0].completions, &registers[ACQ / 4], 8);
}

err_t registers_map(struct driver *driver, uint32_t bar, struct registers *registers_out)
{
    return E_OK;
}

err_t driver_dma(struct driver *driver, uint64_t bytes, struct os_memory *memory_out, uint64_t *bus_out)
{
    static _Alignas(4096) uint8_t memory[160 << 10];
    CHECK(bytes <= sizeof memory);
    memory_out->at = memory;
    *bus_out = (uint64_t)memory;
    return E_OK;
}

err_t driver_irq(struct driver *driver, uint32_t n)
{
    return E_OK;
}

err_t driver_enable(struct driver *driver)
{
    return E_OK;
}

void driver_sleep_us(uint32_t us)
{
    slept_us += us;
}

void os_log_at(enum log_severity severity, const char *format, ...) {}

void driver_restart(const struct driver *driver, const char *reason)
{
    abort();
}

err_t driver_power_watch(struct driver *driver, uint32_t ms)
{
    notice_ms = ms;
    return E_OK;
}

void driver_power_ready(struct driver *driver)
{
    longjmp(powered_off, 1);
}

err_t block_run_units(struct driver *driver, const struct block_hardware *units, uint32_t count)
{
    CHECK_EQUAL(count, 1);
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

void block_retry(uint32_t slot, enum block_failure failure)
{
    outcome = failure == BLOCK_BUSY ? BUSY : RETRIED;
}

static enum outcome run(enum block_kind kind, uint32_t status)
{
    outcome = NONE;
    next_status = status;
    CHECK_EQUAL(unit->submit(unit->context, 0, kind, 0, 0, kind == BLOCK_FLUSH ? 0 : 512), E_OK);
    unit->interrupt(unit->context, DRIVER_IRQ_BIT(0));
    return outcome;
}

static void test_a_small_queue_is_never_overrun(void)
{
    CHECK(unit->slots > 0 && unit->slots < queues[1].entries);
    for (uint32_t i = 0; i < 4 * MAX_ENTRIES; i++)
        CHECK_EQUAL(run(BLOCK_READ, 0), DONE);
}

static void test_a_commit_bypasses_any_cache(void)
{
    CHECK(unit->commits && run(BLOCK_COMMIT, 0) == DONE && (last_command.words[2] & FUA));
    CHECK(run(BLOCK_WRITE, 0) == DONE && !(last_command.words[2] & FUA));
}

static void test_which_errors_are_retried(void)
{
    enum { NOT_READY = 0x82, WRITE_FAULT = 0x280, PATH_ERROR = 0x300 };
    CHECK_EQUAL(run(BLOCK_WRITE, WRITE_FAULT), RETRIED);
    CHECK_EQUAL(run(BLOCK_WRITE, WRITE_FAULT | DO_NOT_RETRY), FAILED);
    CHECK_EQUAL(run(BLOCK_READ, NOT_READY), BUSY);
    CHECK_EQUAL(run(BLOCK_FLUSH, PATH_ERROR), RETRIED);
    CHECK_EQUAL(run(BLOCK_FLUSH, WRITE_FAULT), FAILED);
}

static void test_the_limits_and_the_shutdown_time_are_the_controllers(void)
{
    CHECK(unit->transfer_bytes == 16384 && unit->discard_bytes == 0);
    slept_us = 0;
    if (!setjmp(powered_off))
        unit->interrupt(unit->context, DRIVER_POWER_BIT);
    CHECK(notice_ms == 8000 && slept_us == 8000000);
}

int main(void)
{
    static struct driver driver;
    CHECK_EQUAL(driver_main(&driver), E_OK);
    RUN(test_a_small_queue_is_never_overrun);
    RUN(test_a_commit_bypasses_any_cache);
    RUN(test_which_errors_are_retried);
    RUN(test_the_limits_and_the_shutdown_time_are_the_controllers);
    return 0;
}
