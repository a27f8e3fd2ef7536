/* Stops the scripts whose flock a restart of the file server has ended.
 *
 * 1. The process that has taken a lock learns of its loss from its next call on the file, and is left alone.
 * 2. Any other process that has the open file only relies on the lock, as a shell does after `flock 9`. It would run on
 *    beside the lock's next holder, so it is killed. Only processes of the taker's user are.
 * 3. An open file is known by its badge. Nobody reports a close, so a full table is swept for unused badges.
 * 4. The table outlives this server. Its successor links the entries anew. */
#include "lasting.h"
#include "process.h"

#include <base/assert.h>
#include <base/hash_table.h>
#include <base/try.h>
#include <idl/fs.h>
#include <os/capture.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/spawn.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/thread.h>

#define FLOCKS_PER_PROCESS 8u /* that the table of processes has room for */
#define STACK_BYTES        (16u << 10)
#define LOOKUP_MS          200u
#define PAUSE_MS           20u

struct flock_entry {
    struct hash_link link; /* its hash is the badge. It also links the free entries */
    uint32_t taker, user;  /* the first is a serial, or 0 in a free entry */
    bool is_open;          /* during a sweep */
};

static struct {
    uint64_t server_serial; /* of the file server's endpoint */
    uint32_t end;
    struct flock_entry entries[];
} *table;
static uint32_t capacity;
static struct hash_link *first_free;
static struct hash_table by_badge;
static handle_t file_server; /* whose badges they are; the watching thread uses it */

static struct flock_entry *find(uint64_t badge)
{
    return HASH_ITEM(hash_find(&by_badge, badge), struct flock_entry, link);
}

static void forget(struct flock_entry *entry)
{
    ASSERT(entry->taker);
    hash_remove(&by_badge, &entry->link);
    *entry = (struct flock_entry){.link.next = first_free};
    first_free = &entry->link;
}

static void each_holder(void (*visit)(struct child *, struct flock_entry *))
{
    const handle_t system = os_startup_handle(STARTUP_SYSTEM);
    struct captured_handle h;
    for_each_child(c)
    {
        for (uint32_t index = 0; c->state == CHILD_RUNNING && !child_is_service(c) &&
                                 !os_capture(system, OP_CAPTURE_HANDLE, c->process, index, (uint64_t)&h, false).err;
             index++) {
            const bool is_file = h.object.type == OBJECT_ENDPOINT && h.object.serial == table->server_serial;
            struct flock_entry *entry = is_file ? find(h.object.endpoint.badge) : NULL;
            if (entry)
                visit(c, entry);
        }
    }
}

static void mark_open(struct child *c, struct flock_entry *entry)
{
    entry->is_open = true;
}

static void forget_unmarked(void)
{
    for (struct flock_entry *entry = table->entries; entry < table->entries + table->end; entry++) {
        if (entry->taker && !entry->is_open)
            forget(entry);
        entry->is_open = false;
    }
}

static void stop_reliant(struct child *c, struct flock_entry *entry)
{
    if (c->serial == entry->taker || c->user != entry->user)
        return;
    os_log_error("process: killed %u (%s), since the file server has ended with its flock", c->pid, c->command);
    child_signal(c, SIGNAL_KILL, 0);
}

static void stop_all_reliant(void)
{
    if (by_badge.count)
        each_holder(stop_reliant);
    forget_unmarked();
}

void flocks_lost(void)
{
    stop_all_reliant();
    os_handle_close(file_server);
    file_server = HANDLE_NONE;
}

static void watch_file_server(void *unused)
{
    const uint32_t never_woken = 0;
    while (fs_await_end(file_server, DEADLINE_NEVER), os_endpoint_is_alive(file_server))
        os_futex_wait(&never_woken, 0, os_deadline_ms(PAUSE_MS));
    os_signal(server_state.notification, BIT_FLOCKS_LOST);
}

static err_t begin_watching(void)
{
    struct handle_info info;
    struct os_thread *thread;
    TRY(os_lookup("fs", os_deadline_ms(LOOKUP_MS), &file_server));
    err_t err = os_handle_info(file_server, &info);
    if (!err)
        err = os_thread_create(watch_file_server, NULL, STACK_BYTES, PRIORITY_NORMAL, &thread);
    if (err) {
        os_handle_close(file_server);
        file_server = HANDLE_NONE;
        return err;
    }
    if (table->server_serial != info.serial)
        stop_all_reliant();
    table->server_serial = info.serial;
    os_thread_detach(thread);
    return E_OK;
}

static struct flock_entry *add_entry(uint64_t badge)
{
    if (!first_free && table->end == capacity) {
        each_holder(mark_open);
        forget_unmarked();
    }
    struct flock_entry *entry = HASH_ITEM(first_free, struct flock_entry, link);
    if (entry)
        first_free = entry->link.next;
    else if (table->end < capacity)
        entry = &table->entries[table->end++];
    ASSERT(!find(badge) && table->end <= capacity && !(entry && entry->taker));
    if (entry)
        hash_insert(&by_badge, &entry->link, badge);
    return entry;
}

PROCESS_HANDLER(flock)
{
    const struct child *taker = child_calling(r);
    struct handle_info file;
    if (!taker)
        return E_ACCESS;
    TRY(os_handle_info(in->file, &file));
    if (!file_server)
        TRY(begin_watching());
    if (file.remote || file.serial != table->server_serial)
        return E_NOT_SUPPORTED;
    struct flock_entry *entry = find(file.badge);
    if (!in->is_held) {
        if (entry)
            forget(entry);
        return E_OK;
    }
    if (!entry)
        entry = add_entry(file.badge);
    if (!entry)
        return E_FULL;
    entry->taker = taker->serial;
    entry->user = taker->user;
    return E_OK;
}

void flocks_recover(void)
{
    const size_t bucket_count = server_state.capacity | 1;
    capacity = FLOCKS_PER_PROCESS * server_state.capacity;
    table = lasting_map(LASTING_FLOCKS, sizeof *table + capacity * sizeof *table->entries);
    if (os_pages(bucket_count * sizeof *by_badge.buckets, (void **)&by_badge.buckets))
        os_panic("process: no memory for a table");
    by_badge.bucket_count = bucket_count;
    for (struct flock_entry *entry = table->entries; entry < table->entries + table->end; entry++) {
        entry->is_open = false;
        if (entry->taker) {
            hash_insert(&by_badge, &entry->link, entry->link.hash);
        } else {
            entry->link.next = first_free;
            first_free = &entry->link;
        }
    }
    if (by_badge.count && begin_watching())
        stop_all_reliant(); /* the file server has ended too */
}
