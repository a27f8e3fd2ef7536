/* USB keyboards on an xHCI controller, in the HID boot protocol. A report holds the modifiers and up to six keys. */
#include "device.h"
#include "port.h"

#include <driver/keyboard.h>
#include <os/service.h>
#include <string.h>

enum { MODIFIERS = 0, FIRST_KEY = 2, TOO_MANY_KEYS = 1, REPEAT_AFTER_MS = 600, REPEAT_EVERY_MS = 40 };

static struct driver *self;
static struct {
    const struct usb_device *keyboard;
    uint8_t key;
    uint64_t due_ns;
} repeat;

static bool is_down(const struct usb_device *keyboard, uint8_t key)
{
    return memchr(keyboard->keys + FIRST_KEY, key, KEYBOARD_REPORT_BYTES - FIRST_KEY) != NULL;
}

static void press(const struct usb_device *keyboard, uint8_t key, uint32_t repeat_ms)
{
    keyboard_press(key, keyboard->keys[MODIFIERS]);
    repeat.keyboard = key == KEY_CAPS_LOCK ? NULL : keyboard;
    repeat.key = key;
    repeat.due_ns = os_deadline_ms(repeat_ms);
    driver_timer(self, repeat_ms);
}

static void take_keys(struct usb_device *keyboard)
{
    const uint8_t *report = keyboard->report;
    if (report[FIRST_KEY] == TOO_MANY_KEYS)
        return;
    keyboard->keys[MODIFIERS] = report[MODIFIERS];
    for (uint32_t i = FIRST_KEY; i < KEYBOARD_REPORT_BYTES; i++)
        if (report[i] >= KEY_FIRST && !is_down(keyboard, report[i]))
            press(keyboard, report[i], REPEAT_AFTER_MS);
    memcpy(keyboard->keys, report, KEYBOARD_REPORT_BYTES);
}

/* Port changes need transfers of their own, so they are only noted here. */
static void received(uint32_t slot, bool good)
{
    struct usb_device *d = &usb_devices[slot];
    d->failed |= !good;
    if (!d->slot || d->failed)
        return;
    if (d->port_count)
        d->changed_ports = d->report[0] | (uint32_t)d->report[1] << 8;
    else
        take_keys(d);
    if (!d->changed_ports)
        usb_listen(d);
}

static void notified(uint64_t bits)
{
    controller_handle_events();
    ports_update();
    if (repeat.keyboard && repeat.keyboard->slot && is_down(repeat.keyboard, repeat.key) &&
        os_deadline_ms(0) >= repeat.due_ns)
        press(repeat.keyboard, repeat.key, REPEAT_EVERY_MS);
}

const char driver_name[] = "xhci";

err_t driver_main(struct driver *driver)
{
    self = driver;
    err_t err = controller_start(driver, received);
    if (err == E_OK)
        err = usb_init(driver);
    if (err != E_OK)
        return err;
    ports_start();
    return driver_run_without_service(driver, notified);
}
