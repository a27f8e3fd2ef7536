/* Reads the keys of site ids. */
#include <base/format.h>
#include <idl/cluster.h>
#include <os/account_site.h>
#include <os/service.h>

#define READ_MS 2000u

/* Takes a number and the space after it. */
static bool take_number(const char **text, uint32_t *number_out)
{
    const char *at = *text;
    uint64_t number = 0;
    while (*at >= '0' && *at <= '9' && number < UINT32_MAX)
        number = number * 10 + (uint64_t)(*at++ - '0');
    if (at == *text || number >= UINT32_MAX || (*at && *at != ' '))
        return false;
    *number_out = (uint32_t)number;
    *text = *at ? at + 1 : at;
    return true;
}

bool site_user_parse(const char *record, struct site_user *user_out)
{
    uint32_t is_imported;
    if (!take_number(&record, &user_out->uid) || !take_number(&record, &user_out->gid) ||
        !take_number(&record, &is_imported))
        return false;
    user_out->is_imported = is_imported;
    base_format(user_out->home, sizeof user_out->home, "%s", record);
    return true;
}

bool site_group_parse(const char *record, struct site_group *group_out)
{
    uint32_t is_imported;
    if (!take_number(&record, &group_out->gid) || !take_number(&record, &is_imported))
        return false;
    group_out->is_imported = is_imported;
    return true;
}

static err_t read_record(handle_t cluster, const char *keys, uint32_t id, char record[SITE_RECORD_BYTES])
{
    char key[SITE_KEY_BYTES];
    uint32_t bytes = 0;
    base_format(key, sizeof key, "%s%u", keys, id);
    const err_t err =
        cluster_get_local(cluster, os_deadline_ms(READ_MS), key, NULL, record, SITE_RECORD_BYTES - 1, &bytes);
    record[err ? 0 : bytes] = 0;
    return err;
}

err_t os_site_user(handle_t cluster, uint32_t user, struct site_user *user_out)
{
    char record[SITE_RECORD_BYTES];
    const err_t err = read_record(cluster, SITE_USER_KEYS, user, record);
    return err || site_user_parse(record, user_out) ? err : E_CORRUPT;
}

err_t os_site_group(handle_t cluster, uint32_t group, struct site_group *group_out)
{
    char record[SITE_RECORD_BYTES];
    const err_t err = read_record(cluster, SITE_GROUP_KEYS, group, record);
    return err || site_group_parse(record, group_out) ? err : E_CORRUPT;
}

err_t os_site_holder(handle_t cluster, const char *keys, uint32_t site_id, uint32_t *id_out)
{
    char record[SITE_RECORD_BYTES];
    const char *text = record;
    const err_t err = read_record(cluster, keys, site_id, record);
    return err || take_number(&text, id_out) ? err : E_CORRUPT;
}

void os_account_home(handle_t cluster, uint32_t user, const char *name, char home_out[ACCOUNT_HOME_BYTES])
{
    struct site_user site;
    if (os_site_user(cluster, user, &site) == E_OK && site.home[0])
        base_format(home_out, ACCOUNT_HOME_BYTES, "%s", site.home);
    else
        base_format(home_out, ACCOUNT_HOME_BYTES, ACCOUNT_HOMES "/%s", name);
}
