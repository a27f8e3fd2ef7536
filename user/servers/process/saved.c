/* Saves and loads the entries of a movable task. Its processes keep their pids, and get new serials.
 *
 * 1. Only a caller with the right to capture may save or load, through the handle of the task's first process.
 * 2. The members of a task are the entries whose `home` is the serial of that process.
 * 3. A member is saved only in a settled state. What cannot be rebuilt elsewhere is refused with a reason.
 * 4. Only a task of the admin role can load a member of another user.
 * 5. If the first process ends during a load, the members that have not started go with it. */
#include "process.h"

#include <abi/saved.h>
#include <abi/share.h>
#include <base/assert.h>
#include <base/try.h>
#include <os/capture.h>
#include <os/watch.h>
#include <string.h>

#define KIND_BITS (BADGE_FOUND | BADGE_SELF | BADGE_USER_ROLE | ACCOUNT_BITS)

/* Until a member has ended, saved_member.detail holds its memory_kills. Earlier releases write 0, and do not use it. */

/* In saved_member.child_options. */
enum { SAVED_SUBREAPER_SHIFT = 8, SAVED_ORPHAN_SIGNAL_SHIFT = 16, SAVED_ORPHAN_GROUP_SHIFT = 24 };

static err_t first_of(const struct request *r, handle_t authority, struct child **first_out)
{
    *first_out = child_by_badge(r->badge);
    if (!capture_is_permitted(authority))
        return E_NO_RIGHT;
    return *first_out && !(r->badge & KIND_BITS) && (*first_out)->state != CHILD_ENDED ? E_OK : E_GONE;
}

static struct child *member_of(const struct child *first, uint64_t serial)
{
    struct child *c = child_by_serial((uint32_t)serial);
    return c && c->home == first->serial ? c : NULL;
}

/* ---- saving ---- */

/* A kill for memory is reported with the peak that has led to it. */
static uint64_t peak_to_save(const struct child *c)
{
    struct budget_info info = {0};
    if (c->memory_kills && c->budget)
        os_control(c->budget, OP_BUDGET_INFO, (uint64_t)&info, 0, 0, 0);
    return info.peak_bytes > c->peak_bytes ? info.peak_bytes : c->peak_bytes;
}

static struct saved_member describe(const struct child *c)
{
    ASSERT(c->home && c->state != CHILD_FREE && c->state != CHILD_PREPARING);
    const uint64_t own_ns = c->state == CHILD_ENDED ? 0 : os_control(c->budget, OP_BUDGET_CPU, 0, 0, 0, 0).value;
    struct saved_member m = {.memory_bytes = c->memory_bytes,
                             .cpu_ns = c->cpu_ns + own_ns,
                             .peak_bytes = peak_to_save(c),
                             .detail = c->state == CHILD_ENDED ? c->detail : c->memory_kills,
                             .serial = c->serial,
                             .tree = c->tree ? c->tree->serial : 0,
                             .process = c->state == CHILD_RUNNING ? c->kernel_serial : 0,
                             .pid = c->pid,
                             .parent = c->parent,
                             .group = c->group,
                             .session = c->session,
                             .user = c->user,
                             .cause = c->cause,
                             .code = c->code,
                             .tree_flags = c->tree_flags,
                             .cpu_millis = c->cpu_millis,
                             .priority = c->priority,
                             .child_options = c->child_options | c->subreaper << SAVED_SUBREAPER_SHIFT |
                                              c->orphan_signal << SAVED_ORPHAN_SIGNAL_SHIFT |
                                              (uint32_t)c->orphan_group << SAVED_ORPHAN_GROUP_SHIFT,
                             .stop_changes = c->stop_changes,
                             .stop_signal = c->stop_signal,
                             .is_first = c->serial == c->home,
                             .ended = c->state == CHILD_ENDED,
                             .root = c->root,
                             .attached = c->attached,
                             .owned = c->owned,
                             .keep = c->keep,
                             .change_unreported = c->change_unreported,
                             .fenced = c->fenced};
    memcpy(m.command, c->command, sizeof m.command);
    return m;
}

static err_t save_member(const struct child *first, uint64_t index, struct capture_save_out *out)
{
    static struct saved_member member;
    const struct child *c = index < server_state.end ? child_from(server_state.children + index) : NULL;
    while (c && c->home != first->serial)
        c = child_from((struct child *)c + 1);
    if (!c)
        return E_NOT_FOUND;
    if (c->state == CHILD_PREPARING || c->start_reply || c->terminating || c->core_partner)
        return E_AGAIN;
    if (child_part_in_trace(c) == IS_TRACEE)
        return CAPTURE_REFUSE(out, "is being traced by a debugger");
    if (child_part_in_trace(c) == IS_TRACER)
        return CAPTURE_REFUSE(out, "traces a process");
    if (c->terminal || c->signals)
        return CAPTURE_REFUSE(out, "uses a terminal");
    if (c->stops || child_is_watched(c))
        return CAPTURE_REFUSE(out, "watches a process with control.watch");
    member = describe(c);
    CAPTURE_RECORD(out, &member);
    out->next = child_index(c) + 1;
    out->related = c->budget;
    return E_OK;
}

static err_t save_reference(const struct child *first, const struct child *c, struct capture_save_out *out)
{
    static struct saved_process_handle saved;
    if (c && child_is_shown(c) && c->home != first->serial)
        return CAPTURE_REFUSE(out, "has a pidfd for a process outside the task");
    saved = (struct saved_process_handle){BADGE_REFERENCE | BADGE_FOUND, c && child_is_shown(c) ? c->serial : 0,
                                          first->user};
    CAPTURE_RECORD(out, &saved);
    return E_OK;
}

static err_t save_handle(const struct child *first, uint64_t badge, struct capture_save_out *out)
{
    static struct saved_process_handle saved;
    const struct child *c = child_by_badge(badge);
    if (badge & BADGE_REFERENCE)
        return save_reference(first, reference_target(badge), out);
    if (badge & WATCH_SET_BADGE)
        return CAPTURE_REFUSE(out, "has watched a pidfd with epoll");
    if (badge & BADGE_SHARED)
        return CAPTURE_REFUSE(out, "has a shared mapping of another node's file");
    /* A new child has its parent's own handle until it first runs, and the parent can be gone by then. */
    const bool is_of_former_parent = !c && badge & BADGE_SELF;
    if (badge & ~KIND_BITS && !is_of_former_parent && (!c || c->home != first->serial))
        return CAPTURE_REFUSE(out, "has a handle to a process outside the task");
    saved = (struct saved_process_handle){badge & KIND_BITS, c ? c->serial : 0, badge_user(badge)};
    CAPTURE_RECORD(out, &saved);
    return E_OK;
}

uint64_t child_share(const struct child *first)
{
    struct handle_info budget = {.serial = first->budget_serial};
    if (first->budget)
        (void)os_handle_info(first->budget, &budget);
    return budget.serial ? budget.serial << SHARE_ID_SHIFT | SHARE_IS_BATCH : 0;
}

static err_t save_share(const struct child *first, uint64_t wanted, struct capture_save_out *out)
{
    out->next = wanted ? 0 : child_share(first);
    for (const struct child *c = wanted ? child_from(server_state.children) : NULL; c && !out->next;
         c = child_from((struct child *)c + 1))
        if (c->root && c->budget && child_share(c) == wanted)
            out->next = wanted;
    return out->next ? E_OK : E_NOT_FOUND;
}

static err_t serve_save(struct request *r, const struct capture_save_in *in, struct capture_save_out *out)
{
    struct child *first;
    const err_t err = first_of(r, in->authority, &first);
    if (in->what == SAVED_SHARE && first && err != E_NO_RIGHT)
        return save_share(first, in->subject, out);
    if (err)
        return err;
    if (in->what == SAVED_MEMBER)
        return save_member(first, in->index, out);
    if (in->what != SAVED_PROCESS_HANDLE)
        return E_BAD_MESSAGE;
    return save_handle(first, in->subject, out);
}

/* ---- loading ---- */

static err_t load_task(struct child *first, bool is_movable, struct capture_load_out *out)
{
    err_t err = E_BUSY;
    if (first->state == CHILD_PREPARING && !first->budget)
        err = child_make_budget(first);
    if (is_movable)
        first->home = first->serial;
    out->made = first->budget;
    return err;
}

static void take_relations(struct child *c, const struct saved_member *m)
{
    c->pid = m->pid;
    c->parent = m->parent;
    c->group = m->group;
    c->session = m->session;
    c->fenced = m->fenced;
    c->child_options = (uint8_t)m->child_options;
    c->subreaper = (uint8_t)(m->child_options >> SAVED_SUBREAPER_SHIFT);
    c->orphan_signal = (uint8_t)(m->child_options >> SAVED_ORPHAN_SIGNAL_SHIFT);
    c->orphan_group = (uint8_t)(m->child_options >> SAVED_ORPHAN_GROUP_SHIFT);
    c->stop_changes = m->stop_changes;
    c->stop_signal = m->stop_signal;
    c->change_unreported = m->change_unreported;
    strncpy(c->command, m->command, sizeof c->command - 1);
}

/* The first process keeps the limits and the owner that it was prepared with. */
static void take_state(struct child *c, const struct saved_member *m)
{
    ASSERT(!c->budget && !c->tree); /* the entry is new, so no Budget has other limits or another owner */
    child_set_user(c, m->user, c->is_beyond_share);
    c->root = m->root;
    c->attached = m->attached;
    c->owned = m->owned;
    c->keep = m->keep;
    c->memory_bytes = m->memory_bytes;
    c->priority = m->priority;
    c->tree_flags = m->tree_flags;
    c->cpu_millis = m->cpu_millis;
    c->cause = m->cause;
    c->code = m->code;
    c->detail = m->ended ? m->detail : 0;
    c->cpu_ns = m->cpu_ns;
    c->peak_bytes = m->peak_bytes;
}

/* A member that has not ended stays CHILD_CREATED until SAVED_STARTED. */
static err_t load_member(struct child *first, const struct saved_member *m, struct capture_load_out *out)
{
    struct child *tree = member_of(first, m->tree);
    if ((first->user != OWNER_ADMIN && m->user != first->user) || (!m->is_first && !m->ended && !tree))
        return E_ACCESS;
    struct child *c = first;
    if (!m->is_first)
        c = child_add(m->ended ? CHILD_ENDED : CHILD_CREATED, 0);
    if (!c)
        return E_FULL;
    take_relations(c, m);
    c->memory_kills = m->ended ? 0 : (uint32_t)m->detail;
    if (m->is_first) {
        preparation_free(c);
        c->state = CHILD_CREATED;
        c->peak_bytes = c->memory_kills ? m->peak_bytes : 0;
    } else {
        take_state(c, m);
        c->home = first->serial;
        c->tree = tree;
    }
    if (c->tree)
        c->tree->members++;
    err_t err = E_OK;
    if (c->tree && !c->budget)
        err = child_make_budget(c);
    *out = (struct capture_load_out){.number = c->serial, .made = c->budget};
    return err;
}

static err_t load_handle(const struct child *first, const struct saved_process_handle *saved,
                         struct capture_load_out *out)
{
    const struct child *c = member_of(first, saved->member);
    const uint64_t kind = saved->kind & KIND_BITS;
    const bool controls = c && !(kind & (BADGE_SELF | BADGE_FOUND));
    out->made_give = true;
    if (saved->kind & BADGE_REFERENCE)
        return reference_mint(c, &out->made);
    if ((saved->member && !c) || (first->user != OWNER_ADMIN && !controls && badge_user(kind) != first->user))
        return E_ACCESS;
    if (c)
        return child_mint(c, kind, &out->made);
    return os_handle_mint(server_state.endpoint, kind, CALLER_RIGHTS, &out->made);
}

static err_t serve_load(struct request *r, const struct capture_load_in *in, struct capture_load_out *out)
{
    struct child *first;
    TRY(first_of(r, in->authority, &first));
    if (in->what == SAVED_TASK)
        return load_task(first, in->subject == 0, out);
    if (in->what == SAVED_DEPARTURE) {
        first->departing = true;
        return E_OK;
    }
    if (in->what == SAVED_MEMBER && in->record_length == sizeof(struct saved_member))
        return load_member(first, in->record, out);
    if (in->what == SAVED_PROCESS_HANDLE && in->record_length == sizeof(struct saved_process_handle))
        return load_handle(first, in->record, out);
    struct child *c = member_of(first, in->subject);
    if (in->what != SAVED_STARTED || !c || c->state != CHILD_CREATED || !in->related)
        return E_BAD_MESSAGE;
    child_running(c, request_take(r, in->related));
    child_check_soon(c);
    return E_OK;
}

const struct capture_server capture_handlers = {.save = serve_save, .load = serve_load};

void saved_abandon(const struct child *first)
{
    ASSERT(first->state == CHILD_ENDED && first->home == first->serial);
    for_each_child(c)
    {
        if (c == first || c->home != first->serial || c->state == CHILD_RUNNING)
            continue;
        c->parent = 0;
        c->owned = c->keep = false;
        if (c->state == CHILD_CREATED)
            child_kill(c, SIGNAL_KILL);
        else
            child_forget_if_unwanted(c);
    }
}
