/* `nodes drain` and `nodes remove`. */
#include "../shoal.h"

#include <control/cluster.h>
#include <control/storage.h>
#include <stdio.h>
#include <string.h>

struct departure {
    const char *which;
    uint32_t node;
    bool wait, no_wait, keep_data, force;
};

static err_t change(const struct departure *d, enum cluster_members action)
{
    char words[CONTROL_TEXT_BYTES];
    err_t err;
    if (d->keep_data || d->force)
        err = control_node_change_unchecked(control(), d->node, action, words);
    else
        err = control_node_change(control(), d->which, action, words);
    if (!err)
        puts(words);
    fflush(stdout);
    return err;
}

static int drain(const struct departure *d)
{
    if ((d->keep_data && control_storage_keep(control(), d->node)) || change(d, CLUSTER_MEMBERS_DRAIN))
        return fail("%s", control()->error);
    admin_action_record();
    if (d->no_wait)
        return 0;
    if (await_idle_node(d->node))
        return 1;
    if (!d->keep_data && control_storage_await_drain(control(), d->node))
        return fail("%s", control()->error);
    return 0;
}

static int remove_node(const struct departure *d)
{
    struct cluster_status status;
    if (cluster_status_read(&status) && status.node == d->node) /* a removed node can record nothing */
        admin_action_record();
    return change(d, CLUSTER_MEMBERS_REMOVE) ? fail("%s", control()->error) : 0;
}

int departure_run(int argc, char **argv)
{
    struct departure d = {0};
    bool drains = strcmp(argv[1], "drain") == 0;
    const struct cli_option nodes_drain_options[] = {
        CLI_FLAG("wait", 0, &d.wait),
        CLI_FLAG("no-wait", 0, &d.no_wait),
        CLI_FLAG("keep-data", 0, &d.keep_data),
        CLI_END,
    };
    const struct cli_option nodes_remove_options[] = {CLI_FLAG("force", 0, &d.force), CLI_END};
    if (!parse_words(argv + 2, drains ? nodes_drain_options : nodes_remove_options, 0, 1, 1) || (d.wait && d.no_wait))
        return usage_of("nodes %s NODE", drains ? "drain [--wait|--no-wait] [--keep-data]" : "remove [--force]");
    d.which = parsed.operands[0];
    if (!cluster_handle())
        return 1;
    if (control_node_find(control(), d.which, &d.node))
        return fail("%s", control()->error);
    if (drains)
        return drain(&d);
    return remove_node(&d);
}
