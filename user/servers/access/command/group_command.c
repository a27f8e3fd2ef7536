/* `access group`. */
#include "access.h"
#include "accounts/group_records.h"
#include "credentials/enrolment.h"

#include <cli/options.h>
#include <control/events.h>
#include <control/group_table.h>
#include <err.h>

static const char usage[] =
    "usage: access group list [--json]                  list the groups and their members\n"
    "       access group create GROUP [ACCOUNT...]      create a group and its directory in " GROUP_HOMES "\n"
    "       access group add GROUP ACCOUNT...           add members\n"
    "       access group remove GROUP ACCOUNT...        remove members\n"
    "       access group delete GROUP                   delete a group and keep its files\n";

static struct control control;

static void print_warning(void *unused, const char *text)
{
    warnx("%s", text);
}

static int list(char **words)
{
    bool as_json = false;
    const struct cli_option access_group_options[] = {CLI_FLAG("json", 0, &as_json), CLI_END};
    struct cli_parser p = {0};
    struct control_groups groups;
    if (!cli_parse(&p, access_group_options, words))
        return cli_usage(&p, usage);
    if (control_groups_read(&control, &groups))
        errx(1, "%s", control.error);
    if (as_json)
        control_groups_json(&groups, &(struct json){.out = stdout});
    else
        printf("%-20s %-10s %s\n", "GROUP", "ID", "MEMBERS");
    for (size_t i = 0; !as_json && i < groups.count; i++)
        printf("%-20s %-10u %s\n", groups.at[i].name, groups.at[i].id, groups.at[i].members);
    control_groups_free(&groups);
    return fflush(stdout) != 0;
}

static err_t delete_group(struct control *c, const char *name, char *const *unused)
{
    return group_delete(c, name);
}

int group_main(int argc, char **argv)
{
    static const struct {
        const char *name;
        err_t (*run)(struct control *c, const char *name, char *const *accounts);
        int min, max;
    } changes[] = {{"create", group_create, 1, CLI_ANY},
                   {"add", group_add, 2, CLI_ANY},
                   {"remove", group_remove, 2, CLI_ANY},
                   {"delete", delete_group, 1, 1}};
    control_open(&control, shoal_cluster(), DEADLINE_NEVER);
    control.warn = print_warning;
    if (argc == 1 && strcmp(argv[0], "--help") == 0)
        return fputs(usage, stdout) == EOF;
    if (argc > 0 && strcmp(argv[0], "list") == 0)
        return list(argv + 1);
    for (size_t i = 0; argc > 0 && i < COUNT_OF(changes); i++) {
        struct cli_parser p = {.min = changes[i].min, .max = changes[i].max};
        if (strcmp(argv[0], changes[i].name) != 0)
            continue;
        if (!cli_parse(&p, NULL, argv + 1))
            return cli_usage(&p, usage);
        err_t error = enrolment_begin(&control);
        if (!error)
            error = changes[i].run(&control, p.operands[0], p.operands + 1);
        if (error)
            errx(error == E_INVALID ? 2 : 1, "%s", control.error);
        control_event_report_command(0, argc + 2, argv - 2);
        return 0;
    }
    fputs(usage, stderr);
    return 2;
}
