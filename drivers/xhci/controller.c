/* xHCI registers. Commands and control transfers are rare, so the driver waits for each. */
#include "controller.h"

#include <driver/registers.h>

enum { CAPLENGTH = 0x00, HCSPARAMS1 = 0x04, HCSPARAMS2 = 0x08, HCCPARAMS1 = 0x10, DBOFF = 0x14, RTSOFF = 0x18 };
enum { USBCMD = 0x00, USBSTS = 0x04, PAGESIZE = 0x08, CRCR = 0x18, DCBAAP = 0x30, CONFIG = 0x38, PORTSC = 0x400 };
enum { IMAN = 0x20, ERSTSZ = 0x28, ERSTBA = 0x30, ERDP = 0x38 };
enum { HCC_64_BIT = 1, HCC_LARGE_CONTEXTS = 4, CMD_RUN = 1, CMD_RESET = 2, CMD_INTERRUPTS = 4 };
enum {
    STS_HALTED = 1,
    STS_EVENT = 8,
    STS_NOT_READY = 1 << 11,
    STS_FATAL = 1 << 12 | 1 << 2,
    IMAN_PENDING = 1,
    IMAN_ENABLE = 2,
    ERDP_BUSY = 8
};
enum {
    PORT_CONNECTED = 1,
    PORT_ENABLED = 2,
    PORT_RESET = 1 << 4,
    PORT_POWER = 1 << 9,
    PORT_PLUG_CHANGES = 3 << 17,
    PORT_CHANGES = 0x7f << 17
};
enum { LEGACY_SUPPORT = 1, LEGACY_FIRMWARE = 1 << 16, LEGACY_OS = 1 << 24, LEGACY_SMI_ENABLES = 0xe011 };
enum { CODE_SUCCESS = 1, CODE_SHORT = 13, EVENTS = 256, SCRATCH_MAX = 1024, WAIT_MS = 5000, POWER_US = 20000 };

static struct dma {
    uint64_t scratch_pages[SCRATCH_MAX];
    struct trb events[EVENTS], commands[RING_ENTRIES];
    uint64_t contexts[SLOTS_MAX + 1];
    uint64_t event_segment[2]; /* address and entries */
} *dma;
static uint64_t dma_bus;

static struct driver *self;
static struct registers regs, operational, runtime, doorbells;
static struct ring commands;
static uint32_t events_taken;
static void (*on_received)(uint32_t slot, bool good);
static struct outcome {
    bool done, good;
    uint32_t slot;
} last_command, last_transfer;

#define BUS(member) (dma_bus + offsetof(struct dma, member))

static void ring_store(struct ring *ring, struct trb trb)
{
    struct trb *entry = &ring->entries[ring->count % RING_ENTRIES];
    uint32_t cycle = 1 - ring->count++ / RING_ENTRIES % 2;
    entry->parameter = trb.parameter;
    entry->status = trb.status;
    __atomic_store_n(&entry->control, trb.control | cycle, __ATOMIC_RELEASE);
}

void ring_push(struct ring *ring, struct trb trb)
{
    ring_store(ring, trb);
    if (ring->count % RING_ENTRIES == RING_ENTRIES - 1)
        ring_store(ring, (struct trb){ring->bus, 0, TRB_LINK | TRB_TOGGLE});
}

static bool handle_event(void)
{
    const struct trb *event = &dma->events[events_taken % EVENTS];
    uint32_t control = __atomic_load_n(&event->control, __ATOMIC_ACQUIRE);
    if ((control & TRB_CYCLE) == events_taken / EVENTS % 2)
        return false;
    events_taken++;
    uint32_t type = control & TRB_TYPE_MASK, slot = control >> 24, code = event->status >> 24;
    struct outcome outcome = {true, code == CODE_SUCCESS || code == CODE_SHORT, slot};
    if (slot > SLOTS_MAX)
        driver_restart(self, "an event names a slot that does not exist");
    if (type == TRB_COMMAND_DONE)
        last_command = outcome;
    else if (type == TRB_TRANSFER_DONE && (control >> 16 & 31) == CONTROL_ENDPOINT)
        last_transfer = outcome;
    else if (type == TRB_TRANSFER_DONE)
        on_received(slot, outcome.good);
    return true;
}

void controller_handle_events(void)
{
    if (reg_read(&operational, USBSTS) & (STS_HALTED | STS_FATAL))
        driver_restart(self, "the controller stopped");
    reg_write(&operational, USBSTS, STS_EVENT);
    reg_write(&runtime, IMAN, IMAN_PENDING | IMAN_ENABLE);
    for (uint32_t n = 0; n < EVENTS && handle_event(); n++)
        continue;
    reg_write64(&runtime, ERDP, BUS(events[events_taken % EVENTS]) | ERDP_BUSY);
}

void controller_doorbell(uint32_t slot, uint32_t endpoint)
{
    reg_write(&doorbells, 4 * slot, endpoint);
}

static bool run(uint32_t slot, uint32_t endpoint, struct outcome *outcome)
{
    *outcome = (struct outcome){0};
    controller_doorbell(slot, endpoint);
    for (uint32_t ms = 0; ms < WAIT_MS && !outcome->done; ms++) {
        driver_sleep_us(1000);
        controller_handle_events();
    }
    return outcome->done;
}

uint32_t controller_command(uint32_t type, uint32_t slot, uint64_t parameter)
{
    ring_push(&commands, (struct trb){parameter, 0, type | slot << 24});
    if (!run(0, 0, &last_command))
        driver_restart(self, "a command timed out");
    return last_command.good ? last_command.slot : 0;
}

bool controller_control_transfer(uint32_t slot)
{
    return run(slot, CONTROL_ENDPOINT, &last_transfer) && last_transfer.good && last_transfer.slot == slot;
}

uint32_t controller_context_bytes(void)
{
    return reg_read(&regs, HCCPARAMS1) & HCC_LARGE_CONTEXTS ? 64 : 32;
}

void controller_set_context(uint32_t slot, uint64_t bus)
{
    dma->contexts[slot] = bus;
}

static uint32_t port_register(uint32_t port)
{
    return PORTSC + 16 * (port - 1);
}

uint32_t root_port_count(void)
{
    return reg_read(&regs, HCSPARAMS1) >> 24;
}

/* The port reports no further change until all its change bits are clear. */
bool root_port_changed(uint32_t port)
{
    uint32_t changes = reg_read(&operational, port_register(port)) & PORT_CHANGES;
    if (changes)
        reg_write(&operational, port_register(port), PORT_POWER | changes);
    return changes & PORT_PLUG_CHANGES;
}

bool root_port_connected(uint32_t port)
{
    return reg_read(&operational, port_register(port)) & PORT_CONNECTED;
}

enum usb_speed root_port_reset(uint32_t port)
{
    reg_write(&operational, port_register(port), PORT_POWER | PORT_RESET);
    bool enabled = reg_wait(&operational, port_register(port), PORT_RESET | PORT_ENABLED, PORT_ENABLED, WAIT_MS);
    uint32_t speed = reg_read(&operational, port_register(port)) >> 10 & 15;
    root_port_changed(port);
    return enabled && speed <= SPEED_HIGH ? speed : SPEED_NONE;
}

static void take_from_firmware(void)
{
    for (uint32_t at = 0, step = reg_read(&regs, HCCPARAMS1) >> 16; step && at + 4 * step + 8 <= regs.bytes;
         step = reg_read(&regs, at) >> 8 & 0xff) {
        at += 4 * step;
        if ((reg_read(&regs, at) & 0xff) != LEGACY_SUPPORT)
            continue;
        reg_set(&regs, at, LEGACY_OS);
        if (!reg_wait(&regs, at, LEGACY_FIRMWARE, 0, WAIT_MS))
            reg_clear(&regs, at, LEGACY_FIRMWARE); /* some firmware never answers */
        reg_clear(&regs, at + 4, LEGACY_SMI_ENABLES);
    }
}

static struct registers registers_from(uint32_t offset)
{
    if (offset >= regs.bytes)
        driver_restart(self, "the controller's register offsets are invalid");
    return (struct registers){regs.base + offset, regs.bytes - offset};
}

static err_t reset(void)
{
    operational = registers_from(reg_read(&regs, CAPLENGTH) & 0xff);
    runtime = registers_from(reg_read(&regs, RTSOFF) & ~31u);
    doorbells = registers_from(reg_read(&regs, DBOFF) & ~3u);
    self->dma_below_4g = !(reg_read(&regs, HCCPARAMS1) & HCC_64_BIT);
    take_from_firmware();
    reg_wait(&operational, USBSTS, STS_NOT_READY, 0, WAIT_MS);
    reg_clear(&operational, USBCMD, CMD_RUN);
    reg_wait(&operational, USBSTS, STS_HALTED, STS_HALTED, WAIT_MS);
    reg_write(&operational, USBCMD, CMD_RESET);
    driver_sleep_us(1000); /* some controllers hang on an earlier access */
    if (!reg_wait(&operational, USBCMD, CMD_RESET, 0, WAIT_MS) ||
        !reg_wait(&operational, USBSTS, STS_NOT_READY, 0, WAIT_MS))
        return E_TIMED_OUT;
    if (!(reg_read(&operational, PAGESIZE) & 1))
        return E_NOT_SUPPORTED;
    return driver_enable(self);
}

static err_t give_memory(void)
{
    struct os_memory memory;
    uint32_t parameters = reg_read(&regs, HCSPARAMS2), scratch = (parameters >> 21 & 31) << 5 | parameters >> 27;
    uint32_t slots = reg_read(&regs, HCSPARAMS1) & 0xff, own_pages = sizeof *dma / PAGE_BYTES + 1;
    err_t err = driver_dma(self, (own_pages + scratch) * PAGE_BYTES, &memory, &dma_bus);
    if (err != E_OK)
        return err;
    dma = memory.at;
    for (uint32_t i = 0; i < scratch; i++)
        dma->scratch_pages[i] = dma_bus + (own_pages + i) * PAGE_BYTES;
    dma->contexts[0] = scratch ? BUS(scratch_pages) : 0;
    dma->event_segment[0] = BUS(events);
    dma->event_segment[1] = EVENTS;
    commands = (struct ring){dma->commands, BUS(commands), 0};
    reg_write(&operational, CONFIG, slots < SLOTS_MAX ? slots : SLOTS_MAX);
    reg_write64(&operational, DCBAAP, BUS(contexts));
    reg_write64(&operational, CRCR, BUS(commands) | TRB_CYCLE);
    reg_write(&runtime, ERSTSZ, 1);
    reg_write64(&runtime, ERDP, BUS(events));
    reg_write64(&runtime, ERSTBA, BUS(event_segment));
    return E_OK;
}

err_t controller_start(struct driver *driver, void (*received)(uint32_t slot, bool good))
{
    self = driver;
    on_received = received;
    err_t err = registers_map(driver, 0, &regs);
    if (err == E_OK)
        err = reset();
    if (err == E_OK)
        err = give_memory();
    if (err == E_OK)
        err = driver_irq(driver, 0);
    if (err != E_OK)
        return err;
    reg_write(&runtime, IMAN, IMAN_ENABLE);
    reg_write(&operational, USBCMD, CMD_RUN | CMD_INTERRUPTS);
    for (uint32_t port = 1; port <= root_port_count(); port++)
        reg_write(&operational, port_register(port), PORT_POWER);
    driver_sleep_us(POWER_US);
    return E_OK;
}
