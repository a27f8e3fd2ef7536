/* Envelopes, and queues of them. */
#include "peers/rpc.h"

void envelope_free(struct envelope *envelope)
{
    buffer_drop(envelope->body);
    buffer_drop(envelope->parcel);
    release(envelope);
}

static size_t footprint(const struct envelope *envelope)
{
    return sizeof *envelope + buffer_slice(envelope->body).bytes;
}

void queue_push(struct queue *queue, struct envelope *envelope)
{
    envelope->next = NULL;
    *(queue->first ? &queue->last->next : &queue->first) = envelope;
    queue->last = envelope;
    queue->bytes += footprint(envelope);
}

struct envelope *queue_pop(struct queue *queue)
{
    struct envelope *envelope = queue->first;
    if (envelope) {
        queue->first = envelope->next;
        queue->bytes -= footprint(envelope);
    }
    return envelope;
}
