#include "virtio_legacy.h"

#include <os/syscall.h>

enum { PCI_STATUS = 6, PCI_STATUS_CAPABILITIES = 0x10, PCI_CAPABILITIES = 0x34, PCI_CAP_VENDOR = 9 };
enum { CAP_COMMON = 1, CAP_NOTIFY = 2, CAP_ISR = 3, CAP_DEVICE = 4 };
enum { /* common configuration */
       DEVICE_FEATURE_SELECT = 0,
       DEVICE_FEATURE = 4,
       DRIVER_FEATURE_SELECT = 8,
       DRIVER_FEATURE = 12,
       CONFIG_VECTOR = 16,
       NUM_QUEUES = 18,
       DEVICE_STATUS = 20,
       CONFIG_GENERATION = 21,
       QUEUE_SELECT = 22,
       QUEUE_SIZE = 24,
       QUEUE_VECTOR = 26,
       QUEUE_ENABLE = 28,
       QUEUE_NOTIFY_OFFSET = 30,
       QUEUE_DESC = 32,
       QUEUE_DRIVER = 40,
       QUEUE_DEVICE = 48,
       COMMON_BYTES = 56
};
enum { CAPABILITIES_MAX = 48, RESET_TRIES = 1000, POLL_US = 100, POLLS_MAX = 300000 };

static volatile uint8_t *interrupt_status;
static const struct virtio *opened; /* a driver has one device */

static uint8_t read8(const struct virtio *v, uint32_t at)
{
    return v->common[at];
}
static uint16_t read16(const struct virtio *v, uint32_t at)
{
    return *(volatile uint16_t *)(v->common + at);
}
static uint32_t read32(const struct virtio *v, uint32_t at)
{
    return *(volatile uint32_t *)(v->common + at);
}
static void write8(struct virtio *v, uint32_t at, uint8_t value)
{
    v->common[at] = value;
}
static void write16(struct virtio *v, uint32_t at, uint16_t value)
{
    *(volatile uint16_t *)(v->common + at) = value;
}
static void write32(struct virtio *v, uint32_t at, uint32_t value)
{
    *(volatile uint32_t *)(v->common + at) = value;
}

static void write64(struct virtio *v, uint32_t at, uint64_t value)
{
    write32(v, at, (uint32_t)value);
    write32(v, at + 4, (uint32_t)(value >> 32));
}

static uint32_t config(const struct virtio *v, uint32_t offset, uint32_t width)
{
    return driver_config(v->driver, offset, width);
}

struct pci_structure {
    uint32_t kind, bar, offset, bytes, capability;
};

static volatile uint8_t *map_structure(struct virtio *v, const struct pci_structure *s)
{
    if (s->bar >= DEVICE_BARS || s->offset + (uint64_t)s->bytes > v->driver->info.bar_bytes[s->bar])
        return NULL;
    if (v->bars[s->bar].at == NULL && driver_bar(v->driver, s->bar, &v->bars[s->bar]) != E_OK)
        return NULL;
    return s->offset + (uint64_t)s->bytes <= v->bars[s->bar].bytes ? (uint8_t *)v->bars[s->bar].at + s->offset : NULL;
}

/* The first capability of a kind is the one to use. */
static void take_structure(struct virtio *v, const struct pci_structure *s)
{
    if (s->kind == CAP_COMMON && !v->common && s->bytes >= COMMON_BYTES) {
        v->common = map_structure(v, s);
    } else if (s->kind == CAP_NOTIFY && !v->notify) {
        v->notify = map_structure(v, s);
        v->notify_bytes = s->bytes;
        v->notify_multiplier = config(v, s->capability + 16, 4);
    } else if (s->kind == CAP_ISR && !interrupt_status) {
        interrupt_status = map_structure(v, s);
    } else if (s->kind == CAP_DEVICE && !v->device) {
        v->device = map_structure(v, s);
        v->device_bytes = s->bytes;
    }
}

static err_t find_structures(struct virtio *v)
{
    if (!(config(v, PCI_STATUS, 2) & PCI_STATUS_CAPABILITIES))
        return E_NOT_SUPPORTED;
    uint32_t at = config(v, PCI_CAPABILITIES, 1) & 0xfc;
    for (uint32_t n = 0; at != 0 && n < CAPABILITIES_MAX; n++) {
        if (config(v, at, 1) == PCI_CAP_VENDOR) {
            struct pci_structure s = {config(v, at + 3, 1), config(v, at + 4, 1), config(v, at + 8, 4),
                                      config(v, at + 12, 4), at};
            take_structure(v, &s);
        }
        at = config(v, at + 1, 1) & 0xfc;
    }
    return v->common && v->notify && interrupt_status ? E_OK : E_NOT_SUPPORTED;
}

/* Writing 0 resets; the device says 0 when it is done. It needs no time in QEMU, microseconds elsewhere. */
static err_t reset(struct virtio *v)
{
    write8(v, DEVICE_STATUS, 0);
    for (uint32_t n = 0; n < RESET_TRIES; n++) {
        if (read8(v, DEVICE_STATUS) == 0)
            return E_OK;
        os_yield();
    }
    return E_IO;
}

static err_t agree_on_features(struct virtio *v, uint64_t wanted, uint64_t needed)
{
    uint64_t offered;
    write32(v, DEVICE_FEATURE_SELECT, 0);
    offered = read32(v, DEVICE_FEATURE);
    write32(v, DEVICE_FEATURE_SELECT, 1);
    offered |= (uint64_t)read32(v, DEVICE_FEATURE) << 32;
    needed |= VIRTIO_F_VERSION_1;
    if ((offered & needed) != needed)
        return E_NOT_SUPPORTED;
    v->features = offered & (wanted | needed | VIRTIO_F_ACCESS_PLATFORM);
    write32(v, DRIVER_FEATURE_SELECT, 0);
    write32(v, DRIVER_FEATURE, (uint32_t)v->features);
    write32(v, DRIVER_FEATURE_SELECT, 1);
    write32(v, DRIVER_FEATURE, (uint32_t)(v->features >> 32));
    write8(v, DEVICE_STATUS, STATUS_ACKNOWLEDGE | STATUS_DRIVER | STATUS_FEATURES_OK);
    return read8(v, DEVICE_STATUS) & STATUS_FEATURES_OK ? E_OK : E_NOT_SUPPORTED;
}

err_t virtio_open(struct virtio *v, struct driver *driver, uint64_t wanted, uint64_t needed)
{
    *v = (struct virtio){.driver = driver};
    opened = v;
    if (driver->info.kind != DEVICE_PCI)
        return E_NOT_SUPPORTED;
    if (find_structures(v) != E_OK)
        return legacy_open(v, wanted, needed);
    err_t err = reset(v);
    if (err == E_OK)
        err = driver_enable(driver);
    if (err != E_OK)
        return err;
    write8(v, DEVICE_STATUS, STATUS_ACKNOWLEDGE);
    write8(v, DEVICE_STATUS, STATUS_ACKNOWLEDGE | STATUS_DRIVER);
    write16(v, CONFIG_VECTOR, VIRTIO_NO_VECTOR);
    return agree_on_features(v, wanted, needed);
}

static uint64_t acknowledge_shared(void)
{
    (void)(opened->legacy ? legacy_read(opened, LEGACY_INTERRUPT_STATUS, 1) : *interrupt_status); /* lowers the pin */
    return DRIVER_IRQ_BITS;
}

/* Replaces *vector by the one that the device is to use. */
static err_t attach_vector(struct virtio *v, uint32_t *vector)
{
    uint32_t n = *vector < v->driver->info.irqs ? *vector : 0;
    err_t err = v->driver->irqs[n] ? E_OK : driver_irq(v->driver, n);
    uint32_t used = driver_uses_msix(v->driver) ? n : VIRTIO_NO_VECTOR;
    if (used != *vector)
        v->driver->acknowledge = acknowledge_shared;
    *vector = used;
    return err;
}

err_t virtio_config_interrupt(struct virtio *v, uint32_t vector)
{
    err_t err = attach_vector(v, &vector);
    if (err != E_OK)
        return err;
    if (v->legacy)
        return legacy_set_vector(v, LEGACY_CONFIG_VECTOR, vector);
    write16(v, CONFIG_VECTOR, (uint16_t)vector);
    return read16(v, CONFIG_VECTOR) == vector ? E_OK : E_IO;
}

/* Greatest power of two that is at most all three. */
static uint32_t queue_size(uint32_t wanted, uint32_t offered)
{
    uint32_t size = VIRTQUEUE_SIZE_MAX;
    while (size > wanted || size > offered)
        size /= 2;
    return size;
}

static err_t point_queue(struct virtio *v, uint32_t n, uint32_t vector)
{
    const struct virtqueue *q = &v->queues[n];
    uint64_t doorbell = (uint64_t)read16(v, QUEUE_NOTIFY_OFFSET) * v->notify_multiplier;
    if (doorbell + 2 > v->notify_bytes)
        return E_IO;
    v->doorbells[n] = (uint32_t)doorbell;
    write16(v, QUEUE_SIZE, (uint16_t)q->size);
    write16(v, QUEUE_VECTOR, (uint16_t)vector);
    if (read16(v, QUEUE_VECTOR) != vector)
        return E_IO;
    write64(v, QUEUE_DESC, q->desc_bus);
    write64(v, QUEUE_DRIVER, q->avail_bus);
    write64(v, QUEUE_DEVICE, q->used_bus);
    write16(v, QUEUE_ENABLE, 1);
    return E_OK;
}

err_t virtio_queue(struct virtio *v, uint32_t n, uint32_t size, uint32_t vector)
{
    struct os_memory memory;
    uint64_t bus;
    if (n >= VIRTIO_QUEUES_MAX || (!v->legacy && n >= read16(v, NUM_QUEUES)))
        return E_RANGE;
    err_t err = vector == VIRTIO_NO_VECTOR ? E_OK : attach_vector(v, &vector);
    if (err != E_OK)
        return err;
    if (v->legacy)
        return legacy_queue(v, n, vector);
    write16(v, QUEUE_SELECT, (uint16_t)n);
    uint32_t offered = read16(v, QUEUE_SIZE);
    if (offered == 0)
        return E_NOT_SUPPORTED;
    size = queue_size(size, offered);
    err = driver_dma(v->driver, virtqueue_bytes(size), &memory, &bus);
    if (err != E_OK)
        return err;
    virtqueue_init(&v->queues[n], size, memory.at, bus);
    return point_queue(v, n, vector);
}

err_t virtio_start(struct virtio *v)
{
    if (v->legacy) {
        legacy_write(v, LEGACY_STATUS, 1, STATUS_ACKNOWLEDGE | STATUS_DRIVER | STATUS_DRIVER_OK);
        return legacy_read(v, LEGACY_STATUS, 1) & STATUS_DRIVER_OK ? E_OK : E_IO;
    }
    write8(v, DEVICE_STATUS, STATUS_ACKNOWLEDGE | STATUS_DRIVER | STATUS_FEATURES_OK | STATUS_DRIVER_OK);
    return read8(v, DEVICE_STATUS) & STATUS_DRIVER_OK ? E_OK : E_IO;
}

void virtio_notify(struct virtio *v, uint32_t n)
{
    if (!virtqueue_must_notify(&v->queues[n]))
        return;
    if (v->legacy)
        legacy_write(v, LEGACY_QUEUE_NOTIFY, 2, n);
    else
        *(volatile uint16_t *)(v->notify + v->doorbells[n]) = (uint16_t)n;
}

err_t virtio_request(struct virtio *v, uint32_t n, const struct virtqueue_piece *pieces, uint32_t count)
{
    void *cookie;
    uint32_t length;
    err_t err = virtqueue_add(&v->queues[n], pieces, count, v);
    if (err != E_OK)
        return err;
    virtio_notify(v, n);
    for (uint32_t polls = 0; (err = virtqueue_take(&v->queues[n], &cookie, &length)) == E_AGAIN; polls++) {
        if (polls == POLLS_MAX)
            driver_restart(v->driver, "a request timed out");
        driver_sleep_us(POLL_US);
    }
    return err;
}

static uint32_t read_field(const struct virtio *v, uint32_t at, uint32_t width)
{
    if (!v->device || at + width > v->device_bytes)
        return 0;
    volatile uint8_t *field = v->device + at;
    return width == 4 ? *(volatile uint32_t *)field : width == 2 ? *(volatile uint16_t *)field : *field;
}

/* Virtio 4.1.3.1: 16-bit fields take 16-bit accesses, wider ones 32-bit accesses, byte arrays byte accesses. */
void virtio_config(const struct virtio *v, uint32_t offset, void *to, uint32_t bytes)
{
    uint32_t width = bytes == 4 || bytes == 8 ? 4 : bytes == 2 ? 2 : 1;
    uint8_t *out = to, before;
    if (v->legacy) {
        legacy_config(v, offset, out, bytes, width);
        return;
    }
    do { /* the generation says whether the device changed it meanwhile */
        before = read8(v, CONFIG_GENERATION);
        for (uint32_t i = 0; i < bytes; i += width) {
            uint32_t value = read_field(v, offset + i, width);
            __builtin_memcpy(out + i, &value, width);
        }
    } while (read8(v, CONFIG_GENERATION) != before);
}

err_t virtio_configure(struct virtio *v, uint32_t offset, uint8_t value)
{
    if (v->legacy) {
        const uint32_t port = v->legacy_config + offset;
        if (port >= v->driver->info.port_count)
            return E_RANGE;
        legacy_write(v, port, 1, value);
        return legacy_read(v, port, 1) == value ? E_OK : E_IO;
    }
    if (!v->device || offset >= v->device_bytes)
        return E_RANGE;
    v->device[offset] = value;
    return v->device[offset] == value ? E_OK : E_IO;
}
