/* Rebuilds the table after a restart of this server, from the tree of Budgets and the note of each Process.
 *
 * 1. A process can write its own note, so the note decides only relations. The user comes from the Budget's label.
 * 2. Inside the tree of any user but the admin, every process has that user.
 * 3. An entry begins as CHILD_ENDED, and runs only if its Budget has a Process with a matching note.
 * 4. A child that has ended may have no Budget left, and then comes from ends.c alone. */
#include "process.h"

#include <base/assert.h>
#include <os/log.h>
#include <os/syscall.h>
#include <string.h>

union note {
    uint64_t words[PROCESS_NOTE_WORDS];
    struct {
        uint32_t pid, parent, group, session;
        uint16_t origin;
        uint8_t tree_flags, subreaper, orphan_signal, orphan_group;
        uint8_t root : 1, fenced : 1, has_home : 1, attached : 1;
    };
};
static_assert(sizeof(union note) == PROCESS_NOTE_WORDS * sizeof(uint64_t), "the kernel keeps all of it");

void child_save(const struct child *c)
{
    union note note = {.pid = c->pid,
                       .parent = c->parent,
                       .group = c->group,
                       .session = c->session,
                       .origin = (uint16_t)c->origin,
                       .tree_flags = (uint8_t)c->tree_flags,
                       .root = c->root,
                       .fenced = c->fenced,
                       .attached = c->attached,
                       .has_home = c->home != 0,
                       .subreaper = c->subreaper,
                       .orphan_signal = c->orphan_signal,
                       .orphan_group = c->orphan_group};
    os_control(c->process, OP_PROCESS_NOTE, note.words[0], note.words[1], note.words[2], 0);
}

static bool restore(struct child *c, handle_t process)
{
    ASSERT(c->state == CHILD_ENDED && c->budget);
    struct process_state state = {0};
    union note note;
    os_control(process, OP_PROCESS_STATE, (uint64_t)&state, 0, 0, 0);
    memcpy(note.words, state.note, sizeof note.words);
    if (pid_serial(note.pid) != c->serial && !note.has_home)
        return false;
    if (!note.has_home)
        c->home = 0;
    else
        c->home = c->tree && c->tree->home ? c->tree->home : c->serial;
    c->pid = note.pid;
    c->parent = note.parent;
    c->group = note.group;
    c->session = note.session;
    c->origin = note.origin;
    c->tree_flags = note.tree_flags;
    c->keep = c->root = note.root;
    c->fenced = note.fenced;
    c->attached = note.attached;
    c->subreaper = note.subreaper;
    c->orphan_signal = note.orphan_signal;
    c->orphan_group = note.orphan_group;
    c->stop_changes = state.stop_changes;
    c->stop_signal = state.stop_signal;
    child_running(c, process);
    child_check_soon(c);
    return true;
}

/* Not from the note, which a process can write. It can also label the Budgets inside its own. */
static uint32_t user_of(uint64_t label, const struct child *root)
{
    if (root && root->user != OWNER_ADMIN)
        return root->user;
    if (label & LABEL_ACCOUNT)
        return (uint32_t)(label >> 32);
    return label & LABEL_USER_ROLE ? OWNER_USER_ROLE : OWNER_ADMIN;
}

static void recover_below(handle_t budget, struct child *root);

/* A Budget without a known Process belongs to a root that has ended, or to a start that did not finish. */
static void recover_one(handle_t budget, uint64_t label, struct child *root)
{
    const uint32_t serial = PID_SERIAL(label & ~(LABEL_USER_ROLE | LABEL_ACCOUNT));
    struct child *c = child_by_serial(serial);
    if (!c || c->budget || c->user != user_of(label, root))
        c = child_add(CHILD_ENDED, serial);
    if (!c) {
        os_handle_close(budget);
        return;
    }
    c->budget = budget;
    child_set_user(c, user_of(label, root), false);
    ASSERT(!root || root->user == OWNER_ADMIN || c->user == root->user);
    c->tree = root;
    if (root)
        root->members++;
    struct sys_result first = os_control(budget, OP_BUDGET_PROCESS, 0, 0, 0, 0);
    if (!first.err && !restore(c, (handle_t)first.value))
        os_handle_close((handle_t)first.value);
    if (c->root || c->state == CHILD_ENDED)
        recover_below(budget, c);
}

static void recover_below(handle_t budget, struct child *root)
{
    struct budget_info info = {0};
    for (;;) {
        struct sys_result next = os_control(budget, OP_BUDGET_NEXT, info.label, 0, 0, 0);
        if (next.err || os_control((handle_t)next.value, OP_BUDGET_INFO, (uint64_t)&info, 0, 0, 0).err)
            return;
        recover_one((handle_t)next.value, info.label, root);
    }
}

void children_recover(void)
{
    ends_recover();
    recover_below(server_state.jobs_budget, NULL);
    for_each_child(c) child_forget_if_unwanted(c);
    if (server_state.count)
        os_log("process: found %u running processes again", server_state.count);
}
