#include "heal/outsiders.h"

#define FRESH_ASKED  128u
#define SPARES_ASKED 16u

uint64_t node_digest(const struct node_state *node, uint64_t seed)
{
    const uint64_t state[] = {node->node, node->up, node->drained, node->removed, node->boot};
    return checksum(SLICE_OF(state), seed);
}

void outsiders_note_nodes(struct outsiders *o, struct fs *fs, const struct array *node_states)
{
    const struct node_set hosts = roster_hosts(fs->roster);
    struct node_set up = {0};
    node_set_subtract(&o->hosts, &hosts);
    node_set_unite(&o->fresh, &o->hosts); /* the question tells them that they have left */
    o->hosts = hosts;
    if (o->in_memory != fs->roster->in_memory)
        node_set_unite(&o->fresh, &o->spares);
    o->in_memory = fs->roster->in_memory;
    node_set_unite(&o->fresh, &fs->manager->callers);
    fs->manager->callers = (struct node_set){0};
    array_grow(&o->digests, (CLUSTER_NODES_MAX + 1) * sizeof(uint64_t));
    EACH (const struct node_state, node, *node_states) {
        ASSERT(node_number_is_valid(node->node));
        uint64_t *known = (uint64_t *)o->digests.at + node->node;
        const uint64_t digest = node_digest(node, 0);
        if (node->up && !node->removed)
            node_set_add(&up, node->node);
        if (*known != digest)
            node_set_add(&o->fresh, node->node);
        *known = digest;
    }
    node_set_intersect(&o->fresh, &up);
    node_set_intersect(&o->watched, &up);
    node_set_intersect(&o->spares, &up);
}

bool outsiders_are_awaited(const struct outsiders *o, const struct roster *roster)
{
    return !node_set_is_empty(&o->fresh) && (roster->in_memory || members_hosts(&roster->target) < ROSTER_HOSTS_MAX);
}

static void add_first(struct node_set *chosen, const struct outsiders *o, struct node_set from, uint32_t most)
{
    node_set_subtract(&from, &o->hosts);
    for (uint32_t node = node_set_next(&from, 0); node && most; node = node_set_next(&from, node), most--)
        node_set_add(chosen, node);
}

struct node_set outsiders_choose(const struct outsiders *o)
{
    struct node_set chosen = o->watched;
    add_first(&chosen, o, o->fresh, FRESH_ASKED);
    add_first(&chosen, o, o->spares, SPARES_ASKED);
    return chosen;
}

/* It is silent, mounting, drained or yet to be erased. Or the roster is about to take its store. */
static bool may_change(const struct roster *roster, const struct report *report)
{
    if (!(report->flags & REPORT_MOUNTED) || report->flags & (REPORT_CORRUPT | REPORT_DRAINED))
        return true;
    if (roster_has_store(roster, report->store))
        return true;
    return roster->in_memory && !(report->flags & REPORT_IN_MEMORY) && plan_can_use(roster, report);
}

void outsiders_note_survey(struct outsiders *o, const struct roster *roster, const struct array *survey)
{
    EACH (const struct surveyed, row, *survey) {
        node_set_remove(&o->fresh, row->node.node);
        node_set_remove(&o->watched, row->node.node);
        node_set_remove(&o->spares, row->node.node);
    }
    EACH (const struct surveyed, row, *survey) {
        const struct report *report = &row->report;
        if (!row->node.up || row->node.removed)
            continue;
        if (may_change(roster, report))
            node_set_add(&o->watched, row->node.node);
        else if (!row->node.drained && plan_can_use(roster, report) &&
                 roster->in_memory == !!(report->flags & REPORT_IN_MEMORY))
            node_set_add(&o->spares, row->node.node);
    }
}
