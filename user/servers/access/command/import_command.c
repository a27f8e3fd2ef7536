/* `access import`. */
#include "access.h"
#include "import/import.h"

#include <cli/options.h>
#include <control/events.h>
#include <err.h>
#include <stdlib.h>

#define DEFAULT_MIN_ID       1000u
#define DEFAULT_MAX_REMOVALS 20u
#define STATUS_SKIPPED       3

#define HOMES_RULE                                                                                                     \
    "--homes takes a directory in /net or in the site path of a mount, or " ACCOUNT_HOMES                              \
    ", as in --homes /home=/net/home"

static const char usage[] =
    "usage: access import --passwd FILE [OPTION...]     show how the site's lists would change the accounts\n"
    "  --passwd FILE          the output of `getent passwd`; - is standard input\n"
    "  --group FILE           the output of `getent group`\n"
    "  --keys DIR             an authorized_keys file for each account, under the account's name\n"
    "  --homes [FROM=]DIR     put homes in DIR/NAME, or replace the directory FROM in the list's homes with DIR\n"
    "  --min-id ID            skip accounts and groups with lower ids (default 1000)\n"
    "  --rename               rename an account or group whose id has a new name\n"
    "  --prune                remove what a list lacks, if its last line is `" END_LINE "`\n"
    "  --max-removals COUNT   remove nothing if there are more removals (default 20)\n"
    "  --apply                make the changes\n";

struct arguments {
    const char *passwd, *group, *keys;
    uint64_t min_id, max_removals;
    bool applies;
};

static struct control control;

static void require(err_t error)
{
    if (error)
        errx(1, "%s", control.error);
}

static void print_warning(void *unused, const char *text)
{
    warnx("%s", text);
}

static char *without_final_slashes(char *path)
{
    for (size_t length = strlen(path); length && path[length - 1] == '/';)
        path[--length] = 0;
    return path;
}

static bool read_homes(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    struct import *im = option->context;
    char *from = must(strdup(value)), *equals = strchr(from, '='), *to = equals ? equals + 1 : from;
    const bool are_absolute = from[0] == '/' && to[0] == '/';
    if (equals)
        *equals = 0;
    im->site_homes = equals ? without_final_slashes(from) : NULL;
    im->homes = without_final_slashes(to);
    return are_absolute || cli_fail(p, HOMES_RULE);
}

static void check_homes(struct import *im)
{
    bool is_shared =
        !im->homes || strncmp(im->homes, "/net/", strlen("/net/")) == 0 || strcmp(im->homes, ACCOUNT_HOMES) == 0;
    if (!is_shared)
        require(site_path_has_homes(im, &is_shared));
    if (!is_shared)
        errx(2, HOMES_RULE);
}

static void make_plan(struct import *im, const struct arguments *a)
{
    struct text passwd, group;
    require(text_read(&control, a->passwd, &passwd));
    if (a->group)
        require(text_read(&control, a->group, &group));
    require(stored_read(&control, &im->stored));
    list_read_accounts(im, &passwd);
    if (!im->accounts.count)
        errx(1, "%s has no account; nothing was changed", passwd.path);
    require(plan_site_path(im));
    plan_accounts(im);
    if (a->group) {
        list_read_groups(im, &group);
        plan_groups(im);
    }
    if (a->keys)
        require(plan_keys(im, a->keys));
}

/* A directory service that fails can give a list that is complete, but short. */
static void limit_removals(struct import *im, uint64_t limit)
{
    const size_t count = im->steps[STEP_CLOSE].count + im->steps[STEP_REVOKE_KEY].count + im->steps[STEP_LEAVE].count;
    if (count <= limit)
        return;
    report(im, "nothing is removed, because the lists lack too much. To see all %zu removals, add --max-removals %zu",
           count, count);
    im->steps[STEP_CLOSE].count = im->steps[STEP_REVOKE_KEY].count = im->steps[STEP_LEAVE].count = 0;
}

static size_t count_steps(const struct import *im)
{
    size_t count = 0;
    for (enum step_kind kind = 0; kind < STEP_KINDS; kind++)
        count += im->steps[kind].count;
    return count;
}

static void print_summary(const struct import *im, bool has_applied)
{
    const size_t count = count_steps(im);
    if (im->withheld)
        printf("The lists lack %u imported accounts, memberships or keys, which stay without --prune.\n", im->withheld);
    if (!count)
        puts("There is nothing to change.");
    else if (has_applied)
        printf("Made these changes%s.\n", im->problems ? ", except those that were skipped" : "");
    else
        printf("Nothing was changed. Add --apply to make %s.\n", count == 1 ? "this change" : "these changes");
}

int import_main(int argc, char **argv)
{
    static struct import im = {.control = &control};
    struct arguments a = {.min_id = DEFAULT_MIN_ID, .max_removals = DEFAULT_MAX_REMOVALS};
    const struct cli_option access_import_options[] = {
        CLI_TEXT("passwd", 0, &a.passwd),
        CLI_TEXT("group", 0, &a.group),
        CLI_TEXT("keys", 0, &a.keys),
        CLI_CALL("homes", 0, CLI_VALUE, read_homes, &im),
        CLI_NUMBER("min-id", 0, &a.min_id, 1, UINT32_MAX),
        CLI_FLAG("rename", 0, &im.renames),
        CLI_FLAG("prune", 0, &im.prunes),
        CLI_NUMBER("max-removals", 0, &a.max_removals, 0, UINT32_MAX),
        CLI_FLAG("apply", 0, &a.applies),
        CLI_END,
    };
    struct cli_parser p = {0};
    if (argc == 1 && strcmp(argv[0], "--help") == 0)
        return fputs(usage, stdout) == EOF;
    if (!cli_parse(&p, access_import_options, argv) || !a.passwd)
        return cli_usage(&p, usage);
    if (a.group && strcmp(a.passwd, "-") == 0 && strcmp(a.group, "-") == 0)
        errx(2, "only one list can come from standard input");
    im.min_id = (uint32_t)a.min_id;
    control_open(&control, shoal_cluster(), DEADLINE_NEVER);
    control.warn = print_warning;
    require(enrolment_begin(&control));
    if (a.applies)
        require(enrolment_require_finalized(&control));
    check_homes(&im);
    make_plan(&im, &a);
    limit_removals(&im, a.max_removals);
    plan_print(&im, stdout);
    if (fflush(stdout) != 0)
        err(1, "cannot print the changes, so none was made");
    if (a.applies && count_steps(&im)) {
        control_event_report_command(0, argc + 2, argv - 2);
        if (plan_apply(&im))
            errx(1, "the import is incomplete: %s. Remove the cause and repeat it", control.error);
    }
    print_summary(&im, a.applies);
    if (fflush(stdout) != 0)
        return 1;
    return im.problems ? STATUS_SKIPPED : 0;
}
