/* reboot and poweroff. */
#include "../shoal.h"

#include <control/cluster.h>
#include <control/events.h>
#include <control/power.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <stdio.h>
#include <unistd.h>

enum { NODE_UP = 1, NODE_REMOVED = 3 };

struct options {
    const char *node;
    bool all, force, now;
};

static bool parse(char **argv, enum cluster_power how, struct options *o)
{
    const struct cli_option reboot_options[] = {
        CLI_FLAG("force", 0, &o->force),
        CLI_FLAG("now", 0, &o->now),
        CLI_END,
    };
    const struct cli_option poweroff_options[] = {CLI_FLAG("all", 0, &o->all), CLI_MORE(reboot_options)};
    if (!parse_words(argv + 1, how == CLUSTER_POWER_REBOOT ? reboot_options : poweroff_options, 0, 0, 1))
        return false;
    o->node = parsed.operands[0];
    return o->all + o->now + (o->node != NULL) <= 1;
}

static int end_at_once(enum cluster_power how)
{
    err_t err =
        os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_POWER, how == CLUSTER_POWER_REBOOT, 0, 0, 0).err;
    return fail("%s", err == E_NO_RIGHT || err == E_BAD_HANDLE
                          ? "permission denied: --now needs an admin shell on the node itself"
                          : words_for(err));
}

/* This node comes last, since the requests go through it. */
static int power_off_all(void)
{
    static struct cluster_node nodes[NODES_MAX];
    struct cluster_status status;
    int result = 0;
    cluster_status_read(&status);
    const uint32_t count = cluster_nodes_read(nodes, NODES_MAX);
    for (const struct cluster_node *n = nodes; n < nodes + count; n++) {
        if (n->node == status.node || n->state == NODE_REMOVED)
            continue;
        if (n->state != NODE_UP)
            fail("warning: %s is down or cut off, and was not told", n->name);
        else if (control_node_power(control(), n->node, CLUSTER_POWER_OFF_ALL))
            result = fail("%s", control()->error);
        else
            printf("%s: powering off\n", n->name);
    }
    if (result)
        return fail("this node stays on");
    if (control_node_power(control(), 0, CLUSTER_POWER_OFF_ALL))
        return fail("%s", control()->error);
    puts("this node: powering off");
    return 0;
}

static bool is_admin(void)
{
    char prefix[CLUSTER_PREFIX_MAX + 1];
    uint32_t classes;
    return !shoal_cluster_permits(shoal_cluster(), SHOAL_NEVER, &classes, prefix) && classes & CLUSTER_MAY_ADMIN;
}

static bool is_up(uint32_t node)
{
    static struct cluster_node nodes[NODES_MAX];
    const uint32_t count = cluster_nodes_read(nodes, NODES_MAX);
    for (const struct cluster_node *n = nodes; n < nodes + count; n++)
        if (n->node == node)
            return n->state == NODE_UP;
    return false;
}

/* The warning comes first, because the caller's connection ends before the node knows what it has lost. */
static void warn_of_losses(void)
{
    struct cluster_status status;
    if (!shoal_cluster_status(shoal_cluster(), soon(), &status) && status.node && !status.quorum)
        fail("warning: there is no quorum, so uncommitted events and unsynced writes to /data may be lost");
}

static int power(int argc, char **argv, enum cluster_power how)
{
    struct options o = {0};
    uint32_t node = 0;
    if (!parse(argv, how, &o))
        return usage();
    if (o.now || (argc == 1 && !shoal_cluster()))
        return end_at_once(how);
    if (!is_admin())
        return fail("permission denied: this needs the admin role");
    if (o.node && control_node_find(control(), o.node, &node))
        return fail("%s", control()->error);
    struct control_power request = {
        .node = node, .how = o.all ? CLUSTER_POWER_OFF_ALL : how, .force = o.force, .is_lenient = !o.node};
    if (control_power_begin(control(), &request))
        return fail("%s; --force goes ahead", control()->error);
    warn_of_losses();
    const bool expected = !o.node || is_up(node); /* then the event comes first, since this node may end */
    if (expected)
        control_event_report_command(o.node || o.all ? node : CONTROL_THIS_NODE, argc, argv);
    if (o.all)
        return power_off_all();
    const err_t err = control_node_power(control(), node, how);
    control_power_end(control(), &request, !err);
    if (err)
        return fail("%s", control()->error);
    if (!expected)
        control_event_report_command(node, argc, argv);
    while (!o.node) /* a script does not go on */
        pause();
    printf("node %u: %s\n", node, how == CLUSTER_POWER_REBOOT ? "rebooting" : "powering off");
    return 0;
}

int reboot_run(int argc, char **argv)
{
    return power(argc, argv, CLUSTER_POWER_REBOOT);
}

int poweroff_run(int argc, char **argv)
{
    return power(argc, argv, CLUSTER_POWER_OFF);
}
