/* Lists the users and groups that have site ids, in the order of their names. */
#include "credentials/enrolment.h"
#include "key_table.h"
#include "site_records.h"

#include <os/account.h>
#include <stdlib.h>

struct row {
    char name[ACCOUNT_NAME_MAX + 1];
    uint32_t id;
    const char *record;
};

struct rows {
    struct key_table table;
    struct row *at;
};

static int compare_rows(const void *a, const void *b)
{
    return strcmp(((const struct row *)a)->name, ((const struct row *)b)->name);
}

static err_t read_name(handle_t cluster, struct row *row)
{
    strlcpy(row->name, "root", sizeof row->name);
    if (row->id == OWNER_ADMIN)
        return E_OK;
    const err_t err = (id_is_group(row->id) ? os_group_name : os_account_name)(cluster, row->id, row->name);
    return err == E_NOT_FOUND ? E_OK : err;
}

static err_t read_rows(struct control *c, const char *keys, struct rows *rows)
{
    err_t err = key_table_read(c, keys, &rows->table);
    if (err)
        return err;
    rows->at = calloc(rows->table.count + 1, sizeof *rows->at);
    if (!rows->at)
        return enrolment_result(c, E_NO_MEMORY);
    for (size_t i = 0; !err && i < rows->table.count; i++) {
        rows->at[i].id = (uint32_t)strtoul(rows->table.rows[i].name, NULL, 10);
        rows->at[i].record = rows->table.rows[i].value;
        err = read_name(c->cluster, &rows->at[i]);
    }
    qsort(rows->at, rows->table.count, sizeof *rows->at, compare_rows);
    return enrolment_result(c, err);
}

static bool describe_user(const struct row *row, struct site_user *user_out)
{
    if (!site_user_parse(row->record, user_out))
        return false;
    if (row->id == OWNER_ADMIN)
        strlcpy(user_out->home, ADMIN_HOME, sizeof user_out->home);
    else if (!user_out->home[0])
        snprintf(user_out->home, sizeof user_out->home, ACCOUNT_HOMES "/%s", row->name);
    return true;
}

static void print(const struct rows *users, const struct rows *groups, void *out)
{
    struct site_user user;
    struct site_group group;
    fprintf(out, "%-20s %-7s %-10s %-10s %-10s %s\n", "NAME", "KIND", "ID", "SITE-UID", "SITE-GID", "HOME");
    for (const struct row *row = users->at; row->record; row++)
        if (describe_user(row, &user))
            fprintf(out, "%-20s %-7s %-10u %-10u %-10u %s\n", row->name, row->id ? "account" : "admin", row->id,
                    user.uid, user.gid, user.home);
    for (const struct row *row = groups->at; row->record; row++)
        if (site_group_parse(row->record, &group))
            fprintf(out, "%-20s %-7s %-10u %-10s %-10u -\n", row->name, "group", row->id, "-", group.gid);
}

static void begin_object(struct json *j, const struct row *row, uint32_t gid, bool is_imported)
{
    json_object(j, NULL);
    json_string(j, "name", row->name);
    json_uint(j, "id", row->id);
    json_bool(j, "imported", is_imported);
    json_uint(j, "site_gid", gid);
}

static void write_json(const struct rows *users, const struct rows *groups, void *j)
{
    struct site_user user;
    struct site_group group;
    json_object(j, NULL);
    json_array(j, "accounts");
    for (const struct row *row = users->at; row->record; row++) {
        if (!describe_user(row, &user))
            continue;
        begin_object(j, row, user.gid, user.is_imported);
        json_uint(j, "site_uid", user.uid);
        json_string(j, "home", user.home);
        json_end(j);
    }
    json_end(j);
    json_array(j, "groups");
    for (const struct row *row = groups->at; row->record; row++) {
        if (!site_group_parse(row->record, &group))
            continue;
        begin_object(j, row, group.gid, group.is_imported);
        json_end(j);
    }
    json_end(j);
    json_end(j);
}

static err_t list(struct control *c, void (*show)(const struct rows *, const struct rows *, void *), void *to)
{
    struct rows users = {0}, groups = {0};
    err_t err = read_rows(c, SITE_USER_KEYS, &users);
    if (!err)
        err = read_rows(c, SITE_GROUP_KEYS, &groups);
    if (!err)
        show(&users, &groups, to);
    key_table_free(&users.table);
    key_table_free(&groups.table);
    free(users.at);
    free(groups.at);
    return err;
}

err_t site_ids_print(struct control *c, FILE *out)
{
    return list(c, print, out);
}

err_t site_ids_write(struct control *c, struct json *j)
{
    return list(c, write_json, j);
}
