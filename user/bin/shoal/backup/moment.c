/* Takes the tables and /data at one moment, as a power cut would leave them.
 *
 * A snapshot writes the roster's key twice. No change to /data that it lacks precedes the second write, and none that
 * it has follows it. So the moment is that write's revision. The tables are copied before, and a watch brings the copy
 * up to that revision. If the watch misses a change, or the roster changes for another reason, all begins again. */
#include "whole.h"

#include <abi/system_keys.h>
#include <idl/snapshots.h>
#include <pthread.h>
#include <shoal/watch.h>
#include <stdatomic.h>
#include <unistd.h>

#define ROSTER_KEY SYSTEM_KEY_PREFIX "fs/ring"
#define CALL_MS    60000
#define TRIES      10

enum outcome { KEY_PUT, KEY_ABSENT, KEY_UNKNOWN };

/* Followed by the key, a zero byte and the value. */
struct __attribute__((packed)) change {
    uint64_t revision;
    uint32_t outcome, bytes;
};

static struct {
    struct shoal_watch watch;
    struct bytes changes;
    _Atomic uint64_t until, deadline; /* both 0 until the snapshot is taken */
    bool has_arrived;
} follower;

static char snapshot_name[FS_SNAPSHOT_NAME_MAX + 1];
static uint32_t temporary; /* the epoch of the snapshot, until it is removed or kept */
static struct control_backup tables;
static struct hash_table latest; /* the last change of each key, by the checksum of the key */
static uint64_t change_count;

/* A watch leaves large values out. */
static void note_change(const struct shoal_change *seen)
{
    static uint8_t large[SHOAL_LARGE_VALUE_MAX];
    struct change c = {seen->revision, seen->kind == CLUSTER_CHANGE_PUT && !seen->process_id ? KEY_PUT : KEY_ABSENT, 0};
    size_t bytes = seen->value_bytes;
    uint64_t revision;
    if (seen->left_out && c.outcome == KEY_PUT &&
        (shoal_get(shoal_cluster(), shoal_in_ms(CALL_MS), seen->name, large, sizeof large, &bytes, &revision) ||
         revision != c.revision)) {
        c.outcome = KEY_UNKNOWN;
        bytes = 0;
    }
    c.bytes = (uint32_t)(strlen(seen->name) + 1 + bytes);
    bytes_add(&follower.changes, &c, sizeof c);
    bytes_add(&follower.changes, seen->name, strlen(seen->name) + 1);
    bytes_add(&follower.changes, seen->left_out ? large : seen->value, bytes);
}

static void *follow(void *unused)
{
    for (uint64_t revision = 0; !follower.until || revision < follower.until;) {
        struct shoal_change seen;
        const err_t err = shoal_watch_next(&follower.watch, shoal_in_ms(100), &seen);
        if (err && (err != E_TIMED_OUT || (follower.deadline && shoal_in_ms(0) > follower.deadline)))
            return NULL;
        if (!err) {
            note_change(&seen);
            revision = seen.revision;
        }
    }
    follower.has_arrived = true;
    return NULL;
}

static uint64_t number_of(const char *key)
{
    return archive_checksum(key, strlen(key), follower.deadline);
}

/* Whether they lead from the copy to the moment. */
static bool collect_changes(void)
{
    uint32_t roster_changes = 0;
    for (const struct hash_link *link = hash_after(&latest, NULL); link; link = hash_after(&latest, NULL))
        (void)item_remove(&latest, link->hash);
    for (size_t at = 0; at < follower.changes.count; change_count++) {
        const struct change *c = (const void *)(follower.changes.at + at);
        const char *key = (const char *)(c + 1);
        at += sizeof *c + c->bytes;
        ASSERT(at <= follower.changes.count && strlen(key) < c->bytes);
        if (c->revision <= tables.revision || c->revision > follower.until)
            continue;
        if (strcmp(key, ROSTER_KEY) == 0)
            roster_changes++;
        item_set(&latest, number_of(key), c, sizeof *c + c->bytes);
    }
    EACH_ITEM (item, &latest) {
        if (((const struct change *)item->at)->outcome == KEY_UNKNOWN)
            return false;
    }
    return roster_changes == 2;
}

static void remove_snapshot(void)
{
    if (temporary)
        (void)snapshots_remove(DATA_CALL, snapshot_name, shoal_cluster());
    temporary = 0;
}

static void create_snapshot(void)
{
    uint32_t epoch;
    ASSERT(!temporary);
    const err_t err = snapshots_create(DATA_CALL, FS_SNAPSHOT_TEMPORARY, snapshot_name, shoal_cluster(), &epoch);
    if (err == E_RANGE)
        DIE("/data has %u snapshots; remove one first", FS_SNAPSHOTS_MAX);
    if (err == E_BUSY)
        DIE("/data has a file named " FS_SNAPSHOTS_NAME "; rename it first");
    if (err == E_FULL)
        DIE("cannot take a snapshot: the cluster's tables are full");
    data_require(err, "take", "a snapshot");
    temporary = epoch;
}

static bool try_take(void)
{
    static uint8_t roster[SHOAL_LARGE_VALUE_MAX];
    pthread_t thread;
    uint64_t revision;
    follower.changes.count = 0;
    follower.until = 0;
    follower.deadline = 0;
    follower.has_arrived = false;
    err_t err = shoal_watch_begin(&follower.watch, shoal_cluster(), shoal_in_ms(CALL_MS), SHOAL_WATCH_KEYS, "", 0);
    if (err || pthread_create(&thread, NULL, follow, NULL) != 0) {
        if (!err)
            err = E_NO_MEMORY;
        DIE("%s", words_for(err));
    }
    if (control_backup_begin(control(), false, &tables))
        DIE("%s", control()->error);
    create_snapshot();
    err = shoal_get(shoal_cluster(), shoal_in_ms(CALL_MS), ROSTER_KEY, roster, sizeof roster, NULL, &revision);
    if (err)
        DIE("%s", words_for(err));
    ASSERT(revision > tables.revision);
    follower.deadline = shoal_in_ms(CALL_MS);
    follower.until = revision;
    pthread_join(thread, NULL);
    return follower.has_arrived && collect_changes();
}

uint32_t moment_take(void)
{
    snprintf(snapshot_name, sizeof snapshot_name, "backup-%x-%llx", (unsigned)getpid(),
             (unsigned long long)shoal_in_ms(0));
    (void)atexit(remove_snapshot);
    for (unsigned i = 0; i < TRIES; sleep(i++)) {
        handle_t root; /* while it is open, the snapshot does not expire */
        if (try_take()) {
            data_require(transfer_open(DATA_CALL, temporary, TRANSFER_ROOT, shoal_cluster(), &root), "open", "/data");
            return temporary;
        }
        remove_snapshot();
    }
    DIE("the keys or the stores of /data changed too fast in each of %u tries; repeat the backup later", TRIES);
}

static void keep_as(uint32_t epoch, const char *name)
{
    const err_t err = snapshots_keep(DATA_CALL, epoch, name, shoal_cluster());
    if (err == E_EXISTS)
        DIE("the snapshot %s exists; choose another name", name);
    if (err == E_INVALID)
        DIE("a snapshot's name has letters, digits and ._-+:@, and begins with neither a dot nor a dash");
    data_require(err, "keep the snapshot", name);
}

void moment_check_name(const char *name)
{
    if (strlen(name) > FS_SNAPSHOT_NAME_MAX)
        DIE("a snapshot's name has at most %u characters", FS_SNAPSHOT_NAME_MAX);
    keep_as(0, name);
}

void moment_keep(const char *name)
{
    ASSERT(temporary);
    keep_as(temporary, name);
    temporary = 0;
}

struct visit {
    backup_visitor *visit;
    void *context;
};

static const char *visit_unchanged(void *context, const char *key, const void *value, size_t bytes)
{
    const struct visit *v = context;
    return item_find(&latest, number_of(key)) ? NULL : v->visit(v->context, key, value, bytes);
}

/* Each revision can give out one job id, and each change one sequence number. */
void moment_visit_keys(backup_visitor *visit, void *context, struct backup_summary *summary_out)
{
    ASSERT(temporary && follower.has_arrived);
    FILE *copy = fmemopen(NULL, tables.bytes + 1, "w+b");
    if (!copy)
        DIE("out of memory");
    if (control_backup_write(control(), &tables, copy))
        DIE("%s", control()->error);
    rewind(copy);
    const char *error = backup_read(copy, visit_unchanged, &(struct visit){visit, context}, summary_out);
    fclose(copy);
    EACH_ITEM (item, &latest) {
        const struct change *c = (const void *)item->at;
        const char *key = (const char *)(c + 1);
        ASSERT(c->outcome != KEY_UNKNOWN && c->revision > tables.revision && c->revision <= follower.until);
        if (!error && c->outcome == KEY_PUT)
            error = visit(context, key, key + strlen(key) + 1, c->bytes - strlen(key) - 1);
    }
    if (error)
        DIE("cannot copy the tables: %s", error);
    summary_out->job += follower.until - tables.revision;
    summary_out->sequence += change_count;
    summary_out->revision = follower.until;
}
