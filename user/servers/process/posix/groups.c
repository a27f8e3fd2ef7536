/* Process groups, sessions, controlling terminals and sending signals.
 *
 * 1. A group or session is the set of entries with its number and one `home`. It has no entry of its own.
 * 2. A terminal signals a group through one Notification for each user in it. A process listens to at most one.
 * 3. A task that is departing gets no signal, because its checkpoint would lack it. The sender gets E_AGAIN. */
#include "nominal_ids.h"

#include <base/assert.h>
#include <os/syscall.h>

bool child_is_in_group(const struct child *c, uint32_t group, const struct child *viewer)
{
    return c->group == group && c->home == (viewer ? viewer->home : 0) &&
           (pid_node(group) || c->origin == (viewer ? viewer->origin : 0));
}

static bool same_session(const struct child *a, const struct child *b)
{
    return a->session == b->session && a->home == b->home && (pid_node(a->session) || a->origin == b->origin);
}

static struct child *group_member(uint32_t group, const struct child *viewer)
{
    for_each_child(c)
    {
        if (child_is_in_group(c, group, viewer))
            return c;
    }
    return NULL;
}

/* ---- signals ---- */

bool child_is_departing(const struct child *c)
{
    const struct child *first = c->home ? child_by_serial(c->home) : NULL;
    return first && first->departing;
}

static err_t deliver(const struct child *c, uint32_t number, uint64_t detail, uint32_t extension)
{
    if (number == SIGNAL_CONT)
        tracees_continued(c);
    return number && c->state == CHILD_RUNNING
               ? os_control(c->process, OP_PROCESS_SIGNAL, number, detail, 0, extension).err
               : E_OK;
}

void child_signal(const struct child *c, uint32_t number, uint64_t detail)
{
    (void)deliver(c, number, detail, 0);
}

/* Only its own session may signal what the supervisor runs. */
bool caller_may_signal(const struct request *r, const struct child *c)
{
    const struct child *sender = child_calling(r);
    return caller_may_disturb(r, c) && (!child_is_service(c) || (sender && same_session(sender, c)));
}

bool caller_may_send(const struct request *r, const struct child *c, uint32_t number)
{
    return caller_may_signal(r, c) &&
           (ids_allow_signal(r, c) || (number == SIGNAL_CONT && same_session(child_calling(r), c)));
}

static err_t absent(uint32_t pid)
{
    return pid_node(pid) && pid_node(pid) != own_node() ? E_NODE_BOUND : E_NOT_FOUND;
}

static err_t signal_one(const struct request *r, const struct process_signal_extended_in *in)
{
    const struct child *c = child_by_pid(child_calling(r), (uint32_t)in->which);
    if (!c || !child_is_wanted(c)) {
        err_t err = absent((uint32_t)in->which);
        return err == E_NOT_FOUND && pid_serial((uint32_t)in->which) < PROCESS_SERIAL_FIRST ? E_ACCESS : err;
    }
    if (!caller_may_send(r, c, in->number))
        return E_ACCESS;
    if (in->number && child_is_departing(c))
        return E_AGAIN;
    /* sigqueue reports a full queue, and kill does not. */
    return deliver(c, in->number, in->detail, in->extension) == E_AGAIN && in->detail & SIGNAL_QUEUED ? E_AGAIN : E_OK;
}

err_t serve_signal_extended(struct request *r, const struct process_signal_extended_in *in,
                            struct process_signal_extended_out *out)
{
    const struct child *sender = child_calling(r);
    if (in->number == SIGNAL_CANCEL || in->number >= SIGNAL_COUNT || in->which > INT32_MAX || in->which < -INT32_MAX ||
        (!sender && in->which == 0))
        return E_INVALID;
    if (in->which > 0)
        return signal_one(r, in);
    uint32_t group = in->which ? (uint32_t)-in->which : sender->group;
    err_t outcome = absent(group);
    bool has_missed = false;
    for_each_child(c)
    {
        bool meant = in->which == -1 ? c != sender && !child_is_service(c) : child_is_in_group(c, group, sender);
        if (!meant || !child_is_wanted(c))
            continue;
        if (caller_may_send(r, c, in->number)) {
            if (in->number && child_is_departing(c))
                has_missed = true;
            else
                (void)deliver(c, in->number, in->detail, in->extension);
            outcome = E_OK;
        } else if (outcome == E_NOT_FOUND && in->which != -1) {
            outcome = E_ACCESS;
        }
    }
    return has_missed ? E_AGAIN : outcome;
}

err_t serve_signal(struct request *r, const struct process_signal_in *in, struct process_signal_out *out)
{
    const struct process_signal_extended_in extended = {.which = in->which, .number = in->number, .detail = in->detail};
    return serve_signal_extended(r, &extended, NULL);
}

/* A tree ends with its root, and a session with a leader that is a service or has a terminal. setsid and nohup
 * exempt a process. So does the normal exit of a detached root, such as the shell of an SSH command. */
void group_hang_up(const struct child *ended)
{
    ASSERT(ended->state == CHILD_ENDED);
    bool whole_session = ended->terminal || child_is_service(ended);
    bool whole_tree = ended->root && (ended->attached || ended->cause != EXIT_EXITED);
    if (!whole_session && !whole_tree)
        return;
    for_each_child(c)
    {
        if (!same_session(c, ended) || !(whole_session || child_is_within(c, ended)))
            continue;
        child_signal(c, SIGNAL_HUP, 0);
        child_signal(c, SIGNAL_CONT, 0);
    }
}

/* ---- signals from a terminal ---- */

/* Different user ids never share a Notification, even in one group. */
static bool listens_with(const struct child *c, uint32_t group, const struct child *peer)
{
    return child_is_in_group(c, group, peer) && c->user == peer->user;
}

static handle_t signals_of(uint32_t group, const struct child *peer)
{
    for_each_child(c)
    {
        if (c->signals && listens_with(c, group, peer))
            return c->signals;
    }
    return HANDLE_NONE;
}

static void listen_to(struct child *c, handle_t signals)
{
    ASSERT(!c->signals);
    if (signals)
        os_handle_dup(signals, RIGHTS_ALL, &c->signals);
    os_control(c->process, OP_PROCESS_GROUP, signals, 0, 0, 0);
}

void group_listen(struct child *c)
{
    if (c->signals)
        os_handle_close(c->signals);
    c->signals = HANDLE_NONE;
    listen_to(c, signals_of(c->group, c));
}

static err_t make_signals(uint32_t group, const struct child *peer)
{
    handle_t signals;
    err_t err = os_create(server_state.jobs_budget, OBJECT_NOTIFICATION, 0, 0, 0, &signals); /* outlives this server */
    if (err)
        return err;
    for_each_child(c)
    {
        if (listens_with(c, group, peer))
            listen_to(c, signals);
    }
    return os_handle_close(signals);
}

err_t serve_group_signals(struct request *r, const struct process_group_signals_in *in,
                          struct process_group_signals_out *out)
{
    const struct child *caller = child_calling(r), *member = caller ? group_member(in->group, caller) : NULL;
    if (!member || !same_session(member, caller))
        return caller && caller->origin && !member ? E_NODE_BOUND : E_ACCESS;
    struct child *leader = child_by_pid(caller, caller->session);
    if (leader && same_session(leader, caller))
        leader->foreground = in->group;
    err_t err = E_OK;
    if (!signals_of(in->group, caller))
        err = make_signals(in->group, caller);
    out->signals_give = true;
    if (err)
        return err;
    return os_handle_dup(signals_of(in->group, caller), RIGHT_SIGNAL | RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO,
                         &out->signals);
}

/* ---- membership ---- */

static void join(struct child *c, uint32_t group)
{
    ASSERT(c->state != CHILD_FREE);
    if (c->group != group) {
        c->group = group;
        group_listen(c);
    }
    child_save(c);
}

err_t serve_identity(struct request *r, const struct process_identity_in *in, struct process_identity_out *out)
{
    const struct child *c = in->pid ? child_by_pid(child_calling(r), in->pid) : child_calling(r);
    if (!c)
        return E_NOT_FOUND;
    *out = (struct process_identity_out){c->parent, c->group, c->session, c->fenced};
    return E_OK;
}

err_t serve_set_group(struct request *r, const struct process_set_group_in *in, struct process_set_group_out *out)
{
    struct child *caller = child_calling(r), *c = in->pid ? child_by_pid(caller, in->pid) : caller;
    if (!caller || !c || (c != caller && (c->parent != caller->pid || c->home != caller->home)))
        return E_NOT_FOUND;
    uint32_t group = in->group ? in->group : c->pid;
    const struct child *member = group == c->pid ? c : group_member(group, c);
    bool in_session = member ? same_session(member, c) : c->origin != 0; /* its members may be on another node */
    if (c->session == c->pid || !same_session(c, caller) || !in_session)
        return E_ACCESS;
    join(c, group);
    return E_OK;
}

err_t serve_new_session(struct request *r, const struct process_new_session_in *in, struct process_new_session_out *out)
{
    struct child *c = child_calling(r);
    if (!c || group_member(c->pid, c))
        return E_ACCESS;
    c->session = c->pid;
    c->origin = 0;
    join(c, c->pid);
    return E_OK;
}

err_t serve_set_terminal(struct request *r, const struct process_set_terminal_in *in,
                         struct process_set_terminal_out *out)
{
    struct child *c = child_calling(r);
    if (!c || c->session != c->pid)
        return E_ACCESS;
    if (c->terminal)
        os_handle_close(c->terminal);
    c->terminal = in->terminal ? request_take(r, in->terminal) : HANDLE_NONE;
    return E_OK;
}

err_t serve_terminal(struct request *r, const struct process_terminal_in *in, struct process_terminal_out *out)
{
    const struct child *c = child_calling(r), *leader = c && !c->origin ? child_by_pid(c, c->session) : NULL;
    struct handle_info info;
    if (!leader || os_handle_info(leader->terminal, &info))
        return E_NOT_FOUND;
    out->terminal_give = true;
    return os_handle_dup(leader->terminal, info.rights, &out->terminal);
}
