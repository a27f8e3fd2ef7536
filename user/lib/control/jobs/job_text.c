/* The words for the states of jobs and tasks. */
#include "../private.h"

#include <abi/loss.h>
#include <abi/move.h>
#include <abi/roles.h>
#include <abi/share.h>
#include <jobs/ending.h>
#include <jobs/nodes.h>
#include <jobs/task_loss.h>
#include <os/account.h>
#include <os/log.h>
#include <os/spawn.h>
#include <shoal/cluster.h>

enum { KNOWN_OWNERS = 16 };
enum { STATUS_TIMED_OUT = 124, STATUS_NOT_STARTED = 126 };

const struct control_spec_list control_spec_lists[] = {{"file", SCHED_FILE, SCHED_HASH_CHARS},
                                                       {"after", SCHED_AFTER, 0},
                                                       {"after_any", SCHED_AFTER_ANY, 0},
                                                       {"after_start", SCHED_AFTER_START, 0},
                                                       {"after_failure", SCHED_AFTER_FAILURE, 0},
                                                       {"after_rank", SCHED_AFTER_RANK, 0},
                                                       {"require", SCHED_REQUIRE, 0},
                                                       {"avoid", SCHED_AVOID, 0},
                                                       {"env", SCHED_ENV, 0},
                                                       {"note", SCHED_NOTE, 0},
                                                       {"volume", SCHED_VOLUME, 0},
                                                       {"port", SCHED_PORT, 0},
                                                       {0}};

uint32_t control_job_pending(const struct job_row *job)
{
    return job->count - job->running - job->succeeded - job->failed - job->cancelled;
}

const char *control_job_state_text(const struct job_row *job)
{
    static const char *const texts[] = {"pending", "running", "stopping", "succeeded", "failed", "stopped"};
    return WORD_OF(texts, job->state);
}

const char *control_job_update_text(const struct job_summary *job)
{
    static const char *const texts[] = {NULL, "rolling", "reverting", "done", "reverted"};
    return WORD_OF(texts, job->update);
}

const char *control_job_owner_text(const struct job_summary *job, char text[CONTROL_TEXT_BYTES])
{
    uint32_t owner = cluster_user(job->classes);
    if (!user_is_account(owner))
        return owner == OWNER_ADMIN ? "admin" : "user";
    /* An account's name never changes, and a list may ask for it thousands of times. */
    static _Thread_local struct {
        uint32_t user;
        char name[ACCOUNT_NAME_MAX + 1];
    } known[KNOWN_OWNERS];
    uint32_t i = owner % KNOWN_OWNERS;
    if (known[i].user != owner)
        known[i].user = os_account_name(shoal_cluster(), owner, known[i].name) ? 0 : owner;
    if (known[i].user == owner)
        strlcpy(text, known[i].name, CONTROL_TEXT_BYTES);
    else
        snprintf(text, CONTROL_TEXT_BYTES, "%u", owner);
    return text;
}

const char *control_attempt_outcome_text(const struct task_attempt *attempt)
{
    static const char *const texts[] = {"succeeded", "failed", "repeated", "cancelled"};
    return WORD_OF(texts, attempt->outcome);
}

const char *control_job_node_state_text(const struct job_node_row *node)
{
    if (!node->up)
        return "down";
    if (!node->drained)
        return "ready";
    return node->tasks ? "draining" : "drained";
}

static const struct cluster_node *member(struct control *c, uint32_t node)
{
    struct member_view view = {c->members, c->highest_member};
    if (!c->members) {
        (void)member_view_read(c->cluster, &view);
        c->members = view.rows;
        c->highest_member = view.highest;
    }
    return member_view_get(&view, node);
}

const char *control_node_name_text(struct control *c, uint32_t node)
{
    return member(c, node)->name;
}

/* Then its program has no status. */
static bool is_lost(const struct task_row *task)
{
    return task->cause == EXIT_NODE_LOST || task->cause == TASK_NOT_SAVED ||
           (task->cause == TASK_UNRESTORABLE && task->code != LOSS_DAMAGED);
}

int control_task_status(const struct task_row *task)
{
    if (task->state != TASK_ENDED || is_lost(task) || task->cause == TASK_MOVED)
        return -1;
    if (task->cause == TASK_UNHEALTHY)
        return 1;
    if (task->cause >= TASK_TIMED_OUT)
        return task->cause == TASK_TIMED_OUT ? STATUS_TIMED_OUT : STATUS_NOT_STARTED;
    return (int)os_spawn_status(&(struct spawn_end){task->cause, task->code, 0});
}

const char *control_task_state_text(struct control *c, const struct task_row *task)
{
    if (task->state == TASK_WAITING)
        return "pending";
    if (task->state != TASK_ENDED && member(c, task->node)->state > 1)
        return "unknown"; /* its node does not answer, and its lease has not ended */
    if (task->state != TASK_ENDED && task->stop)
        return "stopping";
    if (task->state != TASK_ENDED)
        return task->state == TASK_PLACED ? "starting" : "running";
    if (is_lost(task) || task->cause == TASK_MOVED)
        return task->cause == TASK_MOVED ? "saved" : "lost";
    if (task->stop)
        return "stopped";
    return control_task_status(task) ? "failed" : "succeeded";
}

static const char *loss_text(enum loss_cause cause)
{
    if (cause == LOSS_DAMAGED)
        return "its checkpoint is damaged";
    if (cause == LOSS_PREEMPTED)
        return "preempted, and its files cannot go back to its start; `job retry` continues on them";
    if (cause == LOSS_UNJOURNALED)
        return "lost: it had no checkpoint, and its changes to /data or an NFS mount were not recorded";
    return "lost: its files cannot go back to its checkpoint or its start; `job retry` continues on them";
}

static void describe_end(const struct task_row *task, char *to, uint32_t capacity)
{
    if (task->cause == EXIT_EXITED)
        snprintf(to, capacity, "exit status %u", task->code);
    else if (task->cause == TASK_TIMED_OUT)
        snprintf(to, capacity, "timed out");
    else if (task->cause == TASK_MOVED)
        snprintf(to, capacity, "saved in a checkpoint");
    else if (task->cause == TASK_NOT_RESTORED)
        snprintf(to, capacity, "not restored");
    else if (task->cause == TASK_NOT_SAVED)
        snprintf(to, capacity, "preempted, and could not be saved");
    else if (task->cause == TASK_UNRESTORABLE)
        snprintf(to, capacity, "%s", loss_text(task->code));
    else if (task->cause == EXIT_NODE_LOST && task_loss_text(task->code))
        snprintf(to, capacity, "lost: %s", task_loss_text(task->code));
    else if (task->cause == TASK_UNHEALTHY)
        snprintf(to, capacity, "failed its health check");
    else if (task->cause == EXIT_MEMORY && task->code == EXIT_MEMORY_NODE)
        snprintf(to, capacity, "out of memory: its node had none left");
    else if (!task->node)
        snprintf(to, capacity, "stopped before it started");
    else if (task->cause == EXIT_FAULT)
        snprintf(to, capacity, "crashed; the log of node %u has the report", task->node);
    else if (task->cause == TASK_NOT_STARTED)
        snprintf(to, capacity, "not started: %s",
                 task->code == E_NO_MEMORY ? "out of memory" : os_error_text(task->code));
    else if (task->cause == TASK_NO_INPUT)
        snprintf(to, capacity, "cannot fetch its inputs: %s", strerror((int)task->code));
    else
        os_spawn_end_text(&(struct spawn_end){task->cause, task->code, 0}, to, capacity);
}

static const char *earlier_end_label(const struct task_row *task)
{
    if (task->cause == TASK_MOVED)
        return "; before: ";
    return task->cause ? "; previous attempt: " : "";
}

const char *control_task_why_text(const struct task_row *task, char text[CONTROL_TEXT_BYTES])
{
    static const char *const stops[] = {"",
                                        "the job was stopped",
                                        "the job was scaled down",
                                        "preempted by a job of higher priority",
                                        "its node is drained",
                                        "the rank was stopped",
                                        "replaced by another task",
                                        "another rank has failed",
                                        "requeued",
                                        "goes back with the other ranks"};
    uint32_t used = 0;
    if (task->state == TASK_WAITING && task->flags & TASK_LEAVING)
        return "has ended, and waits for the other ranks";
    if (task->state != TASK_ENDED && task->stop && task->stop <= TASK_STOP_ROLLBACK)
        return stops[task->stop];
    if (task->state == TASK_WAITING && !task->node)
        return "has not started";
    if (task->flags & (TASK_LEAVING | TASK_RESUMING))
        return task->flags & TASK_RESUMING ? "being restored from its checkpoint" : "is to be saved";
    if (task->state == TASK_PLACED || task->state == TASK_RUNNING)
        used = (uint32_t)snprintf(text, CONTROL_TEXT_BYTES, "%s%s%splaced beside %u other task%s%s",
                                  task->flags & TASK_OUTPUT_WAITS ? "waits to store its output; " : "",
                                  task->flags & TASK_HEALTHY ? "healthy; " : "",
                                  task->flags & TASK_SUCCESSOR ? "replacement; " : "", task->beside,
                                  task->beside == 1 ? "" : "s", earlier_end_label(task));
    struct task_row plain = *task;
    plain.code = ending_plain_code(task->cause, task->code);
    describe_end(&plain, text + used, CONTROL_TEXT_BYTES - used);
    ending_append_limit(task->cause, task->code, text, CONTROL_TEXT_BYTES);
    return text;
}

const char *control_task_process_text(const struct task_row *task, char text[CONTROL_TEXT_BYTES])
{
    snprintf(text, CONTROL_TEXT_BYTES, "%u.%u", PROCESS_ID_NODE(task->process_id), PROCESS_ID_SERIAL(task->process_id));
    return task->process_id ? text : NULL;
}

char *control_command_text(const struct sched_spec *spec)
{
    const uint32_t most = spec->items_bytes < SCHED_COMMAND_BYTES_MAX ? spec->items_bytes : SCHED_COMMAND_BYTES_MAX;
    const uint32_t capacity = 4 * most + (uint32_t)sizeof "..."; /* a quote becomes four characters */
    char *text = malloc(capacity);
    if (text)
        sched_spec_command(spec, text, capacity);
    return text;
}
