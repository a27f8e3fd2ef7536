/* Reads the keys of groups. */
#include <base/format.h>
#include <idl/cluster.h>
#include <os/account_groups.h>
#include <os/service.h>

#define READ_MS 2000u

void group_list_parse(const char *text, size_t bytes, struct group_list *list_out)
{
    list_out->count = 0;
    for (size_t at = 0; at < bytes && list_out->count < ACCOUNT_GROUPS_MAX; at++) {
        uint64_t id = 0;
        for (; at < bytes && text[at] != ' '; at++) {
            const uint8_t digit = (uint8_t)(text[at] - '0');
            id = digit <= 9 && id <= GROUP_ID_LAST / 10 ? id * 10 + digit : UINT32_MAX;
        }
        if (id_is_group((uint32_t)id))
            list_out->ids[list_out->count++] = (uint32_t)id;
    }
}

bool group_list_has(const struct group_list *list, uint32_t group)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (list->ids[i] == group)
            return true;
    return false;
}

static err_t read_list(handle_t cluster, const char *key, struct group_list *list_out)
{
    char text[GROUP_LIST_BYTES];
    uint32_t bytes = 0;
    const err_t err = cluster_get_local(cluster, os_deadline_ms(READ_MS), key, NULL, text, sizeof text, &bytes);
    group_list_parse(text, err ? 0 : bytes, list_out);
    return err == E_NOT_FOUND ? E_OK : err;
}

err_t os_group_id(handle_t cluster, const char *name, uint32_t *group_out)
{
    char key[GROUP_KEY_BYTES];
    struct group_list found;
    base_format(key, sizeof key, GROUP_ID_KEYS "%s", name);
    const err_t err = read_list(cluster, key, &found);
    *group_out = found.count ? found.ids[0] : 0;
    return err || found.count ? err : E_NOT_FOUND;
}

err_t os_group_name(handle_t cluster, uint32_t group, char name_out[ACCOUNT_NAME_MAX + 1])
{
    char key[GROUP_KEY_BYTES];
    uint32_t bytes = 0;
    err_t err = E_NOT_FOUND;
    base_format(key, sizeof key, GROUP_NAME_KEYS "%u", group);
    if (id_is_group(group))
        err = cluster_get_local(cluster, os_deadline_ms(READ_MS), key, NULL, name_out, ACCOUNT_NAME_MAX, &bytes);
    name_out[err ? 0 : bytes] = 0;
    return err || bytes ? err : E_NOT_FOUND;
}

err_t os_groups_of(handle_t cluster, uint32_t user, struct group_list *list_out)
{
    char key[GROUP_KEY_BYTES];
    list_out->count = 0;
    base_format(key, sizeof key, GROUP_LIST_KEYS "%u", user);
    if (user_is_account(user))
        return read_list(cluster, key, list_out);
    return E_OK;
}

bool os_group_has_member(handle_t cluster, uint32_t group, uint32_t user)
{
    struct group_list list;
    return id_is_group(group) && os_groups_of(cluster, user, &list) == E_OK && group_list_has(&list, group);
}
