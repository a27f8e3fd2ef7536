/* The log window follows the size of the tables. Raft asks for a snapshot when half of the window is used, so the cost
 * of snapshots per write stays about constant as the tables grow. */
#include "../node_state.h"

#define SCALE_MAX 128u /* the window is one contiguous block, allocated and copied in one step */

static void release(struct node *n, struct node_window *w)
{
    node_give(n, w->memory.slots, w->memory.slot_count * sizeof(struct raft_slot));
    node_give(n, w->memory.bytes, w->memory.byte_count);
    node_give(n, w->checksums, w->memory.slot_count * sizeof(uint32_t));
    *w = (struct node_window){.scale = 0};
}

static bool allocate(struct node *n, uint32_t scale, struct node_window *w)
{
    *w = (struct node_window){
        .scale = scale,
        .memory = {.slot_count = n->config.window_entries * scale, .byte_count = n->config.window_bytes * scale}};
    w->memory.bytes = n->hooks.take(n->hooks.context, w->memory.byte_count);
    w->memory.slots = node_take(n, w->memory.slot_count * sizeof(struct raft_slot));
    w->checksums = node_take(n, w->memory.slot_count * sizeof(uint32_t));
    if (!w->memory.bytes || !w->memory.slots || !w->checksums)
        release(n, w);
    return w->scale != 0;
}

bool node_window_open(struct node *n)
{
    return allocate(n, 1, &n->window);
}

void node_window_close(struct node *n)
{
    release(n, &n->window);
}

uint32_t *node_window_checksum(const struct node *n, uint64_t index)
{
    return &n->window.checksums[index % n->window.memory.slot_count];
}

static bool resize(struct node *n, uint32_t scale)
{
    struct node_window next;
    if (!allocate(n, scale, &next) || !raft_move_window(n->raft, &next.memory)) {
        release(n, &next);
        n->window.retry_ns = n->now_ns + 10 * SECOND_NS;
        return false;
    }
    uint32_t kept = scale < n->window.scale ? next.memory.slot_count : n->window.memory.slot_count;
    for (uint64_t index = n->log.checksum_index; index && kept; index--, kept--)
        next.checksums[index % next.memory.slot_count] = *node_window_checksum(n, index);
    release(n, &n->window);
    n->window = next;
    return true;
}

bool node_window_double(struct node *n)
{
    return n->window.scale < SCALE_MAX && resize(n, 2 * n->window.scale);
}

/* A leader with a larger window may send more uncommitted entries than this one has slots for. */
static uint32_t wanted_scale(const struct node *n)
{
    uint64_t bytes = 2 * tables_snapshot_most(n->tables), scale = 1;
    if (bytes > n->config.snapshot_room / 2)
        bytes = n->config.snapshot_room / 2;
    const struct raft_brief s = raft_brief(n->raft);
    uint64_t slots = s.role == RAFT_LEADER ? 0 : 2 * (s.last - s.commit);
    while (scale < SCALE_MAX &&
           (2 * scale * n->config.window_bytes <= bytes || scale * n->config.window_entries < slots))
        scale *= 2;
    return (uint32_t)scale;
}

/* Before level 3 is finalized, the log has to fit the fixed window of the previous image. */
void node_window_run(struct node *n)
{
    if (!n->raft_running || n->levels.cluster < LEVEL_SCALED_LIMITS || !n->config.snapshot_room ||
        n->now_ns < n->window.retry_ns)
        return;
    uint32_t scale = wanted_scale(n);
    if (scale > n->window.scale)
        resize(n, scale);
    else if (4 * scale <= n->window.scale && !resize(n, scale))
        n->snapshot.snapshot_wanted = true; /* after it, the entries will fit */
}
