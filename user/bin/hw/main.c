/* Runs `hw` or `disk`, according to the name that the program was called by. */
#include "commands.h"

#include <cli/options.h>
#include <control/events.h>
#include <errno.h>
#include <os/startup.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static bool is_disk;

static const char *usage_text(void)
{
    return is_disk ? "usage: disk [list] [--json]\n       disk init [--yes] DISK|SERIAL\n"
                     "       disk erase [--yes] [--force] DISK|SERIAL\n"
                   : "usage: hw [--json]\n       hw test [--json] [HOST]\n";
}

int fail(const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    fflush(stdout);
    fprintf(stderr, "%s: %s\n", is_disk ? "disk" : "hw", text);
    return 1;
}

static int hw_command(char **argv)
{
    bool json = false;
    const struct cli_option hw_options[] = {CLI_FLAG("json", 0, &json), CLI_END};
    struct cli_parser p = {.max = 2};
    if (!cli_parse(&p, hw_options, argv + 1) || (p.count && strcmp(p.operands[0], "test") != 0))
        return cli_usage(&p, usage_text());
    if (p.count)
        return test_run(p.operands[1], json);
    return hw_run(json);
}

static int disk_command(int argc, char **argv)
{
    bool json = false, yes = false, data_only = false, force = false;
    const struct cli_option disk_options[] = {CLI_FLAG("json", 0, &json), CLI_FLAG("yes", 0, &yes),
                                              CLI_FLAG("data-only", 0, &data_only), CLI_FLAG("force", 0, &force),
                                              CLI_END};
    struct cli_parser p = {.rules = CLI_DASH_OPERANDS, .max = 2}; /* a serial number can be any text */
    if (!cli_parse(&p, disk_options, argv + 1))
        return cli_usage(&p, usage_text());
    const char *verb = p.count ? p.operands[0] : "list";
    if (strcmp(verb, "list") == 0 && p.count < 2 && !yes && !data_only && !force)
        return disk_list_run(json);
    const bool initialises = strcmp(verb, "init") == 0 && !force, erases = strcmp(verb, "erase") == 0 && !data_only;
    if ((!initialises && !erases) || p.count != 2 || json)
        return cli_usage(&p, usage_text());
    const int status =
        erases ? disk_erase_run(p.operands[1], yes, force) : disk_init_run(p.operands[1], yes, data_only);
    if (status == 0)
        control_event_report_command(CONTROL_THIS_NODE, argc, argv);
    return status;
}

int main(int argc, char **argv)
{
    const char *slash = strrchr(argv[0], '/');
    is_disk = strcmp(slash ? slash + 1 : argv[0], "disk") == 0;
    if (argc == 2 && strcmp(argv[1], "--help") == 0)
        return fputs(usage_text(), stdout) == EOF;
    if (!os_startup_handle(STARTUP_SUPERVISOR))
        return fail("permission denied: this needs an admin shell on the node itself");
    int status = is_disk ? disk_command(argc, argv) : hw_command(argv);
    return fflush(stdout) == 0 && !ferror(stdout) ? status : fail("cannot write the output: %s", strerror(errno));
}
