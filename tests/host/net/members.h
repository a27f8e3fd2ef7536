/* Members of a job, and their streams saved and loaded as the mover does it. */
#pragma once

#include "streams.h"

#include <abi/capture.h>
#include <abi/members.h>
#include <idl/capture.h>
#include <stdio.h>
#include <string.h>

#define JOB_NETWORK 0xc6120000u
#define TASK(rank)  (7ull << 20 | (rank))

enum { SHUT_WRITING = 1, PIECE_BYTES = 3000 };

static handle_t authority;

static inline void start_node(void)
{
    START(FIXED_ADDRESS);
    machine_run(10000);
    nic.mirrors = true;
    OK(os_create(HANDLE_NONE, OBJECT_SYSTEM, 0, 0, 0, &authority));
}

static inline uint32_t address_of(uint32_t rank)
{
    return JOB_NETWORK + 1 + rank;
}

static inline struct member_identity identity_of(uint64_t task)
{
    return (struct member_identity){.rank = task & 1,
                                    .count = 2,
                                    .network = JOB_NETWORK,
                                    .netmask = 0xffffff00,
                                    .hosts = {{1, "first"}, {2, "second"}}};
}

/* The job has two members, each of which finds the other on OTHER_IPV4. */
static inline handle_t join(uint64_t task, uint8_t placement)
{
    const struct member_identity identity = identity_of(task);
    const uint8_t secret[MEMBER_SECRET_BYTES] = {[5] = placement};
    const uint32_t nodes[] = {__builtin_bswap32(OTHER_IPV4), __builtin_bswap32(OTHER_IPV4)};
    handle_t membership;
    OK(net_join(process_endpoint, WAIT, task, secret, sizeof secret, nodes, sizeof nodes, &identity, sizeof identity,
                &membership));
    return membership;
}

static inline handle_t socket_of_task(uint64_t task, enum socket_type type)
{
    caller_mark.task = task;
    return new_socket(SOCKET_IPV4, type);
}

static inline handle_t listener_of_task(uint64_t task, uint32_t ipv4, uint16_t port)
{
    const handle_t listener = socket_of_task(task, SOCKET_STREAM);
    OK(socket_bind(listener, WAIT, ipv4, port));
    OK(socket_listen(listener, WAIT, 4));
    return listener;
}

/* ---- checkpoints ---- */

struct bytes {
    uint8_t *at;
    uint32_t count;
};

struct sender {
    uint64_t badge;
    uint32_t start;
    struct bytes unsent;
};

struct end {
    struct saved_stream stream;
    struct bytes input, unsent;
};

static void (*between_calls)(void); /* optional: the network goes on while a member is saved */

static inline void bytes_append(struct bytes *b, const void *from, uint32_t count)
{
    b->at = realloc(b->at, b->count + count + 1);
    if (count)
        memcpy(b->at + b->count, from, count);
    b->count += count;
}

/* Returns the length of the record, or 0 if there is none. */
static inline uint32_t save(handle_t object, uint32_t what, uint64_t subject, uint64_t *index, void *to, uint32_t room)
{
    uint32_t bytes;
    if (between_calls)
        between_calls();
    const err_t err = capture_save(object, WAIT, what, subject, *index, authority, index, NULL, to, room, &bytes, NULL);
    CHECK(err == E_OK || err == E_NOT_FOUND);
    return err ? 0 : bytes;
}

/* Returns their number. */
static inline uint32_t save_senders(uint64_t task, struct sender *senders_out)
{
    struct saved_stream s;
    uint32_t count = 0;
    for (uint64_t index = 0; save(server, SAVED_SENDERS, task, &index, &s, sizeof s); count++) {
        struct sender *sender = &senders_out[count];
        *sender = (struct sender){.badge = s.connection.badge, .start = s.acknowledged};
        for (uint32_t end = s.acknowledged; end != s.written; end = sender->start + sender->unsent.count) {
            struct saved_unsent piece;
            const uint32_t bytes = save(server, SAVED_UNSENT, sender->badge, &(uint64_t){end}, &piece, sizeof piece);
            if (!bytes)
                break;
            if (piece.offset != end) {
                sender->start = piece.offset;
                sender->unsent.count = 0;
            }
            bytes_append(&sender->unsent, piece.data, bytes - sizeof piece.offset);
        }
    }
    return count;
}

static inline void add_unsent(struct end *e, const struct sender *senders, uint32_t count)
{
    e->stream.acknowledged = e->stream.written;
    for (const struct sender *s = senders; s < senders + count; s++) {
        if (s->badge != e->stream.connection.badge)
            continue;
        CHECK_EQUAL(s->start + s->unsent.count, e->stream.written);
        e->stream.acknowledged = s->start;
        bytes_append(&e->unsent, s->unsent.at, s->unsent.count);
    }
}

/* Returns the length of its record, which is shorter for a connection that has ended, or 0 if there is none. */
static inline uint32_t save_receiver(handle_t socket, uint64_t place, struct end *end_out)
{
    uint8_t piece[CAPTURE_SAVE_RECORD_MAX];
    *end_out = (struct end){0};
    const uint32_t bytes =
        save(socket, SAVED_CONNECTION, place, &(uint64_t){0}, &end_out->stream, sizeof end_out->stream);
    const uint32_t wanted = bytes == sizeof end_out->stream ? end_out->stream.unread : UINT32_MAX;
    for (uint64_t at = 0; bytes && at < wanted;) {
        const uint32_t count = save(socket, SAVED_STREAM, place, &at, piece, sizeof piece);
        if (!count)
            break;
        bytes_append(&end_out->input, piece, at > wanted ? wanted - end_out->input.count : count);
    }
    CHECK(wanted == UINT32_MAX || end_out->input.count == wanted);
    return bytes;
}

static inline void load(handle_t object, uint32_t what, uint64_t task, const void *record, uint32_t bytes)
{
    OK(capture_load(object, WAIT, what, task, bytes ? record : "", bytes, authority, HANDLE_NONE, NULL, NULL));
}

static inline void load_bytes(handle_t socket, uint32_t what, uint64_t task, struct bytes b)
{
    for (uint32_t at = 0; at < b.count; at += PIECE_BYTES)
        load(socket, what, task, b.at + at, b.count - at < PIECE_BYTES ? b.count - at : PIECE_BYTES);
}

static inline handle_t restored_socket(uint64_t task)
{
    const handle_t socket = socket_of_task(0, SOCKET_STREAM);
    load(socket, SAVED_MEMBERSHIP, task, NULL, 0);
    return socket;
}

/* `listener` is the one whose queue takes it, or HANDLE_NONE. */
static inline handle_t restore_end(uint64_t task, const struct end *e, handle_t listener)
{
    const handle_t socket = restored_socket(task);
    load(socket, SAVED_CONNECTION, task, &e->stream, e->stream.id ? sizeof e->stream : sizeof e->stream.connection);
    load_bytes(socket, SAVED_UNSENT, task, e->unsent);
    load_bytes(socket, SAVED_STREAM, task, e->input);
    OK(capture_load(socket, WAIT, SAVED_CONNECTED, 0, "", 0, authority, listener, NULL, NULL));
    return socket;
}

static inline void end_free(struct end *e)
{
    free(e->input.at);
    free(e->unsent.at);
    *e = (struct end){0};
}
