/* `access site`. */
#include "access.h"
#include "accounts/accounts.h"
#include "accounts/site_records.h"
#include "credentials/enrolment.h"

#include <cli/options.h>
#include <control/events.h>
#include <err.h>

static const char usage[] =
    "usage: access site list [--json]                   list the site ids of accounts and groups\n"
    "       access site set ACCOUNT UID GID             set an account's site uid and primary gid\n"
    "       access site set GROUP GID                   set a group's site gid\n"
    "       access site clear NAME                      take the site ids of an account or group away\n"
    "The account `root` is the admin role. The id 0 needs --allow-root.\n";

static struct control control;

static void require(err_t error)
{
    if (error)
        errx(error == E_INVALID ? 2 : 1, "%s", control.error);
}

static int list(char **words)
{
    bool as_json = false;
    const struct cli_option access_site_list_options[] = {CLI_FLAG("json", 0, &as_json), CLI_END};
    struct cli_parser p = {0};
    if (!cli_parse(&p, access_site_list_options, words))
        return cli_usage(&p, usage);
    require(as_json ? site_ids_write(&control, &(struct json){.out = stdout}) : site_ids_print(&control, stdout));
    return fflush(stdout) != 0;
}

/* The id of an account or a group. It also brings this node's copy of the keys up to date. */
static uint32_t find(const char *name)
{
    uint32_t id;
    require(enrolment_begin(&control));
    require(enrolment_require_finalized(&control));
    require(account_find(&control, name, &id));
    if (!id && strcmp(name, "root") != 0 && os_group_id(control.cluster, name, &id))
        errx(1, "there is no account or group '%s'", name);
    return id;
}

static uint32_t read_id(const char *what, const char *text, bool allows_root, bool is_held)
{
    struct cli_parser p = {0};
    uint64_t id;
    if (!cli_number(&p, what, text, 0, UINT32_MAX - 1, &id))
        errx(2, "%s", p.error);
    if (id == 0 && !allows_root)
        errx(2, "the %s 0 has root's rights on the site's servers; add --allow-root if you mean that", what);
    if (id == SITE_NOBODY && is_held)
        errx(2, "the %s %u stands for everybody who has no site id", what, SITE_NOBODY);
    return (uint32_t)id;
}

/* What an import has stored beside the ids stays. */
static void set_user(uint32_t user, uint32_t uid, uint32_t gid)
{
    struct site_user record;
    const err_t error = os_site_user(control.cluster, user, &record);
    if (error == E_NOT_FOUND || error == E_CORRUPT)
        record = (struct site_user){0};
    else
        require(enrolment_result(&control, error));
    record.uid = uid;
    record.gid = gid;
    require(site_user_store(&control, user, &record));
}

static void set_group(uint32_t group, uint32_t gid)
{
    struct site_group old;
    const bool is_imported = os_site_group(control.cluster, group, &old) == E_OK && old.is_imported;
    require(site_group_store(&control, group, &(struct site_group){gid, is_imported}));
}

static int set(char **words)
{
    bool allows_root = false;
    const struct cli_option access_site_set_options[] = {CLI_FLAG("allow-root", 0, &allows_root), CLI_END};
    struct cli_parser p = {.min = 2, .max = 3};
    if (!cli_parse(&p, access_site_set_options, words))
        return cli_usage(&p, usage);
    const uint32_t id = find(p.operands[0]);
    if (p.count == 2) {
        if (!id_is_group(id))
            errx(2, "%s is an account; give its site uid and its primary gid", p.operands[0]);
        set_group(id, read_id("gid", p.operands[1], allows_root, true));
    } else {
        if (id_is_group(id))
            errx(2, "%s is a group; give only its site gid", p.operands[0]);
        const uint32_t uid = read_id("uid", p.operands[1], allows_root, true);
        set_user(id, uid, read_id("gid", p.operands[2], allows_root, false));
    }
    return 0;
}

static int clear(char **words)
{
    struct cli_parser p = {.min = 1, .max = 1};
    if (!cli_parse(&p, NULL, words))
        return cli_usage(&p, usage);
    const uint32_t id = find(p.operands[0]);
    require(site_group_store(&control, id, NULL));
    if (!id_is_group(id))
        require(site_user_store(&control, id, NULL));
    return 0;
}

int site_main(int argc, char **argv)
{
    const char *verb = argc > 0 ? argv[0] : "";
    control_open(&control, shoal_cluster(), DEADLINE_NEVER);
    if (argc == 1 && strcmp(verb, "--help") == 0)
        return fputs(usage, stdout) == EOF;
    if (strcmp(verb, "list") == 0)
        return list(argv + 1);
    if (strcmp(verb, "set") != 0 && strcmp(verb, "clear") != 0) {
        fputs(usage, stderr);
        return 2;
    }
    const int status = strcmp(verb, "set") == 0 ? set(argv + 1) : clear(argv + 1);
    if (status == 0)
        control_event_report_command(0, argc + 2, argv - 2);
    return status;
}
