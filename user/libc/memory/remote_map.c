/* MAP_SHARED of a file that another node serves, as /tmp is under `on`. Memory cannot cross nodes, so the processes of
 * this node share a replica. Beside each page it keeps a twin: the page as it was at the last synchronisation. Bytes
 * that differ from the twin were changed on that side, and only they are copied to the other. */
#include <idl/file.h>
#include <idl/process.h>
#include <os/service.h>
#include <string.h>
#include <sys/param.h>

#include "memory/mapping.h"

#define LOCK_MS     10000u       /* after that the holder is taken to have been killed */
#define LAYOUT_MARK (1ull << 63) /* in the key: programs of earlier SDKs lay their replicas out differently */

struct replica {
    uint8_t pages[REPLICA_BYTES], twins[REPLICA_BYTES];
    struct os_mutex lock;
};

static err_t transfer(handle_t file, uint64_t offset, uint8_t *data, uint32_t bytes, bool to_file)
{
    for (uint32_t done = 0, count = 0; done < bytes; done += count) {
        uint32_t part = MIN(bytes - done, FILE_READ_DATA_MAX);
        err_t err = to_file ? file_write(file, DEADLINE_NEVER, offset + done, data + done, part, &count)
                            : file_read(file, DEADLINE_NEVER, offset + done, part, data + done, part, &count);
        if (err || !count)
            return err;
    }
    return E_OK;
}

/* Reads each mapped byte once, because other processes may be storing into the page. */
static err_t sync_page(const struct view *v, uint64_t offset, uint32_t bytes, bool refresh)
{
    struct replica *replica = v->replica.at;
    uint8_t merged[PAGE_BYTES] = {0}, *page = replica->pages + offset, *twin = replica->twins + offset;
    uint32_t first = bytes, end = 0;
    if (!refresh && memcmp(page, twin, bytes) == 0)
        return E_OK;
    err_t err = transfer(v->file->handle, offset, merged, bytes, false);
    for (uint32_t i = 0; !err && i < bytes; i++) {
        uint8_t mapped = __atomic_load_n(&page[i], __ATOMIC_RELAXED);
        if (mapped != twin[i]) {
            merged[i] = mapped;
            first = MIN(first, i);
            end = i + 1;
        } else if (mapped != merged[i]) {
            page[i] = twin[i] = merged[i];
        }
    }
    if (err || !end || !v->stores)
        return err;
    err = transfer(v->file->handle, offset + first, merged + first, end - first, true);
    if (!err)
        memcpy(twin + first, merged + first, end - first);
    return err;
}

err_t replica_sync(const struct view *v, uint64_t offset, uint64_t bytes, bool refresh)
{
    struct replica *replica = v->replica.at;
    uint64_t size = 0;
    err_t err = file_stat(v->file->handle, DEADLINE_NEVER, NULL, NULL, &size, NULL, NULL);
    for (uint64_t at = offset; !err && at < offset + bytes && at < size; at += PAGE_BYTES) {
        (void)os_mutex_lock_until(&replica->lock, os_deadline_ms(LOCK_MS));
        err = sync_page(v, at, (uint32_t)MIN(size - at, PAGE_BYTES), refresh);
        os_mutex_unlock(&replica->lock);
    }
    return err;
}

/* Inode numbers are unique within one name space, or within /data. */
err_t replica_open(struct view *v, const struct stat *status)
{
    struct handle_info names = {0};
    handle_t fresh;
    if (status->st_dev != FILE_DEVICE_DATA)
        os_handle_info(libc_names(), &names);
    err_t err = os_create(os_budget(), OBJECT_MEMORY, sizeof(struct replica), MEMORY_SHARED, 0, &fresh);
    if (err)
        return err;
    err = process_shared(libc_process_server(), DEADLINE_NEVER, LAYOUT_MARK | (names.serial << 16 ^ status->st_dev),
                         status->st_ino, fresh, &v->replica.handle, &v->token);
    os_handle_close(fresh);
    return err ? err : os_memory_attach(v->replica.handle, VM_READ | VM_WRITE, &v->replica);
}
