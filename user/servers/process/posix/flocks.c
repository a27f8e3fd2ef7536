/* Stops the programs that rely on a lost flock. They would run on beside the lock's next holder.
 *
 * 1. A process *relies* on a flock if it has the open file and belongs to the taker's user. Only a taker that says that
 *    it will notice the loss itself is *spared*.
 * 2. A server reports the flocks that it loses while it runs. If it ends, this table tells which open files had one.
 * 3. An open file is known by its server and its badge. Nobody reports a close, so the table is swept for unused
 *    entries before it refuses one. The C library releases a lock that is refused, so none is ever unguarded.
 * 4. The table outlives this server. Its successor links the entries anew. */
#include "lasting.h"
#include "process.h"

#include <base/assert.h>
#include <base/hash_table.h>
#include <base/try.h>
#include <idl/supervisor.h>
#include <os/capture.h>
#include <os/log.h>
#include <os/memory.h>
#include <os/shares.h>
#include <os/startup.h>
#include <os/syscall.h>

#define FLOCKS_PER_PROCESS 8u /* that the table of processes has room for */

struct flock_entry {
    struct hash_link link; /* its hash is the badge. It also links the free entries */
    uint64_t server;       /* the serial of its endpoint, or 0 in a free entry */
    uint32_t spared, user; /* the first is a serial, or 0 */
    bool is_open;          /* during a sweep */
};

struct loss {
    struct flock_entry lock;
    bool has_killed;
};

typedef void visitor(struct child *c, const struct captured_object *file, void *context);

static struct {
    uint32_t end;
    struct flock_entry entries[];
} *table;
static uint32_t capacity;
static struct hash_link *first_free;
static struct hash_table by_badge;

/* ---- the table ---- */

static struct flock_entry *find(uint64_t server, uint64_t badge)
{
    for (struct hash_link *at = hash_find(&by_badge, badge); at; at = hash_find_next(at)) {
        struct flock_entry *entry = HASH_ITEM(at, struct flock_entry, link);
        if (entry->server == server)
            return entry;
    }
    return NULL;
}

static void forget(struct flock_entry *entry)
{
    ASSERT(entry->server);
    hash_remove(&by_badge, &entry->link);
    *entry = (struct flock_entry){.link.next = first_free};
    first_free = &entry->link;
}

static bool has_room_for(uint32_t user)
{
    struct share_use use = {.capacity = capacity, .used = by_badge.count, .held = by_badge.count};
    if (share_grants(user, use, 1)) /* even if all were its own, so they need not be counted */
        return true;
    use.held = 0;
    for (const struct flock_entry *entry = table->entries; entry < table->entries + table->end; entry++) {
        if (entry->server && entry->user == user)
            use.held++;
    }
    return share_grants(user, use, 1);
}

static struct flock_entry *add_entry(uint64_t server, uint64_t badge)
{
    struct flock_entry *entry = HASH_ITEM(first_free, struct flock_entry, link);
    if (entry)
        first_free = entry->link.next;
    else
        entry = &table->entries[table->end++];
    ASSERT(!find(server, badge) && table->end <= capacity && !entry->server);
    hash_insert(&by_badge, &entry->link, badge);
    entry->server = server;
    return entry;
}

/* ---- the holders ---- */

static void each_open_file(visitor *visit, void *context)
{
    const handle_t system = os_startup_handle(STARTUP_SYSTEM);
    struct captured_handle h;
    for_each_child(c)
    {
        for (uint32_t index = 0; c->state == CHILD_RUNNING && !child_is_service(c) &&
                                 !os_capture(system, OP_CAPTURE_HANDLE, c->process, index, (uint64_t)&h, false).err;
             index++) {
            if (h.object.type == OBJECT_ENDPOINT)
                visit(c, &h.object, context);
        }
    }
}

static bool stop_if_reliant(const struct child *c, const struct flock_entry *lock, const char *cause)
{
    if (c->serial == lock->spared || c->user != lock->user)
        return false;
    struct process_info info = {0};
    os_control(c->process, OP_PROCESS_INFO, (uint64_t)&info, 0, 0, 0);
    os_log_error("process: killed %u (%s), since %s", c->pid, info.name, cause);
    child_signal(c, SIGNAL_KILL, 0);
    return true;
}

static void mark_or_stop(struct child *c, const struct captured_object *file, void *unused)
{
    struct flock_entry *entry = find(file->serial, file->endpoint.badge);
    if (entry && file->traits & TRAIT_DEAD)
        (void)stop_if_reliant(c, entry, "the file server has ended with its flock");
    else if (entry)
        entry->is_open = true;
}

void flocks_sweep(void)
{
    if (by_badge.count)
        each_open_file(mark_or_stop, NULL);
    for (struct flock_entry *entry = table->entries; entry < table->entries + table->end; entry++) {
        if (entry->server && !entry->is_open)
            forget(entry);
        entry->is_open = false;
    }
}

static void stop_holder(struct child *c, const struct captured_object *file, void *context)
{
    struct loss *loss = context;
    if (file->serial == loss->lock.server && file->endpoint.badge == loss->lock.link.hash &&
        stop_if_reliant(c, &loss->lock, "its flock is lost"))
        loss->has_killed = true;
}

/* ---- requests ---- */

static err_t identify(handle_t file, struct handle_info *info_out)
{
    TRY(os_handle_info(file, info_out));
    return info_out->type == OBJECT_ENDPOINT && !info_out->remote ? E_OK : E_NOT_SUPPORTED;
}

static err_t guard(handle_t file, uint32_t user, uint32_t spared)
{
    struct handle_info info;
    TRY(identify(file, &info));
    struct flock_entry *entry = find(info.serial, info.badge);
    if (!entry && !has_room_for(user)) {
        flocks_sweep();
        if (!has_room_for(user)) {
            os_share_refused(user, "flocks");
            return E_FULL;
        }
    }
    if (!entry)
        entry = add_entry(info.serial, info.badge);
    entry->spared = spared;
    entry->user = user;
    return E_OK;
}

PROCESS_HANDLER(flock)
{
    const struct child *taker = child_calling(r);
    struct handle_info info;
    if (!taker)
        return E_ACCESS;
    if (in->is_held)
        return guard(in->file, taker->user, taker->serial);
    TRY(identify(in->file, &info));
    struct flock_entry *entry = find(info.serial, info.badge);
    if (entry)
        forget(entry);
    return E_OK;
}

PROCESS_HANDLER(flock_needed)
{
    if (caller_user(r) == OWNER_UNPROVEN)
        return E_ACCESS;
    return guard(in->file, caller_user(r), 0);
}

/* A lock has no entry between its grant and its taker's report. */
static err_t serve_lost(struct request *r, const struct flocks_lost_in *in, struct flocks_lost_out *out)
{
    if (caller_user(r) != OWNER_ADMIN)
        return E_ACCESS;
    struct loss loss = {.lock = {.link.hash = in->badge, .server = in->server, .user = in->user}};
    struct flock_entry *entry = find(in->server, in->badge);
    if (entry)
        loss.lock = *entry;
    each_open_file(stop_holder, &loss);
    out->has_killed = loss.has_killed;
    return E_OK;
}

const struct flocks_server flocks_handlers = {.lost = serve_lost};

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
        if (entry->server) {
            hash_insert(&by_badge, &entry->link, entry->link.hash);
        } else {
            entry->link.next = first_free;
            first_free = &entry->link;
        }
    }
    const err_t err = supervisor_watch_ends(os_startup_handle(STARTUP_SUPERVISOR), DEADLINE_NEVER, BIT_SERVER_ENDED,
                                            server_state.notification);
    if (err)
        os_panic("process: cannot watch the servers: %s", os_error_text(err));
    flocks_sweep(); /* one may have ended meanwhile */
}
