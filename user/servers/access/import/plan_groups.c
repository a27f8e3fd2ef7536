/* Plans groups and memberships, once the accounts are planned.
 *
 * 1. An account is a member of its primary group, although getent does not list it there.
 * 2. A group is created only if it gets a member. So the private group of an account that a cut list lacks does not
 *    take that account's name.
 * 3. An account's primary group with the account's name is its private group here too, if it has no other member.
 * 4. Accounts and groups share their names. So any other group with an account's name gets GROUP_SUFFIX, and keeps it.
 */
#include "import.h"

#include <stdlib.h>

#define GROUP_SUFFIX ".group"

struct membership {
    struct entry *account, *group;
};

struct memberships {
    struct membership *at;
    size_t count;
};

static void add(struct memberships *all, struct entry *account, struct entry *group)
{
    if (!account || !group || account->state != ENTRY_TAKEN || group->state != ENTRY_TAKEN)
        return;
    all->at = grown(all->at, all->count, sizeof *all->at);
    all->at[all->count++] = (struct membership){account, group};
    if (group->member && group->member != account)
        group->is_shared = true;
    group->member = account;
}

static int compare_memberships(const void *first, const void *second)
{
    const struct membership *a = first, *b = second;
    if (a->account != b->account)
        return a->account < b->account ? -1 : 1;
    return (a->group > b->group) - (a->group < b->group);
}

/* In the order of the accounts. A group can continue on further lines with the same name and id. */
static struct memberships collect(struct import *im)
{
    struct memberships all = {0};
    for (size_t i = 0; i < im->accounts.count; i++)
        add(&all, &im->accounts.entries[i], list_find_id(&im->groups, im->accounts.entries[i].gid));
    for (size_t i = 0; i < im->groups.count; i++) {
        struct entry *line = &im->groups.entries[i], *group = list_find(&im->groups, line->name);
        for (char *rest = line->members; rest && line->site_id == group->site_id;) {
            const char *name = strsep(&rest, ",");
            add(&all, list_find(&im->accounts, name + strspn(name, " ")), group);
        }
    }
    if (all.count)
        qsort(all.at, all.count, sizeof *all.at, compare_memberships);
    return all;
}

/* The account of the lists whose private group has the gid, or NULL. It stays so if only the account is renamed. */
static struct entry *owner_of(struct import *im, const struct entry *group, uint32_t holder)
{
    struct site_user site;
    const char *record = key_table_text_at(&im->stored.accounts.records, holder);
    struct entry *owner = record && site_user_parse(record, &site) ? list_find_id(&im->accounts, site.uid) : NULL;
    return owner && owner->state == ENTRY_TAKEN && owner->gid == group->site_id ? owner : NULL;
}

static void choose_name(struct import *im, struct entry *group, bool is_accounts, uint32_t holder)
{
    char *suffixed = must(malloc(strlen(group->name) + sizeof GROUP_SUFFIX));
    strcat(strcpy(suffixed, group->name), GROUP_SUFFIX);
    const char *stored = key_table_text_at(&im->stored.groups.names, holder);
    const bool is_listed = list_find(&im->groups, suffixed) || list_find(&im->accounts, suffixed);
    if (is_accounts && is_listed)
        skip(im, &im->groups, group, "its name belongs to an account, and the lists have %.80s too", suffixed);
    else if (is_accounts || (stored && strcmp(stored, suffixed) == 0 && !is_listed))
        group->name = suffixed;
}

static void plan_shared_group(struct import *im, struct entry *group, bool has_accounts_name, uint32_t holder)
{
    struct site_group old;
    choose_name(im, group, has_accounts_name, holder);
    if (group->state == ENTRY_TAKEN)
        identify_group(im, group);
    const char *record = key_table_text_at(&im->stored.groups.records, group->id);
    if (group->state == ENTRY_TAKEN && !(record && site_group_parse(record, &old) && old.is_imported))
        plan_step(im, STEP_GROUP, (struct step){.group = group});
}

static void plan_group(struct import *im, struct entry *group)
{
    struct entry *namesake = list_find(&im->accounts, group->name), *owner = NULL;
    const uint32_t holder = key_table_number_at(&im->stored.groups.holders, group->site_id);
    if (!group->member && !id_is_group(holder)) {
        group->state = ENTRY_IGNORED;
        return;
    }
    bool has_accounts_name = namesake && namesake->state == ENTRY_TAKEN;
    if (user_is_account(holder)) {
        owner = owner_of(im, group, holder);
        if (!owner || owner->id != holder) {
            skip(im, &im->groups, group, "its gid belongs to the account %s",
                 key_table_text_at(&im->stored.accounts.names, holder));
            return;
        }
        has_accounts_name |= key_table_text(&im->stored.accounts.ids, group->name) != NULL;
    } else if (holder == NO_ID && has_accounts_name && namesake->gid == group->site_id) {
        owner = namesake;
    }
    if (!owner || group->is_shared) {
        group->former_owner = holder == NO_ID ? NULL : owner;
        plan_shared_group(im, group, has_accounts_name, holder);
        return;
    }
    group->owner = owner;
    group->id = owner->id;
    if (holder == NO_ID)
        plan_step(im, STEP_GROUP, (struct step){.group = group});
}

/* For a group that the lists do not give the account. */
static void plan_leaving(struct import *im, struct entry *account, uint32_t id)
{
    struct site_group site;
    const char *record = key_table_text_at(&im->stored.groups.records, id);
    const char *name = key_table_text_at(&im->stored.groups.names, id);
    if (!name || !record || !site_group_parse(record, &site) || !site.is_imported || site.gid == account->gid)
        return;
    const struct entry *listed = list_find(&im->groups, name);
    if (!listed)
        listed = list_find_id(&im->groups, site.gid);
    if (listed && (listed->state != ENTRY_TAKEN || listed->id != id))
        return;
    plan_removal(im, STEP_LEAVE, (struct step){.account = account, .text = listed ? listed->name : name},
                 im->groups.path, im->groups.defect);
}

static void plan_memberships(struct import *im, struct entry *account, const struct memberships *own)
{
    struct group_list present, kept = {0};
    const char *text = key_table_text_at(&im->stored.memberships, account->id);
    group_list_parse(text, text ? strlen(text) : 0, &present);
    for (size_t i = 0; i < own->count; i++) {
        struct entry *group = own->at[i].group;
        if (group->state != ENTRY_TAKEN || group->owner || (i && group == own->at[i - 1].group))
            continue;
        if (group_list_has(&present, group->id))
            kept.ids[kept.count++] = group->id;
        else
            plan_step(im, STEP_JOIN, (struct step){.account = account, .group = group});
    }
    for (uint32_t i = 0; i < present.count; i++)
        if (!group_list_has(&kept, present.ids[i]))
            plan_leaving(im, account, present.ids[i]);
}

void plan_groups(struct import *im)
{
    const struct memberships all = collect(im);
    for (size_t i = 0; i < im->groups.count; i++)
        if (im->groups.entries[i].state == ENTRY_TAKEN)
            plan_group(im, &im->groups.entries[i]);
    for (size_t i = 0, next = 0; i < im->accounts.count; i++) {
        struct entry *account = &im->accounts.entries[i];
        struct memberships own = {all.at ? all.at + next : NULL, 0};
        for (; next < all.count && all.at[next].account == account; next++)
            own.count++;
        if (account->state == ENTRY_TAKEN)
            plan_memberships(im, account, &own);
    }
    free(all.at);
}
