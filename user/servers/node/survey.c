/* The leader's search for the best clock of the cluster. clock.c has the rules. */
#include "server.h"

#define SAMPLE_MAX NODES_MAX

static int by_time(const void *a, const void *b)
{
    const struct control_clock *x = a, *y = b;
    const int64_t ahead_ns = (int64_t)((x->time_ns - x->at_ns) - (y->time_ns - y->at_ns));
    return (ahead_ns > 0) - (ahead_ns < 0);
}

static bool is_better(const struct control_clock *a, const struct control_clock *b)
{
    if ((a->source == CLOCK_SOURCE_HARDWARE) != (b->source == CLOCK_SOURCE_HARDWARE))
        return b->source == CLOCK_SOURCE_HARDWARE;
    if (a->generation != b->generation)
        return a->generation > b->generation;
    return a->source == CLOCK_SOURCE_NTP && b->source != CLOCK_SOURCE_NTP;
}

/* Beyond the sample, only a better clock is worth a precise reading. */
static bool read_clock(uint32_t node, const struct control_clock *to_beat, struct control_clock *out)
{
    if (to_beat && (control_clock_read(shoal_cluster(), node, 1, out) || !is_better(out, to_beat)))
        return false;
    return control_clock_read(shoal_cluster(), node, CLOCK_TRIES, out) == E_OK;
}

struct survey clock_survey(const struct control_clock *own, uint32_t own_node, uint64_t generation)
{
    static uint32_t first = 1; /* where the last survey has stopped, or has found the best clock */
    struct control_clock sample[SAMPLE_MAX] = {*own}, clock;
    struct survey s = {.best = *own};
    struct members m = {.position = first};
    uint32_t count = 1, asked = 1;
    const struct cluster_node *n;
    for (n = members_next_around(&m, first); n; n = members_next_around(&m, first)) {
        if (asked >= SAMPLE_MAX && s.best.source != CLOCK_SOURCE_HARDWARE && s.best.generation >= generation)
            break;
        if (n->node == own_node || n->state == CLUSTER_NODE_REMOVED)
            continue;
        const bool is_sampled = count < SAMPLE_MAX;
        if (n->state == CLUSTER_NODE_UP)
            asked++;
        if (n->state != CLUSTER_NODE_UP || !read_clock(n->node, is_sampled ? NULL : &s.best, &clock)) {
            s.lacks_members = true;
            continue;
        }
        if (is_sampled)
            sample[count++] = clock;
        if (is_better(&clock, &s.best)) {
            s.best = clock;
            s.best_node = n->node;
        }
    }
    if (s.best_node || n)
        first = s.best_node ? s.best_node : n->node;
    s.lacks_members &= count < SAMPLE_MAX;
    if (s.best.source == CLOCK_SOURCE_HARDWARE) {
        qsort(sample, count, sizeof *sample, by_time);
        s.best = sample[count / 2];
    }
    return s;
}
