/* Room for a snapshot: nothing may grow the tables so far that it fits no voter's disk, since their logs could not be
 * cut any more. What is removed must always find a way, so that there is one back. */
#include "state.h"

/* Bytes of room per row, which bound the memory that many small rows take. */
#define ROOM_PER_KEY  192u
#define ROOM_PER_LOCK 2048u

uint64_t tables_snapshot_most(const struct tables *t)
{
    const uint64_t of_node = OF_NODE + (t->level >= LEVEL_NODE_NAMES ? OF_RENAME : 0);
    const uint64_t of_nodes = larger(t->nodes.by_id.count, NODES_MAX) * of_node;
    const uint64_t of_ready = t->nodes.highest > NODES_MAX ? OF_READY : 0;
    return OF_HEAD + of_ready + of_nodes + (uint64_t)t->sessions.count * OF_SESSION + (uint64_t)t->keys.count * OF_KEY +
           t->keys.name_bytes + t->value_bytes + (uint64_t)t->names.count * OF_NAME + t->names.name_bytes +
           (uint64_t)t->locks.count * OF_LOCK + t->locks.name_bytes + (uint64_t)t->requests.count * OF_REQUEST +
           (uint64_t)t->jobs.count * OF_JOB + (uint64_t)t->instances * OF_INSTANCE +
           (uint64_t)t->segments.count * OF_SEGMENT + (uint64_t)t->user_rows * OF_USER +
           (settings_present(t) ? OF_SETTINGS : 0);
}

static uint64_t users_bytes(const struct tables *t, uint64_t room)
{
    return room / 8 * (t->level >= LEVEL_SCALED_LIMITS ? 6 : 7);
}

bool tables_fit(const struct tables *t, uint64_t room)
{
    return !room || tables_snapshot_most(t) < users_bytes(t, room);
}

uint32_t tables_used_percent(const struct tables *t)
{
    if (!tables_fit(t, t->room))
        return 100;
    return t->room ? (uint32_t)(tables_snapshot_most(t) * 100 / users_bytes(t, t->room)) : 0;
}

bool tables_can_store(const struct tables *t, uint64_t room)
{
    return !room || tables_snapshot_most(t) < room / 16 * 15;
}

uint64_t tables_room(const struct tables *t)
{
    return t->room;
}

bool room_is_used(const struct tables *t)
{
    return !room_without(t, 0, 0);
}

static uint64_t scaled_limit(const struct tables *t, uint32_t least, uint32_t room_per_row)
{
    return t->level >= LEVEL_SCALED_LIMITS && t->room / room_per_row > least ? t->room / room_per_row : least;
}

static uint64_t widened(const struct tables *t, uint64_t limit)
{
    return t->level >= LEVEL_WIDER_TABLES ? TABLES_SHARED(limit) : limit;
}

static bool room_for_key_bytes(struct tables *t, uint32_t bytes)
{
    if (t->level >= LEVEL_WIDER_TABLES)
        return users_may_fill(t, users_bytes(t, t->room), bytes);
    return users_may_take(t, RESOURCE_BYTES, users_bytes(t, t->room), tables_snapshot_most(t), bytes);
}

bool room_for_keys(struct tables *t, uint32_t added, uint32_t bytes, bool system)
{
    bool reserve = system && t->level >= LEVEL_SCALED_LIMITS;
    uint64_t most = widened(t, scaled_limit(t, TABLES_KEYS_MAX, ROOM_PER_KEY));
    if (!users_may_take(t, RESOURCE_KEYS, most, t->keys.count, added) || (t->room && !room_for_key_bytes(t, bytes)))
        return false;
    if (added && t->keys.count + added > most + (reserve ? most / 4 : 0))
        return false;
    if (reserve)
        return !room_is_used(t);
    return tables_fit(t, t->room) || (t->level >= LEVEL_WIDER_TABLES && tables_snapshot_most(t) < users_end(t));
}

uint64_t room_for_locks(const struct tables *t, uint32_t least)
{
    return widened(t, scaled_limit(t, least, ROOM_PER_LOCK));
}

uint32_t room_for_waiters(const struct tables *t)
{
    return (uint32_t)widened(t, TABLES_REQUESTS_MAX);
}

uint32_t room_for_shares(const struct tables *t, uint32_t limit)
{
    return t->level >= LEVEL_SHARES ? TABLES_SHARED(limit) : limit;
}

uint32_t room_for_release(const struct tables *t)
{
    return t->level >= LEVEL_SLICED_RELEASE ? TABLES_SLICE_ROWS : UINT32_MAX;
}

bool room_without(const struct tables *t, uint32_t jobs, uint32_t instances)
{
    uint64_t less = (uint64_t)jobs * OF_JOB + (uint64_t)instances * OF_INSTANCE;
    return !t->room || tables_snapshot_most(t) - less < t->room / 8 * 7;
}

void room_apply(struct tables *t, const struct tables_op *op, struct tables_result *result)
{
    t->room = op->room.bytes;
}
