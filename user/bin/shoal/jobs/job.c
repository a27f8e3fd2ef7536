/* The `job` command: its subcommands and their flags. */
#include <limits.h>
#include <unistd.h>

#include "jobs.h"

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
    {"wait", job_wait, 1, INT_MAX, "JOB... | --node NODE"},
    {"stop", job_stop, 1, INT_MAX, "[--no-wait] [--rank RANK] JOB..."},
    {"retry", job_retry, 1, 1, "JOB"},
    {"restart", job_restart, 1, 1, "[--no-wait] JOB"},
    {"remove", job_remove, 1, INT_MAX, "JOB..."},
    {"scale", job_scale, 2, 2, "JOB COUNT"},
    {"move", job_move, 2, 2, "[--no-wait] [--force] [--rank RANK] JOB NODE"},
    {"suspend", job_suspend, 1, 1, "[--no-wait] [--force] JOB"},
    {"resume", job_resume, 1, 1, "JOB"},
    {"why", job_why, 1, 1, "JOB"},
    {"nodes", job_nodes, 0, 0, ""},
    {"label", job_label, 2, INT_MAX, "NODE KEY=VALUE|KEY-..."},
};

static bool read_value(struct job_flags *flags, const char *flag, const char *value)
{
    const struct {
        const char *name, **value;
    } texts[] = {{"--node", &flags->node},
                 {"--state", &flags->filter.state},
                 {"--name", &flags->filter.name},
                 {"--owner", &flags->filter.owner}};
    uint64_t number, now_s = os_clock(CLOCK_ID_REALTIME_NS) / 1000000000;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (strcmp(flag, texts[i].name) == 0)
            return (*texts[i].value = value);
    if (strcmp(flag, "--since") == 0 && sched_read_time(value, &number))
        flags->filter.since_s = number / 1000 < now_s ? now_s - number / 1000 : 0;
    else if (strcmp(flag, "--rank") == 0 && read_number(value, &number) && number < JOB_TASKS_MAX)
        flags->logs.rank = (uint32_t)number;
    else if (strcmp(flag, "--last") == 0 && read_number(value, &number) && number && number <= UINT32_MAX)
        flags->filter.last = (uint32_t)number;
    else
        return strcmp(flag, "--tail-bytes") == 0 && read_number(value, &flags->logs.tail_bytes) &&
               flags->logs.tail_bytes;
    return true;
}

/* Returns how many words the flag uses; 0: it is invalid. */
static int read_flag(struct job_flags *flags, char **word)
{
    const struct {
        const char *name;
        bool *value;
    } switches[] = {
        {"-f", &flags->logs.follow}, {"--follow", &flags->logs.follow},      {"--label", &flags->logs.label},
        {"--all", &flags->logs.all}, {"--stdout", &flags->logs.only_stdout}, {"--stderr", &flags->logs.only_stderr},
        {"--long", &flags->is_long}, {"--no-wait", &flags->no_wait},         {"--force", &flags->force}};
    for (size_t i = 0; i < sizeof switches / sizeof switches[0]; i++)
        if (strcmp(*word, switches[i].name) == 0)
            return *switches[i].value = true;
    return word[1] && read_value(flags, word[0], word[1]) ? 2 : 0;
}

static int run_subcommand(const struct subcommand *sub, int count, char **words)
{
    struct job_flags flags = {.logs.rank = CONTROL_ALL_RANKS, .json = json_take_flag(&count, words)};
    int kept = 0;
    bool options = true;
    for (int i = 1, used = 1; i < count; i += used, used = 1) {
        if (!options || words[i][0] != '-')
            words[kept++] = words[i];
        else if (strcmp(words[i], "--") == 0)
            options = false;
        else if (!strstr(sub->usage, words[i]) || !(used = read_flag(&flags, words + i)))
            return fail("invalid %s %s; expected: job %s [--json] %s", used ? "flag" : "value for", words[i], sub->name,
                        sub->usage),
                   STATUS_USAGE;
    }
    words[kept] = NULL;
    if (kept + (flags.node != NULL) < sub->min_words || kept > sub->max_words)
        return fail("expected: job %s [--json] %s", sub->name, sub->usage), STATUS_USAGE;
    return sub->run(&flags, words);
}

/* `job submit FILE`, or `job plan` with a file, an existing job, or the flags and the command of `run --job`. */
static int submit_or_plan(char **words, bool plan)
{
    struct run_flags flags = {0};
    sched_draft_init(&flags.draft);
    words = flags_read(&flags, words);
    if (!words || !*words)
        return words ? usage() : STATUS_USAGE;
    if (plan && (flags.draft.given || (words[1] && strcmp(words[1], "--json") != 0)))
        return submit_words(&flags, words, true);
    char **rest = flags_read(&flags, words + 1);
    if (!rest || *rest)
        return rest ? usage() : STATUS_USAGE;
    if (plan && strcmp(*words, "-") != 0 && !strchr(*words, '/') && access(*words, F_OK) != 0)
        return job_why(&(struct job_flags){.json = flags.json}, words);
    return submit_file(&flags, *words, plan);
}

int job_run(int argc, char **argv)
{
    if (argc < 2)
        return usage();
    if (argc == 3 && strcmp(argv[2], "--help") == 0)
        return help_run(2, (char *[]){"help", "job", NULL});
    if (strcmp(argv[1], "submit") == 0 || strcmp(argv[1], "plan") == 0)
        return submit_or_plan(argv + 2, argv[1][0] == 'p');
    if (strcmp(argv[1], "update") == 0)
        return job_update(argv + 2);
    for (size_t i = 0; i < sizeof subcommands / sizeof subcommands[0]; i++)
        if (strcmp(argv[1], subcommands[i].name) == 0)
            return run_subcommand(&subcommands[i], argc - 1, argv + 1);
    fail("unknown subcommand '%s'", argv[1]);
    return usage();
}
