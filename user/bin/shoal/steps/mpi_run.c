/* `run --mpi` in the foreground. The first rank that fails ends the command, and the others end with that. */
#include "steps.h"

#include <images/start.h>

static int tell_failure(uint32_t node, int status, bool others_run)
{
    if (others_run)
        fail("a rank on node %u failed with status %d; the other ranks are ended", node, status);
    return status;
}

/* Below LEVEL_STEP_AGENTS, this process starts every rank as mpi-rank, and those meet through the cluster's keys. */
static int run_released(const struct agent_layout *layout, const uint32_t *nodes, bool has_labels, const char *name)
{
    struct cluster_status cluster;
    uint32_t rank = 0, node = 0;
    int status = 0;
    if (!cluster_status_read(&cluster) || !cluster.quorum)
        return fail("MPI ranks meet through the cluster's keys, which need a quorum; see `status`"), STATUS_NO_NODE;
    set_variable("SHOAL_MPI_WORLD", "%s", steps_world_name("run"));
    start_options.contained = true;
    for (const struct agent_block *b = layout->blocks.at; b < layout->blocks.at + layout->blocks.count; b++) {
        for (uint32_t i = 0; i < b->positions * b->each; i++) {
            node = nodes[b->first + i / b->each];
            set_variable("SHOAL_RANK", "%u", rank++);
            set_variable("SHOAL_NODE", "%u", node);
            const err_t err = group_start(node, has_labels ? getenv("SHOAL_RANK") : "", start_options.command);
            if (err)
                return tell_start(node_text(node), name, err);
        }
    }
    while (!status && group_running())
        status = group_reap(name, &node);
    return status ? tell_failure(node, status, group_running()) : 0;
}

static int await_ranks(uint32_t running, const char *name)
{
    struct agent_event event;
    while (root_next(&event)) {
        if (event.kind == AGENT_DONE)
            return 0;
        if (event.kind == AGENT_SUCCEEDED) {
            running -= event.number;
            continue;
        }
        const struct group_end ended = root_end_of(&event);
        allocation_enter(ended.node);
        if (event.kind == AGENT_NOT_STARTED)
            return tell_start(node_text(ended.node), name, ended.err);
        const bool is_agent = event.kind == AGENT_LOST && !ended.err;
        const int status = tell_end(node_text(ended.node), is_agent ? "step-agent" : name, ended.err, &ended.end);
        return tell_failure(ended.node, status ? status : 1, running > 1);
    }
    return 1;
}

int mpi_run(const struct agent_layout *layout, const uint32_t *nodes, bool has_labels, const char *name)
{
    ASSERT(strcmp(start_options.command[0], MPI_PROGRAM) == 0);
    if (!steps_have_agents())
        return run_released(layout, nodes, has_labels, name);
    const struct step_details details = {.world = steps_world_name("run"),
                                         .label_width = has_labels ? 1 : 0,
                                         .input = STEP_INPUT_FIRST,
                                         .memory_bytes = start_options.memory_bytes,
                                         .cpu_millis = start_options.cpu_millis};
    root_start(layout, nodes, details, start_options.command + 1);
    return await_ranks(layout->ranks, name);
}
