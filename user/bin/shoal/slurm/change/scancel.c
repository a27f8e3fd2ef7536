/* scancel: cancels or signals jobs, elements of arrays, and steps. */
#include "slurm/steps.h"

#include <signal.h>

#include "changes.h"

struct selection {
    const char *qos, *wckey;
    bool asks;
    uint32_t step, number;
    uint32_t refused; /* steps */
    FILE *jobs;
};

struct signalling {
    uint32_t number;
    enum job_signal_target target;
};

static err_t send_signal(struct job_summary *job, uint32_t rank, void *context)
{
    const struct signalling *s = context;
    return control_job_signal(control(), job, rank, s->number, s->target);
}

static bool is_chosen(const struct selection *s, const struct slurm_row *row, const char *id)
{
    char answer[64] = "y";
    if ((s->qos && !list_has(s->qos, get_qos(row))) || (s->wckey && !list_has(s->wckey, get_wckey(row))))
        return false;
    for (bool asks = s->asks; asks; asks = !strchr("yYnN", answer[0])) {
        printf("%s job_id=%s name=%s partition=%s [y/n]? ", s->number == SIGKILL ? "Cancel" : "Signal", id,
               get_name(row), get_partition(row));
        if (fflush(stdout) != 0 || !fgets(answer, sizeof answer, stdin))
            return false;
    }
    return answer[0] == 'y' || answer[0] == 'Y';
}

static void list_if_chosen(const struct slurm_row *row, void *context)
{
    const struct selection *s = context;
    const char *id = row->indices ? brief_text("%llu_[%s]", (unsigned long long)row->job->summary.row.id, row->indices)
                                  : get_id(row);
    if (is_chosen(s, row, id))
        fprintf(s->jobs, "%s,", id);
}

static uint32_t change_jobs(struct slurm_query query, struct selection *s, enum job_signal_target target)
{
    char *chosen = NULL;
    size_t bytes;
    if (s->number != SIGKILL && !query.jobs)
        query.states &= 1u << STATE_RUNNING;
    if (s->qos || s->wckey || s->asks) {
        s->jobs = open_memstream(&chosen, &bytes);
        if (s->jobs)
            slurm_rows_each(&query, list_if_chosen, s);
        if (!s->jobs || fclose(s->jobs) != 0)
            slurm_die("out of memory");
        if (!chosen[0])
            return 0;
        query.jobs = chosen;
    }
    if (s->number == SIGKILL)
        return slurm_cancel(query).refused;
    return slurm_change_each(query, send_signal, &(struct signalling){s->number, target}).refused;
}

static void signal_step(const struct slurm_row *row, void *context)
{
    struct selection *s = context;
    const char *id = brief_text("%s.%u", get_id(row), s->step);
    err_t err = E_OK;
    if (is_chosen(s, row, id))
        err = slurm_step_signal(row, s->step, s->number);
    if (err == E_NO_ENTRY && slurm_is_verbose)
        slurm_error("step %s is not running", id);
    if (!err || err == E_NO_ENTRY)
        return;
    slurm_error("step %s: %s", id, err == E_ACCESS ? "Access/permission denied" : os_error_text(err));
    s->refused++;
}

/* JOB.NUMBER or JOB.batch */
static uint32_t change_step(struct slurm_query query, struct selection s, const char *word)
{
    const char *dot = strchr(word, '.');
    query.jobs = text_of("%.*s", (int)(dot - word), word);
    if (strcmp(dot, ".batch") == 0)
        return change_jobs(query, &s, JOB_SIGNAL_FIRST);
    s.step = number_of("the step", dot + 1, 0, UINT32_MAX);
    slurm_rows_each(&query, signal_step, &s);
    return s.refused;
}

/* A comma within brackets is part of an id. */
static char **split_ids(char **operands)
{
    FILE *out = collect_begin();
    for (; *operands; operands++) {
        bool is_inside = false;
        for (const char *at = *operands; *at; at++) {
            is_inside = *at == '[' || (is_inside && *at != ']');
            fputc(*at == ',' && !is_inside ? ' ' : *at, out);
        }
        fputc(' ', out);
    }
    return split_list(collect_end(out), " ");
}

/* Checks the ids of steps, and returns the others as a list. */
static const char *whole_jobs(char **ids)
{
    FILE *out = collect_begin();
    for (uint64_t number; *ids; ids++) {
        const char *dot = strchr(*ids, '.');
        if (!dot)
            fprintf(out, "%s,", *ids);
        else if (dot == *ids || (strcmp(dot, ".batch") != 0 && !cli_read_number(dot + 1, &number)))
            slurm_die("Invalid job id: %s", *ids);
    }
    return text_of("%s", collect_end(out));
}

static bool is_turned_on(const char *variable)
{
    const char *value = getenv(variable);
    return value && value[0] && strchr("tTyY1", value[0]);
}

int scancel_run(int argc, char **argv)
{
    static const struct cli_option accepted[] = {
        IGNORED("quiet", 'Q', CLI_NO_VALUE),
        IGNORED("hurry", 'H', CLI_NO_VALUE),
        IGNORED("ctld", 0, CLI_NO_VALUE),
        REFUSED("reservation", 'R', CLI_VALUE, "reservations are only for maintenance, and have no jobs"),
        REFUSED("sibling", 0, CLI_VALUE, "there is only one cluster"),
        CLI_MORE(slurm_common),
    };
    struct slurm_query query = {.states = STATES_ACTIVE};
    const char *signal_name = NULL, *states = NULL;
    bool is_mine = false, is_for_script = is_turned_on("SCANCEL_BATCH"), is_for_all = is_turned_on("SCANCEL_FULL");
    struct selection s = {.asks = is_turned_on("SCANCEL_INTERACTIVE")};
    const struct cli_option scancel_options[] = {
        CLI_TEXT("account", 'A', &query.accounts),
        CLI_FLAG("batch", 'b', &is_for_script),
        CLI_FLAG("full", 'f', &is_for_all),
        CLI_TEXT("name", 'n', &query.names),
        CLI_TEXT("jobname", 0, &query.names),
        CLI_FLAG("me", 0, &is_mine),
        CLI_TEXT("nodelist", 'w', &query.nodes),
        CLI_TEXT("partition", 'p', &query.partitions),
        CLI_TEXT("signal", 's', &signal_name),
        CLI_TEXT("state", 't', &states),
        CLI_TEXT("user", 'u', &query.users),
        CLI_TEXT("qos", 'q', &s.qos),
        CLI_TEXT("wckey", 0, &s.wckey),
        CLI_FLAG("interactive", 'i', &s.asks),
        CLI_MORE(accepted),
    };
    slurm_parse_variables(
        "SCANCEL_",
        "ACCOUNT=account,NAME=name,PARTITION=partition,QOS=qos,STATE=state,USER=user,VERBOSE=verbose,WCKEY=wckey",
        scancel_options);
    char **operands = slurm_parse(argv + 1, scancel_options, 0, 1), **ids = split_ids(operands);
    query.jobs = operands[0] ? whole_jobs(ids) : NULL;
    if (!query.jobs && !query.users && !is_mine && !query.names && !query.accounts && !query.partitions &&
        !query.nodes && !states && !s.qos && !s.wckey)
        slurm_die("No job identification provided");
    if (query.nodes && !slurm_read_nodes(query.nodes, (uint32_t[CLUSTER_NODES_MAX]){0}))
        slurm_die("--nodelist names no node");
    if (is_mine || (!query.jobs && !query.users && slurm_own_user()))
        query.users = text_of("%u", slurm_own_user());
    if (states)
        query.states &= slurm_read_states(states);
    query.spares_services = !query.jobs;
    s.number = signal_name ? slurm_signal_number(signal_name) : SIGKILL;
    if (!s.number)
        slurm_die("Unknown job signal: %s", signal_name);
    const enum job_signal_target target = is_for_script ? JOB_SIGNAL_FIRST : JOB_SIGNAL_CHILDREN;
    uint32_t refused = 0;
    if (!query.jobs || query.jobs[0])
        refused = change_jobs(query, &s, is_for_all ? JOB_SIGNAL_ALL : target);
    for (; *ids; ids++)
        refused += strchr(*ids, '.') ? change_step(query, s, *ids) : 0;
    return refused != 0;
}
