/* The flags of `run`, `on`, `job submit` and `job plan`. Those that job files share are in lib/sched. */
#include "jobs.h"

static bool set_job_option(struct run_flags *flags, const char *key, const char *value)
{
    static const char *const job_only[] = {
        "name",           "timeout", "restart",    "retries",     "priority",        "avoid",
        "after",          "file",    "each",       "max-running", "max-fails",       "after-any",
        "cron",           "grace",   "health",     "health-wait", "overlap",         "movable",
        "checkpoint",     "undo",    "port",       "stop-signal", "health-interval", "health-timeout",
        "health-retries", "scratch", "min-timeout"};
    static const char *const batch_only[] = {"inherit-env", "env-file",  "input",    "output",  "error",
                                             "append",      "title",     "note",     "indices", "exclusive",
                                             "rerun-lost",  "mail-type", "mail-user"};
    for (size_t i = 0; i < sizeof batch_only / sizeof batch_only[0]; i++)
        if (strcasecmp(key, batch_only[i]) == 0)
            flags->job_only = batch_only[i];
    for (size_t i = 0; i < sizeof job_only / sizeof job_only[0]; i++)
        if (strcasecmp(key, job_only[i]) == 0)
            flags->job_only = job_only[i];
    static const char *const queueing[] = {"after-start",  "after-failure", "after-rank", "singleton",
                                           "hold",         "begin",         "warn",       "partition",
                                           "after-either", "deadline",      "nice",       "licenses"};
    for (size_t i = 0; i < sizeof queueing / sizeof queueing[0]; i++)
        if (strcasecmp(key, queueing[i]) == 0)
            flags->job_only = queueing[i];
    if (strcasecmp(key, "command") == 0)
        return sched_draft_fail(&flags->draft, "the command follows the flags, without --command");
    return sched_draft_option(&flags->draft, key, value);
}

/* An option of the job's specification. */
static bool read_job_option(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    struct run_flags *flags = option->context;
    const char *key = option->name ? option->name : p->option + 2;
    return set_job_option(flags, key, value ? value : "yes") || cli_fail(p, "%s", flags->draft.error);
}

/* Without a value it does not count as given, so it may be repeated. */
static bool read_mpi(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    struct run_flags *flags = option->context;
    if (value)
        return read_job_option(p, option, value);
    flags->draft.spec.mpi = true;
    return true;
}

static bool read_movable(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    const struct run_flags *flags = option->context;
    const bool is_repeated = !value && sched_draft_has(&flags->draft, "movable");
    return is_repeated || read_job_option(p, option, value);
}

static bool read_net(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    bool *caller_net = option->context;
    *caller_net = strcmp(value, "caller") == 0;
    return *caller_net || strcmp(value, "node") == 0 || cli_fail(p, "invalid net '%s': expected node or caller", value);
}

static bool read_from(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    const char **from = option->context;
    *from = value;
    return value[0] || cli_fail(p, "from needs a value: a job file");
}

char **flags_read(struct run_flags *flags, char **words)
{
    const struct cli_option run_options[] = {
        CLI_FLAG("job", 0, &flags->job),
        CLI_FLAG("json", 0, &flags->json),
        CLI_FLAG("wait", 0, &flags->wait),
        CLI_FLAG("label", 0, &flags->label),
        CLI_CALL("net", 0, CLI_VALUE, read_net, &flags->caller_net),
        CLI_CALL("count", 'n', CLI_VALUE, read_job_option, flags),
        CLI_CALL("hold", 0, CLI_OPTIONAL_VALUE, read_job_option, flags),
        CLI_CALL("singleton", 0, CLI_OPTIONAL_VALUE, read_job_option, flags),
        CLI_CALL("after-either", 0, CLI_OPTIONAL_VALUE, read_job_option, flags),
        CLI_CALL("mpi", 0, CLI_OPTIONAL_VALUE, read_mpi, flags),
        CLI_CALL("movable", 0, CLI_OPTIONAL_VALUE, read_movable, flags),
        CLI_CALL("inherit-env", 0, CLI_OPTIONAL_VALUE, read_job_option, flags),
        CLI_CALL("append", 0, CLI_OPTIONAL_VALUE, read_job_option, flags),
        CLI_CALL("exclusive", 0, CLI_OPTIONAL_VALUE, read_job_option, flags),
        CLI_CALL("rerun-lost", 0, CLI_OPTIONAL_VALUE, read_job_option, flags),
        CLI_OTHERS(read_job_option, flags),
    };
    const struct cli_option job_update_options[] = {
        CLI_FLAG("no-wait", 0, &flags->no_wait),
        CLI_CALL("from", 0, CLI_VALUE, read_from, &flags->from),
        CLI_TEXT("rank", 0, &flags->ranks),
        CLI_MORE(run_options),
    };
    if (parse_words(words, flags->updates ? job_update_options : run_options, CLI_OPTIONS_FIRST, 0, CLI_ANY))
        return parsed.operands;
    fail("%s", parsed.error);
    return NULL;
}
