/* Weighted rendezvous hashing. Scores are exponentially distributed, so a domain's best score has the sum of its
 * nodes' rates. A domain that should hold a share p of all keys gets the rate -log(1 - p): rates proportional to p
 * would underload heavy domains, which cannot hold two replicas of a key. */
#include <base/assert.h>
#include <hashring/hashring.h>

#define ONE       (1ull << 32) /* fractions have 32 bits */
#define RATE_FULL (ONE << 12)  /* of a domain that should hold every key */

typedef unsigned __int128 wide_t;

struct candidate {
    uint32_t index;
    uint64_t draw, rate; /* the score is draw / rate */
};

struct ranking {
    struct candidate best[HASHRING_REPLICAS];
    uint32_t count;
};

static uint64_t mix(uint64_t x)
{
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9ull;
    x = (x ^ x >> 27) * 0x94d049bb133111ebull;
    return x ^ x >> 31;
}

/* -log2(1 - x) for a fraction x below one; never less than x. Each squaring yields one bit. */
static uint64_t exponential(uint64_t x)
{
    if (x == 0)
        return 0;
    uint32_t shift = (uint32_t)__builtin_clz((uint32_t)(ONE - x));
    uint64_t mantissa = (ONE - x) << shift, fraction = 0;
    for (uint32_t bit = 31; bit >= 10; bit--) {
        mantissa = mantissa * mantissa >> 31;
        uint64_t carry = mantissa >> 32;
        fraction |= carry << bit;
        mantissa >>= carry;
    }
    return (shift + 1) * ONE - fraction;
}

enum grouping { BY_DOMAIN, BY_HOST };

static bool are_together(const struct hashring_node *a, const struct hashring_node *b, enum grouping grouping)
{
    if (grouping == BY_DOMAIN)
        return a->domain == b->domain;
    return a->stands_alone || b->stands_alone ? a->id == b->id : a->id % HASHRING_HOSTS == b->id % HASHRING_HOSTS;
}

/* Leaves the weight of each node's group in `rate`, and in `seed` whether the node is the first of its group. */
static uint32_t weigh_domains(struct hashring_node *nodes, uint32_t count, enum grouping grouping)
{
    uint32_t domains = 0;
    for (uint32_t i = 0; i < count; i++) {
        ASSERT(nodes[i].weight >= 1 && nodes[i].weight <= HASHRING_WEIGHT_MAX);
        nodes[i].rate = 0;
        nodes[i].seed = 1;
        for (uint32_t k = 0; k < count; k++) {
            if (are_together(&nodes[k], &nodes[i], grouping)) {
                nodes[i].rate += nodes[k].weight;
                nodes[i].seed &= k >= i;
            }
        }
        domains += (uint32_t)nodes[i].seed;
    }
    return domains;
}

uint32_t hashring_prepare(struct hashring_node *nodes, uint32_t count)
{
    uint32_t domains = weigh_domains(nodes, count, BY_DOMAIN);
    uint64_t total = 0, replicas = HASHRING_REPLICAS;
    for (uint32_t i = 0; i < count; i++)
        total += nodes[i].weight;
    if (domains < HASHRING_REPLICAS)
        weigh_domains(nodes, count, BY_HOST);
    /* Domains heavy enough to hold every key drop out; the others share the remaining replicas. */
    for (uint32_t pass = 1; pass < HASHRING_REPLICAS; pass++) {
        for (uint32_t i = 0; i < count; i++) {
            if (nodes[i].seed && nodes[i].rate * replicas >= total) {
                nodes[i].seed = 0;
                total -= nodes[i].rate;
                replicas--;
            }
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        /* Correcting fully for a domain's weight would move keys to a new node's neighbours as well. */
        bool full = nodes[i].rate * replicas >= total;
        uint64_t weight = full ? 4 * nodes[i].rate : 3 * nodes[i].rate + nodes[i].weight; /* in quarters */
        uint64_t rate =
            full ? RATE_FULL : exponential((uint64_t)(((wide_t)weight * replicas << 26) / (4 * (wide_t)total)) << 6);
        nodes[i].rate = (uint64_t)((wide_t)rate * (4 * ONE * nodes[i].weight / weight) >> 32) + 1;
        nodes[i].seed = mix(nodes[i].id + 0x9e3779b97f4a7c15ull);
    }
    return domains;
}

static bool beats(const struct candidate *a, const struct candidate *b)
{
    return (wide_t)a->draw * b->rate < (wide_t)b->draw * a->rate;
}

/* Ranks the best node of each group. */
static struct ranking rank(const struct hashring_node *nodes, uint32_t count, uint64_t hash, enum grouping grouping)
{
    struct ranking r = {0};
    for (uint32_t i = 0; i < count; i++) {
        struct candidate c = {i, mix(hash ^ nodes[i].seed) >> 32, nodes[i].rate};
        if (r.count == HASHRING_REPLICAS && !beats(&c, &r.best[r.count - 1]))
            continue; /* the uniform draw is a lower bound, so most nodes need no logarithm */
        c.draw = exponential(c.draw);
        uint32_t at = 0;
        while (at < r.count && at < HASHRING_REPLICAS - 1 &&
               !are_together(&nodes[r.best[at].index], &nodes[i], grouping))
            at++;
        if (at == r.count)
            r.count++;
        else if (!beats(&c, &r.best[at]))
            continue;
        for (; at > 0 && beats(&c, &r.best[at - 1]); at--)
            r.best[at] = r.best[at - 1];
        r.best[at] = c;
    }
    return r;
}

uint32_t hashring_place(const struct hashring_node *nodes, uint32_t count, uint64_t key,
                        uint32_t replicas[HASHRING_REPLICAS])
{
    uint32_t placed = 0, wanted = count < HASHRING_REPLICAS ? count : HASHRING_REPLICAS;
    for (enum grouping grouping = BY_DOMAIN; placed < wanted && grouping <= BY_HOST; grouping++) {
        struct ranking r = rank(nodes, count, mix(key), grouping);
        for (uint32_t i = 0; i < r.count && placed < wanted; i++) {
            bool taken = false;
            for (uint32_t k = 0; k < placed; k++)
                taken |= are_together(&nodes[replicas[k]], &nodes[r.best[i].index], BY_HOST);
            if (!taken)
                replicas[placed++] = r.best[i].index;
        }
    }
    return placed;
}
