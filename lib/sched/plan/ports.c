/* Ports. No node has two holders of one port.
 *
 *   - A task holds its job's ports until its allocation ends, so also while it is stopping or frozen.
 *   - During an update it holds those of both versions, so that the update can go on or back.
 *   - It also holds them on the node to which it is being sent, and on the one where it keeps its place (start.c).
 *   - A job's own tasks are kept apart by sched_fit(). */
#include "../private.h"

#include <sched/container.h>

static uint64_t arrival_bit(const struct sched_task *task)
{
    return task->move && task->move->arrival.node ? sched_node_bit(task->move->arrival.node) : 0;
}

uint32_t port_in_common(const struct sched_job *job, const struct sched_spec *spec)
{
    const uint32_t port = job->has_ports ? sched_common_port(spec, &job->spec) : 0;
    return port || !job->previous ? port : sched_common_port(spec, &job->previous->spec);
}

static uint64_t taken_by(const struct sched_job *other, const struct sched_spec *spec, task_filter *leaves)
{
    uint64_t nodes = 0;
    for (const struct sched_task *task = port_in_common(other, spec) ? other->tasks : NULL; task; task = task->next) {
        if (task->keeps_place)
            nodes |= sched_node_bit(task->row.node);
        if (!task_is_allocated(task))
            continue;
        nodes |= arrival_bit(task);
        if (!leaves || !leaves(task, spec))
            nodes |= sched_node_bit(task->row.node);
    }
    return nodes;
}

uint64_t ports_taken(const struct sched *s, const struct sched_spec *spec, const struct sched_job *job,
                     task_filter *leaves)
{
    uint64_t nodes = 0;
    for (uint32_t i = 0; i < s->queue_count; i++)
        if (s->queue[i]->tasks && s->queue[i] != job)
            nodes |= taken_by(s->queue[i], spec, leaves);
    return nodes;
}

void ports_add_reason(const struct sched *s, const struct sched_demand *demand, char *to, uint32_t capacity)
{
    const size_t used = strlen(to);
    for (uint32_t i = 0; i < NODES_MAX && demand->has_ports; i++) {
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
