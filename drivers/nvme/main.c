/* NVMe (base specification 1.4): one admin queue, one I/O queue, and a disk for each active namespace. */
#include <base/compare.h>
#include <driver/block.h>
#include <driver/power.h>
#include <driver/registers.h>
#include <os/log.h>
#include <string.h>

enum {
    CAP = 0x00,
    CAP_HIGH = 0x04,
    VS = 0x08,
    CC = 0x14,
    CSTS = 0x1c,
    AQA = 0x24,
    ASQ = 0x28,
    ACQ = 0x30,
    DOORBELLS = 0x1000
};
enum { CAP_HIGH_NVM = 1 << 5, CAP_HIGH_MIN_PAGE = 15 << 16, VERSION_1_1 = 0x10100 };
enum { CC_ENABLE = 1, CC_ENTRY_SIZES = 6 << 16 | 4 << 20, CSTS_READY = 1, CSTS_FATAL = 2 };
enum { CC_SHUTDOWN_NORMAL = 1 << 14, CSTS_SHUTDOWN = 3 << 2, CSTS_SHUTDOWN_DONE = 2 << 2 };
enum { ADMIN_CREATE_SQ = 1, ADMIN_CREATE_CQ = 5, ADMIN_IDENTIFY = 6, ADMIN_SET_FEATURES = 9, FEATURE_QUEUES = 7 };
enum { IDENTIFY_NAMESPACE = 0, IDENTIFY_CONTROLLER = 1, IDENTIFY_ACTIVE = 2 };
enum { ADMIN_GET_LOG = 2, LOG_HEALTH = 2 };
enum { IO_FLUSH = 0, IO_WRITE = 1, IO_READ = 2, IO_MANAGE_DATASET = 9, DATASET_DEALLOCATE = 4 };
enum { IO_FORCE_UNIT_ACCESS = 1 << 30, CAP_MAX_ENTRIES = 0xffff /* less one */ };
enum { STATUS_TYPE = 7 << 8, STATUS_MEDIA = 2 << 8, STATUS_CODE = 0x7ff, STATUS_DO_NOT_RETRY = 1 << 14 };
enum { STATUS_INTERRUPTED = 0x21, STATUS_NOT_READY = 0x82 };
enum { QUEUE_CONTIGUOUS = 1, QUEUE_INTERRUPTS = 2 };
enum { CONTROLLER_SERIAL = 4, CONTROLLER_MODEL = 24, CONTROLLER_MAX_TRANSFER = 77, CONTROLLER_CACHE = 525 };
enum { CONTROLLER_SHUTDOWN_US = 88, CONTROLLER_COMMANDS = 520, COMMANDS_DATASET = 4 };
enum { NAMESPACE_FORMAT = 26, NAMESPACE_ATTRIBUTES = 99, NAMESPACE_FORMATS = 128 };
enum { ADMIN = 0, IO = 1, ENTRIES = 64, PAGE = 4096, POLL_US = 250, SHUTDOWN_MAX_MS = 60000 };

struct command {
    uint8_t opcode, flags;
    uint16_t id;
    uint32_t namespace_id;
    uint64_t reserved, metadata, prp[2];
    uint32_t words[6]; /* CDW10 to CDW15 */
};

struct completion {
    uint32_t result, reserved;
    uint16_t sq_head, sq_id, id;
    uint16_t status; /* bit 0 is the phase */
};
static_assert(sizeof(struct command) == 64 && sizeof(struct completion) == 16, "queue entries");

struct dataset_range {
    uint32_t attributes, blocks;
    uint64_t lba;
};

static struct dma {
    struct {
        alignas(PAGE) struct command commands[ENTRIES];
        alignas(PAGE) volatile struct completion completions[ENTRIES];
    } queues[2];
    uint8_t identity[PAGE];
    uint64_t page_lists[BLOCK_SLOTS_MAX][BLOCK_TRANSFER_BYTES / PAGE]; /* none crosses a page */
} *dma;
static uint64_t dma_bus;

static struct driver *self;
static struct registers regs;
static uint32_t doorbell_stride, shutdown_ms;
static uint32_t entries[2] = {ENTRIES, ENTRIES}; /* of each queue; a power of two */
static uint32_t submitted[2], completed[2];      /* running counts */
static bool is_flush[BLOCK_SLOTS_MAX];
static struct block_hardware units[BLOCK_UNITS_MAX];
static uint32_t namespace_ids[BLOCK_UNITS_MAX], unit_count;

#define BUS(member) (dma_bus + offsetof(struct dma, member))

static void send(uint32_t queue, const struct command *command)
{
    dma->queues[queue].commands[submitted[queue]++ % entries[queue]] = *command;
    reg_write(&regs, DOORBELLS + 2 * queue * doorbell_stride, submitted[queue] % entries[queue]);
}

static bool take(uint32_t queue, uint32_t *id_out, uint32_t *status_out)
{
    volatile struct completion *entry = &dma->queues[queue].completions[completed[queue] % entries[queue]];
    uint32_t status = entry->status;
    if ((status & 1) == completed[queue] / entries[queue] % 2)
        return false;
    *id_out = entry->id;
    *status_out = status >> 1;
    reg_write(&regs, DOORBELLS + (2 * queue + 1) * doorbell_stride, ++completed[queue] % entries[queue]);
    __atomic_thread_fence(__ATOMIC_ACQUIRE);
    return true;
}

static bool admin(struct command command)
{
    uint32_t id, status;
    send(ADMIN, &command);
    for (uint32_t us = 0; !take(ADMIN, &id, &status); us += POLL_US) {
        if (us > BLOCK_TIMEOUT_MS * 1000)
            driver_restart(self, "an admin command timed out");
        driver_sleep_us(POLL_US);
    }
    return status == 0;
}

static bool identify(uint32_t what, uint32_t namespace_id)
{
    return admin((struct command){
        .opcode = ADMIN_IDENTIFY, .namespace_id = namespace_id, .prp = {BUS(identity)}, .words = {what}});
}

/* PRP2: unused, the second page, or a list of all pages after the first. */
static uint64_t further_pages(uint32_t slot, uint64_t data, uint32_t bytes)
{
    if (bytes <= 2 * PAGE)
        return bytes > PAGE ? data + PAGE : 0;
    for (uint64_t page = 1; page * PAGE < bytes; page++)
        dma->page_lists[slot][page - 1] = data + page * PAGE;
    return BUS(page_lists[slot]);
}

/* The log of the whole controller, since one for each namespace is optional. */
static err_t ask_health(uint32_t slot, uint64_t page, uint64_t data)
{
    if (page != DISK_PAGE_NVME)
        return E_NOT_SUPPORTED;
    send(ADMIN, &(struct command){.opcode = ADMIN_GET_LOG,
                                  .id = (uint16_t)slot,
                                  .namespace_id = UINT32_MAX,
                                  .prp = {data},
                                  .words = {(DISK_PAGE_BYTES / 4 - 1) << 16 | LOG_HEALTH}});
    return E_OK;
}

static err_t submit(void *context, uint32_t slot, enum block_kind kind, uint64_t sector, uint64_t data, uint32_t bytes)
{
    const struct block_hardware *unit = context;
    struct command command = {.opcode = IO_FLUSH, .id = (uint16_t)slot, .namespace_id = namespace_ids[unit - units]};
    if (kind == BLOCK_HEALTH)
        return ask_health(slot, sector, data);
    if (kind == BLOCK_DISCARD) {
        struct dataset_range *range = block_data(slot);
        *range = (struct dataset_range){.blocks = bytes / unit->sector_bytes, .lba = block_lba(unit, sector)};
        command.opcode = IO_MANAGE_DATASET;
        command.prp[0] = data;
        command.words[1] = DATASET_DEALLOCATE;
    } else if (kind != BLOCK_FLUSH) {
        uint64_t lba = block_lba(unit, sector);
        command.opcode = kind == BLOCK_READ ? IO_READ : IO_WRITE;
        command.prp[0] = data;
        command.prp[1] = further_pages(slot, data, bytes);
        memcpy(command.words, &lba, sizeof lba);
        command.words[2] = bytes / unit->sector_bytes - 1;
        if (kind == BLOCK_COMMIT) /* a virtual disk may have gained a cache since it was identified */
            command.words[2] |= IO_FORCE_UNIT_ACCESS;
    }
    is_flush[slot] = kind == BLOCK_FLUSH;
    send(IO, &command);
    return E_OK;
}

static void fail(uint32_t slot, uint32_t status)
{
    bool busy = (status & STATUS_CODE) == STATUS_NOT_READY || (status & STATUS_CODE) == STATUS_INTERRUPTED;
    bool cache_lost = slot < BLOCK_SLOTS_MAX && is_flush[slot] && (status & STATUS_TYPE) == STATUS_MEDIA;
    bool final = (status & STATUS_DO_NOT_RETRY) || cache_lost;
    if (final || !busy)
        os_log_error("%s: a command failed with status 0x%x", self->name, status);
    if (final)
        block_done(slot, E_IO);
    else
        block_retry(slot, busy ? BLOCK_BUSY : BLOCK_TRANSIENT);
}

/* Section 7.6.2. Without it a drive counts an unsafe shutdown, and rebuilds its tables at the next start. */
static _Noreturn void shut_down(void)
{
    if (reg_read(&regs, CC) != UINT32_MAX) { /* not removed */
        reg_set(&regs, CC, CC_SHUTDOWN_NORMAL);
        reg_wait(&regs, CSTS, CSTS_SHUTDOWN, CSTS_SHUTDOWN_DONE, shutdown_ms);
    }
    driver_power_ready(self);
}

static void interrupt(void *context, uint64_t bits)
{
    uint32_t slot, status;
    while (take(IO, &slot, &status)) {
        if (status == 0)
            block_done(slot, E_OK);
        else
            fail(slot, status);
    }
    while (take(ADMIN, &slot, &status))
        block_done(slot, status == 0 ? E_OK : E_IO);
    if (bits & DRIVER_POWER_BIT)
        shut_down();
    if ((bits & DRIVER_TIMER_BIT) && (reg_read(&regs, CSTS) & CSTS_FATAL))
        driver_restart(self, "the controller reports a fatal error");
}

static bool wait_ready(uint32_t ready)
{
    return reg_wait(&regs, CSTS, CSTS_READY, ready, ((reg_read(&regs, CAP) >> 24) + 1) * 500);
}

static err_t reset(void)
{
    uint32_t high = reg_read(&regs, CAP_HIGH);
    if (high == UINT32_MAX)
        return E_IO;                                              /* still in a function reset, or removed */
    uint32_t most = (reg_read(&regs, CAP) & CAP_MAX_ENTRIES) + 1; /* it does not apply to the admin queue */
    if (!(high & CAP_HIGH_NVM) || (high & CAP_HIGH_MIN_PAGE) || most < 2)
        return E_NOT_SUPPORTED;
    while (entries[IO] > most)
        entries[IO] /= 2;
    doorbell_stride = 4u << (high & 15);
    if ((reg_read(&regs, CC) & CC_ENABLE) && !(reg_read(&regs, CSTS) & CSTS_FATAL))
        wait_ready(CSTS_READY); /* disabling a controller that is still starting is undefined */
    reg_write(&regs, CC, 0);
    if (!wait_ready(0))
        return E_TIMED_OUT;
    return driver_enable(self);
}

static err_t start_queues(void)
{
    const uint32_t io_queue = (entries[IO] - 1) << 16 | IO;
    reg_write(&regs, AQA, (ENTRIES - 1) << 16 | (ENTRIES - 1));
    reg_write64(&regs, ASQ, BUS(queues[ADMIN].commands));
    reg_write64(&regs, ACQ, BUS(queues[ADMIN].completions));
    reg_write(&regs, CC, CC_ENTRY_SIZES); /* some controllers take settings only while disabled */
    reg_write(&regs, CC, CC_ENTRY_SIZES | CC_ENABLE);
    if (!wait_ready(CSTS_READY))
        return E_TIMED_OUT;
    struct command count = {.opcode = ADMIN_SET_FEATURES, .words = {FEATURE_QUEUES, 0}};
    struct command completions = {.opcode = ADMIN_CREATE_CQ,
                                  .prp = {BUS(queues[IO].completions)},
                                  .words = {io_queue, QUEUE_CONTIGUOUS | QUEUE_INTERRUPTS}};
    struct command commands = {
        .opcode = ADMIN_CREATE_SQ, .prp = {BUS(queues[IO].commands)}, .words = {io_queue, IO << 16 | QUEUE_CONTIGUOUS}};
    return admin(count) && admin(completions) && admin(commands) ? E_OK : E_IO;
}

static void add_namespace(const struct block_hardware *controller, uint32_t id)
{
    struct block_hardware *unit = &units[unit_count];
    uint64_t blocks;
    *unit = *controller;
    unit->context = unit;
    if (!identify(IDENTIFY_NAMESPACE, id)) {
        namespace_ids[unit_count++] = id; /* it may hold the log, so it is listed, with no sectors */
        return;
    }
    memcpy(&blocks, dma->identity, sizeof blocks);
    if (blocks == 0)
        return;
    size_t index = (dma->identity[NAMESPACE_FORMAT] & 15) | (dma->identity[NAMESPACE_FORMAT] >> 1 & 0x30);
    const uint8_t *format = dma->identity + NAMESPACE_FORMATS + 4 * index;
    unit->read_only = dma->identity[NAMESPACE_ATTRIBUTES] & 1;
    if (format[0] || format[1])
        os_log_warning("%s: namespace %u has per-sector metadata, which is not supported", self->name, id);
    else if (block_set_size(unit, blocks, 1ull << (format[2] & 63)))
        namespace_ids[unit_count++] = id;
}

static err_t find_namespaces(void)
{
    struct block_hardware controller = {.times_out = true, .submit = submit, .interrupt = interrupt};
    uint32_t ids[BLOCK_UNITS_MAX] = {1}; /* NVMe 1.0 has no list */
    controller.slots = entries[IO] - 1;  /* a full queue has one free entry */
    if (!identify(IDENTIFY_CONTROLLER, 0))
        return E_IO;
    uint32_t max_transfer = dma->identity[CONTROLLER_MAX_TRANSFER];
    uint32_t shutdown_us;
    memcpy(&shutdown_us, dma->identity + CONTROLLER_SHUTDOWN_US, sizeof shutdown_us);
    shutdown_ms = (uint32_t)smaller(larger(shutdown_us / 1000, POWER_NOTICE_MS), SHUTDOWN_MAX_MS);
    controller.discard_bytes = dma->identity[CONTROLLER_COMMANDS] & COMMANDS_DATASET ? UINT64_MAX : 0;
    controller.transfer_bytes = max_transfer && max_transfer < 32 ? (uint64_t)PAGE << max_transfer : UINT64_MAX;
    block_set_text(controller.serial, dma->identity + CONTROLLER_SERIAL, 20);
    block_set_text(controller.identity, dma->identity + CONTROLLER_MODEL, 40);
    controller.commits = !(dma->identity[CONTROLLER_CACHE] & 1); /* without a volatile cache every write is durable */
    if (reg_read(&regs, VS) >= VERSION_1_1 && identify(IDENTIFY_ACTIVE, 0))
        memcpy(ids, dma->identity, sizeof ids);
    for (uint32_t i = 0; i < BLOCK_UNITS_MAX && ids[i]; i++)
        add_namespace(&controller, ids[i]);
    return E_OK;
}

const char driver_name[] = "nvme";

err_t driver_main(struct driver *driver)
{
    struct os_memory memory = {0};
    self = driver;
    err_t err = driver_dma(driver, sizeof *dma, &memory, &dma_bus);
    dma = memory.at;
    if (err == E_OK)
        err = registers_map(driver, 0, &regs);
    if (err == E_OK)
        err = reset();
    if (err == E_OK)
        err = driver_irq(driver, 0);
    if (err == E_OK)
        err = start_queues();
    if (err == E_OK)
        err = find_namespaces();
    if (err == E_OK)
        err = driver_power_watch(driver, shutdown_ms);
    if (err != E_OK)
        return err;
    return block_run_units(driver, units, unit_count);
}
