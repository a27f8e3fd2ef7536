/* The links of a step that no checkpoint holds: pairs of streams that the parent serves. A thread for each child starts
 * it and waits for its end. One more serves all links.
 *
 * A child's write returns only when its bytes are in the protocol's hands. So when a child has ended, all that it has
 * sent is known, and an end without AGENT_DONE is a loss. */
#include "job_link.h"
#include "links.h"

#include <jobs/sink.h>
#include <os/serve.h>
#include <sys/param.h>

#define BADGE_UP (1ull << 32) /* beside a child's index plus 1 */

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
    handle_t endpoint;
    struct sink sink;
    bool is_awake;    /* the server will look for work without a further signal; with the lock */
    bool holds_write; /* with the lock */
} links;

static uint32_t index_of(uint64_t badge)
{
    return (uint32_t)badge - 1;
}

/* ---- serving ---- */

static bool can_answer(uint32_t index)
{
    return links.all[index].reading.reply && agent_has_output(member.agent, index);
}

static void wake(void)
{
    bool has_work = links.holds_write && !agent_is_congested(member.agent);
    for (uint32_t i = 0; i < children.count && !has_work && !links.is_awake; i++)
        has_work = can_answer(i);
    if (!has_work || links.is_awake)
        return;
    links.is_awake = true;
    children_notify(BIT_WORK);
}

/* A child that does not get these bytes sees its read fail, and ends. */
static void answer(uint32_t index)
{
    static char block[LINK_BYTES];
    const struct reading r = links.all[index].reading;
    const uint32_t count = (uint32_t)agent_take_output(member.agent, index, block, r.count);
    links.all[index].reading.reply = HANDLE_NONE;
    if (r.is_lent)
        (void)file_read_bulk_reply(r.reply, lent_write(r.reply, 0, block, count), &(struct file_read_bulk_out){count});
    else
        (void)file_read_reply(r.reply, E_OK, &(struct file_read_out){block, count});
}

static void answer_all(void)
{
    bool is_drained = true;
    member_lock();
    links.is_awake = false;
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
    struct reading *reading = &links.all[index_of(r->badge)].reading;
    os_handle_close(reading->reply); /* of a call that was interrupted */
    *reading = (struct reading){request_keep(r), count, is_lent};
    links.is_awake = true;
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
    links.holds_write |= is_congested;
    member_unlock();
    return is_congested;
}

static err_t on_write(uint64_t badge, const char *bytes, uint32_t count)
{
    return children_receive(index_of(badge), bytes, count) ? E_OK : E_INVALID;
}

static void on_notified(struct server *server, uint64_t bits)
{
    if (children.hooks)
        children.hooks->notified(bits);
    member_lock();
    links.holds_write = false;
    member_unlock();
    sink_resume(&links.sink);
    answer_all();
}

static void *serve_links(void *unused)
{
    struct file_server handlers = sink_handlers;
    handlers.read = handle_read;
    handlers.read_bulk = handle_read_bulk;
    const struct service service = FILE_SERVED_BY(&handlers);
    struct server server = {.endpoint = links.endpoint,
                            .services = &service,
                            .service_count = 1,
                            .notified = on_notified,
                            .context = &links.sink};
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
    err_t err;
    if (member.details.is_of_job)
        err = job_node_processes(c->node, &c->launch.spawn.service);
    else
        err = node_processes(c->node, &c->launch.spawn.service);
    if (!err) {
        err = launch_run(&c->launch, &process);
        os_handle_close(c->launch.spawn.service);
    }
    os_handle_close(c->down);
    os_handle_close(c->up);
    if (!err)
        group_measure(&process, &ended);
    children_note_end((uint32_t)(c - links.all), err, &ended);
    return NULL;
}

static void prepare(uint32_t count, char **program)
{
    if (os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &links.endpoint))
        slurm_die("out of memory");
    links.sink = (struct sink){.write = on_write, .is_full = is_full};
    links.all = resize(NULL, count * sizeof *links.all);
    for (uint32_t i = 0; i < count; i++) {
        struct child *c = &links.all[i];
        const struct agent_site *site = agent_child_site(member.agent, i);
        *c = (struct child){.node = site->node};
        if (sink_open(links.endpoint, i + 1, &c->down) || sink_open(links.endpoint, (i + 1) | BADGE_UP, &c->up))
            slurm_die("out of memory");
        children_prepare_launch(&c->launch, site, program, c->down, c->up);
    }
}

static void start(void)
{
    for (uint32_t i = 0; i < children.count; i++)
        steps_start_thread(run_child, &links.all[i]);
    steps_start_thread(serve_links, NULL);
}

const struct link_kind served_links = {prepare, start, wake};
