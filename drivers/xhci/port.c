/* Port changes (USB 2.0, chapter 11). A BMC plugs its keyboard in, usually behind a hub, when a remote console opens.
 */
#include "port.h"

#include "device.h"

#include <os/log.h>

enum { GET_PORT_STATUS = 0x00a3, CLEAR_PORT_FEATURE = 0x0123, SET_PORT_FEATURE = 0x0323, CLEAR_HUB_FEATURE = 0x0120 };
enum { FEATURE_ENABLE = 1, FEATURE_RESET = 4, FEATURE_POWER = 8, FIRST_CHANGE = 16, LAST_CHANGE = 20 };
enum {
    CONNECTED = 1,
    ENABLED = 2,
    IN_RESET = 1 << 4,
    LOW_SPEED = 1 << 9,
    HIGH_SPEED = 1 << 10,
    PLUG_CHANGES = 3 << 16
};
enum { DEBOUNCE_US = 100000, RESET_US = 20000, RESET_TRIES = 25 };

/* Status and change bits. The changes are acknowledged. */
static uint32_t hub_port_status(struct usb_device *hub, uint32_t port)
{
    uint32_t status = 0;
    const uint8_t *answer = usb_request(hub, GET_PORT_STATUS, 0, (uint16_t)port, sizeof status);
    if (answer)
        __builtin_memcpy(&status, answer, sizeof status);
    for (uint32_t change = FIRST_CHANGE; change <= LAST_CHANGE; change++)
        if (status >> change & 1)
            usb_request(hub, CLEAR_PORT_FEATURE, (uint16_t)change, (uint16_t)port, 0);
    return status;
}

static enum usb_speed hub_port_reset(struct usb_device *hub, uint32_t port)
{
    usb_request(hub, SET_PORT_FEATURE, FEATURE_RESET, (uint16_t)port, 0);
    for (uint32_t n = 0; n < RESET_TRIES; n++) {
        driver_sleep_us(RESET_US);
        uint32_t status = hub_port_status(hub, port);
        if ((status & (ENABLED | IN_RESET)) != ENABLED)
            continue;
        if (status & LOW_SPEED)
            return SPEED_LOW;
        return status & HIGH_SPEED ? SPEED_HIGH : SPEED_FULL;
    }
    return SPEED_NONE;
}

/* A hub reports the devices on its ports as changes once the ports have power. */
static void start_device(struct usb_device *d)
{
    for (uint32_t port = 1; port <= d->port_count; port++)
        usb_request(d, SET_PORT_FEATURE, FEATURE_POWER, (uint16_t)port, 0);
    usb_listen(d);
    if (d->port_count == 0)
        os_log("xhci: keyboard on %s port %u", d->hub ? "hub" : "root", d->port);
}

static void reconnect(struct usb_device *hub, uint32_t port)
{
    for (struct usb_device *d = usb_devices; d <= usb_devices + SLOTS_MAX; d++)
        if (d->slot && d->hub == hub && d->port == port)
            usb_detach(d);
    const bool is_unplugged = hub ? !(hub_port_status(hub, port) & CONNECTED) : !root_port_connected(port);
    if (is_unplugged)
        return;
    driver_sleep_us(DEBOUNCE_US);
    enum usb_speed speed = hub ? hub_port_reset(hub, port) : root_port_reset(port);
    driver_sleep_us(RESET_US);
    struct usb_device *d = speed == SPEED_NONE ? NULL : usb_attach(hub, port, speed);
    if (d)
        start_device(d);
    else if (hub) /* its address is free again, so it must not hear the hub's traffic */
        usb_request(hub, CLEAR_PORT_FEATURE, FEATURE_ENABLE, (uint16_t)port, 0);
}

static void update_hub(struct usb_device *hub)
{
    if (hub->changed_ports & 1) { /* the hub's own power and over-current changes */
        usb_request(hub, CLEAR_HUB_FEATURE, 0, 0, 0);
        usb_request(hub, CLEAR_HUB_FEATURE, 1, 0, 0);
    }
    for (uint32_t port = 1; port <= hub->port_count; port++)
        if ((hub->changed_ports >> port & 1) && (hub_port_status(hub, port) & PLUG_CHANGES))
            reconnect(hub, port);
    hub->changed_ports = 0;
    usb_listen(hub);
}

static bool update_one(void)
{
    for (uint32_t port = 1, count = root_port_count(); port <= count; port++) {
        if (root_port_changed(port)) {
            reconnect(NULL, port);
            return true;
        }
    }
    for (struct usb_device *d = usb_devices; d <= usb_devices + SLOTS_MAX; d++) {
        if (d->slot && d->failed)
            reconnect(d->hub, d->port);
        else if (d->slot && d->changed_ports)
            update_hub(d);
        else
            continue;
        return true;
    }
    return false;
}

void ports_update(void)
{
    while (update_one())
        continue;
}

void ports_start(void)
{
    for (uint32_t port = 1; port <= root_port_count(); port++) {
        root_port_changed(port);
        reconnect(NULL, port);
    }
}
