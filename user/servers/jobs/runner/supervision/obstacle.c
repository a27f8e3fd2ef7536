/* Finds out why this node cannot start tasks, for `status` and the events. A start that has failed for lack of a
 * resource counts until another succeeds, or until the scheduler would have tried again. */
#include <sys/statvfs.h>

#include "runner/moves/losses.h"
#include "runner/runner.h"

#define REVIEW_MS     5000u
#define REMEMBERED_MS 60000u
#define LOG_MS        600000u
#define TMP_BYTES_MIN 65536u

static struct {
    const char *cause;
    uint64_t job, until;
} failure; /* under the runner's lock */

static const char *cause_of(const struct task *task)
{
    if (task->lacks_tmp)
        return "there is too little space in /tmp";
    if (task->end.cause == TASK_NOT_STARTED && task->end.code == E_FULL)
        return "there are too many processes or open files";
    if (task->end.cause == TASK_NOT_STARTED && task->end.code == E_NO_MEMORY && !task->job->spec.memory_bytes)
        return "there is too little memory";
    return NULL;
}

void obstacle_note_end(const struct task *task)
{
    const char *cause = cause_of(task);
    if (!cause)
        return;
    os_mutex_lock(&runner.lock);
    failure.cause = cause;
    failure.job = task->row.job;
    failure.until = os_deadline_ms(REMEMBERED_MS);
    os_mutex_unlock(&runner.lock);
}

void obstacle_note_start(void)
{
    ASSERT_LOCKED();
    failure.until = 0;
}

static bool tmp_is_full(void)
{
    struct statvfs space;
    return node_names_renew() && statvfs(TMP_MOUNT, &space) == 0 &&
           ((uint64_t)space.f_bavail * space.f_frsize < TMP_BYTES_MIN || (space.f_files && !space.f_ffree));
}

uint64_t obstacle_review(char text[OBSTACLE_BYTES])
{
    static uint64_t due, quiet_until;
    if (now_ns() < due)
        return due;
    os_mutex_lock(&runner.lock);
    const char *cause = now_ns() < failure.until ? failure.cause : NULL;
    const uint64_t job = failure.job;
    os_mutex_unlock(&runner.lock);
    memset(text, 0, OBSTACLE_BYTES);
    if (tmp_is_full()) {
        cause = "/tmp is full";
        snprintf(text, OBSTACLE_BYTES, "tasks that have inputs: %s", cause);
    } else if (cause) {
        snprintf(text, OBSTACLE_BYTES, "tasks of job %llu: %s", (unsigned long long)job, cause);
    }
    if (cause && now_ns() >= quiet_until) {
        quiet_until = os_deadline_ms(LOG_MS);
        os_log_event(LOG_EVENT_TASKS_BLOCKED, LOG_SEVERITY_WARNING, "jobs: this node cannot start some tasks: %s",
                     cause);
    }
    return due = os_deadline_ms(REVIEW_MS);
}
