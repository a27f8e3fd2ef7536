/* Resolves a submission's dependencies to ids, and judges those whose outcome only the history has. */
#include "../private.h"

#include <sched/dependency.h>

struct past {
    uint32_t rank;
    bool has_row;
    struct task_attempt last; /* allocation 0: there is none */
};

static void note_row(const struct task_row *task, void *context)
{
    struct past *past = context;
    past->has_row |= task->rank == past->rank;
}

static void note_attempt(const struct task_attempt *attempt, void *context)
{
    struct past *past = context;
    if (attempt->allocation > past->last.allocation)
        past->last = *attempt;
}

/* The verdict stays open if the scheduler can reach it. */
static err_t judge_rank(struct control *c, const struct job_summary *job, char tag, uint32_t rank, char *verdict)
{
    struct past past = {.rank = rank};
    const bool is_flawless = !job->row.failed && !job->row.cancelled;
    if (rank >= job->row.count)
        return control_fail(c, E_INVALID, "%s has no rank %u: it has %u tasks", job->row.name, rank, job->row.count);
    if (job->in_tables &&
        (is_flawless || rank >= job->ranks_begun || (tag != SCHED_AFTER && tag != SCHED_AFTER_FAILURE)))
        return E_OK;
    err_t err = E_OK;
    if (job->in_tables)
        err = table_tasks_each(c, job->row.id, note_row, &past);
    if (err || past.has_row)
        return err;
    if (!is_flawless && rank < job->ranks_begun)
        err = control_attempts_each(c, job, rank, note_attempt, &past);
    const bool has_succeeded = is_flawless || (past.last.allocation && past.last.outcome == ATTEMPT_SUCCEEDED);
    *verdict = (char)sched_verdict_at_end(tag, !has_succeeded);
    return past.last.allocation && past.last.outcome != ATTEMPT_REPEATED ? E_OK : err;
}

static err_t find(struct control *c, const char *word, struct job_summary *job_out)
{
    char owner[CONTROL_TEXT_BYTES];
    bool is_anothers;
    const err_t err = job_lookup(c, word, job_out, &is_anothers);
    if (err || !is_anothers)
        return err;
    return control_fail(c, E_NOT_FOUND, "you have no job named %s; to wait for that of %s, give its id, %llu", word,
                        control_job_owner_text(job_out, owner), (unsigned long long)job_out->row.id);
}

struct resolution {
    bool is_large;
    char name[JOB_NAME_MAX + 1]; /* by which `job` was found */
    struct job_summary job;
    uint32_t count;
    struct sched_verdicts known;
};

/* Jobs leave the tables while a long list is resolved, and the scheduler would then refuse it. So a job whose end has
 * met the dependency is treated as if it had left already. */
static bool is_settled(const struct job_summary *job, char tag)
{
    return control_job_is_finished(&job->row) && tag != SCHED_AFTER_RANK &&
           sched_verdict_at_end(tag, job->row.state != JOB_SUCCEEDED) == DEPENDENCY_MET;
}

static err_t add(struct control_submission *s, const char *item, struct resolution *r)
{
    const struct sched_spec *spec = &s->draft.spec;
    const char tag = sched_item_tag(item);
    struct sched_dependency d = sched_dependency_of(item);
    char verdict = DEPENDENCY_OPEN;
    err_t err = E_OK;
    if (strcmp(r->name, d.name) != 0)
        err = find(s->control, d.name, &r->job);
    struct job_summary job = r->job;
    strlcpy(r->name, d.name, sizeof r->name);
    if (r->is_large && d.rank == SCHED_WHOLE_JOB && is_settled(&job, tag))
        job.in_tables = false;
    if (!err && d.rank != SCHED_WHOLE_JOB)
        err = judge_rank(s->control, &job, tag, d.rank, &verdict);
    else if (!err && !job.in_tables)
        verdict = (char)sched_verdict_at_end(tag, job.row.state != JOB_SUCCEEDED);
    if (err)
        return err;
    if (!job.in_tables && !spec->after_either && verdict == DEPENDENCY_NEVER)
        return control_fail(s->control, E_CONFLICT, "not submitted: job %s, on which it depends, did not %s", item,
                            tag == SCHED_AFTER_FAILURE ? "fail" : "succeed");
    if (!job.in_tables && !spec->after_either && !d.delay_s)
        return E_OK;
    const uint64_t start_s = d.rank == SCHED_WHOLE_JOB && job.started_s ? job.started_s : job.row.finished_s;
    if (verdict == DEPENDENCY_MET)
        sched_verdicts_note_time(&r->known, spec, d.delay_s ? start_s + d.delay_s : 0);
    r->known.each[r->count++] = verdict;
    d.job = job.row.id;
    return sched_draft_add_dependency(&s->draft, tag, &d) ? E_OK : E_INVALID;
}

err_t dependencies_resolve(struct control_submission *s, const struct sched_spec *source)
{
    if (!sched_spec_has_dependency(source))
        return E_OK;
    struct resolution *r = calloc(1, sizeof *r);
    if (!r)
        return control_fail(s->control, E_NO_MEMORY, "out of memory");
    r->is_large = !sched_spec_is_small(source);
    err_t err = E_OK;
    for (const char *item = NULL; !err;) {
        item = sched_dependency_next(source, item);
        if (!item)
            break;
        if (!s->updated_job || strcmp(item, "0") != 0) /* that only replaces the others */
            err = add(s, item, r);
    }
    if (!err && !sched_draft_set_verdicts(&s->draft, &r->known))
        err = E_INVALID;
    free(r);
    return err;
}
