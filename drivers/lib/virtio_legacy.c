/* Legacy virtio: I/O ports, 32 feature bits, and rings whose size the device dictates. */
#include "virtio_legacy.h"

#include <base/try.h>
#include <os/syscall.h>
#include <string.h>

enum { HEADER_BYTES = 20, HEADER_MSIX_BYTES = 24, RING_PAGE_SHIFT = 12 };

uint32_t legacy_read(const struct virtio *v, uint32_t port, uint32_t width)
{
    struct sys_result read = os_control(v->driver->device, OP_DEVICE_PORT_READ, port, width, 0, 0);
    return read.err == E_OK ? (uint32_t)read.value : 0;
}

void legacy_write(const struct virtio *v, uint32_t port, uint32_t width, uint32_t value)
{
    os_control(v->driver->device, OP_DEVICE_PORT_WRITE, port, width, value, 0);
}

err_t legacy_open(struct virtio *v, uint64_t wanted, uint64_t needed)
{
    if (v->driver->info.port_count < HEADER_BYTES)
        return E_NOT_SUPPORTED;
    v->legacy = true;
    legacy_write(v, LEGACY_STATUS, 1, 0);
    if (legacy_read(v, LEGACY_STATUS, 1) != 0)
        return E_IO;
    TRY(driver_enable(v->driver));
    if (!v->driver->irqs[0])
        TRY(driver_irq(v->driver, 0)); /* now, because enabling MSI-X moves the configuration */
    v->legacy_config = driver_uses_msix(v->driver) ? HEADER_MSIX_BYTES : HEADER_BYTES;
    legacy_write(v, LEGACY_STATUS, 1, STATUS_ACKNOWLEDGE);
    legacy_write(v, LEGACY_STATUS, 1, STATUS_ACKNOWLEDGE | STATUS_DRIVER);
    v->features = legacy_read(v, LEGACY_DEVICE_FEATURES, 4) & (wanted | needed);
    legacy_write(v, LEGACY_DRIVER_FEATURES, 4, (uint32_t)v->features);
    return (v->features & needed) == needed ? E_OK : E_NOT_SUPPORTED;
}

err_t legacy_set_vector(const struct virtio *v, uint32_t port, uint32_t vector)
{
    if (v->legacy_config != HEADER_MSIX_BYTES)
        return E_OK;
    legacy_write(v, port, 2, vector);
    return legacy_read(v, port, 2) == vector ? E_OK : E_IO;
}

err_t legacy_queue(struct virtio *v, uint32_t n, uint32_t vector)
{
    struct os_memory memory;
    uint64_t bus;
    legacy_write(v, LEGACY_QUEUE_SELECT, 2, n);
    const uint32_t size = legacy_read(v, LEGACY_QUEUE_SIZE, 2);
    if (size == 0 || (size & (size - 1)))
        return E_NOT_SUPPORTED;
    err_t err = driver_dma(v->driver, virtqueue_bytes(size), &memory, &bus);
    if (err != E_OK)
        return err;
    if (bus >> RING_PAGE_SHIFT > UINT32_MAX)
        return E_RANGE;
    virtqueue_init(&v->queues[n], size, memory.at, bus);
    legacy_write(v, LEGACY_QUEUE_PAGE, 4, (uint32_t)(bus >> RING_PAGE_SHIFT));
    return legacy_set_vector(v, LEGACY_QUEUE_VECTOR, vector);
}

/* There is no generation counter, so a field of several accesses is read until it stays the same. */
void legacy_config(const struct virtio *v, uint32_t offset, uint8_t *to, uint32_t bytes, uint32_t width)
{
    bool changed;
    memset(to, 0, bytes);
    do {
        changed = false;
        for (uint32_t i = 0; i < bytes; i += width) {
            const uint32_t value = legacy_read(v, v->legacy_config + offset + i, width);
            changed |= memcmp(to + i, &value, width) != 0;
            memcpy(to + i, &value, width);
        }
    } while (changed && bytes > width);
}
