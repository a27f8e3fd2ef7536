/* This file keeps several transfers of a store in flight, and joins those of adjacent blocks.
 *
 * A *lane* is a task that does one transfer at a time for the store's own task. A *piece* is one read or write that
 * the store has asked for. A lane first *gathers* adjacent pieces, and then transfers them together. After a read,
 * it keeps the pieces until the store takes or drops them.
 *
 * 1. At most one lane gathers reads, and at most one gathers writes. A lane starts when it can gather no more. If
 *    its result is needed before that, the store's own task does the transfer.
 * 2. Every transfer first waits for the lanes that have one of its blocks, except that a read-ahead of such a block
 *    is skipped. A flush waits for all writes.
 * 3. A lane tries once. After a failed read, medium.c reads the blocks itself. A failed write fails the store before
 *    its commit. The store then uses no lanes for AVOIDING_TIME, so that medium.c finds the bad sectors.
 * 4. The lanes hold at most FULL_LANES of the largest transfers in each direction, so a flush never waits long. */
#include "store/store.h"

#define LANES_MIN       3u
#define LANES_MAX       31u        /* with the store's own transfer, as many as a driver takes */
#define BYTES_PER_LANE  (8u << 20) /* of the bay's memory */
#define BYTES_PER_PIECE (16u << 20)
#define PIECES_MIN      2u /* that a lane can gather */
#define PIECES_MAX      (DISK_TRANSFER_BYTES / CHUNK_BYTES)
#define FULL_LANES      4u
#define AVOIDING_TIME   (600 * SECOND)

enum lane_state { LANE_FREE, LANE_GATHERING, LANE_STARTED, LANE_HAS_READ };

struct lane {
    enum lane_state state;
    bool writes;
    uint64_t block, end;
    uint32_t count, held;               /* pieces; those that still have their buffer */
    struct slice pieces[PIECES_MAX];    /* in the order of their blocks */
    struct buffer *buffers[PIECES_MAX]; /* in which they lie */
    struct event work;
};

struct lanes {
    struct lane at[LANES_MAX];
    struct lane *gathering[2]; /* by `writes`; may be NULL */
    uint32_t pieces[2];        /* the same; of the lanes that are not free */
    uint32_t count, spawned;
    bool has_failed;
    bool lacked_room; /* for a part of the chunk that is being read ahead */
    struct event done;
};

static uint64_t pieces_max(const struct store *s)
{
    return min64(max64(bay_memory_bytes(s->bay) / BYTES_PER_PIECE, PIECES_MIN), PIECES_MAX);
}

static void drop_piece(struct lanes *lanes, struct lane *lane, uint32_t piece)
{
    if (!lane->buffers[piece])
        return;
    buffer_drop(lane->buffers[piece]);
    lane->buffers[piece] = NULL;
    lane->held--;
    if (!lane->held) {
        lanes->pieces[lane->writes] -= lane->count;
        lane->state = LANE_FREE;
    }
}

static void free_lane(struct lanes *lanes, struct lane *lane)
{
    for (uint32_t piece = 0; piece < lane->count; piece++)
        drop_piece(lanes, lane, piece);
    ASSERT(lane->state == LANE_FREE);
}

static void transfer(struct bay *bay, struct lanes *lanes, struct lane *lane)
{
    const err_t err =
        host_disk_transfer(bay->fs, bay->index, lane->block * BLOCK_BYTES, lane->pieces, lane->count, lane->writes);
    lanes->has_failed |= err && lane->writes;
    if (err || lane->writes)
        free_lane(lanes, lane);
    else
        lane->state = LANE_HAS_READ;
}

static void lane_task(struct bay *bay)
{
    struct lanes *lanes = bay->replica.store->lanes;
    struct lane *lane = &lanes->at[lanes->spawned];
    lanes->spawned++;
    for (;;) {
        while (lane->state != LANE_STARTED)
            host_wait(&lane->work, DEADLINE_NEVER);
        transfer(bay, lanes, lane);
        host_wake(&lanes->done);
    }
}

static void start_gathered(struct lanes *lanes, bool writes)
{
    struct lane *lane = lanes->gathering[writes];
    if (!lane)
        return;
    lanes->gathering[writes] = NULL;
    ASSERT(lane->state == LANE_GATHERING && lane->writes == writes);
    lane->state = LANE_STARTED;
    host_wake(&lane->work);
}

static struct lane *find_free(struct store *s, bool writes)
{
    struct lanes *lanes = s->lanes;
    if (lanes->pieces[writes] > (FULL_LANES - 1) * pieces_max(s))
        return NULL;
    for (uint32_t i = 0; i < lanes->count; i++)
        if (lanes->at[i].state == LANE_FREE)
            return &lanes->at[i];
    if (lanes->count >= min64(max64(bay_memory_bytes(s->bay) / BYTES_PER_LANE, LANES_MIN), LANES_MAX))
        return NULL;
    bay_spawn(s->bay, lane_task);
    return &lanes->at[lanes->count++];
}

/* The lane for a piece that begins at this block; or NULL. */
static struct lane *lane_for(struct store *s, uint64_t block, bool writes)
{
    struct lane *lane = s->lanes->gathering[writes];
    if (lane && lane->end == block)
        return lane;
    start_gathered(s->lanes, writes);
    lane = s->lanes->gathering[writes] = find_free(s, writes);
    if (lane)
        *lane = (struct lane){LANE_GATHERING, writes, block, block, .work = lane->work};
    return lane;
}

static void add_piece(struct store *s, struct lane *lane, struct buffer *buffer, struct slice piece)
{
    ASSERT(lane->state == LANE_GATHERING && lane->count < PIECES_MAX && piece.bytes <= CHUNK_BYTES);
    lane->buffers[lane->count] = buffer;
    lane->pieces[lane->count++] = piece;
    lane->held++;
    lane->end += piece.bytes / BLOCK_BYTES;
    s->lanes->pieces[lane->writes]++;
    ASSERT(s->lanes->pieces[lane->writes] <= FULL_LANES * PIECES_MAX);
    if (lane->count >= pieces_max(s))
        start_gathered(s->lanes, lane->writes);
}

static bool overlaps(const struct lane *lane, uint64_t block, uint64_t count)
{
    return lane->state != LANE_FREE && lane->block < block + count && block < lane->end;
}

static void await(struct store *s, struct lane *lane)
{
    if (lane->state == LANE_FREE || lane->state == LANE_HAS_READ)
        return;
    s->bay->replica.transfer_began = host_now();
    if (lane->state == LANE_GATHERING) {
        s->lanes->gathering[lane->writes] = NULL;
        transfer(s->bay, s->lanes, lane);
    }
    while (lane->state == LANE_STARTED)
        host_wait(&s->lanes->done, DEADLINE_NEVER);
    s->bay->replica.transfer_began = 0;
}

static void note_failure(struct store *s)
{
    if (s->lanes && s->lanes->has_failed) {
        s->failed = true;
        s->avoids_lanes_until = host_now() + AVOIDING_TIME;
        s->lanes->has_failed = false;
    }
}

static bool take_pieces(struct lanes *lanes, struct lane *lane, uint64_t block, uint64_t count, void *to)
{
    bool has_read = false;
    uint64_t first = lane->block;
    ASSERT(lane->state == LANE_FREE || lane->state == LANE_HAS_READ);
    for (uint32_t piece = 0; piece < lane->count; piece++) {
        const uint64_t end = first + lane->pieces[piece].bytes / BLOCK_BYTES;
        if (to && lane->buffers[piece] && first == block && end == block + count) {
            memcpy(to, lane->pieces[piece].at, lane->pieces[piece].bytes);
            has_read = true;
        }
        if (first < block + count && block < end)
            drop_piece(lanes, lane, piece);
        first = end;
    }
    return has_read;
}

bool lanes_settle(struct store *s, uint64_t block, uint64_t count, void *to)
{
    bool has_read = false;
    for (uint32_t i = 0; s->lanes && i < s->lanes->count; i++) {
        struct lane *lane = &s->lanes->at[i];
        if (overlaps(lane, block, count)) {
            await(s, lane);
            has_read |= take_pieces(s->lanes, lane, block, count, to);
        }
    }
    note_failure(s);
    return has_read;
}

static void finish(struct store *s, bool writes)
{
    if (!s->lanes)
        return;
    if (s->lanes->gathering[writes])
        await(s, s->lanes->gathering[writes]);
    for (struct lane *lane = s->lanes->at; s->lanes->pieces[writes]; lane++) {
        ASSERT(lane < s->lanes->at + s->lanes->count);
        if (lane->writes == writes) {
            await(s, lane);
            free_lane(s->lanes, lane);
        }
    }
    note_failure(s);
}

void lanes_finish_writes(struct store *s)
{
    finish(s, true);
}

void lanes_drop_reads(struct store *s)
{
    finish(s, false);
}

static bool are_usable(struct store *s)
{
    if (s->avoids_lanes_until && host_now() >= s->avoids_lanes_until)
        s->avoids_lanes_until = 0;
    if (!s->format || !s->format->read_ahead || s->failed || s->in_memory || s->avoids_lanes_until)
        return false;
    if (!s->lanes)
        s->lanes = allocate(sizeof *s->lanes);
    return true;
}

bool lanes_write(struct store *s, uint64_t block, uint64_t count, const void *from)
{
    if (!s->source || (uintptr_t)from - (uintptr_t)s->source->data >= s->source->bytes || !are_usable(s))
        return false;
    struct lane *lane = lane_for(s, block, true);
    while (!lane && s->lanes->pieces[true]) {
        if (!s->bay->replica.transfer_began)
            s->bay->replica.transfer_began = host_now();
        host_wait(&s->lanes->done, DEADLINE_NEVER);
        lane = lane_for(s, block, true);
    }
    s->bay->replica.transfer_began = 0;
    if (lane)
        add_piece(s, lane, buffer_hold(s->source), (struct slice){from, count * BLOCK_BYTES});
    return lane != NULL;
}

void lanes_read(struct store *s, uint64_t block, uint64_t count)
{
    if (count > TRANSFER_BLOCKS)
        return;
    for (uint32_t i = 0; i < s->lanes->count; i++)
        if (overlaps(&s->lanes->at[i], block, count))
            return;
    struct lane *lane = lane_for(s, block, false);
    if (lane) {
        struct buffer *buffer = buffer_new(count * BLOCK_BYTES);
        add_piece(s, lane, buffer, buffer_slice(buffer));
    }
    s->lanes->lacked_room |= !lane;
}

void lanes_start_read(struct store *s, uint64_t block, uint64_t count)
{
    if (!are_usable(s))
        return;
    lanes_read(s, block, count);
    start_gathered(s->lanes, false);
}

static bool is_read(const struct store *s, const struct envelope *request)
{
    return (request->header.op == RPC_GET || request->header.op == RPC_VERIFY) && request->header.store == s->id;
}

void lanes_read_ahead(struct store *s, struct envelope *first)
{
    if (!first->next || !are_usable(s))
        return;
    struct envelope *request = first;
    for (uint32_t i = 0; request && i < FULL_LANES * PIECES_MAX; i++, request = request->next) {
        if (!is_read(s, request) || request->is_read_ahead)
            continue;
        if (s->failed || (!s->lanes->gathering[false] && !find_free(s, false)))
            break;
        s->lanes->lacked_room = false;
        s->format->read_ahead(s, request->header.object);
        request->is_read_ahead = !s->lanes->lacked_room;
    }
    start_gathered(s->lanes, false);
}
