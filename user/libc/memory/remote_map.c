/* MAP_SHARED of a file that another node serves, as /tmp is under `on`. Memory cannot cross nodes, so the processes of
 * this node share a replica (os/replica.h). Only the bytes that one side changed are copied to the other. */
#include <abi/net_mounts.h>
#include <base/try.h>
#include <idl/file.h>
#include <idl/process.h>
#include <os/service.h>
#include <string.h>
#include <sys/param.h>

#include "memory/mapping.h"

#define LOCK_MS     10000u       /* after that the holder is taken to have been killed */
#define LAYOUT_MARK (1ull << 63) /* in the key: programs of earlier SDKs lay their replicas out differently */

static err_t read_page(handle_t file, uint64_t offset, uint8_t *to, uint32_t bytes)
{
    for (uint32_t done = 0, count = 0; done < bytes; done += count) {
        uint32_t part = MIN(bytes - done, FILE_READ_DATA_MAX);
        err_t err = file_read(file, DEADLINE_NEVER, offset + done, part, to + done, part, &count);
        if (err || !count)
            return err;
    }
    return E_OK;
}

/* Works on a copy, because other processes may be storing into the page. */
static err_t save_page(const struct view *v, uint64_t offset, uint32_t bytes)
{
    struct replica *replica = v->replica.at;
    uint8_t copy[PAGE_BYTES], *twin = replica->twins + offset;
    if (memcmp(replica->pages + offset, twin, bytes) == 0)
        return E_OK;
    memcpy(copy, replica->pages + offset, bytes);
    err_t err = os_replica_write(v->file->handle, DEADLINE_NEVER, offset, copy, twin, bytes);
    if (!err)
        memcpy(twin, copy, bytes);
    return err;
}

/* A byte that was stored to keeps its value. */
static err_t refresh_page(const struct view *v, uint64_t offset, uint32_t bytes)
{
    struct replica *replica = v->replica.at;
    uint8_t now[PAGE_BYTES] = {0}, *page = replica->pages + offset, *twin = replica->twins + offset;
    err_t err = read_page(v->file->handle, offset, now, bytes);
    for (uint32_t i = 0; !err && i < bytes; i++) {
        uint8_t before = twin[i];
        if (now[i] != before &&
            __atomic_compare_exchange_n(&page[i], &before, now[i], false, __ATOMIC_RELAXED, __ATOMIC_RELAXED))
            twin[i] = now[i];
    }
    return err;
}

err_t replica_sync(const struct view *v, uint64_t offset, uint64_t bytes, bool refresh)
{
    struct replica *replica = v->replica.at;
    uint64_t size = 0;
    err_t err = file_stat(v->file->handle, DEADLINE_NEVER, NULL, NULL, &size, NULL, NULL);
    for (uint64_t at = offset; !err && at < offset + bytes && at < size; at += PAGE_BYTES) {
        (void)os_mutex_lock_until(&replica->lock, os_deadline_ms(LOCK_MS));
        const uint32_t part = (uint32_t)MIN(size - at, PAGE_BYTES);
        if (v->stores)
            err = save_page(v, at, part);
        else
            err = E_OK;
        if (!err && refresh)
            err = refresh_page(v, at, part);
        os_mutex_unlock(&replica->lock);
    }
    return err;
}

/* Inode numbers are unique within one name space, within /data, or within an NFS mount. */
err_t replica_open(struct view *v, const struct stat *status)
{
    struct handle_info names = {0};
    handle_t fresh;
    if (!file_device_is_shared(status->st_dev))
        os_handle_info(libc_names(), &names);
    TRY(os_create(os_budget(), OBJECT_MEMORY, sizeof(struct replica), MEMORY_SHARED, 0, &fresh));
    v->device = LAYOUT_MARK | (names.serial << 16 ^ status->st_dev);
    v->inode = status->st_ino;
    err_t err = process_shared(libc_process_server(), DEADLINE_NEVER, v->device, v->inode, fresh, &v->replica.handle,
                               &v->token);
    os_handle_close(fresh);
    if (err)
        return err;
    return os_memory_attach(v->replica.handle, VM_READ | VM_WRITE, &v->replica);
}

err_t replica_protect(const struct view *v)
{
    return process_write_back(libc_process_server(), DEADLINE_NEVER, v->device, v->inode, v->file->handle);
}
