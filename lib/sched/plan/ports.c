/* Ports. No node has two holders of one port.
 *
 *   - A task holds its job's ports until its allocation ends, so also while it is stopping or frozen.
 *   - During an update it holds those of both versions, so that the update can go on or back.
 *   - It also holds them on the node to which it is being sent, and on the one where it keeps its place (start.c).
 *   - A job's own tasks are kept apart by sched_fit(). */
#include "../private.h"

#include <sched/container.h>

uint32_t port_in_common(const struct sched_job *job, const struct sched_spec *spec)
{
    const uint32_t port = job->has_ports ? sched_common_port(spec, &job->spec) : 0;
    return port || !job->previous ? port : sched_common_port(spec, &job->previous->spec);
}

static void add_taken_by(const struct sched_job *other, const struct sched_spec *spec, task_filter *leaves,
                         struct node_set *nodes)
{
    for (const struct sched_task *task = port_in_common(other, spec) ? other->tasks : NULL; task; task = task->next) {
        if (task->keeps_place)
            node_set_add(nodes, task->row.node);
        if (!task_is_allocated(task))
            continue;
        if (task->move && task->move->arrival.node)
            node_set_add(nodes, task->move->arrival.node);
        if (!leaves || !leaves(task, spec))
            node_set_add(nodes, task->row.node);
    }
}

struct node_set ports_taken(const struct sched *s, const struct sched_spec *spec, const struct sched_job *job,
                            task_filter *leaves)
{
    struct node_set nodes = {0};
    for (uint32_t i = 0; i < s->queue_count; i++)
        if (s->queue[i]->tasks && s->queue[i] != job)
            add_taken_by(s->queue[i], spec, leaves, &nodes);
    return nodes;
}

void ports_add_reason(const struct sched *s, const struct sched_demand *demand, char *to, uint32_t capacity)
{
    const size_t used = strlen(to);
    if (!demand->has_ports)
        return;
    EACH_INDEX_OF (i, &s->known) {
        if (!s->on_node[i] || sched_fit(&s->nodes[i], demand) != SCHED_PORT_TAKEN)
            continue;
        for (const struct sched_task *task = s->on_node[i]; task; task = task->next_on_node) {
            const uint32_t port = port_in_common(task->job, demand->spec);
            if (!port)
                continue;
            base_format(to + used, capacity - used, "; job %llu holds port %u on node %u",
                        (unsigned long long)task->job->id, port, i + 1);
            return;
        }
    }
}
