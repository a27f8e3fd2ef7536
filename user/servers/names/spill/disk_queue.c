/* The queue of disk operations. The server of /data owns the disks. It calls to fetch each operation, as a struct
 * scratch_order, and calls again with the result.
 *
 * 1. Dirty blocks are written, oldest first, while there are more than half as many as permitted.
 * 2. When each has been rejected in turn, writing stops until the space is measured again.
 * 3. A new server gets the operations that its predecessor has not finished. */
#include "blocks.h"

#include <base/assert.h>
#include <base/compare.h>
#include <os/service.h>

#define CALLERS_MAX 128u
#define MEASURED_MS 1000u  /* for which a lack of space is believed */
#define HELD_STEP   65536u /* blocks that one request looks at */

struct block_queue {
    uint32_t first, last, count;
};

static struct block_queue reads, writes, releases;
static handle_t callers[CALLERS_MAX];
static uint32_t caller_count;
static uint64_t server;
static alignas(struct scratch_place) uint8_t data[BLOCK_BYTES];

static struct {
    bool is_reset, are_absent;
    bool wants_measure, is_measuring;
    uint64_t free_slots, believed_until;
    uint32_t rejections; /* in a row */
    err_t error;         /* of the last */
} disks;

static void push(struct block_queue *q, struct block *b)
{
    ASSERT(!b->is_in_flight && q->count < blocks.used);
    b->next_queued = 0;
    *(q->count++ ? &blocks.at[q->last].next_queued : &q->first) = block_number(b);
    q->last = block_number(b);
}

static struct block *pop(struct block_queue *q)
{
    struct block *b = &blocks.at[q->first];
    ASSERT(q->count && q->first);
    q->first = b->next_queued;
    q->count--;
    return b;
}

static void make_clean(struct block *b)
{
    ASSERT(blocks.dirty >= b->is_dirty);
    if (b->is_dirty)
        blocks.dirty--;
    b->is_dirty = b->is_loading = false;
}

void disk_queue_add(struct block *b)
{
    b->is_in_flight = false;
    if (b->is_dropped) {
        make_clean(b);
        disks.believed_until = 0;
        if (b->place.store)
            push(&releases, b);
        else
            block_free(b);
    } else if (b->is_dirty || b->is_loading) {
        push(b->is_dirty ? &writes : &reads, b);
    }
}

/* ---- sending ---- */

static bool is_rejecting(void)
{
    return disks.rejections > blocks.dirty_max;
}

static err_t send(struct scratch_order order, uint64_t bytes)
{
    ASSERT(caller_count && bytes <= sizeof data);
    const handle_t caller = callers[--caller_count];
    const struct scratch_next_out out = {.order = (const void *)&order, .order_length = sizeof order};
    const err_t err = lent_write(caller, 0, data, bytes), lost = scratch_next_reply(caller, err, &out);
    if (err)
        return err;
    return lost;
}

static void send_block(struct block *b)
{
    ASSERT(b->is_dirty != b->is_loading && !b->is_dropped && !(b->is_dirty && b->next_sharer));
    struct scratch_order order = {b->is_dirty ? SCRATCH_WRITE : SCRATCH_READ, block_number(b), b->place};
    if (b->is_dirty) {
        block_copy_out(b, data);
        order.place.bytes = (uint32_t)(pages_for(b->bytes ? b->bytes : 1) * PAGE_BYTES);
    }
    b->is_in_flight = true;
    if (send(order, b->is_dirty ? order.place.bytes : 0) != E_OK)
        disk_queue_add(b);
}

static void send_releases(void)
{
    struct scratch_place *places = (void *)data;
    uint32_t count = 0;
    while (releases.count && count < sizeof data / sizeof *places) {
        struct block *b = pop(&releases);
        ASSERT(b->is_dropped && !b->next_sharer);
        places[count++] = b->place;
        block_free(b);
    }
    (void)send((struct scratch_order){.action = SCRATCH_RELEASE, .number = count}, count * sizeof *places);
}

static void skip_dropped(struct block_queue *q)
{
    while (q->count && blocks.at[q->first].is_dropped)
        disk_queue_add(pop(q));
}

void disk_queue_send(void)
{
    while (caller_count) {
        skip_dropped(&reads);
        skip_dropped(&writes);
        const bool must_write = writes.count > blocks.dirty_max / 2 && !is_rejecting();
        if (!disks.is_reset)
            disks.is_reset = !send((struct scratch_order){.action = SCRATCH_RESET}, 0);
        else if (releases.count)
            send_releases();
        else if (disks.wants_measure && !disks.is_measuring)
            disks.is_measuring = !send((struct scratch_order){.action = SCRATCH_MEASURE}, 0);
        else if (must_write && (!reads.count || blocks.dirty >= blocks.dirty_max))
            send_block(pop(&writes));
        else if (reads.count)
            send_block(pop(&reads));
        else
            return;
    }
}

/* ---- space ---- */

static err_t measure_if_stale(void)
{
    if (os_deadline_ms(0) < disks.believed_until)
        return E_OK;
    disks.wants_measure = true;
    disk_queue_send();
    return E_AGAIN;
}

err_t disks_free_blocks(uint64_t *count_out)
{
    *count_out = smaller(excess(disks.free_slots, blocks.unplaced), blocks.limit - blocks.used);
    if (server && !disks.are_absent)
        return measure_if_stale();
    return E_OK;
}

err_t disks_find(void)
{
    if (!server)
        return E_AGAIN;
    return disks.are_absent ? E_NO_DEVICE : E_OK;
}

err_t disk_queue_admit_dirty(void)
{
    if (blocks.dirty < blocks.dirty_max)
        return E_OK;
    return !is_rejecting() || measure_if_stale() ? E_AGAIN : disks.error;
}

/* ---- requests ---- */

static void change_server(uint64_t successor)
{
    server = successor;
    while (caller_count)
        os_handle_close(callers[--caller_count]);
    for (uint32_t n = 1; n < blocks.end; n++)
        if (blocks.at[n].is_in_flight)
            disk_queue_add(&blocks.at[n]);
    disks.is_measuring = disks.are_absent = false;
    disks.believed_until = 0;
}

err_t disk_queue_next(struct request *r, const struct scratch_next_in *in, struct scratch_next_out *out)
{
    const uint32_t dirty = blocks.dirty;
    if (in->server != server)
        change_server(in->server);
    if (caller_count == CALLERS_MAX)
        return E_FULL;
    callers[caller_count++] = request_keep(r);
    disk_queue_send();
    if (blocks.dirty != dirty || !reads.count)
        parked_retry();
    return REPLY_LATER;
}

/* A block that has changed is written again, and may have grown. */
static bool can_hold(struct scratch_place place, const struct block *b)
{
    return place.store && place.bytes && place.bytes <= BLOCK_BYTES && place.bytes % PAGE_BYTES == 0 &&
           (b->has_changed || place.bytes >= b->bytes);
}

static void finish_write(struct block *b, err_t err, struct scratch_place place, handle_t lent)
{
    if (!err && !can_hold(place, b))
        err = E_IO;
    disks.rejections = err ? disks.rejections + 1 : 0;
    disks.error = err == E_FULL ? E_FULL : E_IO;
    if (!err) {
        if (!b->place.store)
            blocks.unplaced--;
        b->place = place;
    }
    if (!err && !b->is_dropped && block_written(b, lent))
        make_clean(b);
    disk_queue_add(b);
    parked_retry();
}

/* Only the requests that wait now get the error. A later one tries the disk again. */
static void finish_read(struct block *b, err_t err, handle_t lent)
{
    ASSERT(b->is_loading && b->place.bytes <= sizeof data);
    b->has_failed = !b->is_dropped && (err || lent_read(lent, 0, data, b->place.bytes) || block_loaded(b, data));
    make_clean(b);
    disk_queue_add(b);
    parked_retry();
    b->has_failed = false;
}

err_t disk_queue_done(struct request *r, const struct scratch_done_in *in, struct scratch_done_out *out)
{
    struct scratch_order order;
    if (in->order_length != sizeof order)
        return E_BAD_MESSAGE;
    memcpy(&order, in->order, sizeof order);
    const bool is_transfer = order.action == SCRATCH_READ || order.action == SCRATCH_WRITE;
    if (is_transfer && (!order.number || order.number >= blocks.end || !blocks.at[order.number].is_in_flight))
        return E_BAD_MESSAGE;
    if (is_transfer && blocks.at[order.number].is_dirty != (order.action == SCRATCH_WRITE))
        return E_BAD_MESSAGE;
    if (!is_transfer && order.action != SCRATCH_MEASURE)
        return E_OK;
    disks.free_slots = in->free_slots;
    if (order.action != SCRATCH_READ)
        disks.believed_until = os_deadline_ms(MEASURED_MS);
    if (order.action == SCRATCH_READ) {
        finish_read(&blocks.at[order.number], (err_t)in->error, r->reply);
    } else if (order.action == SCRATCH_WRITE) {
        finish_write(&blocks.at[order.number], (err_t)in->error, order.place, r->reply);
    } else {
        disks.are_absent = in->error == E_NO_DEVICE;
        disks.wants_measure = disks.is_measuring = false;
        disks.rejections = 0;
        parked_retry();
    }
    mapped_continue();
    return E_OK;
}

err_t disk_queue_held(struct request *r, const struct scratch_held_in *in, struct scratch_held_out *out)
{
    const uint64_t end = smaller((uint64_t)in->position + HELD_STEP, blocks.end);
    uint32_t n = in->position ? in->position : 1;
    for (; n < end && out->slots_length < SCRATCH_HELD_SLOTS_MAX; n++) {
        if (blocks.at[n].place.store != in->store)
            continue;
        memcpy(data + out->slots_length, &blocks.at[n].place.slot, sizeof(uint32_t));
        out->slots_length += sizeof(uint32_t);
    }
    out->slots = data;
    out->next = n < blocks.end ? n : 0;
    return E_OK;
}
