/* Tells the name space of the ends of tasks, so that it knows which files in /tmp and /dev/shm nobody uses. Also
 * asks it which tasks have met a disk error. */
#include "leftovers.h"

#include <abi/saved.h>

#include "runner/runner.h"

static uint64_t call(enum saved_kind what, const struct saved_end *end)
{
    uint64_t answer = 0;
    (void)capture_load(node_names(), DEADLINE_NEVER, what, 0, end, sizeof *end, os_startup_handle(STARTUP_SYSTEM),
                       HANDLE_NONE, &answer, NULL);
    return answer;
}

void leftovers_of_earlier_tasks(void)
{
    (void)call(SAVED_END, &(struct saved_end){.has_failed = true});
}

uint64_t share_of(const struct task *task)
{
    uint64_t share = 0;
    uint8_t none;
    if (task->conclusion.is_known)
        return task->conclusion.share;
    if (task->process.control)
        (void)capture_save(task->process.control, DEADLINE_NEVER, SAVED_SHARE, 0, 0, os_startup_handle(STARTUP_SYSTEM),
                           &share, NULL, &none, sizeof none, NULL, NULL);
    return share;
}

static bool identify(const struct task *task, struct saved_end *end)
{
    if (task->job->spec.movable)
        end->task = task_id(task);
    else
        end->share = share_of(task);
    return end->task || end->share;
}

uint64_t node_disk_errors(void)
{
    return call(SAVED_DISK_ERRORS, &(struct saved_end){0});
}

bool has_met_disk_error(const struct task *task)
{
    struct saved_end which = {0};
    return identify(task, &which) && call(SAVED_DISK_ERRORS, &which);
}

/* The files of a task with a view go to /tmp when it ends. */
bool has_left_changes(const struct task *task)
{
    struct saved_end which = {0};
    uint64_t answer = 0;
    return identify(task, &which) &&
           !capture_load(node_names(), DEADLINE_NEVER, SAVED_CHANGES, task->view[0] != 0, &which, sizeof which,
                         os_startup_handle(STARTUP_SYSTEM), HANDLE_NONE, &answer, NULL) &&
           answer;
}

void leftovers_of(const struct task *task)
{
    const bool has_succeeded = task->end.cause == EXIT_EXITED && !task->end.code;
    struct saved_end end = {.has_failed = !has_succeeded};
    if (task->keeping.has_left) /* it has not ended, and takes its files along */
        return;
    if (!identify(task, &end))
        return;
    const uint64_t freed_bytes = call(SAVED_END, &end);
    if (freed_bytes)
        output_note(task, "removed %llu KiB that failed tasks had left in /dev/shm",
                    (unsigned long long)(freed_bytes >> 10));
}
