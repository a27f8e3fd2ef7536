/* reboot and poweroff. */
#include "../shoal.h"

#include <control/cluster.h>
#include <control/events.h>
#include <control/power.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <stdio.h>
#include <unistd.h>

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

static void tell_of_all(const struct node_set *told, const struct node_set *absent)
{
    char text[CONTROL_TEXT_BYTES];
    if (!node_set_is_empty(told))
        printf("%s: powering off\n", control_nodes_text(told, text));
    if (!node_set_is_empty(absent))
        fail("warning: %s: down or cut off, and not told", control_nodes_text(absent, text));
}

/* This node comes last, since the requests go through it. */
static int power_off_all(void)
{
    struct cluster_status status;
    struct node_set told = {0}, absent = {0};
    int result = 0;
    cluster_status_read(&status);
    const struct control_nodes *nodes = cluster_nodes_now();
    const bool are_many = control_nodes_are_many(nodes->count);
    for (const struct cluster_node *n = nodes->rows; n < nodes->rows + nodes->count; n++) {
        const bool answers = n->state == CLUSTER_NODE_UP;
        if (n->node == status.node || n->state == CLUSTER_NODE_REMOVED)
            continue;
        if (answers && control_node_power(control(), n->node, CLUSTER_POWER_OFF_ALL))
            result = fail("%s", control()->error);
        else if (are_many)
            node_set_add(answers ? &told : &absent, n->node);
        else if (answers)
            printf("%s: powering off\n", n->name);
        else
            fail("warning: %s is down or cut off, and was not told", n->name);
    }
    tell_of_all(&told, &absent);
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
    struct cluster_node row;
    return !control_node_read(shoal_cluster(), SHOAL_NEVER, node, &row) && row.state == CLUSTER_NODE_UP;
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
