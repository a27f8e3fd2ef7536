/* MAP_SHARED of a file. All mappings of one file on a node show one Memory. File servers know nothing of it: mmap,
 * msync, munmap, exec and exit compare each page with a checksum of its last synchronised contents, and copy whichever
 * side has changed. */
#include <abi/fs.h>
#include <abi/paging.h>
#include <fcntl.h>
#include <idl/file.h>
#include <idl/process.h>
#include <os/memory.h>
#include <os/service.h>
#include <stdlib.h>
#include <string.h>

#include "process/process.h"

#define FILE_BYTES_MAX (4ull << 30)
#define LOCK_MS        10000u /* after that the holder is taken to have been killed */

/* The start of the Memory. The file's pages follow. */
struct header {
    struct os_mutex lock;
    uint64_t sums[FILE_BYTES_MAX / PAGE_BYTES]; /* 0: not loaded */
};
#define HEADER_BYTES pages_up(sizeof(struct header))

struct view {
    struct os_memory memory; /* all of it, writable whatever the program's protection is */
    handle_t token;
    struct open_file *file;
    uint32_t ranges;
};

struct range {
    uint64_t at, end, offset;
    struct view *view;
    struct range *next;
};

static struct os_mutex lock;
static struct range *ranges;

static uint64_t checksum(const uint64_t *page)
{
    uint64_t sum = 1;
    for (size_t i = 0; i < PAGE_BYTES / sizeof *page; i++) {
        sum = (sum ^ page[i]) * 0x9e3779b97f4a7c15ull;
        sum ^= sum >> 32;
    }
    return sum ? sum : 1;
}

static bool is_writable(const struct open_file *file)
{
    return (file->flags & (O_ACCMODE | O_APPEND)) == O_RDWR;
}

static err_t transfer(handle_t file, uint64_t offset, char *page, uint32_t bytes, bool to_file)
{
    for (uint32_t done = 0, count = 0; done < bytes; done += count) {
        uint32_t part = bytes - done < FILE_READ_DATA_MAX ? bytes - done : FILE_READ_DATA_MAX;
        err_t err = to_file ? file_write(file, DEADLINE_NEVER, offset + done, page + done, part, &count)
                            : file_read(file, DEADLINE_NEVER, offset + done, part, page + done, part, &count);
        if (err || !count)
            return err;
    }
    return E_OK;
}

/* Works on a copy, because other processes may be storing into the page. */
static err_t sync_page(const struct view *v, uint64_t offset, uint32_t bytes, bool refresh)
{
    static const uint64_t zeros[PAGE_BYTES / sizeof(uint64_t)];
    uint64_t copy[PAGE_BYTES / sizeof(uint64_t)], *synced = &((struct header *)v->memory.at)->sums[offset / PAGE_BYTES];
    char *page = (char *)v->memory.at + HEADER_BYTES + offset;
    memcpy(copy, page, PAGE_BYTES);
    uint64_t mapped = checksum(copy);
    bool dirty = mapped != (*synced ? *synced : checksum(zeros));
    if (dirty ? !is_writable(v->file) : !refresh)
        return E_OK;
    if (!dirty)
        memset(copy, 0, PAGE_BYTES);
    err_t err = transfer(v->file->handle, offset, (char *)copy, bytes, dirty);
    if (err)
        return err;
    *synced = checksum(copy);
    if (*synced != mapped)
        memcpy(page, copy, PAGE_BYTES);
    return E_OK;
}

static err_t sync_pages(const struct view *v, uint64_t offset, uint64_t bytes, bool refresh)
{
    struct header *header = v->memory.at;
    uint64_t size = 0;
    if (!refresh && !is_writable(v->file))
        return E_OK;
    err_t err = file_stat(v->file->handle, DEADLINE_NEVER, NULL, NULL, &size, NULL, NULL);
    for (uint64_t at = offset; !err && at < offset + bytes && at < size; at += PAGE_BYTES) {
        (void)os_mutex_lock_until(&header->lock, os_deadline_ms(LOCK_MS));
        err = sync_page(v, at, (uint32_t)(size - at < PAGE_BYTES ? size - at : PAGE_BYTES), refresh);
        os_mutex_unlock(&header->lock);
    }
    if (!err && is_writable(v->file))
        err = file_sync(v->file->handle, DEADLINE_NEVER);
    return err == E_BAD_SYSCALL ? E_OK : err;
}

/* Inode numbers are unique within one name space, or within /data. */
static err_t view_open(struct view *v, const struct stat *status)
{
    struct handle_info names = {0};
    handle_t fresh;
    if (status->st_dev != FILE_DEVICE_DATA)
        os_handle_info(libc_names(), &names);
    err_t err = os_create(os_budget(), OBJECT_MEMORY, HEADER_BYTES + FILE_BYTES_MAX, MEMORY_SHARED, 0, &fresh);
    if (err)
        return err;
    err = process_shared(libc_process_server(), DEADLINE_NEVER, names.serial << 16 ^ status->st_dev, status->st_ino,
                         fresh, &v->memory.handle, &v->token);
    os_handle_close(fresh);
    return err ? err : os_memory_attach(v->memory.handle, VM_READ | VM_WRITE, &v->memory);
}

static void range_free(struct range *r)
{
    struct view *v = r->view;
    free(r);
    if (--v->ranges)
        return;
    os_memory_destroy(&v->memory);
    os_handle_close(v->token);
    file_release(v->file);
    free(v);
}

static err_t show(const struct range *r, uint32_t access)
{
    handle_t allowed;
    uint64_t unused;
    err_t err = os_handle_dup(r->view->memory.handle,
                              RIGHT_READ | RIGHT_EXEC | (is_writable(r->view->file) ? RIGHT_WRITE : 0), &allowed);
    if (err)
        return err;
    os_vm_unmap(os_process(), r->at, r->end - r->at);
    err = os_vm_map(os_process(), allowed, HEADER_BYTES + r->offset, r->end - r->at, r->at,
                    access | VM_FIXED | VM_CHANGEABLE, &unused);
    os_handle_close(allowed);
    return err;
}

static void enter(void)
{
    signals_hold();
    os_mutex_lock(&lock);
}

static void leave(void)
{
    os_mutex_unlock(&lock);
    signals_release();
}

/* Nodes share no memory, so their stores would overwrite each other. The claim ends with the open file. */
static err_t claim_for_node(const struct open_file *file)
{
    err_t err = file_lock(file->handle, DEADLINE_NEVER, FILE_LOCK_EXCLUSIVE, false, FS_LOCK_MAPPING, 0, UINT64_MAX);
    return err == E_AGAIN ? E_BUSY : err;
}

err_t shared_map(struct open_file *file, const struct stat *status, uint64_t offset, uint64_t bytes, uint64_t at,
                 uint32_t access)
{
    struct range *r = offset + bytes <= FILE_BYTES_MAX ? malloc(sizeof *r) : NULL;
    struct view *v = r ? malloc(sizeof *v) : NULL;
    if (!v) {
        free(r);
        return E_NO_MEMORY;
    }
    __atomic_add_fetch(&file->refs, 1, __ATOMIC_RELAXED);
    enter();
    *v = (struct view){.file = file, .ranges = 1};
    *r = (struct range){at, at + bytes, offset, v, ranges};
    err_t err = view_open(v, status);
    if (!err && status->st_dev == FILE_DEVICE_DATA && (access & VM_WRITE))
        err = claim_for_node(file);
    if (!err)
        err = sync_pages(v, offset, bytes, true);
    if (!err)
        err = show(r, access);
    if (err)
        range_free(r);
    else
        ranges = r;
    leave();
    return err;
}

/* Makes `at` a boundary between ranges. */
static err_t split(uint64_t at)
{
    for (struct range *r = ranges; r; r = r->next) {
        if (at <= r->at || at >= r->end)
            continue;
        struct range *upper = malloc(sizeof *upper);
        if (!upper)
            return E_NO_MEMORY;
        *upper = (struct range){at, r->end, r->offset + (at - r->at), r->view, r->next};
        r->view->ranges++;
        r->end = at;
        r->next = upper;
    }
    return E_OK;
}

err_t shared_maps_sync(uint64_t at, uint64_t bytes, bool forget)
{
    if (!__atomic_load_n(&ranges, __ATOMIC_RELAXED))
        return E_OK;
    enter();
    err_t first = forget && (split(at) || split(at + bytes)) ? E_NO_MEMORY : E_OK;
    for (struct range **link = &ranges, *r; (r = *link);) {
        uint64_t low = r->at > at ? r->at : at, high = r->end < at + bytes ? r->end : at + bytes;
        err_t err = low < high ? sync_pages(r->view, r->offset + (low - r->at), high - low, !forget) : E_OK;
        first = first ? first : err;
        if (forget && low == r->at && high == r->end) {
            *link = r->next;
            range_free(r);
        } else {
            link = &r->next;
        }
    }
    leave();
    return first;
}

err_t shared_maps_flush(void)
{
    err_t first = E_OK;
    enter();
    for (const struct range *r = ranges; r; r = r->next) {
        err_t err = sync_pages(r->view, r->offset, r->end - r->at, false);
        first = first ? first : err;
    }
    leave();
    return first;
}

/* Another thread of the parent may have held the lock. */
void shared_maps_forked(void)
{
    lock = (struct os_mutex){0};
}
