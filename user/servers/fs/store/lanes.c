/* Keeps several transfers of chunk data in flight. A lane is a task that does one at a time for the store's own task.
 *
 * 1. Lanes are used only while more requests wait, so a single request changes no tasks.
 * 2. Any transfer first waits for the lanes that have one of its blocks. A flush waits for all writes.
 * 3. A lane tries once. A failed read is repeated in the usual way. A failed write fails the store before its commit.
 *    The next mount then does without lanes, and so finds the bad sectors. */
#include "store/store.h"

#define LANES_MIN      3u
#define LANES_MAX      7u         /* with the store's own transfer, as many as a driver takes */
#define BYTES_PER_LANE (8u << 20) /* of the bay's memory */

struct lane {
    struct buffer *buffer; /* NULL: the lane is free */
    const void *from;      /* in the buffer; NULL: it reads */
    uint64_t block, count;
    bool is_busy; /* otherwise the buffer has what was read */
    struct event work;
};

struct lanes {
    struct lane at[LANES_MAX];
    uint32_t count, started;
    bool has_failed;
    struct event done;
};

static void free_lane(struct lane *lane)
{
    buffer_drop(lane->buffer);
    lane->buffer = NULL;
}

static void lane_task(struct bay *bay)
{
    struct lanes *lanes = bay->replica.store->lanes;
    for (struct lane *lane = &lanes->at[lanes->started++];; host_wake(&lanes->done)) {
        while (!lane->is_busy)
            host_wait(&lane->work, DEADLINE_NEVER);
        const uint64_t offset = lane->block * BLOCK_BYTES, bytes = lane->count * BLOCK_BYTES;
        const err_t err = lane->from ? host_disk_write(bay->fs, bay->index, offset, lane->from, bytes)
                                     : host_disk_read(bay->fs, bay->index, offset, lane->buffer->data, bytes);
        lanes->has_failed |= err && lane->from;
        if (err || lane->from)
            free_lane(lane);
        lane->is_busy = false;
    }
}

static struct lane *find_free(struct store *s)
{
    struct lanes *lanes = s->lanes ? s->lanes : allocate(sizeof *lanes);
    s->lanes = lanes;
    for (uint32_t i = 0; i < lanes->count; i++)
        if (!lanes->at[i].buffer)
            return &lanes->at[i];
    if (lanes->count >= min64(max64(bay_memory_bytes(s->bay) / BYTES_PER_LANE, LANES_MIN), LANES_MAX))
        return NULL;
    bay_spawn(s->bay, lane_task);
    return &lanes->at[lanes->count++];
}

static void start(struct lane *lane, struct buffer *buffer, const void *from, uint64_t block, uint64_t count)
{
    *lane = (struct lane){buffer, from, block, count, true, lane->work};
    host_wake(&lane->work);
}

static bool overlaps(const struct lane *lane, uint64_t block, uint64_t count)
{
    return lane->buffer && lane->block < block + count && block < lane->block + lane->count;
}

static void await(struct store *s, const struct lane *lane)
{
    if (lane->is_busy)
        s->bay->replica.transfer_began = host_now();
    while (lane->is_busy)
        host_wait(&s->lanes->done, DEADLINE_NEVER);
    s->bay->replica.transfer_began = 0;
}

static void note_failure(struct store *s)
{
    if (s->lanes && s->lanes->has_failed) {
        s->failed = s->avoids_lanes = true;
        s->lanes->has_failed = false;
    }
}

bool lanes_settle(struct store *s, uint64_t block, uint64_t count, void *to)
{
    bool has_read = false;
    for (uint32_t i = 0; s->lanes && i < s->lanes->count; i++) {
        struct lane *lane = &s->lanes->at[i];
        if (!overlaps(lane, block, count))
            continue;
        await(s, lane);
        if (to && lane->buffer && lane->block == block && lane->count == count) {
            memcpy(to, lane->buffer->data, count * BLOCK_BYTES);
            has_read = true;
        }
        free_lane(lane);
    }
    note_failure(s);
    return has_read;
}

void lanes_finish_writes(struct store *s)
{
    for (uint32_t i = 0; s->lanes && i < s->lanes->count; i++)
        if (s->lanes->at[i].from)
            await(s, &s->lanes->at[i]);
    note_failure(s);
}

static bool are_usable(const struct store *s)
{
    return s->format && s->format->read_ahead && !s->failed && !s->in_memory && !s->avoids_lanes;
}

bool lanes_write(struct store *s, uint64_t block, uint64_t count, const void *from)
{
    const bool is_in_source = s->source && (uintptr_t)from - (uintptr_t)s->source->data < s->source->bytes;
    struct lane *lane = is_in_source && are_usable(s) ? find_free(s) : NULL;
    if (lane)
        start(lane, buffer_hold(s->source), from, block, count);
    return lane != NULL;
}

bool lanes_have_room(struct store *s)
{
    return are_usable(s) && find_free(s);
}

void lanes_read(struct store *s, uint64_t block, uint64_t count)
{
    struct lane *lane = find_free(s);
    for (uint32_t i = 0; i < s->lanes->count; i++)
        if (overlaps(&s->lanes->at[i], block, count))
            return;
    if (lane && count <= TRANSFER_BLOCKS)
        start(lane, buffer_new(count * BLOCK_BYTES), NULL, block, count);
}
