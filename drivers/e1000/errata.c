/* Workarounds by PCI id. QEMU needs none of them, so no test shows their effect. */
#include "errata.h"

#include <driver/intel_gigabit.h>

enum { IOSFPC = 0xf28, TARC0 = 0x3840, TARC1 = 0x3940, GCR = 0x5b00, GCR2 = 0x5b64 };
enum { RFCTL_NO_NFS_FILTER = 3 << 6, RFCTL_NO_IPV6_EXTENSIONS = 3 << 16, TCTL_MULTIPLE_REQUESTS = 1 << 28 };

static void change(const struct registers *r, uint32_t offset, uint32_t clear, uint32_t set)
{
    reg_write(r, offset, (reg_read(r, offset) & ~clear) | set);
}

/* Also the 82572. The transmit arbiter has reserved bits with required values. */
static void fix_82571(const struct registers *r)
{
    enum { DMA_CLOCK_GATING = 1 << 19 };
    uint32_t single_request = reg_read(r, TCTL) & TCTL_MULTIPLE_REQUESTS ? 0 : 1 << 28;
    change(r, TARC0, 15 << 27, 15 << 23 | 1);
    change(r, TARC1, 7 << 28, single_request | 7 << 24 | 1 << 22 | 1);
    reg_clear(r, CTRL_EXT, DMA_CLOCK_GATING);
    reg_set(r, RFCTL, RFCTL_NO_IPV6_EXTENSIONS); /* a malformed header can hang the receiver */
}

static void fix_82573_and_later(const struct registers *r)
{
    enum { L1_WITHOUT_L0S = 1 << 27 };
    reg_clear(r, TARC0, 15 << 27);
    reg_clear(r, CTRL, 1 << 29);
    change(r, CTRL_EXT, 1 << 23, 1 << 22);
    reg_set(r, GCR, L1_WITHOUT_L0S);
}

/* Also the 82583. Without this, lost PCI Express completions stall the transmitter. */
static void fix_82574(const struct registers *r)
{
    enum { RFCTL_NO_ACK_DETECTION = 1 << 12 };
    reg_set(r, TARC0, 1 << 26);
    reg_set(r, GCR, 1 << 22);
    reg_set(r, GCR2, 1);
    reg_set(r, RFCTL, RFCTL_NO_ACK_DETECTION); /* causes spurious interrupts with MSI-X */
}

static void fix_chipset(const struct registers *r)
{
    reg_set(r, RFCTL, RFCTL_NO_NFS_FILTER); /* the filter corrupts descriptors */
}

/* The I219 of the 100 and 200 series chipsets corrupts data and hangs with three DMA requests in flight. */
static void fix_early_i219(const struct registers *r)
{
    reg_set(r, IOSFPC, 1 << 16);
    change(r, TARC0, 3 << 28, 2 << 28);
}

void errata_apply(const struct registers *r, uint16_t device_id)
{
    switch (device_id) {
    case 0x105e:
    case 0x107d:
    case 0x10a4:
    case 0x10b9:
    case 0x10bc:
        fix_82571(r);
        break;
    case 0x108b:
    case 0x108c:
    case 0x109a:
        fix_82573_and_later(r);
        reg_set(r, RFCTL, RFCTL_NO_IPV6_EXTENSIONS);
        break;
    case 0x10d3:
    case 0x10f6:
    case 0x150c:
        fix_82573_and_later(r);
        fix_82574(r);
        break;
    case 0x0d53:
    case 0x0d55:
    case 0x156f:
    case 0x1570:
    case 0x15b7:
    case 0x15b8:
    case 0x15b9:
    case 0x15d6:
    case 0x15d7:
    case 0x15d8:
    case 0x15e3:
        fix_early_i219(r);
        fix_chipset(r);
        break;
    default:
        fix_chipset(r);
    }
}
