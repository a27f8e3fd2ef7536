/* A task that has lost files on its node could ignore the errors, and finish with a wrong result. So it is killed, and
 * ends as lost:
 *   - any task, if the names server restarts or the task meets a disk error in a scratch file;
 *   - a task in an image, if the images server restarts;
 *   - a task with --checkpoint, if any server restarts, since it can go back to a state without dead handles;
 *   - a member, if the network server restarts, which has its address.
 *
 * The runner holds a handle to each server, which dies together with those of the tasks. It checks them periodically,
 * and again before anything is reported: a task's end, or a checkpoint. The job server itself ends its tasks when it
 * restarts. */
#include <abi/file.h>
#include <idl/control.h>
#include <idl/names.h>
#include <signal.h>

#include "losses.h"
#include "runner/supervision/leftovers.h"

#define CHECK_MS 100u

/* runner.lock guards all of these, and the watches. */
static struct watched {
    enum task_loss loss;
    handle_t handle;
    const char *path; /* NULL: the process server */
} servers[] = {{.loss = LOST_FS, .path = "/svc/fs"},
               {.loss = LOST_NET, .path = "/svc/net"},
               {.loss = LOST_IMAGES, .path = "/svc/images"},
               {.loss = LOST_PROCESS}};
static struct loss_watch *watches;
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

static bool is_exposed(const struct task *task, enum task_loss loss)
{
    const struct sched_spec *spec = &task->job->spec;
    return spec->checkpoint_ms || loss == LOST_NAMES || (loss == LOST_NET && task_is_member(task)) ||
           (loss == LOST_IMAGES && (task->layer || sched_item_next(spec, SCHED_IMAGE, NULL)));
}

static void note_restart(enum task_loss loss)
{
    ASSERT_LOCKED();
    for (struct loss_watch *w = watches; w; w = w->next)
        if (!w->loss && is_exposed(w->task, loss))
            w->loss = loss;
}

/* ---- the name space ---- */

/* The old handle stays open: other threads may be using it, and job_stage() tells name spaces apart by it. */
bool node_names_renew(void)
{
    handle_t fresh;
    if (!has_ended(node_names()))
        return true;
    if (os_lookup("names", os_deadline_ms(CHECK_MS), &fresh))
        return false;
    os_mutex_lock(&runner.lock);
    if (has_ended(node_names()) && !has_ended(fresh)) {
        note_restart(LOST_NAMES);
        os_startup_set(STARTUP_NAMES, fresh);
    } else {
        os_handle_close(fresh);
    }
    os_mutex_unlock(&runner.lock);
    return !has_ended(node_names());
}

void node_names_await(void)
{
    while (!node_names_renew())
        pause_ms(CHECK_MS);
}

static void check_disk_errors(struct loss_watch *w, uint64_t count)
{
    if (w->loss || w->disk_errors == count || w->task->phase != PHASE_RUNNING)
        return;
    w->disk_errors = count;
    if (has_met_disk_error(w->task))
        w->loss = LOST_SCRATCH;
}

/* ---- the other servers ---- */

static void check_servers(void)
{
    ASSERT_LOCKED();
    if (has_ended(node_names()))
        note_restart(LOST_NAMES);
    EACH_SERVER(s)
    {
        if (!s->handle || !has_ended(s->handle))
            continue;
        os_handle_close(s->handle);
        s->handle = HANDLE_NONE;
        note_restart(s->loss);
    }
}

/* HANDLE_NONE: it does not run now. The supervisor hands out a server's endpoint until it has noticed the end. */
static handle_t connect_to(const struct watched *s)
{
    handle_t handle = HANDLE_NONE;
    err_t err;
    if (s->path)
        err = names_open(node_names(), DEADLINE_NEVER, OPEN_READ | OPEN_WRITE, 0, s->path, &handle, NULL, NULL);
    else
        err = os_spawn_service(os_deadline_ms(CHECK_MS), &handle);
    if (err)
        return HANDLE_NONE;
    if (!handle || !has_ended(handle))
        return handle;
    os_handle_close(handle);
    return HANDLE_NONE;
}

static bool is_needed(const struct watched *s)
{
    const struct loss_watch *w = watches;
    while (w && !is_exposed(w->task, s->loss))
        w = w->next;
    return w;
}

/* Releases the lock while it blocks. */
static void find_servers(void)
{
    EACH_SERVER(s)
    {
        if (s->handle || !is_needed(s))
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

/* ---- tasks ---- */

/* A kill fails while the process server is away, so it is repeated. */
static void watch_thread(void)
{
    for (;; pause_ms(CHECK_MS)) {
        const uint64_t disk_errors = node_disk_errors();
        os_mutex_lock(&runner.lock);
        check_servers();
        for (struct loss_watch *w = watches; w; w = w->next) {
            check_disk_errors(w, disk_errors);
            if (w->loss && w->task->phase == PHASE_RUNNING)
                (void)control_kill(w->task->process.control, DEADLINE_NEVER, SIGKILL);
        }
        find_servers();
        while (!watches)
            os_cond_wait(&watched_more, &runner.lock, DEADLINE_NEVER);
        os_mutex_unlock(&runner.lock);
    }
}

bool losses_watch(struct loss_watch *watch, struct task *task)
{
    *watch = (struct loss_watch){.task = task};
    os_mutex_lock(&runner.lock);
    has_thread = has_thread || thread_start(watch_thread);
    if (has_thread) {
        check_servers();
        if (!watches)
            os_cond_signal(&watched_more);
        watch->next = watches;
        watches = watch;
        find_servers();
    }
    const bool is_watched = has_thread;
    os_mutex_unlock(&runner.lock);
    return is_watched;
}

static enum task_loss loss_of(const struct task *task)
{
    const uint64_t disk_errors = node_disk_errors();
    os_mutex_lock(&runner.lock);
    struct loss_watch *w = watches;
    while (w && w->task != task)
        w = w->next;
    if (w)
        check_disk_errors(w, disk_errors);
    check_servers();
    const enum task_loss loss = w ? w->loss : LOST_NOTHING;
    os_mutex_unlock(&runner.lock);
    return loss;
}

void losses_declare(const struct task *task, enum task_loss loss)
{
    os_mutex_lock(&runner.lock);
    for (struct loss_watch *w = watches; w; w = w->next)
        if (w->task == task && !w->loss)
            w->loss = loss;
    os_mutex_unlock(&runner.lock);
}

const char *losses_since_start(const struct task *task)
{
    return task_loss_text(loss_of(task));
}

/* One that has left is in an earlier checkpoint, and one that was told to stop would not continue. But the loss
 * of a member may be why member 0 has ended, and why the others were told to stop. */
static bool would_continue(const struct task *task)
{
    const enum task_stop stop = __atomic_load_n(&task->row.stop, __ATOMIC_RELAXED);
    const bool follows_first = stop == TASK_STOP_GANG && task_is_member(task);
    return task->phase == PHASE_RUNNING && !task->keeping.has_left &&
           (!stop || stop == TASK_STOP_PREEMPT || follows_first);
}

void losses_unwatch(struct loss_watch *watch)
{
    struct task *task = watch->task;
    const enum task_loss loss = loss_of(task);
    if (loss == LOST_NAMES)
        node_names_await(); /* it leads to /data, where the log goes */
    if (loss && would_continue(task)) {
        task->end = (struct spawn_end){.cause = EXIT_NODE_LOST, .code = loss};
        output_note(task, "is lost: %s", task_loss_text(loss));
        os_log_error("jobs: rank %u of job %llu is lost: %s", task->row.rank, (unsigned long long)task->row.job,
                     task_loss_text(loss));
    }
    os_mutex_lock(&runner.lock);
    struct loss_watch **link = &watches;
    while (*link && *link != watch)
        link = &(*link)->next;
    if (*link)
        *link = watch->next;
    os_mutex_unlock(&runner.lock);
    leftovers_of(task);
}
