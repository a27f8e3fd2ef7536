/* Who uses how much of /data. */
#include "../private.h"

#include <control/quotas.h>
#include <control/storage.h>
#include <idl/quotas.h>
#include <os/account.h>
#include <os/account_groups.h>
#include <shoal/fd.h>

#define COUNTING_TRIES 3u /* of a second each */

static err_t visit_page(struct control *c, handle_t server, uint32_t *first, control_space_visitor *visit,
                        void *context)
{
    struct quota_usage rows[QUOTAS_USAGE_ROWS_MAX / sizeof(struct quota_usage)];
    uint32_t bytes = 0, next = 0;
    err_t err = E_AGAIN;
    for (uint32_t i = 0; i < COUNTING_TRIES && err == E_AGAIN; i++)
        err = quotas_usage(server, c->deadline, *first, &next, rows, sizeof rows, &bytes);
    for (size_t i = 0; !err && i < bytes / sizeof *rows; i++) {
        char name[ACCOUNT_NAME_MAX + 1];
        const uint32_t id = rows[i].user;
        const err_t unnamed =
            id_is_group(id) ? os_group_name(c->cluster, id, name) : os_account_name(c->cluster, id, name);
        visit(&rows[i], unnamed ? NULL : name, context);
    }
    *first = next;
    return err;
}

err_t control_space_each(struct control *c, bool of_groups, control_space_visitor *visit, void *context)
{
    handle_t server;
    uint32_t first = of_groups ? GROUP_ID_FIRST : 0;
    err_t err;
    if (shoal_data_service(&server))
        return control_fail(c, E_NOT_DELIVERED, "the file server is not running; see `service`");
    do
        err = visit_page(c, server, &first, visit, context);
    while (!err && first);
    os_handle_close(server);
    if (err == E_AGAIN)
        return control_fail(c, E_NOT_DELIVERED, "the stores are still counting their files; try again later");
    if (err == E_IO)
        return control_fail(c, err, "too many stores are down; see `fs status`");
    if (err)
        return control_fail(c, err, "%s", control_storage_error_text(err));
    return E_OK;
}

const char *control_space_role_text(uint32_t user)
{
    if (user_is_account(user))
        return "account";
    return user == OWNER_ADMIN ? "admin" : "user";
}

static void limit_json(struct json *j, const char *key, uint64_t limit)
{
    if (limit == QUOTA_NONE)
        json_null(j, key);
    else
        json_uint(j, key, limit);
}

void control_space_json(const struct quota_usage *row, const char *account, void *json)
{
    json_object(json, NULL);
    if (id_is_group(row->user)) {
        json_uint(json, "id", row->user);
        json_string(json, "group", account);
    } else {
        json_uint(json, "user", row->user);
        json_string(json, "role", control_space_role_text(row->user));
        json_string(json, "account", account);
    }
    json_uint(json, "bytes", row->used[QUOTA_BYTES]);
    json_uint(json, "files", row->used[QUOTA_FILES]);
    limit_json(json, "quota_bytes", row->limits[QUOTA_BYTES]);
    limit_json(json, "quota_files", row->limits[QUOTA_FILES]);
    json_end(json);
}
