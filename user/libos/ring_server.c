#include <abi/paging.h>
#include <abi/sizes.h>
#include <base/assert.h>
#include <os/capture.h>
#include <os/pipe_ring.h>
#include <os/ring_server.h>
#include <os/startup.h>

#define NOTIFICATIONS_MAX (HANDLES_BOUND / 16)

static const struct ring_server_ops *ops;
static struct served_ring *open_rings;
static uint32_t notification_count;
static uint64_t last_serial;

/* A task that has moved still knows serial numbers of its earlier servers, so each server begins elsewhere. */
void ring_server_start(const struct ring_server_ops *server_ops)
{
    ops = server_ops;
    last_serial = os_clock(CLOCK_ID_REALTIME_NS) ^ os_clock(CLOCK_ID_MONOTONIC_NS) << 32;
}

bool shared_pages_create(handle_t budget, uint64_t bytes, struct os_memory *memory_out)
{
    handle_t handle;
    uint64_t at;
    if (os_create(budget, OBJECT_MEMORY, bytes, MEMORY_SHARED, 0, &handle) != E_OK)
        return false;
    if (os_vm_map(os_process(), handle, 0, bytes, 0, VM_READ | VM_WRITE, &at) != E_OK) {
        os_handle_close(handle);
        return false;
    }
    struct os_memory memory = {handle, (void *)at, bytes};
    if (os_pages_commit(memory.at, bytes) != E_OK) {
        os_memory_destroy(&memory);
        return false;
    }
    *memory_out = memory;
    return true;
}

err_t shared_pages_give(const struct os_memory *memory, handle_t *handle_out)
{
    return os_handle_dup(memory->handle, RIGHT_READ | RIGHT_WRITE | RIGHT_INFO | RIGHT_DUP | RIGHT_TRANSFER,
                         handle_out);
}

/* ---- the life of a ring ---- */

static uint32_t capacity_of(const struct served_ring *ring)
{
    return (uint32_t)(ring->memory.bytes - PAGE_BYTES);
}

static bool is_watched(const struct served_ring *ring, bool writes)
{
    return watch_is_wanted(ring->ends[writes].watchers, pipe_ring_event(writes));
}

static void show_watchers(struct served_ring *ring, bool writes)
{
    pipe_ring_want_edges(ring->memory.at, writes, is_watched(ring, writes));
}

void served_ring_open(struct served_ring *ring)
{
    ASSERT(ring->memory.at && !ring->serial && capacity_of(ring) >= PIPE_ATOMIC_BYTES);
    ring->serial = ++last_serial;
    ring->link = &open_rings;
    ring->next = open_rings;
    if (open_rings)
        open_rings->link = &ring->next;
    open_rings = ring;
    show_watchers(ring, false);
    show_watchers(ring, true);
    pipe_ring_want_full(ring->memory.at, ops->full != NULL);
}

bool served_ring_is_ready(const struct served_ring *ring, bool writes)
{
    return pipe_ring_is_ready(&(struct ring_side){ring->memory.at, capacity_of(ring), writes});
}

uint32_t served_ring_write(struct served_ring *ring, uint8_t *data, uint32_t least, uint32_t most)
{
    const struct ring_side side = {ring->memory.at, capacity_of(ring), true};
    struct ring_move m;
    ASSERT(ring->refill && least > 0 && least <= most);
    if (pipe_ring_begin(&side, most, &m) != E_OK || m.count < least)
        return 0;
    pipe_ring_copy(&side, m.own, data, m.count);
    if (pipe_ring_commit(&side, &m) != E_OK)
        return 0;
    ring->ends[1].reported = (m.own + m.count) & PIPE_RING_POSITION;
    const uint64_t bits = pipe_ring_duties(&side, &m).bits;
    if (bits && ring->ends[0].notification)
        os_signal(ring->ends[0].notification, bits);
    return m.count;
}

/* A claim may cover the other direction too, whose ring then has to report to the server again. */
static void claim_ended(uint64_t badge, uint32_t events)
{
    for (int writes = 0; writes < 2; writes++) {
        struct served_ring *ring = events & pipe_ring_event(writes) ? ops->find(badge, writes) : NULL;
        if (ring)
            pipe_ring_want_edges(ring->memory.at, writes, true);
    }
}

struct ring_rest served_ring_close(struct served_ring *ring)
{
    const uint8_t *bytes = pipe_ring_bytes(ring->memory.at);
    const uint32_t capacity = capacity_of(ring);
    uint32_t taken, filled = pipe_ring_close(ring->memory.at, &taken);
    *ring->link = ring->next;
    if (ring->next)
        ring->next->link = ring->link;
    for (int writes = 0; writes < 2; writes++) {
        const struct served_end *end = &ring->ends[writes];
        watch_take_back(end->watchers, pipe_ring_event(writes), claim_ended);
        if (!end->notification)
            continue;
        os_signal(end->notification, PIPE_RING_ALL_BITS);
        os_handle_close(end->notification);
        notification_count--;
    }
    if (filled > capacity)
        filled = 0;
    const uint32_t run = pipe_ring_run(capacity, taken, filled);
    return (struct ring_rest){{bytes + taken % capacity, bytes}, {run, filled - run}};
}

void served_ring_free(struct served_ring *ring)
{
    if (ring->memory.at)
        os_memory_destroy(&ring->memory);
    *ring = (struct served_ring){0};
}

void ring_server_recall(uint64_t badge)
{
    for (int writes = 0; writes < 2; writes++) {
        struct served_ring *ring = ops->find(badge, writes);
        if (ring)
            ops->recall(ring);
    }
}

static void note_if_full(struct served_ring *ring)
{
    if (ops->full && !ring->refill && !served_ring_is_ready(ring, true))
        ops->full(ring);
}

/* This end has read or written. */
static void tell_watchers(struct served_ring *ring, bool writes)
{
    ring->ends[writes].reported = pipe_ring_position(ring->memory.at, writes);
    watch_changed(ring->ends[!writes].watchers, pipe_ring_event(!writes));
}

bool ring_server_audit(void)
{
    for (struct served_ring *ring = open_rings; ring; ring = ring->next) {
        note_if_full(ring);
        for (int writes = 0; writes < 2; writes++)
            if (ring->ends[writes].reported != pipe_ring_position(ring->memory.at, writes))
                tell_watchers(ring, writes);
    }
    return open_rings != NULL;
}

void ring_server_expect(uint64_t badge, uint32_t events, bool subscribes)
{
    for (int writes = 0; writes < 2; writes++) {
        struct served_ring *ring = events & pipe_ring_event(writes) ? ops->find(badge, writes) : NULL;
        if (!ring)
            continue;
        if (ring->is_silent) {
            ops->recall(ring);
            continue;
        }
        if (subscribes)
            pipe_ring_want_edges(ring->memory.at, writes, true);
        note_if_full(ring); /* its writer may have been killed before it could report that */
    }
}

/* ---- messages of the ends ---- */

/* A movable task shares nothing with others, whose mappings and handles would keep it from being saved. */
static bool may_share(const struct served_ring *ring, const struct request *r)
{
    const bool has_task = ring->ends[0].is_attached || ring->ends[1].is_attached;
    return request_may_share(r) && (!has_task || ring->task == request_mark(r).task);
}

static err_t serve_join(struct request *r, const struct ring_end_join_in *in, struct ring_end_join_out *out)
{
    struct served_ring *ring = ops->find(r->badge, in->writes);
    struct served_end *end = ring ? &ring->ends[in->writes] : NULL;
    if (!end || end->is_attached || end->ticket != in->ticket || !may_share(ring, r))
        return E_NOT_FOUND;
    end->is_attached = true;
    ring->task = request_mark(r).task;
    *out = (struct ring_end_join_out){.memory_give = true, .capacity = capacity_of(ring), .serial = ring->serial};
    return shared_pages_give(&ring->memory, &out->memory);
}

err_t ring_server_attach(struct request *r, bool writes, uint64_t ticket, handle_t *memory_out, uint32_t *capacity_out)
{
    struct served_ring *ring = ops->find(r->badge, writes);
    struct ring_end_join_out out;
    if (!ring || ring->refill || ring->ends[!writes].notification || is_watched(ring, false) || is_watched(ring, true))
        return E_NOT_FOUND;
    const err_t err = serve_join(r, &(struct ring_end_join_in){.writes = writes, .ticket = ticket}, &out);
    if (err)
        return err;
    ring->is_silent = true;
    *memory_out = out.memory;
    *capacity_out = out.capacity;
    return E_OK;
}

static struct served_ring *ring_named(const struct request *r, bool writes, uint64_t serial)
{
    struct served_ring *ring = ops->find(r->badge, writes);
    return ring && ring->serial == serial && ring->ends[writes].is_attached ? ring : NULL;
}

static err_t serve_report(struct request *r, const struct ring_end_report_in *in, struct ring_end_report_out *out)
{
    struct served_ring *ring = ring_named(r, in->writes, in->serial);
    if (!ring)
        return E_NOT_FOUND;
    if (pipe_ring_is_closed(ring->memory.at)) {
        ops->recall(ring);
        return E_NOT_FOUND;
    }
    if (ring->refill) {
        ring->refill(ring);
        return E_OK;
    }
    const struct served_end *other = &ring->ends[!in->writes];
    note_if_full(ring);
    if (in->wakes) {
        tell_watchers(ring, in->writes);
        show_watchers(ring, !in->writes);
    }
    if (!in->bits || !other->notification)
        return E_OK;
    os_signal(other->notification, in->bits);
    if (may_share(ring, r))
        out->notification_give =
            os_handle_dup(other->notification, RIGHT_SIGNAL | RIGHT_INFO | RIGHT_TRANSFER, &out->notification) == E_OK;
    return E_OK;
}

static err_t serve_listen(struct request *r, const struct ring_end_listen_in *in, struct ring_end_listen_out *out)
{
    struct served_ring *ring = ring_named(r, in->writes, in->serial);
    struct handle_info info;
    if (!ring || ring->is_silent || !may_share(ring, r))
        return E_NOT_FOUND;
    if (os_handle_info(in->notification, &info) != E_OK || info.type != OBJECT_NOTIFICATION || info.remote)
        return E_WRONG_TYPE;
    if (ring->ends[in->writes].notification)
        return E_EXISTS;
    if (notification_count == NOTIFICATIONS_MAX)
        return E_FULL;
    ring->ends[in->writes].notification = request_take(r, in->notification);
    notification_count++;
    return E_OK;
}

static err_t serve_claim(struct request *r, const struct ring_end_claim_in *in, struct ring_end_claim_out *out)
{
    const uint64_t serials[2] = {in->input_serial, in->output_serial};
    struct served_ring *rings[2] = {NULL, NULL};
    struct watch_source *watchers = NULL;
    struct watch_event subscription = {.key = in->key};
    uint32_t directions = 0;
    for (int writes = 0; writes < 2; writes++) {
        if (!serials[writes])
            continue;
        rings[writes] = ring_named(r, writes, serials[writes]);
        if (!rings[writes] || !rings[writes]->ends[writes].notification)
            return E_NOT_FOUND;
        watchers = rings[writes]->ends[writes].watchers;
        directions |= pipe_ring_event(writes);
    }
    if (!watchers || !watch_claim(watchers, r->badge, in->token, directions, &subscription))
        return E_NOT_SUPPORTED;
    for (int writes = 0; writes < 2; writes++)
        if (rings[writes])
            show_watchers(rings[writes], writes);
    *out = (struct ring_end_claim_out){.events = subscription.events, .data = subscription.data};
    return E_OK;
}

const struct ring_end_server ring_end_handlers = {
    .join = serve_join, .report = serve_report, .listen = serve_listen, .claim = serve_claim};
