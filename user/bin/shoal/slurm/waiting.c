/* The options of sbatch, salloc and srun that decide when a job may start. */
#include "waiting.h"

static bool warn_of_nice(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    if (!value || strcmp(value, "0") != 0)
        slurm_warn("warning: --nice has no effect; `#SHOAL --priority` orders jobs");
    return true;
}

const struct cli_option sbatch_waiting_options[] = {
    CLI_TEXT("begin", 'b', &request.begin),
    CLI_TEXT("dependency", 'd', &request.dependency),
    CLI_FLAG("hold", 'H', &request.is_held),
    IGNORED("kill-on-invalid-dep", 0, CLI_VALUE),
    IGNORED("time-min", 0, CLI_VALUE),
    {.name = "nice", .value = CLI_OPTIONAL_VALUE, .read = warn_of_nice},
    REFUSED("deadline", 0, CLI_VALUE, "use --time"),
    REFUSED("priority", 0, CLI_VALUE, "use `#SHOAL --priority NUMBER`"),
    CLI_MORE(slurm_common),
};

void request_add_dependencies(struct sched_draft *draft, const char *list, const char *indices)
{
    if (strchr(list, '?'))
        slurm_die("--dependency with `?` is not supported: all dependencies must hold");
    for (char **item = split_list(list, ","); *item; item++) {
        char **parts = split_list(*item, ":");
        const char *key = parts[0] && sched_job_id(parts[0]) ? "after-any" : NULL;
        for (const struct slurm_dependency *kind = slurm_dependencies; !key && parts[0] && parts[1] && kind->name;
             kind++) {
            if (strcasecmp(parts[0], kind->name) == 0) {
                key = kind->option;
                parts++;
            }
        }
        if (strcasecmp(*item, "singleton") == 0) {
            draft_set(draft, "singleton", "yes");
            continue;
        }
        if (!key)
            slurm_submission_fails(text_of("Job dependency problem: invalid dependency '%s'", *item));
        for (; *parts; parts++) {
            if (strstr(*parts, "_*"))
                *strstr(*parts, "_*") = 0;
            if (strpbrk(*parts, "_+"))
                slurm_die("--dependency on %s is not supported: name a whole job, without a delay", *parts);
            if (!sched_job_id(*parts))
                slurm_submission_fails(text_of("Job dependency problem: invalid job id '%s'", *parts));
            if (strcmp(key, "after-rank") == 0 && !indices)
                slurm_die("--dependency=aftercorr:%s is not supported: this job must be an array", *parts);
            draft_set(draft, key, "%s", *parts);
        }
    }
}

void request_add_begin(struct sched_draft *draft, const char *text)
{
    time_t begin;
    if (!slurm_read_date(text, time(NULL), true, &begin))
        slurm_die("Invalid --begin specification");
    if (begin > time(NULL))
        draft_set(draft, "begin", "@%lld", (long long)begin);
    else
        draft_set(draft, "begin", "now");
}

void waiting_translate(struct sched_draft *draft)
{
    if (request.begin)
        request_add_begin(draft, request.begin);
    if (request.dependency)
        request_add_dependencies(draft, request.dependency, sched_item_next(&draft->spec, SCHED_INDICES, NULL));
    if (request.is_held)
        draft_set(draft, "hold", "yes");
}
