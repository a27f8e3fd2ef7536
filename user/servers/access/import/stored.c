/* Reads what an import compares the lists with. */
#include "access.h"
#include "import.h"

#include <os/account.h>
#include <stdlib.h>

static int compare_credentials(const void *first, const void *second)
{
    const struct credential *a = first, *b = second;
    if (a->account != b->account)
        return a->account < b->account ? -1 : 1;
    return strcmp(a->row->name, b->row->name);
}

err_t credentials_read(struct control *c, struct credentials *credentials_out)
{
    const err_t err = key_table_read(c, CREDENTIAL_PREFIX, &credentials_out->table);
    const struct key_table *table = &credentials_out->table;
    struct credential *all = credentials_out->by_account = must(calloc(table->count + 1, sizeof *all));
    for (size_t i = 0; i < table->count; i++)
        all[i] = (struct credential){&table->rows[i], identity_parse(table->rows[i].value).account};
    qsort(all, table->count, sizeof *all, compare_credentials);
    return err; /* the last element is no account's */
}

const struct credential *credentials_of(const struct credentials *credentials, uint32_t account)
{
    size_t low = 0;
    for (size_t high = credentials->table.count; low < high;) {
        const size_t middle = (low + high) / 2;
        if (credentials->by_account[middle].account < account)
            low = middle + 1;
        else
            high = middle;
    }
    return &credentials->by_account[low];
}

err_t stored_read(struct control *c, struct stored *stored_out)
{
    struct stored_kind *accounts = &stored_out->accounts, *groups = &stored_out->groups;
    const struct {
        const char *prefix;
        struct key_table *table;
    } parts[] = {
        {SITE_USER_KEYS, &accounts->records},        {SITE_UID_KEYS, &accounts->holders},
        {SITE_GROUP_KEYS, &groups->records},         {SITE_GID_KEYS, &groups->holders},
        {GROUP_LIST_KEYS, &stored_out->memberships}, {ACCOUNT_ID_KEYS, &accounts->ids},
        {ACCOUNT_NAME_KEYS, &accounts->names},       {GROUP_ID_KEYS, &groups->ids},
        {GROUP_NAME_KEYS, &groups->names},           {ACCOUNT_REMOVED_KEYS, &stored_out->removed},
    };
    err_t err = E_OK;
    for (size_t i = 0; !err && i < COUNT_OF(parts); i++)
        err = key_table_read(c, parts[i].prefix, parts[i].table);
    if (err)
        return err;
    return credentials_read(c, &stored_out->credentials);
}
