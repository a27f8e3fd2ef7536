/* The parts of the simulator of sealed sessions; main.c says what it promises. Nodes are numbered from 0. */
#pragma once

#include <network.h>

#define CLUSTER "lab"
#define SECRET  0x5ec2e75ec2e75e00ull /* in all that is sent */

enum status { BROKEN = 127, NOT_LIVE = 128, NOT_CORRECT = 129 };

/* What must have happened for a run to show anything: name, words, least number in a hundred seeds. */
#define COUNTS(X)                                                                                                      \
    X(sent, "messages sent", 50000)                                                                                    \
    X(arrived, "arrived", 30000)                                                                                       \
    X(unsent, "never left", 1000)                                                                                      \
    X(datagrams, "datagrams", 10000)                                                                                   \
    X(ups, "sessions", 1500)                                                                                           \
    X(restarts, "restarts", 100)                                                                                       \
    X(sleeps, "sleeps", 100)                                                                                           \
    X(cuts, "cuts", 100)                                                                                               \
    X(drops, "sessions dropped", 30)                                                                                   \
    X(bans, "peers turned away", 30)                                                                                   \
    X(logs, "logs changed", 50)                                                                                        \
    X(greetings, "hellos asked for", 50)                                                                               \
    X(keys, "keys changed", 20)                                                                                        \
    X(renewals, "renewals", 500)                                                                                       \
    X(stalls, "stalls", 3)                                                                                             \
    X(crowds, "full event queues", 15)                                                                                 \
    X(replayed, "replayed", 10000)                                                                                     \
    X(altered, "altered", 5000)                                                                                        \
    X(forged, "forged", 5000)                                                                                          \
    X(withheld, "withheld", 1000)

extern struct tally {
#define FIELD(name, words, least) uint64_t name;
    COUNTS(FIELD)
#undef FIELD
} total;

static inline uint32_t below(uint32_t limit)
{
    return random_below(&net.random, limit);
}

static inline bool happens(uint32_t thousandths)
{
    return below(1000) < thousandths;
}

/* A seed's measure of one kind of harm: often none, so that the others get further. */
static inline uint32_t drawn(uint32_t most)
{
    return happens(300) ? 0 : below(most + 1);
}

static inline uint32_t other_than(uint32_t node)
{
    return (node + 1 + below(net.node_count - 1)) % net.node_count;
}

/* Has more than that passed since, on the slowest clock too? */
static inline bool is_over(uint64_t since_ns, uint64_t ms)
{
    return net.now_ns > since_ns + (ms + ms / 100) * MS;
}

static inline struct link_peer_view view_of(uint32_t node, uint32_t other)
{
    struct link_peer_view view;
    CHECK(link_peer(net.nodes[node].l, net.nodes[node].peer[other], &view));
    return view;
}

/* main.c */
__attribute__((format(printf, 1, 2))) void say(const char *format, ...); /* into the trace */
__attribute__((format(printf, 2, 3))) _Noreturn void fail(enum status status, const char *format, ...);
#define MUST(condition, ...) ((condition) ? (void)0 : fail(NOT_CORRECT, __VA_ARGS__))

/* traffic.c: what was sent, and what may arrive */
void traffic_begin(void);
void traffic_forget(uint32_t node);            /* it restarted */
void traffic_send(void);                       /* something, somewhere */
void traffic_beat(uint32_t from, uint32_t to); /* a short message, as a heartbeat is */
uint32_t traffic_beats_in_flight(uint32_t from, uint32_t to);
void traffic_check(uint32_t from, uint32_t to); /* of a session that stands on a node that is awake */
bool traffic_has_arrived(uint32_t from, uint32_t to);

/* enemy.c: the wire's owner */
void enemy_begin(void);
void enemy_relent(void);              /* all passes unharmed from now on; it still adds what it likes */
uint64_t enemy_hellos(uint32_t node); /* that it saw of that node, to all */

/* keys.c: the cluster's, and the age of the sessions' */
void keys_begin(void);
void keys_give(uint32_t node); /* it restarted */
void keys_step(uint32_t node); /* its turn in the change to the next */
void keys_finish(void);
void keys_calm(void);                           /* nothing keeps sessions from fresh keys from now on */
void keys_check(uint32_t node, uint32_t other); /* of a session that stands on a node that is awake */
void keys_check_frame(const struct packet *p, const struct seal_header *header);

/* offers.c: ciphers and checksums */
void offers_begin(void);
void offers_draw(uint32_t node); /* for its next boot */
void offers_check(uint32_t node, uint32_t other);
void offers_check_frame(const struct seal_cluster *cluster, const struct packet *p, const struct seal_header *header);

/* machines.c: what happens to them, and what they ask of their links */
void machines_begin(void);
void machines_harm(void);
void machines_heal(void);
void machines_end(void);
