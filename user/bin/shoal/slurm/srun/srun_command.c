/* The variables and the command of one task. For a step of several, its agents use this too. */
#include "srun.h"

#include "slurm/submit/submit.h"

#define START_WORDS (3u + FILE_WORDS_MAX) /* after the name of task-start */

void srun_adopt(const struct step_details *details, uint32_t tasks)
{
    step.details = *details;
    step.tasks = tasks;
    if (details->is_saved)
        members_replace_nodes();
    if (details->programs)
        (void)programs_parse("--multi-prog", details->programs);
}

/* A scratch directory is only in its own node's name space. */
static void choose_scratch(const struct agent_site *site)
{
    const char *scratch = getenv("SHOAL_SCRATCH");
    if (site->task) {
        const struct task_row task = {.job = sched_job_id(getenv(ALLOCATION_VARIABLE)), .allocation = site->allocation};
        const err_t err = slurm_names_of(site->node, &start_options.names);
        if (err)
            slurm_die("cannot reach the scratch directory on %s: %s", node_text(site->node), os_error_text(err));
        scratch = slurm_scratch_of(&task, false);
    }
    if (slurm_members.count) {
        const struct task_row task = {.job = sched_job_id(getenv(ALLOCATION_VARIABLE)), .rank = slurm_members.own};
        scratch = slurm_scratch_of(&task, true);
    }
    if (scratch)
        slurm_use_scratch(scratch);
}

void task_set_node_variables(uint32_t position, const struct agent_site *site, const agent_ranks *ranks)
{
    FILE *out = collect_begin();
    for (size_t i = 0; i < ranks->count; i++)
        fprintf(out, "%s%u", i ? "," : "", ranks->at[i]);
    set_variable("SLURM_GTIDS", "%s", collect_end(out));
    set_variable("SLURM_NODEID", "%u", position);
    set_variable("SLURMD_NODENAME", "%s", slurm_node_name(site->node));
    set_variable("SLURM_TOPOLOGY_ADDR", "%s", getenv("SLURMD_NODENAME"));
    set_variable("SHOAL_NODE", "%u", slurm_cluster_node(site->node));
    if (step.details.has_scratch)
        choose_scratch(site);
}

void task_set_variables(const struct task_place *place)
{
    ASSERT(place->rank < step.tasks);
    set_variable("SLURM_PROCID", "%u", place->rank);
    set_variable("SLURM_LOCALID", "%u", place->local);
    if (step.details.world)
        set_variable("SHOAL_RANK", "%u", place->rank);
}

static size_t count_words(char *const *words)
{
    size_t count = 0;
    while (words[count])
        count++;
    return count;
}

char **task_words(const struct task_place *place, char *const *head, char **program)
{
    if (step.details.programs)
        program = programs_words(place->rank, program + 1);
    const size_t before = count_words(head), count = count_words(program);
    char **words = resize(NULL, (before + START_WORDS + count + 1) * sizeof *words), **at = words + before;
    memcpy(words, head, before * sizeof *words);
    *at++ = "--step";
    *at++ = "--append";
    at = files_add_options(at, place);
    *at++ = "--";
    ASSERT(at <= words + before + START_WORDS);
    memcpy(at, program, (count + 1) * sizeof *at);
    return words;
}
