/* The table of sockets, and their life cycle. */
#include "../members/members.h"
#include "index.h"
#include "socket.h"

#include <abi/roles.h>
#include <os/inodes.h>
#include <os/shares.h>
#include <os/syscall.h>

#include <string.h>

#define FIRST_BADGES (1ull << 52) /* the highest bits of a badge tell other kinds of objects */

static struct index all, named;
static struct chain touched;
static uint64_t last_badge; /* badges are never reused */

struct sock *sock_of(uint64_t badge)
{
    return HASH_ITEM(hash_find(&all.table, badge), struct sock, by_badge);
}

struct sock *sock_polled(const struct request *r)
{
    struct sock *s = sock_of(r->badge);
    if (s)
        views_withdraw(s);
    return s;
}

struct sock *sock_called(const struct request *r)
{
    struct sock *s = sock_polled(r);
    if (s)
        rings_recall(s);
    return s;
}

void sock_name(struct sock *s, uint64_t hash)
{
    sock_unname(s);
    s->is_named = true;
    index_insert(&named, &s->by_name, hash);
}

void sock_unname(struct sock *s)
{
    if (s->is_named)
        hash_remove(&named.table, &s->by_name);
    s->is_named = false;
}

struct sock *sock_next_named(uint64_t hash, const struct sock *after)
{
    return HASH_ITEM(after ? hash_find_next(&after->by_name) : hash_find(&named.table, hash), struct sock, by_name);
}

uint32_t sockets_used(void)
{
    return (uint32_t)all.table.count;
}

/* Neither full buffers nor leaked sockets may lock an operator out. The access servers limit their own connections. */
static bool may_add(uint32_t user, const struct sock *listener)
{
    enum { ALWAYS_ALLOWED = 256 };
    bool is_login = listener && listener->protocol == &tcp_protocol && is_login_port(listener->local.port);
    if (all.table.count < ALWAYS_ALLOWED || is_login)
        return true;
    if (!share_is_spent(user))
        return !heap_is_low();
    os_share_refused(user, "sockets");
    return false;
}

/* A badge is also an inode number, which a socket keeps in a move. So each node counts from a start of its own. */
uint64_t sock_new_badge(void)
{
    if (!last_badge)
        last_badge = os_inode_random_start() % FIRST_BADGES;
    return ++last_badge;
}

struct sock *sock_new(uint32_t user, enum socket_family family, enum socket_type type)
{
    struct sock *s = heap_allocate_zeroed(1, sizeof *s);
    if (!s)
        return NULL;
    s->payer = share_open(user, heap_block_bytes(sizeof *s));
    if (!s->payer) {
        heap_free(s);
        return NULL;
    }
    s->protocol = family == SOCKET_UNIX ? &unix_protocol : type == SOCKET_STREAM ? &tcp_protocol : &udp_protocol;
    s->user = user;
    s->family = family;
    s->local.family = family;
    s->type = type;
    s->inode = s->badge = sock_new_badge();
    index_insert(&all, &s->by_badge, s->badge);
    settings_init(s);
    return s;
}

static void destroy(struct sock *s)
{
    view_close(s->view);
    rings_recall(s);
    const bool lingers = s->in_job && stream_lingers(s);
    if (!lingers)
        s->protocol->close(s);
    waiting_end(s);
    input_clear(s);
    if (lingers)
        return;
    if (s->in_job)
        member_remove_socket(s);
    parcels_free(s->parcels);
    sock_unname(s);
    hash_remove(&all.table, &s->by_badge);
    chain_leave(&s->in_touched);
    chain_leave(&s->in_awaiting);
    timer_set(&s->timer, TIMER_NEVER);
    share_refund(s->payer, heap_block_bytes(sizeof *s));
    heap_free(s);
}

void sock_close(struct sock *s)
{
    while (s->unaccepted_count > 0) {
        s->unaccepted->settings[SOCKET_LINGER] = 1; /* TCP resets it */
        destroy(sock_take_connection(s));
    }
    destroy(s);
}

void sockets_closed(uint64_t badge)
{
    struct sock *s = sock_of(badge);
    if (s && s->outlives_handle)
        s->outlives_handle = false;
    else if (s)
        sock_close(s);
    else
        members_closed(badge);
}

bool sockets_user_of(handle_t service, uint32_t *user_out)
{
    struct handle_info given, own;
    if (os_handle_info(service, &given) || os_handle_info(net.endpoint, &own) || given.remote ||
        given.serial != own.serial || !(given.rights & RIGHT_CALL))
        return false;
    *user_out = badge_user(given.badge);
    return !given.badge || given.badge & BADGE_USER_ROLE;
}

err_t sock_mint(uint64_t badge, handle_t *handle_out)
{
    return os_handle_mint(net.endpoint, badge, RIGHT_CALL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO, handle_out);
}

err_t sockets_create(const struct request *r, uint32_t family, uint32_t type, handle_t *handle_out)
{
    const uint64_t caller = r->badge;
    if (caller && !(caller & BADGE_USER_ROLE)) /* a socket's badge must not pass for the admin role's */
        return E_BAD_SYSCALL;
    if (family != SOCKET_UNIX && family != SOCKET_IPV4 && family != SOCKET_IPV6)
        return E_SOCKET_FAMILY;
    if (type != SOCKET_STREAM && type != SOCKET_DATAGRAM && (type != SOCKET_PACKETS || family != SOCKET_UNIX))
        return E_NOT_SUPPORTED;
    struct sock *s = may_add(badge_user(caller), NULL) ? sock_new(badge_user(caller), family, type) : NULL;
    if (!s)
        return E_FULL;
    struct member *member = family == SOCKET_UNIX ? NULL : member_of_caller(r);
    err_t err = s->protocol->open(s);
    if (err == E_OK && member)
        err = member_add_socket(member, s);
    if (err == E_OK)
        err = sock_mint(s->badge, handle_out);
    if (err != E_OK)
        sock_close(s);
    return err;
}

err_t sockets_create_original(const struct request *r, uint32_t type, handle_t *handle_out)
{
    err_t err = sockets_create(r, SOCKET_IPV4, type, handle_out);
    if (err == E_OK)
        sock_of(last_badge)->settings[SOCKET_BROADCAST] = 1;
    return err;
}

err_t sockets_create_pair(const struct request *r, uint32_t type, handle_t *first_out, handle_t *second_out)
{
    err_t err = sockets_create(r, SOCKET_UNIX, type, first_out);
    if (err != E_OK)
        return err;
    err = sockets_create(r, SOCKET_UNIX, type, second_out);
    if (err == E_OK)
        unix_join(sock_of(last_badge - 1), sock_of(last_badge));
    else
        os_handle_close(*first_out);
    return err;
}

void sock_touch(struct sock *s)
{
    views_withdraw(s);
    chain_join(&touched, &s->in_touched);
}

void sock_note_input(struct sock *s)
{
    s->edges |= s->edges & POLL_READABLE ? WATCH_SEVERAL : POLL_READABLE;
    sock_touch(s);
}

bool sockets_progress(void)
{
    bool any = false;
    for (struct sock *s; (s = CHAIN_TAKE(&touched, struct sock, in_touched)); any = true) {
        waiting_serve(s);
        if (s->in_job)
            stream_review(s);
    }
    return any;
}

err_t sock_take_error(struct sock *s)
{
    err_t err = s->error;
    s->error = E_OK;
    return err;
}

struct sock *sock_add_connection(struct sock *listener)
{
    struct sock *s =
        may_add(listener->user, listener) ? sock_new(listener->user, listener->family, listener->type) : NULL;
    if (!s)
        return NULL;
    memcpy(s->settings, listener->settings, sizeof s->settings);
    s->state = SOCKET_CONNECTED;
    s->local = listener->local;
    s->bound = true;
    sock_queue_connection(listener, s);
    return s;
}

void sock_queue_connection(struct sock *listener, struct sock *s)
{
    (listener->unaccepted_count++ ? listener->unaccepted_last : listener)->unaccepted = s;
    listener->unaccepted_last = s;
    s->is_queued = true;
    sock_note_input(listener);
}

struct sock *sock_take_connection(struct sock *listener)
{
    struct sock *s = listener->unaccepted;
    listener->unaccepted = s->unaccepted;
    listener->unaccepted_count--;
    s->is_queued = false;
    s->unaccepted = NULL;
    return s;
}
