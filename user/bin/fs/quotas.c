/* `fs usage` and `fs quota`. */
#include "command.h"

#include <cli/options.h>
#include <control/events.h>
#include <control/quotas.h>
#include <ctype.h>
#include <err.h>
#include <idl/quotas.h>
#include <os/account.h>
#include <os/account_groups.h>
#include <os/startup.h>
#include <stdlib.h>
#include <strings.h>

#define ROW       "%-20s %10s %10s %10s %10s\n"
#define LIMIT_MAX (1ull << 60)

static struct size_text amount_text(enum quota_resource resource, uint64_t amount)
{
    struct size_text text = {"none"};
    if (amount == QUOTA_NONE)
        return text;
    snprintf(text.text, sizeof text.text, "%lu", amount);
    return resource == QUOTA_BYTES ? human_size(amount) : text;
}

static void print_row(const struct quota_usage *row, const char *account, void *out)
{
    char other[24];
    if (user_is_account(row->user) || id_is_group(row->user))
        snprintf(other, sizeof other, "(%u)", row->user);
    else
        snprintf(other, sizeof other, "(%s)", control_space_role_text(row->user));
    fprintf(out, ROW, account ? account : other, amount_text(QUOTA_BYTES, row->used[QUOTA_BYTES]).text,
            amount_text(QUOTA_BYTES, row->limits[QUOTA_BYTES]).text,
            amount_text(QUOTA_FILES, row->used[QUOTA_FILES]).text,
            amount_text(QUOTA_FILES, row->limits[QUOTA_FILES]).text);
}

/* It prints nothing unless it has every row. */
int usage_command(bool of_groups, bool json)
{
    struct control c;
    char *text;
    size_t bytes;
    struct json j = {.out = open_memstream(&text, &bytes)};
    if (!j.out)
        errx(1, "out of memory");
    control_open(&c, os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER);
    if (json)
        json_array(&j, NULL);
    else
        fprintf(j.out, ROW, of_groups ? "GROUP" : "OWNER", "USED", "QUOTA", "FILES", "QUOTA");
    bool failed;
    if (json)
        failed = control_space_each(&c, of_groups, control_space_json, &j);
    else
        failed = control_space_each(&c, of_groups, print_row, j.out);
    if (failed)
        errx(1, "%s", c.error);
    if (json)
        json_end(&j);
    control_close(&c);
    if (fclose(j.out) != 0)
        errx(1, "out of memory");
    fputs(text, stdout);
    free(text);
    return 0;
}

static bool read_size(const char *text, uint64_t *bytes)
{
    static const char units[] = "KMGTP";
    char *end;
    double value = strtod(text, &end);
    if (end == text || end != text + strspn(text, "0123456789."))
        return false;
    if (*end) {
        const char *unit = strchr(units, toupper((unsigned char)*end));
        if (!unit || (end[1] && strcasecmp(end + 1, "B") != 0 && strcasecmp(end + 1, "iB") != 0))
            return false;
        value *= (double)(1024ull << 10 * (unit - units));
    }
    *bytes = value > (double)LIMIT_MAX ? UINT64_MAX : (uint64_t)value;
    return true;
}

static uint64_t read_limit(uint32_t user, enum quota_resource resource, const char *text)
{
    uint64_t limit;
    if (!strcmp(text, "share")) {
        if (user != QUOTA_ALL_ACCOUNTS || resource != QUOTA_BYTES)
            errx(2, "`share` is only for `fs quota --default --bytes`");
        return QUOTA_SHARE;
    }
    if (!strcmp(text, "none"))
        return QUOTA_NONE;
    if (!strcmp(text, "default"))
        return QUOTA_DEFAULT;
    if (!(resource == QUOTA_BYTES ? read_size(text, &limit) : cli_read_number(text, &limit)))
        errx(2, "'%s' is not %s, `none` or `default`", text,
             resource == QUOTA_BYTES ? "a size such as 500G" : "a number of files");
    if (limit > LIMIT_MAX)
        errx(2, "'%s' is too large; `none` sets no limit", text);
    return limit;
}

static void set_limit(uint32_t user, enum quota_resource resource, uint64_t limit)
{
    const handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    err_t err = E_NO_RIGHT;
    if (cluster)
        err = quotas_set(file_server(), DEADLINE_NEVER, user, resource, limit, cluster);
    if (err == E_NO_RIGHT)
        errx(1, "setting a quota needs the permission `admin`");
    if (err == E_FULL)
        errx(1, "the cluster's tables are full");
    if (err)
        errx(1, "the cluster did not confirm the change; see `status`");
}

static uint32_t find_payer(const char *name)
{
    char text[CONTROL_TEXT_BYTES];
    const handle_t cluster = os_startup_handle(STARTUP_CLUSTER);
    uint32_t user;
    err_t err = os_account_id(cluster, name, &user);
    if (err == E_NOT_FOUND)
        err = os_group_id(cluster, name, &user);
    if (err == E_NOT_FOUND)
        errx(1, "there is no account '%s', and no such group; see `fs usage` and `access group list`", name);
    if (err)
        errx(1, "%s", control_error_text(cluster, err, text));
    return user;
}

int quota_command(char **words)
{
    const char *given[QUOTA_RESOURCES] = {NULL};
    uint64_t limits[QUOTA_RESOURCES];
    bool is_default = false;
    const struct cli_option fs_quota_options[] = {CLI_TEXT("bytes", 0, &given[QUOTA_BYTES]),
                                                  CLI_TEXT("files", 0, &given[QUOTA_FILES]),
                                                  CLI_FLAG("default", 0, &is_default), CLI_END};
    struct cli_parser p = {.max = 1};
    if (!cli_parse(&p, fs_quota_options, words) || is_default == (p.count == 1))
        return cli_usage(&p, "usage: " QUOTA_SYNOPSIS);
    const uint32_t user = is_default ? QUOTA_ALL_ACCOUNTS : find_payer(p.operands[0]);
    for (uint32_t i = 0; i < QUOTA_RESOURCES; i++)
        limits[i] = given[i] ? read_limit(user, i, given[i]) : 0;
    for (uint32_t i = 0; i < QUOTA_RESOURCES; i++) {
        char action[CONTROL_ACTION_BYTES];
        if (!given[i])
            continue;
        set_limit(user, i, limits[i]);
        snprintf(action, sizeof action, "fs quota %s --%s %s", is_default ? "--default" : p.operands[0],
                 quota_resource_name(i), given[i]);
        control_event_report(os_startup_handle(STARTUP_CLUSTER), NULL, 0, action);
    }
    if (quotas_get(file_server(), DEADLINE_NEVER, user, &limits[QUOTA_BYTES], &limits[QUOTA_FILES]))
        errx(1, "cannot read the cluster's tables; see `status`");
    printf("bytes: %s\nfiles: %s\n", amount_text(QUOTA_BYTES, limits[QUOTA_BYTES]).text,
           amount_text(QUOTA_FILES, limits[QUOTA_FILES]).text);
    return 0;
}
