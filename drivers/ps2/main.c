/* A keyboard on the i8042 controller, which translates to scan code set 1. The keyboard repeats keys itself. */
#include <driver/driver.h>
#include <driver/keyboard.h>
#include <os/syscall.h>

enum { DATA = 0, STATUS = 4, COMMAND = 4, STATUS_OUTPUT = 1, STATUS_INPUT_BUSY = 2, STATUS_MOUSE = 0x20 };
enum {
    WRITE_CONFIGURATION = 0x60,
    KEYBOARD_INTERRUPT = 1,
    SELF_TEST_PASSED = 4,
    MOUSE_OFF = 0x20,
    TRANSLATE = 0x40,
    START_SCANNING = 0xf4
};
enum { EXTENDED = 0xe0, RELEASED = 0x80, WAIT_MS = 500, BYTES_AT_ONCE = 256 };

/* HID usages by scan code, without and with the EXTENDED prefix. */
static const uint8_t keys[RELEASED] = {
    0x00, 0x29, 0x1e, 0x1f, 0x20, 0x21, 0x22, 0x23, 0x24, 0x25, 0x26, 0x27, 0x2d, 0x2e, 0x2a, 0x2b, 0x14,
    0x1a, 0x08, 0x15, 0x17, 0x1c, 0x18, 0x0c, 0x12, 0x13, 0x2f, 0x30, 0x28, 0xe0, 0x04, 0x16, 0x07, 0x09,
    0x0a, 0x0b, 0x0d, 0x0e, 0x0f, 0x33, 0x34, 0x35, 0xe1, 0x31, 0x1d, 0x1b, 0x06, 0x19, 0x05, 0x11, 0x10,
    0x36, 0x37, 0x38, 0xe5, 0x55, 0xe2, 0x2c, 0x39, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
    0x00, 0x00, 0x00, 0x5f, 0x60, 0x61, 0x56, 0x5c, 0x5d, 0x5e, 0x57, 0x59, 0x5a, 0x5b, 0x62, 0x63};
static const uint8_t extended_keys[RELEASED] = {
    [0x1c] = 0x58, [0x1d] = 0xe4, [0x35] = 0x54, [0x38] = 0xe6, [0x47] = 0x4a, [0x48] = 0x52, [0x49] = 0x4b,
    [0x4b] = 0x50, [0x4d] = 0x4f, [0x4f] = 0x4d, [0x50] = 0x51, [0x51] = 0x4e, [0x52] = 0x49, [0x53] = 0x4c};

static handle_t device;

static uint8_t port_read(uint32_t port)
{
    return (uint8_t)os_control(device, OP_DEVICE_PORT_READ, port, 1, 0, 0).value;
}

static void port_write(uint32_t port, uint8_t value)
{
    for (uint32_t ms = 0; port_read(STATUS) & STATUS_INPUT_BUSY; ms++) {
        if (ms == WAIT_MS)
            driver_unused(LOG_SEVERITY_WARNING, "the PS/2 controller does not answer");
        driver_sleep_us(1000);
    }
    os_control(device, OP_DEVICE_PORT_WRITE, port, 1, value, 0);
}

static void decode(uint8_t code)
{
    static uint8_t previous, modifiers;
    uint8_t key = (previous == EXTENDED ? extended_keys : keys)[code % RELEASED];
    if (key >= KEY_FIRST_MODIFIER) {
        uint8_t bit = (uint8_t)(1u << (key - KEY_FIRST_MODIFIER));
        modifiers = code & RELEASED ? modifiers & ~bit : modifiers | bit;
    } else if (!(code & RELEASED) && (key != KEY_CAPS_LOCK || code != previous)) {
        keyboard_press(key, modifiers);
    }
    previous = code;
}

static void interrupt(uint64_t bits)
{
    for (uint32_t n = 0; n < BYTES_AT_ONCE; n++) {
        const uint8_t status = port_read(STATUS);
        if (!(status & STATUS_OUTPUT))
            break;
        uint8_t code = port_read(DATA);
        if (!(status & STATUS_MOUSE))
            decode(code);
    }
}

const char driver_name[] = "ps2";

err_t driver_main(struct driver *driver)
{
    device = driver->device;
    err_t err = driver_irq(driver, 0);
    if (err != E_OK)
        return err;
    for (uint32_t n = 0; n < BYTES_AT_ONCE && (port_read(STATUS) & STATUS_OUTPUT); n++)
        port_read(DATA); /* typed at the firmware */
    port_write(COMMAND, WRITE_CONFIGURATION);
    port_write(DATA, KEYBOARD_INTERRUPT | SELF_TEST_PASSED | MOUSE_OFF | TRANSLATE);
    port_write(DATA, START_SCANNING);
    return driver_run_without_service(driver, interrupt);
}
