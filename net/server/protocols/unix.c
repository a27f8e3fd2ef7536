/* Unix-domain sockets. A sender writes straight into the receiver's input queue.
 *
 * The server knows nothing of paths. The C library stores a reference to the socket under the path; whoever can open
 * that path can ask the reference for the socket's random token, and names the socket by it.
 *
 * Of credentials, the server knows the owner; the rest is what the program says. A socket can be passed on, so each
 * signed send proves its owner anew. */
#include "../sockets/socket.h"

#include <abi/roles.h>
#include <base/crc32c.h>
#include <string.h>

#define REFERENCE_BIT (1ull << 56)

static struct chain awaiting_several; /* senders that have found more than one queue full */

static bool is_abstract(const struct socket_address *address)
{
    return address->name[0] == 0;
}

static bool has_address(const struct sock *s, const struct socket_address *address)
{
    if (!is_abstract(address))
        return s->token && s->token == address->token;
    return s->local.length == address->length && memcmp(s->local.name, address->name, address->length) == 0;
}

/* The lowest bit of a token is always set. */
static uint64_t hash_of(const struct socket_address *address, uint64_t token)
{
    return is_abstract(address) ? crc32c(0, address->name, address->length) : token >> 1;
}

static struct sock *find(const struct socket_address *address)
{
    const uint64_t hash = hash_of(address, address->token);
    struct sock *s = sock_next_named(hash, NULL);
    while (s && (s->family != SOCKET_UNIX || !has_address(s, address)))
        s = sock_next_named(hash, s);
    return s;
}

static err_t find_destination(const struct sock *s, const struct socket_address *address, struct sock **other_out)
{
    if (address->family != SOCKET_UNIX)
        return E_SOCKET_FAMILY;
    *other_out = find(address);
    if (!*other_out)
        return E_CONN_REFUSED;
    return (*other_out)->type != s->type ? E_WRONG_TYPE : E_OK;
}

err_t unix_reference(struct sock *s, handle_t *reference_out)
{
    if (s->family != SOCKET_UNIX || s->bound)
        return E_INVALID;
    s->token = (uint64_t)port_random() << 32 | port_random() | 1;
    return sock_mint(s->badge | REFERENCE_BIT, reference_out);
}

err_t unix_token(uint64_t reference_badge, uint64_t *token_out)
{
    const struct sock *s = sock_of(reference_badge ^ REFERENCE_BIT);
    *token_out = s ? s->token : 0;
    return s ? E_OK : E_CONN_REFUSED;
}

static void point_at(struct sock *s, const struct sock *other)
{
    s->state = SOCKET_CONNECTED;
    s->peer_badge = other->badge;
    s->peer = other->local;
}

void unix_join(struct sock *a, struct sock *b)
{
    point_at(a, b);
    point_at(b, a);
    a->other = b->own;
    b->other = a->own;
    a->other.owner = b->user;
    b->other.owner = a->user;
}

err_t unix_introduce(struct request *r, const struct socket_introduce_in *in, struct socket_introduce_out *out)
{
    struct sock *s = sock_called(r);
    if (!s || s->family != SOCKET_UNIX)
        return E_NOT_SUPPORTED;
    struct sock *peer = sock_of(s->peer_badge);
    s->own = (struct socket_sender){in->pid, in->user, in->group, s->user};
    if (peer && peer->peer_badge == s->badge && peer->user == s->user && !s->other.pid && !peer->other.pid) /* a pair */
        s->other = peer->other = s->own;
    return E_OK;
}

static struct socket_sender believed_by(const struct sock *s, struct socket_sender said)
{
    if (!said.pid || (said.owner != OWNER_ADMIN && said.owner != s->user))
        said.user = said.group = said.owner;
    return said;
}

struct socket_sender unix_next_sender(const struct sock *s)
{
    return believed_by(s, s->input->sender);
}

err_t unix_peer(struct request *r, const struct socket_peer_in *in, struct socket_peer_out *out)
{
    const struct sock *s = sock_called(r);
    if (!s || s->family != SOCKET_UNIX || (s->state != SOCKET_CONNECTED && s->state != SOCKET_LISTENING) ||
        (s->type == SOCKET_DATAGRAM && !s->other.pid))
        return E_NOT_CONNECTED;
    const struct socket_sender *c = s->state == SOCKET_LISTENING ? &s->own : &s->other;
    const uint32_t owner = s->state == SOCKET_LISTENING ? s->user : c->owner;
    const struct socket_sender peer = believed_by(s, (struct socket_sender){c->pid, c->user, c->group, owner});
    *out = (struct socket_peer_out){peer.pid, peer.user, peer.group, owner};
    return E_OK;
}

static err_t wait_for(struct sock *s, struct sock *full)
{
    if (full->peer_badge == s->badge) /* a peer is always woken */
        return E_AGAIN;
    const bool awaits_another = s->in_awaiting.next && s->awaited_badge != full->badge;
    if (awaits_another)
        chain_leave(&s->in_awaiting);
    chain_join(awaits_another ? &awaiting_several : &full->awaiting, &s->in_awaiting);
    s->awaited_badge = full->badge;
    full->awaited = true;
    return E_AGAIN;
}

static void wake_all(struct chain *senders)
{
    for (;;) {
        struct sock *s = CHAIN_TAKE(senders, struct sock, in_awaiting);
        if (!s)
            break;
        sock_touch(s);
    }
}

static void wake_senders(struct sock *s, uint32_t bytes)
{
    struct sock *peer = sock_of(s->peer_badge);
    if (peer)
        sock_touch(peer);
    if (!s->awaited)
        return;
    s->awaited = false;
    wake_all(&s->awaiting);
    wake_all(&awaiting_several);
}

static err_t open_socket(struct sock *s)
{
    return E_OK;
}

static void close_socket(struct sock *s)
{
    struct sock *peer = sock_of(s->peer_badge);
    if (peer && s->type != SOCKET_DATAGRAM) {
        peer->input_ended = peer->output_ended = true;
        peer->error = s->input ? E_CONN_RESET : E_OK;
    }
    wake_senders(s, 0);
}

static err_t bind_socket(struct sock *s, const struct socket_address *address)
{
    if (address->length == 0)
        return E_INVALID;
    if (is_abstract(address) && find(address))
        return E_ADDR_IN_USE;
    s->local = *address;
    s->bound = true;
    sock_name(s, hash_of(address, s->token));
    return E_OK;
}

/* As on Linux, a socket that passes credentials gets an abstract name of five digits if it has none. */
static err_t bind_automatically(struct sock *s)
{
    enum { DIGITS = 5, TRIES = 64 };
    err_t err = E_OK;
    for (int tries = 0; s->settings[SOCKET_PASS_SENDER] && !s->bound && tries < TRIES; tries++) {
        struct socket_address address = {.family = SOCKET_UNIX, .length = 1 + DIGITS, .name = ""};
        for (int i = 1; i <= DIGITS; i++)
            address.name[i] = "0123456789abcdef"[port_random() % 16];
        err = bind_socket(s, &address);
    }
    return err;
}

static err_t listen_socket(struct sock *s)
{
    return s->bound ? E_OK : E_INVALID;
}

static err_t join_listener(struct sock *s, struct sock *listener)
{
    if (s->state == SOCKET_CONNECTED)
        return E_SOCKET_CONNECTED;
    if (listener->state != SOCKET_LISTENING || listener->input_ended)
        return E_CONN_REFUSED;
    if (listener->unaccepted_count >= listener->backlog)
        return wait_for(s, listener);
    struct sock *accepted = sock_add_connection(listener);
    if (!accepted)
        return E_FULL;
    accepted->origin = clients_origin(s);
    accepted->own = listener->own;
    unix_join(s, accepted);
    return E_OK;
}

static err_t connect_socket(struct sock *s, struct operation *op)
{
    struct sock *other;
    if (s->type == SOCKET_DATAGRAM && op->to->family == SOCKET_UNSPECIFIED) {
        s->state = SOCKET_NEW;
        s->peer_badge = 0;
        return E_OK;
    }
    err_t err = find_destination(s, op->to, &other);
    if (err == E_OK)
        err = bind_automatically(s);
    if (err != E_OK)
        return err;
    if (s->type != SOCKET_DATAGRAM)
        return join_listener(s, other);
    point_at(s, other);
    return E_OK;
}

/* A server may ask for credentials only after its accept. Unsigned data until then counts as sent by who connected. */
static err_t deliver(struct sock *s, struct sock *to, struct operation *op, uint32_t bytes)
{
    const bool is_early = to->is_queued && !op->sender.pid && !to->settings[SOCKET_PASS_SENDER];
    const struct socket_sender sender = is_early ? to->other : op->sender;
    const bool follows_another = to->input_last && senders_differ(to->input_last->sender, sender);
    struct chunk *chunk = input_reserve(to, bytes, op->parcel || follows_another);
    if (!chunk)
        return E_FULL;
    err_t err = operation_data(op, chunk->data + chunk->end, bytes);
    if (err != E_OK) {
        input_abandon(to, chunk);
        return err;
    }
    if (chunk->from)
        *chunk->from = s->local;
    chunk->sender = sender;
    chunk->origin = clients_origin(s);
    chunk->parcel = parcel_take(s, op->parcel);
    input_commit(to, chunk, bytes);
    return E_OK;
}

static err_t send_data(struct sock *s, struct operation *op, uint32_t *sent_out)
{
    struct sock *to = sock_of(s->peer_badge);
    err_t err = to ? E_OK : E_CONN_REFUSED;
    if (op->to && s->type == SOCKET_DATAGRAM)
        err = find_destination(s, op->to, &to);
    if (err == E_OK && s->type == SOCKET_DATAGRAM)
        err = bind_automatically(s);
    if (err != E_OK)
        return err;
    if (to->peer_badge && to->peer_badge != s->badge)
        return E_ACCESS;
    if (to->input_ended)
        return E_PIPE;
    uint32_t space = input_space(to);
    if (space == 0)
        return wait_for(s, to);
    if (op->flags & SOCKET_MAY_SIGN && (s->settings[SOCKET_PASS_SENDER] || to->settings[SOCKET_PASS_SENDER]))
        return E_SOCKET_SIGNED;
    *sent_out = s->type == SOCKET_STREAM ? LWIP_MIN(op->bytes, LWIP_MAX(space, PAGE_BYTES)) : op->bytes;
    return deliver(s, to, op, *sent_out);
}

static bool writable(struct sock *s)
{
    struct sock *to = sock_of(s->peer_badge);
    if (!to || to->input_ended || input_space(to) > 0)
        return true;
    wait_for(s, to);
    return false;
}

static err_t end_output(struct sock *s)
{
    struct sock *peer = sock_of(s->peer_badge);
    if (peer && s->type != SOCKET_DATAGRAM) {
        peer->input_ended = true;
        sock_touch(peer);
    }
    return E_OK;
}

const struct protocol unix_protocol = {.open = open_socket,
                                       .close = close_socket,
                                       .bind = bind_socket,
                                       .connect = connect_socket,
                                       .send = send_data,
                                       .writable = writable,
                                       .listen = listen_socket,
                                       .end_output = end_output,
                                       .consumed = wake_senders};
