/* Virtio over PCI, modern or legacy: finding the structures, agreeing on features, queues with an MSI-X vector each.
 * Where vectors are shared, or there is only a pin, every interrupt signals all DRIVER_IRQ_BITS. */
#pragma once

#include <driver/driver.h>
#include <driver/virtqueue.h>

#define VIRTIO_QUEUES_MAX        4u
#define VIRTIO_F_ANY_LAYOUT      (1ull << 27)
#define VIRTIO_F_VERSION_1       (1ull << 32)
#define VIRTIO_F_ACCESS_PLATFORM (1ull << 33)
#define VIRTIO_NO_VECTOR         0xffffu

struct virtio {
    struct driver *driver;
    struct os_memory bars[DEVICE_BARS];
    volatile uint8_t *common, *notify, *device; /* into the BARs */
    uint32_t notify_bytes, device_bytes, notify_multiplier;
    bool legacy;            /* registers in I/O ports; `common` and the other pointers are NULL */
    uint32_t legacy_config; /* port of the device's own configuration */
    uint64_t features;      /* agreed */
    struct virtqueue queues[VIRTIO_QUEUES_MAX];
    uint32_t doorbells[VIRTIO_QUEUES_MAX]; /* offsets from notify */
};

/* Resets the device, agrees on those of `wanted` that it has (VIRTIO_F_VERSION_1 unless legacy) and stops before its
 * queues. E_NOT_SUPPORTED: no virtio device, or it lacks one of `needed`. */
err_t virtio_open(struct virtio *virtio, struct driver *driver, uint64_t wanted, uint64_t needed);

/* Sets queue n up with at most `size` entries, or as many as a legacy device has; its interrupt is
 * DRIVER_IRQ_BIT(vector), or none: VIRTIO_NO_VECTOR. */
err_t virtio_queue(struct virtio *virtio, uint32_t n, uint32_t size, uint32_t vector);

/* Vector for changes of the device's configuration. */
err_t virtio_config_interrupt(struct virtio *virtio, uint32_t vector);

/* The device may work from now on. */
err_t virtio_start(struct virtio *virtio);

/* Rings the doorbell of queue n if the device wants to hear it. */
void virtio_notify(struct virtio *virtio, uint32_t n);

/* Submits one request to an idle queue and waits for its completion. For initialisation only. */
err_t virtio_request(struct virtio *virtio, uint32_t n, const struct virtqueue_piece *pieces, uint32_t count);

/* Reads one field of the device's own configuration; all zero beyond its end. */
void virtio_config(const struct virtio *virtio, uint32_t offset, void *to, uint32_t bytes);

/* Writes a byte of it. E_RANGE: it ends before. E_IO: the device keeps another. */
err_t virtio_configure(struct virtio *virtio, uint32_t offset, uint8_t value);
