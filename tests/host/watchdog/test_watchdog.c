/* The watchdogs on chipsets, tables and BMCs that QEMU does not have. */
#include <board.h>
#include <test/check.h>
#include <watchdog.h>

#define BUS      0x80000000u
#define LPC      (BUS + 0xf8000)
#define BRIDGE   (BUS + 0xf9000)
#define SMBUS    (BUS + 0xfc000)
#define SIDEBAND 0xfd000000u

enum { TCO_STATUS = 0x466, TCO_CONTROL = 0x468, TCO_TICKS = 0x472, CELLS = 32 };

/* A register that was not defined reads as all ones, and must not be written. */
static struct machine {
    struct cell {
        uint64_t address;
        uint32_t value, stuck;
    } cells[CELLS];
    uint32_t wdat[64], wdat_bytes;
    uint8_t smbios[20];
    struct {
        uint64_t data, control;
        uint8_t status, output, request[8], response[11], timer[6];
        uint32_t taken, sent, length, busy_polls;
        bool is_last, is_dead, is_running;
    } bmc;
} m;
static bool fired;

static struct cell *cell_at(uint64_t address)
{
    struct cell *c = m.cells;
    while (c->address && c->address != address)
        c++;
    return c;
}

static void define(uint64_t address, uint32_t value)
{
    *cell_at(address) = (struct cell){address, value, 0};
}

static void bmc_execute(void)
{
    const uint8_t command = m.bmc.request[1];
    CHECK_EQUAL(m.bmc.taken, command == 0x24 ? 8 : 2);
    m.bmc.response[0] = m.bmc.request[0] | 4;
    m.bmc.response[1] = command;
    m.bmc.response[2] = command == 0x22 && !m.bmc.timer[0] ? 0x80 : 0;
    m.bmc.length = command == 0x25 ? 11 : 3;
    m.bmc.sent = 0;
    if (command == 0x24) {
        memcpy(m.bmc.timer, m.bmc.request + 2, sizeof m.bmc.timer);
        m.bmc.is_running &= (m.bmc.timer[0] & 0x40) != 0;
    }
    if (command == 0x22)
        m.bmc.is_running = m.bmc.timer[0];
}

/* It is slow to take each byte, and sends no dummy byte. */
static void bmc_write(bool is_command, uint8_t value)
{
    CHECK_EQUAL(m.bmc.busy_polls, 0);
    m.bmc.busy_polls = 3;
    if (is_command) {
        CHECK(value != 0x61 || m.bmc.status == 0);
        m.bmc.status = value == 0x60 ? 0xc0 : 0x80;
        m.bmc.is_last = value == 0x62;
        if (!m.bmc.is_last)
            m.bmc.taken = 0;
        return;
    }
    if (m.bmc.status == 0x80) {
        m.bmc.request[m.bmc.taken++] = value;
        if (!m.bmc.is_last)
            return;
        bmc_execute();
    } else if (m.bmc.status == 0xc0) {
        m.bmc.sent = 0;
        m.bmc.length = 1;
    } else {
        CHECK(m.bmc.status == 0x40 && value == 0x68);
    }
    m.bmc.status = m.bmc.sent < m.bmc.length ? 0x41 : 0;
    m.bmc.output = m.bmc.status ? m.bmc.response[m.bmc.sent++] : 0;
}

uint32_t board_read(struct board_register r)
{
    CHECK_EQUAL(r.space, r.address >> 16 ? REGISTER_MEMORY : REGISTER_PORT);
    if (r.address == m.bmc.control && !m.bmc.is_dead)
        return m.bmc.busy_polls && m.bmc.busy_polls-- ? 2 : m.bmc.status;
    if (r.address == m.bmc.data) {
        m.bmc.status &= 0xfe;
        return m.bmc.output;
    }
    const bool is_hidden = r.address >> 12 == BRIDGE >> 12 && cell_at(BRIDGE + 0xe1)->value;
    return cell_at(r.address)->address && !is_hidden ? cell_at(r.address)->value : UINT32_MAX;
}

void board_write(struct board_register r, uint32_t value)
{
    if (r.address == m.bmc.data || r.address == m.bmc.control) {
        bmc_write(r.address == m.bmc.control, (uint8_t)value);
        return;
    }
    struct cell *c = cell_at(r.address);
    CHECK_EQUAL(c->address, r.address);
    CHECK(r.address != TCO_CONTROL || !(value & 0x100)); /* that would be an NMI */
    c->value = r.address == TCO_STATUS ? c->value & ~value : value | c->stuck;
}

void board_change(struct board_register r, uint32_t mask, uint32_t value)
{
    board_write(r, (board_read(r) & ~mask) | value);
}

bool board_await(struct board_register r, uint32_t mask, uint32_t value)
{
    for (int polls = 0; polls < 10; polls++)
        if ((board_read(r) & mask) == value)
            return true;
    return false;
}

uint32_t board_acpi_table(const char *signature, void *to, uint32_t capacity)
{
    const uint32_t bytes = strcmp(signature, "WDAT") == 0 ? m.wdat_bytes : 0;
    memcpy(to, m.wdat, bytes);
    return bytes;
}

uint32_t board_smbios(void *to, uint32_t capacity)
{
    memcpy(to, m.smbios, sizeof m.smbios);
    return sizeof m.smbios;
}

uint64_t board_pci_bus(void)
{
    return BUS;
}

static void check_failure(const char *fault, const char *cause)
{
    CHECK(fault && strstr(fault, cause));
}

static void make_chipset(uint64_t function, uint32_t id)
{
    m = (struct machine){
        .cells = {{0x460, 0, 0}, {0x464, 0, 0}, {TCO_STATUS, 2, 0}, {TCO_CONTROL, 0x1900, 0}, {TCO_TICKS, 4, 0}}};
    define(function, 0x8086);
    define(function + 2, id);
    define(function + 0x0a, function == LPC ? 0x0601 : 0x0c05);
    define(LPC + 0x40, 0x401);
    define(LPC + 0xf0, 0xfed1c001);
    define(SMBUS + 0x50, 0x461);
    define(SMBUS + 0x54, 0x100);
    define(BRIDGE + 0x10, SIDEBAND | 4);
    define(BRIDGE + 0x14, 0);
    define(BRIDGE + 0xe1, 1);
}

static void check_chipset(uint64_t function, uint32_t id, uint64_t no_reboot, uint32_t bit)
{
    make_chipset(function, id);
    define(no_reboot, cell_at(no_reboot)->value | 0x1000 | bit);
    CHECK(tco_watchdog.find() && !tco_watchdog.start(600, &fired) && fired);
    CHECK_EQUAL(cell_at(no_reboot)->value, 0x1000);
    CHECK_EQUAL(cell_at(TCO_CONTROL)->value, 0x1000);
    CHECK_EQUAL(cell_at(TCO_TICKS)->value, 1000);
    CHECK_EQUAL(cell_at(BRIDGE + 0xe1)->value, 1);
    CHECK(!tco_watchdog.start(600, &fired) && !fired);
    tco_watchdog.stop();
    CHECK_EQUAL(cell_at(TCO_CONTROL)->value, 0x1800);
    cell_at(no_reboot)->stuck = bit;
    check_failure(tco_watchdog.start(60, &fired), "NO_REBOOT");
}

static void test_each_generation_of_tco(void)
{
    check_chipset(LPC, 0x8d44, 0xfed1f410, 0x20);
    check_chipset(SMBUS, 0xa1a3, SIDEBAND + 0xc6000c, 2);
    check_chipset(SMBUS, 0x19df, SIDEBAND + 0xcf000c, 2);
    check_chipset(SMBUS, 0x1bc9, TCO_CONTROL, 1);
}

static void test_chipsets_without_a_usable_tco(void)
{
    make_chipset(LPC, 0x1f38);
    CHECK(!tco_watchdog.find());
    make_chipset(SMBUS, 0x1bc9);
    define(SMBUS + 0x54, 0);
    CHECK(!tco_watchdog.find());
    make_chipset(SMBUS, 0xa1a3);
    cell_at(BRIDGE + 0xe1)->stuck = 1;
    CHECK(!tco_watchdog.find());
}

enum { PERIOD = 12, COUNT_MAX, COUNT_MIN, FLAGS, ENTRY_COUNT, FIRST_ENTRY, WDAT_REGISTER = 0x7eb00000 };

static void add_entry(uint32_t action, uint32_t instruction, uint32_t shift, uint32_t value, uint32_t mask)
{
    const uint32_t entry[] = {action | instruction << 8, 0x03002000 | shift << 16, WDAT_REGISTER, 0, value, mask};
    memcpy(m.wdat + m.wdat_bytes / 4, entry, sizeof entry);
    m.wdat_bytes += sizeof entry;
    m.wdat[ENTRY_COUNT]++;
}

static void make_wdat(void)
{
    m = (struct machine){.wdat = {[PERIOD] = 700, [COUNT_MAX] = 255, [COUNT_MIN] = 2, [FLAGS] = 1}, .wdat_bytes = 68};
    define(WDAT_REGISTER, 0x80ff0002);
    add_entry(1, 0x82, 7, 1, 1);
    add_entry(6, 0x83, 16, 0, 0xff);
    add_entry(9, 0x82, 0, 1, 1);
    add_entry(32, 0, 1, 1, 1);
    add_entry(33, 0x82, 1, 0, 1);
    add_entry(11, 0x82, 0, 0, 1);
}

static void test_wdat_shifts_preserves_and_rounds_up(void)
{
    make_wdat();
    CHECK(wdat_watchdog.find() && !wdat_watchdog.start(60, &fired) && fired);
    CHECK_EQUAL(cell_at(WDAT_REGISTER)->value, 0x80560081);
    wdat_watchdog.stop();
    CHECK_EQUAL(cell_at(WDAT_REGISTER)->value, 0x80560080);
    check_failure(wdat_watchdog.start(179, &fired), "watchdog_s from 2 to 178");
}

static void check_bad_wdat(uint32_t word, uint32_t value, const char *cause)
{
    make_wdat();
    m.wdat[word] = value;
    m.cells[0].address = 0;
    CHECK(wdat_watchdog.find());
    wdat_watchdog.stop();
    check_failure(wdat_watchdog.start(60, &fired), cause);
}

static void test_a_bad_wdat_writes_no_register(void)
{
    check_bad_wdat(PERIOD, 0, "malformed");
    check_bad_wdat(ENTRY_COUNT, 7, "malformed");
    check_bad_wdat(ENTRY_COUNT, 5, "lacks an action");
    check_bad_wdat(FIRST_ENTRY, 0x0401, "unsupported");
    check_bad_wdat(FIRST_ENTRY + 1, 0x04004000, "unsupported");
    check_bad_wdat(FIRST_ENTRY + 1, 0x03202000, "unsupported");
    m.wdat[FLAGS] = 0;
    CHECK(!wdat_watchdog.find());
}

static void check_bmc(uint8_t length, uint64_t address, uint8_t modifier, uint64_t data, uint64_t control)
{
    m = (struct machine){.smbios = {38, length, [4] = 1, [16] = modifier}, .bmc = {.data = data, .control = control}};
    memcpy(m.smbios + 8, &address, sizeof address);
    m.bmc.status = 0x41; /* an earlier driver ended in the middle of a response */
    CHECK(ipmi_watchdog.find() && !ipmi_watchdog.start(60, &fired) && !fired && m.bmc.is_running);
    CHECK(memcmp(m.bmc.timer, "\x44\x01\x00\x10\x58\x02", 6) == 0);
    ipmi_watchdog.stop();
    CHECK(!m.bmc.is_running && m.bmc.status == 0);
}

static void test_the_addresses_of_a_bmc(void)
{
    check_bmc(18, 0xca9, 0x40, 0xca8, 0xcac);
    check_bmc(18, 0xca3, 0x10, 0xca3, 0xca4);
    check_bmc(18, 0xfe000000, 0x80, 0xfe000000, 0xfe000010);
    m.smbios[4] = 3; /* the block transfer interface */
    CHECK(!ipmi_watchdog.find());
}

static void test_a_bmc_that_restarts(void)
{
    check_bmc(16, 0xca2, 0, 0xca2, 0xca3);
    m.bmc.is_dead = true;
    check_failure(ipmi_watchdog.feed(), "does not answer");
    m.bmc.is_dead = false;
    m.bmc.timer[0] = 0;
    check_failure(ipmi_watchdog.feed(), "command 0x22 with code 0x80");
    CHECK(!ipmi_watchdog.start(60, &fired) && m.bmc.is_running);
}

int main(void)
{
    RUN(test_each_generation_of_tco);
    RUN(test_chipsets_without_a_usable_tco);
    RUN(test_wdat_shifts_preserves_and_rounds_up);
    RUN(test_a_bad_wdat_writes_no_register);
    RUN(test_the_addresses_of_a_bmc);
    RUN(test_a_bmc_that_restarts);
    return 0;
}
