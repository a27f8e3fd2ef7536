/* --mail-type and --mail-user. */
#include "submit.h"

#include <control/mail.h>

/* Slurm adds up the types of all uses. NONE also takes back the earlier ones. */
static uint32_t read_types(const char *list)
{
    uint32_t types = 0;
    for (char **use = split_list(list, MAIL_USE_SEPARATOR); *use; use++) {
        bool has_none = false;
        for (char **name = split_list(*use, ", "); *name; name++) {
            uint32_t own = 0;
            if (!sched_mail_types_read(*name, &own))
                slurm_die("Invalid --mail-type specification: %s", *name);
            has_none |= !own;
            types |= own;
        }
        if (has_none)
            types = 0;
    }
    return types;
}

static bool asks_for_something(const char *uses)
{
    for (char **use = split_list(uses ? uses : "", MAIL_USE_SEPARATOR); *use; use++)
        if (strcasecmp(*use, SCHED_NONE) != 0)
            return true;
    return false;
}

void mail_warn_of_options(const char *cause)
{
    if (asks_for_something(request.mail_types))
        slurm_warn("warning: --mail-type has no effect: %s", cause);
    if (asks_for_something(request.mail_users))
        slurm_warn("warning: --mail-user has no effect: %s", cause);
}

/* A #SHOAL line overrides each option. */
void mail_translate(struct sched_draft *draft)
{
    char text[MAIL_TYPES_BYTES];
    if (!request.mail_types && !request.mail_users)
        return;
    if (!control_has_mail_relay(control()->cluster)) {
        mail_warn_of_options(MAIL_NO_RELAY);
        return;
    }
    const bool has_users = request.mail_users && request.mail_users[0] && !sched_draft_has(draft, "mail-user");
    if (has_users && !sched_mail_users_are_valid(request.mail_users))
        slurm_die("--mail-user takes up to %u addresses with commas between them", MAIL_RECIPIENTS_MAX);
    if (has_users)
        draft_set(draft, "mail-user", "%s", request.mail_users);
    const uint32_t types = request.mail_types ? read_types(request.mail_types) : 0;
    if (types && !sched_draft_has(draft, "mail-type"))
        draft_set(draft, "mail-type", "%s", sched_mail_types_text(types, text));
}
