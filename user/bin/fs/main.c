/* Parses the arguments of `fs`. The same program is `df`. */
#include "command.h"

#include <cli/json.h>
#include <control/events.h>
#include <err.h>
#include <os/log.h>
#include <os/startup.h>
#include <shoal/fd.h>
#include <stdlib.h>
#include <string.h>

static const char usage[] = "usage: fs status [--json]\n"
                            "       fs where PATH\n"
                            "       fs check [PATH]\n"
                            "       fs scrub [--no-wait]\n"
                            "       fs abandon NUMBER --accept-data-loss\n";

handle_t file_server(void)
{
    static handle_t server;
    if (!server && shoal_data_service(&server) != E_OK)
        errx(1, "the file server is not running; see `service`");
    return server;
}

static int abandon_command(const char *number, bool accepted)
{
    char *end;
    unsigned long node = strtoul(number, &end, 10);
    if (*end || !node || node > UINT16_MAX)
        errx(2, "'%s' is not a node number; see `fs status`", number);
    if (!accepted)
        errx(1, "writes that only abandoned stores hold are lost permanently; add --accept-data-loss to go ahead");
    handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    err_t err = cluster ? fs_abandon(file_server(), DEADLINE_NEVER, (uint32_t)node, cluster) : E_NO_RIGHT;
    if (err == E_NO_RIGHT)
        errx(1, "abandoning a store needs the permission `admin`");
    if (err == E_BUSY)
        errx(1, "the store of node %lu is up; `nodes drain %lu` moves its data safely", node, node);
    if (err == E_NOT_FOUND)
        errx(1, "node %lu stores no part of /data; see `fs status`", node);
    if (err)
        errx(1, "%s", control_storage_error_text(err));
    char action[CONTROL_ACTION_BYTES];
    snprintf(action, sizeof action, "fs abandon %lu --accept-data-loss", node);
    control_event_report(cluster, NULL, node <= NODES_MAX ? (uint32_t)node : 0, action);
    printf("abandoned the store of node %lu; run `fs check` after the repair\n", node);
    return 0;
}

static int fs_command(int argc, char **argv)
{
    bool json = json_take_flag(&argc, argv);
    const char *verb = argc > 1 ? argv[1] : "status";
    if (!strcmp(verb, "status") && argc <= 2)
        return status_command(json);
    if (json)
        errx(2, "only `fs status` has --json");
    if (!strcmp(verb, "where") && argc == 3)
        return where_command(argv[2]);
    if (!strcmp(verb, "check") && argc <= 3)
        return check_command(argc == 3 ? argv[2] : "/data");
    if (!strcmp(verb, "scrub") && (argc == 2 || (argc == 3 && !strcmp(argv[2], "--no-wait"))))
        return scrub_command(argc == 2);
    if (!strcmp(verb, "abandon") && (argc == 3 || argc == 4))
        return abandon_command(argv[2], argc == 4 && !strcmp(argv[3], "--accept-data-loss"));
    bool asked = !strcmp(verb, "--help");
    if (!asked)
        warnx("unknown command or wrong arguments: %s", verb);
    fputs(usage, asked ? stdout : stderr);
    return asked ? 0 : 2;
}

int main(int argc, char **argv)
{
    const char *slash = strrchr(argv[0], '/');
    int status = strcmp(slash ? slash + 1 : argv[0], "df") ? fs_command(argc, argv) : df_command(argc, argv);
    if (fflush(stdout) || ferror(stdout))
        err(1, "standard output");
    return status;
}
