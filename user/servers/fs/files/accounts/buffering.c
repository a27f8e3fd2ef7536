/* A write is buffered only if its commit will find space. The admin role may fill a store, so its last writes are
 * committed before they return, and the one that does not fit fails by itself.
 *
 * 1. While no store has warned, the reserve holds what all servers buffer (write_back.c). Where it is too small for
 *    that, the warning of a crowded store counts too.
 * 2. A server that was warned reads the free space, and buffers a part of what lies above FOR_BUFFERED_WRITE without
 *    asking again. If nothing does, the space is *exhausted*.
 * 3. The server that finds it exhausted first has all servers commit their buffers. They are then warned too, although
 *    they may not have written for a long time. */
#include "files/accounts/buffering.h"
#include "files/accounts/reservations.h"
#include "files/accounts/reserve.h"
#include "files/accounts/usage.h"
#include "peers/rpc.h"

#define PART_LIFETIME (5 * NS_PER_S)

static void announce_exhaustion(struct fs *fs)
{
    const struct rpc_header header = {.op = RPC_LOW_SPACE, .object = SPACE_IS_LOW, .epoch = SPACE_IS_EXHAUSTED};
    struct array calls = {0};
    struct node_set nodes;
    (void)fs_find_nodes_up(fs, &nodes);
    node_set_add(&nodes, fs->node);
    rpc_wait_nodes(fs, header, NULL, &nodes, RPC_PATIENCE, &calls);
    rpc_end_each(fs, &calls);
}

static bool is_short(const struct fs *fs, struct free_space space)
{
    if (fs->files->exceeds_reserve)
        return free_space_is_below(space, CROWDED_PERCENT);
    return !free_space_usable(space, FOR_ACCOUNT);
}

/* While the stores cannot tell, the last verdict stands. */
static void renew_part(struct fs *fs, struct buffering *b)
{
    ASSERT(b->mutex.held);
    b->is_short = false;
    const struct free_space space = reservations_read_space(fs);
    b->is_short |= !space.total_bytes || is_short(fs, space);
    b->part = UINT64_MAX;
    if (space.total_bytes) {
        const uint64_t left = free_space_usable(space, FOR_BUFFERED_WRITE);
        if (!left && !b->is_exhausted)
            announce_exhaustion(fs);
        b->is_exhausted = !left;
        b->part = left / (fs_writers(fs) + 1);
    }
    b->part_until = host_now() + PART_LIFETIME;
}

bool buffering_admit(struct fs *fs, uint64_t bytes)
{
    struct buffering *b = &fs->accounts->buffering;
    if (!b->is_short && !b->mutex.held)
        return true;
    mutex_lock(&b->mutex);
    if (host_now() >= b->part_until || (!b->is_exhausted && bytes > b->part))
        renew_part(fs, b);
    b->part -= smaller(bytes, b->part);
    mutex_unlock(&b->mutex);
    return !b->is_exhausted;
}

static void commit_and_reply(struct fs *fs, void *request)
{
    rpc_reply(fs, request, files_commit_all(fs, 0), NULL);
}

void buffering_serve_warning(struct fs *fs, struct envelope *request)
{
    struct buffering *b = &fs->accounts->buffering;
    const bool is_low = request->header.object == SPACE_IS_LOW;
    if (is_low)
        reserve_note_warning(fs);
    fs->accounts->is_crowded = true;
    if (!b->is_short && (is_low || fs->files->exceeds_reserve)) {
        b->is_short = true;
        b->part_until = 0;
    }
    if (request->header.epoch != SPACE_IS_EXHAUSTED) {
        rpc_reply(fs, request, E_OK, NULL);
        return;
    }
    b->is_exhausted = true;
    host_spawn(fs, commit_and_reply, request);
}
