/* The `job` command: its subcommands and their flags. */
#include <abi/sampling.h>
#include <unistd.h>

#include "settings.h"

static const struct subcommand {
    const char *name;
    int (*run)(const struct job_flags *flags, char **words);
    int min_words, max_words;
    const char *usage; /* also says which flags it takes, besides --json */
} subcommands[] = {
    {"list", job_list, 0, 0, "[--long] [--state STATE] [--name PATTERN] [--owner OWNER] [--since TIME] [--last COUNT]"},
    {"show", job_show, 1, 1, "JOB"},
    {"logs", job_logs, 1, 1,
     "[-f|--follow] [--label] [--all] [--stdout|--stderr] [--tail-bytes COUNT] [--rank RANK] JOB"},
    {"attempts", job_attempts, 1, 1, "[--rank RANK] JOB"},
    {"stack", job_stack, 1, 1, "[--all] JOB"},
    {"profile", job_profile, 1, 1, "[--time TIME] [--rate COUNT] [--idle] [--all] [--folded] JOB"},
    {"wait", job_wait, 1, CLI_ANY, "JOB... | --node NODE"},
    {"stop", job_stop, 1, CLI_ANY, "[--no-wait] [--rank RANK] JOB..."},
    {"retry", job_retry, 1, 1, "JOB"},
    {"hold", job_hold, 1, CLI_ANY, "[--rank LIST] JOB..."},
    {"release", job_release, 1, CLI_ANY, "[--rank LIST] JOB..."},
    {"requeue", job_requeue, 1, CLI_ANY, "[--rank RANK] JOB..."},
    {"signal", job_signal, 2, 2, "[--rank RANK] [--to all|first|children] JOB SIGNAL"},
    {"restart", job_restart, 1, 1, "[--no-wait] JOB"},
    {"remove", job_remove, 1, CLI_ANY, "JOB... | --older-than TIME [--owner OWNER]"},
    {"scale", job_scale, 2, 2, "JOB COUNT"},
    {"move", job_move, 2, 2, "[--no-wait] [--force] [--rank RANK] JOB NODE"},
    {"suspend", job_suspend, 1, 1, "[--no-wait] [--force] [--rank LIST] JOB"},
    {"resume", job_resume, 1, 1, "[--rank LIST] JOB"},
    {"why", job_why, 1, 1, "JOB"},
    {"nodes", job_nodes, 0, 0, ""},
    {"partitions", job_partitions, 0, 0, ""},
    {"partition", job_partition, 1, 17, "[--remove] NAME [KEY=VALUE...]"},
    {"windows", job_windows, 0, 0, ""},
    {"window", job_window, 1, 17, "[--remove] NAME [KEY=VALUE...]"},
    {"licenses", job_licenses, 0, 0, ""},
    {"license", job_license, 1, 2, "[--remove] NAME [count=COUNT]"},
    {"confine", job_confine, 0, 1, "[yes|no]"},
    {"protect", job_protect, 0, 1, "[--several-nodes] [TIME|no]"},
    {"limits", job_limits, 0, 0, ""},
    {"limit", job_limit, 2, 17, "OWNER KEY=VALUE..."},
    {"usage", job_usage_report, 0, 0, "[--since TIME]"},
    {"label", job_label, 2, CLI_ANY, "NODE KEY=VALUE|KEY-..."},
};

static int job_usage(void)
{
    char names[384] = "submit|plan|update|exec";
    for (size_t i = 0; i < sizeof subcommands / sizeof subcommands[0]; i++) {
        strlcat(names, "|", sizeof names);
        strlcat(names, subcommands[i].name, sizeof names);
    }
    return usage_of("job %s ...; see `help job`", names);
}

static bool read_since(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    uint64_t *date_s_out = option->context;
    const uint64_t now_s = os_clock(CLOCK_ID_REALTIME_NS) / 1000000000;
    uint64_t ms;
    if (!sched_read_time(value, &ms))
        return cli_fail(p, "%s: '%.40s' is not a time such as 30s, 5m or 2h", p->option, value);
    *date_s_out = ms / 1000 < now_s ? now_s - ms / 1000 : 1;
    return true;
}

static bool read_duration(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    uint32_t *ms_out = option->context;
    uint64_t ms;
    if (!sched_read_time(value, &ms) || !ms || ms > PROFILE_MS_MAX)
        return cli_fail(p, "%s: '%.40s' is not a time such as 30s or 5m, of at most 1h", p->option, value);
    *ms_out = (uint32_t)ms;
    return true;
}

static bool takes(const struct subcommand *sub, const char *name)
{
    char flag[32];
    const size_t length = (size_t)snprintf(flag, sizeof flag, "--%s", name);
    for (const char *at = sub->usage;; at += length) {
        at = strstr(at, flag);
        if (!at)
            break;
        if (strchr(" ]|", at[length]))
            return true;
    }
    return strcmp(name, "json") == 0;
}

static bool read_flags(const struct subcommand *sub, char **words, struct job_flags *flags)
{
    uint64_t rank = CONTROL_ALL_RANKS, last = 0, rate = 0;
    const struct cli_option job_rank_options[] = {CLI_NUMBER("rank", 0, &rank, 0, JOB_TASKS_MAX - 1),
                                                  CLI_TEXT("rank", 0, &flags->ranks)};
    const struct cli_option job_options[] = {
        CLI_FLAG("json", 0, &flags->json),
        CLI_FLAG("follow", 'f', &flags->logs.follow),
        CLI_FLAG("label", 0, &flags->logs.label),
        CLI_FLAG("all", 0, &flags->logs.all),
        CLI_FLAG("stdout", 0, &flags->logs.only_stdout),
        CLI_FLAG("stderr", 0, &flags->logs.only_stderr),
        CLI_FLAG("long", 0, &flags->is_long),
        CLI_FLAG("no-wait", 0, &flags->no_wait),
        CLI_FLAG("force", 0, &flags->force),
        CLI_FLAG("remove", 0, &flags->removes),
        CLI_FLAG("several-nodes", 0, &flags->several_nodes),
        CLI_FLAG("idle", 0, &flags->profile.counts_idle),
        CLI_FLAG("folded", 0, &flags->is_folded),
        CLI_CALL("time", 0, CLI_VALUE, read_duration, &flags->profile.ms),
        CLI_NUMBER("rate", 0, &rate, 1, PROFILE_RATE_MAX),
        CLI_TEXT("node", 0, &flags->node),
        CLI_TEXT("to", 0, &flags->target),
        CLI_TEXT("state", 0, &flags->filter.state),
        CLI_TEXT("name", 0, &flags->filter.name),
        CLI_TEXT("owner", 0, &flags->filter.owner),
        CLI_CALL("since", 0, CLI_VALUE, read_since, &flags->filter.since_s),
        CLI_CALL("older-than", 0, CLI_VALUE, read_since, &flags->filter.until_s),
        job_rank_options[strstr(sub->usage, "--rank LIST") != NULL],
        CLI_NUMBER("last", 0, &last, 1, UINT32_MAX),
        CLI_NUMBER("tail-bytes", 0, &flags->logs.tail_bytes, 1, UINT64_MAX),
        CLI_END,
    };
    struct cli_option taken[sizeof job_options / sizeof job_options[0]] = {CLI_END}, *next = taken;
    for (const struct cli_option *option = job_options; option->name; option++)
        if (takes(sub, option->name))
            *next++ = *option;
    if (!parse_words(words, taken, 0, 0, sub->max_words))
        return false;
    flags->logs.rank = (uint32_t)rank;
    flags->profile.rate = (uint32_t)rate;
    flags->filter.last = (uint32_t)last;
    return parsed.count + (flags->node || flags->filter.until_s) >= sub->min_words;
}

static int run_subcommand(const struct subcommand *sub, char **words)
{
    struct job_flags flags = {0};
    if (!read_flags(sub, words, &flags))
        return usage_of("job %s [--json] %s", sub->name, sub->usage);
    return sub->run(&flags, parsed.operands);
}

/* `job submit FILE`, or `job plan` with a file, an existing job, or the flags and the command of `run --job`. */
static int submit_or_plan(char **words, bool plan)
{
    struct run_flags flags = {0};
    control_draft_init(&flags.draft);
    words = flags_read(&flags, words);
    if (!words)
        return STATUS_USAGE;
    if (!*words)
        return job_usage();
    if (plan && (flags.draft.given || (words[1] && strcmp(words[1], "--json") != 0)))
        return submit_words(&flags, words, true);
    char **rest = flags_read(&flags, words + 1);
    if (!rest)
        return STATUS_USAGE;
    if (*rest)
        return job_usage();
    if (plan && strcmp(*words, "-") != 0 && !strchr(*words, '/') && access(*words, F_OK) != 0)
        return job_why(&(struct job_flags){.json = flags.json}, words);
    return submit_file(&flags, *words, plan);
}

int job_run(int argc, char **argv)
{
    if (argc < 2)
        return job_usage();
    if (argc == 3 && strcmp(argv[2], "--help") == 0)
        return help_run(2, (char *[]){"help", "job", NULL});
    if (strcmp(argv[1], "submit") == 0 || strcmp(argv[1], "plan") == 0)
        return submit_or_plan(argv + 2, argv[1][0] == 'p');
    if (strcmp(argv[1], "update") == 0)
        return job_update(argv + 2);
    if (strcmp(argv[1], "exec") == 0)
        return job_exec(argv + 2);
    for (size_t i = 0; i < sizeof subcommands / sizeof subcommands[0]; i++)
        if (strcmp(argv[1], subcommands[i].name) == 0)
            return run_subcommand(&subcommands[i], argv + 2);
    fail("unknown subcommand '%s'", argv[1]);
    return job_usage();
}
