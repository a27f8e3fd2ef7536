/* USB 2 keyboards and hubs. Each has a control endpoint and one interrupt endpoint that delivers reports. */
#pragma once

#include "controller.h"

enum { KEYBOARD_REPORT_BYTES = 8, HUB_PORTS_MAX = 15 };

struct usb_device {
    uint32_t slot;          /* 0: unused */
    struct usb_device *hub; /* NULL: on a root port */
    uint32_t port, root_port, route, depth;
    uint32_t translator; /* slot and port of the high-speed hub that a slower device is behind */
    enum usb_speed speed;
    struct ring control, reports;
    uint32_t endpoint, report_bytes;
    const uint8_t *report;
    bool failed;
    uint32_t port_count, changed_ports;  /* hubs; bit n is port n */
    uint8_t keys[KEYBOARD_REPORT_BYTES]; /* keyboards: the last report */
};

extern struct usb_device usb_devices[SLOTS_MAX + 1]; /* by slot */

err_t usb_init(struct driver *driver);

/* Sets up the device on a port that was just reset. NULL: it failed, or is neither a keyboard nor a hub. */
struct usb_device *usb_attach(struct usb_device *hub, uint32_t port, enum usb_speed speed);

/* Also detaches everything behind a hub. */
void usb_detach(struct usb_device *device);

/* `request` is bRequest << 8 | bmRequestType. Returns the `bytes` that were read, or NULL if the request failed. */
const uint8_t *usb_request(struct usb_device *device, uint16_t request, uint16_t value, uint16_t index, uint16_t bytes);

/* Asks for the next report. */
void usb_listen(struct usb_device *device);
