/* The links of a step in a movable task, which a checkpoint can hold. A child in the same task has two pipes. A child
 * in another member of the job is reached through that member's holder (holder.h).
 *
 * Each child has a thread that starts it and reads, and one that writes. The end of a child counts only after the end
 * of its bytes, so an end without AGENT_DONE is a loss. */
#define _GNU_SOURCE
#include "holder.h"
#include "links.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <shoal/fd.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

struct link {
    uint32_t index;
    bool is_local;
    struct launch launch;  /* these three: of a local child */
    int down[2], up[2];    /* the writer has down[1] also of any other child */
    struct os_cond queued; /* this and the rest: with the lock */
    bool writer_sleeps, is_writing, is_over;
};

static struct {
    struct link *all;
    struct holder_request request;
    struct os_cond relieved;
    bool has_held_reader; /* with the lock */
} links;

static void wake(void)
{
    for (struct link *l = links.all; l < links.all + children.count; l++) {
        if (l->writer_sleeps && (l->is_over || agent_has_output(member.agent, l->index))) {
            l->writer_sleeps = false;
            os_cond_signal(&l->queued);
        }
    }
    if (links.has_held_reader && !agent_is_congested(member.agent)) {
        links.has_held_reader = false;
        os_cond_broadcast(&links.relieved);
    }
}

/* ---- down ---- */

/* Returns 0 once the child has ended. */
static size_t await_output(struct link *l, char *block)
{
    member_lock();
    l->is_writing = false;
    if (children.hooks && !agent_has_output(member.agent, l->index))
        children_notify(BIT_WORK);
    while (!l->is_over && !agent_has_output(member.agent, l->index)) {
        l->writer_sleeps = true;
        member_sleep(&l->queued);
    }
    const size_t bytes = l->is_over ? 0 : agent_take_output(member.agent, l->index, block, LINK_BYTES);
    ASSERT(bytes || l->is_over); /* or the writer would close the link of a child that runs */
    l->is_writing = bytes != 0;
    member_unlock();
    return bytes;
}

/* A write fails only if the child is gone, which the reader reports. */
static void *write_thread(void *argument)
{
    struct link *l = argument;
    char *block = resize(NULL, LINK_BYTES);
    for (size_t bytes = await_output(l, block); bytes; bytes = await_output(l, block))
        (void)steps_write(l->down[1], block, bytes);
    close(l->down[1]);
    free(block);
    return NULL;
}

static bool is_drained(void)
{
    bool is_drained = true;
    member_lock();
    for (const struct link *l = links.all; l < links.all + children.count; l++)
        is_drained &= !l->is_writing && !agent_has_output(member.agent, l->index);
    member_unlock();
    return is_drained;
}

static void *hooks_thread(void *unused)
{
    for (;;) {
        uint64_t bits;
        if (os_wait(children.notification, UINT64_MAX, DEADLINE_NEVER, &bits) != E_OK)
            continue;
        children.hooks->notified(bits);
        if (is_drained())
            children.hooks->drained();
    }
    return NULL;
}

/* ---- up ---- */

static bool take_bytes(void *link, const void *bytes, size_t count)
{
    member_lock();
    while (agent_is_congested(member.agent)) {
        links.has_held_reader = true;
        member_sleep(&links.relieved);
    }
    member_unlock();
    return children_receive(((struct link *)link)->index, bytes, count);
}

/* False: the child has broken the protocol. */
static bool read_to_end(struct link *l)
{
    char *block = resize(NULL, LINK_BYTES);
    ssize_t got;
    do
        got = read(l->up[0], block, LINK_BYTES);
    while (got > 0 && take_bytes(l, block, (size_t)got));
    free(block);
    return got <= 0;
}

static err_t run_local(struct link *l, struct group_end *ended_out)
{
    struct spawned process = {0};
    err_t err = os_spawn_service(DEADLINE_NEVER, &l->launch.spawn.service);
    if (!err) {
        err = launch_run(&l->launch, &process);
        os_handle_close(l->launch.spawn.service);
    }
    close(l->down[0]);
    close(l->up[1]);
    steps_start_thread(write_thread, l);
    if (!err && !read_to_end(l))
        (void)task_signal(process.control, SIGKILL);
    close(l->up[0]);
    if (!err)
        group_measure(&process, ended_out);
    return err;
}

static err_t run_remote(struct link *l, struct group_end *ended_out)
{
    const int socket = holder_connect(agent_child_site(member.agent, l->index), member.details.first_port);
    l->down[1] = fcntl(socket, F_DUPFD_CLOEXEC, 0);
    if (l->down[1] < 0)
        slurm_die("cannot reach the step's other nodes: %s", strerror(errno));
    holder_send_request(socket, &links.request);
    steps_start_thread(write_thread, l);
    const err_t err = holder_follow(socket, take_bytes, l, ended_out);
    (void)shutdown(socket, SHUT_WR);
    close(socket);
    return err;
}

/* Its writer inherits the mask, so neither is interrupted or gets SIGPIPE. */
static void *read_thread(void *argument)
{
    struct link *l = argument;
    struct group_end ended = {0};
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    err_t err;
    if (l->is_local)
        err = run_local(l, &ended);
    else
        err = run_remote(l, &ended);
    children_note_end(l->index, err, &ended);
    member_lock();
    l->is_over = true;
    member_unlock();
    return NULL;
}

/* ---- starting ---- */

static void prepare_local(struct link *l, const struct agent_site *site, char **program)
{
    if (pipe2(l->down, O_CLOEXEC) != 0 || pipe2(l->up, O_CLOEXEC) != 0)
        slurm_die("no pipe for the step's agent: %s", strerror(errno));
    children_prepare_launch(&l->launch, site, program, shoal_fd_handle(l->down[0]), shoal_fd_handle(l->up[1]));
    l->launch.spawn.deadline = DEADLINE_NEVER; /* the task may be suspended meanwhile */
}

static void prepare(uint32_t count, char **program)
{
    links.all = resize(NULL, count * sizeof *links.all);
    for (uint32_t i = 0; i < count; i++) {
        const struct agent_site *site = agent_child_site(member.agent, i);
        links.all[i] = (struct link){.index = i, .is_local = children.hooks && site->allocation == 0};
        if (links.all[i].is_local)
            prepare_local(&links.all[i], site, program);
        else if (!links.request.data)
            links.request = holder_request_make(member.details.image, program);
    }
}

static void start(void)
{
    for (uint32_t i = 0; i < children.count; i++)
        steps_start_thread(read_thread, &links.all[i]);
    if (children.hooks)
        steps_start_thread(hooks_thread, NULL);
}

const struct link_kind saved_links = {prepare, start, wake};
