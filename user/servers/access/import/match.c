/* Decides which account or group of the cluster a line means.
 *
 * A line means the one that has both its name and its site id, or its name and no site id. If only one of the two
 * agrees, the site has either changed the other or given the first to a new person. Only an admin can tell. */
#include "accounts/accounts.h"
#include "import.h"

struct side {
    const struct list *list;
    const struct stored_kind *own, *other;
    const char *noun, *other_noun, *id_word;
};

static const char *name_of(const struct import *im, uint32_t id)
{
    const char *name = key_table_text_at(id_is_group(id) ? &im->stored.groups.names : &im->stored.accounts.names, id);
    return name ? name : "root";
}

static bool check_name(struct import *im, const struct side *side, struct entry *e)
{
    if (enrolment_set_name(im->control, e->name, &(struct identity){0}))
        skip(im, side->list, e, "%s", im->control->error);
    else if (account_name_is_reserved(e->name))
        skip(im, side->list, e, "a name cannot be root, admin, user or a number, or begin with a dot");
    else if (key_table_text(&side->other->ids, e->name))
        skip(im, side->list, e, "%s has this name, and accounts and groups share their names", side->other_noun);
    return e->state == ENTRY_TAKEN;
}

static bool match_by_site_id(struct import *im, const struct side *side, struct entry *e, uint32_t holder)
{
    const char *name = name_of(im, holder);
    if (holder == OWNER_ADMIN || list_find(side->list, name) || list_find_id(side->list, e->site_id) != e) {
        skip(im, side->list, e, "its %s %u belongs to %s", side->id_word, e->site_id, name);
    } else if (!im->renames) {
        skip(im, side->list, e,
             "its %s %u belongs to %s. If that %s was renamed, add --rename. Otherwise run `access site clear %s`",
             side->id_word, e->site_id, name, side->noun, name);
    } else {
        e->id = holder;
        e->old_name = name;
    }
    return e->state == ENTRY_TAKEN;
}

/* Returns whether the entry is to be renamed. */
static bool match(struct import *im, const struct side *side, struct entry *e)
{
    if (!check_name(im, side, e))
        return false;
    const uint32_t named = key_table_number(&side->own->ids, e->name);
    const uint32_t holder = e->former_owner ? NO_ID : key_table_number_at(&side->own->holders, e->site_id);
    const uint32_t stored_site_id = key_table_number_at(&side->own->records, named);
    const bool is_former_name = named != NO_ID && strcmp(name_of(im, named), e->name) != 0;
    const struct entry *first = list_find_id(side->list, e->site_id);
    if (holder != NO_ID && (named == NO_ID || (is_former_name && named == holder)))
        return match_by_site_id(im, side, e, holder);
    if (is_former_name)
        skip(im, side->list, e, "this was the name of %s, and is not given to anybody else", name_of(im, named));
    else if (holder != NO_ID && holder != named)
        skip(im, side->list, e, "its %s %u belongs to %s", side->id_word, e->site_id, name_of(im, holder));
    else if (stored_site_id != NO_ID && stored_site_id != e->site_id)
        skip(im, side->list, e, "its %s is %u here and %u in the list. If it is the same %s, run `access site set`",
             side->id_word, stored_site_id, e->site_id, side->noun);
    else if (holder == NO_ID && first != e)
        skip(im, side->list, e, "%.80s on line %u has the same %s", first->name, first->line, side->id_word);
    else
        e->id = named;
    return false;
}

void identify_account(struct import *im, struct entry *account)
{
    const struct side side = {&im->accounts, &im->stored.accounts, &im->stored.groups, "account", "a group", "uid"};
    if (match(im, &side, account))
        plan_step(im, STEP_RENAME_ACCOUNT, (struct step){.account = account});
}

void identify_group(struct import *im, struct entry *group)
{
    const struct side side = {&im->groups, &im->stored.groups, &im->stored.accounts, "group", "an account", "gid"};
    if (match(im, &side, group))
        plan_step(im, STEP_RENAME_GROUP, (struct step){.group = group});
}
