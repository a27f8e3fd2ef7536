/* The legacy interface of virtio over PCI (virtio 1.2, the "Legacy Interfaces" parts of section 4.1), for virtio.c. */
#pragma once

#include <driver/virtio.h>

enum { STATUS_ACKNOWLEDGE = 1, STATUS_DRIVER = 2, STATUS_DRIVER_OK = 4, STATUS_FEATURES_OK = 8 };

enum {
    LEGACY_DEVICE_FEATURES = 0,
    LEGACY_DRIVER_FEATURES = 4,
    LEGACY_QUEUE_PAGE = 8,
    LEGACY_QUEUE_SIZE = 12,
    LEGACY_QUEUE_SELECT = 14,
    LEGACY_QUEUE_NOTIFY = 16,
    LEGACY_STATUS = 18,
    LEGACY_INTERRUPT_STATUS = 19,
    LEGACY_CONFIG_VECTOR = 20, /* this and the next exist only while MSI-X is enabled */
    LEGACY_QUEUE_VECTOR = 22
};

/* Ports beyond the device's range read as 0. */
uint32_t legacy_read(const struct virtio *v, uint32_t port, uint32_t width);
void legacy_write(const struct virtio *v, uint32_t port, uint32_t width, uint32_t value);

err_t legacy_open(struct virtio *v, uint64_t wanted, uint64_t needed);

/* Writes LEGACY_CONFIG_VECTOR or LEGACY_QUEUE_VECTOR. */
err_t legacy_set_vector(const struct virtio *v, uint32_t port, uint32_t vector);

/* `vector` is attached already. */
err_t legacy_queue(struct virtio *v, uint32_t n, uint32_t vector);

/* Reads the device's own configuration. */
void legacy_config(const struct virtio *v, uint32_t offset, uint8_t *to, uint32_t bytes, uint32_t width);
