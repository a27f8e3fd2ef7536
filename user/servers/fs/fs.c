/* Start-up, ids, and the waiting primitives that tasks share. */
#include "files/file.h"
#include "heal/heal.h"
#include "quorum/lease.h"
#include "quorum/queues.h"
#include "snapshots/catalog.h"
#include "snapshots/transfer.h"

#include <base/format.h>

#define ID_RANGE_BITS    32
#define IDS_RESERVED     (1u << 24)
#define RANGES_PER_EPOCH 1024ull

struct PACKED id_ranges {
    struct record_header header;
    uint64_t last;
};

void fs_init(struct fs *fs, uint32_t node, const char *domain)
{
    fs->node = node;
    fs->incarnation = host_random() | 1;
    fs->last_token = host_random() >> 2;
    fs->started_at = host_now();
    fs->files.as_arbiter = (struct arbiter_name){(uint16_t)node, (uint32_t)fs->incarnation};
    fs->lease.generation = 1;
    drive_add(fs);
    if (domain)
        strncpy(fs->domain, domain, sizeof fs->domain - 1);
}

void fs_start_tasks(struct fs *fs)
{
    host_spawn(fs, lease_task, NULL);
    host_spawn(fs, manager_task, NULL);
    EACH_DRIVE (drive, fs) {
        host_spawn(fs, sweep_task, drive);
    }
    host_spawn(fs, reaper_task, NULL);
    host_spawn(fs, write_back_task, NULL);
}

/* A file system that has never had a snapshot does without their tasks. */
void fs_release_versions(struct fs *fs)
{
    if (!fs->snapshots.has_tasks) {
        host_spawn(fs, release_task, NULL);
        host_spawn(fs, schedule_task, NULL);
    }
    fs->snapshots.has_tasks = fs->snapshots.has_garbage = true;
    host_wake(&fs->snapshots.changed);
}

bool fs_has_level(struct fs *fs, uint32_t level)
{
    if (fs->level < level)
        fs->level = host_format_level(fs);
    return fs->level >= level;
}

bool fs_is_in_large_cluster(struct fs *fs)
{
    return host_node_count(fs) > NODES_MAX;
}

bool fs_is_crowded(struct fs *fs)
{
    return host_node_count(fs) > UNCROWDED_NODES_MAX;
}

bool fs_is_client(struct fs *fs, uint32_t node)
{
    return fs_is_in_large_cluster(fs) && fs->roster && !members_on_node(&fs->roster->current, node) &&
           !members_on_node(&fs->roster->target, node);
}

uint32_t fs_writers(struct fs *fs)
{
    if (fs_is_in_large_cluster(fs))
        return host_node_count(fs);
    return members_hosts(&fs->roster->current);
}

err_t fs_find_nodes_up(struct fs *fs, struct node_set *up)
{
    struct array nodes = {0};
    const err_t err = host_nodes(fs, &nodes);
    *up = (struct node_set){0};
    EACH (const struct node_state, node, nodes) {
        if (!err && node->up && !node->removed)
            node_set_add(up, node->node);
    }
    array_free(&nodes);
    return err;
}

struct peer *fs_peer(struct fs *fs, uint32_t node)
{
    ASSERT(node <= UINT16_MAX);
    if (node * sizeof(struct peer) >= fs->rpc.peers.bytes)
        array_grow(&fs->rpc.peers, (node + 1ull) * sizeof(struct peer));
    return (struct peer *)fs->rpc.peers.at + node;
}

uint64_t fs_token(struct fs *fs)
{
    return ++fs->last_token;
}

/* The epoch is a lower bound, which keeps ids unique even if the register was lost with abandoned stores. The
 * epochs of snapshots do not count, or they would use up the ids. */
static uint64_t least_range(const struct roster *roster)
{
    return roster->snapshots.first_range + (roster->epoch - roster->snapshots.epochs) * RANGES_PER_EPOCH;
}

/* The random start keeps the ids that a new file system has used apart from those of a backup that it then gets. */
static err_t claim_id_range(struct fs *fs)
{
    struct value *value;
    struct id_ranges ranges = {{RECORD_VERSION, RECORD_COUNTER}, 0};
    TRY(register_read(fs, ID_RANGES_REGISTER, &value));
    slice_get(value->payload, &ranges, sizeof ranges);
    ranges.last = larger(ranges.last + 1, least_range(fs->roster));
    err_t err = register_swap(fs, value, SLICE_OF(ranges), UNSEEN, NULL);
    value_drop(value);
    if (!err) {
        fs->ids.next = ranges.last << ID_RANGE_BITS | fs->incarnation >> (64 - ID_RANGE_BITS + 1);
        fs->ids.end = (ranges.last + 1) << ID_RANGE_BITS;
    }
    return err;
}

err_t fs_last_id_range(struct fs *fs, uint32_t *range)
{
    struct value *value;
    struct id_ranges ranges = {0};
    TRY(register_read(fs, ID_RANGES_REGISTER, &value));
    slice_get(value->payload, &ranges, sizeof ranges);
    value_drop(value);
    *range = (uint32_t)larger(ranges.last, least_range(fs->roster));
    return E_OK;
}

bool fs_is_restored_id(const struct fs *fs, uint64_t id)
{
    return id > RENAME_REGISTER && id >> ID_RANGE_BITS < fs->roster->snapshots.first_range;
}

static bool needs_ids(const struct fs *fs)
{
    return fs->ids.end - fs->ids.next < IDS_RESERVED || fs_is_restored_id(fs, fs->ids.next);
}

err_t fs_reserve_ids(struct fs *fs)
{
    struct retry retry = retry_for(CONTENTION_PATIENCE);
    while (needs_ids(fs)) {
        struct queue_place place = {0};
        const uint64_t began_at = host_now();
        (void)queues_await_front(fs, &place, ID_RANGES_REGISTER);
        retry.deadline += host_now() - began_at;
        err_t err = E_OK;
        if (needs_ids(fs))
            err = claim_id_range(fs);
        queues_leave(fs, &place);
        if (err && (err != E_CONFLICT || !retry_again(&retry)))
            return E_IO;
    }
    return E_OK;
}

uint64_t fs_take_ids(struct fs *fs, uint32_t count)
{
    ASSERT(fs->ids.end - fs->ids.next >= count);
    fs->ids.next += count;
    return fs->ids.next - count;
}

struct lock_name fs_lock_name(const char *kind, uint64_t inode, uint32_t node)
{
    struct lock_name name;
    base_format(name.text, sizeof name.text, ".shoal/fs/%s", kind);
    size_t used = strlen(name.text);
    if (inode)
        base_format(name.text + used, sizeof name.text - used, "/%016llx", (unsigned long long)inode);
    used = strlen(name.text);
    if (node)
        base_format(name.text + used, sizeof name.text - used, "/%u", node);
    return name;
}

void mutex_lock(struct mutex *mutex)
{
    while (mutex->held)
        host_wait(&mutex->released, DEADLINE_NEVER);
    mutex->held = true;
}

void mutex_unlock(struct mutex *mutex)
{
    ASSERT(mutex->held);
    mutex->held = false;
    host_wake(&mutex->released);
}

void pause_for(uint64_t duration)
{
    struct event never = {0};
    host_wait(&never, host_now() + duration);
}

struct retry retry_for(uint64_t duration)
{
    return (struct retry){.deadline = host_now() + duration};
}

bool retry_again(struct retry *retry)
{
    if (retry->attempts++)
        pause_for(host_random() % (MILLISECOND << smaller(retry->attempts, 9)));
    return host_now() < retry->deadline;
}
