/* VMware's paravirtual SCSI adapter: one page of requests, one of completions, and one with their running counts. */
#include <driver/registers.h>
#include <driver/scsi.h>
#include <string.h>

enum {
    COMMAND = 0x0,
    COMMAND_DATA = 0x4,
    COMMAND_STATUS = 0x8,
    INTERRUPT_STATUS = 0x100c,
    INTERRUPT_MASK = 0x2010,
    KICK_OTHER = 0x3014,
    KICK_READ_WRITE = 0x4018,
    REGISTER_BYTES = 0x8000
};
enum { COMMAND_RESET = 1, COMMAND_SET_UP_RINGS = 3, INTERRUPT_COMPLETIONS = 3, RING_PAGES_MAX = 32, TARGETS = 65 };
enum { NO_DATA = 1 << 2, TO_HOST = 1 << 3, TO_DEVICE = 1 << 4, SIMPLE_TAG = 0x20, READ_16 = 0x88, WRITE_16 = 0x8a };
enum {
    HOST_OK = 0x00,
    HOST_UNDERRUN = 0x0c,
    HOST_WRONG_LENGTH = 0x12,
    HOST_SENT_RESET = 0x22,
    HOST_RECEIVED_RESET = 0x23,
    HOST_DEVICE_RESET = 0x25,
    HOST_QUEUE_ABORTED = 0x26
};

struct pvscsi_request {
    uint64_t context, data, data_bytes, sense;
    uint32_t sense_bytes, flags;
    uint8_t cdb[SCSI_CDB_BYTES], cdb_bytes, lun[8], tag, bus, target, unused[60];
};

struct pvscsi_completion {
    uint64_t context, data_bytes;
    uint32_t sense_bytes;
    uint16_t host_status, status;
    uint32_t unused[2];
};
static_assert(sizeof(struct pvscsi_request) == 128 && sizeof(struct pvscsi_completion) == 32, "pvscsi layout");

enum {
    REQUESTS = PAGE_BYTES / sizeof(struct pvscsi_request),
    COMPLETIONS = PAGE_BYTES / sizeof(struct pvscsi_completion),
    SLOTS = REQUESTS - 1 /* so the request ring never fills */
};

static struct dma {
    struct pvscsi_request requests[REQUESTS];
    struct pvscsi_completion completions[COMPLETIONS];
    struct {
        uint32_t produced, consumed, entries_log2;
    } request_counts, completion_counts;
    alignas(PAGE_BYTES) uint8_t sense[SLOTS][SCSI_SENSE_BYTES];
} *dma;
static uint64_t dma_bus;

static struct driver *self;
static struct registers regs;
static uint32_t produced, consumed;
static struct {
    bool in_flight;
    uint32_t bytes;
} slots[SLOTS];

#define BUS(member) (dma_bus + offsetof(struct dma, member))

/* The top three bits of the operation code give the length. */
static uint8_t cdb_bytes(uint8_t operation)
{
    static const uint8_t lengths[] = {6, 10, 10, 16, 16, 12, 16, 16};
    return lengths[operation >> 5];
}

static err_t send(uint32_t slot, const struct scsi_command *c)
{
    struct pvscsi_request *request = &dma->requests[produced++ % REQUESTS];
    const uint32_t direction = c->reads ? TO_HOST : TO_DEVICE;
    *request = (struct pvscsi_request){.context = slot + 1, /* 0 is not allowed */
                                       .data = c->bytes ? c->data : 0,
                                       .data_bytes = c->bytes,
                                       .sense = BUS(sense[slot]),
                                       .sense_bytes = SCSI_SENSE_BYTES,
                                       .flags = c->bytes ? direction : NO_DATA,
                                       .cdb_bytes = cdb_bytes(c->cdb[0]),
                                       .lun = {c->lun[0], c->lun[1]},
                                       .tag = SIMPLE_TAG,
                                       .target = c->target};
    memcpy(request->cdb, c->cdb, SCSI_CDB_BYTES);
    memset(dma->sense[slot], 0, SCSI_SENSE_BYTES);
    slots[slot].in_flight = true;
    slots[slot].bytes = c->bytes;
    __atomic_store_n(&dma->request_counts.produced, produced, __ATOMIC_RELEASE);
    reg_write(&regs, c->cdb[0] == READ_16 || c->cdb[0] == WRITE_16 ? KICK_READ_WRITE : KICK_OTHER, 0);
    return E_OK;
}

static enum scsi_delivery delivery_of(uint16_t host_status)
{
    switch (host_status) {
    case HOST_OK:
    case HOST_UNDERRUN:
    case HOST_WRONG_LENGTH:
        return SCSI_DELIVERED;
    case HOST_SENT_RESET:
    case HOST_RECEIVED_RESET:
    case HOST_DEVICE_RESET:
        return SCSI_WAS_RESET;
    case HOST_QUEUE_ABORTED:
        return SCSI_ADAPTER_BUSY;
    default:
        return SCSI_UNDELIVERED;
    }
}

static void complete(const struct pvscsi_completion *done)
{
    const uint64_t slot = done->context - 1;
    if (slot >= SLOTS || !slots[slot].in_flight)
        driver_restart(self, "the device corrupted its completion ring");
    slots[slot].in_flight = false;
    /* A successful command may report no length at all. */
    const bool is_short = done->host_status != HOST_OK || (done->data_bytes && done->data_bytes < slots[slot].bytes);
    const struct scsi_result result = {delivery_of(done->host_status), done->host_status, (uint8_t)done->status,
                                       is_short, dma->sense[slot]};
    scsi_done((uint32_t)slot, &result);
}

static void collect(void)
{
    while (consumed != __atomic_load_n(&dma->completion_counts.produced, __ATOMIC_ACQUIRE)) {
        const struct pvscsi_completion done = dma->completions[consumed++ % COMPLETIONS];
        __atomic_store_n(&dma->completion_counts.consumed, consumed, __ATOMIC_RELEASE);
        complete(&done);
    }
}

static uint64_t acknowledge(void)
{
    reg_write(&regs, INTERRUPT_STATUS, reg_read(&regs, INTERRUPT_STATUS));
    return 0;
}

static void write_page_list(uint64_t only_page)
{
    for (uint32_t n = 0; n < RING_PAGES_MAX; n++) {
        const uint64_t number = n == 0 ? only_page / PAGE_BYTES : 0;
        reg_write(&regs, COMMAND_DATA, (uint32_t)number);
        reg_write(&regs, COMMAND_DATA, (uint32_t)(number >> 32));
    }
}

static err_t set_up_rings(void)
{
    const uint64_t counts_page = BUS(request_counts) / PAGE_BYTES;
    reg_write(&regs, COMMAND, COMMAND_SET_UP_RINGS);
    reg_write(&regs, COMMAND_DATA, 1); /* pages of requests */
    reg_write(&regs, COMMAND_DATA, 1); /* pages of completions */
    reg_write(&regs, COMMAND_DATA, (uint32_t)counts_page);
    reg_write(&regs, COMMAND_DATA, (uint32_t)(counts_page >> 32));
    write_page_list(BUS(requests));
    write_page_list(BUS(completions));
    (void)reg_read(&regs, COMMAND_STATUS); /* the writes have arrived */
    const uint32_t log2 = __atomic_load_n(&dma->request_counts.entries_log2, __ATOMIC_ACQUIRE);
    return log2 == (uint32_t)__builtin_ctz(REQUESTS) ? E_OK : E_IO;
}

/* VMware has I/O ports in BAR 0; QEMU has the registers there. */
static err_t map_registers(void)
{
    for (uint32_t bar = 0; bar < DEVICE_BARS; bar++)
        if (self->info.bar_bytes[bar] >= REGISTER_BYTES)
            return registers_map(self, bar, &regs);
    return E_NOT_SUPPORTED;
}

const char driver_name[] = "pvscsi";

err_t driver_main(struct driver *driver)
{
    static const struct scsi_adapter adapter = {
        .slots = SLOTS, .transfer_bytes = BLOCK_TRANSFER_BYTES, .targets = TARGETS, .send = send, .collect = collect};
    struct os_memory memory;
    self = driver;
    driver->acknowledge = acknowledge;
    err_t err = map_registers();
    if (err == E_OK)
        err = driver_dma(driver, sizeof *dma, &memory, &dma_bus);
    if (err != E_OK)
        return err;
    dma = memory.at;
    reg_write(&regs, INTERRUPT_MASK, 0);
    reg_write(&regs, COMMAND, COMMAND_RESET);
    err = driver_enable(driver);
    if (err == E_OK)
        err = driver_irq(driver, 0);
    if (err == E_OK)
        err = set_up_rings();
    if (err != E_OK)
        return err;
    reg_write(&regs, INTERRUPT_MASK, INTERRUPT_COMPLETIONS);
    return scsi_run(driver, &adapter);
}
