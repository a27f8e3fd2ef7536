/* What happens to machines and their cables, and what they ask of their links. */
#include "sim.h"

#define AMPLE_BYTES (8u << 20)
#define EVENTS_ROOM 64u /* for messages */

static bool banned[NODES][NODES]; /* by whom, who */
static uint32_t last_log, kinds;  /* bits: the harms of this seed */

static uint32_t vet(void *context, const struct seal_identity *identity, const uint8_t log_key[32])
{
    const struct node *n = context;
    return banned[n->index][identity->node_id[0] - 100] ? LINK_FALSE_LOG : 0;
}

static void take_beginning(struct node *n, uint32_t with)
{
    say("node %u: session with %u began", n->index, with);
    MUST(!banned[n->index][with], "node %u begins a session with who is turned away", n->index);
    total.ups++;
}

/* What a node has seen since it was started. */
static void count_life(const struct node *n)
{
    struct link_statistics s;
    link_statistics(n->l, &s);
    total.renewals += s.renewals;
    total.stalls += s.stalls;
    MUST(n->most_events <= EVENTS_ROOM + 3 * NODES, "messages take the room that is kept for the ends of sessions");
    total.crowds += n->most_events >= EVENTS_ROOM;
}

static void boot(uint32_t node)
{
    offers_draw(node);
    network_boot(node, CLUSTER, 0, 100 + node);
    keys_give(node);
    traffic_forget(node);
}

static void restart(uint32_t node)
{
    say("node %u restarts", node);
    count_life(&net.nodes[node]);
    boot(node);
    total.restarts++;
}

static void fall_asleep(uint32_t node)
{
    say("node %u sleeps", node);
    net.nodes[node].asleep = true;
    total.sleeps++;
}

static void cut(uint32_t node)
{
    uint32_t other = other_than(node);
    say("node %u is cut from %u", node, other);
    net.cut[node][other] = true;
    total.cuts++;
}

static void drop(uint32_t node)
{
    struct node *n = &net.nodes[node];
    uint32_t other = other_than(node);
    say("node %u drops %u", node, other);
    total.drops += n->session[other] != 0;
    link_drop(n->l, n->peer[other], n->session[other]);
    network_round(node);
    MUST(!n->session[other], "node %u keeps a session that it dropped", node);
}

static void ban(uint32_t node)
{
    uint32_t other = other_than(node);
    say("node %u turns %u away", node, other);
    total.bans += net.nodes[node].session[other] != 0;
    banned[node][other] = true;
    link_vet_again(net.nodes[node].l);
    network_round(node);
    MUST(!net.nodes[node].session[other], "node %u keeps a session with who is turned away", node);
}

static void change_log(uint32_t node)
{
    uint8_t secret[32];
    say("node %u has another log", node);
    random_fill(&net.random, secret, sizeof(secret));
    net.log_key[node] = noise_pair_of(secret);
    net.log_id[node] = ++last_log;
    network_identify(node);
    network_round(node);
    total.logs++;
}

static void greet(uint32_t node)
{
    uint64_t before = enemy_hellos(node);
    say("node %u greets", node);
    link_seek(net.nodes[node].l, false);
    if (happens(500))
        link_seek(net.nodes[node].l, true);
    else
        link_greet(net.nodes[node].l);
    network_round(node);
    MUST(enemy_hellos(node) > before, "node %u does not greet when it is told to", node);
    total.greetings++;
}

static void mend(uint32_t node)
{
    say("node %u is awake, and neither cut from anybody nor turns it away", node);
    net.nodes[node].asleep = false;
    memset(net.cut[node], 0, sizeof(net.cut[node]));
    memset(banned[node], 0, sizeof(banned[node]));
    link_seek(net.nodes[node].l, true);
}

void machines_harm(void)
{
    static void (*const harms[])(uint32_t node) = {restart,    fall_asleep, cut,       drop,      ban,
                                                   change_log, greet,       keys_step, keys_step, keys_step};
    uint32_t node = below(net.node_count), kind = below(sizeof(harms) / sizeof(harms[0]));
    if (net.nodes[node].asleep || !(kinds >> kind & 1))
        mend(node);
    else
        harms[kind](node);
}

void machines_begin(void)
{
    memset(banned, 0, sizeof(banned));
    last_log = 1000;
    kinds = happens(150) ? 0 : below(1u << 16);
    net.vet = (struct link_vet){vet, NULL};
    net.entropy = happens(500);
    net.renew_ms = 2000 + drawn(60000);
    net.renew_bytes = happens(300) ? 20000 : 1u << 30;
    net.memory_limit = happens(500) ? AMPLE_BYTES : (500u + below(500)) << 10;
    net.block_most = happens(300) ? 16384 : 0;
    net.starve_percent = drawn(10);
    for (uint32_t i = 0; i < net.node_count; i++) {
        net.nodes[i].began = take_beginning;
        net.nodes[i].clock_ppm = (int32_t)below(10001) - 5000;
        boot(i);
    }
}

/* Memory stays as small and as fragmented as it is. */
void machines_heal(void)
{
    net.starve_percent = 0;
    for (uint32_t i = 0; i < net.node_count; i++)
        mend(i);
}

void machines_end(void)
{
    for (uint32_t i = 0; i < net.node_count; i++)
        count_life(&net.nodes[i]);
}
