/* The control service: one child, named by the caller's badge. */
#include "process.h"

#include <abi/confinement.h>
#include <abi/launch.h>
#include <idl/cluster.h>
#include <os/capture.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

#define READ_MS 2000u

static struct child *child_of(const struct request *r)
{
    return r->badge & BADGE_SELF ? NULL : child_by_badge(r->badge);
}

/* The child, if it is still being prepared and the caller is who prepares it. */
static err_t preparing(const struct request *r, struct child **out)
{
    *out = child_of(r);
    if (!*out)
        return E_GONE;
    if (r->badge & BADGE_FOUND)
        return E_ACCESS;
    return (*out)->state == CHILD_PREPARING ? E_OK : E_BUSY;
}

static err_t handle_arguments(struct request *r, const struct control_arguments_in *in,
                              struct control_arguments_out *out)
{
    struct child *c;
    err_t err = preparing(r, &c);
    return err ? err : words_append(c->preparation, in->strings, in->strings_length, in->argc, in->envc);
}

static err_t handle_give(struct request *r, const struct control_give_in *in, struct control_give_out *out)
{
    struct child *c;
    err_t err = preparing(r, &c);
    if (err)
        return err;
    if (in->slot <= STARTUP_BUDGET || in->slot >= STARTUP_HANDLES)
        return E_RANGE;
    handle_t *slot = &c->preparation->handles[in->slot];
    if (*slot)
        os_handle_close(*slot);
    *slot = request_take(r, in->object);
    return E_OK;
}

static err_t handle_limits(struct request *r, const struct control_limits_in *in, struct control_limits_out *out)
{
    struct child *c;
    err_t err = preparing(r, &c);
    if (err)
        return err;
    if (in->priority > PRIORITY_NORMAL || in->memory_bytes > 1ull << 40)
        return E_RANGE;
    if (in->memory_bytes)
        c->memory_bytes = (in->memory_bytes + PAGE_BYTES - 1) & ~(PAGE_BYTES - 1);
    c->priority = in->priority;
    return E_OK;
}

bool child_is_barred(const struct child *c)
{
    uint32_t bytes;
    char value[8];
    if (!c->owner_node || !user_is_account(c->user) || (c->tree && c->tree->tree_flags & TREE_TASK))
        return false;
    return cluster_get_local(os_startup_handle(STARTUP_CLUSTER), os_deadline_ms(READ_MS), CONFINEMENT_KEY, NULL, value,
                             sizeof value, &bytes) == E_OK;
}

/* A step joins its task only after process.prepare, so a watched task is judged at the start. */
static bool caller_may_start(const struct request *r, const struct child *c)
{
    struct task_mark home = {0};
    if (!journal_is_of_watched(request_any_mark(r).journal))
        return true;
    if (c->tree)
        (void)os_capture(os_startup_handle(STARTUP_SYSTEM), OP_CAPTURE_MARK, c->tree->budget, (uint64_t)&home, false,
                         0);
    return reply_may_reach(r->reply, REACH_WORK, home.task);
}

static err_t handle_start(struct request *r, const struct control_start_in *in, struct control_start_out *out)
{
    struct child *c;
    struct image image;
    err_t err = preparing(r, &c);
    if (err)
        return err;
    if (child_is_barred(c))
        return E_ACCESS;
    if (!caller_may_start(r, c))
        return E_INTERRUPTED;
    bool reports = !c->preparation->handles[STARTUP_CONTROL]; /* bin/loader needs this server's endpoint for that */
    if (bundle_program(c->preparation->path, &image))
        return child_start(c, &image);
    if (!c->preparation->handles[STARTUP_NAMES])
        return E_NO_ENTRY;
    err = child_start_loader(c);
    if (err || !reports)
        return err;
    c->start_reply = request_keep(r);
    return REPLY_LATER;
}

static err_t handle_start_with(struct request *r, const struct control_start_with_in *in,
                               struct control_start_with_out *out)
{
    err_t err = handle_give(r, &(struct control_give_in){.slot = in->first_slot, .object = in->first}, NULL);
    if (!err)
        err = handle_give(r, &(struct control_give_in){.slot = in->second_slot, .object = in->second}, NULL);
    return err ? err : handle_start(r, NULL, NULL);
}

static err_t await_end(struct request *r, enum end_question question, struct control_conclusion_out *out)
{
    struct child *c = child_of(r);
    if (!c || c->state == CHILD_PREPARING)
        return c ? E_BUSY : E_GONE;
    if (c->state != CHILD_ENDED)
        return waiter_add(c, r, question);
    *out = child_conclusion(c);
    c->keep = false;
    child_forget_if_unwanted(c);
    return E_OK;
}

static err_t handle_wait(struct request *r, const struct control_wait_in *in, struct control_wait_out *out)
{
    struct control_conclusion_out end = {0};
    err_t err = await_end(r, ASKS_END, &end);
    *out = (struct control_wait_out){end.cause, end.code, end.detail};
    return err;
}

static err_t handle_outcome(struct request *r, const struct control_outcome_in *in, struct control_outcome_out *out)
{
    struct control_conclusion_out end = {0};
    err_t err = await_end(r, ASKS_OUTCOME, &end);
    *out = (struct control_outcome_out){end.cause, end.code, end.detail, end.peak_bytes, end.cpu_ns};
    return err;
}

static err_t handle_conclusion(struct request *r, const struct control_conclusion_in *in,
                               struct control_conclusion_out *out)
{
    return r->badge & BADGE_FOUND ? E_ACCESS : await_end(r, ASKS_CONCLUSION, out);
}

static err_t handle_kill(struct request *r, const struct control_kill_in *in, struct control_kill_out *out)
{
    struct child *c = child_of(r);
    return !c ? E_GONE : caller_may_disturb(r, c) ? child_kill(c, in->code) : E_ACCESS;
}

static err_t handle_watch(struct request *r, const struct control_watch_in *in, struct control_watch_out *out)
{
    struct child *c = child_of(r);
    if (!c)
        return E_GONE;
    if (c->state == CHILD_ENDED)
        return os_signal(in->notification, in->bits);
    err_t err = watch_add(c, in->notification, in->bits);
    if (!err)
        request_take(r, in->notification);
    return err;
}

static err_t handle_detach(struct request *r, const struct control_detach_in *in, struct control_detach_out *out)
{
    struct child *c = child_of(r);
    if (!c || r->badge & BADGE_FOUND)
        return c ? E_ACCESS : E_GONE;
    c->attached = false;
    if (c->state == CHILD_RUNNING)
        child_save(c);
    return E_OK;
}

static err_t handle_tree(struct request *r, const struct control_tree_in *in, struct control_tree_out *out)
{
    struct child *c;
    err_t err = preparing(r, &c);
    if (err || (in->flags & ~(uint32_t)(TREE_CONTAINED | TREE_LEASED | TREE_RENEWED | TREE_TASK | TREE_VISITOR)))
        return err ? err : E_INVALID;
    c->tree_flags = in->flags;
    c->cpu_millis = in->cpu_millis;
    if (r->remote && c->attached && in->group && in->session) {
        c->group = in->group;
        c->session = in->session;
        c->origin = (uint32_t)r->sender_node;
    }
    handle_t *names = &c->preparation->handles[STARTUP_NAMES];
    return in->flags & TREE_TASK && !*names ? lookup_for(r, "names", names) : E_OK;
}

/* It keeps its group and session. It cannot leave a tree that runs under a lock or lease, or enter one that moves. */
static err_t handle_join(struct request *r, const struct control_join_in *in, struct control_join_out *out)
{
    struct child *c, *task = child_by_id(in->process_id);
    const err_t err = preparing(r, &c);
    if (err)
        return err;
    if (!task || task->state != CHILD_RUNNING || !(task->tree_flags & TREE_TASK))
        return E_NOT_FOUND;
    if (task->user != c->user)
        return E_ACCESS;
    if (child_is_within(c, task))
        return E_OK;
    if (c->budget || c->members || c->fenced || c->home || task->home)
        return E_NOT_SUPPORTED;
    struct child *left = c->tree;
    c->tree = task;
    c->fenced = task->fenced;
    task->members++;
    if (left)
        left->members--;
    child_forget_if_unwanted(left);
    return E_OK;
}

static err_t handle_signal(struct request *r, const struct control_signal_in *in, struct control_signal_out *out)
{
    struct child *root = child_of(r);
    uint32_t n = in->number;
    if (!root || n >= SIGNAL_CANCEL)
        return root ? E_INVALID : E_GONE;
    if (!caller_may_disturb(r, root))
        return E_ACCESS;
    if (n && child_is_departing(root))
        return E_AGAIN;
    if (n == SIGNAL_CONT || n == SIGNAL_STOP || n == SIGNAL_TSTP || n == SIGNAL_TTIN || n == SIGNAL_TTOU)
        root->stop_ordered = n != SIGNAL_CONT;
    for_each_child(c)
    {
        if (c->group == root->group && child_is_within(c, root))
            child_signal(c, n, 0);
    }
    return E_OK;
}

static err_t check_tree_signal(const struct request *r, const struct child *root, uint32_t number)
{
    if (!root || r->badge & BADGE_FOUND)
        return root ? E_ACCESS : E_GONE;
    if (!number || number >= SIGNAL_CANCEL)
        return E_INVALID;
    return child_is_departing(root) ? E_AGAIN : E_OK;
}

static bool catches(const struct child *c, uint32_t number)
{
    struct process_state state;
    return os_control(c->process, OP_PROCESS_STATE, (uint64_t)&state, 0, 0, 0).err == E_OK &&
           state.caught & SIGNAL_BIT(number);
}

static err_t handle_notify_descendants(struct request *r, const struct control_notify_descendants_in *in,
                                       struct control_notify_descendants_out *out)
{
    struct child *root = child_of(r);
    const err_t err = check_tree_signal(r, root, in->number);
    if (err)
        return err;
    for_each_child(c)
    {
        if (c->state == CHILD_RUNNING && c != root && child_is_within(c, root) && catches(c, in->number))
            child_signal(c, in->number, 0);
    }
    return E_OK;
}

static err_t handle_signal_tree(struct request *r, const struct control_signal_tree_in *in,
                                struct control_signal_tree_out *out)
{
    struct child *root = child_of(r);
    const err_t err = check_tree_signal(r, root, in->number);
    if (err)
        return err;
    for_each_child(c)
    {
        if (c->state == CHILD_RUNNING && child_is_within(c, root) && (c == root ? in->itself : in->descendants))
            child_signal(c, in->number, 0);
    }
    return E_OK;
}

static err_t handle_terminate(struct request *r, const struct control_terminate_in *in,
                              struct control_terminate_out *out)
{
    struct child *root = child_of(r);
    if (!root || r->badge & BADGE_FOUND)
        return root ? E_ACCESS : E_GONE;
    if (in->number >= SIGNAL_CANCEL || !(root->tree_flags & TREE_CONTAINED))
        return E_INVALID;
    root->terminating |= in->number != 0;
    for_each_child(c)
    {
        if (c->state != CHILD_RUNNING || !child_is_within(c, root))
            continue;
        out->running++;
        if (in->number)
            child_signal(c, in->number, 0);
        if (in->number && c->stop_signal)
            child_signal(c, SIGNAL_CONT, 0);
    }
    return E_OK;
}

/* After this server's restart, the job server has to find its suspended tasks again. */
static err_t run_until(const struct request *r, uint64_t deadline)
{
    const struct child *c = child_of(r);
    if (!c || (r->badge & BADGE_FOUND && badge_user(r->badge) != OWNER_ADMIN))
        return c ? E_ACCESS : E_GONE;
    if (!c->budget)
        return c->state == CHILD_ENDED ? E_GONE : E_BUSY;
    return os_control(c->budget, OP_BUDGET_FREEZE, deadline, 0, 0, 0).err;
}

static err_t handle_freeze(struct request *r, const struct control_freeze_in *in, struct control_freeze_out *out)
{
    const err_t err = run_until(r, in->frozen ? DEADLINE_POLL : DEADLINE_NEVER);
    if (!err && !in->frozen)
        child_of(r)->departing = false;
    return err;
}

static err_t handle_renew(struct request *r, const struct control_renew_in *in, struct control_renew_out *out)
{
    return run_until(r, os_deadline_ms(TREE_RENEWAL_MS));
}

static err_t handle_usage(struct request *r, const struct control_usage_in *in, struct control_usage_out *out)
{
    struct budget_info info;
    const struct child *c = child_of(r);
    if (!c)
        return E_GONE;
    if (os_control(c->budget, OP_BUDGET_INFO, (uint64_t)&info, 0, 0, 0).err)
        *out = (struct control_usage_out){0, c->peak_bytes, c->cpu_ns};
    else
        *out = (struct control_usage_out){info.used_bytes, info.peak_bytes,
                                          os_control(c->budget, OP_BUDGET_CPU, 0, 0, 0, 0).value};
    return E_OK;
}

static err_t handle_memory_kills(struct request *r, const struct control_memory_kills_in *in,
                                 struct control_memory_kills_out *out)
{
    const struct child *c = child_of(r);
    out->count = c ? c->memory_kills : 0;
    return c ? E_OK : E_GONE;
}

static bool copy_root(const struct child *c, handle_t *root_out)
{
    struct startup startup;
    if (c->state != CHILD_RUNNING || !child_read(c, STARTUP_VA, &startup, sizeof startup) ||
        !startup.handles[STARTUP_ROOT])
        return false;
    const struct sys_result r =
        os_control(c->process, OP_PROCESS_GRANT, startup.handles[STARTUP_ROOT], RIGHTS_ALL, 1, 0);
    if (r.err)
        return false;
    os_handle_close(*root_out);
    *root_out = (handle_t)r.value;
    return true;
}

static err_t handle_root(struct request *r, const struct control_root_in *in, struct control_root_out *out)
{
    const struct child *first = child_of(r), *oldest = NULL;
    if (!first || r->remote || (r->badge & BADGE_FOUND && badge_user(r->badge) != OWNER_ADMIN))
        return first ? E_ACCESS : E_GONE;
    out->root_give = true;
    if (copy_root(first, &out->root))
        return E_OK;
    for_each_child(c)
    {
        if (child_is_within(c, first) && c->user == first->user && (!oldest || c->serial < oldest->serial) &&
            copy_root(c, &out->root))
            oldest = c;
    }
    return oldest ? E_OK : E_NOT_FOUND;
}

static err_t handle_stops(struct request *r, const struct control_stops_in *in, struct control_stops_out *out)
{
    struct child *c = child_of(r);
    if (!c || c->state == CHILD_ENDED || c->stops)
        return c && c->stops ? E_BUSY : E_GONE;
    if (!caller_may_disturb(r, c))
        return E_ACCESS;
    c->stops = request_take(r, in->notification);
    return c->stop_signal ? os_signal(c->stops, SIGNAL_BIT(c->stop_signal)) : E_OK;
}

const struct control_server control_handlers = {.arguments = handle_arguments,
                                                .give = handle_give,
                                                .limits = handle_limits,
                                                .start = handle_start,
                                                .start_with = handle_start_with,
                                                .conclusion = handle_conclusion,
                                                .wait = handle_wait,
                                                .kill = handle_kill,
                                                .watch = handle_watch,
                                                .detach = handle_detach,
                                                .tree = handle_tree,
                                                .join = handle_join,
                                                .root = handle_root,
                                                .signal = handle_signal,
                                                .terminate = handle_terminate,
                                                .signal_tree = handle_signal_tree,
                                                .notify_descendants = handle_notify_descendants,
                                                .freeze = handle_freeze,
                                                .usage = handle_usage,
                                                .memory_kills = handle_memory_kills,
                                                .outcome = handle_outcome,
                                                .renew = handle_renew,
                                                .stops = handle_stops};
