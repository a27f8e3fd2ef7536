/* The TCO timer of Intel's chipsets. It counts down in ticks of 0.6 s, and resets the machine unless NO_REBOOT is set.
 * Most chipsets count down twice before they do, but not all, so one countdown gets the whole time-out.
 *
 *   Chipsets                      The ports are named by     NO_REBOOT is in
 *   ICH6 to C610                  the LPC bridge             the root complex's registers
 *   C230, C620, Atom C3000        the SMBus controller       the sideband registers
 *   C240, C740 and later ones     the SMBus controller       the timer's control register */
#include "board.h"
#include "watchdog.h"

enum { CHIPSET_SLOT = 31, LPC = 0, SIDEBAND_BRIDGE = 1, SMBUS = 4 };
enum { PCI_VENDOR = 0, PCI_DEVICE = 2, PCI_CLASS = 0x0a, PCI_BAR = 0x10 };
enum { INTEL = 0x8086, CLASS_LPC = 0x0601, CLASS_SMBUS = 0x0c05 };
enum { RELOAD = 0, STATUS_1 = 4, STATUS_2 = 6, CONTROL = 8, INITIAL_TICKS = 0x12 };
enum { FIRST_TIMEOUT = 1 << 3, SECOND_TIMEOUT = 1 << 1, BOOT_FAILED = 1 << 2, TICKS_MASK = 0x3ff, TICK_MS = 600 };
enum { HALT = 1 << 11, NMI_NOW = 1 << 8 /* writing back a 1 would toggle the NMI */ };

static uint64_t bus;
static uint32_t ports, no_reboot_bit;
static struct board_register no_reboot;
static bool is_on_lpc;

static struct board_register config(uint32_t function, uint32_t offset, uint16_t width)
{
    return (struct board_register){REGISTER_MEMORY, width, bus + (CHIPSET_SLOT << 15 | function << 12 | offset)};
}

static struct board_register timer(uint32_t offset)
{
    return (struct board_register){REGISTER_PORT, 2, ports + offset};
}

static bool is_intel(uint32_t function, uint32_t class_code)
{
    return board_read(config(function, PCI_VENDOR, 2)) == INTEL &&
           board_read(config(function, PCI_CLASS, 2)) == class_code;
}

static bool find_on_lpc(void)
{
    enum { ACPI_BASE = 0x40, TCO_OFFSET = 0x60, ROOT_COMPLEX = 0xf0, ENABLED = 1, GENERAL_CONTROL = 0x3410 };
    const uint32_t id = board_read(config(LPC, PCI_DEVICE, 2)), root = board_read(config(LPC, ROOT_COMPLEX, 4));
    const uint32_t acpi_ports = board_read(config(LPC, ACPI_BASE, 4)) & 0xff80;
    const bool is_early_atom = (id & ~3u) == 0x1f38 || id == 0x0f1c || id == 0x229c; /* their registers differ */
    ports = acpi_ports + TCO_OFFSET;
    no_reboot = (struct board_register){REGISTER_MEMORY, 4, (root & ~0x3fffu) + GENERAL_CONTROL};
    no_reboot_bit = 1 << 5;
    return acpi_ports && (root & ENABLED) && !is_early_atom;
}

/* Firmware hides the bridge, which then ignores every access but the one that reveals it. */
static bool find_in_sideband(uint32_t offset)
{
    const struct board_register hide = config(SIDEBAND_BRIDGE, 0xe1, 1);
    const bool is_hidden = board_read(config(SIDEBAND_BRIDGE, PCI_VENDOR, 2)) != INTEL;
    if (is_hidden)
        board_write(hide, 0);
    const uint32_t low = board_read(config(SIDEBAND_BRIDGE, PCI_BAR, 4)) & ~15u;
    const uint32_t high = board_read(config(SIDEBAND_BRIDGE, PCI_BAR + 4, 4));
    if (is_hidden)
        board_write(hide, 1);
    no_reboot = (struct board_register){REGISTER_MEMORY, 4, (uint64_t)low + offset};
    no_reboot_bit = 1 << 1;
    return low && !high;
}

static bool find_on_smbus(void)
{
    enum { TCO_BASE = 0x50, TCO_CONTROL = 0x54, ENABLED = 1 << 8 };
    ports = board_read(config(SMBUS, TCO_BASE, 4)) & 0xffe0;
    if (!ports || !(board_read(config(SMBUS, TCO_CONTROL, 4)) & ENABLED))
        return false;
    switch (board_read(config(SMBUS, PCI_DEVICE, 2))) {
    case 0x19df: /* Atom C3000 */
        return find_in_sideband(0xcf000c);
    case 0xa1a3: /* C620 */
    case 0xa223:
    case 0xa123: /* C230, the 100 and 200 series, and their derivatives */
    case 0x9d23:
    case 0xa2a3:
    case 0xa3a3:
        return find_in_sideband(0xc6000c);
    default:
        no_reboot = timer(CONTROL);
        no_reboot_bit = 1;
        return true;
    }
}

static bool find(void)
{
    bus = board_pci_bus();
    if (!bus)
        return false;
    is_on_lpc = !is_intel(SMBUS, CLASS_SMBUS);
    return is_on_lpc ? is_intel(LPC, CLASS_LPC) && find_on_lpc() : find_on_smbus();
}

static const char *feed(void)
{
    board_write(timer(RELOAD), 1);
    return NULL;
}

static const char *start(uint32_t seconds, bool *fired_out)
{
    const uint32_t ticks = (seconds * 1000 + TICK_MS - 1) / TICK_MS;
    board_change(timer(INITIAL_TICKS), TICKS_MASK, ticks);
    if ((board_read(timer(INITIAL_TICKS)) & TICKS_MASK) != ticks)
        return "the timer does not accept the time-out";
    feed();
    const bool expired = board_read(timer(STATUS_2)) & SECOND_TIMEOUT;
    board_write(timer(STATUS_1), FIRST_TIMEOUT);
    board_write(timer(STATUS_2), SECOND_TIMEOUT);
    if (is_on_lpc)
        board_write(timer(STATUS_2), BOOT_FAILED);
    board_change(no_reboot, no_reboot_bit | (no_reboot.space == REGISTER_PORT ? NMI_NOW : 0), 0);
    if (board_read(no_reboot) & no_reboot_bit)
        return "the firmware or a jumper forbids the reset (NO_REBOOT)";
    *fired_out = expired;
    board_change(timer(CONTROL), HALT | NMI_NOW, 0);
    return board_read(timer(CONTROL)) & HALT ? "the timer does not start" : NULL;
}

static void stop(void)
{
    board_change(timer(CONTROL), HALT | NMI_NOW, HALT);
}

const struct watchdog tco_watchdog = {"tco", "Intel TCO", find, start, feed, stop};
