/* Reset of a device whose driver ended: its queues may still point at pages that belong to others by the time the next
 * driver turns bus mastering on again. A function-level reset starts at once. Without one, the port above the function
 * resets its link, but only when the next driver arrives: nothing uses the old mappings by then, and a device that gets
 * no further driver keeps running. Both resets clear the configuration, so that of the boot is put back. */
#include <kernel/arch.h>
#include <kernel/debug.h>

#include "../time/clock.h"
#include "pci.h"
#include "pci_quirks.h"

#define CAP_AF       0x13
#define PCIE_CAN_FLR (1u << 28)
#define PCIE_FLR     0x8000u
#define AF_CAN_FLR   0x0200u
#define RESET_NS     100000000ull
#define POWER_STATE  3u
#define WAKE_US      10000
#define FIRST_SAVED  3 /* the header's words from the cache line size on */
#define BIST_BYTE    0xff000000u

#define HOLD_NS      2000000ull     /* the standard asks for 1 ms */
#define LINK_DOWN_NS 20000000ull    /* until then, the port may still report the old link */
#define GIVE_UP_NS   60000000000ull /* the standard allows 1 s, but some devices need far longer */

enum { CLASS_STORAGE = 1, CLASS_NETWORK = 2, ROOT_PORT = 4, DOWNSTREAM_PORT = 6 };
enum { BRIDGE_CONTROL = 0x3e, BUS_RESET = 0x40 };
enum { LINK_STATUS = 0x12, LINK_ACTIVE = 0x2000 };
enum { HAS_SLOT = 0x100, SLOT_CONTROL = 0x18, SLOT_EVENTS = 0x1028 /* presence, link, and their interrupt */ };

/* Device Control (payload and read request sizes), Link Control, and from version 2 on Device Control 2. */
static const uint8_t express_controls[] = {0x08, 0x10, 0x28};

static uint32_t express_control_count(uint32_t address, uint32_t express)
{
    return !express ? 0 : (pci_read(address, express + 2, 2) & 15) < 2 ? 2 : 3;
}

static void save(uint32_t address, struct pci_saved *saved)
{
    uint32_t express = pci_capability(address, PCI_CAP_EXPRESS);
    for (uint32_t i = FIRST_SAVED; i < 16; i++)
        saved->header[i] = pci_read(address, 4 * i, 4);
    saved->header[FIRST_SAVED] &= ~BIST_BYTE;
    for (uint32_t i = 0; i < express_control_count(address, express); i++)
        saved->express[i] = (uint16_t)pci_read(address, express + express_controls[i], 2);
}

static void restore(uint32_t address, const struct pci_saved *saved)
{
    uint32_t express = pci_capability(address, PCI_CAP_EXPRESS);
    for (uint32_t i = 0; i < express_control_count(address, express); i++)
        pci_write(address, express + express_controls[i], 2, saved->express[i]);
    for (uint32_t i = FIRST_SAVED; i < 16; i++)
        pci_write(address, 4 * i, 4, saved->header[i]);
    pci_change(address, PCI_COMMAND, PCI_COMMAND_NO_INTX, true);
}

static bool is_alone_on_its_bus(uint32_t address)
{
    for (uint32_t other = 1; other < 256; other++)
        if (pci_read(address ^ other, PCI_VENDOR, 2) != 0xffff)
            return false;
    return true;
}

/* Only disk controllers and NICs qualify, because any other function may carry a console: a screen, a UART or a
 * keyboard. Firmware that listens to a slot's events would take the reset for a removal. */
static bool may_reset_bus(const struct device *d, uint32_t bridge)
{
    uint32_t express = bridge ? pci_capability(bridge, PCI_CAP_EXPRESS) : 0;
    if (!express || (d->info.class_code != CLASS_STORAGE && d->info.class_code != CLASS_NETWORK))
        return false;
    uint32_t flags = pci_read(bridge, express + 2, 2), type = flags >> 4 & 15;
    bool has_listener = (flags & HAS_SLOT) && (pci_read(bridge, express + SLOT_CONTROL, 2) & SLOT_EVENTS);
    return (type == ROOT_PORT || type == DOWNSTREAM_PORT) && !has_listener && is_alone_on_its_bus(d->pci_address);
}

static bool link_is_active(uint32_t port)
{
    return pci_read(port, pci_capability(port, PCI_CAP_EXPRESS) + LINK_STATUS, 2) & LINK_ACTIVE;
}

/* The configuration is saved now, because a function that has failed may no longer show it. */
void pci_reset_prepare(struct device *d, uint32_t bridge)
{
    save(d->pci_address, &d->reset);
    d->reset.port = may_reset_bus(d, bridge) ? bridge : 0;
    /* Ports of up to 5 GT/s need not report their link. QEMU's may claim to, and never do. */
    d->reset.port_reports_link = d->reset.port && link_is_active(bridge);
}

/* Firmware may have left the function in D3. Leaving that state can reset it. */
static void wake(struct device *d)
{
    uint32_t power = pci_capability(d->pci_address, PCI_CAP_POWER);
    if (!power || !(pci_read(d->pci_address, power + 4, 2) & POWER_STATE))
        return;
    pci_change(d->pci_address, power + 4, POWER_STATE, false);
    clock_spin_us(WAKE_US);
    restore(d->pci_address, &d->reset);
}

void pci_note_use(struct device *d)
{
    assert(d->reset.phase == RESET_NONE);
    if (!d->reset.used)
        wake(d);
    d->reset.used = true;
}

static bool start(uint32_t address)
{
    uint32_t pcie = pci_capability(address, PCI_CAP_EXPRESS), af = pci_capability(address, CAP_AF);
    if (pcie && (pci_read(address, pcie + 4, 4) & PCIE_CAN_FLR)) {
        pci_write(address, pcie + 8, 2, pci_read(address, pcie + 8, 2) | PCIE_FLR);
        return true;
    }
    if (af && (pci_read(address, af + 2, 2) & AF_CAN_FLR)) {
        pci_write(address, af + 4, 1, 1);
        return true;
    }
    return false;
}

static void enter(struct pci_saved *r, enum reset_phase phase, uint64_t wait_ns)
{
    r->phase = phase;
    r->ready_ns = time_now_ns() + wait_ns;
}

void pci_reset_begin(struct device *d)
{
    struct pci_saved *r = &d->reset;
    if (!r->used)
        return;
    assert(r->phase == RESET_NONE);
    r->used = false;
    if (pci_reset_is_unsafe(d->pci_address))
        return;
    if (start(d->pci_address))
        enter(r, RESET_SETTLING, RESET_NS);
    else if (r->port)
        enter(r, RESET_BUS_DUE, 0);
}

/* A function that is late keeps its phase, so the next driver finds it ready and does not reset it again. */
err_t device_reset_advance(struct device *d)
{
    struct pci_saved *r = &d->reset;
    if (r->phase == RESET_NONE)
        return E_OK;
    if (time_now_ns() < r->ready_ns)
        return E_AGAIN;
    if (r->phase == RESET_BUS_DUE) {
        klog("devices: resetting the bus of the device at %x", d->info.location);
        pci_change(r->port, BRIDGE_CONTROL, BUS_RESET, true);
        enter(r, RESET_BUS_HELD, HOLD_NS);
    } else if (r->phase == RESET_BUS_HELD) {
        pci_change(r->port, BRIDGE_CONTROL, BUS_RESET, false);
        enter(r, RESET_TRAINING, LINK_DOWN_NS);
    } else if (r->phase == RESET_TRAINING && (!r->port_reports_link || link_is_active(r->port))) {
        enter(r, RESET_SETTLING, RESET_NS);
    } else if (r->phase == RESET_SETTLING && pci_read(d->pci_address, PCI_COMMAND, 4) != UINT32_MAX) {
        restore(d->pci_address, r);
        r->phase = RESET_NONE;
        return E_OK;
    }
    return time_now_ns() < r->ready_ns + GIVE_UP_NS ? E_AGAIN : E_TIMED_OUT;
}
