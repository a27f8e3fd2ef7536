/* The sampling service (abi/sampling.h). examiners.c decides who may read a process.
 *
 * - An SDK program does not promise to accept no further rights, so nobody may change it. As part of a task it can be
 *   read, by an examiner who has all the rights that it has at that time.
 * - A paused process cannot use new rights, so the check of `pause` holds until the pause ends. */
#include "debuggers.h"

#include <abi/launch.h>
#include <abi/paging.h>
#include <abi/sampling.h>
#include <base/compare.h>
#include <base/try.h>
#include <os/capture.h>
#include <os/service.h>
#include <os/startup.h>
#include <string.h>

#define SAMPLING_HANDLER(op)                                                                                           \
    static err_t handle_##op(struct request *r, const struct sampling_##op##_in *in, struct sampling_##op##_out *out)

static struct pause {
    uint64_t until;
    uint32_t process, examiner; /* their kernel serials */
} pauses[CHILDREN_MAX];

static struct pause *pause_of(const struct child *c)
{
    struct pause *p = &pauses[child_index(c)];
    return p->process == c->kernel_serial && os_deadline_ms(0) < p->until ? p : NULL;
}

static bool is_paused_by(const struct child *c, const struct child *examiner)
{
    const struct pause *p = pause_of(c);
    return p && examiner && p->examiner == examiner->kernel_serial;
}

/* The first process of the task whose work it does, or NULL. */
static const struct child *task_of(const struct child *c)
{
    while (c && !(c->tree_flags & (TREE_TASK | TREE_VISITOR)))
        c = c->tree;
    return c && c->tree_flags & TREE_TASK ? c : NULL;
}

static err_t child_to_read(const struct request *r, uint32_t pid, struct child **child_out)
{
    const struct child *examiner = examiner_calling(r);
    struct child *c = *child_out = child_shown(r, pid);
    if (!c || c->state != CHILD_RUNNING)
        return E_NOT_FOUND;
    if (is_paused_by(c, examiner) ||
        (examiner && !child_program(c).id && task_of(c) && child_has_rights_of(examiner, c)))
        return E_OK;
    return child_to_examine(r, pid, child_out);
}

SAMPLING_HANDLER(members)
{
    static struct task_member members[SAMPLING_MEMBERS_MEMBERS_MAX / sizeof(struct task_member)];
    const struct child *task = child_by_id(in->task);
    uint32_t count = 0, index = in->position;
    if (!task)
        return E_NOT_FOUND;
    for (; index < server_state.end && count < sizeof members / sizeof *members; index++) {
        const struct child *c = &server_state.children[index];
        struct process_info info;
        if (c->state != CHILD_RUNNING || task_of(c) != task ||
            os_control(c->process, OP_PROCESS_INFO, (uint64_t)&info, 0, 0, 0).err)
            continue;
        members[count].pid = child_pid_for(c, child_calling(r));
        memcpy(members[count++].name, info.name, sizeof info.name);
    }
    out->next = index < server_state.end ? index : 0;
    out->members = members;
    out->members_length = count * (uint32_t)sizeof *members;
    return E_OK;
}

/* The Budget of a tree's first process holds the others too, so they pause with it. */
SAMPLING_HANDLER(pause)
{
    struct child *c;
    handle_t root;
    TRY(child_to_read(r, in->pid, &c));
    if (pause_of(c))
        return E_AGAIN;
    const struct pause pause = {os_deadline_ms(SAMPLING_PAUSE_MS), c->kernel_serial,
                                examiner_calling(r)->kernel_serial};
    if (!child_read(c, STARTUP_VA + offsetof(struct startup, handles[STARTUP_ROOT]), &root, sizeof root))
        return E_NOT_FOUND; /* it is ending */
    TRY(os_control(c->budget, OP_BUDGET_CPU, 0, SAMPLING_PAUSE_MS * 1000000ull, 0, 0).err);
    pauses[child_index(c)] = pause;
    const struct sys_result copy = os_control(c->process, OP_PROCESS_GRANT, root, RIGHTS_ALL, 1, 0);
    out->root_give = !copy.err;
    out->root = copy.err ? HANDLE_NONE : (handle_t)copy.value;
    return E_OK;
}

SAMPLING_HANDLER(resume)
{
    const struct child *c = child_shown(r, in->pid);
    if (!c || c->state != CHILD_RUNNING)
        return E_NOT_FOUND;
    if (!is_paused_by(c, examiner_calling(r)))
        return E_TIMED_OUT;
    pauses[child_index(c)].until = 0;
    return os_control(c->budget, OP_BUDGET_CPU, 0, 1, 0, 0).err;
}

SAMPLING_HANDLER(thread)
{
    static struct captured_thread thread;
    static_assert(sizeof thread <= SAMPLING_THREAD_THREAD_MAX, "sampling.thread");
    struct child *c;
    err_t err = child_to_read(r, in->pid, &c);
    if (err)
        return err;
    *out = (struct sampling_thread_out){.thread = &thread, .thread_length = sizeof thread};
    err = os_capture(os_startup_handle(STARTUP_SYSTEM), OP_CAPTURE_THREAD, c->process, in->index, (uint64_t)&thread, 0)
              .err;
    if (err == E_NOT_FOUND)
        return E_NO_ENTRY;
    return err == E_GONE ? E_NOT_FOUND : err;
}

SAMPLING_HANDLER(read)
{
    static uint8_t piece[PAGE_BYTES];
    struct child *c;
    err_t err = child_to_read(r, in->pid, &c);
    for (uint32_t bytes; !err && out->count < in->data_length; out->count += bytes) {
        const uint64_t address = in->address + out->count;
        bytes = (uint32_t)smaller(in->data_length - out->count, PAGE_BYTES - address % PAGE_BYTES);
        if (!child_read(c, address, piece, bytes))
            break;
        err = lent_write(r->reply, out->count, piece, bytes);
    }
    return err;
}

const struct sampling_server sampling_handlers = {.members = handle_members,
                                                  .pause = handle_pause,
                                                  .resume = handle_resume,
                                                  .thread = handle_thread,
                                                  .read = handle_read};
