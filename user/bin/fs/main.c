/* Parses the arguments of `fs`. The same program is `df` and `mount`. */
#include "command.h"

#include <abi/node_set.h>
#include <cli/options.h>
#include <control/events.h>
#include <err.h>
#include <os/log.h>
#include <os/startup.h>
#include <shoal/fd.h>
#include <stdlib.h>
#include <string.h>

static const char usage[] = "usage: fs status [--json]\n"
                            "       fs usage [--groups] [--json]\n"
                            "       fs where PATH\n"
                            "       fs check [PATH]\n"
                            "       fs scrub [--no-wait]\n"
                            "       fs drain NUMBER DISK [--undo]\n"
                            "       fs mirror [on|off]\n"
                            "       fs abandon NUMBER --accept-data-loss\n"
                            "       " QUOTA_SYNOPSIS "       fs snapshot create [NAME]\n"
                            "       fs snapshot list [--json] [--no-sizes]\n"
                            "       fs snapshot remove NAME...\n"
                            "       fs snapshot schedule [--hourly COUNT] [--daily COUNT]\n";

handle_t file_server(void)
{
    static handle_t server;
    if (!server && shoal_data_service(&server) != E_OK)
        errx(1, "the file server is not running; see `service`");
    return server;
}

static unsigned long node_number(const char *number)
{
    char *end;
    unsigned long node = strtoul(number, &end, 10);
    if (*end || !node || node > UINT16_MAX)
        errx(2, "'%s' is not a node number; see `fs status`", number);
    return node;
}

static const char *drain_error_text(err_t err)
{
    switch (err) {
    case E_NO_RIGHT:
        return "that needs the permission `admin`";
    case E_NOT_FOUND:
        return "`fs status` shows no such disk; for a node's only disk, use `nodes drain`";
    case E_FULL:
        return "the other stores lack the room for its data; delete files or add a disk";
    case E_BUSY:
        return "no other store can take its part of /data; first add a disk";
    default:
        return "its store does not answer; see `fs status`";
    }
}

static int drain_command(char **words)
{
    bool undo = false;
    const struct cli_option fs_drain_options[] = {CLI_FLAG("undo", 0, &undo), CLI_END};
    struct cli_parser p = {.min = 2, .max = 2};
    if (!cli_parse(&p, fs_drain_options, words))
        return cli_usage(&p, usage);
    const uint32_t node = (uint32_t)node_number(p.operands[0]);
    const char *disk = p.operands[1];
    const handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    err_t err = E_NO_RIGHT;
    if (cluster)
        err = fs_drain(file_server(), DEADLINE_NEVER, node, undo, disk, cluster);
    if (err)
        errx(1, "disk '%s' of node %u: %s", disk, node, drain_error_text(err == E_TOO_LONG ? E_NOT_FOUND : err));
    char action[CONTROL_ACTION_BYTES];
    snprintf(action, sizeof action, "fs drain %u %s%s", node, disk, undo ? " --undo" : "");
    control_event_report(cluster, NULL, node, action);
    puts(undo ? "The disk joins /data again." : "The disk can be removed once `fs status` shows it as spare.");
    return 0;
}

static int abandon_command(const char *number, bool accepted)
{
    const unsigned long node = node_number(number);
    if (!accepted)
        errx(1, "writes that only abandoned stores hold are lost permanently; add --accept-data-loss to go ahead");
    handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    err_t err = E_NO_RIGHT;
    if (cluster)
        err = fs_abandon(file_server(), DEADLINE_NEVER, (uint32_t)node, cluster);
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
    control_event_report(cluster, NULL, node_number_is_valid(node) ? (uint32_t)node : 0, action);
    printf("abandoned the store of node %lu; run `fs check` after the repair\n", node);
    return 0;
}

static int fs_command(char **words)
{
    bool json = false, no_wait = false, accepted = false;
    const struct cli_option fs_options[] = {CLI_FLAG("json", 0, &json), CLI_END};
    bool of_groups = false;
    const struct cli_option fs_usage_options[] = {CLI_FLAG("groups", 0, &of_groups), CLI_FLAG("json", 0, &json),
                                                  CLI_END};
    const struct cli_option fs_scrub_options[] = {CLI_FLAG("no-wait", 0, &no_wait), CLI_END};
    const struct cli_option fs_abandon_options[] = {CLI_FLAG("accept-data-loss", 0, &accepted), CLI_END};
    struct cli_parser p = {.rules = CLI_OPTIONS_FIRST, .max = CLI_ANY};
    if (*words && !strcmp(*words, "--help"))
        return fputs(usage, stdout) == EOF;
    if (!cli_parse(&p, fs_options, words))
        return cli_usage(&p, usage);
    const char *verb = p.count ? p.operands[0] : "status";
    words = p.operands + (p.count > 0);
    p = (struct cli_parser){0};
    if (!strcmp(verb, "status")) {
        if (cli_parse(&p, fs_options, words))
            return status_command(json);
        return cli_usage(&p, usage);
    }
    if (!strcmp(verb, "snapshot"))
        return snapshot_command(words, json, usage);
    if (!strcmp(verb, "usage")) {
        if (cli_parse(&p, fs_usage_options, words))
            return usage_command(of_groups, json);
        return cli_usage(&p, usage);
    }
    if (!strcmp(verb, "quota") && !json)
        return quota_command(words);
    if (!strcmp(verb, "drain") && !json)
        return drain_command(words);
    if (!strcmp(verb, "scrub") && !json) {
        if (cli_parse(&p, fs_scrub_options, words))
            return scrub_command(!no_wait);
        return cli_usage(&p, usage);
    }
    const bool abandons = !strcmp(verb, "abandon");
    p = (struct cli_parser){.rules = abandons ? 0 : CLI_DASH_OPERANDS, .max = 1};
    if (!cli_parse(&p, abandons ? fs_abandon_options : fs_options, words))
        return cli_usage(&p, usage);
    if (json)
        errx(2, "`fs %s` has no --json", verb);
    if (!strcmp(verb, "where") && p.count)
        return where_command(p.operands[0]);
    if (!strcmp(verb, "check"))
        return check_command(p.count ? p.operands[0] : "/data");
    if (!strcmp(verb, "mirror"))
        return mirror_command(p.count ? p.operands[0] : NULL);
    if (abandons && p.count)
        return abandon_command(p.operands[0], accepted);
    (void)cli_fail(&p, "unknown command or wrong arguments: %s", verb);
    return cli_usage(&p, usage);
}

static int run(int argc, char **argv)
{
    const char *slash = strrchr(argv[0], '/');
    const char *program = slash ? slash + 1 : argv[0];
    if (strcmp(program, "mount") == 0)
        return mount_command(argc, argv);
    if (strcmp(program, "df"))
        return fs_command(argv + 1);
    return df_command(argc, argv);
}

int main(int argc, char **argv)
{
    const int status = run(argc, argv);
    if (fflush(stdout) || ferror(stdout))
        err(1, "standard output");
    return status;
}
