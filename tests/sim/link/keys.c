/* The cluster's key is 1, 2, ..., the next one beside the present one while it spreads. The keys of sessions are told
 * apart on the wire by the number that their frames show. */
#include "sim.h"

#define KEYS_MAX   255u
#define USES_MAX   8192u
#define RENEWAL_MS 8000u /* all tries of one handshake, and the first of the next */

static struct {
    uint32_t present;
    uint32_t oldest[NODES], newest[NODES]; /* that a node has */
    uint64_t ids[KEYS_MAX + 1], dropped_ns[NODES][KEYS_MAX + 1];
    uint64_t calm_ns; /* 0: not yet */
    struct use {
        uint32_t from, number;
        uint64_t bytes, since_ns, due_ns; /* due: to be replaced; 0: not yet */
    } uses[USES_MAX];
    uint32_t use_count;
} keys;

static void add(uint32_t node, uint32_t key)
{
    uint8_t bytes[32];
    CHECK(key <= KEYS_MAX);
    memset(bytes, (int)key, sizeof(bytes));
    network_key(node, (uint8_t)key);
    keys.ids[key] = link_key_id(net.nodes[node].l, bytes);
}

void keys_begin(void)
{
    memset(&keys, 0, sizeof(keys));
    keys.present = 1;
    for (uint32_t i = 0; i < NODES; i++)
        keys.oldest[i] = keys.newest[i] = 1;
}

void keys_give(uint32_t node)
{
    for (uint32_t key = keys.oldest[node]; key <= keys.newest[node]; key++)
        add(node, key);
}

static bool all_are(const uint32_t of[NODES], uint32_t key)
{
    for (uint32_t i = 0; i < net.node_count; i++) {
        if (of[i] != key)
            return false;
    }
    return true;
}

/* All must have the next key before one drops the present one. */
void keys_step(uint32_t node)
{
    if (keys.newest[node] == keys.present) {
        say("node %u gets key %u", node, keys.present + 1);
        add(node, ++keys.newest[node]);
    } else if (keys.oldest[node] == keys.present && all_are(keys.newest, keys.present + 1)) {
        say("node %u drops key %u", node, keys.present);
        network_key_drop(node, (uint8_t)keys.oldest[node]++);
        keys.dropped_ns[node][keys.present] = net.now_ns;
    }
    if (all_are(keys.oldest, keys.present + 1)) {
        keys.present++;
        total.keys++;
    }
}

void keys_finish(void)
{
    for (uint32_t i = 0; !all_are(keys.newest, keys.present); i++)
        keys_step(i % net.node_count);
}

void keys_calm(void)
{
    keys.calm_ns = net.now_ns;
}

void keys_check(uint32_t node, uint32_t other)
{
    uint64_t id = view_of(node, other).key_id;
    uint32_t key = keys.newest[node];
    while (key && keys.ids[key] != id)
        key--;
    MUST(key >= keys.oldest[node] || (key && !is_over(keys.dropped_ns[node][key], 2 * SILENCE_MS)),
         "node %u has a session by a key that it dropped", node);
}

/* Numbers are drawn, and now and then twice: fresh keys count their frames from 0. */
static struct use *use_of(uint32_t from, uint32_t number, bool fresh)
{
    for (uint32_t i = keys.use_count; !fresh && i-- > 0;) {
        if (keys.uses[i].from == from && keys.uses[i].number == number)
            return &keys.uses[i];
    }
    CHECK(keys.use_count < USES_MAX);
    keys.uses[keys.use_count] = (struct use){.from = from, .number = number, .since_ns = net.now_ns};
    return &keys.uses[keys.use_count++];
}

static void check_age(const struct packet *p, uint32_t number)
{
    uint64_t counter;
    memcpy(&counter, p->data + SEAL_HEADER_BYTES, sizeof(counter));
    struct use *u = use_of(p->from, number, counter == 0);
    MUST(!is_over(u->since_ns, 4 * net.renew_ms), "node %u seals with keys that are too old", p->from);
    if (!keys.calm_ns)
        return;
    u->bytes += p->bytes - SEAL_DATA_OVERHEAD; /* from now on they all arrive, so the peer counts them too */
    if (!u->due_ns && (is_over(u->since_ns, net.renew_ms) || u->bytes >= net.renew_bytes))
        u->due_ns = net.now_ns;
    if (u->due_ns && is_over(u->due_ns, RENEWAL_MS))
        fail(NOT_LIVE, "node %u gets no fresh keys, though they are due", p->from);
}

void keys_check_frame(const struct packet *p, const struct seal_header *header)
{
    bool valid = header->key == (uint16_t)keys.ids[keys.oldest[p->from]] ||
                 header->key == (uint16_t)keys.ids[keys.newest[p->from]];
    if (header->kind == SEAL_DATA)
        check_age(p, header->session);
    else /* who still greets with the dropped key is told so by it */
        MUST(valid || (header->kind == SEAL_HELLO && p->to != NODES), "node %u uses a key that it dropped", p->from);
}
