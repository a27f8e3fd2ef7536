/* The images in use, and their unpacked blocks, which the kernel keeps in free memory.
 *
 * `lock` guards the list of images, their counts of users and their tables. It is never held while /data is read. An
 * image's `pinning` comes before it. An image is freed only when it has no users or mapped files, and is not
 * `being_pinned`. */
#include "content.h"

#include <abi/paging.h>
#include <base/assert.h>
#include <base/try.h>
#include <errno.h>
#include <fcntl.h>
#include <os/pager.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#define KEEP_NS     60000000000ull /* for which an unused image or file stays */
#define PIN_IDLE_NS 200000000ull   /* for which an unused image stays pinned, so that short tasks share one pin */
#define TRIM_MS     250u

#define SMALL_READ_BYTES 256u
#define TABLE_SHARE      2u /* of the node's memory, by which a table of known paths is sized */

/* It lasts as long as its image. */
struct user_table {
    struct user_table *next;
    uint32_t user;
    struct lookup_table table;
};

uint64_t content_node_bytes;

static struct os_mutex lock;
static struct os_cond in_use;
static struct content *contents, *being_pinned; /* which must not be freed */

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
    case EMLINK:
        return E_CONFLICT;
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

/* ---- the pin, which keeps the file in /data for other nodes ---- */

/* Blocks. Takes, renews or releases it. Returns whether the image was without one. A mount does not fail with its pin:
 * this node reads on from the open file. */
static bool update_pin(struct content *c)
{
    os_mutex_lock(&c->pinning);
    os_mutex_lock(&lock);
    const bool is_used = c->users, is_idle = !is_used && now_ns() - c->unused_since_ns >= PIN_IDLE_NS;
    os_mutex_unlock(&lock);
    const bool was_unpinned = c->pin.fd < 0;
    if (is_idle)
        pin_release(&c->pin);
    else if (is_used)
        pin_keep(&c->pin, c->store, c->hash);
    os_mutex_unlock(&c->pinning);
    return was_unpinned;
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
            (void)update_pin(c);
            os_mutex_lock(&lock);
        }
        being_pinned = NULL;
    }
}

/* ---- dropping ---- */

/* Blocks. The content is in no list. */
static void content_free(struct content *c)
{
    ASSERT(!c->users && !c->mapped_files);
    if (c->fd >= 0)
        close(c->fd);
    pin_release(&c->pin);
    if (c->cache)
        os_handle_close(c->cache);
    for (struct user_table *t = c->tables, *next; t; t = next) {
        next = t->next;
        vfs_cache_destroy(t->table.cache);
        free(t);
    }
    free(c->unpacked);
    free(c->packed);
    free(c->index);
    free(c);
}

/* With the lock. Returns an image to free, or NULL. */
static struct content *trim(void)
{
    const uint64_t now = now_ns(), expired = now > KEEP_NS ? now - KEEP_NS : 0;
    mapped_drop_unused(KEEP_NS);
    for (struct content **link = &contents, *c;; link = &c->next) {
        c = *link;
        if (!c)
            break;
        if (!c->users && !c->mapped_files && c->unused_since_ns < expired && c != being_pinned) {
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

/* A lookup or a listing makes many small reads in one page, and each read of the cache takes the kernel lock. */
static err_t read_root(void *context, uint64_t position, void *to, size_t bytes)
{
    static __thread struct {
        uint64_t serial, position; /* the serial is 0 if it holds nothing */
        uint8_t bytes[PAGE_BYTES];
    } last;
    struct content *c = context;
    const uint64_t skipped = position % PAGE_BYTES;
    if (!c->serial || bytes > SMALL_READ_BYTES || skipped + bytes > PAGE_BYTES)
        return blocks_read(c, position, to, bytes);
    if (last.serial != c->serial || last.position != position - skipped) {
        last.serial = 0;
        last.position = position - skipped;
        const err_t err = blocks_read(c, last.position, last.bytes, PAGE_BYTES);
        if (err)
            return err;
        last.serial = c->serial;
    }
    memcpy(to, last.bytes + skipped, bytes);
    return E_OK;
}

err_t content_grant(const struct content *c, handle_t reply)
{
    return os_control(reply, OP_REPLY_GRANT, c->cache, true, 0, 0).err;
}

/* NULL without memory. */
static const struct lookup_table *table_of(struct content *c, uint32_t user)
{
    os_mutex_lock(&lock);
    struct user_table *t = c->tables;
    while (t && t->user != user)
        t = t->next;
    struct user_table *fresh = t ? NULL : malloc(sizeof *fresh);
    if (fresh && lookup_table_create(content_node_bytes / TABLE_SHARE, &fresh->table) == E_OK) {
        fresh->next = c->tables;
        fresh->user = user;
        t = c->tables = fresh;
    } else {
        free(fresh);
    }
    os_mutex_unlock(&lock);
    return t ? &t->table : NULL;
}

uint64_t content_lend_table(struct content *c, uint32_t user, handle_t reply, uint64_t *buckets_out)
{
    const struct lookup_table *table = table_of(c, user);
    if (!table)
        return 0;
    *buckets_out = table->buckets;
    return vfs_cache_lend(table->cache, reply, (struct grant_deadline){DEADLINE_NEVER, 0});
}

void content_recall(const struct content *c)
{
    os_control(c->cache, OP_MEMORY_RECALL, 0, 0, 0, 0);
    os_mutex_lock(&lock);
    for (const struct user_table *t = c->tables; t; t = t->next)
        vfs_cache_recall(t->table.cache);
    os_mutex_unlock(&lock);
}

/* If another thread changes the same page, the entry may be lost. The next request adds it again. */
void content_add_known(struct content *c, uint32_t user, const struct lookup_entry *entry)
{
    const struct lookup_table *table = table_of(c, user);
    if (table)
        lookup_table_put(table, entry);
}

/* ---- opening ---- */

static err_t read_index(struct content *c)
{
    struct image_header header;
    struct stat status;
    image_hash stored;
    const char *why;
    TRY(read_exactly(c->fd, 0, &header, sizeof header));
    TRY(image_header_check(&header, &why));
    image_hash_text(&header, stored);
    if (fstat(c->fd, &status) != 0)
        return E_IO;
    if (strcmp(stored, c->hash) != 0 || (uint64_t)status.st_size != header.file_bytes)
        return E_CORRUPT;
    c->index = malloc(image_index_bytes(&header));
    if (!c->index)
        return E_NO_MEMORY;
    *c->index = header;
    TRY(read_exactly(c->fd, sizeof header, c->index + 1, image_index_bytes(&header) - sizeof header));
    return image_index_check(c->index);
}

static err_t content_read(struct content *c)
{
    TRY(blocks_reopen(c));
    TRY(read_index(c));
    c->packed = malloc(IMAGE_PACKED_BYTES_MAX);
    c->unpacked = calloc(1, IMAGE_BLOCK_BYTES);
    c->table_at = (uint64_t)image_block_count(c->index) * IMAGE_BLOCK_BYTES;
    TRY(os_cache_create(os_budget(), c->table_at + PAGE_BYTES, 0, &c->cache));
    c->fs = (struct erofs){.read = read_root, .context = c, .bytes = c->index->root_bytes};
    if (!c->packed || !c->unpacked)
        return E_NO_MEMORY;
    return erofs_open(&c->fs);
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
    *content_out = use(store, hash, NULL);
    if (*content_out)
        return E_OK;
    struct content *fresh = calloc(1, sizeof *fresh);
    if (!fresh)
        return E_NO_MEMORY;
    strcpy(fresh->hash, hash);
    fresh->store = store;
    fresh->fd = fresh->pin.fd = -1;
    err_t err = content_read(fresh);
    if (!err)
        *content_out = use(store, hash, fresh);
    if (err || *content_out != fresh)
        content_free(fresh);
    return err;
}

err_t content_open(const char *hash, uint32_t user, struct content **content_out)
{
    uint32_t store;
    int error = image_locate(user, hash, &store);
    err_t err;
    if (error)
        err = content_error(error);
    else
        err = find_or_read(store, hash, content_out);
    if (err || !update_pin(*content_out))
        return err;
    error = image_check(store, hash);
    if (!error)
        return err;
    content_close(*content_out); /* a sweep came before the pin */
    return content_error(error);
}

void content_close(struct content *c)
{
    os_mutex_lock(&lock);
    ASSERT(c->users > 0);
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
    if (!pinner)
        TRY(os_thread_create(pin_thread, NULL, 0, PRIORITY_NORMAL, &pinner));
    return os_thread_create(trim_thread, NULL, 0, PRIORITY_NORMAL, &trimmer);
}
