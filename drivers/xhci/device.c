/* Enumeration: addresses a device, reads its descriptors and configures its interrupt endpoint. */
#include "device.h"

#include <string.h>

enum {
    GET_DESCRIPTOR = 0x0680,
    GET_HUB_DESCRIPTOR = 0x06a0,
    SET_CONFIGURATION = 0x0900,
    SET_PROTOCOL = 0x0b21,
    BOOT_PROTOCOL = 0
};
enum { DEVICE = 1, CONFIGURATION = 2, INTERFACE = 4, ENDPOINT = 5, HUB = 0x29 }; /* descriptor types */
enum { CLASS_HUB = 9, ENDPOINT_IN = 0x80, ENDPOINT_INTERRUPT = 3, DEPTH_MAX = 5 };
enum { SLOT_IS_HUB = 1 << 26, TYPE_CONTROL = 4 << 3, TYPE_INTERRUPT_IN = 7 << 3, THREE_RETRIES = 3 << 1 };
enum { ANSWER_BYTES = 1024, REPORT_BYTES_MAX = 1024, ADDRESS_US = 10000 };

static struct dma {
    struct {
        uint8_t context[2048];
        struct trb control[RING_ENTRIES], reports[RING_ENTRIES];
        uint8_t report[REPORT_BYTES_MAX];
    } slots[SLOTS_MAX + 1];
    uint32_t input[33 * 16];
    uint8_t answer[ANSWER_BYTES];
} *dma;
static uint64_t dma_bus;
static_assert(sizeof dma->slots[0] == PAGE_BYTES, "a context must not cross a page");

#define BUS(member) (dma_bus + offsetof(struct dma, member))

/* The interface that the driver uses. */
struct function {
    bool is_hub;
    uint8_t configuration, interface, interval, think_time;
};

struct usb_device usb_devices[SLOTS_MAX + 1];

err_t usb_init(struct driver *driver)
{
    struct os_memory memory = {0};
    err_t err = driver_dma(driver, sizeof *dma, &memory, &dma_bus);
    dma = memory.at;
    return err;
}

const uint8_t *usb_request(struct usb_device *d, uint16_t request, uint16_t value, uint16_t index, uint16_t bytes)
{
    uint64_t setup = request | (uint64_t)value << 16 | (uint64_t)index << 32 | (uint64_t)bytes << 48;
    if (d->failed)
        return NULL;
    memset(dma->answer, 0, ANSWER_BYTES);
    ring_push(&d->control, (struct trb){setup, sizeof setup, TRB_SETUP | TRB_IMMEDIATE | (bytes ? TRB_SETUP_IN : 0)});
    if (bytes)
        ring_push(&d->control, (struct trb){BUS(answer), bytes, TRB_DATA | TRB_IN});
    ring_push(&d->control, (struct trb){0, 0, TRB_STATUS | TRB_INTERRUPT | (bytes ? 0 : TRB_IN)});
    d->failed |= !controller_control_transfer(d->slot);
    return d->failed ? NULL : dma->answer;
}

void usb_listen(struct usb_device *d)
{
    ring_push(&d->reports, (struct trb){BUS(slots[d->slot].report), d->report_bytes, TRB_NORMAL | TRB_INTERRUPT});
    controller_doorbell(d->slot, d->endpoint);
}

/* 0 is the slot's context, the others are the endpoints'. */
static uint32_t *input_context(size_t index)
{
    return dma->input + (index + 1) * controller_context_bytes() / 4;
}

/* Fills in an input context for the slot and one endpoint, and returns the endpoint's part. */
static uint32_t *describe(const struct usb_device *d, uint32_t endpoint, uint32_t packet_bytes)
{
    uint32_t *slot = input_context(0), *context = input_context(endpoint);
    bool control = endpoint == CONTROL_ENDPOINT;
    uint64_t ring = (control ? d->control.bus : d->reports.bus) | TRB_CYCLE;
    memset(dma->input, 0, sizeof dma->input);
    dma->input[1] = 1u | 1u << endpoint;
    slot[0] = d->route | d->speed << 20 | (d->port_count ? SLOT_IS_HUB : 0) | endpoint << 27;
    slot[1] = d->root_port << 16 | d->port_count << 24;
    slot[2] = d->translator;
    context[1] = THREE_RETRIES | (control ? TYPE_CONTROL : TYPE_INTERRUPT_IN) | packet_bytes << 16;
    memcpy(&context[2], &ring, sizeof ring);
    context[4] = control ? 8 : packet_bytes << 16 | packet_bytes; /* bytes per interval and per transfer */
    return context;
}

static bool assign_address(struct usb_device *d)
{
    describe(d, CONTROL_ENDPOINT, d->speed == SPEED_HIGH ? 64 : 8);
    if (!controller_command(TRB_ADDRESS, d->slot, BUS(input)))
        return false;
    driver_sleep_us(ADDRESS_US);
    const uint8_t *descriptor = usb_request(d, GET_DESCRIPTOR, DEVICE << 8, 0, 8);
    if (!descriptor || descriptor[7] < 8)
        return false;
    describe(d, CONTROL_ENDPOINT, descriptor[7]);
    return controller_command(TRB_EVALUATE, d->slot, BUS(input));
}

static bool find_function(struct usb_device *d, struct function *f)
{
    static const uint8_t boot_keyboard[] = {3, 1, 1}; /* class, subclass, protocol */
    const uint8_t *at = usb_request(d, GET_DESCRIPTOR, CONFIGURATION << 8, 0, 9);
    uint16_t bytes = at ? (uint16_t)(at[2] | at[3] << 8) : 0;
    if (bytes >= ANSWER_BYTES)
        bytes = ANSWER_BYTES;
    if (bytes < 9 || !usb_request(d, GET_DESCRIPTOR, CONFIGURATION << 8, 0, bytes))
        return false;
    bool wanted = false;
    f->configuration = at[5];
    for (const uint8_t *end = at + bytes; end - at >= 2 && at[0] >= 2 && at[0] <= end - at; at += at[0]) {
        if (at[1] == INTERFACE && at[0] >= 9) {
            f->interface = at[2];
            f->is_hub = at[5] == CLASS_HUB;
            wanted = at[3] == 0 && (f->is_hub || memcmp(at + 5, boot_keyboard, sizeof boot_keyboard) == 0);
        } else if (wanted && at[1] == ENDPOINT && at[0] >= 7 && (at[2] & ENDPOINT_IN) &&
                   (at[3] & 3) == ENDPOINT_INTERRUPT) {
            d->endpoint = (at[2] & 15u) * 2 + 1;
            d->report_bytes = at[4] | (at[5] & 7u) << 8;
            f->interval = at[6] ? at[6] : 1;
            return d->endpoint != CONTROL_ENDPOINT && d->report_bytes > 0 && d->report_bytes <= REPORT_BYTES_MAX;
        }
    }
    return false;
}

static bool read_hub(struct usb_device *d, struct function *f)
{
    const uint8_t *descriptor = usb_request(d, GET_HUB_DESCRIPTOR, HUB << 8, 0, 8);
    if (!descriptor)
        return false;
    d->port_count = descriptor[2] < HUB_PORTS_MAX ? descriptor[2] : HUB_PORTS_MAX;
    f->think_time = d->speed == SPEED_HIGH ? descriptor[3] >> 5 & 3 : 0;
    return d->port_count > 0 && d->depth < DEPTH_MAX;
}

static bool configure(struct usb_device *d)
{
    struct function f = {0};
    if (!find_function(d, &f) || !usb_request(d, SET_CONFIGURATION, f.configuration, 0, 0) ||
        (f.is_hub && !read_hub(d, &f)))
        return false;
    /* The controller polls every 2^n * 125 us. Only high-speed devices state their interval that way. */
    uint32_t interval =
        d->speed == SPEED_HIGH ? (f.interval - 1u) & 15 : 31u - (uint32_t)__builtin_clz(f.interval * 8u);
    describe(d, d->endpoint, d->report_bytes)[0] = interval << 16;
    input_context(0)[2] |= (uint32_t)f.think_time << 16;
    if (!controller_command(TRB_CONFIGURE, d->slot, BUS(input)))
        return false;
    if (!f.is_hub && !usb_request(d, SET_PROTOCOL, BOOT_PROTOCOL, f.interface, 0))
        d->failed = false; /* some keyboards have no other protocol, and reject the request */
    return true;
}

struct usb_device *usb_attach(struct usb_device *hub, uint32_t port, enum usb_speed speed)
{
    uint32_t slot = controller_command(TRB_ENABLE_SLOT, 0, 0);
    if (slot == 0)
        return NULL;
    struct usb_device *d = &usb_devices[slot];
    memset(&dma->slots[slot], 0, sizeof dma->slots[slot]);
    *d = (struct usb_device){.slot = slot,
                             .hub = hub,
                             .port = port,
                             .root_port = hub ? hub->root_port : port,
                             .speed = speed,
                             .control = {dma->slots[slot].control, BUS(slots[slot].control), 0},
                             .reports = {dma->slots[slot].reports, BUS(slots[slot].reports), 0},
                             .report = dma->slots[slot].report};
    if (hub) {
        d->route = hub->route | port << 4 * hub->depth;
        d->depth = hub->depth + 1;
        d->translator = hub->speed == SPEED_HIGH && speed != SPEED_HIGH ? hub->slot | port << 8 : hub->translator;
    }
    controller_set_context(slot, BUS(slots[slot].context));
    if (assign_address(d) && configure(d))
        return d;
    usb_detach(d);
    return NULL;
}

static bool is_behind(const struct usb_device *d, const struct usb_device *top)
{
    while (d && d != top)
        d = d->hub;
    return d != NULL;
}

void usb_detach(struct usb_device *top)
{
    for (uint32_t slot = 1; slot <= SLOTS_MAX; slot++) {
        if (!usb_devices[slot].slot || !is_behind(&usb_devices[slot], top))
            continue;
        usb_devices[slot].slot = 0;
        controller_command(TRB_DISABLE_SLOT, slot, 0);
        controller_set_context(slot, 0);
    }
}
