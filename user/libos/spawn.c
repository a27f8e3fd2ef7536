/* Starting programs at a process server. */
#include <abi/launch.h>
#include <abi/posix.h>
#include <base/format.h>
#include <base/try.h>
#include <idl/control.h>
#include <idl/process.h>
#include <os/account.h>
#include <os/service.h>
#include <os/spawn.h>
#include <os/startup.h>
#include <os/stub.h>
#include <os/syscall.h>

#include "private.h"

err_t os_spawn_role(struct spawn *s, bool user)
{
    handle_t service, cluster = s->handles[STARTUP_CLUSTER];
    err_t err = os_spawn_service(s->deadline, &service);
    if (!err && user && cluster)
        err = os_login(cluster, s->deadline, &service);
    if (err)
        return err;
    if (user) {
        err = process_user_service(service, s->deadline, &s->service);
        os_handle_close(service);
    } else {
        s->service = service;
    }
    return err || s->task ? err : process_names(s->service, s->deadline, &s->handles[STARTUP_NAMES]);
}

void os_spawn_fd(struct spawn *s, uint32_t fd, handle_t file)
{
    if (fd < SPAWN_FDS)
        s->handles[fd < 3 ? STARTUP_STDIN + fd : STARTUP_FDS + fd - 3] = file;
}

/* Collects strings and sends them in parts. */
struct words {
    handle_t control;
    uint64_t deadline;
    uint32_t argc, envc, used;
    char part[CONTROL_ARGUMENTS_STRINGS_MAX];
};

static err_t words_flush(struct words *w)
{
    err_t err = w->used ? control_arguments(w->control, w->deadline, w->argc, w->envc, w->part, w->used) : E_OK;
    w->used = 0;
    return err;
}

static err_t words_add(struct words *w, const char *text)
{
    err_t err = E_OK;
    do {
        if (w->used == sizeof w->part)
            err = words_flush(w);
        w->part[w->used++] = *text;
    } while (!err && *text++);
    return err;
}

static uint32_t count_words(char *const *words)
{
    uint32_t count = 0;
    while (words && words[count])
        count++;
    return count;
}

static err_t send_words(const struct spawn *s, handle_t control)
{
    struct words w = {.control = control,
                      .deadline = s->deadline,
                      .argc = count_words(s->arguments),
                      .envc = count_words(s->environment)};
    err_t err = E_OK;
    for (uint32_t i = 0; !err && i < w.argc; i++)
        err = words_add(&w, s->arguments[i]);
    for (uint32_t i = 0; !err && i < w.envc; i++)
        err = words_add(&w, s->environment[i]);
    if (!err)
        err = words_add(&w, s->directory ? s->directory : "/");
    return err ? err : words_flush(&w);
}

/* A child may ask of the cluster what its starter may, also on another node, unless it is given less. */
static handle_t startup_handle_for(const struct spawn *s, uint32_t slot)
{
    if (slot == STARTUP_CLUSTER && s->no_cluster)
        return HANDLE_NONE;
    return slot == STARTUP_CLUSTER && !s->handles[slot] ? os_startup_handle(STARTUP_CLUSTER) : s->handles[slot];
}

/* `given`: a bit for each slot that is filled already. */
static err_t send_handles(const struct spawn *s, handle_t control, uint32_t given)
{
    err_t err = E_OK;
    for (uint32_t i = STARTUP_BUDGET + 1; !err && i < STARTUP_HANDLES; i++) {
        handle_t handle = startup_handle_for(s, i);
        if (handle && !(given >> i & 1))
            err = control_give(control, s->deadline, i, handle);
        if (err == E_GONE && !s->handles[i])
            err = E_OK; /* who gave it to this program has ended; should it be the server, the next call says so */
    }
    return err;
}

static bool is_remote(handle_t h)
{
    struct handle_info info;
    return os_handle_info(h, &info) == E_OK && info.remote;
}

/* Another node's server does not know the caller, so it is told what the child inherits. */
static struct launch_plan plan_for(const struct spawn *s, bool remote)
{
    struct launch_plan plan = {.memory_bytes = s->memory_bytes,
                               .flags = s->detached ? 0 : PROCESS_ATTACHED,
                               .argc = count_words(s->arguments),
                               .envc = count_words(s->environment),
                               .tree_flags = (s->contained ? TREE_CONTAINED : 0) | (s->leased ? TREE_LEASED : 0) |
                                             (s->task ? TREE_TASK : 0),
                               .cpu_millis = s->cpu_millis};
    bool fenced = false;
    if (remote && os_startup_handle(STARTUP_CONTROL))
        (void)process_identity(os_startup_handle(STARTUP_CONTROL), s->deadline, 0, NULL, &plan.group, &plan.session,
                               &fenced);
    if (fenced)
        plan.tree_flags |= TREE_CONTAINED | TREE_LEASED | TREE_RENEWED;
    return plan;
}

static err_t send_tree(const struct spawn *s, const struct launch_plan *plan, const struct spawned *spawned)
{
    const handle_t control = spawned->control;
    bool required = s->contained || s->leased || s->cpu_millis;
    if (!required && !plan->group)
        return E_OK;
    err_t err = control_tree(control, s->deadline, plan->tree_flags, plan->cpu_millis, plan->group, plan->session);
    return !err && (plan->tree_flags & TREE_RENEWED) ? renewal_add(PROCESS_ID_NODE(spawned->process_id), control) : err;
}

static err_t spawn_in_steps(const struct spawn *s, const struct launch_plan *plan, struct spawned *spawned)
{
    err_t err = process_prepare(s->service, s->deadline, s->path, plan->flags, &spawned->control, &spawned->process_id);
    if (!err)
        err = send_words(s, spawned->control);
    if (!err)
        err = send_handles(s, spawned->control, 0);
    if (!err && s->memory_bytes)
        err = control_limits(spawned->control, s->deadline, s->memory_bytes, PRIORITY_NORMAL);
    if (!err)
        err = send_tree(s, plan, spawned);
    return err || s->held ? err : control_start(spawned->control, s->deadline);
}

/* Appends the words with their terminators. False: they do not fit. */
static bool pack_words(char *to, uint32_t *used, char *const *words)
{
    for (; words && *words; words++) {
        const char *text = *words;
        do {
            if (*used == PROCESS_LAUNCH_STRINGS_MAX)
                return false;
            to[(*used)++] = *text;
        } while (*text++);
    }
    return true;
}

/* Chooses up to four distinct handles, and returns the slots that they fill. Clears plan->start if others remain. */
static uint32_t pack_handles(const struct spawn *s, struct launch_plan *plan, handle_t handles[IPC_HANDLES_MAX])
{
    struct handle_info packed[IPC_HANDLES_MAX] = {0}, info;
    uint32_t given = 0;
    for (uint32_t slot = STARTUP_BUDGET + 1; slot < STARTUP_HANDLES; slot++) {
        const handle_t handle = startup_handle_for(s, slot);
        if (!handle)
            continue;
        uint32_t i = os_handle_info(handle, &info) == E_OK && (info.rights & RIGHT_DUP) ? 0 : IPC_HANDLES_MAX;
        while (i < IPC_HANDLES_MAX && plan->slots[i] && __builtin_memcmp(&packed[i], &info, sizeof info) != 0)
            i++;
        if (i == IPC_HANDLES_MAX) {
            plan->start = false;
            continue;
        }
        packed[i] = info;
        handles[i] = handle;
        plan->slots[i] |= 1u << slot;
        given |= 1u << slot;
    }
    for (uint32_t i = 1; i < IPC_HANDLES_MAX; i++)
        if (!plan->slots[i])
            handles[i] = handles[0]; /* the message always has four */
    return given;
}

/* Usually one round trip. E_BAD_SYSCALL: nothing was done, because the request does not fit. */
static err_t spawn_at_once(const struct spawn *s, struct launch_plan plan, struct spawned *spawned)
{
    char strings[PROCESS_LAUNCH_STRINGS_MAX], *directory[] = {s->directory ? (char *)s->directory : "/", NULL};
    handle_t handles[IPC_HANDLES_MAX] = {0};
    bool started = false;
    plan.start = !(plan.tree_flags & TREE_RENEWED) && !s->held;
    uint32_t used = 0, given = pack_handles(s, &plan, handles);
    if (!given || stub_length(s->path) > PROCESS_LAUNCH_PATH_MAX || !pack_words(strings, &used, s->arguments) ||
        !pack_words(strings, &used, s->environment) || !pack_words(strings, &used, directory))
        return E_BAD_SYSCALL;
    err_t err = process_launch(s->service, s->deadline, &plan, sizeof plan, s->path, strings, used, handles[0],
                               handles[1], handles[2], handles[3], &spawned->control, &spawned->process_id, &started);
    if (err || started)
        return err;
    err = send_handles(s, spawned->control, given);
    if (!err && (plan.tree_flags & TREE_RENEWED))
        err = renewal_add(PROCESS_ID_NODE(spawned->process_id), spawned->control);
    return err || s->held ? err : control_start(spawned->control, s->deadline);
}

static bool has_spawned; /* otherwise it only waits for programs that it has found */

err_t os_spawn(const struct spawn *s, struct spawned *spawned_out)
{
    struct spawned spawned = {0};
    has_spawned = true;
    const bool remote = is_remote(s->service);
    const struct launch_plan plan = plan_for(s, remote);
    err_t err = remote || s->contained ? spawn_at_once(s, plan, &spawned) : E_BAD_SYSCALL;
    if (!spawned.control && (err == E_BAD_SYSCALL || err == E_GONE)) /* the steps tolerate a dead cluster handle */
        err = spawn_in_steps(s, &plan, &spawned);
    if (!err && remote)
        remote_note_alive(PROCESS_ID_NODE(spawned.process_id));
    if (!err)
        *spawned_out = spawned;
    else if (spawned.control)
        os_handle_close(spawned.control);
    return err;
}

err_t os_spawn_find_again(struct spawned *spawned, uint64_t deadline)
{
    handle_t service, control;
    err_t err;
    bool has_restarted;
    do {
        if (is_remote(spawned->control))
            TRY(remote_service_again(PROCESS_ID_NODE(spawned->process_id), deadline, &service));
        else
            TRY(os_spawn_service(deadline, &service));
        err = E_NOT_FOUND;
        if (has_spawned)
            err = process_find(service, deadline, spawned->process_id | SPAWN_FIND_OWN, &control);
        if (err == E_NOT_FOUND)
            err = process_find(service, deadline, spawned->process_id, &control);
        has_restarted = err && !os_endpoint_is_alive(service);
        os_handle_close(service);
    } while (has_restarted);
    if (err)
        return E_GONE;
    os_handle_close(spawned->control);
    spawned->control = control;
    const uint32_t node = PROCESS_ID_NODE(spawned->process_id);
    return is_remote(control) && renewal_is_used(node) ? renewal_add(node, control) : E_OK;
}

err_t os_spawn_wait(struct spawned *spawned, uint64_t deadline, struct spawn_end *end_out)
{
    if (is_remote(spawned->control) && os_endpoint_is_alive(spawned->control))
        remote_note_alive(PROCESS_ID_NODE(spawned->process_id));
    for (;;) {
        err_t err = control_wait(spawned->control, deadline, &end_out->cause, &end_out->code, &end_out->detail);
        if ((err != E_GONE && err != E_DROPPED && err != E_UNKNOWN) ||
            (err == E_UNKNOWN && is_remote(spawned->control)))
            return err;
        if (err == E_UNKNOWN ? os_deadline_ms(0) >= deadline : os_spawn_find_again(spawned, deadline) != E_OK)
            return err;
    }
}

uint32_t os_spawn_status(const struct spawn_end *end)
{
    static const uint32_t signals[] = {0, 0, 0, 11, 9, 15, 1};
    if (end->cause == EXIT_EXITED)
        return end->code & 0xff;
    if (end->cause == EXIT_KILLED)
        return 128 + (end->code & 0x7f);
    return 128 + (end->cause < 7 ? signals[end->cause] : 9);
}

void os_spawn_end_text(const struct spawn_end *end, char *to, uint32_t room)
{
    static const char *const faults[] = {"fault",      "reading",      "writing",   "executing", "an instruction",
                                         "arithmetic", "a breakpoint", "alignment", "protection"};
    to[0] = 0;
    if (end->cause == EXIT_KILLED)
        base_format(to, room, "killed by signal %u", end->code);
    else if (end->cause == EXIT_FAULT)
        base_format(to, room, "fault: %s at 0x%llx", faults[end->code < 9 ? end->code : 0],
                    (unsigned long long)end->detail);
    else if (end->cause == EXIT_MEMORY)
        base_format(to, room, "out of memory");
    else if (end->cause == EXIT_FENCED)
        base_format(to, room, "ended: its lock session was lost");
    else if (end->cause == EXIT_NODE_LOST)
        base_format(to, room, "its node was lost");
}
