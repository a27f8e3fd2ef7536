/* A socket's queue of received bytes. */
#include "socket.h"

#include <base/assert.h>
#include <string.h>

enum { STREAM_CHUNK_BYTES = 23 * TCP_USUAL_MSS, CHUNK_OVERHEAD = 256, ADOPTED_BYTES_MIN = 20 * 1024 };

struct chunk *input_reserve(struct sock *s, uint32_t bytes, bool separate)
{
    const bool stream = s->type == SOCKET_STREAM;
    struct chunk *chunk = s->input_last;
    if (stream && !separate && chunk && !chunk->parcel && chunk->capacity - chunk->end >= bytes)
        return chunk;
    /* Chunks grow with the backlog: an interactive connection stays small, and bulk data needs few copies. */
    uint32_t roomy =
        stream && !separate && !share_is_low(s->payer) ? LWIP_MIN(8 * s->input_bytes, STREAM_CHUNK_BYTES) : 0;
    uint32_t capacity = LWIP_MAX(bytes, roomy);
    size_t address_at = LWIP_MEM_ALIGN_SIZE(sizeof *chunk + capacity);
    chunk = heap_allocate(address_at + (stream ? 0 : sizeof *chunk->from));
    if (chunk)
        *chunk = (struct chunk){.capacity = capacity,
                                .data = (uint8_t *)(chunk + 1),
                                .from = stream ? NULL : (void *)((char *)chunk + address_at)};
    return chunk;
}

void input_commit(struct sock *s, struct chunk *chunk, uint32_t bytes)
{
    ASSERT(bytes <= chunk->capacity - chunk->end);
    if (chunk != s->input_last) {
        *(s->input ? &s->input_last->next : &s->input) = chunk;
        s->input_last = chunk;
        s->input_chunks++;
        share_charge(s->payer, chunk->capacity + CHUNK_OVERHEAD);
    }
    chunk->end += bytes;
    s->input_bytes += bytes;
    sock_note_input(s);
}

void input_prepend(struct sock *s, struct chunk *chunk, uint32_t bytes)
{
    struct chunk *first = s->input, *last = s->input_last;
    s->input = s->input_last = NULL;
    input_commit(s, chunk, bytes);
    chunk->next = first;
    s->input_last = last ? last : chunk;
}

/* Its block can be three times as large, so this ends when memory is short. */
bool input_adopt(struct sock *s, struct pbuf *frame)
{
    const bool is_worth_it = !frame->next && frame->len >= ADOPTED_BYTES_MIN && !share_is_tight(s->payer);
    struct chunk *chunk = is_worth_it ? heap_allocate(sizeof *chunk) : NULL;
    if (!chunk)
        return false;
    *chunk = (struct chunk){.capacity = frame->len, .frame = frame, .data = frame->payload};
    input_commit(s, chunk, frame->len);
    return true;
}

void input_abandon(struct sock *s, struct chunk *chunk)
{
    if (chunk != s->input_last)
        heap_free(chunk);
}

uint32_t input_space(const struct sock *s)
{
    uint32_t used = s->input_bytes + s->input_chunks * CHUNK_OVERHEAD, limit = s->settings[SOCKET_RECEIVE_BYTES];
    if (share_is_low(s->payer))
        return s->input ? 0 : TCP_USUAL_MSS;
    return used < limit ? limit - used : 0;
}

uint32_t input_span(const struct sock *s, uint32_t count)
{
    uint32_t bytes = 0;
    for (const struct chunk *chunk = s->input; chunk; chunk = chunk->next) {
        if (chunk->parcel && chunk != s->input)
            break;
        if (s->settings[SOCKET_PASS_SENDER] && senders_differ(chunk->sender, s->input->sender))
            break;
        bytes += chunk->end - chunk->start;
        if (s->type != SOCKET_STREAM)
            return bytes;
        if (bytes >= count || chunk->parcel)
            break;
    }
    return LWIP_MIN(bytes, count);
}

err_t input_copy(const struct sock *s, uint8_t *to, handle_t reply, uint32_t bytes)
{
    err_t err = E_OK;
    uint32_t done = 0;
    for (const struct chunk *chunk = s->input; done < bytes && err == E_OK; chunk = chunk->next) {
        uint32_t part = LWIP_MIN(bytes - done, chunk->end - chunk->start);
        if (to)
            memcpy(to + done, chunk->data + chunk->start, part);
        else
            err = lent_write(reply, done, chunk->data + chunk->start, part);
        done += part;
    }
    return err;
}

static void drop_first(struct sock *s)
{
    struct chunk *chunk = s->input;
    s->input = chunk->next;
    if (!s->input)
        s->input_last = NULL;
    s->input_chunks--;
    share_refund(s->payer, chunk->capacity + CHUNK_OVERHEAD);
    parcels_free(chunk->parcel);
    if (chunk->frame)
        pbuf_free(chunk->frame);
    heap_free(chunk);
}

void input_consume(struct sock *s, uint32_t bytes)
{
    uint32_t left = bytes;
    ASSERT(s->input && bytes <= s->input_bytes);
    do {
        uint32_t part = LWIP_MIN(left, s->input->end - s->input->start);
        s->input->start += part;
        left -= part;
        if (s->input->start == s->input->end)
            drop_first(s);
    } while (left > 0);
    s->input_bytes -= bytes;
    if (s->protocol->consumed)
        s->protocol->consumed(s, bytes);
}

void input_clear(struct sock *s)
{
    while (s->input)
        drop_first(s);
    s->input_bytes = 0;
}
