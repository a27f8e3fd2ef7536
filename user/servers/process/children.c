/* The table of children. */
#include "process.h"

#include <abi/cluster.h>
#include <abi/launch.h>
#include <abi/paging.h>
#include <idl/cluster.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

uint32_t child_index(const struct child *c)
{
    return (uint32_t)(c - server_state.children);
}

struct child *child_by_serial(uint32_t serial)
{
    for (uint32_t i = 0; i < server_state.end; i++)
        if (server_state.children[i].state != CHILD_FREE && server_state.children[i].serial == serial)
            return &server_state.children[i];
    return NULL;
}

uint64_t child_label(const struct child *c)
{
    if (user_is_account(c->user))
        return (uint64_t)c->user << 32 | LABEL_USER_ROLE | LABEL_ACCOUNT | c->serial;
    return (c->user == OWNER_ADMIN ? 0 : LABEL_USER_ROLE) | c->serial;
}

/* The node's number comes with joining the cluster; before, ids begin with 0. */
uint32_t own_node(void)
{
    struct cluster_status status;
    uint32_t length;
    if (server_state.node == 0 && os_startup_handle(STARTUP_CLUSTER) &&
        cluster_status(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, &status, sizeof status, &length) == E_OK &&
        length == sizeof status)
        server_state.node = status.node;
    return server_state.node;
}

uint64_t child_id(const struct child *c)
{
    return PROCESS_ID(own_node(), c->serial);
}

struct child *child_by_id(uint64_t id)
{
    const process_id_t by_pid = pid_process(PID_OF(id)), meant = id == process_id_for_startup(by_pid) ? by_pid : id;
    return PROCESS_ID_NODE(meant) == own_node() ? child_by_serial(PROCESS_ID_SERIAL(meant)) : NULL;
}

struct child *child_by_pid(const struct child *viewer, uint32_t pid)
{
    for (struct child *c = viewer && viewer->home ? child_from(server_state.children) : NULL; c; c = child_from(c + 1))
        if (c->home == viewer->home && c->pid == pid)
            return c;
    return pid && (pid_node(pid) == 0 || pid_node(pid) == own_node()) ? child_by_serial(pid_serial(pid)) : NULL;
}

static uint64_t badge_of(const struct child *c)
{
    return (child_index(c) + 1) | (uint64_t)c->stamp << BADGE_STAMP_SHIFT;
}

err_t child_mint(const struct child *c, uint64_t kind, handle_t *out)
{
    return os_handle_mint(server_state.endpoint, badge_of(c) | kind, CALLER_RIGHTS, out);
}

struct child *child_by_badge(uint64_t badge)
{
    badge &= ~(BADGE_FOUND | BADGE_SELF | BADGE_USER_ROLE | ACCOUNT_BITS);
    uint32_t index = (uint32_t)badge - 1;
    struct child *c = index < server_state.end ? &server_state.children[index] : NULL;
    return c && c->state != CHILD_FREE && badge_of(c) == badge ? c : NULL;
}

struct child *child_calling(const struct request *r)
{
    struct child *c = r->badge & BADGE_SELF ? child_by_badge(r->badge) : NULL;
    return c && c->state != CHILD_ENDED ? c : NULL;
}

uint32_t caller_user(const struct request *r)
{
    const struct child *c = child_by_badge(r->badge); /* the caller, or a process that it controls */
    if (!r->badge || r->badge & BADGE_USER_ROLE)
        return badge_user(r->badge);
    return c ? c->user : OWNER_UNPROVEN;
}

bool caller_may_disturb(const struct request *r, const struct child *c)
{
    return caller_user(r) == OWNER_ADMIN || caller_user(r) == c->user;
}

bool child_is_within(const struct child *c, const struct child *root)
{
    while (c && c != root)
        c = c->tree;
    return c != NULL;
}

/* ---- beginning ---- */

static void forget_kept(void)
{
    for_each_child(c)
    {
        c->keep &= c->state != CHILD_ENDED;
        child_forget_if_unwanted(c);
    }
}

struct child *child_add(enum child_state state, uint32_t serial)
{
    struct child *c = server_state.children;
    if (server_state.count == server_state.capacity)
        forget_kept();
    if (server_state.count == server_state.capacity)
        return NULL;
    while (c->state != CHILD_FREE)
        c++;
    *c = (struct child){.state = (uint8_t)state,
                        .serial = serial ? serial : serial_take(),
                        .stamp = (uint32_t)(server_state.started % BADGE_STAMPS),
                        .memory_bytes = UINT64_MAX,
                        .priority = PRIORITY_NORMAL};
    c->pid = c->group = c->session = serial ? serial : pid_of_process(child_id(c));
    server_state.count++;
    server_state.started++;
    c->started_ns = os_clock(CLOCK_ID_MONOTONIC_NS);
    if (child_index(c) >= server_state.end)
        server_state.end = child_index(c) + 1;
    return c;
}

struct child *child_make(const char *path, uint32_t flags, uint64_t owner_node)
{
    struct child *c = child_add(CHILD_PREPARING, 0);
    if (!c)
        return NULL;
    c->preparation = preparation_take();
    if (!c->preparation) {
        c->state = CHILD_ENDED;
        child_forget_if_unwanted(c);
        return NULL;
    }
    c->attached = flags & PROCESS_ATTACHED;
    c->owned = c->root = true;
    c->owner_node = owner_node;
    strcpy(c->preparation->path, path);
    const char *name = strrchr(path, '/');
    strncpy(c->command, name ? name + 1 : path, sizeof c->command - 1);
    return c;
}

/* A task that has moved brings pids that this node can give out again. */
static bool pid_is_taken_at_home(const struct child *c)
{
    for_each_child(other)
    {
        if (other != c && other->home == c->home &&
            (other->pid == c->pid || other->group == c->pid || other->session == c->pid))
            return true;
    }
    return false;
}

void child_inherit(struct child *c, struct child *starter)
{
    c->home = starter->home;
    while (c->home && pid_is_taken_at_home(c)) {
        c->serial = serial_take();
        c->pid = c->group = c->session = pid_of_process(child_id(c));
    }
    c->tree = starter->root ? starter : starter->tree;
    if (c->tree)
        c->tree->members++;
    c->fenced = starter->fenced;
    if (c->root && !c->attached)
        return;
    c->group = starter->group;
    c->session = starter->session;
    c->origin = starter->origin;
}

err_t child_make_budget(struct child *c)
{
    uint32_t flags = BUDGET_BY_USE | (c->tree_flags & TREE_CONTAINED ? BUDGET_CONTAINED : 0) |
                     (c->tree_flags & TREE_LEASED ? BUDGET_LEASED : 0);
    err_t err = os_create(c->tree ? c->tree->budget : server_state.jobs_budget, OBJECT_BUDGET, c->memory_bytes,
                          child_label(c), flags, &c->budget);
    if (!err && (c->tree_flags & TREE_TASK) && !c->tree)
        os_control(server_state.jobs_budget, OP_BUDGET_RESERVE, c->budget, 0, 0, 0);
    if (!err && c->cpu_millis)
        os_control(c->budget, OP_BUDGET_CPU, c->cpu_millis, 0, 0, 0);
    if (!err && (c->tree_flags & TREE_RENEWED))
        os_control(c->budget, OP_BUDGET_FREEZE, os_deadline_ms(TREE_RENEWAL_MS), 0, 0, 0);
    return err;
}

void child_running(struct child *c, handle_t process)
{
    struct handle_info info = {0};
    os_handle_info(process, &info);
    c->process = process;
    c->kernel_serial = (uint32_t)info.serial;
    c->state = CHILD_RUNNING;
    os_control(process, OP_PROCESS_WATCH, server_state.notification, 1ull << child_index(c) % BIT_CHILDREN, true, 0);
    child_save(c);
}

/* ---- ending ---- */

static void drop(handle_t *handle)
{
    if (*handle)
        os_handle_close(*handle);
    *handle = HANDLE_NONE;
}

void child_drop_budget(struct child *c)
{
    struct handle_info info;
    if (c->budget && c->tree_flags & TREE_TASK && os_handle_info(c->budget, &info) == E_OK)
        c->budget_serial = info.serial;
    if (c->budget)
        os_control(c->budget, OP_BUDGET_DESTROY, 0, 0, 0, 0);
    drop(&c->budget);
}

bool child_is_wanted(const struct child *c)
{
    return c->state != CHILD_ENDED || c->owned || c->keep || c->parent;
}

static void forget(struct child *c)
{
    drop(&c->signals);
    end_forget(c);
    child_set_user(c, OWNER_ADMIN, false);
    c->state = CHILD_FREE;
    server_state.count--;
    while (server_state.end && server_state.children[server_state.end - 1].state == CHILD_FREE)
        server_state.end--;
}

/* A root's Budget stays until its last descendant has ended. */
void child_forget_if_unwanted(struct child *c)
{
    if (c && !child_is_wanted(c))
        end_forget(c);
    while (c && c->state == CHILD_ENDED && !c->members) {
        struct child *root = c->tree;
        child_drop_budget(c);
        c->tree = NULL;
        if (root)
            root->members--;
        if (!child_is_wanted(c))
            forget(c);
        c = root;
    }
}

static void note_usage(struct child *c)
{
    struct budget_info info = {0};
    os_control(c->budget, OP_BUDGET_INFO, (uint64_t)&info, 0, 0, 0);
    struct process_usage own = {0};
    os_control(c->process, OP_PROCESS_USAGE, (uint64_t)&own, false, 0, 0);
    c->host_ns += own.host_ns;
    c->faults += own.faults;
    c->peak_bytes = info.peak_bytes > c->peak_bytes ? info.peak_bytes : c->peak_bytes;
    uint64_t ns = os_control(c->budget, OP_BUDGET_CPU, 0, 0, 0, 0).value;
    c->cpu_ns = c->root ? ns : c->cpu_ns + ns; /* a root's Budget covers the children that it waited for */
}

/* Whoever has given a tree a limit of its own expects that it may be exceeded. */
static bool answers_for_its_kills(const struct child *c)
{
    return c->root && (c->memory_bytes < c->tree->memory_bytes || c->tree_flags & TREE_VISITOR);
}

static void count_memory_kill(const struct child *c)
{
    for (; c->tree && !answers_for_its_kills(c); c = c->tree)
        c->tree->memory_kills++;
}

static err_t kill_tree(const struct child *c, uint32_t code)
{
    return os_control(c->budget, OP_BUDGET_KILL, EXIT_KILLED, code, 0, 0).err;
}

void child_ended(struct child *c, uint32_t cause, uint32_t code, uint64_t detail)
{
    c->state = CHILD_ENDED;
    c->cause = cause;
    c->code = code;
    c->detail = detail;
    c->members++; /* keeps the entry while others are told */
    if (c->core_partner)
        crash_partner_ended(c);
    preparation_free(c);
    note_usage(c);
    if (c->process)
        end_save(c);
    if (cause == EXIT_MEMORY)
        count_memory_kill(c);
    if ((c->tree_flags & TREE_CONTAINED) && !c->terminating)
        kill_tree(c, SIGNAL_KILL);
    if (c->home == c->serial && !c->terminating)
        saved_abandon(c);
    if (!c->terminating)
        group_hang_up(c);
    drop(&c->process);
    drop(&c->terminal);
    drop(&c->stops);
    if (c->members == 1)
        child_drop_budget(c);
    if (c->start_reply)
        control_start_reply(c->start_reply, cause == EXIT_MEMORY ? E_NO_MEMORY : E_INTERRUPTED, NULL);
    c->start_reply = HANDLE_NONE;
    waiters_tell(c);
    tracees_process_ended(c);
    family_ended(c);
    references_update();
    c->members--;
    child_forget_if_unwanted(c);
}

err_t child_kill(struct child *c, uint32_t code)
{
    if (c->terminating ? c->budget != HANDLE_NONE : c->state == CHILD_RUNNING && (c->tree_flags & TREE_CONTAINED))
        return kill_tree(c, code);
    if (c->state == CHILD_RUNNING)
        return os_control(c->process, OP_PROCESS_KILL, EXIT_KILLED, code, 0, 0).err;
    if (c->state == CHILD_CREATED)
        c->parent = 0; /* its fork fails */
    if (c->state != CHILD_ENDED)
        child_ended(c, EXIT_KILLED, code, 0);
    return E_OK;
}

void child_owner_gone(struct child *c)
{
    c->owned = false;
    if (c->state == CHILD_PREPARING || c->attached)
        child_kill(c, SIGNAL_HUP);
    child_forget_if_unwanted(c);
}

static void check(struct child *c)
{
    struct process_info info = {0};
    os_control(c->process, OP_PROCESS_INFO, (uint64_t)&info, 0, 0, 0);
    memcpy(c->command, info.name, sizeof info.name);
    if (info.cause == EXIT_RUNNING)
        family_check_stop(c);
    else
        child_ended(c, info.cause, info.code, info.cause == EXIT_FAULT ? info.fault_address : 0);
}

void child_check_soon(const struct child *c)
{
    os_signal(server_state.notification, 1ull << child_index(c) % BIT_CHILDREN);
}

void children_check(uint64_t bits)
{
    for (bits &= (1ull << BIT_CHILDREN) - 1; bits; bits &= bits - 1)
        for (uint32_t i = (uint32_t)__builtin_ctzll(bits); i < server_state.end; i += BIT_CHILDREN)
            if (server_state.children[i].state == CHILD_RUNNING)
                check(&server_state.children[i]);
}
