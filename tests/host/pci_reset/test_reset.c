/* The reset of a function between two drivers, on a model of a port and its link that checks the standard's delays. */
#include "pci.h"

#include <kernel/arch.h>
#include <kernel/debug.h>
#include <test/check.h>

#include "../time/clock.h"
#include "pci_quirks.h"

enum { PORT = 0x08, FUNCTION = 0x100, EXPRESS = 0x40, BRIDGE_CONTROL = 0x3e, BUS_RESET = 0x40, FORWARDS_ERRORS = 2 };
enum { FLAGS = EXPRESS + 2, ROOT_PORT = 0x142, DOWNSTREAM_PORT = 0x162, UPSTREAM_PORT = 0x52, TO_PCI = 0x72 };
enum { DEVICE_CAPABILITIES = EXPRESS + 4, CAN_FLR = 1 << 28, DEVICE_CONTROL = EXPRESS + 8, FLR = 0x8000 };
enum { LINK_STATUS = EXPRESS + 0x12, SLOT_CONTROL = EXPRESS + 0x18 };
enum { STORAGE = 1, NETWORK = 2, DISPLAY = 3, SERIAL = 7, USB = 12, BAR = 0x70000000, PAYLOAD = 0x20 };

#define MS 1000000ull

static struct model {
    uint8_t port[256], function[256];
    uint32_t neighbour, bus_resets, function_resets;
    uint64_t now, asserted_at, link_at, untouched_until, answers_at;
    uint64_t training_ns, starting_ns;
    bool is_unsafe, hides_link;
} model;
static struct device device;

static void put(uint8_t *space, uint32_t offset, uint32_t width, uint32_t value)
{
    memcpy(space + offset, &value, width);
}

static void clear_function(uint64_t from)
{
    put(model.function, PCI_BAR0, 4, 0);
    put(model.function, DEVICE_CONTROL, 2, 0);
    model.untouched_until = from + 100 * MS;
    model.answers_at = from + model.starting_ns;
}

static bool function_answers(void)
{
    CHECK(!(model.port[BRIDGE_CONTROL] & BUS_RESET) && model.now >= model.untouched_until);
    return model.now >= model.answers_at;
}

uint32_t pci_read(uint32_t address, uint32_t offset, uint32_t width)
{
    uint32_t value = 0;
    put(model.port, LINK_STATUS, 2, model.now >= model.link_at && !model.hides_link ? 0x2000 : 0);
    if (address == PORT)
        memcpy(&value, model.port + offset, width);
    else if (address == model.neighbour || (address == FUNCTION && function_answers()))
        memcpy(&value, model.function + offset, width);
    else
        memset(&value, 0xff, width);
    return value;
}

void pci_write(uint32_t address, uint32_t offset, uint32_t width, uint32_t value)
{
    if (address == FUNCTION) {
        CHECK(function_answers());
        put(model.function, offset, width, value);
        if (offset == DEVICE_CONTROL && (value & FLR)) {
            model.function_resets++;
            clear_function(model.now);
        }
        return;
    }
    CHECK(address == PORT && offset == BRIDGE_CONTROL && (value ^ model.port[offset]) == BUS_RESET);
    put(model.port, offset, width, value);
    if (value & BUS_RESET) {
        model.asserted_at = model.now;
        return;
    }
    CHECK(model.now >= model.asserted_at + MS);
    model.bus_resets++;
    model.link_at = model.now + model.training_ns;
    clear_function(model.link_at);
}

void pci_change(uint32_t address, uint32_t offset, uint32_t bits, bool set)
{
    const uint32_t value = pci_read(address, offset, 2);
    pci_write(address, offset, 2, set ? value | bits : value & ~bits);
}

uint32_t pci_capability(uint32_t address, uint8_t id)
{
    const uint32_t flags = pci_read(address, FLAGS, 2);
    return id == PCI_CAP_EXPRESS && flags && flags != 0xffff ? EXPRESS : 0;
}

bool pci_reset_is_unsafe(uint32_t address)
{
    return model.is_unsafe;
}

uint64_t time_now_ns(void)
{
    return model.now;
}

void clock_spin_us(uint64_t us)
{
    CHECK(!"a reset spins under the kernel lock");
}

void klog_event(enum log_event event, enum log_severity severity, const char *format, ...) {}

static void plug_in(void)
{
    model = (struct model){.now = MS};
    device = (struct device){.pci_address = FUNCTION, .info.class_code = STORAGE};
    put(model.port, FLAGS, 2, ROOT_PORT);
    put(model.port, BRIDGE_CONTROL, 2, FORWARDS_ERRORS);
    put(model.function, FLAGS, 2, 2);
    put(model.function, PCI_BAR0, 4, BAR);
    put(model.function, DEVICE_CONTROL, 2, PAYLOAD);
}

static void boot(void)
{
    pci_reset_prepare(&device, PORT);
    pci_note_use(&device);
}

static err_t await_reset(void)
{
    err_t err = device_reset_advance(&device);
    while (err == E_AGAIN) {
        model.now += MS / 4;
        err = device_reset_advance(&device);
    }
    return err;
}

static void replace_driver(void)
{
    pci_reset_begin(&device);
    CHECK_EQUAL(await_reset(), E_OK);
    pci_note_use(&device);
    CHECK_EQUAL(pci_read(FUNCTION, PCI_BAR0, 4), BAR);
    CHECK_EQUAL(pci_read(FUNCTION, DEVICE_CONTROL, 2), PAYLOAD);
    CHECK_EQUAL(pci_read(PORT, BRIDGE_CONTROL, 2), FORWARDS_ERRORS);
}

static uint32_t bus_resets_in_a_restart(void)
{
    boot();
    replace_driver();
    const uint32_t count = model.bus_resets;
    plug_in();
    return count;
}

static void test_each_restart_resets_the_bus_and_waits_for_a_slow_link(void)
{
    plug_in();
    model.training_ns = 300 * MS;
    model.starting_ns = 900 * MS;
    boot();
    replace_driver();
    replace_driver();
    CHECK_EQUAL(model.bus_resets, 2);
}

static void test_a_function_level_reset_is_preferred(void)
{
    plug_in();
    put(model.function, DEVICE_CAPABILITIES, 4, CAN_FLR);
    boot();
    replace_driver();
    CHECK(model.function_resets == 1 && model.bus_resets == 0);
}

static void test_a_function_that_stopped_answering_gets_its_configuration_back(void)
{
    plug_in();
    boot();
    model.answers_at = UINT64_MAX;
    replace_driver();
    CHECK_EQUAL(model.bus_resets, 1);
}

static void test_the_bus_is_reset_only_between_two_drivers(void)
{
    plug_in();
    pci_reset_prepare(&device, PORT);
    replace_driver();
    pci_reset_begin(&device);
    CHECK(model.asserted_at == 0 && model.bus_resets == 0);
}

static void test_a_later_driver_completes_the_reset(void)
{
    plug_in();
    model.training_ns = 100000 * MS;
    boot();
    pci_reset_begin(&device);
    CHECK_EQUAL(device_reset_advance(&device), E_AGAIN);
    pci_reset_begin(&device); /* the second driver was killed while it held the bus in reset */
    CHECK_EQUAL(await_reset(), E_TIMED_OUT);
    model.now = model.link_at;
    replace_driver();
    CHECK_EQUAL(model.bus_resets, 1);
}

static void test_which_bridges_reset_their_bus(void)
{
    static const uint32_t cases[][2] = {{ROOT_PORT, 1}, {DOWNSTREAM_PORT, 1}, {UPSTREAM_PORT, 0}, {TO_PCI, 0}, {0, 0}};
    plug_in();
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        put(model.port, FLAGS, 2, cases[i][0]);
        CHECK_EQUAL(bus_resets_in_a_restart(), cases[i][1]);
    }
    model.hides_link = true;
    CHECK_EQUAL(bus_resets_in_a_restart(), 1);
}

static void test_a_bus_that_others_depend_on_is_not_reset(void)
{
    static const uint32_t neighbours[] = {1, 7, 0xff}, events[] = {0x08, 0x20, 0x1000};
    static const uint8_t consoles[] = {DISPLAY, SERIAL, USB};
    plug_in();
    for (size_t i = 0; i < 3; i++) {
        model.neighbour = FUNCTION + neighbours[i];
        CHECK_EQUAL(bus_resets_in_a_restart(), 0);
        put(model.port, SLOT_CONTROL, 2, events[i]);
        CHECK_EQUAL(bus_resets_in_a_restart(), 0);
        device.info.class_code = consoles[i];
        CHECK_EQUAL(bus_resets_in_a_restart(), 0);
    }
    model.is_unsafe = true;
    CHECK_EQUAL(bus_resets_in_a_restart(), 0);
    device.info.class_code = NETWORK;
    CHECK_EQUAL(bus_resets_in_a_restart(), 1);
}

int main(void)
{
    RUN(test_each_restart_resets_the_bus_and_waits_for_a_slow_link);
    RUN(test_a_function_level_reset_is_preferred);
    RUN(test_a_function_that_stopped_answering_gets_its_configuration_back);
    RUN(test_the_bus_is_reset_only_between_two_drivers);
    RUN(test_a_later_driver_completes_the_reset);
    RUN(test_which_bridges_reset_their_bus);
    RUN(test_a_bus_that_others_depend_on_is_not_reset);
    return 0;
}
