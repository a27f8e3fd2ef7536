/* The caches of images.
 *
 * `lock` guards the list of images, their counts of users, and all blocks and loaded files. It is never held while
 * /data is read. An image's own mutexes come before it: `loading`, then `reading`; or `pinning`. An image is freed only
 * when it has no users and is not `being_pinned`. A block can be dropped whenever `lock` is free, so readers copy from
 * it under the lock. */
#include "content.h"

#include <abi/paging.h>
#include <errno.h>
#include <fcntl.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define BLOCKS_SHARE    16u /* blocks take at most 1/16 of the node's memory */
#define BLOCKS_WHEN_LOW 8u
#define FILES_PERCENT   55u /* of the node's memory; the rest of the manifest's limit is for blocks and layers */
#define LOW_SHARE       6u  /* memory is low when less than 1/6 is free */
#define KEEP_NS         60000000000ull /* for which an unused image or file stays, unless memory is low */
#define PIN_IDLE_NS     200000000ull   /* for which an unused image stays pinned, so that short tasks share one pin */
#define PIN_RENEW_NS    10000000000ull
#define PIN_RETRY_NS    1000000000ull
#define TRIM_MS         250u
#define MAPPER_RIGHTS   (RIGHT_READ | RIGHT_EXEC | RIGHT_INFO | RIGHT_DUP | RIGHT_TRANSFER)

struct block {
    struct block *newer, *older; /* a ring through `recent` */
    struct block **slot;
    uint8_t *bytes;
};

struct loaded_file {
    struct loaded_file *next;
    uint64_t inode, used_ns;
    handle_t memory;
};

uint64_t content_node_bytes;

static struct os_mutex lock;
static struct os_cond in_use;
static struct content *contents, *being_pinned; /* which must not be freed */
static struct block recent = {&recent, &recent, NULL, NULL};
static uint64_t block_count, block_limit;
static handle_t files_budget;

static uint64_t now_ns(void)
{
    return os_clock(CLOCK_ID_MONOTONIC_NS);
}

static struct system_info machine(void)
{
    struct system_info info = {0};
    os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&info, 0, 0, 0);
    return info;
}

/* ---- the file in /data ---- */

err_t content_error(int error)
{
    switch (error) {
    case ENOENT:
        return E_NO_ENTRY;
    case EPERM:
        return E_NOT_PERMITTED;
    case EACCES:
        return E_ACCESS;
    case ENOMEM:
        return E_NO_MEMORY;
    case ENOSPC:
        return E_FULL;
    default:
        return E_IO;
    }
}

static err_t reopen(struct content *c)
{
    int fd = image_open(c->store, c->hash);
    if (fd < 0)
        return content_error(errno);
    if (c->fd >= 0)
        close(c->fd);
    c->fd = fd;
    return E_OK;
}

static err_t read_exactly(int fd, uint64_t offset, void *to, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        ssize_t count = pread(fd, (uint8_t *)to + done, bytes - done, (off_t)(offset + done));
        if (count <= 0)
            return count ? E_IO : E_CORRUPT;
        done += (size_t)count;
    }
    return E_OK;
}

static err_t unpack_once(struct content *c, const struct image_block *block, void *to)
{
    err_t err = read_exactly(c->fd, block->offset, c->packed, block->packed_bytes);
    return err ? err : image_block_unpack(block, c->packed, to);
}

/* Blocks. The second try helps after a restart of the file server, and after a damaged image was added again. */
static err_t unpack(struct content *c, uint32_t number, void *to)
{
    const struct image_block block = image_block_at(c->index, number);
    os_mutex_lock(&c->reading);
    err_t err = unpack_once(c, &block, to);
    if (err && reopen(c) == E_OK)
        err = unpack_once(c, &block, to);
    os_mutex_unlock(&c->reading);
    if (err == E_CORRUPT)
        os_log("images: block %u of image %.12s is damaged; add the image again", number, c->hash);
    return err;
}

/* ---- the pin, which keeps the file in /data for other nodes ---- */

/* Blocks. Takes, renews or releases it. Returns whether the image was without one. A mount does not fail with its pin:
 * this node reads on from the open file. Nothing reports that a pin has ended with the lease, so it is renewed. */
static bool update_pin(struct content *c, bool at_once)
{
    os_mutex_lock(&c->pinning);
    os_mutex_lock(&lock);
    const bool is_used = c->users, is_idle = !is_used && now_ns() - c->unused_since_ns >= PIN_IDLE_NS;
    os_mutex_unlock(&lock);
    const int old = c->pin;
    const uint64_t retry_ns = at_once ? 0 : PIN_RETRY_NS;
    const uint64_t period_ns = old >= 0 ? PIN_RENEW_NS : retry_ns;
    if (is_idle) {
        c->pin = -1;
    } else if (is_used && now_ns() - c->pinned_ns >= period_ns) {
        c->pin = image_pin(c->store, c->hash);
        c->pinned_ns = now_ns();
    }
    if (old >= 0 && old != c->pin)
        close(old);
    os_mutex_unlock(&c->pinning);
    return old < 0;
}

/* Apart from the trimming, which must go on while /data is unavailable. */
static void pin_thread(void *unused)
{
    os_mutex_lock(&lock);
    for (;;) {
        (void)os_cond_wait(&in_use, &lock, contents ? os_deadline_ms(TRIM_MS) : DEADLINE_NEVER);
        for (struct content *c = contents; c; c = c->next) {
            being_pinned = c;
            os_mutex_unlock(&lock);
            (void)update_pin(c, false);
            os_mutex_lock(&lock);
        }
        being_pinned = NULL;
    }
}

/* ---- dropping; with the lock ---- */

static void block_unlink(struct block *b)
{
    b->newer->older = b->older;
    b->older->newer = b->newer;
}

static void block_make_newest(struct block *b)
{
    b->newer = &recent;
    b->older = recent.older;
    b->older->newer = recent.older = b;
}

static void buffer_free(void *bytes)
{
    os_vm_unmap(os_process(), (uint64_t)bytes, IMAGE_BLOCK_BYTES);
}

/* Returns its buffer. */
static uint8_t *block_remove(struct block *b)
{
    uint8_t *bytes = b->bytes;
    OS_ASSERT(block_count > 0 && *b->slot == b);
    block_unlink(b);
    *b->slot = NULL;
    block_count--;
    free(b);
    return bytes;
}

/* Drops the files that nobody has mapped since `before_ns`; all of them if that is UINT64_MAX. */
static void drop_files(struct content *c, uint64_t before_ns)
{
    for (struct loaded_file **link = &c->files, *file; (file = *link);) {
        if (os_control(file->memory, OP_MEMORY_USERS, 0, 0, 0, 0).value)
            file->used_ns = now_ns();
        if (file->used_ns >= before_ns) {
            link = &file->next;
            continue;
        }
        *link = file->next;
        os_handle_close(file->memory);
        free(file);
    }
}

static void drop_unused(void)
{
    const uint64_t now = now_ns();
    while (block_count > BLOCKS_WHEN_LOW)
        buffer_free(block_remove(recent.newer));
    for (struct content *c = contents; c; c = c->next)
        drop_files(c, now);
}

/* Blocks. Takes the lock itself; the content is in no list. */
static void content_free(struct content *c)
{
    os_mutex_lock(&lock);
    OS_ASSERT(!c->users && c != being_pinned);
    for (uint32_t i = 0; c->blocks && i < image_block_count(c->index); i++)
        if (c->blocks[i])
            buffer_free(block_remove(c->blocks[i]));
    drop_files(c, UINT64_MAX);
    os_mutex_unlock(&lock);
    if (c->fd >= 0)
        close(c->fd);
    if (c->pin >= 0)
        close(c->pin);
    free(c->blocks);
    free(c->packed);
    free(c->index);
    free(c);
}

/* Returns an image to free, or NULL. */
static struct content *trim(void)
{
    const struct system_info node = machine();
    const uint64_t now = now_ns(), expired = now > KEEP_NS ? now - KEEP_NS : 0;
    if (node.free_bytes < node.usable_bytes / LOW_SHARE)
        drop_unused();
    for (struct content **link = &contents, *c; (c = *link); link = &c->next) {
        drop_files(c, expired);
        if (!c->users && c->unused_since_ns < expired && c != being_pinned) {
            *link = c->next;
            return c;
        }
    }
    return NULL;
}

static void trim_thread(void *unused)
{
    for (;;) {
        os_mutex_lock(&lock);
        (void)os_cond_wait(&in_use, &lock, contents ? os_deadline_ms(TRIM_MS) : DEADLINE_NEVER);
        struct content *expired = trim();
        os_mutex_unlock(&lock);
        if (expired)
            content_free(expired);
    }
}

/* ---- blocks ---- */

/* With the lock. The oldest block's buffer, if the cache or the node is full. */
static uint8_t *buffer_take(void)
{
    void *bytes;
    if (block_count < block_limit && os_pages(IMAGE_BLOCK_BYTES, &bytes) == E_OK) {
        if (os_pages_commit(bytes, IMAGE_BLOCK_BYTES) == E_OK)
            return bytes;
        buffer_free(bytes);
    }
    return block_count ? block_remove(recent.newer) : NULL;
}

/* Blocks. With the lock, which it releases while it reads. */
static err_t block_load(struct content *c, uint32_t number)
{
    struct block *b = malloc(sizeof *b);
    uint8_t *bytes = b ? buffer_take() : NULL;
    os_mutex_unlock(&lock);
    err_t err = bytes ? unpack(c, number, bytes) : E_NO_MEMORY;
    os_mutex_lock(&lock);
    if (err || c->blocks[number]) {
        if (bytes)
            buffer_free(bytes);
        free(b);
        return err;
    }
    *b = (struct block){.slot = &c->blocks[number], .bytes = bytes};
    *b->slot = b;
    block_make_newest(b);
    block_count++;
    return E_OK;
}

static err_t read_root(void *context, uint64_t position, void *to, size_t bytes)
{
    struct content *c = context;
    err_t err = E_OK;
    os_mutex_lock(&lock);
    for (size_t done = 0, part; done < bytes; done += part) {
        uint32_t number = (uint32_t)((position + done) / IMAGE_BLOCK_BYTES);
        size_t skipped = (position + done) % IMAGE_BLOCK_BYTES;
        if (!c->blocks[number] && (err = block_load(c, number)))
            break;
        struct block *b = c->blocks[number];
        part = bytes - done < IMAGE_BLOCK_BYTES - skipped ? bytes - done : IMAGE_BLOCK_BYTES - skipped;
        memcpy((uint8_t *)to + done, b->bytes + skipped, part);
        block_unlink(b);
        block_make_newest(b);
    }
    os_mutex_unlock(&lock);
    return err;
}

/* ---- whole files ---- */

/* Blocks. Whole blocks bypass the cache, which they would only flush. */
static err_t fill(struct content *c, const struct erofs_data *data, handle_t memory, uint8_t *buffer)
{
    err_t err = E_OK;
    for (uint64_t offset = 0, position, part, written; !err && offset < data->bytes; offset += part) {
        uint64_t in_a_row = erofs_extent(data, offset, &position);
        part = IMAGE_BLOCK_BYTES - position % IMAGE_BLOCK_BYTES;
        part = part < in_a_row ? part : in_a_row;
        err = part == IMAGE_BLOCK_BYTES ? unpack(c, (uint32_t)(position / IMAGE_BLOCK_BYTES), buffer)
                                        : read_root(c, position, buffer, part);
        if (!err && (os_memory_rw(memory, offset, buffer, part, IPC_LEND_OUT, &written) || written != part))
            err = E_NO_MEMORY;
    }
    return err;
}

static err_t load_memory(struct content *c, const struct erofs_data *data, handle_t *memory_out)
{
    const struct system_info node = machine();
    os_mutex_lock(&lock);
    if (node.free_bytes < data->bytes + node.usable_bytes / LOW_SHARE)
        drop_unused();
    uint8_t *buffer = buffer_take();
    os_mutex_unlock(&lock);
    if (!buffer)
        return E_NO_MEMORY;
    err_t err = os_create(files_budget, OBJECT_MEMORY, data->bytes, MEMORY_SHARED, 0, memory_out);
    if (!err &&
        ((err = fill(c, data, *memory_out, buffer)) || (err = os_control(*memory_out, OP_MEMORY_SEAL, 0, 0, 0, 0).err)))
        os_handle_close(*memory_out);
    buffer_free(buffer);
    return err;
}

static err_t load_file(struct content *c, uint64_t inode, const struct erofs_data *data, handle_t *memory_out)
{
    struct loaded_file *file = malloc(sizeof *file);
    err_t err = file ? load_memory(c, data, &file->memory) : E_NO_MEMORY;
    if (file && err == E_NO_MEMORY) { /* unused files can fill their Budget while the node has free memory */
        os_mutex_lock(&lock);
        drop_unused();
        os_mutex_unlock(&lock);
        err = load_memory(c, data, &file->memory);
    }
    if (err) {
        free(file);
        return err;
    }
    os_mutex_lock(&lock);
    *file = (struct loaded_file){c->files, inode, now_ns(), file->memory};
    c->files = file;
    err = os_handle_dup(file->memory, MAPPER_RIGHTS, memory_out);
    os_mutex_unlock(&lock);
    return err;
}

static err_t find_loaded(struct content *c, uint64_t inode, handle_t *memory_out)
{
    os_mutex_lock(&lock);
    struct loaded_file *file = c->files;
    while (file && file->inode != inode)
        file = file->next;
    if (file)
        file->used_ns = now_ns();
    err_t err = file ? os_handle_dup(file->memory, MAPPER_RIGHTS, memory_out) : E_NOT_FOUND;
    os_mutex_unlock(&lock);
    return err;
}

err_t content_memory(struct content *c, uint64_t inode, const struct erofs_data *data, handle_t *memory_out)
{
    err_t err = find_loaded(c, inode, memory_out);
    if (err != E_NOT_FOUND)
        return err;
    os_mutex_lock(&c->loading);
    err = find_loaded(c, inode, memory_out);
    if (err == E_NOT_FOUND)
        err = load_file(c, inode, data, memory_out);
    os_mutex_unlock(&c->loading);
    return err;
}

/* ---- opening ---- */

static err_t read_index(struct content *c)
{
    struct image_header header;
    struct stat status;
    image_hash stored;
    const char *why;
    err_t err = read_exactly(c->fd, 0, &header, sizeof header);
    if (err || (err = image_header_check(&header, &why)))
        return err;
    image_hash_text(&header, stored);
    if (fstat(c->fd, &status) != 0)
        return E_IO;
    if (strcmp(stored, c->hash) != 0 || (uint64_t)status.st_size != header.file_bytes)
        return E_CORRUPT;
    c->index = malloc(image_index_bytes(&header));
    if (!c->index)
        return E_NO_MEMORY;
    *c->index = header;
    err = read_exactly(c->fd, sizeof header, c->index + 1, image_index_bytes(&header) - sizeof header);
    return err ? err : image_index_check(c->index);
}

static err_t content_read(struct content *c)
{
    err_t err = reopen(c);
    if (err || (err = read_index(c)))
        return err;
    c->packed = malloc(IMAGE_PACKED_BYTES_MAX);
    c->blocks = calloc(image_block_count(c->index), sizeof(struct block *));
    c->fs = (struct erofs){.read = read_root, .context = c, .bytes = c->index->root_bytes};
    return c->packed && c->blocks ? erofs_open(&c->fs) : E_NO_MEMORY;
}

/* Uses the image if it is known. Otherwise adds `fresh`, which may be NULL, and returns that. */
static struct content *use(uint32_t store, const char *hash, struct content *fresh)
{
    static uint64_t serial;
    os_mutex_lock(&lock);
    struct content *c = contents;
    while (c && (c->store != store || strcmp(c->hash, hash) != 0))
        c = c->next;
    if (!c && fresh) {
        fresh->serial = ++serial;
        fresh->next = contents;
        c = contents = fresh;
        os_cond_broadcast(&in_use);
    }
    if (c)
        c->users++;
    os_mutex_unlock(&lock);
    return c;
}

static err_t find_or_read(uint32_t store, const char *hash, struct content **content_out)
{
    if ((*content_out = use(store, hash, NULL)))
        return E_OK;
    struct content *fresh = calloc(1, sizeof *fresh);
    if (!fresh)
        return E_NO_MEMORY;
    strcpy(fresh->hash, hash);
    fresh->store = store;
    fresh->fd = fresh->pin = -1;
    err_t err = content_read(fresh);
    if (err || (*content_out = use(store, hash, fresh)) != fresh)
        content_free(fresh);
    return err;
}

err_t content_open(const char *hash, uint32_t user, struct content **content_out)
{
    uint32_t store;
    int error = image_locate(user, hash, &store);
    err_t err = error ? content_error(error) : find_or_read(store, hash, content_out);
    if (err || !update_pin(*content_out, true) || !(error = image_check(store, hash)))
        return err;
    content_close(*content_out); /* a sweep came before the pin */
    return content_error(error);
}

void content_close(struct content *c)
{
    os_mutex_lock(&lock);
    OS_ASSERT(c->users > 0);
    c->users--;
    c->unused_since_ns = now_ns();
    os_mutex_unlock(&lock);
}

err_t content_start(void)
{
    static struct os_thread *trimmer, *pinner;
    if (trimmer)
        return E_OK;
    content_node_bytes = machine().usable_bytes;
    block_limit = content_node_bytes / BLOCKS_SHARE / IMAGE_BLOCK_BYTES;
    const uint64_t limit = (content_node_bytes / 100 * FILES_PERCENT) & ~(PAGE_BYTES - 1);
    err_t err = files_budget
                    ? E_OK
                    : os_create(os_budget(), OBJECT_BUDGET, limit, 1, BUDGET_BY_USE | BUDGET_PROGRAMS, &files_budget);
    if (!err && !pinner)
        err = os_thread_create(pin_thread, NULL, 0, PRIORITY_NORMAL, &pinner);
    return err ? err : os_thread_create(trim_thread, NULL, 0, PRIORITY_NORMAL, &trimmer);
}
