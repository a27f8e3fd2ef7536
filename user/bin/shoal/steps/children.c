/* A member's children: their commands, and what their links tell the protocol. */
#include "links.h"

#include <abi/mounts.h>
#include <images/start.h>
#include <shoal/fd.h>
#include <shoal/mounts.h>

#define AGENT_WORDS 3u /* its name, "--" and the final NULL */

struct children children;

static const struct link_kind *kind;

void children_notify(uint64_t bits)
{
    (void)os_signal(children.notification, bits);
}

void children_wake(void)
{
    if (children.count)
        kind->wake();
}

static void tell_root(void)
{
    if (children.hooks)
        children.hooks->received();
}

bool children_receive(uint32_t index, const void *bytes, size_t count)
{
    member_lock();
    const bool is_valid = agent_receive(member.agent, index, bytes, count);
    tell_root();
    member_unlock();
    return is_valid;
}

void children_note_end(uint32_t index, err_t of_start, const struct group_end *ended)
{
    const struct agent_end end = member_end_of(ended);
    member_lock();
    if (of_start)
        agent_child_not_started(member.agent, index, of_start);
    else
        agent_child_ended(member.agent, index, &end);
    tell_root();
    member_unlock();
    children_notify(BIT_WORK); /* its bytes no longer wait */
}

/* ---- starting ---- */

char **children_command(const char *image, char *const *program)
{
    size_t count = 0;
    while (program[count])
        count++;
    char **words = resize(NULL, (count + AGENT_WORDS) * sizeof *words);
    words[0] = image ? MOUNT_OUTSIDE STEP_AGENT_PROGRAM : STEP_AGENT_PROGRAM;
    words[1] = "--";
    memcpy(words + 2, program, (count + 1) * sizeof *words);
    char **command = image_command(image, IMAGE_INHERITED, NULL, words);
    if (!command)
        slurm_die("out of memory");
    free(words);
    return command;
}

/* An agent on the root's node shares the root's writable layer, unless the job has another. The others find their
 * node's with `image run`. */
void children_prepare_launch(struct launch *l, const struct agent_site *site, char **program, handle_t down,
                             handle_t up)
{
    const struct step_details *d = &member.details;
    const struct start_options before = start_options;
    const bool inherits_root = d->image && children.hooks && site->node == d->root_node && !d->joins_layer;
    const handle_t messages = shoal_fd_handle(message_fd);
    start_options = (struct start_options){.output = messages,
                                           .errors = messages,
                                           .contained = true,
                                           .task = site->task,
                                           .command = children_command(inherits_root ? NULL : d->image, program)};
    if (launch_prepare(l, HANDLE_NONE, start_options.command, HANDLE_NONE))
        slurm_die("out of memory");
    free(start_options.command);
    start_options = before;
    l->stands_in = false;
    os_spawn_fd(&l->spawn, LINK_DOWN_FD, down);
    os_spawn_fd(&l->spawn, LINK_UP_FD, up);
    if (inherits_root)
        l->spawn.handles[STARTUP_ROOT] = shoal_root();
}

void children_start(char **program, const struct children_hooks *hooks)
{
    const uint32_t count = agent_children(member.agent); /* it and the sites never change */
    if (!count)
        return;
    if (os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &children.notification))
        slurm_die("out of memory");
    children.hooks = hooks;
    kind = member.details.is_saved ? &saved_links : &served_links;
    kind->prepare(count, program);
    member_lock();
    children.count = count;
    member_unlock();
    kind->start();
}
