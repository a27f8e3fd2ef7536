/* The process service: what concerns no single child yet. */
#include "process.h"

#include <abi/cluster.h>
#include <abi/launch.h>
#include <idl/cluster.h>
#include <os/capture.h>
#include <os/service.h>
#include <os/spawn.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

#include "monitoring/inspect.h"

#define LOOKUP_MS 5000u
#define SAMPLE_NS 200000000ull

static err_t handle_prepare(struct request *r, const struct process_prepare_in *in, struct process_prepare_out *out)
{
    struct image image;
    if ((r->badge & ~(BADGE_USER_ROLE | ACCOUNT_BITS) && !(r->badge & BADGE_SELF)) || caller_user(r) == OWNER_UNPROVEN)
        return E_ACCESS;
    if (in->path[0] != '/' || in->flags & ~(uint32_t)PROCESS_ATTACHED)
        return E_INVALID;
    if (strncmp(in->path, "/bin/", 5) == 0 && !bundle_image(in->path, &image))
        return E_NO_ENTRY;
    if (!child_calling(r) && request_mark(r).journal && !reply_may_reach(r->reply, REACH_WORK, 0))
        return E_INTERRUPTED;
    bool is_beyond_share;
    if (!caller_may_add_process(r, &is_beyond_share))
        return E_FULL;
    struct child *c = child_make(in->path, in->flags, r->remote ? r->sender_node : 0);
    if (!c)
        return E_FULL;
    child_set_user(c, caller_user(r), is_beyond_share);
    if (child_calling(r))
        child_inherit(c, child_calling(r));
    err_t err = child_mint(c, 0, &out->control);
    if (err) {
        child_owner_gone(c);
        return err;
    }
    out->control_give = true;
    out->process_id = child_id(c);
    return E_OK;
}

static void fill_row(const struct child *c, struct process_row *row)
{
    struct process_info info = {0};
    if (c->state == CHILD_RUNNING)
        os_control(c->process, OP_PROCESS_INFO, (uint64_t)&info, 0, 0, 0);
    *row = (struct process_row){.id = child_id(c),
                                .memory_bytes = info.memory_bytes,
                                .cpu_ns = info.cpu_ns,
                                .state = c->state == CHILD_ENDED     ? 2
                                         : c->state == CHILD_RUNNING ? 1
                                                                     : 0,
                                .cause = c->cause,
                                .code = c->code,
                                .threads = info.threads,
                                .owner_node = (uint32_t)c->owner_node};
    memcpy(row->command, c->command, sizeof row->command);
    if (c->state == CHILD_RUNNING) /* exec changes the name */
        memcpy(row->command, info.name, sizeof info.name);
    if (c->state == CHILD_RUNNING)
        row->code = c->stop_signal;
}

/* Services are listed from the supervisor's rows. */
static bool is_listed(uint64_t index)
{
    const struct child *c = &server_state.children[index];
    return index < server_state.end && c->state != CHILD_FREE && !child_is_service(c) && child_is_wanted(c);
}

static err_t handle_list(struct request *r, const struct process_list_in *in, struct process_list_out *out)
{
    static struct process_row rows[PROCESS_LIST_ROWS_MAX / sizeof(struct process_row)];
    uint32_t count = 0;
    out->next = in->position;
    for (; out->next < CHILDREN_MAX && count < sizeof rows / sizeof rows[0]; out->next++)
        if (is_listed(out->next))
            fill_row(&server_state.children[out->next], &rows[count++]);
    if (count == 0) /* an empty answer ends the list */
        count = services_rows(out->next - CHILDREN_MAX, rows, sizeof rows / sizeof rows[0], &out->next);
    out->rows = rows;
    out->rows_length = count * (uint32_t)sizeof rows[0];
    return E_OK;
}

static err_t handle_kill(struct request *r, const struct process_kill_in *in, struct process_kill_out *out)
{
    struct child *c = child_by_id(in->process_id);
    if (PROCESS_ID_NODE(in->process_id) == own_node() && PROCESS_ID_SERIAL(in->process_id) < PROCESS_SERIAL_FIRST)
        return E_ACCESS; /* the supervisor's */
    if (!c || c->state == CHILD_ENDED)
        return E_NOT_FOUND;
    if (!caller_may_disturb(r, c))
        return E_ACCESS;
    return child_is_departing(c) ? E_AGAIN : child_kill(c, in->code);
}

/* The handle of its starter has ended with an earlier server. A task's user must not thaw it. */
static bool may_take_over(const struct request *r, const struct child *c)
{
    return c->keep && !c->owned &&
           (caller_user(r) == OWNER_ADMIN || (caller_user(r) == c->user && c->root && !(c->tree_flags & TREE_TASK)));
}

static err_t handle_find(struct request *r, const struct process_find_in *in, struct process_find_out *out)
{
    struct child *c = child_by_id(in->process_id & ~SPAWN_FIND_OWN);
    if (!c || child_is_service(c))
        return E_NOT_FOUND;
    const bool takes_over = in->process_id & SPAWN_FIND_OWN && may_take_over(r, c);
    out->control_give = true;
    const err_t err = child_mint(c, (takes_over ? 0 : BADGE_FOUND) | badge_of_user(caller_user(r)), &out->control);
    if (!err && takes_over) {
        c->owned = true;
        c->keep = false;
    }
    return err;
}

static err_t handle_number(struct request *r, const struct process_number_in *in, struct process_number_out *out)
{
    for (uint32_t i = 0; i < server_state.end; i++) {
        const struct child *c = &server_state.children[i];
        bool meant =
            c->state != CHILD_FREE && c->kernel_serial && PROCESS_ID(own_node(), c->kernel_serial) == in->kernel_id;
        if (!meant)
            continue;
        out->process_id = child_id(c);
        return E_OK;
    }
    return services_number(in->kernel_id, &out->process_id);
}

/* How busy the processors were since the last sample, which is at least SAMPLE_NS old. */
static uint32_t busy_percent(const struct system_info *system)
{
    static uint64_t sampled_ns, sampled_idle_ns;
    static uint32_t percent;
    uint64_t now = os_clock(CLOCK_ID_MONOTONIC_NS), span = (now - sampled_ns) * system->cpus;
    if (now - sampled_ns < SAMPLE_NS || span == 0)
        return percent;
    uint64_t idle = system->idle_ns - sampled_idle_ns;
    percent = idle >= span ? 0 : (uint32_t)(100 - idle * 100 / span);
    sampled_ns = now;
    sampled_idle_ns = system->idle_ns;
    return percent;
}

static err_t handle_load(struct request *r, const struct process_load_in *in, struct process_load_out *out)
{
    struct system_info system = {0};
    err_t err = os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_INFO, (uint64_t)&system, 0, 0, 0).err;
    if (err)
        return err;
    out->free_bytes = system.free_bytes;
    out->cpus = system.cpus;
    out->busy_percent = busy_percent(&system);
    for (uint32_t i = 0; i < server_state.end; i++)
        out->running += is_listed(i) && server_state.children[i].state == CHILD_RUNNING;
    return E_OK;
}

/* Waits until the service is published, which a server does for the admin role last. */
err_t lookup_for(const struct request *r, const char *name, handle_t *endpoint_out)
{
    uint32_t user = caller_user(r);
    err_t err = user == OWNER_UNPROVEN ? E_ACCESS : os_lookup(name, os_deadline_ms(LOOKUP_MS), endpoint_out);
    if (err || user == OWNER_ADMIN)
        return err;
    os_handle_close(*endpoint_out);
    *endpoint_out = HANDLE_NONE;
    return os_find_for(name, user, endpoint_out);
}

static err_t handle_names(struct request *r, const struct process_names_in *in, struct process_names_out *out)
{
    out->names_give = true;
    return lookup_for(r, "names", &out->names);
}

static err_t handle_terminals(struct request *r, const struct process_terminals_in *in,
                              struct process_terminals_out *out)
{
    out->terminals_give = true;
    return lookup_for(r, "pty", &out->terminals);
}

static err_t handle_user_service(struct request *r, const struct process_user_service_in *in,
                                 struct process_user_service_out *out)
{
    uint64_t identity = r->badge & BADGE_SELF ? r->badge : 0;
    uint32_t user = caller_user(r) == OWNER_ADMIN ? OWNER_USER_ROLE : caller_user(r);
    out->endpoint_give = true;
    return os_handle_mint(server_state.endpoint, identity | badge_of_user(user), CALLER_RIGHTS, &out->endpoint);
}

static err_t handle_login(struct request *r, const struct process_login_in *in, struct process_login_out *out)
{
    char prefix[CLUSTER_PREFIX_MAX + 1];
    uint32_t classes = 0, user = caller_user(r);
    uint64_t identity = r->badge & BADGE_SELF ? r->badge : 0;
    err_t err =
        cluster_permissions_of(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, in->authority, &classes, prefix);
    uint32_t account = cluster_account(classes);
    if (err || !account || (user != OWNER_ADMIN && user != account && r->badge != badge_of_user(OWNER_UNPROVEN)))
        return err ? err : E_ACCESS;
    out->endpoint_give = true;
    return os_handle_mint(server_state.endpoint, identity | badge_of_user(account), CALLER_RIGHTS, &out->endpoint);
}

static err_t handle_image(struct request *r, const struct process_image_in *in, struct process_image_out *out)
{
    struct image image;
    if (!bundle_image(in->path, &image))
        return E_NO_ENTRY;
    *out =
        (struct process_image_out){.offset = image.offset, .bytes = image.length, .memory = image.memory}; /* sealed */
    return E_OK;
}

static err_t handle_loaded(struct request *r, const struct process_loaded_in *in, struct process_loaded_out *out)
{
    struct child *c = child_calling(r);
    if (!c || !c->start_reply)
        return E_ACCESS;
    control_start_reply(c->start_reply, in->result < E_COUNT ? in->result : E_INVALID, NULL);
    c->start_reply = HANDLE_NONE;
    return E_OK;
}

const struct process_server process_handlers = {
    .prepare = handle_prepare,
    .launch = serve_launch,
    .list = handle_list,
    .kill = handle_kill,
    .find = handle_find,
    .load = handle_load,
    .names = handle_names,
    .introduce = serve_introduce,
    .create = serve_create,
    .attach = serve_attach,
    .wait = serve_wait,
    .child_options = serve_child_options,
    .flock = serve_flock,
    .flock_needed = serve_flock_needed,
    .signal = serve_signal,
    .signal_extended = serve_signal_extended,
    .identity = serve_identity,
    .set_group = serve_set_group,
    .new_session = serve_new_session,
    .group_signals = serve_group_signals,
    .set_terminal = serve_set_terminal,
    .terminal = serve_terminal,
    .shared = serve_shared,
    .write_back = serve_write_back,
    .reserve = serve_reserve,
    .terminals = handle_terminals,
    .user_service = handle_user_service,
    .login = handle_login,
    .image = handle_image,
    .loaded = handle_loaded,
    .number = handle_number,
    .machine = inspect_machine,
    .services = inspect_services,
    .kernel_log = inspect_log,
    .protection = inspect_protection,
    .unsupported = log_unsupported,
    .pids = serve_pids,
    .details = serve_details,
    .part = serve_part,
    .descriptor = serve_descriptor,
    .known_descriptor = serve_known_descriptor,
    .position = serve_position,
    .directory = serve_directory,
    .region = serve_region,
    .name_space = serve_name_space,
    .thread = serve_thread,
    .switches = serve_switches,
    .activity = serve_activity,
    .collect = serve_collect,
    .option = serve_option,
    .nice = serve_nice,
    .reference = serve_reference,
    .referent = serve_referent,
    .topology = serve_topology,
    .affinity = serve_affinity,
};
