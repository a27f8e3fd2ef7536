/* The options of sbatch, salloc and srun that decide when a job may start. */
#include "waiting.h"

#include <sched/dependency.h>
#include <sched/indices.h>

static const char *nice_value, *deadline, *min_time, *priority;

static bool read_nice(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    nice_value = value ? value : DEFAULT_NICE;
    return true;
}

const struct cli_option sbatch_waiting_options[] = {
    CLI_TEXT("begin", 'b', &request.begin),
    CLI_TEXT("dependency", 'd', &request.dependency),
    CLI_FLAG("hold", 'H', &request.is_held),
    IGNORED("kill-on-invalid-dep", 0, CLI_VALUE),
    CLI_TEXT("time-min", 0, &min_time),
    CLI_CALL("nice", 0, CLI_OPTIONAL_VALUE, read_nice, NULL),
    CLI_TEXT("deadline", 0, &deadline),
    CLI_TEXT("priority", 0, &priority),
    CLI_MORE(slurm_common),
};

/* ---- dependencies ---- */

static _Noreturn void dependency_fails(const char *problem, const char *word)
{
    slurm_submission_fails(text_of("Job dependency problem: %s '%s'", problem, word));
}

/* NULL: its indices are its ranks. Valid until the next call. */
static const char *indices_of(uint64_t job, err_t *err_out)
{
    static struct control_spec stored;
    static uint64_t last_job; /* thousands of dependencies may name one array */
    static err_t err;
    if (job != last_job) {
        control_spec_free(&stored);
        err = control_job_spec(control(), last_job = job, &stored);
    }
    *err_out = err;
    return *err_out ? NULL : sched_item_next(&stored.spec, SCHED_INDICES, NULL);
}

static void add_elements(struct sched_draft *draft, const char *key, const struct slurm_selection *target,
                         const char *delay)
{
    const unsigned long long job = target->job;
    err_t err;
    const char *all = indices_of(job, &err), *named = target->indices;
    slurm_check(err);
    for (struct sched_range range; sched_range_next(&named, &range);) {
        for (uint32_t index = range.first; index <= range.last; index += range.step) {
            uint32_t rank = index;
            if ((all && !sched_index_rank(all, index, &rank)) || rank >= target->summary.row.count)
                dependency_fails("no such element", brief_text("%llu_%u", job, index));
            draft_set(draft, key, "%llu:%u%s", job, rank, delay);
        }
    }
}

/* `word` is JOB[_INDEX][+MINUTES]. */
static void add_target(struct sched_draft *draft, const char *key, const char *word, bool is_array)
{
    char *minutes = text_of("%s", word), *id = strsep(&minutes, "+");
    const char *delay = minutes ? text_of("+%um", number_of("--dependency", minutes, 0, 366 * 24 * 60)) : "";
    struct slurm_selection target;
    if (!sched_job_id(brief_text("%.*s", (int)strcspn(id, "_"), id)) || strchr(id, '.'))
        dependency_fails("invalid job id", word);
    if (minutes && strcmp(key, "after-start") != 0)
        dependency_fails("only `after` takes a delay, as in", word);
    if (!slurm_select(id, &target))
        dependency_fails("no such job", id);
    if (strcmp(key, "after-rank") == 0 && (!is_array || target.indices))
        slurm_die("--dependency=aftercorr:%s is not supported: both jobs must be whole arrays", word);
    if (target.indices)
        add_elements(draft, key, &target, delay);
    else
        draft_set(draft, key, "%llu%s", (unsigned long long)target.job, delay);
}

/* Splits at this separator outside brackets. */
static char **split_terms(const char *list, char separator)
{
    char *text = text_of("%s", list);
    bool is_inside = false;
    for (char *at = text; *at; at++) {
        is_inside = *at == '[' || (is_inside && *at != ']');
        if (!is_inside && *at == separator)
            *at = '\n';
    }
    return split_list(text, "\n");
}

static void add_dependency(struct sched_draft *draft, const char *text, bool is_array)
{
    char **parts = split_terms(text, ':');
    const struct slurm_dependency *kind = slurm_dependencies;
    while (kind->name && !(parts[0] && parts[1] && strcasecmp(parts[0], kind->name) == 0))
        kind++;
    if (!kind->name && (text[0] < '0' || text[0] > '9'))
        dependency_fails("invalid dependency", text);
    if (kind->name)
        parts++;
    for (; *parts; parts++)
        add_target(draft, kind->name ? kind->option : "after-any", *parts, is_array);
}

void request_add_dependencies(struct sched_draft *draft, const char *list, const char *indices)
{
    const bool needs_one = strchr(list, '?');
    if (needs_one && split_terms(list, ',')[1])
        dependency_fails("`,` and `?` cannot be mixed in", list);
    if (needs_one)
        draft_set(draft, "after-either", "yes");
    for (char **item = split_terms(list, needs_one ? '?' : ','); *item; item++) {
        const bool is_singleton = strcasecmp(*item, "singleton") == 0;
        if (needs_one && (is_singleton || strncasecmp(*item, "aftercorr", strlen("aftercorr")) == 0))
            slurm_die("--dependency with `?` is not supported for %s", *item);
        if (is_singleton)
            draft_set(draft, "singleton", "yes");
        else
            add_dependency(draft, *item, indices);
    }
}

const char *slurm_dependency_text(const struct sched_spec *spec)
{
    const char *separator = "";
    FILE *out = collect_begin();
    for (const char *item = NULL;; separator = spec->after_either ? "?" : ",") {
        item = sched_dependency_next(spec, item);
        if (!item)
            break;
        const struct sched_dependency d = sched_dependency_of(item);
        const struct slurm_dependency *kind = slurm_dependencies;
        while (kind->tag != sched_item_tag(item))
            kind++;
        fprintf(out, "%s%s:%s", separator, kind->name, d.name);
        if (d.rank != SCHED_WHOLE_JOB)
            fprintf(out, "_%u", sched_rank_index(indices_of(d.job, &(err_t){0}), d.rank));
        if (d.delay_s)
            fprintf(out, "+%u", (d.delay_s + 59) / 60);
    }
    if (spec->singleton)
        fputs(separator[0] ? ",singleton" : "singleton", out);
    return collect_end(out);
}

/* ---- times ---- */

static time_t deadline_of(const char *text)
{
    time_t end;
    if (!slurm_read_date(text, time(NULL), true, &end))
        slurm_die("Invalid --deadline specification");
    return end;
}

void request_add_deadline(struct sched_draft *draft, const char *text)
{
    draft_set(draft, "deadline", "@%lld", (long long)deadline_of(text));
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

static void add_min_time(struct sched_draft *draft)
{
    uint64_t minutes;
    if (!slurm_read_limit(min_time, &minutes) || minutes > UINT32_MAX / 60)
        slurm_die("Invalid --time-min specification: %s", min_time);
    else if (draft->spec.timeout_ms && minutes * 60000 > draft->spec.timeout_ms)
        slurm_die("--time-min is above --time");
    else if (deadline && !draft->spec.timeout_ms && time(NULL) + (time_t)minutes * 60 >= deadline_of(deadline))
        slurm_die("--time-min ends after --deadline");
    else if (minutes && draft->spec.restart != JOB_RESTART_ALWAYS)
        draft_set(draft, "min-timeout", "%llum", (unsigned long long)minutes);
}

void waiting_translate(struct sched_draft *draft)
{
    if (request.begin)
        request_add_begin(draft, request.begin);
    if (request.dependency)
        request_add_dependencies(draft, request.dependency, sched_item_next(&draft->spec, SCHED_INDICES, NULL));
    if (deadline)
        request_add_deadline(draft, deadline);
    if (min_time)
        add_min_time(draft);
    if (priority)
        draft_set(draft, "priority", "%s", strcasecmp(priority, "top") == 0 ? "1000" : priority);
    if (nice_value)
        draft_set(draft, "nice", "%s", nice_value);
    if (request.is_held)
        draft_set(draft, "hold", "yes");
}
