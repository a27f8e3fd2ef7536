/* Plans which accounts are created, updated and closed. */
#include "import.h"

#include <stdlib.h>

/* Such a path needs no quoting in /etc/passwd, and cannot lead out of the directory that it begins with. */
static bool is_plain_path(const char *path)
{
    for (const char *at = path; *at; at++) {
        const size_t dots = at[0] == '/' ? strspn(at + 1, ".") : 0;
        if ((uint8_t)*at < ' ' || *at == ':' || (dots == 2 && (at[3] == '/' || !at[3])))
            return false;
    }
    return true;
}

/* Leaves `home` NULL without --homes. */
static void place_home(struct import *im, struct entry *account)
{
    char home[ACCOUNT_HOME_BYTES];
    const char *rest = account->name;
    if (!im->homes)
        return;
    if (im->site_homes) {
        const size_t length = strlen(im->site_homes);
        if (strncmp(account->site_home, im->site_homes, length) != 0 || account->site_home[length] != '/')
            return;
        rest = account->site_home + length + 1;
    }
    if ((size_t)snprintf(home, sizeof home, "%s/%s", im->homes, rest) >= sizeof home)
        skip(im, &im->accounts, account, "its home would be longer than %u bytes", ACCOUNT_HOME_BYTES - 1);
    else if (!is_plain_path(home))
        skip(im, &im->accounts, account, "its home would have `..`, a colon or a control character");
    else
        account->home = strcmp(im->homes, ACCOUNT_HOMES) == 0 ? "" : must(strdup(home));
}

static void plan_record(struct import *im, struct entry *account)
{
    struct site_user old = {0};
    const char *record = key_table_text_at(&im->stored.accounts.records, account->id);
    const bool is_known = record && site_user_parse(record, &old);
    if (!account->home)
        account->home = must(strdup(old.home));
    if (!is_known || !old.is_imported || old.gid != account->gid || strcmp(old.home, account->home) != 0)
        plan_step(im, STEP_ACCOUNT, (struct step){.account = account});
}

static bool allows_login(const struct entry *entry)
{
    return entry && entry->state != ENTRY_DISABLED;
}

static void plan_closing(struct import *im, const struct key_row *row)
{
    struct site_user site;
    const uint32_t id = (uint32_t)strtoul(row->name, NULL, 10);
    const char *name = key_table_text_at(&im->stored.accounts.names, id);
    if (!name || !site_user_parse(row->value, &site) || !site.is_imported ||
        allows_login(list_find(&im->accounts, name)) || allows_login(list_find_id(&im->accounts, site.uid)))
        return;
    if (!key_table_text_at(&im->stored.removed, id) || credentials_of(&im->stored.credentials, id)->account == id)
        plan_removal(im, STEP_CLOSE, (struct step){.text = name, .id = id}, im->accounts.path, im->accounts.defect);
}

void plan_accounts(struct import *im)
{
    for (size_t i = 0; i < im->accounts.count; i++) {
        struct entry *account = &im->accounts.entries[i];
        if (account->state == ENTRY_TAKEN && account->gid == 0)
            skip(im, &im->accounts, account, "its primary gid is 0, which only `access site set --allow-root` gives");
        if (account->state == ENTRY_TAKEN)
            place_home(im, account);
        if (account->state == ENTRY_TAKEN)
            identify_account(im, account);
        if (account->state == ENTRY_TAKEN)
            plan_record(im, account);
    }
    for (size_t i = 0; i < im->stored.accounts.records.count; i++)
        plan_closing(im, &im->stored.accounts.records.rows[i]);
}
