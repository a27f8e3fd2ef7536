/* `fs mirror`: whether the disks of a single node add replicas or capacity. */
#include "command.h"

#include <control/events.h>
#include <err.h>
#include <idl/replicas.h>
#include <os/startup.h>
#include <stdio.h>
#include <string.h>

static const char *explain(err_t err)
{
    switch (err) {
    case E_NO_RIGHT:
        return "that needs the permission `admin`";
    case E_FULL:
        return "the disks lack the space for the copies; delete files or add a disk";
    default:
        return control_storage_error_text(err);
    }
}

static err_t set_mirror(bool is_on)
{
    const handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    err_t err = E_NO_RIGHT;
    if (cluster)
        err = replicas_set_mirror(file_server(), DEADLINE_NEVER, is_on, cluster);
    if (!err)
        control_event_report(cluster, NULL, 0, is_on ? "fs mirror on" : "fs mirror off");
    return err;
}

int mirror_command(const char *choice)
{
    bool is_on = choice && strcmp(choice, "on") == 0;
    if (choice && !is_on && strcmp(choice, "off") != 0)
        errx(2, "`fs mirror` takes `on` or `off`, not '%s'", choice);
    err_t err;
    if (choice)
        err = set_mirror(is_on);
    else
        err = replicas_get_mirror(file_server(), DEADLINE_NEVER, &is_on);
    if (err)
        errx(1, "%s", explain(err));
    puts(is_on ? "on: a single node keeps copies of /data on up to three of its disks"
               : "off: the disks of a single node add capacity, and the loss of one loses /data");
    return 0;
}
