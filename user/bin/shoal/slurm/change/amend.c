/* scontrol hold, release, requeue, suspend, resume and update. */
#include <control/mail.h>
#include <control/moves.h>
#include <sched/ranks.h>

#include "changes.h"
#include "planning.h"
#include "slurm/submit/waiting.h"

/* What follows KEY= for either key. NULL: it has another key. */
static const char *value_for(const char *setting, const char *key, const char *other_key)
{
    const char *own = brief_text("%.*s", (int)strcspn(setting, "="), setting), *equals = strchr(setting, '=');
    return equals && (strcasecmp(own, key) == 0 || strcasecmp(own, other_key) == 0) ? equals + 1 : NULL;
}

static const char *job_in(const char *setting)
{
    return value_for(setting, "JobId", "Job");
}

static struct slurm_query query_of(const char *jobs)
{
    if (!jobs)
        slurm_die("a job id is missing");
    const char *names = value_for(jobs, "JobName", "Name");
    if (names)
        return (struct slurm_query){.states = STATES_ACTIVE,
                                    .names = names,
                                    .spares_services = true,
                                    .users = slurm_own_user() ? text_of("%u", slurm_own_user()) : NULL};
    return (struct slurm_query){.states = STATES_ACTIVE, .jobs = job_in(jobs) ? job_in(jobs) : jobs};
}

static int status_of(const char *jobs, struct slurm_outcome outcome)
{
    if (outcome.missing || (query_of(jobs).names && !outcome.changed && !outcome.refused))
        fprintf(stderr, "Invalid job id specified for job %s\n", jobs);
    else if (!outcome.changed && !outcome.refused)
        fprintf(stderr, "Job has already finished for job %s\n", jobs);
    return outcome.missing || outcome.refused || !outcome.changed;
}

static int change_jobs(const char *jobs, slurm_list_change *change, void *context)
{
    return status_of(jobs, slurm_change_lists(query_of(jobs), change, context));
}

static err_t hold(struct job_summary *job, const char *ranks, void *held)
{
    if (!ranks)
        return control_job_hold(control(), job, *(bool *)held);
    return control_ranks_set(control(), job, ranks, JOB_RANK_HOLD, *(bool *)held ? SCHED_HOLD_ADMIN : SCHED_HOLD_NONE);
}

int slurm_hold(const char *jobs, bool held)
{
    return change_jobs(jobs, hold, &held);
}

/* A job whose ranks take no settings gets a plain hold. */
static err_t hold_for_owner(struct job_summary *job, const char *ranks, void *unused)
{
    const err_t err = control_ranks_set(control(), job, ranks, JOB_RANK_HOLD, SCHED_HOLD_OWNER);
    if (err != E_CONFLICT || ranks)
        return err;
    return control_job_hold(control(), job, true);
}

int slurm_hold_for_owner(const char *jobs)
{
    return change_jobs(jobs, hold_for_owner, NULL);
}

static err_t suspend(struct job_summary *job, const char *ranks, void *context)
{
    const bool suspends = *(bool *)context;
    if (suspends && !job->started_s)
        return control_fail(control(), E_CONFLICT, "Job is pending execution");
    if (ranks)
        return control_ranks_set(control(), job, ranks, JOB_RANK_FROZEN, suspends);
    if (suspends)
        return control_job_suspend(control(), &job->row, (struct control_move){.wait = true});
    return control_job_resume(control(), &job->row);
}

int slurm_suspend(const char *jobs, bool suspended)
{
    return change_jobs(jobs, suspend, &suspended);
}

static err_t requeue(struct job_summary *job, uint32_t rank, void *holds)
{
    CONTROL_SPEC(stored);
    err_t err = control_job_spec(control(), job->row.id, &stored);
    if (err)
        return err;
    if (sched_spec_forbids_requeue(&stored.spec))
        return control_fail(control(), E_CONFLICT, "only a batch job without --no-requeue can be requeued");
    if (*(bool *)holds)
        err = hold(job, rank == ANY_RANK ? NULL : brief_text("%u", rank), holds);
    if (err)
        return err;
    return control_job_requeue(control(), job, rank);
}

int slurm_requeue(const char *jobs, bool holds)
{
    return status_of(jobs, slurm_change_each(query_of(jobs), requeue, &holds));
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
    uint64_t ms = minutes * 60000;
    if (sign && (!old->timeout_ms || (sign == '-' && ms >= old->timeout_ms)))
        slurm_die("Invalid TimeLimit value: %s", old->timeout_ms ? "no time would be left" : "the job has no limit");
    if (sign)
        ms = sign == '+' ? old->timeout_ms + ms : old->timeout_ms - ms;
    draft_set(draft, "timeout", "%s", ms ? brief_text("%llums", (unsigned long long)ms) : "none");
}

static void set_memory(struct sched_draft *draft, const char *key, const char *value, uint32_t factor)
{
    uint64_t mib;
    if (!slurm_read_size(value, &mib) || !mib)
        slurm_die("Invalid %s value: %s", key, value);
    draft_set(draft, "mem", "%lluM", (unsigned long long)mib * factor);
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

static void set_mail(struct sched_draft *draft, const char *key, const char *value)
{
    const bool is_type = strcasecmp(key, "MailType") == 0;
    if (!control_has_mail_relay(control()->cluster) && !(is_type && strcasecmp(value, SCHED_NONE) == 0))
        slurm_die("update of %s is not supported: " MAIL_NO_RELAY, key);
    draft_set(draft, is_type ? "mail-type" : "mail-user", "%s", value);
}

static void add_setting(struct sched_draft *draft, const struct sched_spec *old, const char *setting)
{
    static const struct {
        const char *key, *option, *prefix;
    } plain[] = {{"JobName", "title", ""},        {"Name", "title", ""},
                 {"Priority", "priority", ""},    {"Account", "note", "account="},
                 {"Comment", "note", "comment="}, {"QOS", "note", "qos="},
                 {"WCKey", "note", "wckey="},     {"Nice", "nice", ""}};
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
    else if (strcasecmp(key, "Deadline") == 0)
        request_add_deadline(draft, value);
    else if (strcasecmp(key, "ArrayTaskThrottle") == 0)
        draft_set(draft, "max-running", "%s", number_of(key, value, 0, JOB_TASKS_MAX) ? value : "none");
    else if (strcasecmp(key, "MinMemoryNode") == 0)
        set_memory(draft, key, value, 1);
    else if (strcasecmp(key, "MinMemoryCPU") == 0)
        set_memory(draft, key, value, old->millicores ? (old->millicores + 999) / 1000 : 1);
    else if (strcasecmp(key, "Dependency") == 0)
        set_dependencies(draft, old, value);
    else if (strcasecmp(key, "Partition") == 0)
        draft_set(draft, "partition", "%s", value);
    else if (strcasecmp(key, "Licenses") == 0)
        request_add_licenses(draft, value);
    else if (strcasecmp(key, "MailType") == 0 || strcasecmp(key, "MailUser") == 0)
        set_mail(draft, key, value);
    else if (strcasecmp(key, "Requeue") == 0)
        draft_set(draft, "rerun-lost", number_of("Requeue", value, 0, 1) ? "yes" : "no");
    else
        slurm_die("update of %s is not supported; see `help scontrol`", key);
}

static bool is_for_elements(const char *setting)
{
    char *key = strlwr(text_of("%.*s", (int)strcspn(setting, "+-="), setting));
    return list_has("timelimit,starttime,eligibletime,minmemorynode,minmemorycpu", key);
}

/* The time limit that these ranks share, so that += has one result. */
static uint64_t shared_limit(const struct sched_spec *spec, const char *ranks)
{
    const uint64_t limit_ms = sched_rank_spec(spec, sched_rank_index(ranks, 0)).timeout_ms;
    for (struct sched_range range; sched_range_next(&ranks, &range);)
        for (uint32_t rank = range.first; rank <= range.last; rank += range.step)
            if (sched_rank_spec(spec, rank).timeout_ms != limit_ms)
                slurm_die("the elements have different time limits; give TimeLimit without + or -");
    return limit_ms;
}

static err_t update(struct job_summary *job, const char *ranks, void *settings)
{
    static struct sched_draft whole, part;
    CONTROL_SPEC(old);
    err_t err = control_job_spec(control(), job->row.id, &old);
    if (err)
        return err;
    sched_draft_free(&whole);
    control_draft_init(&whole);
    sched_draft_init(&part);
    for (char **setting = settings; *setting; setting++) {
        const bool is_part = ranks && strncasecmp(*setting, "ArrayTaskThrottle=", 18) != 0;
        const char *limit = strncasecmp(*setting, "TimeLimit", 9) == 0 ? *setting + 9 : "";
        if (job_in(*setting))
            continue;
        if (is_part && !is_for_elements(*setting))
            slurm_die("update of %s is not supported for single elements; name the whole array", *setting);
        if (strspn(limit, "+-=") > 1)
            old.spec.timeout_ms = shared_limit(&old.spec, ranks ? ranks : text_of("0-%u", job->row.count - 1));
        add_setting(is_part ? &part : &whole, &old.spec, *setting);
    }
    if (sched_draft_has(&part, "timeout") && !part.spec.timeout_ms && old.spec.timeout_ms)
        slurm_die("the time limit of single elements cannot be removed; give a longer one");
    if (part.given)
        err = control_ranks_update(control(), job, ranks, &part);
    if (err || !whole.given)
        return err;
    return control_job_update(control(), job, &whole, true, ".");
}

int slurm_update(char **settings)
{
    const char *jobs = NULL;
    if (settings[0] && settings[1] && (strcasecmp(settings[0], "job") == 0 || strcasecmp(settings[0], "jobid") == 0)) {
        settings++;
        settings[0] = text_of("JobId=%s", settings[0]);
    }
    for (char **setting = settings; *setting; setting++)
        if (job_in(*setting))
            jobs = job_in(*setting);
    if (!jobs && slurm_change_plan(PLAN_UPDATE, settings))
        return 0;
    for (char **setting = settings; *setting; setting++) {
        if (strcasecmp(*setting, "Nice") == 0)
            *setting = "Nice=" DEFAULT_NICE;
        if (!strchr(*setting, '='))
            slurm_die("Invalid input: %s", *setting);
    }
    if (!jobs)
        slurm_die("update takes JobId=ID, PartitionName=NAME or ReservationName=NAME; see `help nodes` for nodes");
    if (!settings[1])
        slurm_die("No changes specified");
    return change_jobs(jobs, update, settings);
}
