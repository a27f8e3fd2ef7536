/* The format of frames. All numbers are little-endian.
 *
 * A frame is its length with the header (4 bytes), its enum agent_kind (4 bytes), the groups of fields that `shapes`
 * lists for the kind, and the data. A later release may add kinds, but sends them only at a higher format level.
 *
 * The data of a plan is PLAN_VERSION, the branches, the ranks, the positions, the subtree's first position and its
 * count, the number of blocks, the blocks, the subtree's sites, and the hosts' details. */
#include "frames.h"

#include <agent/host.h>
#include <base/compare.h>
#include <wire/wire.h>

#define FRAME_BYTES_MAX  (64u << 20) /* a plan with a block for each of a million ranks has 12 MB */
#define FIELDS_BYTES_MAX 64u
#define PLAN_VERSION     1u
#define PLAN_HEAD_BYTES  28u
#define BLOCK_BYTES      12u
#define SITE_BYTES       16u

enum { NUMBER = 1, POSITION = 2, RANK = 4, END = 8, USAGE = 16, LIMIT = 32, DEMAND = 64, DATA = 128 };

static const uint8_t shapes[] = {
    [AGENT_PLAN] = DATA,
    [AGENT_SIGNAL] = NUMBER | POSITION,
    [AGENT_INPUT] = DATA,
    [AGENT_INPUT_END] = NUMBER,
    [AGENT_INPUT_LATE] = 0,
    [AGENT_PART] = DATA,
    [AGENT_ROUND] = NUMBER,
    [AGENT_LIMIT] = LIMIT,
    [AGENT_OUTPUT] = NUMBER | RANK | DATA,
    [AGENT_SUCCEEDED] = NUMBER | USAGE,
    [AGENT_FAILED] = RANK | END | USAGE,
    [AGENT_STOPPED] = NUMBER | POSITION,
    [AGENT_NOT_STARTED] = END,
    [AGENT_LOST] = END,
    [AGENT_DONE] = 0,
    [AGENT_NOTICE] = END,
    [AGENT_DEMAND] = DEMAND,
};

/* ---- events ---- */

static struct frame *frame_new(size_t bytes)
{
    ASSERT(bytes >= FRAME_HEADER_BYTES && bytes <= FRAME_BYTES_MAX);
    struct frame *frame = agent_host_resize(NULL, sizeof *frame + bytes);
    *frame = (struct frame){.references = 1, .bytes = (uint32_t)bytes};
    return frame;
}

static struct wire_writer begin_frame(struct frame *frame, enum agent_kind kind)
{
    struct wire_writer w = wire_writer(frame->data, frame->bytes);
    wire_put_u32(&w, frame->bytes);
    wire_put_u32(&w, kind);
    return w;
}

void frame_release(struct frame *frame)
{
    if (frame && --frame->references == 0)
        agent_host_free(frame);
}

static void put_fields(struct wire_writer *w, const struct agent_event *e)
{
    const uint32_t shape = shapes[e->kind];
    if (shape & NUMBER)
        wire_put_u32(w, e->number);
    if (shape & POSITION)
        wire_put_u32(w, e->position);
    if (shape & RANK)
        wire_put_u32(w, e->end.rank);
    if (shape & END) {
        wire_put_u32(w, e->end.node);
        wire_put_u32(w, e->end.err);
        wire_put_u32(w, e->end.cause);
        wire_put_u32(w, e->end.code);
        wire_put_u64(w, e->end.detail);
    }
    if (shape & USAGE) {
        wire_put_u64(w, e->end.cpu_ns);
        wire_put_u64(w, e->end.peak_bytes);
    }
    if (shape & LIMIT) {
        wire_put_u32(w, e->limit.phase);
        wire_put_u32(w, e->limit.rank);
        wire_put_u8(w, e->limit.is_unfinished);
    }
    if (shape & DEMAND) {
        wire_put_u64(w, e->demand.at);
        wire_put_u32(w, e->demand.bytes);
        wire_put_u64(w, e->demand.slowest);
    }
}

static void get_fields(struct wire_reader *r, struct agent_event *e)
{
    const uint32_t shape = shapes[e->kind];
    if (shape & NUMBER)
        e->number = wire_get_u32(r);
    if (shape & POSITION)
        e->position = wire_get_u32(r);
    if (shape & RANK)
        e->end.rank = wire_get_u32(r);
    if (shape & END) {
        e->end.node = wire_get_u32(r);
        e->end.err = wire_get_u32(r);
        e->end.cause = wire_get_u32(r);
        e->end.code = wire_get_u32(r);
        e->end.detail = wire_get_u64(r);
    }
    if (shape & USAGE) {
        e->end.cpu_ns = wire_get_u64(r);
        e->end.peak_bytes = wire_get_u64(r);
    }
    if (shape & LIMIT) {
        e->limit.phase = wire_get_u32(r);
        e->limit.rank = wire_get_u32(r);
        e->limit.is_unfinished = wire_get_u8(r);
    }
    if (shape & DEMAND) {
        e->demand.at = wire_get_u64(r);
        e->demand.bytes = wire_get_u32(r);
        e->demand.slowest = wire_get_u64(r);
    }
    if (shape & DATA) {
        e->bytes = wire_left(r);
        e->data = wire_take(r, e->bytes);
    }
}

struct frame *frame_of_event(const struct agent_event *event)
{
    uint8_t fields[FIELDS_BYTES_MAX];
    struct wire_writer own = wire_writer(fields, sizeof fields);
    ASSERT(event->kind < sizeof shapes && (shapes[event->kind] & DATA || !event->bytes));
    put_fields(&own, event);
    struct frame *frame = frame_new(FRAME_HEADER_BYTES + own.used + event->bytes);
    struct wire_writer w = begin_frame(frame, event->kind);
    wire_put_bytes(&w, fields, own.used);
    wire_put_bytes(&w, event->data, event->bytes);
    ASSERT(!own.failed && !w.failed && w.used == frame->bytes);
    return frame;
}

bool frame_decode(const struct frame *frame, struct agent_event *event_out)
{
    struct wire_reader r = wire_reader(frame->data, frame->bytes);
    (void)wire_get_u32(&r);
    const uint32_t kind = wire_get_u32(&r);
    if (!kind || kind >= sizeof shapes)
        return false;
    *event_out = (struct agent_event){.kind = (enum agent_kind)kind};
    get_fields(&r, event_out);
    return wire_done(&r);
}

/* ---- plans ---- */

struct frame *frame_of_plan(const struct agent_plan *plan, uint32_t first, uint32_t count)
{
    const struct agent_layout *layout = &plan->layout;
    ASSERT(count && first >= plan->first && first + count <= plan->first + plan->count);
    struct frame *frame = frame_new(FRAME_HEADER_BYTES + PLAN_HEAD_BYTES + layout->blocks.count * BLOCK_BYTES +
                                    (size_t)count * SITE_BYTES + plan->details_bytes);
    struct wire_writer w = begin_frame(frame, AGENT_PLAN);
    const uint32_t head[] = {
        PLAN_VERSION, plan->branches, layout->ranks, layout->positions, first, count, (uint32_t)layout->blocks.count};
    for (size_t i = 0; i < sizeof head / sizeof *head; i++)
        wire_put_u32(&w, head[i]);
    for (size_t i = 0; i < layout->blocks.count; i++) {
        wire_put_u32(&w, layout->blocks.at[i].first);
        wire_put_u32(&w, layout->blocks.at[i].positions);
        wire_put_u32(&w, layout->blocks.at[i].each);
    }
    for (uint32_t i = 0; i < count; i++) {
        const struct agent_site *site = &plan->sites[first - plan->first + i];
        wire_put_u32(&w, site->node);
        wire_put_u32(&w, site->allocation);
        wire_put_u64(&w, site->task);
    }
    wire_put_bytes(&w, plan->details, plan->details_bytes);
    ASSERT(!w.failed && w.used == frame->bytes);
    return frame;
}

/* Every position must get a rank, in the order of the positions. */
static bool get_blocks(struct wire_reader *r, uint32_t count, struct agent_layout *layout)
{
    uint64_t ranks = 0, positions = 0;
    if (count > wire_left(r) / BLOCK_BYTES)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        struct agent_block block;
        block.first = wire_get_u32(r);
        block.positions = wire_get_u32(r);
        block.each = wire_get_u32(r);
        ranks += (uint64_t)block.positions * block.each;
        if (!block.positions || !block.each || block.first > positions || ranks > layout->ranks)
            return false;
        positions = larger(positions, (uint64_t)block.first + block.positions);
        AGENT_APPEND(&layout->blocks, block);
    }
    return ranks == layout->ranks && positions == layout->positions;
}

bool frame_decode_plan(const struct agent_event *event, struct agent_plan *plan)
{
    struct wire_reader r = wire_reader(event->data, event->bytes);
    *plan = (struct agent_plan){0};
    if (wire_get_u32(&r) != PLAN_VERSION)
        return false;
    plan->branches = wire_get_u32(&r);
    if (!plan->branches || plan->branches > AGENT_BRANCHES)
        return false;
    plan->layout.ranks = wire_get_u32(&r);
    plan->layout.positions = wire_get_u32(&r);
    plan->first = wire_get_u32(&r);
    plan->count = wire_get_u32(&r);
    if (!get_blocks(&r, wire_get_u32(&r), &plan->layout) || !plan->count ||
        (uint64_t)plan->first + plan->count > plan->layout.positions || plan->count > wire_left(&r) / SITE_BYTES)
        return false;
    plan->sites = agent_host_resize(NULL, plan->count * sizeof *plan->sites);
    for (uint32_t i = 0; i < plan->count; i++) {
        plan->sites[i].node = wire_get_u32(&r);
        plan->sites[i].allocation = wire_get_u32(&r);
        plan->sites[i].task = wire_get_u64(&r);
    }
    plan->details_bytes = wire_left(&r);
    plan->details = agent_host_resize(NULL, plan->details_bytes + 1);
    wire_get_bytes(&r, plan->details, plan->details_bytes);
    return wire_done(&r);
}

/* ---- streams ---- */

static void fill(struct frame_reader *reader, uint8_t *to, size_t wanted, const uint8_t **data, size_t *bytes)
{
    const size_t count = smaller(wanted - reader->used, *bytes);
    memcpy(to + reader->used, *data, count);
    reader->used += count;
    *data += count;
    *bytes -= count;
}

struct frame *frame_read(struct frame_reader *reader, const uint8_t **data, size_t *bytes)
{
    if (reader->has_failed || !*bytes)
        return NULL;
    if (!reader->frame) {
        fill(reader, reader->header, FRAME_HEADER_BYTES, data, bytes);
        if (reader->used < FRAME_HEADER_BYTES)
            return NULL;
        struct wire_reader r = wire_reader(reader->header, FRAME_HEADER_BYTES);
        const uint32_t length = wire_get_u32(&r);
        reader->has_failed = length < FRAME_HEADER_BYTES || length > FRAME_BYTES_MAX;
        if (reader->has_failed)
            return NULL;
        reader->frame = frame_new(length);
        memcpy(reader->frame->data, reader->header, FRAME_HEADER_BYTES);
    }
    struct frame *frame = reader->frame;
    fill(reader, frame->data, frame->bytes, data, bytes);
    if (reader->used < frame->bytes)
        return NULL;
    *reader = (struct frame_reader){0};
    return frame;
}

/* ---- queues ---- */

void frame_queue_add(struct frame_queue *queue, struct frame *frame)
{
    if (queue->head > queue->frames.count / 2) {
        queue->frames.count -= queue->head;
        memmove(queue->frames.at, queue->frames.at + queue->head, queue->frames.count * sizeof(struct frame *));
        queue->head = 0;
    }
    frame->references++;
    AGENT_APPEND(&queue->frames, frame);
    queue->bytes += frame->bytes;
}

struct frame *frame_queue_pop(struct frame_queue *queue)
{
    if (queue->head == queue->frames.count)
        return NULL;
    struct frame *frame = queue->frames.at[queue->head++];
    ASSERT(queue->bytes >= frame->bytes - queue->offset);
    queue->bytes -= frame->bytes - queue->offset;
    queue->offset = 0;
    return frame;
}

size_t frame_queue_take(struct frame_queue *queue, uint8_t *to, size_t capacity)
{
    size_t used = 0;
    while (queue->bytes && used < capacity) {
        const struct frame *frame = queue->frames.at[queue->head];
        const size_t count = smaller(frame->bytes - queue->offset, capacity - used);
        memcpy(to + used, frame->data + queue->offset, count);
        used += count;
        queue->offset += count;
        queue->bytes -= count;
        if (queue->offset == frame->bytes)
            frame_release(frame_queue_pop(queue));
    }
    return used;
}

void frame_queue_clear(struct frame_queue *queue)
{
    while (queue->head < queue->frames.count)
        frame_release(frame_queue_pop(queue));
    agent_host_free(queue->frames.at);
    *queue = (struct frame_queue){0};
}
