/* Lists jobs: those of the tables, merged with those of the history. The tables are read first, so a job that leaves
 * them meanwhile is not missed. */
#include "../private.h"

#include <fnmatch.h>
#include <jobs/history.h>

#define STATES_FINISHED (1u << JOB_SUCCEEDED | 1u << JOB_FAILED | 1u << JOB_STOPPED)

struct summaries {
    struct job_summary *rows;
    size_t count;
};

struct listing {
    const struct control_job_filter *filter;
    uint32_t states; /* a bit for each enum job_state */
    struct summaries tables;
    size_t merged;         /* of those */
    struct summaries last; /* a ring, for filter->last */
    size_t matches;
    bool out_of_memory;
    control_summary_visit *visit;
    void *context;
};

static void add(struct listing *l, struct summaries *list, const struct job_summary *job)
{
    const size_t step = 256;
    struct job_summary *rows =
        list->count % step ? list->rows : realloc(list->rows, (list->count + step) * sizeof *rows);
    l->out_of_memory |= !rows;
    if (!rows)
        return;
    rows[list->count++] = *job;
    list->rows = rows;
}

static bool matches(const struct listing *l, const struct job_summary *job)
{
    const struct control_job_filter *f = l->filter;
    char owner[CONTROL_TEXT_BYTES];
    return job->row.state <= JOB_STOPPED && l->states >> job->row.state & 1 &&
           (!job->row.finished_s || job->row.finished_s >= f->since_s) &&
           (!f->name || fnmatch(f->name, job->row.name, 0) == 0) &&
           (!f->text || strstr(job->row.name, f->text) || strstr(job->row.command, f->text)) &&
           (!f->owner || strcmp(f->owner, control_job_owner_text(job, owner)) == 0);
}

static void offer(struct listing *l, const struct job_summary *job)
{
    if (l->out_of_memory || !matches(l, job))
        return;
    if (!l->filter->last)
        l->visit(job, l->context);
    else if (l->last.count < l->filter->last)
        add(l, &l->last, job);
    else
        l->last.rows[l->matches % l->last.count] = *job;
    l->matches++;
}

static void add_from_tables(const struct job_summary *job, void *context)
{
    struct listing *l = context;
    add(l, &l->tables, job);
}

static void merge(const struct job_summary *job, void *context)
{
    struct listing *l = context;
    const struct job_summary *rows = l->tables.rows;
    while (l->merged < l->tables.count && rows[l->merged].row.id < job->row.id)
        offer(l, &rows[l->merged++]);
    if (l->merged == l->tables.count || rows[l->merged].row.id != job->row.id || rows[l->merged].token != job->token)
        offer(l, job);
}

/* The history is left alone where it cannot add anything, because /data may be what is wrong. */
static bool needs_history(const struct control *c, const struct listing *l)
{
    const struct summaries *t = &l->tables;
    return c->scheduler && l->states & STATES_FINISHED && (!t->count || t->rows[t->count - 1].row.id != t->count);
}

/* 0: unknown. */
static uint32_t states_named(const char *word)
{
    if (!word)
        return UINT32_MAX;
    if (strcmp(word, "active") == 0)
        return ~STATES_FINISHED;
    if (strcmp(word, "finished") == 0)
        return STATES_FINISHED;
    for (uint32_t state = 0; state <= JOB_STOPPED; state++)
        if (strcmp(word, control_job_state_text(&(struct job_row){.state = state})) == 0)
            return 1u << state;
    return 0;
}

err_t control_jobs_query(struct control *c, const struct control_job_filter *filter, control_summary_visit *visit,
                         void *context)
{
    struct listing l = {.filter = filter, .states = states_named(filter->state), .visit = visit, .context = context};
    if (!l.states)
        return control_fail(
            c, E_INVALID,
            "invalid state '%s': expected active, finished, pending, running, stopping, succeeded, failed or stopped",
            filter->state);
    err_t err = table_summaries_each(c, add_from_tables, &l);
    int error = !err && needs_history(c, &l) ? history_jobs(merge, &l) : 0;
    while (!err && l.merged < l.tables.count)
        offer(&l, &l.tables.rows[l.merged++]);
    for (size_t i = 0; i < l.last.count && !l.out_of_memory; i++)
        visit(&l.last.rows[(l.matches + i) % l.last.count], context);
    free(l.tables.rows);
    free(l.last.rows);
    if (err)
        return err;
    return l.out_of_memory ? control_fail(c, E_NO_MEMORY, "out of memory") : history_result(c, error);
}
