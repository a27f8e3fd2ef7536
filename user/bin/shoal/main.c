#include "shoal.h"

#include <errno.h>
#include <idl/cluster.h>
#include <os/log.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const struct {
    const char *name;
    command_run *run;
    const char *usage;
} commands[] = {
    {"help", help_run, "help [--all | COMMAND]"},
    {"nodes", nodes_run, "nodes [add|undrain|promote|demote|drain|remove NODE], or nodes rename NODE NAME"},
    {"status", status_run, "status [--json] [NODE]"},
    {"raft", raft_run, "raft [transfer NODE | recover | wipe | moved]"},
    {"key", key_run, "key [rotate | leaked | enter | drop | cancel | show]"},
    {"ps", ps_run, "ps [-a] [--json]"},
    {"kill", kill_run, "kill [-SIGNAL] NODE.PROCESS..., or kill --job JOB..."},
    {"top", top_run, "top [NODE]"},
    {"on", on_run,
     "on NODE PROGRAM [ARG...], or on [--label] [--image NAME] [OPTION...] NODE,...|all PROGRAM [ARG...]"},
    {"run", run_run, "run [--job] [-n COUNT] [OPTION...] PROGRAM [ARG...]"},
    {"job", job_run, "job SUBCOMMAND [--json] [ARG...]; see `help job`"},
    {"allow", allow_run, "allow [--under PREFIX] [CLASS...] -- PROGRAM [ARG...], or allow"},
    {"lock", lock_run,
     "lock [--shared] [--try] [--wait SECONDS] [--delay SECONDS] NAME -- PROGRAM [ARG...], or lock --list|--waits "
     "[--json]"},
    {"sem", sem_run, "sem [--wait SECONDS] NAME PERMITS -- PROGRAM [ARG...]"},
    {"barrier", barrier_run, "barrier [--wait SECONDS] NAME COUNT"},
    {"elect", elect_run, "elect [--wait SECONDS] [--publish] NAME VALUE -- PROGRAM [ARG...], or elect NAME"},
    {"txn", txn_run, "txn [if COMPARISON [and ...]] then CHANGE [and ...] [else CHANGE [and ...]]"},
    {"watch", watch_run, "watch [--elections] [--from REVISION] [--count COUNT] [PREFIX]"},
    {"put", put_run,
     "put [--sequence|--append] KEY VALUE, or put --ephemeral [--sequence] KEY VALUE -- PROGRAM [ARG...]"},
    {"get", get_run, "get [--raw|--json] KEY, or get --prefix [--json] PREFIX"},
    {"del", del_run, "del KEY, or del --prefix PREFIX"},
    {"keys", keys_run, "keys [--json] [PREFIX]"},
    {"upgrade", upgrade_run,
     "upgrade [--force] [--wait SECONDS] [--batch COUNT] [NODE...], upgrade status [--json | --all | --summary], or "
     "upgrade finalize"},
    {"backup", backup_run, "backup [--local | --all [--keep NAME] [--since NAME] [--quiet]] [FILE]"},
    {"restore", restore_run, "restore [--check] [--force] [--quiet] [--fence-above FENCE] FILE"},
    {"log", log_run, "log [--node NODE] [--last] [PROCESS]"},
    {"events", events_run, "events [-f] [-n COUNT] [--node NODE] [--json]"},
    {"clock", clock_run, "clock [--json | --all | --summary]"},
    {"service", service_run, "service [stop NAME]"},
    {"reboot", reboot_run, "reboot [--force] [NODE], or reboot --now"},
    {"poweroff", poweroff_run, "poweroff [--force] [NODE | --all], or poweroff --now"},
    {"sbatch", sbatch_run, "sbatch [OPTION...] [SCRIPT [ARG...]]"},
    {"srun", srun_run, "srun [OPTION...] PROGRAM [ARG...]"},
    {"salloc", salloc_run, "salloc [OPTION...] [PROGRAM [ARG...]]"},
    {"squeue", squeue_run, "squeue [OPTION...]"},
    {"sacct", sacct_run, "sacct [OPTION...]"},
    {"scancel", scancel_run, "scancel [OPTION...] [JOB...]"},
    {"sinfo", sinfo_run, "sinfo [OPTION...]"},
    {"scontrol", scontrol_run, "scontrol [OPTION...] COMMAND [ARG...]"},
    {"sacctmgr", sacctmgr_run, "sacctmgr [OPTION...] list ENTITY [ARG...]"},
    {"sstat", sstat_run, "sstat [OPTION...] [JOB[.STEP]...]"},
    {"seff", seff_run, "seff JOB..."},
    {"sprio", sprio_run, "sprio [OPTION...]"},
    {"task-start", task_start_run, "task-start [OPTION...] -- PROGRAM [ARG...]"},
    {"step-agent", step_agent_run, "step-agent -- PROGRAM [ARG...]"},
    {"step-rank", step_rank_run, "step-rank PROGRAM [ARG...]"},
    {"uname", uname_run, "uname [-asnrm]"},
    {"placements", jobs_run, "placements"},
};

static size_t current;
struct cli_parser parsed;

const char *command_name(void)
{
    return commands[current].name;
}

void command_act_as(const char *name)
{
    for (size_t i = 0; i < sizeof commands / sizeof commands[0]; i++)
        if (strcmp(commands[i].name, name) == 0)
            current = i;
}

int message_fd = STDERR_FILENO;

int fail(const char *format, ...)
{
    va_list arguments;
    char line[2048];
    size_t used = (size_t)snprintf(line, sizeof line, "%s: ", command_name());
    va_start(arguments, format);
    vsnprintf(line + used, sizeof line - used, format, arguments);
    va_end(arguments);
    used = strlen(line);
    line[used++] = '\n';
    fflush(stdout);
    (void)write(message_fd, line, used); /* one write, so that concurrent errors do not interleave */
    return 1;
}

bool parse_words(char **words, const struct cli_option *options, unsigned rules, int min, int max)
{
    parsed = (struct cli_parser){.rules = rules, .min = min, .max = max};
    return cli_parse(&parsed, options, words);
}

int usage_of(const char *format, ...)
{
    va_list arguments;
    char text[512];
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    fail("%s%sexpected: %s", parsed.error, parsed.error[0] ? "; " : "", text);
    return 2;
}

int usage(void)
{
    return usage_of("%s", commands[current].usage);
}

const char *words_for_limit(err_t err, const char *when_full)
{
    static char text[CONTROL_TEXT_BYTES];
    char resource[CLUSTER_REFUSED_SHARE_RESOURCE_MAX + 1];
    if ((err == E_FULL || err == E_NOT_DELIVERED) && !cluster_refused_share(shoal_cluster(), soon(), resource)) {
        snprintf(text, sizeof text, "your share of %s is full", resource);
        return text;
    }
    return err == E_FULL ? when_full : control_error_text(shoal_cluster(), err, text);
}

const char *words_for(err_t err)
{
    return words_for_limit(err, os_error_text(E_FULL));
}

int main(int argc, char **argv)
{
    const char *slash = argc > 0 ? strrchr(argv[0], '/') : NULL;
    const char *name = slash ? slash + 1 : argc > 0 ? argv[0] : "";
    for (current = 0; current < sizeof commands / sizeof commands[0]; current++) {
        if (strcmp(commands[current].name, name) != 0)
            continue;
        char *help[] = {"help", (char *)name, NULL};
        bool wants_help = argc == 2 && strcmp(argv[1], "--help") == 0;
        if (!wants_help)
            admin_action_note(argc, argv);
        int status = wants_help ? help_run(2, help) : commands[current].run(argc, argv);
        if (status == 0)
            admin_action_record();
        if (fflush(stdout) == 0 && !ferror(stdout))
            return status;
        return errno == EPIPE ? 1 : fail("cannot write the output: %s", strerror(errno));
    }
    fprintf(stderr, "shoal: '%s' is not one of its commands; `help` lists them\n", name);
    return 2;
}
