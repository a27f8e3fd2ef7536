/* Reads the ids of processes from their memory. They only ever restrict, so a false value gains a process nothing. */
#include "nominal_ids.h"

#define IDS_BYTES offsetof(struct chosen_ids, is_restricted)

static uint32_t given_id(const struct child *c)
{
    return user_is_account(c->user) ? c->user : 0;
}

/* struct inherited begins after the word in which the working directory ends. */
static bool read_inherited(const struct child *c, struct chosen_ids *ids)
{
    enum { DIRECTORY_BYTES_MAX = 4096 };
    struct startup startup;
    char word[8];
    if (!child_read(c, STARTUP_VA, &startup, sizeof startup))
        return false;
    for (uint64_t at = startup.cwd_offset; at - startup.cwd_offset < DIRECTORY_BYTES_MAX; at++) {
        const uint64_t start = at - at % sizeof word, next = start + sizeof word;
        if (next >= startup.bytes ||
            ((at == start || at == startup.cwd_offset) && !child_read(c, STARTUP_VA + start, word, sizeof word)))
            return false;
        if (!word[at - start])
            return child_read(c, STARTUP_VA + next + offsetof(struct inherited, user), ids, IDS_BYTES) &&
                   ids->user.real != UINT32_MAX;
    }
    return false;
}

bool child_ids(const struct child *c, struct chosen_ids *ids_out)
{
    const struct shown_ids given = {given_id(c), given_id(c), given_id(c)};
    struct process_span span;
    if ((child_find_part(c, PART_IDS, &span) && child_read(c, span.address, ids_out, IDS_BYTES)) ||
        child_read(c, CHOSEN_IDS_VA, ids_out, IDS_BYTES) || read_inherited(c, ids_out))
        return true;
    *ids_out = (struct chosen_ids){.user = given, .group = given};
    return false;
}

uint32_t child_real_user(const struct child *c)
{
    struct chosen_ids ids;
    return child_ids(c, &ids) && ids.user.real != given_id(c) ? ids.user.real : c->user;
}

/* The ids of a process that is ending cannot be read, and need no protection. */
static bool is_restricted(const struct request *r, const struct child *c, struct chosen_ids *own,
                          struct chosen_ids *other)
{
    const struct child *caller = child_calling(r);
    return caller && child_read(caller, CHOSEN_IDS_VA, own, sizeof *own) && own->is_restricted && !own->exemptions &&
           (child_ids(c, other) || child_read(c, STARTUP_VA, &(char){0}, 1));
}

bool ids_allow_signal(const struct request *r, const struct child *c)
{
    struct chosen_ids own, other;
    return !is_restricted(r, c, &own, &other) || own.user.real == other.user.real ||
           own.user.real == other.user.saved || own.user.effective == other.user.real ||
           own.user.effective == other.user.saved;
}

bool ids_allow_scheduling(const struct request *r, const struct child *c)
{
    struct chosen_ids own, other;
    return !is_restricted(r, c, &own, &other) || own.user.effective == other.user.real ||
           own.user.effective == other.user.effective;
}
