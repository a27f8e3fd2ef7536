/* What monitors learn of this node's processes (abi/monitor.h). Everybody sees what process.list shows, and figures.
 * Only a caller that may signal a process sees its arguments and other parts. */
#include "posix/nominal_ids.h"

#include <abi/terminal.h>
#include <abi/traced.h>
#include <os/process_read.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <string.h>

#define SUPERVISOR_PID 1u

bool child_is_shown(const struct child *c)
{
    return c->state == CHILD_RUNNING || (c->state == CHILD_ENDED && c->parent);
}

/* Outside its task, a process that has moved is known by its serial. */
uint32_t child_pid_for(const struct child *c, const struct child *viewer)
{
    const bool has_moved = pid_serial(c->pid) != c->serial || (pid_node(c->pid) && pid_node(c->pid) != own_node());
    return has_moved && (!viewer || viewer->home != c->home) ? pid_of_process(child_id(c)) : c->pid;
}

static uint32_t relative_for(const struct child *c, uint32_t pid, const struct child *viewer)
{
    const struct child *relative = c->home ? child_by_pid(c, pid) : NULL;
    return relative ? child_pid_for(relative, viewer) : pid;
}

struct child *child_shown(const struct request *r, uint32_t pid)
{
    struct child *c = child_by_pid(child_calling(r), pid);
    return c && child_is_shown(c) ? c : NULL;
}

/* Programs choose the ids of their threads, and a task brings its own from another node. So the caller's own processes
 * come first. */
struct child *child_of_thread(const struct request *r, uint32_t id)
{
    const struct child *caller = child_calling(r);
    struct child *found = NULL;
    struct thread_usage thread;
    if (id < LATER_THREAD_IDS)
        return child_shown(r, id);
    for_each_child(c)
    {
        if (c->state != CHILD_RUNNING || os_control(c->process, OP_PROCESS_THREAD, id, (uint64_t)&thread, 0, 0).err ||
            thread.owner != id)
            continue;
        if (caller && c->user == caller->user && c->home == caller->home)
            return c;
        if (!found || c->user == caller_user(r))
            found = c;
    }
    return found;
}

err_t serve_pids(struct request *r, const struct process_pids_in *in, struct process_pids_out *out)
{
    static uint32_t pids[PROCESS_PIDS_PIDS_MAX / sizeof(uint32_t)];
    const struct child *viewer = child_calling(r);
    uint32_t count = 0, index = in->position;
    if (index == 0) {
        pids[count++] = SUPERVISOR_PID;
        count += services_serials(pids + count, PROCESS_SERIAL_FIRST);
    }
    for (; index < server_state.end && count < sizeof pids / sizeof *pids; index++) {
        const struct child *c = &server_state.children[index];
        if (child_is_shown(c) && !child_is_service(c))
            pids[count++] = child_pid_for(c, viewer);
    }
    *out = (struct process_pids_out){
        .next = index < server_state.end ? index : 0, .pids = pids, .pids_length = count * (uint32_t)sizeof *pids};
    return E_OK;
}

/* ---- parts ---- */

bool child_read(const struct child *c, uint64_t address, void *to, uint64_t bytes)
{
    return os_process_read(c->process, address, to, bytes);
}

bool child_find_part(const struct child *c, enum process_part part, struct process_span *span_out)
{
    struct process_parts parts;
    struct startup startup;
    if (child_read(c, PROCESS_PARTS_VA, &parts, sizeof parts) && parts.magic == PROCESS_PARTS_MAGIC) {
        *span_out = parts.spans[part];
        return true;
    }
    if (part != PART_ARGUMENTS || !child_read(c, STARTUP_VA, &startup, sizeof startup))
        return false;
    *span_out = (struct process_span){STARTUP_VA + startup.argv_offset, startup.envv_offset - startup.argv_offset};
    return true;
}

err_t serve_part(struct request *r, const struct process_part_in *in, struct process_part_out *out)
{
    static uint8_t data[PROCESS_PART_DATA_MAX];
    struct process_span span;
    const struct child *c = child_of_thread(r, in->pid);
    if (in->part >= PROCESS_PARTS)
        return E_INVALID;
    if (!c)
        return in->pid < PROCESS_SERIAL_FIRST ? E_NOT_SUPPORTED : E_NOT_FOUND;
    if (!caller_may_signal(r, c))
        return E_ACCESS;
    if (!child_find_part(c, in->part, &span))
        return E_NOT_SUPPORTED;
    const uint64_t left = in->offset < span.bytes && in->offset < STARTUP_ARGUMENTS_MAX ? span.bytes - in->offset : 0;
    const uint32_t bytes = left < sizeof data ? (uint32_t)left : sizeof data;
    out->data = data;
    out->data_length = child_read(c, span.address + in->offset, data, bytes) ? bytes : 0;
    return E_OK;
}

/* ---- details ---- */

/* A process chooses its ids, so others see them only if it has the admin role. */
static void describe_ids(const struct request *r, const struct child *c, struct process_details *d)
{
    struct chosen_ids ids;
    d->owner = c->user;
    d->user = d->user_group = (struct shown_ids){c->user, c->user, c->user};
    if ((c->user == OWNER_ADMIN || c->user == caller_user(r)) && child_ids(c, &ids)) {
        d->user = ids.user;
        d->user_group = ids.group;
    }
}

/* The console's badge is the terminal's number plus 1. A call could block, since the handle is a program's. */
static void describe_terminal(const struct child *c, struct process_details *d)
{
    const struct child *leader = c->origin ? NULL : child_by_pid(c, c->session);
    struct handle_info terminal;
    if (!leader || !leader->terminal || os_handle_info(leader->terminal, &terminal) || terminal.remote)
        return;
    d->terminal = (uint32_t)terminal.badge;
    d->foreground = leader->foreground;
}

static void describe_running(const struct child *c, struct process_details *d)
{
    struct process_info info = {0};
    struct process_state state = {0};
    os_control(c->process, OP_PROCESS_USAGE, (uint64_t)&d->usage, true, 0, 0);
    os_control(c->process, OP_PROCESS_INFO, (uint64_t)&info, 0, 0, 0);
    os_control(c->process, OP_PROCESS_STATE, (uint64_t)&state, 0, 0, 0);
    memcpy(d->name, info.name, sizeof d->name);
    d->children = child_usage(c);
    d->pending = state.pending;
    d->ignored = state.ignored;
    d->caught = state.caught;
    d->stopped = state.stop_signal != 0;
}

static void describe(const struct request *r, const struct child *c, struct process_details *d)
{
    const struct child *viewer = child_calling(r);
    *d = (struct process_details){.started_ns = c->started_ns,
                                  .pid = child_pid_for(c, viewer),
                                  .parent = c->parent ? relative_for(c, c->parent, viewer) : SUPERVISOR_PID,
                                  .group = relative_for(c, c->group, viewer),
                                  .session = relative_for(c, c->session, viewer),
                                  .ended = c->state == CHILD_ENDED};
    describe_ids(r, c, d);
    describe_terminal(c, d);
    if (d->ended) {
        d->usage =
            (struct process_usage){.cpu_ns = c->cpu_ns, .host_ns = c->host_ns, .faults = c->faults, .threads = 1};
        memcpy(d->name, c->command, sizeof d->name - 1);
    } else {
        describe_running(c, d);
    }
}

static err_t describe_server(uint32_t pid, struct process_details *d)
{
    static const struct service_row supervisor = {.threads = 1, .name = "supervisor"};
    const struct service_row *s = pid < PROCESS_SERIAL_FIRST ? services_find(pid) : NULL;
    if (!s && pid == SUPERVISOR_PID)
        s = &supervisor;
    if (!s)
        return E_NOT_FOUND;
    *d = (struct process_details){.usage = {.cpu_ns = s->cpu_ns,
                                            .host_ns = s->cpu_ns,
                                            .resident_bytes = s->memory_bytes,
                                            .peak_bytes = s->memory_bytes,
                                            .mapped_bytes = s->memory_bytes,
                                            .threads = s->threads},
                                  .pid = pid,
                                  .parent = pid == SUPERVISOR_PID ? 0 : SUPERVISOR_PID,
                                  .group = pid,
                                  .session = pid,
                                  .is_server = true};
    memcpy(d->name, s->name, sizeof d->name - 1);
    return E_OK;
}

err_t serve_details(struct request *r, const struct process_details_in *in, struct process_details_out *out)
{
    static struct process_details details;
    static_assert(sizeof details <= PROCESS_DETAILS_DETAILS_MAX, "process.details");
    const struct child *c = child_of_thread(r, in->pid);
    out->details = &details;
    out->details_length = sizeof details;
    if (c)
        describe(r, c, &details);
    if (c)
        return E_OK;
    return describe_server(in->pid, &details);
}

err_t serve_switches(struct request *r, const struct process_switches_in *in, struct process_switches_out *out)
{
    struct thread_usage usage;
    const struct child *c = child_of_thread(r, in->pid);
    if (!c)
        return E_NOT_FOUND;
    const struct sys_result counts = os_control(c->process, OP_PROCESS_THREAD, in->least, (uint64_t)&usage, 0, 0);
    *out =
        (struct process_switches_out){.wakeups = (uint32_t)counts.value, .preemptions = (uint32_t)(counts.value >> 32)};
    return counts.err ? E_NOT_FOUND : E_OK;
}

err_t serve_thread(struct request *r, const struct process_thread_in *in, struct process_thread_out *out)
{
    static struct thread_usage usage;
    const struct child *c = child_of_thread(r, in->pid);
    out->usage = &usage;
    out->usage_length = sizeof usage;
    return c && !os_control(c->process, OP_PROCESS_THREAD, in->least, (uint64_t)&usage, 0, 0).err ? E_OK : E_NOT_FOUND;
}
