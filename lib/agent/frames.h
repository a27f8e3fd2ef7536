/* Frames, and queues of them. One frame can be in several queues, so a member holds a broadcast once. */
#pragma once

#include <agent/agent.h>

#define FRAME_HEADER_BYTES 8u

struct frame {
    uint32_t references, bytes; /* `bytes` includes the header */
    uint8_t data[];
};

/* All zero is an empty queue. */
struct frame_queue {
    VECTOR(struct frame *) frames;
    size_t head;   /* the frames before it are gone */
    size_t offset; /* in the frame at the head */
    size_t bytes;
};

/* Cuts a byte stream into frames. All zero is the start of a stream. */
struct frame_reader {
    uint8_t header[FRAME_HEADER_BYTES];
    struct frame *frame; /* NULL: the header is incomplete */
    size_t used;
    bool has_failed;
};

/* The caller has the one reference of a new frame. The data of AGENT_PLAN is a plan. */
struct frame *frame_of_event(const struct agent_event *event);
struct frame *frame_of_plan(const struct agent_plan *plan, uint32_t first, uint32_t count);
/* False: it is malformed. The event points into the frame. */
bool frame_decode(const struct frame *frame, struct agent_event *event_out);
/* False: it is malformed, or of another version. The caller frees the plan in any case. */
bool frame_decode_plan(const struct agent_event *event, struct agent_plan *plan_out);
void frame_release(struct frame *frame);

/* Consumes bytes until a frame is complete, and returns that. NULL: it needs more, or has failed. */
struct frame *frame_read(struct frame_reader *reader, const uint8_t **data, size_t *bytes);

/* The queue takes a reference of its own. */
void frame_queue_add(struct frame_queue *queue, struct frame *frame);
/* The caller gets the queue's reference. NULL: it is empty. */
struct frame *frame_queue_pop(struct frame_queue *queue);
size_t frame_queue_take(struct frame_queue *queue, uint8_t *to, size_t capacity);
void frame_queue_clear(struct frame_queue *queue);
