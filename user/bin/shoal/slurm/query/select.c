/* What a word such as 7, 7_1 or 7.0 names. */
#include "fields.h"

#include <sched/indices.h>

bool slurm_indices_have(const char *list, uint32_t index)
{
    for (struct sched_range range; list && sched_range_next(&list, &range);)
        if (index >= range.first && index <= range.last && (index - range.first) % range.step == 0)
            return true;
    return !list;
}

static void keep_job(const struct job_summary *job, void *copy)
{
    *(struct job_summary *)copy = *job;
}

/* `state`: which jobs to search, as control_jobs_query() takes it. */
static bool find_element(const char *state, struct slurm_selection *s)
{
    CONTROL_SPEC(stored);
    s->summary.row.id = 0;
    const struct control_job_filter filter = {.state = state, .element = s->job, .last = 1};
    slurm_check(control_jobs_query(control(), &filter, keep_job, &s->summary));
    const bool has_spec = s->summary.row.id && !control_job_spec(control(), s->summary.row.id, &stored);
    const char *indices = has_spec ? sched_item_next(&stored.spec, SCHED_INDICES, NULL) : NULL;
    if (!indices)
        return false;
    s->indices = text_of("%u", sched_rank_index(indices, (uint32_t)(s->job - sched_task_id(s->summary.row.id, 0))));
    s->job = s->summary.row.id;
    return true;
}

bool slurm_select(const char *word, struct slurm_selection *s)
{
    char *rest = text_of("%s", word), *indices = strsep(&rest, "."), *id = strsep(&indices, "_");
    uint32_t limit;
    *s = (struct slurm_selection){.job = sched_job_id(id), .step = rest};
    if (indices && strcmp(indices, "*") != 0) {
        FILE *out = collect_begin();
        if (strchr(indices, '%') && indices[0] == '[') /* as squeue shows it */
            strcpy(strchr(indices, '%'), "]");
        s->job *= slurm_read_array(indices, out, &limit);
        s->indices = text_of("%s", collect_end(out));
    }
    if (!s->job)
        slurm_die("Invalid job id: %s", word);
    const err_t err = control_job_summary(control(), id, &s->summary);
    if (err == E_NOT_FOUND)
        return !indices && (find_element("active", s) || find_element("finished", s));
    slurm_check(err);
    return true;
}

bool slurm_row_is_named(const struct slurm_row *row)
{
    for (uint32_t i = 0; i < row->job->named_count; i++) {
        const struct slurm_selection *s = &row->job->named[i];
        if ((row->indices || slurm_indices_have(s->indices, sched_rank_index(row->job->indices, row->rank))) &&
            (!s->step || (row->step && strcmp(s->step, slurm_step_text(row->step)) == 0)))
            return true;
    }
    return !row->job->named_count;
}
