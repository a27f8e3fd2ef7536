/* Looks paths up in the tables of the file servers. These requests always go to the server:
 * - Those for a relative or long path, or for one in a volume.
 * - Those that carry chosen ids, as access does. */
#include "lookups.h"

#include <abi/mounts.h>
#include <idl/lookups.h>
#include <os/syscall.h>
#include <string.h>

#include "files/io/standing.h"
#include "process/process.h"

enum { MOUNT_SLOTS = 4 };

struct mount_table {
    struct table_grant grant;
    uint64_t clock_lead_ns; /* of the server's clock over the task's, or a little more */
    enum mount mount;
    uint32_t role_changes;
};

static __thread struct mount_table tables[MOUNT_SLOTS];
static uint32_t role_changes;

void libc_tables_forget(void)
{
    __atomic_add_fetch(&role_changes, 1, __ATOMIC_RELAXED);
}

err_t libc_table_find(struct table_grant table, const char *path, size_t length, struct lookup_entry *entry_out)
{
    struct lookup_bucket bucket;
    if (!table.ticket || !table.buckets)
        return E_BAD_HANDLE;
    const uint64_t at = lookup_hash(path, length) % table.buckets * sizeof bucket;
    const err_t err = libc_copy_lent(table.ticket, at, &bucket, sizeof bucket, &(uint32_t){0});
    if (err)
        return err;
    const uint32_t index = lookup_bucket_find(&bucket, path, length);
    if (index == LOOKUP_BUCKET_ENTRIES)
        return E_NOT_FOUND;
    entry_out->until_ns = bucket.entries[index].until_ns;
    entry_out->found = bucket.entries[index].found;
    return E_OK;
}

static struct mount_table *table_of(enum mount mount)
{
    struct mount_table *t = &tables[mount == DATA ? 0 : 1 + mount % (MOUNT_SLOTS - 1)];
    const uint32_t changes = __atomic_load_n(&role_changes, __ATOMIC_RELAXED);
    if (t->mount != mount || t->role_changes != changes)
        *t = (struct mount_table){.mount = mount, .role_changes = changes};
    return t;
}

/* A move changes the task's clock, and also ends the grant. */
static err_t ask_server(handle_t server, const char *path, struct mount_table *t, bool has_grant,
                        struct file_attributes *attributes_out)
{
    const uint64_t asked_ns = has_grant ? 0 : os_clock(CLOCK_ID_MONOTONIC_NS);
    struct table_grant given;
    uint64_t server_ns;
    const err_t err = lookups_look_up(server, DEADLINE_NEVER, has_grant, path, &given.ticket, &given.buckets,
                                      &server_ns, attributes_out, sizeof *attributes_out, NULL);
    if (!err && !has_grant) {
        t->grant = given;
        t->clock_lead_ns = server_ns - asked_ns;
    }
    return err;
}

static err_t find_current(const struct mount_table *t, const char *path, size_t length, struct lookup_entry *entry_out)
{
    const err_t err = libc_table_find(t->grant, path, length, entry_out);
    if (err || entry_out->until_ns == DEADLINE_NEVER)
        return err;
    if (os_clock(CLOCK_ID_MONOTONIC_NS) + t->clock_lead_ns >= entry_out->until_ns)
        return E_NOT_FOUND;
    return E_OK;
}

err_t libc_shared_attributes(handle_t server, const struct start *s, struct file_attributes *attributes_out)
{
    struct lookup_entry entry;
    const size_t length = strlen(s->path);
    if (s->ids || length > LOOKUP_PATH_BYTES || (s->mount == DATA && length == strlen(MOUNT_DATA)))
        return E_NOT_SUPPORTED;
    signals_hold();
    struct mount_table *t = table_of(s->mount);
    err_t err = find_current(t, s->path, length, &entry);
    if (!err)
        *attributes_out = entry.found.attributes;
    else
        err = ask_server(server, s->path, t, err != E_BAD_HANDLE, attributes_out);
    signals_release();
    return !err && !attributes_out->kind ? E_NO_ENTRY : err;
}
