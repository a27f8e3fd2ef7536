/* Chooses nodes for many tasks of one demand without a look at every node for each.
 *
 * The nodes are the leaves of a tournament tree, in the order of their numbers. Entry i has the children 2i and 2i+1,
 * and holds the best score below it. A placement changes one leaf, so only the matches above that are repeated. */
#include "../private.h"

static void play(struct ranking_match *matches, size_t i)
{
    const struct ranking_match *left = &matches[2 * i], *right = left + 1;
    const uint64_t score = left->score < right->score ? left->score : right->score;
    matches[i].score = score;
    matches[i].ties = (left->score == score) * left->ties + (right->score == score) * right->ties;
}

static struct ranking_match leaf_of(const struct ranking *r, uint32_t node)
{
    const uint64_t score = node ? sched_score(&r->nodes[node - 1], r->demand) : SCHED_NO_FIT;
    return (struct ranking_match){score, score != SCHED_NO_FIT, node};
}

static void build(const struct sched *s, struct ranking *r)
{
    const uint32_t count = node_set_count(r->demand->among);
    for (r->leaves = 1; r->leaves < count;)
        r->leaves *= 2;
    ASSERT(r->leaves <= s->node_capacity);
    for (uint32_t i = 0, node = 0; i < r->leaves; i++) {
        node = i < count ? node_set_next(r->demand->among, node) : 0;
        s->matches[r->leaves + i] = leaf_of(r, node);
    }
    for (uint32_t i = r->leaves; --i;)
        play(s->matches, i);
}

static void replay(const struct sched *s, const struct ranking *r)
{
    s->matches[r->chosen] = leaf_of(r, s->matches[r->chosen].node);
    for (uint32_t i = r->chosen / 2; i; i /= 2)
        play(s->matches, i);
}

/* `turn` selects one of the nodes that are equally best. */
static uint32_t next_best(const struct sched *s, struct ranking *r, uint64_t turn)
{
    if (!s->node_capacity)
        return 0;
    if (r->chosen)
        replay(s, r);
    else
        build(s, r);
    const struct ranking_match best = s->matches[1];
    if (!best.ties)
        return 0;
    uint32_t i = 1;
    for (uint32_t skip = (uint32_t)(turn % best.ties); i < r->leaves;) {
        i *= 2;
        const uint32_t on_left = s->matches[i].score == best.score ? s->matches[i].ties : 0;
        if (skip >= on_left) {
            skip -= on_left;
            i++;
        }
    }
    r->chosen = i;
    return s->matches[i].node;
}

/* Ties rotate with the job's id, so short jobs spread too. */
uint32_t ranking_choose(const struct sched *s, struct ranking *r, const struct sched_job *job)
{
    const uint64_t turn = job->spec.pack ? 0 : job->id - 1;
    return s->error ? 0 : next_best(s, r, turn);
}

uint32_t choose_node(const struct sched *s, const struct sched_job *job, const struct sched_demand *demand)
{
    return ranking_choose(s, &(struct ranking){.nodes = s->nodes, .demand = demand}, job);
}

uint32_t fill_nodes(const struct sched *s, struct sched_node *nodes, struct sched_demand *demand, uint32_t count)
{
    struct ranking ranking = {.nodes = nodes, .demand = demand};
    uint32_t placed = 0;
    for (; placed < count; placed++) {
        const uint32_t node = next_best(s, &ranking, 0);
        if (!node)
            break;
        sched_reserve(&nodes[node - 1], demand->spec);
        demand->own[node - 1]++;
    }
    return placed;
}
