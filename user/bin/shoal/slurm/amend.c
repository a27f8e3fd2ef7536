/* scontrol hold, release, requeue and update. A hold and an update apply to a whole job. */
#include "slurm.h"

static int change_jobs(const char *jobs, slurm_change *change, void *context)
{
    if (!jobs)
        slurm_die("a job id is missing");
    const struct slurm_outcome outcome =
        slurm_change_each((struct slurm_query){.states = STATES_ACTIVE, .jobs = jobs}, change, context);
    if (outcome.missing)
        fprintf(stderr, "Invalid job id specified for job %s\n", jobs);
    else if (!outcome.changed && !outcome.refused)
        fprintf(stderr, "Job has already finished for job %s\n", jobs);
    return outcome.missing || outcome.refused || !outcome.changed;
}

static err_t refuse_element(void)
{
    return control_fail(control(), E_NOT_SUPPORTED, "this is not supported for single elements; name the whole array");
}

static err_t hold(struct job_summary *job, uint32_t rank, void *held)
{
    return rank == ANY_RANK ? control_job_hold(control(), job, *(bool *)held) : refuse_element();
}

int slurm_hold(const char *jobs, bool held)
{
    return change_jobs(jobs, hold, &held);
}

static err_t requeue(struct job_summary *job, uint32_t rank, void *holds)
{
    struct control_spec stored;
    err_t err = control_job_spec(control(), job->row.id, &stored);
    if (err)
        return err;
    if (sched_spec_note(&stored.spec, SCHED_NOTE_SLURM) && !stored.spec.rerun_lost)
        return control_fail(control(), E_CONFLICT, "only a batch job without --no-requeue can be requeued");
    if (*(bool *)holds)
        err = hold(job, rank, holds);
    return err ? err : control_job_requeue(control(), job, rank);
}

int slurm_requeue(const char *jobs, bool holds)
{
    return change_jobs(jobs, requeue, &holds);
}

/* ---- update ---- */

/* `sign`: '+' or '-' changes the present limit. */
static void set_limit(struct sched_draft *draft, const struct sched_spec *old, char sign, const char *value)
{
    uint64_t minutes;
    if (!sign && (value[0] == '+' || value[0] == '-'))
        sign = *value++;
    if (!slurm_read_limit(value, &minutes))
        slurm_die("Invalid TimeLimit value");
    if (!minutes && !sign)
        slurm_die("a time limit cannot be removed; give a longer one");
    uint64_t ms = minutes * 60000;
    if (sign && (!old->timeout_ms || (sign == '-' && ms >= old->timeout_ms)))
        slurm_die("Invalid TimeLimit value: %s", old->timeout_ms ? "no time would be left" : "the job has no limit");
    if (sign)
        ms = sign == '+' ? old->timeout_ms + ms : old->timeout_ms - ms;
    draft_set(draft, "timeout", "%llums", (unsigned long long)ms);
}

static void set_dependencies(struct sched_draft *draft, const struct sched_spec *old, const char *list)
{
    if (strcmp(list, "0") != 0)
        request_add_dependencies(draft, list, sched_item_next(old, SCHED_INDICES, NULL));
    if (!sched_spec_has_dependency(&draft->spec))
        draft_set(draft, "after", "0");
    if (!draft->spec.singleton)
        draft_set(draft, "singleton", "no");
}

static void add_setting(struct sched_draft *draft, const struct sched_spec *old, const char *setting)
{
    static const struct {
        const char *key, *option, *prefix;
    } plain[] = {{"JobName", "title", ""},        {"Name", "title", ""},
                 {"Priority", "priority", ""},    {"Account", "note", "account="},
                 {"Comment", "note", "comment="}, {"QOS", "note", "qos="},
                 {"WCKey", "note", "wckey="},     {"ArrayTaskThrottle", "max-running", ""}};
    const char *key = text_of("%.*s", (int)strcspn(setting, "+-="), setting), *value = strchr(setting, '=') + 1;
    const char sign = setting[strlen(key)] == '=' ? 0 : setting[strlen(key)];
    size_t i = 0;
    while (i < sizeof plain / sizeof *plain && strcasecmp(key, plain[i].key) != 0)
        i++;
    if (strcasecmp(key, "TimeLimit") == 0)
        set_limit(draft, old, sign, value);
    else if (sign)
        slurm_die("update of %s is not supported: only TimeLimit takes += and -=", setting);
    else if (i < sizeof plain / sizeof *plain)
        draft_set(draft, plain[i].option, "%s%s", plain[i].prefix, value);
    else if (strcasecmp(key, "StartTime") == 0 || strcasecmp(key, "EligibleTime") == 0)
        request_add_begin(draft, value);
    else if (strcasecmp(key, "Dependency") == 0)
        set_dependencies(draft, old, value);
    else if (strcasecmp(key, "Partition") == 0)
        draft_set(draft, "partition", "%s", value);
    else if (strcasecmp(key, "Requeue") == 0)
        draft_set(draft, "rerun-lost", number_of("Requeue", value, 0, 1) ? "yes" : "no");
    else
        slurm_die("update of %s is not supported; see `help scontrol`", key);
}

static const char *job_in(const char *setting)
{
    const bool names_job = strncasecmp(setting, "JobId=", 6) == 0 || strncasecmp(setting, "Job=", 4) == 0;
    return names_job ? strchr(setting, '=') + 1 : NULL;
}

static err_t update(struct job_summary *job, uint32_t rank, void *settings)
{
    static struct sched_draft draft;
    struct control_spec old;
    const err_t err = rank == ANY_RANK ? control_job_spec(control(), job->row.id, &old) : refuse_element();
    if (err)
        return err;
    sched_draft_init(&draft);
    for (char **setting = settings; *setting; setting++)
        if (!job_in(*setting))
            add_setting(&draft, &old.spec, *setting);
    return draft.given ? control_job_update(control(), job, &draft, true, ".") : E_OK;
}

int slurm_update(char **settings)
{
    const char *jobs = NULL;
    if (settings[0] && settings[1] && (strcasecmp(settings[0], "job") == 0 || strcasecmp(settings[0], "jobid") == 0)) {
        settings++;
        settings[0] = text_of("JobId=%s", settings[0]);
    }
    for (char **setting = settings; *setting; setting++) {
        if (!strchr(*setting, '='))
            slurm_die("Invalid input: %s", *setting);
        jobs = job_in(*setting) ? job_in(*setting) : jobs;
    }
    if (!jobs)
        slurm_die("only jobs can be updated here, with JobId=ID; see `help nodes` and `help job` for the rest");
    if (!settings[1])
        slurm_die("No changes specified");
    return change_jobs(jobs, update, settings);
}
