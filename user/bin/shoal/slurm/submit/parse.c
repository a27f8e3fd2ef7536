/* Reading the options and input variables of Slurm's commands. */
#include "submit.h"

bool read_list(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    const char **list = option->context;
    *list = *list ? text_of("%s,%s", *list, value) : value;
    return true;
}

bool ignore_option(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    return true;
}

bool warn_of_option(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    if (!value || (value[0] && strcasecmp(value, "none") != 0))
        slurm_warn("warning: --%s has no effect: %s", option->name, (const char *)option->context);
    return true;
}

bool refuse_option(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    slurm_die("--%s is not supported: %s", option->name, (const char *)option->context);
}

bool slurm_show_help(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    exit(help_run(2, (char *[]){"help", (char *)command_name(), NULL}));
}

static bool show_version(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    puts("slurm " SLURM_RELEASE);
    exit(0);
}

static bool read_clusters(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    if (strcmp(value, "all") != 0 && !list_has(value, slurm_cluster_name()))
        slurm_die("No cluster '%s' known by database.", value);
    return true;
}

bool slurm_is_verbose;

const struct cli_option slurm_common[] = {
    {.name = "help", .read = slurm_show_help},
    {.name = "usage", .read = slurm_show_help},
    {.name = "version", .letter = 'V', .read = show_version},
    {.name = "clusters", .letter = 'M', .value = CLI_VALUE, .read = read_clusters},
    {.name = "verbose", .letter = 'v', .flag = &slurm_is_verbose},
    CLI_END,
};

static void defer_warning(void *context, const char *text)
{
    slurm_warn("%s", text);
}

static const struct cli_option *option_named(const struct cli_option *option, const char *name)
{
    for (; option->more || option->name || option->letter; option = option->more ? option->more : option + 1)
        if (option->name && strcmp(option->name, name) == 0)
            return option;
    return NULL;
}

/* An abbreviation that a release took keeps its meaning when a new option begins alike. These are the shortest. */
static const char *kept_abbreviations(void)
{
    static const char *const lists[][2] = {{"sbatch,salloc,srun",
                                            "be=begin,cl=clusters,com=comment,cor=cores-per-socket,cpu-=cpu-bind,"
                                            "ext=external-launcher,he=help,ta=tasks-per-node,th=threads-per-core"},
                                           {"squeue", "ar=array,f=format,p=partition"},
                                           {"sacct", "b=brief,c=clusters,e=endtime,fi=fields,use=user"},
                                           {"scancel", "q=quiet,si=signal"},
                                           {"sinfo", "f=format"},
                                           {"scontrol", "h=help,u=usage"}};
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        if (list_has(lists[i][0], command_name()))
            return lists[i][1];
    return "";
}

/* The caller frees the table. */
static struct cli_option *with_kept_abbreviations(const struct cli_option *options)
{
    const char *shortest = kept_abbreviations();
    struct cli_option *table = resize(NULL, (strlen(shortest) + 1) * sizeof *table), *next = table;
    for (char **pair = split_list(shortest, ",="); *pair; pair += 2) {
        const struct cli_option *option = option_named(options, pair[1]);
        for (size_t length = strlen(pair[0]); option && length < strlen(pair[1]); length++, next++) {
            *next = *option;
            next->name = text_of("%.*s", (int)length, pair[1]);
        }
    }
    *next = (struct cli_option)CLI_MORE(options);
    return table;
}

char **slurm_parse(char **words, const struct cli_option *options, unsigned rules, int status)
{
    static const char unknown[] = "unknown option -";
    if (control()->warn != defer_warning)
        atexit(slurm_flush_warnings);
    control()->warn = defer_warning;
    struct cli_option *table = with_kept_abbreviations(options);
    const bool is_valid = parse_words(words, table, rules | CLI_ABBREVIATIONS, 0, CLI_ANY);
    free(table);
    if (is_valid)
        return parsed.operands;
    const char *rest = parsed.error + strlen(unknown);
    if (strncmp(parsed.error, unknown, strlen(unknown)) != 0)
        fail("%s", parsed.error);
    else if (*rest == '-')
        fail("unrecognized option '-%s'", rest);
    else
        fail("invalid option -- '%c'", *rest);
    fprintf(stderr, "Try \"%s --help\" for more information\n", command_name());
    exit(status);
}

static bool turns_on(const char *value)
{
    uint64_t number;
    return !value[0] || strcasecmp(value, "yes") == 0 || (cli_read_number(value, &number) && number);
}

void slurm_parse_variables(const char *prefix, const char *names, const struct cli_option *options)
{
    for (char **pair = split_list(names, ",="); *pair; pair += 2) {
        const char *variable = brief_text("%s%s", prefix, pair[0]), *value = getenv(variable);
        const struct cli_option *option = value ? option_named(options, pair[1]) : NULL;
        if (!option || (option->value == CLI_VALUE && !value[0]) || (option->value == CLI_NO_VALUE && !turns_on(value)))
            continue;
        if (option->read == refuse_option) /* a profile may set it for all jobs */
            slurm_warn("warning: %s has no effect: %s", variable, (const char *)option->context);
        else if (option->value == CLI_NO_VALUE || !value[0])
            slurm_parse((char *[]){text_of("--%s", option->name), NULL}, options, 0, 1);
        else
            slurm_parse((char *[]){text_of("--%s=%s", option->name, value), NULL}, options, 0, 1);
    }
}
