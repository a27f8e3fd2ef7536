/* A member's children. A thread for each starts it and waits for its end. One more serves all their links.
 *
 * A child's write returns only when its bytes are in the protocol's hands. So when a child has ended, all that it has
 * sent is known, and an end without AGENT_DONE is a loss. */
#include "member.h"

#include <abi/mounts.h>
#include <images/start.h>
#include <jobs/sink.h>
#include <os/serve.h>
#include <shoal/fd.h>
#include <shoal/mounts.h>
#include <sys/param.h>

#define BIT_WORK    (1ull << 32)
#define BADGE_UP    (1ull << 32) /* beside a child's index plus 1 */
#define AGENT_WORDS 3u           /* its name, "--" and the final NULL */

struct child {
    struct launch launch;
    handle_t down, up; /* its ends, until it has started */
    uint32_t node;
    struct reading {
        handle_t reply; /* HANDLE_NONE: it does not wait for bytes */
        uint32_t count;
        bool is_lent;
    } reading;
};

static struct {
    struct child *all;
    uint32_t count;
    const struct children_hooks *hooks;
    handle_t endpoint, notification;
    struct sink sink;
    bool is_awake;    /* the server will look for work without a further signal; with the lock */
    bool holds_write; /* with the lock */
} children;

static uint32_t index_of(uint64_t badge)
{
    return (uint32_t)badge - 1;
}

static void tell_root(void)
{
    if (children.hooks)
        children.hooks->received();
}

/* ---- the links ---- */

void children_notify(uint64_t bits)
{
    (void)os_signal(children.notification, bits);
}

static bool can_answer(uint32_t index)
{
    return children.all[index].reading.reply && agent_has_output(member.agent, index);
}

void children_wake(void)
{
    bool has_work = children.holds_write && !agent_is_congested(member.agent);
    for (uint32_t i = 0; i < children.count && !has_work && !children.is_awake; i++)
        has_work = can_answer(i);
    if (!has_work || children.is_awake)
        return;
    children.is_awake = true;
    children_notify(BIT_WORK);
}

/* A child that does not get these bytes sees its read fail, and ends. */
static void answer(uint32_t index)
{
    static char block[LINK_BYTES];
    const struct reading r = children.all[index].reading;
    const uint32_t count = (uint32_t)agent_take_output(member.agent, index, block, r.count);
    children.all[index].reading.reply = HANDLE_NONE;
    if (r.is_lent)
        (void)file_read_bulk_reply(r.reply, lent_write(r.reply, 0, block, count), &(struct file_read_bulk_out){count});
    else
        (void)file_read_reply(r.reply, E_OK, &(struct file_read_out){block, count});
}

static void answer_all(void)
{
    bool is_drained = true;
    member_lock();
    children.is_awake = false;
    for (uint32_t i = 0; i < children.count; i++) {
        if (can_answer(i))
            answer(i);
        is_drained &= !agent_has_output(member.agent, i);
    }
    member_unlock();
    if (is_drained && children.hooks)
        children.hooks->drained();
}

static err_t begin_reading(struct request *r, uint32_t count, bool is_lent)
{
    if (r->badge & BADGE_UP || !count)
        return E_INVALID;
    member_lock();
    struct reading *reading = &children.all[index_of(r->badge)].reading;
    os_handle_close(reading->reply); /* of a call that was interrupted */
    *reading = (struct reading){request_keep(r), count, is_lent};
    children.is_awake = true;
    member_unlock();
    answer_all();
    return REPLY_LATER;
}

static err_t handle_read(struct request *r, const struct file_read_in *in, struct file_read_out *out)
{
    return begin_reading(r, MIN(in->count, FILE_READ_DATA_MAX), false);
}

static err_t handle_read_bulk(struct request *r, const struct file_read_bulk_in *in, struct file_read_bulk_out *out)
{
    return begin_reading(r, (uint32_t)MIN(r->in.lent_length, LINK_BYTES), true);
}

static bool is_full(uint64_t badge)
{
    member_lock();
    const bool is_congested = agent_is_congested(member.agent);
    children.holds_write |= is_congested;
    member_unlock();
    return is_congested;
}

static err_t on_write(uint64_t badge, const char *bytes, uint32_t count)
{
    member_lock();
    const bool is_valid = agent_receive(member.agent, index_of(badge), bytes, count);
    tell_root();
    member_unlock();
    return is_valid ? E_OK : E_INVALID;
}

static void on_notified(struct server *server, uint64_t bits)
{
    if (children.hooks)
        children.hooks->notified(bits);
    member_lock();
    children.holds_write = false;
    member_unlock();
    sink_resume(&children.sink);
    answer_all();
}

static void *serve_links(void *unused)
{
    struct file_server handlers = sink_handlers;
    handlers.read = handle_read;
    handlers.read_bulk = handle_read_bulk;
    const struct service service = FILE_SERVED_BY(&handlers);
    struct server server = {.endpoint = children.endpoint,
                            .services = &service,
                            .service_count = 1,
                            .notified = on_notified,
                            .context = &children.sink};
    err_t err = os_server_bind(&server, children.notification);
    if (!err)
        err = os_serve(&server);
    slurm_die("cannot serve the step's agents: %s", os_error_text(err));
}

/* ---- starting ---- */

static void *run_child(void *argument)
{
    struct child *c = argument;
    struct spawned process;
    struct group_end ended = {0};
    err_t err = node_processes(c->node, &c->launch.spawn.service);
    if (!err) {
        err = launch_run(&c->launch, &process);
        os_handle_close(c->launch.spawn.service);
    }
    os_handle_close(c->down);
    os_handle_close(c->up);
    if (!err)
        group_measure(&process, &ended);
    const uint32_t index = (uint32_t)(c - children.all);
    const struct agent_end end = member_end_of(&ended);
    member_lock();
    if (err)
        agent_child_not_started(member.agent, index, err);
    else
        agent_child_ended(member.agent, index, &end);
    tell_root();
    member_unlock();
    children_notify(BIT_WORK); /* its bytes no longer wait */
    return NULL;
}

/* An agent on the root's node shares the root's writable layer, unless the job has another. The others find their
 * node's with `image run`. */
static void prepare(struct child *c, const struct agent_site *site, char **words)
{
    const struct step_details *d = &member.details;
    const bool inherits_root = d->image && children.hooks && site->node == d->root_node && !d->joins_layer;
    const bool enters_image = d->image && !inherits_root;
    const uint64_t badge = (uint64_t)(c - children.all) + 1;
    const handle_t messages = shoal_fd_handle(message_fd);
    words[0] = enters_image ? MOUNT_OUTSIDE STEP_AGENT_PROGRAM : STEP_AGENT_PROGRAM;
    start_options =
        (struct start_options){.output = messages,
                               .errors = messages,
                               .contained = true,
                               .task = site->task,
                               .command = image_command(enters_image ? d->image : NULL, IMAGE_INHERITED, NULL, words)};
    *c = (struct child){.node = site->node};
    if (!start_options.command || sink_open(children.endpoint, badge, &c->down) ||
        sink_open(children.endpoint, badge | BADGE_UP, &c->up) ||
        launch_prepare(&c->launch, HANDLE_NONE, words, HANDLE_NONE))
        slurm_die("out of memory");
    free(start_options.command);
    c->launch.stands_in = false;
    os_spawn_fd(&c->launch.spawn, LINK_DOWN_FD, c->down);
    os_spawn_fd(&c->launch.spawn, LINK_UP_FD, c->up);
    if (inherits_root)
        c->launch.spawn.handles[STARTUP_ROOT] = shoal_root();
}

static char **agent_words(char **program)
{
    size_t count = 0;
    while (program[count])
        count++;
    char **words = resize(NULL, (count + AGENT_WORDS) * sizeof *words);
    words[1] = "--";
    memcpy(words + 2, program, (count + 1) * sizeof *words);
    return words;
}

void children_start(char **program, const struct children_hooks *hooks)
{
    const uint32_t count = agent_children(member.agent); /* it and the sites never change */
    if (!count)
        return;
    if (os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &children.endpoint) ||
        os_create(os_budget(), OBJECT_NOTIFICATION, 0, 0, 0, &children.notification))
        slurm_die("out of memory");
    const struct start_options before = start_options;
    char **words = agent_words(program);
    children.hooks = hooks;
    children.sink = (struct sink){.write = on_write, .is_full = is_full};
    children.all = resize(NULL, count * sizeof *children.all);
    for (uint32_t i = 0; i < count; i++)
        prepare(&children.all[i], agent_child_site(member.agent, i), words);
    free(words);
    start_options = before;
    member_lock();
    children.count = count;
    member_unlock();
    for (uint32_t i = 0; i < count; i++)
        steps_start_thread(run_child, &children.all[i]);
    steps_start_thread(serve_links, NULL);
}
