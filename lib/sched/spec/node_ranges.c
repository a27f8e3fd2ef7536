#include <base/format.h>
#include <sched/indices.h>
#include <sched/node_ranges.h>
#include <string.h>

void sched_node_ranges_write(const struct node_set *nodes, char text[SCHED_NODE_RANGES_BYTES])
{
    size_t used = 0;
    text[0] = 0;
    for (uint32_t last = 0;;) {
        const uint32_t first = node_set_next(nodes, last);
        if (!first)
            break;
        for (last = first; node_set_has(nodes, last + 1);)
            last++;
        used += (size_t)base_format(text + used, SCHED_NODE_RANGES_BYTES - used, "%s%u", used ? "," : "", first);
        if (last > first)
            used += (size_t)base_format(text + used, SCHED_NODE_RANGES_BYTES - used, "-%u", last);
    }
}

bool sched_node_ranges_read(const char *text, struct node_set *nodes)
{
    uint32_t highest = 0;
    for (struct sched_range range; sched_range_next(&text, &range); highest = range.last) {
        if (range.first <= highest || range.last > CLUSTER_NODES_MAX)
            return false;
        for (uint32_t node = range.first; node <= range.last; node += range.step)
            node_set_add(nodes, node);
    }
    return highest && !*text;
}

bool sched_node_ranges_have(const char *text, uint32_t node)
{
    for (struct sched_range range; sched_range_next(&text, &range);)
        if (node <= range.last)
            return sched_range_has(range, node);
    return false;
}

const char *sched_node_ranges_of(const char *constraint)
{
    static const char start[] = "=" SCHED_NODE_RANGES_MARK;
    if (strncmp(constraint, "node", strlen("node")) != 0)
        return NULL;
    const char *rest = constraint + strlen("node");
    if (*rest == '!')
        rest++;
    return strncmp(rest, start, strlen(start)) == 0 ? rest + strlen(start) : NULL;
}
