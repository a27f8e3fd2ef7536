/* Lists jobs: those of the tables, merged with those of the history. The tables are read first, so a job that leaves
 * them meanwhile is not missed. The newest jobs are searched from the highest id down, until there are enough. */
#include "../private.h"

#include <abi/roles.h>
#include <base/vector.h>
#include <fnmatch.h>
#include <jobs/history.h>
#include <os/account.h>
#include <shoal/cluster.h>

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
    struct summaries last; /* for filter->last, the newest first */
    struct history_query query;
    bool out_of_memory;
    control_summary_visit *visit;
    void *context;
};

static void add(struct listing *l, struct summaries *list, const struct job_summary *job)
{
    if (GROW_ARRAY(&list->rows, list->count, 1, realloc))
        list->rows[list->count++] = *job;
    else
        l->out_of_memory = true;
}

static bool has_user(const struct control_job_filter *f, uint32_t user)
{
    for (uint32_t i = 0; i < f->user_count; i++)
        if (f->users[i] == user)
            return true;
    return !f->user_count;
}

static bool matches(const struct listing *l, const struct job_summary *job)
{
    const struct control_job_filter *f = l->filter;
    char owner[CONTROL_TEXT_BYTES];
    return job->row.state <= JOB_STOPPED && l->states >> job->row.state & 1 &&
           (!job->row.finished_s || job->row.finished_s >= f->since_s) &&
           (!f->until_s || job->row.submitted_s <= f->until_s) &&
           (!f->element || (job->row.id < f->element && f->element - job->row.id <= job->row.count)) &&
           has_user(f, cluster_user(job->classes)) && (!f->name || fnmatch(f->name, job->row.name, 0) == 0) &&
           (!f->text || strstr(job->row.name, f->text) || strstr(job->row.command, f->text)) &&
           (!f->owner || strcmp(f->owner, control_job_owner_text(job, owner)) == 0);
}

static void offer(struct listing *l, const struct job_summary *job)
{
    if (l->out_of_memory || l->query.is_done || !matches(l, job))
        return;
    if (l->filter->last)
        add(l, &l->last, job);
    else
        l->visit(job, l->context);
    l->query.is_done = l->out_of_memory || (l->filter->last && l->last.count == l->filter->last);
}

static void add_from_tables(const struct job_summary *job, void *context)
{
    struct listing *l = context;
    add(l, &l->tables, job);
}

/* In the order of the search. */
static const struct job_summary *table_row(const struct listing *l, size_t index)
{
    return &l->tables.rows[l->query.newest_first ? l->tables.count - 1 - index : index];
}

/* After a restore, the tables can have a later job with the same id. */
static void merge(const struct job_summary *job, void *context)
{
    struct listing *l = context;
    const bool descends = l->query.newest_first;
    while (l->merged < l->tables.count && (table_row(l, l->merged)->row.id < job->row.id) != descends)
        offer(l, table_row(l, l->merged++));
    const size_t same = descends ? l->merged - 1 : l->merged;
    if (same >= l->tables.count || table_row(l, same)->row.id != job->row.id || table_row(l, same)->token != job->token)
        offer(l, job);
}

/* The inverse of control_job_owner_text(). In doubt it adds nobody, which matches all. */
static void add_owners_named(const char *name, struct history_owners *owners)
{
    uint32_t user;
    const err_t err = os_account_id(shoal_cluster(), name, &user);
    if (err && err != E_NOT_FOUND)
        return;
    if (!err)
        history_owners_add(owners, user);
    if (strcmp(name, "user") == 0)
        history_owners_add(owners, OWNER_USER_ROLE);
    else if (strcmp(name, "admin") == 0)
        history_owners_add(owners, OWNER_ADMIN);
    else if (name[0] >= '1' && name[0] <= '9')
        history_owners_add(owners, (uint32_t)strtoul(name, NULL, 10));
    else if (err) /* no job matches, so any narrow set will do */
        history_owners_add(owners, UINT32_MAX);
}

static int merge_history(struct listing *l)
{
    const struct control_job_filter *f = l->filter;
    struct history_query *q = &l->query;
    q->since_s = f->since_s;
    q->until_s = f->until_s;
    q->element = f->element;
    q->states = l->states;
    q->name = f->name && !strpbrk(f->name, "*?[\\") ? f->name : NULL;
    for (uint32_t i = 0; i < f->user_count; i++)
        history_owners_add(&q->owners, f->users[i]);
    if (f->owner && !f->user_count)
        add_owners_named(f->owner, &q->owners);
    return history_search(q, merge, l);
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
    l.query.newest_first = filter->last != 0;
    err_t err = table_summaries_each(c, add_from_tables, &l);
    int error = 0;
    if (!err && needs_history(c, &l))
        error = merge_history(&l);
    while (!err && l.merged < l.tables.count)
        offer(&l, table_row(&l, l.merged++));
    for (size_t i = l.last.count; i-- && !l.out_of_memory;)
        visit(&l.last.rows[i], context);
    free(l.tables.rows);
    free(l.last.rows);
    if (err)
        return err;
    if (l.out_of_memory)
        return control_fail(c, E_NO_MEMORY, "out of memory");
    return history_result(c, error);
}
