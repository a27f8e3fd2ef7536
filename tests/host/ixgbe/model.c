/* The model behind reg_read and reg_write. It shares no definitions with the driver. */
#include "model.h"

#include <test/check.h>

enum {
    CTRL = 0,
    ESDP = 0x20,
    EICR = 0x800,
    EIMS = 0x880,
    EIMC = 0x888,
    GPIE = 0x898,
    IVAR = 0x900,
    IVAR_MISC = 0xa00,
    RDBAL = 0x1000,
    RDLEN = 0x1008,
    RDH = 0x1010,
    SRRCTL = 0x1014,
    RDT = 0x1018,
    RXDCTL = 0x1028,
    RDRXCTL = 0x2f00,
    RXCTRL = 0x3000,
    HLREG0 = 0x4240,
    MAXFRS = 0x4268,
    AUTOC = 0x42a0,
    LINKS = 0x42a4,
    AUTOC2 = 0x42a8,
    DMATXCTL = 0x4a80,
    FCTRL = 0x5080,
    TDBAL = 0x6000,
    TDLEN = 0x6008,
    TDH = 0x6010,
    TDT = 0x6018,
    TXDCTL = 0x6028,
    SECRXCTRL = 0x8d00,
    SECRXSTAT = 0x8d04,
    RAL = 0xa200,
    RAH = 0xa204,
    BAR_BYTES = 0x20000
};

#define REG(offset)    registers[(offset) / 4]
#define BIT(offset, n) (REG(offset) >> (n) & 1)

static uint32_t registers[BAR_BYTES / 4];
static uint32_t eec = 0x10010;
static uint64_t since_reset_us;
static uint32_t enabling; /* the queue whose enable bit appears after the next wait */
static bool uses_msix, hangs, was_reset, bus_master, interrupt;

void model_power_on(bool msix, bool reset_hangs)
{
    uses_msix = msix;
    hangs = reset_hangs;
    REG(RXCTRL) = 1;
    REG(RDBAL) = 0xdead0000;
    REG(EIMS) = 0xffff;
}

void model_be_x553(void)
{
    eec = 0x15ff8;
}

uint32_t model_frame_limit(void)
{
    return BIT(HLREG0, 2) ? REG(MAXFRS) >> 16 : 1518;
}

static void begin_reset(uint32_t control)
{
    CHECK(REG(EIMS) == 0 && !BIT(RXCTRL, 0));
    memset(registers, 0, sizeof registers);
    REG(CTRL) = control;
    REG(ESDP) = 8;
    was_reset = true;
    since_reset_us = 0;
}

void driver_sleep_us(uint32_t us)
{
    since_reset_us += us;
    if (was_reset && !hangs && since_reset_us > 5000)
        REG(CTRL) = 0;
    if (was_reset && !BIT(eec, 9) && since_reset_us > 150000) {
        REG(eec) = 1 << 9;
        REG(RDRXCTL) = 1 << 3 | 8 << 17;
        REG(AUTOC2) = 1 << 28;
        REG(RAL) = (uint32_t)MODEL_MAC;
        REG(RAH) = MODEL_MAC >> 32;
    }
    if (enabling)
        REG(enabling) |= 1 << 25;
    enabling = 0;
    REG(SECRXSTAT) = BIT(SECRXCTRL, 1);
}

err_t driver_enable(struct driver *driver)
{
    CHECK(was_reset);
    bus_master = true;
    return E_OK;
}

bool driver_uses_msix(const struct driver *driver)
{
    return uses_msix;
}

err_t registers_map(struct driver *driver, uint32_t bar, struct registers *registers_out)
{
    return bar == 0 ? E_OK : E_NOT_FOUND;
}

uint32_t reg_read(const struct registers *r, uint32_t offset)
{
    CHECK(offset % 4 == 0 && offset < BAR_BYTES && (!was_reset || since_reset_us >= 1000));
    return REG(offset);
}

static void check_order(uint32_t offset, uint32_t value)
{
    uint32_t queue = offset & 0xf000;
    CHECK(BIT(eec, 9) || offset == CTRL || offset == EIMC || offset == RXCTRL);
    if (offset == RXDCTL || offset == TXDCTL)
        CHECK(REG(queue) % 128 == 0 && REG(queue + 8) > 0 && REG(queue + 8) % 128 == 0);
    if (offset == TXDCTL && (value >> 25 & 1))
        CHECK(BIT(DMATXCTL, 0) && (value & 0x7f) > 0);
    if ((offset == RDT || offset == TDT) && value != 0)
        CHECK(BIT(queue + 0x28, 25) && value < REG(queue + 8) / 16);
    if (offset == FCTRL || offset == SRRCTL)
        CHECK(!BIT(RXCTRL, 0));
    if (offset == RXCTRL && (value & 1))
        CHECK(BIT(SECRXSTAT, 0) && BIT(HLREG0, 1) && BIT(RDRXCTL, 1) && (REG(RDRXCTL) >> 17 & 0x31f) == 0x300);
}

void reg_write(const struct registers *r, uint32_t offset, uint32_t value)
{
    uint32_t old = reg_read(r, offset);
    check_order(offset, value);
    if (offset == CTRL && (value >> 26 & 1))
        begin_reset(value);
    else if (offset == EIMC || offset == EICR)
        REG(offset == EIMC ? EIMS : EICR) &= ~value;
    else if ((offset == RXDCTL || offset == TXDCTL) && (value >> 25 & 1))
        enabling = offset;
    else
        REG(offset) = offset == EIMS ? old | value : value;
}

static void raise_cause(uint32_t cause, uint32_t allocation)
{
    CHECK(BIT(GPIE, 4) == uses_msix);
    interrupt |= (allocation & 0xff) == 0x80 && BIT(EIMS, cause) && !BIT(EICR, cause);
    REG(EICR) |= 1u << cause;
}

bool model_take_interrupt(void)
{
    bool was = interrupt;
    interrupt = false;
    return was;
}

void model_set_link(bool up)
{
    REG(LINKS) = (uint32_t)up << 30 | 3 << 28;
    raise_cause(20, uses_msix ? REG(IVAR_MISC) >> 8 : 0x80);
}

bool model_accepts_all(void)
{
    return BIT(FCTRL, 9);
}

bool model_sfp_link_on(void)
{
    return !BIT(ESDP, 3) && (REG(AUTOC) >> 13 & 7) == 3 && REG(AUTOC2) >> 28 == 0;
}

static uint64_t *next_descriptor(uint32_t base, uint32_t length, uint32_t head)
{
    uint64_t *descriptor = (uint64_t *)(REG(base) | (uint64_t)REG(base + 4) << 32) + 2ull * REG(head);
    CHECK(bus_master);
    REG(head) = (REG(head) + 1) % (REG(length) / 16);
    return descriptor;
}

bool model_receive(const uint8_t *frame, uint32_t bytes, bool last_part)
{
    CHECK(BIT(RXCTRL, 0) && !BIT(SECRXCTRL, 1) && BIT(RAH, 31) && BIT(FCTRL, 10));
    CHECK((REG(SRRCTL) >> 25 & 7) == 1 && (REG(SRRCTL) & 31) * 1024 >= bytes);
    if (REG(RDH) == REG(RDT))
        return false;
    uint64_t *descriptor = next_descriptor(RDBAL, RDLEN, RDH);
    CHECK(!(descriptor[1] & 1));
    memcpy((void *)descriptor[0], frame, bytes);
    descriptor[0] = 0; /* the write-back replaces the address */
    descriptor[1] = (uint64_t)bytes << 32 | (last_part ? 3 : 1);
    raise_cause(0, REG(IVAR));
    return true;
}

uint32_t model_transmit(uint8_t *frame)
{
    if (REG(TDH) == REG(TDT))
        return 0;
    uint64_t *descriptor = next_descriptor(TDBAL, TDLEN, TDH);
    uint32_t bytes = descriptor[1] & 0xffff;
    CHECK((descriptor[1] >> 20 & 0xffff) == 0x02b3); /* not done; DEXT, RS, IFCS, EOP; a data descriptor */
    CHECK(descriptor[1] >> 46 == bytes && BIT(HLREG0, 0));
    memcpy(frame, (void *)descriptor[0], bytes);
    descriptor[1] = 1ull << 32;
    raise_cause(0, REG(IVAR) >> 8);
    return bytes;
}
