#include "slurm.h"

#include <signal.h>

struct signalling {
    uint32_t number;
    enum job_signal_target target;
};

static err_t cancel(struct job_summary *job, uint32_t rank, void *context)
{
    return rank == ANY_RANK ? control_job_stop(control(), &job->row)
                            : control_job_stop_rank(control(), &job->row, rank);
}

static err_t send_signal(struct job_summary *job, uint32_t rank, void *context)
{
    const struct signalling *s = context;
    return control_job_signal(control(), job, rank, s->number, s->target);
}

int scancel_run(int argc, char **argv)
{
    static const struct cli_option accepted[] = {
        IGNORED("quiet", 'Q', CLI_NO_VALUE),
        IGNORED("hurry", 'H', CLI_NO_VALUE),
        IGNORED("ctld", 0, CLI_NO_VALUE),
        REFUSED("interactive", 'i', CLI_NO_VALUE, "list the jobs with squeue first"),
        CLI_MORE(slurm_common),
    };
    struct slurm_query query = {.states = STATES_ACTIVE};
    const char *signal_name = NULL, *states = NULL;
    bool is_mine = false, is_for_script = false, is_for_all = false;
    const struct cli_option scancel_options[] = {
        CLI_TEXT("account", 'A', &query.accounts), CLI_FLAG("batch", 'b', &is_for_script),
        CLI_FLAG("full", 'f', &is_for_all),        CLI_TEXT("name", 'n', &query.names),
        CLI_TEXT("jobname", 0, &query.names),      CLI_FLAG("me", 0, &is_mine),
        CLI_TEXT("nodelist", 'w', &query.nodes),   CLI_TEXT("partition", 'p', &query.partitions),
        CLI_TEXT("signal", 's', &signal_name),     CLI_TEXT("state", 't', &states),
        CLI_TEXT("user", 'u', &query.users),       CLI_MORE(accepted),
    };
    for (char **operand = slurm_parse(argv + 1, scancel_options, 0, 1); *operand; operand++) {
        if (strchr(*operand, '.'))
            slurm_die("%s: steps are not supported here; they are processes, see `ps -a` and `kill`", *operand);
        query.jobs = query.jobs ? text_of("%s,%s", query.jobs, *operand) : *operand;
    }
    if (!query.jobs && !query.users && !is_mine && !query.names && !query.accounts && !query.partitions &&
        !query.nodes && !states)
        slurm_die("No job identification provided");
    if (is_mine || (!query.jobs && !query.users && slurm_own_user()))
        query.users = text_of("%u", slurm_own_user());
    if (states)
        query.states &= slurm_read_states(states);
    query.spares_services = !query.jobs;
    struct signalling signalling = {signal_name ? slurm_signal_number(signal_name) : SIGKILL, JOB_SIGNAL_CHILDREN};
    if (!signalling.number)
        slurm_die("Unknown job signal: %s", signal_name);
    if (signalling.number == SIGKILL)
        return slurm_change_each(query, cancel, NULL).refused != 0;
    if (is_for_all || is_for_script)
        signalling.target = is_for_all ? JOB_SIGNAL_ALL : JOB_SIGNAL_FIRST;
    if (!query.jobs)
        query.states &= 1u << STATE_RUNNING;
    return slurm_change_each(query, send_signal, &signalling).refused != 0;
}
