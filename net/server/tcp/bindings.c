/* See bindings.h. */
#include "bindings.h"

#include "../sockets/ephemeral.h"
#include "../sockets/index.h"
#include "../sockets/socket.h"
#include "state.h"

#include <base/try.h>

/* A user's connections each get a new port until the user has one such port for every SPREAD that are unused. Ports
 * then return to a destination only after a long time. Later, `connect` takes a new port only after PROBES old ones. */
enum { SPREAD = 8, PROBES = 16 };

/* Some of a binding's pcbs. Each of them points here. */
struct holders {
    struct binding *binding;
    uint32_t count;
};

struct binding {
    struct hash_link by_port;      /* its hash is the port */
    struct chain in_connect_ports; /* of its payer, if `connect` has chosen the port */
    struct share *payer;
    ip_addr_t ip;
    struct holders exclusive, tolerant; /* the latter allow a `bind` with SO_REUSEADDR */
};

struct route {
    struct share *payer;
    ip_addr_t from, to;
    uint16_t to_port;
};

static struct index bindings;
static struct ephemeral_ports ephemeral;
static struct route full; /* it has a connection from each of its payer's ports, so a retry needs no search */

/* Iterates, from NULL to NULL. */
static struct binding *next_binding(uint16_t port, const struct binding *after)
{
    return HASH_ITEM(after ? hash_find_next(&after->by_port) : hash_find(&bindings.table, port), struct binding,
                     by_port);
}

/* NULL stands for any address. */
static struct binding *find(const struct share *payer, const ip_addr_t *ip, uint16_t port)
{
    struct binding *b = next_binding(port, NULL);
    while (b && (b->payer != payer || (ip && !ip_addr_eq(&b->ip, ip))))
        b = next_binding(port, b);
    return b;
}

/* ---- holding ---- */

static err_t create(struct share *payer, const ip_addr_t *ip, uint16_t port, struct binding **binding_out)
{
    struct binding *b = heap_allocate(sizeof *b);
    if (!b)
        return E_FULL;
    if (is_ephemeral(port) && !find(payer, NULL, port) && !share_take(payer, COUNTED_TCP_PORTS)) {
        heap_free(b);
        return E_ADDR_IN_USE;
    }
    *b = (struct binding){.payer = payer, .ip = *ip, .exclusive.binding = b, .tolerant.binding = b};
    index_insert(&bindings, &b->by_port, port);
    ephemeral_mark(&ephemeral, port, true);
    share_charge(payer, heap_block_bytes(sizeof *b));
    *binding_out = b;
    return E_OK;
}

static void destroy(struct binding *b)
{
    const uint16_t port = (uint16_t)b->by_port.hash;
    hash_remove(&bindings.table, &b->by_port);
    ephemeral_mark(&ephemeral, port, next_binding(port, NULL) != NULL);
    if (is_ephemeral(port) && !find(b->payer, NULL, port))
        share_give(b->payer, COUNTED_TCP_PORTS, 1);
    if (b->in_connect_ports.next)
        b->payer->connect_port_count--;
    else if (next_binding(port, NULL)) /* it may have kept `connect` from the port */
        full.payer = NULL;
    chain_leave(&b->in_connect_ports);
    share_refund(b->payer, heap_block_bytes(sizeof *b));
    heap_free(b);
}

static void release(u8_t argument, void *data)
{
    struct holders *holders = data;
    if (!holders)
        return;
    struct binding *b = holders->binding;
    if (full.payer == b->payer)
        full.payer = NULL;
    holders->count--;
    share_refund(b->payer, heap_block_bytes(sizeof(struct tcp_pcb)));
    if (!b->exclusive.count && !b->tolerant.count)
        destroy(b);
}

static struct holders *holders_of(const struct tcp_pcb *pcb)
{
    return pcb->ext_args[BINDING_ARGUMENT].data;
}

/* Moves the pcb to a binding from any that it held. */
static void hold(struct tcp_pcb *pcb, struct binding *b)
{
    static const struct tcp_ext_arg_callbacks callbacks = {.destroy = release};
    struct holders *before = holders_of(pcb);
    struct holders *now = ip_get_option(pcb, SOF_REUSEADDR) || pcb->state == TIME_WAIT ? &b->tolerant : &b->exclusive;
    now->count++;
    share_charge(b->payer, heap_block_bytes(sizeof *pcb));
    tcp_ext_arg_set(pcb, BINDING_ARGUMENT, now);
    tcp_ext_arg_set_callbacks(pcb, BINDING_ARGUMENT, &callbacks);
    release(BINDING_ARGUMENT, before);
}

/* lwIP's table of connections and listeners grows as an index does. */
static void grow_lwip_table(void)
{
    const struct tcp_hash_table old = tcp_table;
    void *buckets = index_larger_buckets(old.size, old.count);
    if (!buckets)
        return;
    tcp_rehash(buckets, 2 * old.size);
    if (old.size != TCP_PCB_HASH_SIZE)
        index_free_buckets(old.buckets, old.size);
}

/* Gives the pcb an address and a port, whoever else has them. */
static err_t assign(struct tcp_pcb *pcb, struct share *payer, const ip_addr_t *ip, uint16_t port)
{
    struct binding *b = find(payer, ip, port);
    if (!b)
        TRY(create(payer, ip, port, &b));
    hold(pcb, b);
    grow_lwip_table();
    if (pcb->state != CLOSED) /* lwIP has made it for a SYN */
        return E_OK;
    TCP_RMV(&tcp_bound_pcbs, pcb);
    pcb->local_ip = b->ip;
    pcb->local_port = port;
    TCP_REG(&tcp_bound_pcbs, pcb);
    return E_OK;
}

void binding_review(struct tcp_pcb *pcb)
{
    if (holders_of(pcb))
        hold(pcb, holders_of(pcb)->binding);
}

void binding_drop(struct tcp_pcb *pcb)
{
    ASSERT(pcb->state == CLOSED);
    TCP_RMV(&tcp_bound_pcbs, pcb);
    pcb->local_port = 0;
    release(BINDING_ARGUMENT, holders_of(pcb));
    tcp_ext_arg_set(pcb, BINDING_ARGUMENT, NULL);
}

err_t binding_accept(struct tcp_pcb *pcb, struct share *payer, const ip_addr_t *ip, uint16_t port)
{
    return assign(pcb, payer, ip, port);
}

/* lwIP copies the arguments to the new pcb, but also destroys those of the old one. */
err_t binding_listen(struct tcp_pcb **pcb, uint8_t backlog)
{
    struct holders *holders = holders_of(*pcb);
    lwip_err_t err;
    tcp_ext_arg_set(*pcb, BINDING_ARGUMENT, NULL);
    struct tcp_pcb *listening = tcp_listen_with_backlog_and_err(*pcb, backlog, &err);
    if (listening)
        *pcb = listening;
    tcp_ext_arg_set(*pcb, BINDING_ARGUMENT, holders);
    return port_error(err);
}

/* ---- bind ---- */

static bool is_in_use(const struct tcp_pcb *pcb, const ip_addr_t *ip, uint16_t port)
{
    for (const struct binding *b = next_binding(port, NULL); b; b = next_binding(port, b))
        if (ports_overlap(ip, &b->ip) && (b->exclusive.count || !ip_get_option(pcb, SOF_REUSEADDR)))
            return true;
    return false;
}

err_t binding_bind(struct tcp_pcb *pcb, struct share *payer, const ip_addr_t *ip, uint16_t port)
{
    ASSERT(pcb->state == CLOSED);
    if (!port)
        port = ephemeral_offer(&ephemeral);
    if (!port || is_in_use(pcb, ip, port))
        return E_ADDR_IN_USE;
    return assign(pcb, payer, ip, port);
}

/* ---- connect ---- */

static bool is_connected(const struct route *r, uint16_t port)
{
    return tcp_find_connection(&r->from, port, &r->to, r->to_port, NETIF_NO_INDEX) != NULL;
}

/* A port that a program has bound is left to that program. */
static bool may_reuse(const struct route *r, uint16_t port)
{
    for (const struct binding *b = next_binding(port, NULL); b; b = next_binding(port, b))
        if (!b->in_connect_ports.next && ports_overlap(&r->from, &b->ip))
            return false;
    return !is_connected(r, port);
}

/* Tries some of the payer's ports, which take turns. 0: none of them is available. */
static uint16_t reuse_port(const struct route *r, uint32_t tries)
{
    for (tries = LWIP_MIN(tries, r->payer->connect_port_count); tries; tries--) {
        struct binding *b = CHAIN_TAKE(&r->payer->connect_ports, struct binding, in_connect_ports);
        chain_join(&r->payer->connect_ports, &b->in_connect_ports);
        if (may_reuse(r, (uint16_t)b->by_port.hash))
            return (uint16_t)b->by_port.hash;
    }
    return 0;
}

/* Only a user whose share is used up needs this. */
static uint16_t reuse_any_port(const struct route *r)
{
    if (full.payer == r->payer && full.to_port == r->to_port && ip_addr_eq(&full.to, &r->to) &&
        ip_addr_eq(&full.from, &r->from))
        return 0;
    const uint16_t port = reuse_port(r, UINT32_MAX);
    if (!port && r->payer->connect_port_count) /* `release` forgets the payer before that ends */
        full = *r;
    return port;
}

/* `reserved` is a port that the pcb has for itself, or 0. The share may still refuse the result. */
static uint16_t choose_port(const struct route *r, uint16_t reserved)
{
    uint16_t port = 0;
    if (r->payer->connect_port_count >= share_unused(COUNTED_TCP_PORTS) / SPREAD)
        port = reuse_port(r, PROBES);
    if (!port)
        port = reserved;
    if (!port && !share_may_take(r->payer, COUNTED_TCP_PORTS))
        port = reuse_any_port(r);
    return port ? port : ephemeral_offer(&ephemeral);
}

err_t binding_connect(struct tcp_pcb *pcb, struct share *payer, const ip_addr_t *from, const ip_addr_t *to,
                      uint16_t to_port, bool may_change_port)
{
    ASSERT(pcb->state == CLOSED);
    const struct route route = {payer, *from, *to, to_port};
    const bool chooses = !pcb->local_port || may_change_port;
    const uint16_t port = chooses ? choose_port(&route, pcb->local_port) : pcb->local_port;
    if (!port || is_connected(&route, port))
        return E_SOCKET_NOT_LOCAL;
    const err_t err = assign(pcb, payer, &route.from, port);
    if (err)
        return err == E_ADDR_IN_USE ? E_SOCKET_NOT_LOCAL : err;
    struct binding *b = holders_of(pcb)->binding;
    if (chooses && !b->in_connect_ports.next) {
        chain_join(&payer->connect_ports, &b->in_connect_ports);
        payer->connect_port_count++;
        full.payer = NULL;
    }
    return E_OK;
}
