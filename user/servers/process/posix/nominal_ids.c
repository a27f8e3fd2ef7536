/* Reads the ids of processes from their memory. They only ever restrict, so a false value gains a process nothing. */
#include "nominal_ids.h"

#include <abi/paging.h>
#include <os/syscall.h>

#define PROGRAM_END (2ull << 30)
#define IDS_BYTES   offsetof(struct chosen_ids, is_restricted)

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

/* exec and exit unmap from the lowest address up. Before that, pages that the child of a vfork has only borrowed begin
 * to read as zero, and its parts are among them. */
static bool has_its_memory(const struct child *c)
{
    struct region_info lowest;
    uint64_t magic;
    return (!child_read(c, PROCESS_PARTS_VA, &magic, sizeof magic) || magic) &&
           !os_control(c->process, OP_PROCESS_REGION, 0, (uint64_t)&lowest, 0, 0).err && lowest.start < PROGRAM_END &&
           child_read(c, STARTUP_VA, &(char){0}, 1);
}

/* A process whose ids cannot be read is not protected. */
static bool ids_match(const struct shown_ids *own, const struct child *c, bool for_signal)
{
    struct chosen_ids ids;
    const struct shown_ids *other = &ids.user;
    (void)child_ids(c, &ids);
    if (!has_its_memory(c))
        return true;
    if (!for_signal)
        return own->effective == other->real || own->effective == other->effective;
    return own->real == other->real || own->real == other->saved || own->effective == other->real ||
           own->effective == other->saved;
}

static bool ids_allow(const struct request *r, const struct child *c, bool for_signal)
{
    const struct child *caller = child_calling(r);
    struct chosen_ids own;
    if (!caller || !child_read(caller, CHOSEN_IDS_VA, &own, sizeof own) || !own.is_restricted || own.exemptions)
        return true;
    for (int attempt = 0; attempt < 2; attempt++) /* exec may replace the memory between the reads of one */
        if (ids_match(&own.user, c, for_signal))
            return true;
    return false;
}

bool ids_allow_signal(const struct request *r, const struct child *c)
{
    return ids_allow(r, c, true);
}

bool ids_allow_scheduling(const struct request *r, const struct child *c)
{
    return ids_allow(r, c, false);
}

bool child_has_dropped_ids(const struct child *c)
{
    struct chosen_ids ids;
    if (child_read(c, CHOSEN_IDS_VA, &ids, sizeof ids) && ids.is_restricted)
        return true;
    return child_ids(c, &ids) && ids.user.effective && ids.user.effective != given_id(c);
}

static bool all_are(const struct shown_ids *ids, uint32_t id)
{
    return ids->real == id && ids->effective == id && ids->saved == id;
}

bool ids_allow_examining(const struct child *examiner, const struct child *c)
{
    struct chosen_ids own, other;
    if (!child_has_dropped_ids(examiner))
        return true;
    return child_ids(examiner, &own) && child_ids(c, &other) && child_has_dropped_ids(c) &&
           all_are(&other.user, own.user.effective) && all_are(&other.group, own.group.effective);
}
