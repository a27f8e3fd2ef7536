/* Has nodes save their movable tasks before a reboot or power-off; see user/servers/jobs/runner/shutdown.c. */
#include "../private.h"

#include <abi/move.h>
#include <control/nodes.h>
#include <idl/jobs.h>
#include <os/log.h>
#include <unistd.h>

#define POLL_US   100000
#define SILENT_MS 5000u

struct round {
    const uint32_t *nodes;
    enum evacuation_step step;
    _Atomic uint32_t remaining; /* tasks */
};

static err_t ask(const struct control *c, uint32_t node, enum evacuation_step step, uint32_t *remaining_out,
                 char refusal_out[JOBS_EVACUATE_REFUSAL_MAX + 1])
{
    handle_t server;
    err_t err = cluster_jobs_server(c->cluster, deadline_in(c, CALL_MS), node, &server);
    if (err)
        return err;
    err = jobs_evacuate(server, deadline_in(c, CALL_MS), step, c->cluster, remaining_out, refusal_out);
    os_handle_close(server);
    return err;
}

/* The tasks of a job server end with it. */
static err_t advance(struct control *c, uint32_t index, void *context)
{
    struct round *round = context;
    const uint32_t node = round->nodes[index];
    char refusal[JOBS_EVACUATE_REFUSAL_MAX + 1] = "", name[sizeof "node 4294967295"] = "this node";
    uint32_t count = 0;
    const err_t err = ask(c, node, round->step, &count, refusal);
    if (node)
        snprintf(name, sizeof name, "node %u", node);
    if (err == E_NOT_FOUND || err == E_NOT_SUPPORTED || err == E_GONE || err == E_DROPPED)
        return E_OK;
    if (err)
        return control_fail(c, E_CONFLICT, "cannot ask %s to save its tasks: %s", name, os_error_text(err));
    round->remaining += count;
    if (refusal[0])
        return control_fail(c, E_CONFLICT, "%s: %s", name, refusal);
    return E_OK;
}

static err_t cancel(struct control *c, uint32_t index, void *context)
{
    const struct round *round = context;
    char refusal[JOBS_EVACUATE_REFUSAL_MAX + 1];
    uint32_t remaining;
    (void)ask(c, round->nodes[index], round->step, &remaining, refusal); /* otherwise it ends by itself */
    return E_OK;
}

void evacuation_cancel(struct control *c, const uint32_t *nodes, uint32_t count)
{
    (void)control_ask_each(c, count, cancel, &(struct round){.nodes = nodes, .step = EVACUATION_CANCEL});
}

/* A task that one node has saved in the first round may have gone to a node that had not been asked yet. That node is
 * asked later in the same round, so a round without tasks is final. */
err_t evacuation_run(struct control *c, const uint32_t *nodes, uint32_t count)
{
    uint64_t tell_at = os_deadline_ms(SILENT_MS);
    for (enum evacuation_step step = EVACUATION_BEGIN;; step = EVACUATION_CONTINUE) {
        struct round round = {.nodes = nodes, .step = step};
        const err_t err = control_ask_each(c, count, advance, &round);
        const uint32_t remaining = round.remaining;
        if (err)
            evacuation_cancel(c, nodes, count);
        if (err || !remaining)
            return err;
        if (os_deadline_ms(0) >= tell_at) {
            control_warn(c, "waiting until %u movable task%s saved", remaining, remaining == 1 ? " is" : "s are");
            tell_at = DEADLINE_NEVER;
        }
        usleep(POLL_US);
    }
}
