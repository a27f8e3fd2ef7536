#include "network.h"

struct network net;

static void *take(void *context, size_t bytes)
{
    struct node *n = context;
    CHECK(bytes <= LINK_MESSAGE_MAX && n->memory + bytes <= n->memory_limit);
    if (n->l && net.block_most && bytes > net.block_most) /* at power-on there is all */
        return NULL;
    if (n->l && net.starve_percent > 0 && random_below(&net.random, 100) < net.starve_percent)
        return NULL;
    n->memory += bytes;
    return malloc(bytes);
}

static void give(void *context, void *block, size_t bytes)
{
    ((struct node *)context)->memory -= bytes;
    free(block);
}

/* A node's clock when the world's is at `at`, and the first moment of the world's at which it is at `at`. */
static uint64_t clock_at(const struct node *n, uint64_t at)
{
    return at + (uint64_t)((int64_t)at * n->clock_ppm / 1000000); /* rounded once, so it never steps back */
}

static uint64_t world_at(const struct node *n, uint64_t at)
{
    if (n->clock_ppm == 0 || at == UINT64_MAX)
        return at;
    uint64_t world = at;
    for (int i = 0; i < 4; i++)
        world += at - clock_at(n, world); /* each time nearer by the clock's rate */
    while (clock_at(n, world) < at)
        world += 1000;
    return world;
}

static bool entropy(void *context, uint8_t bytes[32])
{
    random_fill(&net.random, bytes, 32);
    return true;
}

void network_start(uint32_t nodes, uint64_t seed)
{
    memset(&net, 0, sizeof(net));
    net.random.state = seed;
    net.now_ns = 1000 * MS;
    net.node_count = nodes;
    net.renew_ms = 120000;
    net.renew_bytes = 1u << 30;
    net.memory_limit = 8u << 20;
    net.transit = malloc(TRANSIT * sizeof(struct packet));
    for (uint32_t i = 0; i < nodes; i++) {
        uint8_t secret[32];
        memset(secret, (int)(101 + i), sizeof(secret));
        net.log_id[i] = 200 + i;
        net.log_key[i] = noise_pair_of(secret);
        network_boot(i, "lab", 1, 100 + i);
    }
}

void network_stop(void)
{
    for (uint32_t i = 0; i < net.node_count; i++) {
        if (net.nodes[i].l)
            link_close(net.nodes[i].l);
        CHECK_EQUAL(net.nodes[i].memory, 0);
    }
    free(net.transit);
}

static void make_key(uint8_t key_byte, uint8_t key[32])
{
    memset(key, key_byte, 32);
}

void network_key(uint32_t node, uint8_t key_byte)
{
    uint8_t key[32];
    make_key(key_byte, key);
    CHECK_EQUAL(link_key_add(net.nodes[node].l, key), E_OK);
}

void network_key_drop(uint32_t node, uint8_t key_byte)
{
    uint8_t key[32];
    make_key(key_byte, key);
    link_key_drop(net.nodes[node].l, clock_at(&net.nodes[node], net.now_ns), link_key_id(net.nodes[node].l, key));
}

static struct seal_identity identity_of(const struct node *n)
{
    return (struct seal_identity){.node_id = {n->node_id, 7},
                                  .log_id = {net.log_id[n->index], 8},
                                  .boot_id = {n->index, n->boot},
                                  .name = "node"};
}

void network_identify(uint32_t node)
{
    struct seal_identity self = identity_of(&net.nodes[node]);
    link_identify(net.nodes[node].l, &self, &net.log_key[node]);
}

void network_boot(uint32_t node, const char *cluster, uint8_t key_byte, uint64_t node_id)
{
    struct node *n = &net.nodes[node];
    if (n->l)
        link_close(n->l);
    CHECK_EQUAL(n->memory, 0);
    *n = (struct node){.clock_ppm = n->clock_ppm,
                       .memory_limit = net.memory_limit,
                       .node_id = node_id,
                       .boot = n->boot + 1,
                       .message = n->message,
                       .ended = n->ended,
                       .began = n->began,
                       .index = node};
    struct link_config config = {.cluster_name = cluster,
                                 .self = identity_of(n),
                                 .log_key = net.log_key[node],
                                 .offers = net.offers[node],
                                 .vet = {net.vet.ask, net.vet.context ? net.vet.context : n},
                                 .memory = {take, give, n, net.memory_limit},
                                 .entropy = {net.entropy ? entropy : NULL, n},
                                 .port = 7447,
                                 .silence_ns = SILENCE_MS * MS,
                                 .keepalive_ns = 500 * MS,
                                 .hello_ns = HELLO_MS * MS,
                                 .renew_ns = net.renew_ms * MS,
                                 .renew_bytes = net.renew_bytes};
    random_fill(&net.random, config.random, sizeof(config.random));
    CHECK_EQUAL(link_open(&config, clock_at(n, net.now_ns), &n->l), E_OK);
    if (key_byte)
        network_key(node, key_byte);
}

static void put_in_transit(const struct packet *p)
{
    if (net.transit_count == TRANSIT)
        return; /* a full queue loses */
    struct packet *copy = &net.transit[net.transit_count++];
    *copy = *p;
    copy->due_ns =
        net.now_ns + MS / 10 + net.latency_ms * MS + random_below(&net.random, net.delay_ms * 1000 + 1) * 1000ull;
}

static void carry(struct packet *p)
{
    if (net.tap)
        net.tap(p);
    if (random_below(&net.random, 100) < net.loss_percent)
        return;
    put_in_transit(p);
    if (random_below(&net.random, 100) < net.double_percent)
        put_in_transit(p);
}

static struct link_address address_of(uint32_t node)
{
    return (struct link_address){1 + node, 7447};
}

void network_inject(uint32_t from, uint32_t to, const void *data, uint32_t bytes)
{
    struct packet p = {.from = from, .to = to, .bytes = bytes};
    memcpy(p.data, data, bytes);
    put_in_transit(&p);
}

static uint32_t node_of_peer(struct node *n, uint32_t peer)
{
    struct link_peer_view view;
    CHECK(link_peer(n->l, peer, &view));
    return (uint32_t)(view.identity.node_id[0] - 100);
}

static void take_events(struct node *n)
{
    struct link_event event;
    for (uint32_t count = 1; link_next_event(n->l, &event); count++) {
        n->most_events = count > n->most_events ? count : n->most_events;
        if (event.kind == LINK_REFUSED) {
            n->refused++;
            n->reasons |= 1u << event.reason;
            continue;
        }
        uint32_t other = node_of_peer(n, event.peer);
        CHECK(other < NODES);
        if (event.kind == LINK_UP) {
            CHECK(!n->session[other]);
            n->session[other] = event.session;
            n->peer[other] = event.peer;
            n->ups++;
            if (n->began)
                n->began(n, other);
        } else if (event.kind == LINK_DOWN) {
            CHECK_EQUAL(n->session[other], event.session);
            n->session[other] = 0;
            n->last_down = event;
            n->downs++;
            if (n->ended)
                n->ended(n, other, &event);
        } else if (n->message) {
            CHECK_EQUAL(n->session[other], event.session);
            n->message(n, other, &event);
        }
        link_event_done(n->l, &event);
    }
}

static void keep_for(uint32_t to, const struct packet *p)
{
    struct packet late = *p;
    uint32_t at = net.transit_count;
    late.to = to;
    put_in_transit(&late);
    if (at < net.transit_count)
        net.transit[at].due_ns += 50 * MS;
}

void input_copy(struct link *l, uint64_t now_ns, struct link_address from, const void *datagram, size_t bytes)
{
    uint8_t *exact = malloc(bytes); /* so that reading beyond it is seen */
    memcpy(exact, datagram, bytes);
    link_input(l, now_ns, from, exact, bytes);
    free(exact);
}

static void deliver(const struct packet *p)
{
    for (uint32_t to = 0; to < net.node_count; to++) {
        if (to == p->from || (p->to != NODES && p->to != to) || net.cut[p->from][to] || !net.nodes[to].l)
            continue;
        if (net.nodes[to].asleep) {
            keep_for(to, p);
            continue;
        }
        input_copy(net.nodes[to].l, clock_at(&net.nodes[to], net.now_ns), address_of(p->from), p->data, p->bytes);
        take_events(&net.nodes[to]);
    }
}

static void deliver_due(void)
{
    for (uint32_t i = 0; i < net.transit_count;) {
        if (net.transit[i].due_ns > net.now_ns) {
            i++;
            continue;
        }
        struct packet p = net.transit[i];
        net.transit[i] = net.transit[--net.transit_count];
        deliver(&p);
    }
}

static void send_all(struct node *n)
{
    struct packet p = {.from = n->index};
    struct link_address to;
    uint32_t count = 0;
    while ((p.bytes = (uint32_t)link_output(n->l, clock_at(n, net.now_ns), &to, p.data))) {
        CHECK(p.bytes + 28 <= 1280 && ++count < 5000); /* it comes to an end */
        p.to = to.ipv4 == LINK_BROADCAST ? NODES : to.ipv4 - 1;
        CHECK(p.to == NODES || p.to < net.node_count);
        carry(&p);
    }
}

/* As the kernel does: what link_output() left is looked at only if the deadline says so. */
void network_round(uint32_t node)
{
    struct node *n = &net.nodes[node];
    struct link_event event;
    uint64_t now_ns = clock_at(n, net.now_ns);
    take_events(n);
    send_all(n);
    if (link_deadline(n->l) <= now_ns)
        take_events(n);
    CHECK(link_deadline(n->l) > now_ns && !link_next_event(n->l, &event));
}

void network_step(uint64_t end_ns)
{
    uint64_t next = end_ns;
    for (uint32_t i = 0; i < net.node_count; i++) {
        if (!net.nodes[i].l || net.nodes[i].asleep)
            continue;
        network_round(i);
        uint64_t due = world_at(&net.nodes[i], link_deadline(net.nodes[i].l));
        next = due < next ? due : next;
    }
    for (uint32_t i = 0; i < net.transit_count; i++)
        next = net.transit[i].due_ns < next ? net.transit[i].due_ns : next;
    /* A link that stays due with nothing to do asks for the next nanosecond, and would keep a real processor busy. */
    if (next < net.now_ns + 1000)
        net.tiny_steps++;
    else
        net.tiny_steps = 0;
    CHECK(net.tiny_steps < 10000);
    net.now_ns = next > net.now_ns ? next : net.now_ns + 1;
    deliver_due();
}

void network_run(uint64_t ms)
{
    for (uint64_t end_ns = net.now_ns + ms * MS; net.now_ns < end_ns;)
        network_step(end_ns);
}

bool network_linked(uint32_t a, uint32_t b)
{
    return net.nodes[a].session[b] && net.nodes[b].session[a];
}

err_t network_send(uint32_t from, uint32_t to, uint32_t channel, const void *data, size_t bytes, uint32_t *number)
{
    struct node *n = &net.nodes[from];
    size_t half = bytes / 2;
    return link_send(n->l, n->peer[to], n->session[to], channel, data, half, (const uint8_t *)data + half, bytes - half,
                     number);
}
