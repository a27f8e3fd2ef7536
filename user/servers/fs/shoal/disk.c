/* The data partition. A node without one offers memory instead, which the ring uses only if no node has a disk. */
#include "shoal/server.h"

#include <abi/hardware.h>
#include <idl/block.h>
#include <idl/disks.h>
#include <os/memory.h>

/* A driver gives up on a request after about 90 s, and this one may first wait for another. */
#define DISK_PATIENCE_MS 200000u
#define SECTOR           512u
#define BUDGET_SHARE     3u /* a store in memory may fill this fraction of the server's Budget */

static handle_t partition;
static struct os_memory transfer;
static uint8_t *memory;
static uint64_t memory_bytes;

static err_t open_partition(uint64_t *bytes)
{
    handle_t disks;
    if (partition)
        os_handle_close(partition);
    partition = HANDLE_NONE;
    TRY(os_lookup("disks", os_deadline_ms(DISK_PATIENCE_MS), &disks));
    err_t err = disks_open(disks, os_deadline_ms(DISK_PATIENCE_MS), DISK_ROLE_DATA, 0, &partition, NULL);
    os_handle_close(disks);
    TRY(err);
    TRY(block_info(partition, os_deadline_ms(DISK_PATIENCE_MS), bytes, NULL, NULL));
    *bytes *= SECTOR;
    return transfer.at ? E_OK : os_memory_create(IPC_LENT_MAX, 0, &transfer);
}

static err_t open_memory(void)
{
    memory_bytes = host_memory_bytes() / BUDGET_SHARE / CHUNK_BYTES * CHUNK_BYTES;
    return os_pages(memory_bytes, (void **)&memory);
}

err_t host_disk_open(struct fs *fs, uint64_t *bytes, bool *in_memory)
{
    err_t err = memory ? E_OK : UNLOCKED(open_partition(bytes));
    if (err == E_NOT_FOUND && !transfer.at)
        err = open_memory();
    *in_memory = memory != NULL;
    if (memory)
        *bytes = memory_bytes;
    return err;
}

err_t host_disk_read(struct fs *fs, uint64_t offset, void *to, size_t bytes)
{
    if (bytes > IPC_LENT_MAX || (memory && offset > memory_bytes - bytes))
        return E_RANGE;
    if (!memory)
        TRY(UNLOCKED(
            block_read(partition, os_deadline_ms(DISK_PATIENCE_MS), offset / SECTOR, transfer.handle, 0, bytes)));
    memcpy(to, memory ? memory + offset : transfer.at, bytes);
    return E_OK;
}

err_t host_disk_write(struct fs *fs, uint64_t offset, const void *from, size_t bytes)
{
    if (bytes > IPC_LENT_MAX || (memory && offset > memory_bytes - bytes))
        return E_RANGE;
    memcpy(memory ? memory + offset : transfer.at, from, bytes);
    if (memory)
        return E_OK;
    return UNLOCKED(
        block_write(partition, os_deadline_ms(DISK_PATIENCE_MS), offset / SECTOR, transfer.handle, 0, bytes));
}

err_t host_disk_flush(struct fs *fs)
{
    return memory ? E_OK : UNLOCKED(block_flush(partition, os_deadline_ms(DISK_PATIENCE_MS)));
}
