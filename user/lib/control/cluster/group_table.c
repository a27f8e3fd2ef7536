/* Collects the groups from their keys. A listing brings this node's copy up to date, so the values come from there. */
#include <base/vector.h>
#include <control/group_table.h>
#include <os/account.h>
#include <os/account_site.h>
#include <shoal/keys.h>
#include <stdlib.h>

#define LIST_MS 10000u

static err_t append_group(struct control_groups *groups, const struct control_group *group)
{
    if (!GROW_ARRAY(&groups->at, groups->count, 1, realloc))
        return E_NO_MEMORY;
    struct control_group *added = &groups->at[groups->count++];
    *added = *group;
    added->members = strdup("");
    return added->members ? E_OK : E_NO_MEMORY;
}

static err_t append_member(struct control_group *group, const char *name)
{
    const size_t used = group->members_length, added = strlen(name) + sizeof ",";
    char *longer = realloc(group->members, used + added);
    if (!longer)
        return E_NO_MEMORY;
    group->members_length += (size_t)snprintf(longer + used, added, "%s%s", used ? "," : "", name);
    group->members = longer;
    return E_OK;
}

static err_t add_member(handle_t cluster, uint32_t id, const char *member, struct control_groups *groups)
{
    struct control_group group = {.id = id};
    for (size_t i = 0; i < groups->count; i++)
        if (groups->at[i].id == id)
            return append_member(&groups->at[i], member);
    err_t err = os_group_name(cluster, id, group.name);
    if (!err)
        err = append_group(groups, &group);
    if (err)
        return err == E_NOT_FOUND ? E_OK : err;
    return append_member(&groups->at[groups->count - 1], member);
}

static err_t add_account(handle_t cluster, uint32_t user, struct control_groups *groups)
{
    char name[ACCOUNT_NAME_MAX + 1] = "";
    struct group_list list;
    err_t err = os_groups_of(cluster, user, &list);
    if (list.count)
        err = os_account_name(cluster, user, name);
    for (uint32_t i = 0; !err && i < list.count; i++)
        err = add_member(cluster, list.ids[i], name, groups);
    return err;
}

err_t control_groups_of_accounts(handle_t cluster, uint32_t last, struct control_groups *groups_out)
{
    err_t err = E_OK;
    *groups_out = (struct control_groups){0};
    for (uint32_t user = OWNER_ACCOUNT_FIRST; !err && user <= last; user++)
        err = add_account(cluster, user, groups_out);
    if (err)
        control_groups_free(groups_out);
    return err;
}

static err_t add_listed_group(handle_t cluster, const char *name, struct control_groups *groups)
{
    struct control_group group = {0};
    snprintf(group.name, sizeof group.name, "%s", name);
    struct site_group site;
    const err_t err = os_group_id(cluster, name, &group.id);
    if (!err && os_site_group(cluster, group.id, &site) == E_OK) {
        group.has_site_gid = true;
        group.site_gid = site.gid;
    }
    if (err)
        return err;
    return append_group(groups, &group);
}

static err_t add_listed_account(handle_t cluster, const char *number, struct control_groups *groups)
{
    return add_account(cluster, (uint32_t)strtoul(number, NULL, 10), groups);
}

/* Skips a key that is deleted meanwhile. */
static err_t add_each(handle_t cluster, const char *prefix,
                      err_t (*add)(handle_t, const char *, struct control_groups *), struct control_groups *groups)
{
    struct shoal_keys keys;
    struct shoal_key key;
    err_t err = shoal_keys_begin(&keys, cluster, prefix);
    while (!err) {
        err = shoal_keys_next(&keys, shoal_in_ms(LIST_MS), &key);
        if (err)
            break;
        err = add(cluster, key.name + strlen(prefix), groups);
        if (err == E_NOT_FOUND)
            err = E_OK;
    }
    return err == E_NOT_FOUND ? E_OK : err;
}

err_t control_groups_read(struct control *c, struct control_groups *groups_out)
{
    char text[CONTROL_TEXT_BYTES];
    *groups_out = (struct control_groups){0};
    err_t err = add_each(c->cluster, GROUP_ID_KEYS, add_listed_group, groups_out);
    if (!err && groups_out->count)
        err = add_each(c->cluster, GROUP_LIST_KEYS, add_listed_account, groups_out);
    if (!err)
        return E_OK;
    control_groups_free(groups_out);
    return control_fail(c, err, "cannot list the groups: %s", control_error_text(c->cluster, err, text));
}

void control_groups_free(struct control_groups *groups)
{
    for (size_t i = 0; i < groups->count; i++)
        free(groups->at[i].members);
    free(groups->at);
    *groups = (struct control_groups){0};
}

void control_groups_json(const struct control_groups *groups, struct json *j)
{
    json_array(j, NULL);
    for (size_t i = 0; i < groups->count; i++) {
        json_object(j, NULL);
        json_string(j, "name", groups->at[i].name);
        json_uint(j, "id", groups->at[i].id);
        if (groups->at[i].has_site_gid)
            json_uint(j, "site_gid", groups->at[i].site_gid);
        json_array(j, "members");
        for (const char *name = groups->at[i].members; *name; name += strspn(name, ",")) {
            const size_t length = strcspn(name, ",");
            json_text(j, NULL, name, length);
            name += length;
        }
        json_end(j);
        json_end(j);
    }
    json_end(j);
}
