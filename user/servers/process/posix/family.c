/* Parents and children: fork, posix_spawn and waitpid. The parent builds the Process itself, on a Budget from here.
 *
 * 1. A child is CHILD_CREATED from `create` until `attach`. It cannot be waited for then, and it ends with its parent.
 * 2. An ended child keeps its entry while `parent` is set. Reporting its end clears that, so it is reported once.
 * 3. The usage of a child is added to its parent's when the end is reported, as on Linux.
 * 4. An orphan goes to the nearest subreaper, or else to nobody.
 * 5. A pid means something only among the processes of one `home`. */
#include "process.h"

#include <abi/core.h>
#include <abi/traced.h>
#include <base/assert.h>
#include <base/compare.h>
#include <os/syscall.h>

static bool is_process(handle_t handle, struct handle_info *info)
{
    return os_handle_info(handle, info) == E_OK && info->type == OBJECT_PROCESS && (info->rights & RIGHT_MANAGE);
}

err_t serve_introduce(struct request *r, const struct process_introduce_in *in, struct process_introduce_out *out)
{
    struct handle_info info;
    uint64_t id = 0;
    if (!is_process(in->process, &info))
        return E_ACCESS;
    struct child *c = child_by_serial(pid_serial(in->pid));
    for_each_child(moved)
    {
        if (moved->home && moved->pid == in->pid && moved->kernel_serial == (uint32_t)info.serial)
            c = moved;
    }
    if (c && c->kernel_serial != (uint32_t)info.serial)
        return E_ACCESS;
    if (!c) {
        if (services_number(PROCESS_ID(own_node(), info.serial), &id) || PROCESS_ID_SERIAL(id) != in->pid)
            return E_ACCESS;
        c = child_add(CHILD_CREATED, in->pid);
        if (!c)
            return E_FULL;
        child_running(c, request_take(r, in->process));
    }
    out->self_give = true;
    return child_mint(c, BADGE_SELF | badge_of_user(c->user == OWNER_ADMIN ? caller_user(r) : c->user), &out->self);
}

err_t serve_create(struct request *r, const struct process_create_in *in, struct process_create_out *out)
{
    struct child *parent = child_calling(r);
    if (!parent || parent->state != CHILD_RUNNING)
        return E_ACCESS;
    bool is_beyond_share;
    if (!caller_may_add_process(r, &is_beyond_share) || server_state.count >= in->process_limit)
        return E_AGAIN;
    struct child *c = child_add(CHILD_CREATED, 0);
    if (!c)
        return E_AGAIN;
    child_inherit(c, parent);
    child_set_user(c, caller_user(r), is_beyond_share);
    c->parent = parent->pid;
    c->child_options = parent->child_options;
    err_t err = child_make_budget(c);
    if (!err)
        err = child_mint(c, BADGE_SELF | badge_of_user(c->user), &out->self);
    if (err) {
        child_kill(c, SIGNAL_KILL);
        return err;
    }
    out->self_give = true;
    out->budget = c->budget;
    out->pid = c->pid;
    return E_OK;
}

err_t serve_attach(struct request *r, const struct process_attach_in *in, struct process_attach_out *out)
{
    struct handle_info info;
    struct child *c = child_calling(r);
    if (!c || c->state != CHILD_CREATED || !is_process(in->process, &info))
        return E_BUSY;
    child_running(c, request_take(r, in->process));
    group_listen(c);
    err_t err = os_control(in->thread, OP_THREAD_START, 0, 0, 0, 0).err;
    if (err) {
        c->parent = 0;
        child_kill(c, SIGNAL_KILL);
    }
    return err;
}

err_t serve_child_options(struct request *r, const struct process_child_options_in *in,
                          struct process_child_options_out *out)
{
    struct child *c = child_calling(r);
    if (c)
        c->child_options = in->options & (CHILDREN_NO_ZOMBIES | CHILDREN_NO_STOP_SIGNAL);
    return c ? E_OK : E_ACCESS;
}

err_t serve_option(struct request *r, const struct process_option_in *in, struct process_option_out *out)
{
    struct child *c = child_calling(r);
    if (!c)
        return E_ACCESS;
    uint8_t *const options[] = {[OPTION_SUBREAPER] = &c->subreaper,
                                [OPTION_ORPHAN_SIGNAL] = &c->orphan_signal,
                                [OPTION_ORPHAN_GROUP] = &c->orphan_group};
    if (!in->option || in->option >= sizeof options / sizeof *options || in->value >= SIGNAL_COUNT ||
        in->value == SIGNAL_CANCEL)
        return E_INVALID;
    uint8_t *option = options[in->option];
    out->before = *option;
    if (in->set) {
        *option = (uint8_t)in->value;
        child_save(c);
    }
    return E_OK;
}

/* ---- waiting ---- */

static bool is_meant(const struct child *c, const struct child *parent, int64_t which)
{
    if (c->parent != parent->pid || c->home != parent->home || c->state == CHILD_CREATED)
        return false;
    if (which > 0)
        return c->pid == which;
    return which == -1 || (which == 0 ? c->group == parent->group : -(int64_t)c->group == which);
}

static struct process_wait_out change_of(const struct child *c)
{
    ASSERT(c->state != CHILD_FREE);
    if (c->state == CHILD_ENDED)
        return (struct process_wait_out){c->pid, c->cause, c->code, c->cpu_ns, c->peak_bytes};
    return (struct process_wait_out){
        .pid = c->pid, .cause = c->stop_signal ? CHANGE_STOPPED : CHANGE_CONTINUED, .code = c->stop_signal};
}

static bool has_report(const struct child *c, uint32_t options)
{
    if (c->state == CHILD_ENDED)
        return options & WAIT_ENDED;
    return c->change_unreported && (options & (c->stop_signal ? WAIT_STOPPED : WAIT_CONTINUED));
}

static void mark_reported(struct child *c, struct child *parent)
{
    ASSERT(c->parent == parent->pid && c->home == parent->home);
    c->change_unreported = false;
    if (c->state != CHILD_ENDED)
        return;
    parent->cpu_ns += c->cpu_ns;
    parent->host_ns += c->host_ns;
    parent->faults += c->faults;
    if (c->peak_bytes > parent->peak_bytes)
        parent->peak_bytes = c->peak_bytes;
    c->parent = 0;
    child_forget_if_unwanted(c);
}

/* As on Linux, it includes the children that the process has waited for. `strace -c` reads it at every stop. */
static struct ended_usage usage_to_report(const struct child *c, uint32_t options)
{
    struct process_usage own = {0};
    if (c->state == CHILD_ENDED)
        return child_usage(c);
    if (!(options & WAIT_TELL_RUNNING_USAGE))
        return (struct ended_usage){0};
    (void)os_control(c->process, OP_PROCESS_USAGE, (uint64_t)&own, true, 0, 0);
    return (struct ended_usage){c->cpu_ns + own.cpu_ns, c->host_ns + own.host_ns, c->faults + own.faults,
                                larger(c->peak_bytes, own.peak_bytes)};
}

static err_t collect(struct child *parent, const struct process_wait_in *in, struct process_wait_out *out,
                     struct ended_usage *usage_out)
{
    const struct child *traced = NULL;
    err_t err = tracees_collect(parent, in, out, &traced);
    if (traced)
        *usage_out = usage_to_report(traced, in->options);
    if (!err)
        return E_OK;
    for_each_child(c)
    {
        if (!is_meant(c, parent, in->which))
            continue;
        err = E_AGAIN;
        if (!has_report(c, in->options))
            continue;
        *out = change_of(c);
        if (c->dumped && c->state == CHILD_ENDED && (in->options & WAIT_TELL_DUMPED))
            out->code |= CODE_DUMPED;
        *usage_out = usage_to_report(c, in->options);
        if (!(in->options & WAIT_KEEP))
            mark_reported(c, parent);
        return E_OK;
    }
    return err;
}

static struct process_collect_out collected(const struct process_wait_out *change, const struct ended_usage *usage)
{
    return (struct process_collect_out){.pid = change->pid,
                                        .cause = change->cause,
                                        .code = change->code,
                                        .usage = usage,
                                        .usage_length = sizeof *usage};
}

bool family_answer(struct child *parent, const struct process_wait_in *in, bool with_usage, handle_t reply)
{
    struct process_wait_out change = {0};
    struct ended_usage usage = {0};
    const err_t err = collect(parent, in, &change, &usage);
    const struct process_collect_out whole = collected(&change, &usage);
    if (err == E_AGAIN)
        return false;
    if (with_usage)
        process_collect_reply(reply, err, &whole);
    else
        process_wait_reply(reply, err, &change);
    return true;
}

static err_t collect_or_wait(struct request *r, const struct process_wait_in *in, struct process_wait_out *out,
                             struct ended_usage *usage_out, bool with_usage)
{
    struct child *parent = child_calling(r);
    err_t err = E_NO_CHILD;
    if (parent)
        err = collect(parent, in, out, usage_out);
    if (err != E_AGAIN)
        return err;
    if (in->options & WAIT_POLL)
        return E_OK;
    return parent_waiter_add(parent, r, in, with_usage);
}

err_t serve_wait(struct request *r, const struct process_wait_in *in, struct process_wait_out *out)
{
    return collect_or_wait(r, in, out, &(struct ended_usage){0}, false);
}

err_t serve_collect(struct request *r, const struct process_collect_in *in, struct process_collect_out *out)
{
    static struct ended_usage usage;
    struct process_wait_out change = {0};
    usage = (struct ended_usage){0};
    const err_t err = collect_or_wait(r, &(struct process_wait_in){in->which, in->options}, &change, &usage, true);
    *out = collected(&change, &usage);
    return err;
}

static void tell_parent(struct child *c)
{
    struct child *parent = child_by_pid(c, c->parent);
    struct process_wait_out change = change_of(c);
    if (!parent)
        return;
    if (c->state == CHILD_ENDED && (parent->child_options & CHILDREN_NO_ZOMBIES))
        c->parent = 0;
    if (c->state == CHILD_ENDED || !(parent->child_options & CHILDREN_NO_STOP_SIGNAL))
        child_signal(parent, SIGNAL_CHLD, SIGNAL_DETAIL(c->pid, change.cause << 8 | (change.code & 0xff)));
    parent_waiters_retry(parent);
}

void family_check_stop(struct child *c)
{
    ASSERT(c->state == CHILD_RUNNING);
    struct process_state state;
    if (os_control(c->process, OP_PROCESS_STATE, (uint64_t)&state, 0, 0, 0).err)
        return;
    if (signal_is_crash(state.stop_signal))
        crash_noticed(c, state.stop_signal);
    if (c->crash_signal || state.stop_changes == c->stop_changes)
        return;
    c->stop_changes = state.stop_changes;
    c->stop_signal = state.stop_signal;
    c->change_unreported = !tracees_stop_changed(c);
    if (c->stops && c->stop_signal && !c->stop_ordered)
        os_signal(c->stops, SIGNAL_BIT(c->stop_signal));
    tell_parent(c);
}

/* The nearest ancestor that has asked for orphans, or NULL. A process can write its own note, so after a restart of
 * this server the chain may be a cycle. */
static const struct child *find_subreaper(const struct child *c)
{
    for (uint32_t steps = 0; steps < server_state.count; steps++) {
        c = child_by_pid(c, c->parent);
        if (!c)
            break;
        if (c->subreaper && c->state == CHILD_RUNNING)
            return c;
    }
    return NULL;
}

static void signal_orphan(const struct child *leader, uint64_t detail)
{
    child_signal(leader, leader->orphan_signal, detail);
    if (!leader->orphan_group)
        return;
    for_each_child(c)
    {
        if (c != leader && c->state == CHILD_RUNNING && c->group == leader->pid && c->home == leader->home &&
            c->user == leader->user && !child_is_service(c))
            child_signal(c, leader->orphan_signal, detail);
    }
}

static void orphan(struct child *c, const struct child *parent)
{
    c->parent = 0;
    if (c->state == CHILD_CREATED) {
        child_kill(c, SIGNAL_KILL);
        return;
    }
    const struct child *subreaper = find_subreaper(parent);
    c->parent = subreaper ? subreaper->pid : 0;
    signal_orphan(c, SIGNAL_DETAIL(parent->pid, 0));
    if (c->stop_signal && c->group != parent->group && c->session == parent->session) { /* nobody would continue it */
        child_signal(c, SIGNAL_HUP, 0);
        child_signal(c, SIGNAL_CONT, 0);
    }
    child_save(c);
    if (c->state == CHILD_ENDED)
        end_save(c);
    if (subreaper && c->state == CHILD_ENDED)
        tell_parent(c);
    if (c->state != CHILD_FREE)
        child_forget_if_unwanted(c);
}

void family_ended(struct child *ended)
{
    ASSERT(ended->state == CHILD_ENDED && ended->members); /* or its entry could go while the others are told */
    for_each_child(c)
    {
        if (c->parent == ended->pid && c->home == ended->home)
            orphan(c, ended);
    }
    tell_parent(ended);
}
