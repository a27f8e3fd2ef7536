/* See streams.h. A stream is a RECORD_CONNECTION with a struct saved_stream, its input and its RECORD_UNSENT. */
#include "streams.h"

#include <abi/roles.h>
#include <base/compare.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HANDSHAKE_MS       250u
#define HANDSHAKE_PAUSE_US 2000u
#define RECORD_BYTES_MAX   3584u

/* What a sender had not got acknowledged. */
struct unsent {
    uint32_t start, end;
    uint8_t data[];
};

static struct member_identity identity; /* its count is 0 unless the task is a member */
static struct map unsent_by_badge;
static bool has_senders;
static uint64_t checksum;

static handle_t net(void)
{
    return server_for(TO_NET, OWNER_ADMIN);
}

bool is_members_address(const struct socket_address *address)
{
    static const uint8_t mapped_prefix[12] = {[10] = 0xff, [11] = 0xff};
    const bool is_mapped =
        address->family == SOCKET_IPV6 && memcmp(address->ip, mapped_prefix, sizeof mapped_prefix) == 0;
    const uint32_t own = __builtin_bswap32(member_address(&identity, identity.rank));
    if (!identity.count || (address->family != SOCKET_IPV4 && !is_mapped))
        return false;
    return memcmp(is_mapped ? address->ip + sizeof mapped_prefix : address->ip, &own, sizeof own) == 0;
}

/* ---- senders ---- */

/* Acknowledgements arrive meanwhile. The receiver has what they cover, so the copy then starts later. */
static void copy_unsent(const struct saved_stream *s)
{
    struct unsent *u = resize(NULL, sizeof *u + (s->written - s->acknowledged));
    struct answer a;
    const struct saved_unsent *piece = (const void *)a.record;
    u->start = u->end = s->acknowledged;
    while (u->end != s->written && server_save(net(), (enum saved_kind)SAVED_UNSENT, s->connection.badge, u->end, &a)) {
        const uint32_t count = a.bytes - (uint32_t)offsetof(struct saved_unsent, data);
        if (piece->offset != u->end)
            u->start = piece->offset;
        u->end = piece->offset + count;
        if (u->end - s->acknowledged > s->written - s->acknowledged)
            fail(MOVER_FAILED, "a process outside the task writes to one of its connections");
        memcpy(u->data + (piece->offset - u->start), piece->data, count);
    }
    map_set(&unsent_by_badge, s->connection.badge, 0, (uintptr_t)u);
}

static void forget_senders(void)
{
    for (const struct map_entry *e = map_after(&unsent_by_badge, NULL); e; e = map_after(&unsent_by_badge, e))
        free((void *)e->value);
    map_clear(&unsent_by_badge);
}

/* A handshake ends without the frozen task. One that takes longer repeats the cut. */
void connections_save_senders(void)
{
    const uint64_t patience = os_deadline_ms(HANDSHAKE_MS);
    struct answer a;
    const struct saved_stream *s = (const void *)a.record;
    forget_senders();
    for (uint64_t index = 0; server_save(net(), (enum saved_kind)SAVED_SENDERS, mover.task, index, &a);) {
        if (s->is_connecting && os_deadline_ms(0) < patience) {
            usleep(HANDSHAKE_PAUSE_US);
            continue;
        }
        copy_unsent(s);
        index = a.next;
    }
    has_senders = true;
}

/* ---- receivers ---- */

/* More input may have arrived since the description. The peer has saved that. */
static void save_input(handle_t socket, uint64_t place, const struct saved_stream *s)
{
    struct answer a;
    for (uint32_t done = 0; done < s->unread; done += a.bytes) {
        if (!server_save(socket, SAVED_STREAM, place, done, &a))
            try_again("has a connection to another member that was just reset");
        image_add(RECORD_BYTES, ID_STREAM + s->connection.badge, a.record, smaller(a.bytes, s->unread - done));
    }
}

void stream_save(handle_t socket, uint64_t place, uint64_t owner, const struct saved_stream *described)
{
    if (!capture.final)
        return;
    if (!has_senders)
        refuse("has a connection to another member, so it can be saved only together with that");
    if (described->is_connecting)
        try_again("is connecting to another member");
    struct saved_stream s = *described;
    const struct unsent *u = (const void *)map_get(&unsent_by_badge, s.connection.badge, 0);
    if (u && u->end != s.written)
        try_again("has written to another member since its senders were saved");
    s.acknowledged = u ? u->start : s.written;
    IMAGE_ADD(RECORD_CONNECTION, owner, &s);
    if (socket)
        save_input(socket, place, &s);
    for (uint32_t at = 0, count = s.written - s.acknowledged; at < count; at += RECORD_BYTES_MAX)
        image_add(RECORD_UNSENT, ID_STREAM + s.connection.badge, u->data + at, smaller(count - at, RECORD_BYTES_MAX));
    checksum ^= s.id;
}

/* A socket that the program has closed has no input, and no handle in the task. */
void streams_begin(void)
{
    struct answer a;
    const struct saved_stream *closed = (const void *)a.record;
    checksum = 0;
    if (!net())
        return;
    if (!server_save(net(), (enum saved_kind)SAVED_IDENTITY, mover.task, 0, &a)) {
        if (has_senders)
            fail(MOVER_FAILED, "the network server has restarted, and has lost its connections");
        return;
    }
    memcpy(&identity, a.record, sizeof identity);
    IMAGE_ADD(RECORD_IDENTITY, 0, &identity);
    for (a.next = 0; server_save(net(), (enum saved_kind)SAVED_CLOSED, mover.task, a.next, &a);)
        stream_save(HANDLE_NONE, 0, ID_STREAM + closed->connection.badge, closed);
}

uint64_t connections_checksum(void)
{
    return checksum;
}

/* ---- restoring ---- */

static void load(handle_t object, enum saved_member_kind what, const void *record, size_t bytes, const char *action)
{
    must(server_load(object, (enum saved_kind)what, mover.task, record, bytes, HANDLE_NONE, NULL, NULL), action);
}

void streams_restore_identity(void)
{
    const struct member_identity *saved = image_find(RECORD_IDENTITY, ANY_OWNER);
    if (!saved)
        return;
    identity = *saved;
    load(net(), SAVED_IDENTITY, saved, sizeof *saved, "restore the member's address");
}

void streams_claim(handle_t socket)
{
    if (identity.count)
        load(socket, SAVED_MEMBERSHIP, NULL, 0, "restore a socket");
}

void stream_restore_unsent(handle_t socket, uint64_t badge)
{
    IMAGE_EACH (const uint8_t, bytes, RECORD_UNSENT, ID_STREAM + badge)
        load(socket, SAVED_UNSENT, bytes, record_of(bytes)->bytes, "restore a connection to another member");
}

bool streams_bind_without_node(handle_t socket, const struct socket_address *address)
{
    if (!identity.count)
        return false;
    load(socket, SAVED_JOB_PORT, address, sizeof *address, "bind a port");
    log_note("TCP port %u is in use on this node, so only the job itself can reach it there", address->port);
    return true;
}
