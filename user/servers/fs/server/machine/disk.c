/* The data partitions. A node without one offers memory instead, which the roster uses only if no node has a disk.
 * A drive keeps its disk: by the serial number, or without one by its place in the node's list. */
#include "server/server.h"
#include "store/drives.h"

#include <abi/hardware.h>
#include <base/format.h>
#include <idl/block.h>
#include <idl/disks.h>
#include <os/memory.h>
#include <os/setting.h>
#include <xts/xts.h>

/* A driver gives up on a request after about 90 s, and this one may first wait for another. */
#define DISK_DEADLINE os_deadline_ms(200000 + 2ull * __atomic_load_n(&recovery_ms, __ATOMIC_RELAXED))
#define SECTOR        512u
#define BUDGET_SHARE  3u /* a store in memory may fill this fraction of the server's Budget */

struct disk {
    char name[FS_DISK_NAME_BYTES];
    uint32_t index; /* in the list, when it was last seen */
    handle_t partition;
    struct xts cipher;
    struct array idle[2]; /* struct os_memory, for transfers: those that can be lent, and larger ones */
};

static struct disk disks[DRIVES_MAX];
static uint32_t disk_count;
static uint32_t recovery_ms; /* the longest of all drivers; see block.recovery */
static bool is_checking;     /* a disk may show a data partition later */
static uint8_t *memory;
static uint64_t memory_bytes;

/* Two paths to one disk show the same serial number, and count as one drive. */
static void note_disk(uint32_t index, const struct disk_row *row, bool *is_seen)
{
    struct disk found = {.index = index};
    uint32_t drive = 0;
    if (row->serial[0])
        base_format(found.name, sizeof found.name, "%s", row->serial);
    else
        base_format(found.name, sizeof found.name, "disk%u", index);
    while (drive < disk_count && strcmp(disks[drive].name, found.name) != 0)
        drive++;
    if (drive == DRIVES_MAX || is_seen[drive])
        return;
    if (drive == disk_count)
        disks[disk_count++] = found;
    disks[drive].index = index;
    is_seen[drive] = true;
}

/* Opening the first partition makes the server claim a blank disk, and tells why there is none. */
static err_t list_disks(handle_t server, bool is_seen[DRIVES_MAX])
{
    handle_t first;
    if (!disk_count) {
        TRY(UNLOCKED(disks_open(server, DISK_DEADLINE, DISK_ROLE_DATA, 0, &first, NULL)));
        os_handle_close(first);
    }
    for (uint32_t index = 0, checking = 0, bytes;; index++) {
        struct disk_row row;
        const err_t err = UNLOCKED(disks_list(server, DISK_DEADLINE, index, &row, sizeof row, &bytes));
        if (err) {
            is_checking = checking > 0;
            return err == E_NOT_FOUND ? E_OK : err;
        }
        if ((row.in_use && row.content == DISK_CHECKING) || (row.bytes && row.content == DISK_UNREADABLE))
            checking++;
        if (row.in_use && row.partition_bytes[DISK_ROLE_DATA])
            note_disk(index, &row, is_seen);
    }
}

bool disk_is_being_checked(void)
{
    handle_t server;
    struct disk_row row;
    bool is_found = false;
    if (UNLOCKED(os_lookup("disks", DISK_DEADLINE, &server)))
        return false;
    for (uint32_t index = 0, bytes;
         !is_found && !UNLOCKED(disks_list(server, DISK_DEADLINE, index, &row, sizeof row, &bytes)); index++)
        is_found = row.in_use && row.content == DISK_CHECKING;
    os_handle_close(server);
    return is_found;
}

err_t host_disk_count(struct fs *fs, uint32_t *count)
{
    handle_t server;
    TRY(UNLOCKED(os_lookup("disks", DISK_DEADLINE, &server)));
    err_t err = E_OK;
    if (!memory)
        err = list_disks(server, (bool[DRIVES_MAX]){0});
    os_handle_close(server);
    *count = disk_count;
    if (!err && is_checking)
        return E_AGAIN;
    return err == E_NOT_FOUND ? E_OK : err;
}

const char *host_disk_name(struct fs *fs, uint32_t drive)
{
    return drive < disk_count ? disks[drive].name : "no disk";
}

static err_t open_partition(handle_t server, uint32_t drive, uint64_t *bytes)
{
    struct disk *d = &disks[drive];
    bool is_seen[DRIVES_MAX] = {0};
    if (d->partition)
        os_handle_close(d->partition);
    d->partition = HANDLE_NONE;
    TRY(list_disks(server, is_seen));
    const uint32_t index = d->index;
    uint8_t key[PARTITION_KEY_BYTES];
    uint32_t key_bytes;
    if (!is_seen[drive])
        return E_IO;
    TRY(UNLOCKED(disks_open_store(server, DISK_DEADLINE, index, &d->partition, key, sizeof key, &key_bytes)));
    xts_set_key(&d->cipher, key, key_bytes);
    TRY(UNLOCKED(block_info(d->partition, DISK_DEADLINE, bytes, NULL, NULL)));
    *bytes *= SECTOR;
    uint32_t extra_ms;
    if (UNLOCKED(block_recovery(d->partition, DISK_DEADLINE, &extra_ms)) == E_OK && extra_ms > recovery_ms)
        __atomic_store_n(&recovery_ms, extra_ms, __ATOMIC_RELAXED);
    return E_OK;
}

static err_t open_memory(void)
{
    memory_bytes = host_memory_bytes() / BUDGET_SHARE / CHUNK_BYTES * CHUNK_BYTES;
    return os_pages(memory_bytes, (void **)&memory);
}

err_t host_disk_open(struct fs *fs, uint32_t drive, uint64_t *bytes, bool *in_memory)
{
    handle_t server = HANDLE_NONE;
    err_t err = memory ? E_OK : UNLOCKED(os_lookup("disks", DISK_DEADLINE, &server));
    if (!memory && !err) {
        err = open_partition(server, drive, bytes);
        os_handle_close(server);
    }
    if (err == E_NOT_FOUND && !disk_count)
        err = open_memory();
    *in_memory = memory != NULL;
    if (memory)
        *bytes = memory_bytes;
    return err;
}

/* Without the lock. Lending is cheaper than passing a handle. */
static err_t transfer_through(const struct disk *d, struct os_memory through, uint64_t offset,
                              const struct slice *pieces, size_t count, bool writes)
{
    const uint32_t bytes = (uint32_t)slices_bytes(pieces, count);
    const uint64_t sector = offset / SECTOR;
    if (writes) {
        slices_copy(pieces, count, through.at, true);
        xts_encrypt(&d->cipher, offset, through.at, bytes);
    }
    if (bytes > IPC_LENT_MAX)
        TRY(block_transfer(d->partition, DISK_DEADLINE, sector, bytes, writes, through.handle));
    else
        TRY((writes ? block_write : block_read)(d->partition, DISK_DEADLINE, sector, through.handle, 0, bytes));
    if (!writes) {
        xts_decrypt(&d->cipher, offset, through.at, bytes);
        slices_copy(pieces, count, through.at, false);
    }
    return E_OK;
}

err_t host_disk_transfer(struct fs *fs, uint32_t drive, uint64_t offset, const struct slice *pieces, size_t count,
                         bool writes)
{
    const size_t bytes = slices_bytes(pieces, count);
    if (bytes > DISK_TRANSFER_BYTES || (memory && (bytes > memory_bytes || offset > memory_bytes - bytes)))
        return E_RANGE;
    if (memory) {
        slices_copy(pieces, count, memory + offset, writes);
        return E_OK;
    }
    struct array *idle = &disks[drive].idle[bytes > IPC_LENT_MAX];
    struct os_memory through;
    if (idle->bytes) {
        idle->bytes -= sizeof through;
        through = ((const struct os_memory *)idle->at)[idle->bytes / sizeof through];
    } else {
        TRY(os_memory_create(bytes > IPC_LENT_MAX ? DISK_TRANSFER_BYTES : IPC_LENT_MAX, 0, &through));
    }
    const err_t err = UNLOCKED(transfer_through(&disks[drive], through, offset, pieces, count, writes));
    if (err) /* the driver may still use it */
        os_memory_destroy(&through);
    else
        array_add(idle, SLICE_OF(through));
    return err;
}

err_t host_disk_flush(struct fs *fs, uint32_t drive)
{
    return memory ? E_OK : UNLOCKED(block_flush(disks[drive].partition, DISK_DEADLINE));
}

err_t host_disk_discard(struct fs *fs, uint32_t drive, uint64_t offset, uint64_t bytes)
{
    const char *setting = os_setting("discard");
    if (setting && strcmp(setting, "off") == 0)
        return E_NOT_SUPPORTED;
    return UNLOCKED(block_discard(disks[drive].partition, DISK_DEADLINE, offset / SECTOR, (uint32_t)bytes));
}
