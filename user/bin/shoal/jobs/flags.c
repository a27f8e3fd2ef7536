/* The flags of `run`, `on`, `job submit` and `job plan`. A value follows its flag as the next word or after `=`. */
#include "jobs.h"

static bool *switch_named(struct run_flags *flags, const char *word)
{
    if (strcmp(word, "--job") == 0)
        return &flags->job;
    if (strcmp(word, "--json") == 0)
        return &flags->json;
    if (flags->updates && strcmp(word, "--no-wait") == 0)
        return &flags->no_wait;
    if (strcmp(word, "--wait") == 0)
        return &flags->wait;
    return strcmp(word, "--label") == 0 ? &flags->label : NULL;
}

static bool set_option(struct run_flags *flags, const char *key, const char *value)
{
    static const char *const job_only[] = {"name",        "timeout",   "restart", "retries",    "priority",
                                           "avoid",       "after",     "file",    "each",       "max-running",
                                           "max-fails",   "after-any", "cron",    "grace",      "health",
                                           "health-wait", "overlap",   "movable", "checkpoint", "undo"};
    for (size_t i = 0; i < sizeof job_only / sizeof job_only[0]; i++)
        if (strcasecmp(key, job_only[i]) == 0)
            flags->job_only = job_only[i];
    if (strcasecmp(key, "command") == 0)
        return sched_draft_fail(&flags->draft, "the command follows the flags, without --command");
    if (flags->updates && strcmp(key, "from") == 0)
        return *(flags->from = value) || sched_draft_fail(&flags->draft, "from needs a value: a job file");
    if (strcmp(key, "net") != 0)
        return sched_draft_option(&flags->draft, key, value);
    flags->caller_net = strcmp(value, "caller") == 0;
    return flags->caller_net || strcmp(value, "node") == 0 ||
           sched_draft_fail(&flags->draft, "invalid net '%s': expected node or caller", value);
}

/* Returns the last word that the option uses. */
static char **read_option(struct run_flags *flags, char **word)
{
    char key[48] = "count";
    const char *value = strchr(*word, '=');
    if (strncmp(*word, "-n", 2) == 0) {
        value = (*word)[2] ? *word + 2 : NULL;
    } else {
        const char *name = *word + ((*word)[1] == '-' ? 2 : 0);
        snprintf(key, sizeof key, "%.*s", (int)strcspn(name, "="), name);
        value = value ? value + 1 : NULL;
    }
    if (!value)
        value = word[1] ? *++word : "";
    return set_option(flags, key, value) ? word : NULL;
}

char **flags_read(struct run_flags *flags, char **words)
{
    for (; *words && (*words)[0] == '-' && (*words)[1]; words++) {
        bool *flag = switch_named(flags, *words);
        if (strcmp(*words, "--") == 0)
            return words + 1;
        if (flag)
            *flag = true;
        else if (strcmp(*words, "--mpi") == 0)
            flags->draft.spec.mpi = true;
        else if (strcmp(*words, "--movable") == 0)
            (void)set_option(flags, "movable", "yes");
        else if (!(words = read_option(flags, words)))
            return fail("%s", flags->draft.error), NULL;
    }
    return words;
}
