/* Saves and loads what belongs to a member of a job: its identity, and its ends of the streams to other members. No
 * state of lwIP is saved. members/members.h has the rules. */
#include "../members/members.h"

#include <os/capture.h>
#include <string.h>

static bool has_fin(const struct tcp_pcb *pcb)
{
    return pcb->state == CLOSE_WAIT || pcb->state == CLOSING || pcb->state == LAST_ACK;
}

/* An unacknowledged answer counts as bytes before the first that the peer can need. */
static void describe_output(const struct sock *s, uint32_t *acknowledged_out, uint32_t *written_out)
{
    const struct member_socket *j = s->in_job;
    if (!s->tcp) {
        *acknowledged_out = j->unsent.start;
        *written_out = j->unsent.end;
        return;
    }
    const uint32_t end = s->tcp->flags & TF_FIN ? s->tcp->snd_lbb - 1 : s->tcp->snd_lbb;
    *written_out = end - j->send_base;
    *acknowledged_out = (flow_queued(s->tcp) ? s->tcp->lastack : end) - j->send_base;
}

/* lwIP keeps what it has acknowledged if the socket had no memory for it. */
void saved_stream_describe(const struct sock *s, struct saved_stream *saved)
{
    const struct member_socket *j = s->in_job;
    *saved = (struct saved_stream){.connection.badge = s->badge,
                                   .connection.is_queued = s->is_queued,
                                   .id = j->id,
                                   .peer_rank = j->peer_rank,
                                   .received = j->received,
                                   .unread = s->input_bytes,
                                   .is_caller = j->is_caller,
                                   .is_connecting = s->state == SOCKET_CONNECTING};
    saved_describe(s, &saved->connection.socket);
    describe_output(s, &saved->acknowledged, &saved->written);
    if (!s->tcp)
        return;
    saved->received = (has_fin(s->tcp) ? s->tcp->rcv_nxt - 1 : s->tcp->rcv_nxt) - j->receive_base;
    for (const struct pbuf *p = s->tcp->refused_data; p; p = p->next)
        saved->unread += p->len;
}

static bool is_listed(const struct sock *s, uint32_t what)
{
    uint32_t acknowledged, written;
    if (!sock_is_stream(s))
        return false;
    if (what == SAVED_CLOSED)
        return s->in_job->is_closed;
    describe_output(s, &acknowledged, &written);
    return acknowledged != written || s->state == SOCKET_CONNECTING;
}

static err_t list_streams(struct member *m, const struct capture_save_in *in, struct capture_save_out *out)
{
    static struct saved_stream saved;
    const struct member_socket *j = member_socket_from(m, in->index);
    while (j && !is_listed(j->sock, in->what))
        j = member_socket_after(j);
    if (!j)
        return E_NOT_FOUND;
    saved_stream_describe(j->sock, &saved);
    if (j->is_closed && saved.unread) /* nobody will read it */
        saved.connection.socket.settings[SOCKET_LINGER] = 1;
    CAPTURE_RECORD(out, &saved);
    j = member_socket_after(j);
    out->next = j ? j->sock->badge : UINT64_MAX;
    return E_OK;
}

static err_t read_unsent(const struct sock *s, uint32_t offset, struct capture_save_out *out)
{
    static struct saved_unsent saved;
    uint32_t acknowledged, written, count = 0;
    if (!s || !sock_is_stream(s))
        return E_NOT_FOUND;
    describe_output(s, &acknowledged, &written);
    saved.offset = offset - acknowledged <= written - acknowledged ? offset : acknowledged;
    while (count < sizeof saved.data && saved.offset + count != written) {
        const uint8_t *bytes = NULL;
        const uint32_t at = saved.offset + count;
        const uint32_t adjacent = s->tcp ? flow_peek(s->tcp, s->in_job->send_base + at, &bytes)
                                         : flow_backlog_peek(&s->in_job->unsent, at, &bytes);
        const uint32_t part = LWIP_MIN(adjacent, sizeof saved.data - count);
        ASSERT(part > 0);
        memcpy(saved.data + count, bytes, part);
        count += part;
    }
    out->record = (const void *)&saved;
    out->record_length = (uint32_t)offsetof(struct saved_unsent, data) + count;
    return E_OK;
}

err_t saved_members_save(const struct capture_save_in *in, struct capture_save_out *out)
{
    if (in->what == SAVED_UNSENT)
        return read_unsent(sock_of(in->subject), (uint32_t)in->index, out);
    struct member *m = member_of_task(in->subject);
    if (!m)
        return E_NOT_FOUND;
    if (in->what == SAVED_SENDERS || in->what == SAVED_CLOSED)
        return list_streams(m, in, out);
    if (in->what != SAVED_IDENTITY)
        return E_BAD_MESSAGE;
    CAPTURE_RECORD(out, &m->identity);
    return E_OK;
}

/* ---- loading ---- */

err_t saved_stream_load(struct sock *s, const struct saved_stream *saved)
{
    struct member_socket *j = s->in_job;
    if (!j || saved->peer_rank >= j->member->identity.count || s->state != SOCKET_CONNECTED)
        return E_BAD_MESSAGE;
    stream_detach(s, saved->id, saved->peer_rank, saved->is_caller);
    j->peer_port = s->peer.port;
    j->received = saved->received;
    j->unsent.start = j->unsent.end = saved->acknowledged;
    if (j->is_caller)
        greeting_enqueue(s);
    return E_OK;
}

static err_t load_identity(struct member *m, const struct member_identity *saved, uint32_t bytes)
{
    if (!member_identity_is_valid(saved, bytes) || saved->rank != m->identity.rank || saved->count != m->identity.count)
        return E_BAD_MESSAGE;
    m->identity = *saved;
    return E_OK;
}

err_t saved_members_load(struct sock *s, const struct capture_load_in *in)
{
    struct member *m = member_of_task(in->subject);
    if (!m)
        return E_NOT_FOUND;
    if (in->what == SAVED_IDENTITY)
        return load_identity(m, in->record, in->record_length);
    if (!s)
        return E_BAD_MESSAGE;
    if (in->what == SAVED_UNSENT && s->protocol == &tcp_detached_protocol && in->record_length)
        return flow_backlog_append(&s->in_job->unsent, s->payer, in->record, in->record_length);
    if (s->state != SOCKET_NEW || s->bound || s->family == SOCKET_UNIX)
        return E_BAD_MESSAGE;
    if (in->what == SAVED_MEMBERSHIP && !s->in_job)
        return member_add_socket(m, s);
    if (in->what == SAVED_JOB_PORT && s->in_job && sock_is_tcp(s) && in->record_length == sizeof(struct socket_address))
        return member_bind_in_job(s, in->record);
    return E_BAD_MESSAGE;
}
