/* Disk access through a block driver. */
#include "medium.h"

#include <base/assert.h>
#include <idl/block.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

enum { BLOCK_SECTOR = 512, TIMEOUT_MS = 90000, HEALTH_MS = 5000 };

static const struct os_memory *buffer(void)
{
    static struct os_memory memory;
    if (!memory.at && os_memory_create(MEDIUM_IO_MAX, 0, &memory) != E_OK)
        os_panic("disks: out of memory");
    return &memory;
}

static uint64_t deadline_of(const struct medium *m)
{
    return m->deadline ? m->deadline : os_deadline_ms(TIMEOUT_MS + m->recovery_ms);
}

err_t medium_read(const struct medium *m, uint64_t offset, void *to, uint32_t bytes)
{
    const uint64_t deadline = deadline_of(m);
    if (os_clock(CLOCK_ID_MONOTONIC_NS) >= deadline)
        return E_TIMED_OUT;
    err_t err = block_read(m->block, deadline, offset / BLOCK_SECTOR, buffer()->handle, 0, bytes);
    if (err == E_OK)
        memcpy(to, buffer()->at, bytes);
    return err;
}

err_t medium_write(const struct medium *m, uint64_t offset, const void *from, uint32_t bytes)
{
    ASSERT(bytes <= MEDIUM_IO_MAX);
    memcpy(buffer()->at, from, bytes);
    return block_write(m->block, deadline_of(m), offset / BLOCK_SECTOR, buffer()->handle, 0, bytes);
}

err_t medium_flush(const struct medium *m)
{
    return block_flush(m->block, deadline_of(m));
}

err_t medium_health_page(const struct medium *m, uint32_t page, uint8_t to[DISK_PAGE_BYTES])
{
    const uint64_t deadline = os_deadline_ms(HEALTH_MS);
    const err_t err = block_health_page(m->block, deadline, page, buffer()->handle, 0, DISK_PAGE_BYTES);
    if (err == E_OK)
        memcpy(to, buffer()->at, DISK_PAGE_BYTES);
    return err != E_OK && os_clock(CLOCK_ID_MONOTONIC_NS) >= deadline ? E_TIMED_OUT : err;
}

void medium_random(void *to, uint32_t bytes)
{
    /* GUIDs only have to differ, so the clocks will do on a machine without entropy. */
    uint64_t clocks[] = {os_clock(CLOCK_ID_REALTIME_NS), os_clock(CLOCK_ID_MONOTONIC_NS)};
    if (os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_RANDOM, (uint64_t)to, bytes, 0, 0).err != E_OK)
        memcpy(to, clocks, bytes < sizeof clocks ? bytes : sizeof clocks);
}
