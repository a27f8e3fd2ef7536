/* Plans groups and memberships, once the accounts are planned.
 *
 * 1. An account is a member of its primary group, although getent does not list it there.
 * 2. A group is created only if it gets a member. So the private group of an account that a cut list lacks does not
 *    take that account's name.
 * 3. An account's primary group with the account's name is its private group here too. */
#include "import.h"

#include <stdlib.h>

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
    group->has_members = true;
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

/* It stays an account's private group if only the account is renamed. */
static void match_private(struct import *im, struct entry *group, struct entry *namesake, uint32_t holder)
{
    const char *holders_name = key_table_text_at(&im->stored.accounts.names, holder);
    struct site_user site = {0};
    const char *record = key_table_text_at(&im->stored.accounts.records, holder);
    struct entry *owner = namesake;
    if (holders_name)
        owner = record && site_user_parse(record, &site) ? list_find_id(&im->accounts, site.uid) : NULL;
    if (!owner || owner->state != ENTRY_TAKEN || owner->gid != group->site_id) {
        skip(im, &im->groups, group, "its %s belongs to the account %s", holders_name ? "gid" : "name",
             holders_name ? holders_name : group->name);
    } else if (holder != NO_ID && holder != owner->id) {
        skip(im, &im->groups, group, "its gid %u belongs to another group", group->site_id);
    } else {
        group->owner = owner;
        group->id = owner->id;
        if (holder == NO_ID)
            plan_step(im, STEP_GROUP, (struct step){.group = group});
    }
}

static void plan_group(struct import *im, struct entry *group)
{
    struct site_group old;
    struct entry *namesake = list_find(&im->accounts, group->name);
    const uint32_t holder = key_table_number_at(&im->stored.groups.holders, group->site_id);
    if (!group->has_members && !id_is_group(holder)) {
        group->state = ENTRY_IGNORED;
        return;
    }
    if (user_is_account(holder) || (namesake && namesake->state == ENTRY_TAKEN)) {
        match_private(im, group, namesake, holder);
        return;
    }
    identify_group(im, group);
    const char *record = key_table_text_at(&im->stored.groups.records, group->id);
    if (group->state == ENTRY_TAKEN && !(record && site_group_parse(record, &old) && old.is_imported))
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
        if (group->state != ENTRY_TAKEN || group->owner == account || (i && group == own->at[i - 1].group))
            continue;
        if (group->owner && group->site_id != account->gid)
            report(im, "%s:%u: skipped the member %s: %s is an account's private group, which has no other members",
                   im->groups.path, group->line, account->name, group->name);
        else if (group_list_has(&present, group->id))
            kept.ids[kept.count++] = group->id;
        else if (!group->owner)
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
