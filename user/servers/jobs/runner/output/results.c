/* Keeps the files that a task leaves in a working directory that would end with it: its scratch directory, unless the
 * owner has asked for that, or a directory of its image's layer. The same goes for a declared volume without a folder.
 *
 * `image keep` copies them to /data with the task's role, before the task's end is reported. It runs only if there is
 * something to copy. As with its log, a batch task waits while /data is full or unavailable. */
#include <abi/file.h>
#include <base/try.h>
#include <idl/control.h>
#include <idl/images.h>
#include <idl/names.h>
#include <images/start.h>
#include <sched/indices.h>

#include "runner/runner.h"

#define CALL_MS      10000u
#define PAUSE_MAX_MS 30000u
#define BRIEF_MS     60000u
#define WORDS_MAX    16u

/* ---- holding the layer ---- */

/* A task can only be saved while nobody else has its root, so the runner takes another root of the same layer. */
static err_t visit(handle_t root, handle_t *visit_out)
{
    handle_t service;
    const uint64_t deadline = os_deadline_ms(CALL_MS);
    TRY(names_open(node_names(), deadline, OPEN_READ | OPEN_WRITE, 0, "/svc/images", &service, NULL, NULL));
    const err_t err = images_visit(service, deadline, root, node_names(), visit_out);
    os_handle_close(service);
    return err;
}

/* The caller holds the lock. */
static void replace_root(struct task *task, handle_t root)
{
    os_handle_close(task->results_root);
    task->results_root = root;
}

static struct task *task_with_scratch(const char *scratch)
{
    struct task *task = runner.tasks;
    while (task && ((task->phase != PHASE_STARTING && task->phase != PHASE_RUNNING) || strcmp(task->scratch, scratch)))
        task = task->next;
    return task;
}

/* A run of `task-start` that empties an output file offers a root too, but earlier than the task. */
err_t runner_offer_root(uint32_t classes, struct request *r, const struct jobs_offer_root_in *in)
{
    err_t err = E_OK;
    handle_t root;
    os_mutex_lock(&runner.lock);
    struct task *task = in->scratch[0] ? task_with_scratch(in->scratch) : NULL;
    if (!task)
        err = E_NOT_FOUND;
    else if (r->remote || cluster_user(classes) != cluster_user(task->job->spec.classes) ||
             !may_change(classes, task->job->spec.classes))
        err = E_NO_RIGHT;
    const bool is_movable = task && task->job->spec.movable;
    os_mutex_unlock(&runner.lock);
    if (err)
        return err;
    if (is_movable)
        TRY(visit(in->root, &root));
    else
        root = request_take(r, in->root);
    os_mutex_lock(&runner.lock);
    if (task_with_scratch(in->scratch) == task)
        replace_root(task, root);
    else
        os_handle_close(root);
    os_mutex_unlock(&runner.lock);
    return E_OK;
}

err_t results_follow_restored(struct task *task)
{
    handle_t own, root;
    if (!sched_item_next(&task->job->spec, SCHED_IMAGE, NULL))
        return E_OK;
    err_t err = control_root(task->process.control, DEADLINE_NEVER, &own);
    if (err) /* it has yet to enter its image, and will offer the root */
        return err == E_NOT_FOUND ? E_OK : err;
    err = visit(own, &root);
    os_handle_close(own);
    if (err)
        return err;
    os_mutex_lock(&runner.lock);
    replace_root(task, root);
    os_mutex_unlock(&runner.lock);
    return E_OK;
}

/* ---- copying ---- */

struct sources {
    const char *directory; /* of --directory, or empty */
    handle_t root;         /* HANDLE_NONE: the layer has nothing */
    bool has_scratch;
};

static bool is_service(const struct task *task)
{
    return task->job->spec.restart == JOB_RESTART_ALWAYS;
}

static bool is_stopped(const struct task *task)
{
    return __atomic_load_n(&task->row.stop, __ATOMIC_RELAXED) || task->interrupted;
}

static bool may_wait(const struct task *task)
{
    return !is_service(task) && !is_stopped(task) && !runner.leaving;
}

/* A service that keeps failing must not fill /data, so its brief attempts share a folder. Returns an exit status. */
static uint32_t copy_once(const struct task *task, const struct sources *s, bool is_quiet)
{
    const struct sched_spec *spec = &task->job->spec;
    const char *indices = sched_item_next(spec, SCHED_INDICES, NULL);
    const bool has_succeeded = task->end.cause == EXIT_EXITED && !task->end.code && !is_stopped(task);
    const bool is_brief = is_service(task) && !is_stopped(task) && now_ns() - task->running_at < BRIEF_MS * 1000000ull;
    char name[48], unique[32], attempt[24];
    const size_t length = (size_t)snprintf(name, sizeof name, "job-%llu", (unsigned long long)task->row.job);
    if (task->row.count > 1 || indices)
        snprintf(name + length, sizeof name - length, "/%u",
                 indices ? sched_rank_index(indices, task->row.rank) : task->row.rank);
    snprintf(unique, sizeof unique, "%llx-%u", (unsigned long long)spec->token, task->row.allocation);
    snprintf(attempt, sizeof attempt, "attempt-%u", task->row.attempt);
    const char *words[WORDS_MAX] = {IMAGE_PROGRAM, "keep", name, "--directory", s->directory}, **at = words + 5;
    if (!is_brief) {
        *at++ = "--unique";
        *at++ = unique;
    }
    if (is_service(task) || !has_succeeded) {
        *at++ = "--suffix";
        *at++ = is_brief ? "brief-attempts" : attempt;
    }
    if (s->has_scratch) {
        *at++ = "--scratch";
        *at++ = task->scratch;
    }
    if (s->root)
        *at++ = "--layer";
    if (is_quiet)
        *at++ = "--quiet";
    ASSERT(at < words + WORDS_MAX);

    struct spawned process;
    struct spawn_end end;
    err_t err = helper_launch(task, (char **)words, s->root, &process);
    if (err)
        return err == E_FULL || err == E_NO_MEMORY || err == E_GONE ? IMAGE_KEEP_LATER : 1;
    for (err = os_spawn_wait(&process, DEADLINE_NEVER, &end); err == E_FULL;
         err = os_spawn_wait(&process, DEADLINE_NEVER, &end))
        pause_ms(RETRY_MS);
    os_handle_close(process.control);
    return err || end.cause == EXIT_MEMORY ? IMAGE_KEEP_LATER : os_spawn_status(&end);
}

static void copy(struct task *task, const struct sources *s)
{
    uint32_t status = copy_once(task, s, false);
    if (status == IMAGE_KEEP_LATER && may_wait(task))
        output_note(task, "this task has ended, and waits until its files can be kept. `job stop` gives them up");
    for (uint32_t wait_ms = 1000; status == IMAGE_KEEP_LATER && may_wait(task);
         wait_ms = smaller(2 * wait_ms, PAUSE_MAX_MS)) {
        for (uint32_t waited_ms = 0; waited_ms < wait_ms && may_wait(task); waited_ms += RETRY_MS)
            pause_ms(RETRY_MS);
        status = copy_once(task, s, true);
    }
    if (status)
        task_fail_to_keep(task, "all of its files", "they end with the task");
}

static bool has_results(const struct task *task)
{
    return task->running_at && !task->keeping.has_left && task->end.cause != TASK_MOVED &&
           task->end.cause != EXIT_NODE_LOST &&
           __atomic_load_n(&task->row.stop, __ATOMIC_RELAXED) != TASK_STOP_ROLLBACK;
}

/* The root may be any endpoint of the task's owner, so the call has a deadline. After an error, `image keep` looks. */
static struct sources find_sources(const struct task *task, handle_t root, bool has_scratch_files)
{
    const bool is_given = sched_item_next(&task->job->spec, SCHED_GIVEN_DIRECTORY, NULL);
    struct sources s = {.directory = is_given ? task_directory(task) : "", .root = root};
    char first[IMAGES_WRITTEN_PATH_MAX + 1];
    bool has_directory = false;
    if (root &&
        !images_written(root, os_deadline_ms(CALL_MS), false, s.directory, "", &has_directory, NULL, NULL, first) &&
        !first[0])
        s.root = HANDLE_NONE;
    s.has_scratch = has_scratch_files && !has_directory && task_has_no_other_directory(task);
    return s;
}

void results_keep(struct task *task, bool has_scratch_files)
{
    os_mutex_lock(&runner.lock);
    const handle_t root = task->results_root;
    task->results_root = HANDLE_NONE;
    os_mutex_unlock(&runner.lock);
    if (has_results(task)) {
        const struct sources s = find_sources(task, root ? root : task->layer, has_scratch_files);
        if (s.root || s.has_scratch)
            copy(task, &s);
    }
    if (root)
        os_handle_close(root);
}
