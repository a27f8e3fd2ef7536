/* Sealed sessions simulated: the same lib/link and lib/seal as Shoal runs, on machines whose clocks differ, that stand
 * still, restart and lack memory, over a wire that belongs to an enemy, while the cluster's key is changed again and
 * again.
 *
 *     links [--seeds N] [--seed FIRST] [--trace]
 *
 * A seed is a minute of that, and then a while in which nothing is harmed any more. Promises, at every step:
 *   - a message arrives once, whole, in its channel's order, in the session that it was sent in, or never; a datagram
 * once or never;
 *   - what a session's end says was not sent never arrives;
 *   - nothing that was sent can be read on the wire;
 *   - memory stays within its limit, and all is given back.
 * And when nothing is harmed any more: all find each other, all that they send arrives, and no session ends.
 * Exit: 0; 1 too little happened; else as the simulator of consensus: 127 a crash, 128 not live, 129 not
 * correct. */
#include <signal.h>
#include <time.h>
#include <unistd.h>

#include <network.h>

#define HARM_MS   60000u
#define HEAL_MS   20000u /* until all have found each other */
#define CALM_MS   10000u
#define KEPT      512u
#define DATAGRAMS 100000u /* of a seed */
#define SECRET    0x5ec2e75ec2e75e00ull
#define CLUSTER   "lab"

static struct {
    bool trace, not_live;
    uint64_t seed; /* that runs now; 0: none */
} options;

static struct tally {
    uint64_t seeds, sent, arrived, unsent, ups, downs, restarts, sleeps, cuts, keys, renewals, replayed, altered,
        forged, refused;
    uint64_t found_ms;
} total;

static struct swarm { /* in thousandths, of frames */
    uint32_t alter, replay, forge;
    uint32_t send_most_ms, harm_most_ms;
} swarm;

/* ---- what was sent, and what may arrive ---- */

struct head {
    uint64_t secret;
    uint32_t from, to, session, channel, number, bytes; /* session: a number over all, so a later one has a higher */
};

struct datagram {
    uint64_t secret;
    uint32_t from, number;
};

static uint32_t last_session, last_datagram;
static bool datagrams_seen[DATAGRAMS];
static struct sender { /* by from and to */
    uint32_t own;      /* the sender's number of the session; 0: none yet */
    uint32_t session, next[LINK_CHANNELS];
    uint32_t ended, end[LINK_CHANNELS]; /* the last one that ended, and what did not leave in it */
} senders[NODES][NODES];
static struct receiver { /* by to and from */
    uint32_t own, session, next[LINK_CHANNELS];
} receivers[NODES][NODES];

static void say(const char *what, uint32_t a, uint32_t b)
{
    if (options.trace)
        printf("%10.3f ms  %s %u %u\n", (double)(net.now_ns - 1000 * MS) / 1e6, what, a, b);
}

static void fill(const struct head *h, uint8_t *to)
{
    memcpy(to, h, sizeof(*h));
    for (uint32_t i = sizeof(*h); i < h->bytes; i++)
        to[i] = (uint8_t)(h->number * 31 + h->channel * 7 + i * 13);
}

static void check_datagram(uint32_t from, const struct link_event *event)
{
    struct datagram d;
    CHECK_EQUAL(event->bytes, sizeof(d));
    memcpy(&d, event->data, sizeof(d));
    CHECK(d.from == from && d.number <= last_datagram);
    CHECK(!datagrams_seen[d.number % DATAGRAMS]);
    datagrams_seen[d.number % DATAGRAMS] = true;
}

static void check_message(struct node *n, uint32_t from, const struct link_event *event)
{
    static uint8_t expected[LINK_MESSAGE_MAX];
    struct head h;
    if (event->kind == LINK_DATAGRAM) {
        check_datagram(from, event);
        return;
    }
    CHECK(event->bytes >= sizeof(h));
    memcpy(&h, event->data, sizeof(h));
    CHECK(h.from == from && h.to == n->index && h.channel == event->channel && h.bytes == event->bytes);
    fill(&h, expected);
    CHECK(memcmp(expected, event->data, h.bytes) == 0);
    struct receiver *r = &receivers[n->index][from];
    if (r->own != event->session) {
        CHECK(h.session > r->session); /* no two of the receiver's sessions are one of the sender's */
        *r = (struct receiver){.own = event->session, .session = h.session};
    }
    CHECK_EQUAL(h.session, r->session);
    CHECK_EQUAL(h.number, r->next[h.channel]++);
    const struct sender *s = &senders[from][n->index];
    CHECK(h.session != s->ended || h.number < s->end[h.channel]);
    total.arrived++;
}

static void take_end(struct node *n, uint32_t with, const struct link_event *event)
{
    struct sender *s = &senders[n->index][with];
    const struct receiver *r = &receivers[with][n->index];
    say("session ended", n->index, with);
    if (s->own != event->session)
        return;
    s->ended = s->session;
    for (uint32_t c = 0; c < LINK_CHANNELS; c++) {
        s->end[c] = event->unsent_from[c];
        CHECK(s->end[c] <= s->next[c]);
        CHECK(r->session != s->session || r->next[c] <= s->end[c]);
        total.unsent += s->next[c] - s->end[c];
    }
}

static void send_one(uint32_t from, uint32_t to, uint32_t channel, uint32_t bytes)
{
    static uint8_t message[LINK_MESSAGE_MAX];
    struct node *n = &net.nodes[from];
    struct sender *s = &senders[from][to];
    uint32_t number;
    if (!n->session[to])
        return;
    if (s->own != n->session[to]) {
        s->own = n->session[to];
        s->session = ++last_session;
        memset(s->next, 0, sizeof(s->next));
    }
    struct head h = {SECRET, from, to, s->session, channel, s->next[channel], bytes};
    fill(&h, message);
    if (network_send(from, to, channel, message, bytes, &number) == E_OK) {
        CHECK_EQUAL(number, s->next[channel]++);
        total.sent++;
    }
    struct datagram d = {SECRET, from, ++last_datagram};
    datagrams_seen[d.number % DATAGRAMS] = false;
    link_send_datagram(n->l, n->peer[to], n->session[to], &d, sizeof(d));
}

static void send_somewhere(void)
{
    uint32_t from = random_below(&net.random, net.node_count), kind = random_below(&net.random, 100);
    uint32_t to = (from + 1 + random_below(&net.random, net.node_count - 1)) % net.node_count;
    uint32_t most = kind < 80 ? 300 : kind < 98 ? 5000 : LINK_MESSAGE_MAX;
    if (net.nodes[from].l && !net.nodes[from].asleep)
        send_one(from, to, random_below(&net.random, LINK_CHANNELS),
                 sizeof(struct head) + random_below(&net.random, most - sizeof(struct head) + 1));
}

/* ---- the wire's owner ---- */

static struct packet kept[KEPT];
static uint32_t kept_count;

static bool happens(uint32_t thousandths)
{
    return random_below(&net.random, 1000) < thousandths;
}

static void check_nothing_is_shown(const struct packet *p)
{
    uint64_t secret = SECRET;
    CHECK(!memmem(p->data, p->bytes, &secret, sizeof(secret)));
}

/* With a right checksum: a seal has to hold it off. */
static void forge(struct packet *p)
{
    struct seal_cluster cluster;
    struct seal_header header;
    struct seal_counters counters = {0};
    seal_cluster_begin(&cluster, CLUSTER);
    if (p->bytes <= SEAL_HEADER_BYTES || !seal_header_read(&cluster, p->data, p->bytes, &header, &counters))
        return;
    p->data[SEAL_HEADER_BYTES + random_below(&net.random, p->bytes - SEAL_HEADER_BYTES)] ^=
        1u << random_below(&net.random, 8);
    seal_header_write(&cluster, header, p->data, p->bytes);
    total.forged++;
}

static void own_the_wire(struct packet *p)
{
    check_nothing_is_shown(p);
    kept[kept_count < KEPT ? kept_count++ : random_below(&net.random, KEPT)] = *p;
    if (happens(swarm.replay)) {
        struct packet again = kept[random_below(&net.random, kept_count)];
        if (happens(500))
            again.from = random_below(&net.random, net.node_count);
        network_inject(again.from, again.to, again.data, again.bytes);
        total.replayed++;
    }
    if (happens(swarm.forge)) {
        struct packet made = *p;
        forge(&made);
        network_inject(made.from, made.to, made.data, made.bytes);
    }
    if (happens(swarm.alter)) {
        p->data[random_below(&net.random, p->bytes)] ^= (uint8_t)(1u << random_below(&net.random, 8));
        total.altered++;
    }
}

/* ---- the cluster's key: key 1, 2, ..., the next one beside the present one while it spreads ---- */

static struct {
    uint32_t present;
    bool changing, dropping;
    bool has_next[NODES], has_present[NODES];
} keys;

static uint8_t key_byte(uint32_t key)
{
    return (uint8_t)(1 + key % 250);
}

static void step_key(uint32_t node)
{
    if (!keys.changing || keys.has_next[node] != keys.dropping || (keys.dropping && !keys.has_present[node]))
        return;
    if (keys.dropping)
        network_key_drop(node, key_byte(keys.present));
    else
        network_key(node, key_byte(keys.present + 1));
    (keys.dropping ? keys.has_present : keys.has_next)[node] = !keys.dropping;
}

/* One node's turn: all must have the next key before one drops the present one. */
static void change_key(uint32_t node)
{
    bool all = true;
    keys.changing = true;
    step_key(node);
    for (uint32_t i = 0; i < net.node_count; i++)
        all = all && (keys.dropping ? !keys.has_present[i] : keys.has_next[i]);
    if (!all)
        return;
    if (!keys.dropping) {
        keys.dropping = true;
        return;
    }
    keys.present++;
    keys.changing = keys.dropping = false;
    for (uint32_t i = 0; i < net.node_count; i++) {
        keys.has_present[i] = true;
        keys.has_next[i] = false;
    }
    total.keys++;
    say("all have key", keys.present, 0);
}

/* ---- what happens to machines and wires ---- */

/* What a node has seen since it was started. */
static void count_life(const struct node *n)
{
    struct link_statistics s;
    link_statistics(n->l, &s);
    total.renewals += s.renewals;
    total.ups += n->ups;
    total.downs += n->downs;
    total.refused += n->refused;
}

static void restart(uint32_t node)
{
    uint32_t starve = net.starve_percent;
    count_life(&net.nodes[node]);
    net.starve_percent = 0;
    network_boot(node, CLUSTER, key_byte(keys.has_present[node] ? keys.present : keys.present + 1), 100 + node);
    if (keys.has_present[node] && keys.has_next[node])
        network_key(node, key_byte(keys.present + 1));
    net.starve_percent = starve;
    for (uint32_t i = 0; i < NODES; i++)
        senders[node][i].own = receivers[node][i].own = 0;
    total.restarts++;
    say("restart", node, 0);
}

static void harm(void)
{
    uint32_t node = random_below(&net.random, net.node_count), other = random_below(&net.random, net.node_count);
    switch (random_below(&net.random, 8)) {
    case 0:
        restart(node);
        break;
    case 1:
        net.nodes[node].asleep = !net.nodes[node].asleep;
        total.sleeps += net.nodes[node].asleep;
        say(net.nodes[node].asleep ? "asleep" : "awake", node, 0);
        break;
    case 2:
    case 3:
        net.cut[node][other] = !net.cut[node][other];
        total.cuts += net.cut[node][other];
        say(net.cut[node][other] ? "cut" : "whole", node, other);
        break;
    case 4:
        memset(net.cut, 0, sizeof(net.cut));
        break;
    default:
        change_key(node);
    }
}

static uint32_t drawn(uint32_t most)
{
    return happens(300) ? 0 : random_below(&net.random, most + 1);
}

static void begin(uint64_t seed)
{
    memset(senders, 0, sizeof(senders));
    memset(receivers, 0, sizeof(receivers));
    memset(&keys, 0, sizeof(keys));
    last_session = last_datagram = kept_count = 0;
    network_start(2 + (uint32_t)(seed % (NODES - 1)), seed);
    swarm = (struct swarm){drawn(100), drawn(100), drawn(50), 5 + drawn(300), 200 + drawn(5000)};
    net.loss_percent = drawn(30);
    net.double_percent = drawn(30);
    net.delay_ms = drawn(60);
    net.entropy = happens(500);
    net.renew_ms = 2000 + drawn(60000);
    net.memory_limit = happens(500) ? 8u << 20 : (500u + random_below(&net.random, 500)) << 10;
    net.renew_bytes = happens(300) ? 20000 : 1u << 30;
    for (uint32_t i = 0; i < net.node_count; i++) {
        net.nodes[i].message = check_message;
        net.nodes[i].ended = take_end;
        net.nodes[i].clock_ppm = (int32_t)random_below(&net.random, 10001) - 5000;
        keys.has_present[i] = true;
        restart(i);
    }
    net.starve_percent = drawn(10);
    net.tap = own_the_wire;
}

/* ---- and when all is well again ---- */

static void fail_to(const char *what)
{
    fprintf(stderr, "when nothing was harmed any more: %s\n", what);
    options.not_live = true;
    exit(1);
}

static uint32_t count_ups(void)
{
    uint32_t ups = 0;
    for (uint32_t i = 0; i < net.node_count; i++)
        ups += net.nodes[i].ups + net.nodes[i].downs;
    return ups;
}

static void heal(void)
{
    uint64_t since_ns = net.now_ns, changed_ns = since_ns;
    say("all is well again", 0, 0);
    net.loss_percent = net.double_percent = net.starve_percent = 0;
    net.tap = NULL;
    memset(net.cut, 0, sizeof(net.cut));
    for (uint32_t i = 0; i < net.node_count; i++)
        net.nodes[i].asleep = false;
    while (keys.changing)
        for (uint32_t i = 0; i < net.node_count && keys.changing; i++)
            change_key(i);
    while (net.now_ns < since_ns + HEAL_MS * MS) {
        uint32_t before = count_ups();
        network_run(100);
        changed_ns = count_ups() != before ? net.now_ns : changed_ns;
    }
    total.found_ms = changed_ns - since_ns > total.found_ms * MS ? (changed_ns - since_ns) / MS : total.found_ms;
    for (uint32_t a = 0; a < net.node_count; a++)
        for (uint32_t b = 0; b < net.node_count; b++)
            if (a != b && !network_linked(a, b))
                fail_to("they did not find each other");
}

static bool all_arrived(uint32_t from, uint32_t to)
{
    const struct sender *s = &senders[from][to];
    const struct receiver *r = &receivers[to][from];
    bool all = true;
    for (uint32_t c = 0; c < LINK_CHANNELS; c++)
        all = all && (s->next[c] == 0 || (r->session == s->session && r->next[c] == s->next[c]));
    return all;
}

static void work_in_peace(void)
{
    uint32_t before = count_ups();
    for (uint32_t i = 0; i < 60; i++) {
        send_somewhere();
        network_run(20);
    }
    network_run(CALM_MS);
    if (count_ups() != before)
        fail_to("a session ended");
    for (uint32_t a = 0; a < net.node_count; a++)
        for (uint32_t b = 0; b < net.node_count; b++)
            if (senders[a][b].own == net.nodes[a].session[b] && !all_arrived(a, b))
                fail_to("something did not arrive");
}

static void run_seed(uint64_t seed)
{
    options.seed = seed;
    begin(seed);
    uint64_t end_ns = net.now_ns + HARM_MS * MS, harm_ns = net.now_ns;
    while (net.now_ns < end_ns) {
        send_somewhere();
        if (net.now_ns >= harm_ns) {
            harm();
            harm_ns = net.now_ns + random_below(&net.random, swarm.harm_most_ms) * MS;
        }
        network_run(random_below(&net.random, swarm.send_most_ms));
    }
    heal();
    work_in_peace();
    for (uint32_t i = 0; i < net.node_count; i++)
        count_life(&net.nodes[i]);
    network_stop();
    total.seeds++;
}

/* ---- what came out ---- */

static void end_in_seed(int status)
{
    fprintf(stderr, "seed %llu; again, with what happened: --seed %llu --trace\n", (unsigned long long)options.seed,
            (unsigned long long)options.seed);
    fflush(stdout);
    _exit(status);
}

/* A failed check ends the program wherever it is. */
static void at_exit(void)
{
    if (options.seed)
        end_in_seed(options.not_live ? 128 : 129);
}

static void at_crash(int signal)
{
    end_in_seed(127);
}

static void report(double real_s)
{
    const struct {
        const char *name;
        uint64_t count, least; /* of a hundred seeds */
    } rows[] = {
        {"messages sent", total.sent, 10000}, {"arrived", total.arrived, 5000},   {"never left", total.unsent, 10},
        {"sessions", total.ups, 300},         {"ends", total.downs, 100},         {"restarts", total.restarts, 300},
        {"sleeps", total.sleeps, 100},        {"cuts", total.cuts, 100},          {"keys changed", total.keys, 20},
        {"renewals", total.renewals, 200},    {"replayed", total.replayed, 1000}, {"altered", total.altered, 1000},
        {"forged", total.forged, 500}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        printf("%-15s %llu\n", rows[i].name, (unsigned long long)rows[i].count);
        if (total.seeds >= 100 && rows[i].count < rows[i].least * (total.seeds / 100)) {
            printf("that is too few to show anything\n");
            exit(1);
        }
    }
    printf("%llu passed, 0 failed; all found each other within %llu ms; %.0f times real time\n",
           (unsigned long long)total.seeds, (unsigned long long)total.found_ms,
           (double)total.seeds * (HARM_MS + HEAL_MS + CALM_MS) / 1000 / real_s);
}

int main(int argc, char **argv)
{
    uint64_t seeds = 1, first = 1;
    struct timespec from, to;
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--trace") == 0)
            options.trace = true;
        else if (strcmp(argv[i], "--seeds") == 0 && i + 1 < argc)
            seeds = strtoull(argv[++i], NULL, 10);
        else if (strcmp(argv[i], "--seed") == 0 && i + 1 < argc)
            first = strtoull(argv[++i], NULL, 10);
        else
            return fprintf(stderr, "links [--seeds N] [--seed FIRST] [--trace]\n"), 2;
    }
    atexit(at_exit);
    signal(SIGABRT, at_crash);
    signal(SIGSEGV, at_crash);
    clock_gettime(CLOCK_MONOTONIC, &from);
    for (uint64_t seed = first; seed < first + seeds; seed++)
        run_seed(seed);
    options.seed = 0;
    clock_gettime(CLOCK_MONOTONIC, &to);
    report((double)(to.tv_sec - from.tv_sec) + (double)(to.tv_nsec - from.tv_nsec) / 1e9);
    return 0;
}
