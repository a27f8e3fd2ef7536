/* jobs.stacks and jobs.profile.
 *
 *   - Whoever may run a command in the tasks may start the reader. It has the job's rights, because it parses the job's
 *     files. A job of the user role can be read from outside only with the admin role, which an admin's reader keeps.
 *   - The reader is outside the tasks, which may be suspended or at their memory limit.
 *   - The lock is held throughout. Only local servers are called. */
#include <abi/sampling.h>
#include <base/format.h>
#include <idl/names.h>

#include "runner/runner.h"

#define CALL_MS      10000u
#define READER_BYTES (2ull << 30)
#define WORD_BYTES   32u
#define OTHER_WORDS  6u /* than those of tasks, with the final NULL */

static bool is_wanted(const struct task *task, uint64_t job)
{
    return task->row.job == job && task->phase <= PHASE_RUNNING;
}

/* One allocation, or NULL. */
static char **make_arguments(const struct jobs_profile_in *in, size_t tasks)
{
    char **words = calloc(tasks + OTHER_WORDS, sizeof *words + WORD_BYTES), **next = words;
    if (!words)
        return NULL;
    char *text = (char *)(words + tasks + OTHER_WORDS);
    *next++ = "stack";
    *next++ = in->shows_all ? "all" : "ranks";
    *next++ = in->counts_idle ? "idle" : "running";
    base_format(*next++ = text, WORD_BYTES, "%u", in->ms);
    base_format(*next++ = text + WORD_BYTES, WORD_BYTES, "%u", in->rate);
    text += 2 * WORD_BYTES;
    for (const struct task *t = runner.tasks; t; t = t->next) {
        if (!is_wanted(t, in->job))
            continue;
        const unsigned long long id = t->phase == PHASE_RUNNING ? t->process.process_id : 0;
        base_format(*next++ = text, WORD_BYTES, "%u:%llu", t->row.rank, id);
        text += WORD_BYTES;
    }
    return words;
}

static err_t start(uint32_t classes, const struct local_job *job, char **words, struct jobs_profile_out *out)
{
    struct spawn s = {.path = STACK_PROGRAM,
                      .arguments = words,
                      .environment = (char *[]){NULL},
                      .directory = "/",
                      .contained = true,
                      .memory_bytes = READER_BYTES,
                      .deadline = os_deadline_ms(CALL_MS),
                      .handles[STARTUP_CLUSTER] = job->cluster};
    struct spawned reader;
    handle_t report = HANDLE_NONE;
    err_t err = os_spawn_role(&s, cluster_account(job->spec.classes) || cluster_user(classes) != OWNER_ADMIN);
    if (!err)
        err = names_pipe(s.handles[STARTUP_NAMES], s.deadline, &report, &s.handles[STARTUP_STDOUT]);
    if (!err)
        err = os_spawn(&s, &reader);
    os_handle_close(s.handles[STARTUP_STDOUT]);
    os_handle_close(s.handles[STARTUP_NAMES]);
    os_handle_close(s.service);
    if (err)
        os_handle_close(report);
    else
        *out = (struct jobs_profile_out){
            .control = reader.control, .control_give = true, .report = report, .report_give = true};
    return err;
}

static err_t start_if_permitted(uint32_t classes, const struct jobs_profile_in *in, struct jobs_profile_out *out)
{
    const struct local_job *job = NULL;
    size_t tasks = 0;
    ASSERT_LOCKED();
    for (const struct task *t = runner.tasks; t; t = t->next) {
        if (is_wanted(t, in->job))
            tasks++;
        if (is_wanted(t, in->job) && t->phase == PHASE_RUNNING)
            job = t->job;
    }
    if (!job)
        return E_NOT_FOUND;
    if (!may_change(classes, job->spec.classes) || !has_permissions_of(in->authority, &job->spec))
        return E_NO_RIGHT;
    char **words = make_arguments(in, tasks);
    err_t err = E_NO_MEMORY;
    if (words)
        err = start(classes, job, words, out);
    free(words);
    return err;
}

err_t runner_stacks(uint32_t classes, const struct jobs_profile_in *in, struct jobs_profile_out *out)
{
    os_mutex_lock(&runner.lock);
    const err_t err = start_if_permitted(classes, in, out);
    os_mutex_unlock(&runner.lock);
    return err;
}
