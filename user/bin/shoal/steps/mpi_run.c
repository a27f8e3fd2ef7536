/* `run --mpi` in the foreground. The first rank that fails ends the command, and the others end with that. */
#include "steps.h"

static int tell_failure(uint32_t node, int status, bool others_run)
{
    if (others_run)
        fail("a rank on node %u failed with status %d; the other ranks are ended", node, status);
    return status;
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
    const struct step_details details = {.world = steps_world_name("run"),
                                         .label_width = has_labels ? 1 : 0,
                                         .input = STEP_INPUT_FIRST,
                                         .memory_bytes = start_options.memory_bytes,
                                         .cpu_millis = start_options.cpu_millis};
    root_start(layout, nodes, details, start_options.command);
    return await_ranks(layout->ranks, name);
}
