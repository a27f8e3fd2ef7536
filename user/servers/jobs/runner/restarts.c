/* A task with --checkpoint does not outlive a server of its node. Its open files, locks, sockets and children would
 * give errors, and it could finish with a wrong result. So it is killed, and ends as lost.
 *
 * The runner holds a handle to each server, which dies together with those of the tasks. It counts these deaths. A task
 * is lost once the count differs from that at its start, and that is checked again before anything is reported: its
 * end, or a checkpoint. The job server itself ends its tasks when it restarts. */
#include <abi/file.h>
#include <idl/control.h>
#include <idl/names.h>
#include <signal.h>

#include "leftovers.h"
#include "restarts.h"

#define CHECK_MS 100u

/* runner.lock guards all of these. */
static struct watched {
    const char *name, *path; /* no path: the process server */
    handle_t handle;
} servers[] = {{.name = "fs", .path = "/svc/fs"},
               {.name = "net", .path = "/svc/net"},
               {.name = "images", .path = "/svc/images"},
               {.name = "process"}};
static uint64_t restarts;
static const char *last_restarted;
static struct restart_watch *watches;
static struct os_cond watched_more;
static bool has_thread;

#define EACH_SERVER(s) for (struct watched *s = servers; s < servers + sizeof servers / sizeof *servers; s++)

static bool has_ended(handle_t server)
{
    handle_t copy;
    const err_t err = os_handle_dup(server, 0, &copy);
    if (!err)
        os_handle_close(copy);
    return err == E_GONE;
}

/* With the name space go the inputs and reservations of all tasks, and this server's only way to /tmp. */
static void count_restarts(void)
{
    ASSERT_LOCKED();
    if (has_ended(node_names()))
        server_restart("the names server has restarted");
    EACH_SERVER(s)
    {
        if (!s->handle || !has_ended(s->handle))
            continue;
        os_handle_close(s->handle);
        s->handle = HANDLE_NONE;
        last_restarted = s->name;
        restarts++;
    }
}

/* HANDLE_NONE: it does not run now. The supervisor hands out a server's endpoint until it has noticed the end. */
static handle_t connect_to(const struct watched *s)
{
    handle_t handle = HANDLE_NONE;
    const err_t err =
        s->path ? names_open(node_names(), DEADLINE_NEVER, OPEN_READ | OPEN_WRITE, 0, s->path, &handle, NULL, NULL)
                : os_spawn_service(os_deadline_ms(CHECK_MS), &handle);
    if (err || !handle || !has_ended(handle))
        return err ? HANDLE_NONE : handle;
    os_handle_close(handle);
    return HANDLE_NONE;
}

/* Releases the lock while it blocks. */
static void find_servers(void)
{
    EACH_SERVER(s)
    {
        if (s->handle)
            continue;
        os_mutex_unlock(&runner.lock);
        const handle_t handle = connect_to(s);
        os_mutex_lock(&runner.lock);
        if (s->handle)
            os_handle_close(handle);
        else
            s->handle = handle;
    }
}

/* A kill fails while the process server is away, so it is repeated. */
static void watch_thread(void)
{
    os_mutex_lock(&runner.lock);
    for (;;) {
        os_cond_wait(&watched_more, &runner.lock, watches ? os_deadline_ms(CHECK_MS) : DEADLINE_NEVER);
        count_restarts();
        for (const struct restart_watch *w = watches; w; w = w->next)
            if (w->restarts != restarts && w->task->phase == PHASE_RUNNING)
                (void)control_kill(w->task->process.control, DEADLINE_NEVER, SIGKILL);
        find_servers();
    }
}

bool restarts_watch(struct restart_watch *watch, struct task *task)
{
    *watch = (struct restart_watch){.task = task};
    if (!task->job->spec.checkpoint_ms)
        return true;
    os_mutex_lock(&runner.lock);
    has_thread = has_thread || thread_start(watch_thread);
    if (has_thread) {
        count_restarts();
        find_servers();
        if (!watches)
            os_cond_signal(&watched_more);
        *watch = (struct restart_watch){watches, task, restarts};
        watches = watch;
    }
    const bool is_watched = has_thread;
    os_mutex_unlock(&runner.lock);
    return is_watched;
}

const char *restarts_since_start(const struct task *task)
{
    os_mutex_lock(&runner.lock);
    const struct restart_watch *w = watches;
    while (w && w->task != task)
        w = w->next;
    if (w)
        count_restarts();
    const char *name = w && w->restarts != restarts ? last_restarted : NULL;
    os_mutex_unlock(&runner.lock);
    return name;
}

/* One that has left is in an earlier checkpoint, and one that was told to stop would not continue. */
static bool would_continue(const struct task *task)
{
    const enum task_stop stop = __atomic_load_n(&task->row.stop, __ATOMIC_RELAXED);
    return task->phase == PHASE_RUNNING && !task->keeping.has_left && (!stop || stop == TASK_STOP_PREEMPT);
}

void restarts_unwatch(struct restart_watch *watch)
{
    struct task *task = watch->task;
    const char *server = restarts_since_start(task);
    if (server && would_continue(task)) {
        task->end = (struct spawn_end){.cause = EXIT_NODE_LOST};
        output_note(task, "is lost: the %s server of its node has restarted", server);
        os_log("jobs: rank %u of job %llu is lost: the %s server has restarted", task->row.rank,
               (unsigned long long)task->row.job, server);
    }
    os_mutex_lock(&runner.lock);
    struct restart_watch **link = &watches;
    while (*link && *link != watch)
        link = &(*link)->next;
    if (*link)
        *link = watch->next;
    os_mutex_unlock(&runner.lock);
    leftovers_of(task);
}
