/* The table of members, their sockets, and what their programs see of them. See members.h. */
#include "members.h"

#include "../sockets/index.h"

#include <abi/roles.h>
#include <base/ascii_compare.h>
#include <base/try.h>
#include <idl/net.h>
#include <os/capture.h>
#include <string.h>

enum { FAREWELL_US = 120000000 }; /* for the detached streams of a member that has left */

static_assert(sizeof(struct member_identity) == NET_JOIN_IDENTITY_MAX, "net.join");

static struct member *members;
static struct index keyed;

/* ---- finding members ---- */

struct member *member_of_task(uint64_t task)
{
    struct member *m = members;
    while (m && (m->task != task || member_has_left(m)))
        m = m->next;
    return m;
}

/* A node without members does not ask the kernel. */
struct member *member_of_caller(const struct request *r)
{
    return members ? member_of_task(request_mark(r).task) : NULL;
}

static struct member *member_of_badge(uint64_t badge)
{
    struct member *m = badge ? members : NULL;
    while (m && m->badge != badge)
        m = m->next;
    return m;
}

/* Its time does not depend on where they differ. */
static bool has_secret(const struct member *m, const uint8_t secret[MEMBER_SECRET_BYTES])
{
    uint8_t difference = 0;
    for (size_t i = 0; i < MEMBER_SECRET_BYTES; i++)
        difference |= m->secret[i] ^ secret[i];
    return !difference;
}

struct member *member_of_greeting(const struct member_greeting *greeting)
{
    struct member *m = members;
    while (m && (m->task != greeting->task || !has_secret(m, greeting->secret)))
        m = m->next;
    return m && greeting->rank < m->identity.count ? m : NULL;
}

/* ---- addresses and names ---- */

ip_addr_t member_ip(const struct member *m, uint32_t rank)
{
    return (ip_addr_t)IPADDR4_INIT(lwip_htonl(member_address(&m->identity, rank)));
}

bool member_range_has(const struct sock *s, const ip_addr_t *ip)
{
    if (!s->in_job || !IP_IS_V4(ip))
        return false;
    const struct member_identity *own = &s->in_job->member->identity;
    return (lwip_ntohl(ip_2_ip4(ip)->addr) & own->netmask) == own->network;
}

bool member_address_is(const struct sock *s, const ip_addr_t *ip)
{
    if (!s->in_job || !IP_IS_V4(ip))
        return false;
    const struct member_identity *own = &s->in_job->member->identity;
    return lwip_ntohl(ip_2_ip4(ip)->addr) == member_address(own, own->rank);
}

void members_show_address(const struct request *r, uint32_t *ipv4, uint32_t *netmask)
{
    const struct member *m = member_of_caller(r);
    if (!m)
        return;
    *ipv4 = member_address(&m->identity, m->identity.rank);
    *netmask = m->identity.netmask;
}

bool members_resolve(const struct request *r, const char *name, uint32_t *ipv4_out)
{
    const struct member *m = member_of_caller(r);
    for (uint32_t rank = 0; m && rank < m->identity.count; rank++) {
        if (ascii_same_in_any_case(m->identity.hosts[rank].name, name)) {
            *ipv4_out = member_address(&m->identity, rank);
            return true;
        }
    }
    return false;
}

/* ---- sockets ---- */

static void free_if_unused(struct member *m)
{
    if (!member_has_left(m) || member_socket_from(m, 0))
        return;
    struct member **link = &members;
    while (*link != m)
        link = &(*link)->next;
    *link = m->next;
    timer_set(&m->turn, TIMER_NEVER);
    timer_set(&m->farewell, TIMER_NEVER);
    heap_free(m);
}

err_t member_add_socket(struct member *m, struct sock *s)
{
    ASSERT(!s->in_job && s->family != SOCKET_UNIX);
    struct member_socket *j = heap_allocate(sizeof *j);
    if (!j)
        return E_FULL;
    *j = (struct member_socket){.sock = s, .member = m};
    struct chain *later = &m->sockets; /* the mover adds a socket after it has created others */
    while (later->previous && later->previous != &m->sockets &&
           MEMBER_SOCKET_OF(later->previous, in_member)->sock->badge > s->badge)
        later = later->previous;
    chain_join(later, &j->in_member);
    share_charge(s->payer, heap_block_bytes(sizeof *j));
    s->in_job = j;
    return E_OK;
}

void member_remove_socket(struct sock *s)
{
    struct member_socket *j = s->in_job;
    struct member *m = j->member;
    greeting_withdraw(s);
    flow_backlog_free(&j->unsent, s->payer);
    member_set_key(j, KEY_NONE, 0);
    chain_leave(&j->in_member);
    share_refund(s->payer, heap_block_bytes(sizeof *j));
    heap_free(j);
    s->in_job = NULL;
    free_if_unused(m);
}

static struct member_socket *socket_at(const struct member *m, struct chain *link)
{
    return link && link != &m->sockets ? MEMBER_SOCKET_OF(link, in_member) : NULL;
}

struct member_socket *member_socket_after(const struct member_socket *j)
{
    return socket_at(j->member, j->in_member.next);
}

struct member_socket *member_socket_from(struct member *m, uint64_t badge)
{
    const struct sock *s = sock_of(badge);
    if (s && s->in_job && s->in_job->member == m)
        return s->in_job;
    struct member_socket *j = socket_at(m, m->sockets.next);
    while (j && j->sock->badge < badge)
        j = member_socket_after(j);
    return j;
}

void member_set_key(struct member_socket *j, enum member_key key, uint64_t value)
{
    if (j->key != KEY_NONE)
        hash_remove(&keyed.table, &j->by_key);
    j->key = key;
    if (key != KEY_NONE)
        index_insert(&keyed, &j->by_key, value);
}

struct member_socket *member_next_keyed(const struct member *m, enum member_key key, uint64_t value,
                                        const struct member_socket *after)
{
    struct hash_link *link = after ? hash_find_next(&after->by_key) : hash_find(&keyed.table, value);
    for (; link; link = hash_find_next(link)) {
        struct member_socket *j = MEMBER_SOCKET_OF(link, by_key);
        if (j->member == m && j->key == key)
            return j;
    }
    return NULL;
}

/* ---- joining and leaving ---- */

static void review_closed_sockets(struct member *m)
{
    for (struct member_socket *j = member_socket_from(m, 0); j; j = member_socket_after(j))
        if (j->is_closed)
            sock_touch(j->sock);
}

static void end_farewell(struct timer *t)
{
    struct member *m = (void *)((char *)t - offsetof(struct member, farewell));
    m->may_call = false;
    review_closed_sockets(m);
}

static void leave(struct member *m)
{
    m->badge = 0;
    timer_set(&m->farewell, timer_now_us() + FAREWELL_US);
    review_closed_sockets(m);
    free_if_unused(m);
}

void members_closed(uint64_t badge)
{
    struct member *m = member_of_badge(badge);
    if (m)
        leave(m);
}

bool member_identity_is_valid(const struct member_identity *identity, uint32_t bytes)
{
    if (bytes != sizeof *identity || identity->count > MEMBERS_MAX || identity->rank >= identity->count ||
        identity->network & ~identity->netmask || identity->count >= ~identity->netmask)
        return false;
    for (const struct member_host *host = identity->hosts; host < identity->hosts + identity->count; host++)
        if (host->name[sizeof host->name - 1])
            return false;
    return true;
}

err_t members_handle_join(struct request *r, const struct net_join_in *in, struct net_join_out *out)
{
    const struct member_identity *identity = (const void *)in->identity;
    if (r->badge)
        return E_ACCESS;
    if (!in->task || !member_identity_is_valid(identity, in->identity_length) ||
        in->secret_length != MEMBER_SECRET_BYTES || in->nodes_length != identity->count * sizeof(ip4_addr_t))
        return E_INVALID;
    TRY(greetings_listen());
    struct member *m = heap_allocate_zeroed(1, sizeof *m), *earlier = member_of_task(in->task);
    if (!m)
        return E_FULL;
    m->badge = sock_new_badge();
    const err_t err = sock_mint(m->badge, &out->membership);
    if (err) {
        heap_free(m);
        return err;
    }
    out->membership_give = true;
    if (earlier)
        leave(earlier);
    m->task = in->task;
    m->identity = *identity;
    m->turn.expired = greetings_take_turns;
    m->farewell.expired = end_farewell;
    memcpy(m->secret, in->secret, sizeof m->secret);
    memcpy(m->nodes, in->nodes, in->nodes_length);
    m->next = members;
    members = m;
    return E_OK;
}

err_t members_handle_reconnect(struct request *r, const struct net_reconnect_in *in, struct net_reconnect_out *out)
{
    struct member *m = member_of_badge(r->badge);
    if (!m)
        return E_NOT_FOUND;
    m->may_call = true;
    greetings_take_turns(&m->turn);
    return E_OK;
}

err_t members_handle_member(struct request *r, const struct net_member_in *in, struct net_member_out *out)
{
    if (in->task && r->badge)
        return E_ACCESS;
    const struct member *m = in->task ? member_of_task(in->task) : member_of_caller(r);
    if (!m)
        return E_NOT_FOUND;
    *out = (struct net_member_out){.identity = (const void *)&m->identity, .identity_length = sizeof m->identity};
    net_member_reply(request_keep(r), E_OK, out); /* at once: see `after` in main.c */
    return REPLY_LATER;
}
