/* Why a task has ended, beyond the exit status of its first process. The first rule that applies counts:
 *   - A task that the runner has stopped has that cause.
 *   - A task that was stopped on request, lost, or evicted keeps its end.
 *   - A service's task that exits with status 0 has not failed, since it has no result that could be incomplete.
 *   - A task that had any process killed for memory is out of memory, even if it has exited with status 0.
 *   - A task that has failed after a write found no space keeps its status, and names that space.
 *
 * Only a failure costs a call to the file servers. */
#include <abi/quotas.h>
#include <base/assert.h>
#include <idl/control.h>
#include <idl/quotas.h>
#include <idl/scratch.h>
#include <jobs/ending.h>
#include <os/shortages.h>
#include <shoal/fd.h>

#include "leftovers.h"
#include "runner/runner.h"

#define ASK_MS        2000u
#define QUESTIONS_MAX 16u

/* A copy of what the file servers are asked about, since the task may end meanwhile. */
struct finding {
    struct spawn_end end;
    uint64_t share; /* 0: the end is final */
    uint64_t scratch_bytes;
    uint32_t user;
};

static bool had_memory_kill(const struct task *task)
{
    uint32_t count;
    if (task->conclusion.is_known)
        return task->conclusion.memory_kills;
    return control_memory_kills(task->process.control, DEADLINE_NEVER, &count) == E_OK && count;
}

static struct finding examine(const struct task *task, struct spawn_end end)
{
    const struct sched_spec *spec = &task->job->spec;
    const enum task_stop stop = __atomic_load_n(&task->row.stop, __ATOMIC_RELAXED);
    const bool is_own = task->phase == PHASE_RUNNING && end.cause <= EXIT_FAULT && !task->interrupted &&
                        (!stop || stop == TASK_STOP_GANG);
    const bool is_routine = spec->restart == JOB_RESTART_ALWAYS && end.cause == EXIT_EXITED && !end.code;
    const uint64_t scratch_mib = sched_spec_note(spec, SCHED_NOTE_TMP) ? 0 : spec->scratch_mib;
    struct finding f = {end, 0, scratch_mib << 20, cluster_user(spec->classes)};
    if (task->stop_cause && !task->keeping.has_left)
        f.end = (struct spawn_end){.cause = task->stop_cause};
    else if (is_own && !is_routine && had_memory_kill(task))
        f.end = (struct spawn_end){.cause = EXIT_MEMORY};
    if (f.end.cause == EXIT_MEMORY && f.end.code != EXIT_MEMORY_NODE)
        f.end.code = ending_of_memory(spec->memory_bytes);
    else if (f.end.cause == TASK_TIMED_OUT)
        f.end.code = ending_of_timeout(effective_limit_ms(task));
    else if (is_own && f.end.code)
        f.share = share_of(task);
    return f;
}

/* With a limit on files too, it is not known which of the two was reached. */
static uint32_t shortage_in_data(const struct finding *f, uint64_t *limit_out)
{
    uint32_t shortage = SHORTAGE_NONE;
    uint64_t bytes, files;
    handle_t fs;
    if (shoal_data_service(&fs))
        return shortage;
    if (!quotas_refused(fs, os_deadline_ms(ASK_MS), f->share, &shortage) && shortage == SHORTAGE_QUOTA &&
        !quotas_get(fs, os_deadline_ms(ASK_MS), f->user, &bytes, &files) && files == QUOTA_NONE)
        *limit_out = bytes;
    os_handle_close(fs);
    return shortage;
}

/* Blocks, without the lock. */
static struct spawn_end conclude(struct finding f)
{
    uint64_t limit_bytes = 0;
    if (!f.share)
        return f.end;
    uint32_t shortage = shortage_in_data(&f, &limit_bytes);
    if (!shortage && !scratch_refused(node_names(), os_deadline_ms(ASK_MS), f.share, &shortage) &&
        shortage == SHORTAGE_SCRATCH)
        limit_bytes = f.scratch_bytes;
    if (shortage)
        f.end.code = ending_of_shortage(f.end.code, shortage, limit_bytes);
    return f.end;
}

struct spawn_end cause_find(const struct task *task)
{
    return conclude(examine(task, task->end));
}

/* ---- jobs.ending: each question gets a thread, since the first thread must not wait for /data ---- */

/* runner.lock guards these. */
static struct question {
    struct finding finding;
    uint64_t peak_bytes;
    handle_t reply;
} questions[QUESTIONS_MAX];
static uint32_t untaken, unanswered;

static void answer_thread(void)
{
    os_mutex_lock(&runner.lock);
    ASSERT(untaken && untaken <= unanswered);
    const struct question q = questions[--untaken];
    os_mutex_unlock(&runner.lock);
    const struct spawn_end end = conclude(q.finding);
    jobs_ending_reply(q.reply, E_OK, &(struct jobs_ending_out){end.cause, end.code, q.peak_bytes});
    os_mutex_lock(&runner.lock);
    unanswered--;
    os_mutex_unlock(&runner.lock);
}

static err_t answer(const struct task *task, struct request *r, uint32_t status, struct jobs_ending_out *out)
{
    uint64_t memory_bytes, peak_bytes = 0, cpu_ns;
    if (task->phase > PHASE_RUNNING) {
        *out = (struct jobs_ending_out){task->end.cause, task->end.code, task->usage.peak_bytes};
        return E_OK;
    }
    const struct finding f = examine(task, (struct spawn_end){.cause = EXIT_EXITED, .code = status});
    (void)control_usage(task->process.control, DEADLINE_NEVER, &memory_bytes, &peak_bytes, &cpu_ns);
    *out = (struct jobs_ending_out){f.end.cause, f.end.code,
                                    peak_bytes > task->usage.peak_bytes ? peak_bytes : task->usage.peak_bytes};
    if (!f.share)
        return E_OK;
    if (unanswered == QUESTIONS_MAX || !thread_start(answer_thread))
        return E_FULL;
    unanswered++;
    questions[untaken++] = (struct question){f, out->peak_bytes, request_keep(r)};
    return REPLY_LATER;
}

err_t runner_ending(uint32_t classes, struct request *r, const struct jobs_ending_in *in, struct jobs_ending_out *out)
{
    err_t err = E_NOT_FOUND;
    os_mutex_lock(&runner.lock);
    const struct task *task = runner.tasks;
    while (task && (task->row.job != in->job || task->row.allocation != in->allocation))
        task = task->next;
    if (task && task->phase >= PHASE_RUNNING) {
        if (may_look_into(classes, task->job->spec.classes))
            err = answer(task, r, in->status, out);
        else
            err = E_NO_RIGHT;
    }
    os_mutex_unlock(&runner.lock);
    return err;
}
