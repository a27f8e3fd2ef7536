/* host.h for the fuzz targets of /data: one task and a disk in memory. Its other functions stay undefined. */
#include "fs.h"
#include "fuzz.h"
#include <test/unreached.h>

static uint8_t disk[2u << 20];

void *host_resize(void *memory, size_t bytes)
{
    if (bytes)
        return realloc(memory, bytes);
    free(memory);
    return NULL;
}

uint64_t host_memory_bytes(void)
{
    return 256u << 10;
}

uint64_t host_now(void)
{
    return NS_PER_S;
}

void host_copy(void *to, struct slice from)
{
    memcpy(to, from.at, from.bytes);
}

uint64_t host_checksum(struct slice bytes)
{
    return checksum(bytes, 0);
}

uint64_t host_random(void)
{
    static uint64_t calls;
    calls++;
    return checksum(SLICE_OF(calls), 0);
}

void host_log_event(struct fs *fs, enum log_event event, enum log_severity severity, const char *format, ...) {}

void host_wake(struct event *event) {}

uint32_t host_node_count(struct fs *fs)
{
    return 1;
}

err_t host_disk_open(struct fs *fs, uint32_t drive, uint64_t *bytes, bool *in_memory)
{
    *bytes = sizeof disk;
    *in_memory = true;
    return E_OK;
}

err_t host_disk_transfer(struct fs *fs, uint32_t drive, uint64_t offset, const struct slice *pieces, size_t count,
                         bool writes)
{
    slices_copy(pieces, count, disk + offset, writes);
    return E_OK;
}

err_t host_disk_discard(struct fs *fs, uint32_t drive, uint64_t offset, uint64_t bytes)
{
    return E_NOT_SUPPORTED;
}

err_t host_disk_flush(struct fs *fs, uint32_t drive)
{
    return E_OK;
}

UNREACHED(host_calendar_time)
UNREACHED(host_clocks)
UNREACHED(host_disk_count)
UNREACHED(host_disk_name)
UNREACHED(vfs_cache_destroy)
UNREACHED(vfs_cache_read)
UNREACHED(vfs_cache_recall)
UNREACHED(vfs_cache_supply)
UNREACHED(host_keep_get)
UNREACHED(host_lock)
UNREACHED(host_lock_await_loss)
UNREACHED(host_stop_flock_holders)
UNREACHED(host_lock_newest)
UNREACHED(host_locks_keep_held)
UNREACHED(host_locks_max)
UNREACHED(host_mark_delete)
UNREACHED(host_mark_get)
UNREACHED(host_mark_put)
UNREACHED(host_marks_list)
UNREACHED(host_nodes)
UNREACHED(host_pages_are_mapped)
UNREACHED(host_pages_bytes_max)
UNREACHED(host_pages_create)
UNREACHED(host_pages_destroy)
UNREACHED(host_pages_evict)
UNREACHED(host_pages_note)
UNREACHED(host_pages_read)
UNREACHED(host_pages_resize)
UNREACHED(host_pages_supply)
UNREACHED(host_pages_take_dirty)
UNREACHED(host_pages_unpin)
UNREACHED(host_pages_write)
UNREACHED(host_quota_get)
UNREACHED(host_roster_get)
UNREACHED(host_roster_put)
UNREACHED(host_send)
UNREACHED(host_share_refused)
UNREACHED(host_space_shares_enable)
UNREACHED(host_space_shares_get)
UNREACHED(host_spawn)
UNREACHED(host_tally_get)
UNREACHED(host_tally_put)
UNREACHED(host_unlock)
UNREACHED(host_wait)

/* There is no free memory for a cache, so reads reach the replicas. */
void host_cache_put(struct fs *fs, uint64_t id, const struct buffer *chunk) {}

err_t host_scratch_held(struct fs *fs, uint64_t store, struct array *slots)
{
    return E_OK;
}

bool host_cache_has(struct fs *fs, uint64_t id)
{
    return false;
}

struct buffer *host_cache_get(struct fs *fs, uint64_t id)
{
    return NULL;
}
