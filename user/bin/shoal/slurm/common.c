/* Errors, text, options, users and nodes, for all of Slurm's commands. */
#define _GNU_SOURCE
#include "submit.h"

#include <abi/roles.h>
#include <errno.h>
#include <os/account.h>
#include <stdarg.h>
#include <sys/utsname.h>
#include <unistd.h>

#define BRIEF_TEXTS       64u
#define FILE_MAX          (4u << 20)
#define SIGNAL_NUMBER_MAX 31u
#define REGISTER_TRIES    100u
#define REGISTER_PAUSE_US 100000u

/* Declares `text`, in a function whose last named parameter is `format`. */
#define FORMAT_INTO(text)                                                                                              \
    char *text;                                                                                                        \
    va_list arguments;                                                                                                 \
    va_start(arguments, format);                                                                                       \
    if (vasprintf(&text, format, arguments) < 0)                                                                       \
        exit(fail("error: out of memory"));                                                                            \
    va_end(arguments)

/* ---- errors ---- */

void slurm_error(const char *format, ...)
{
    FORMAT_INTO(text);
    fail("error: %s", text);
    free(text);
}

static bool submits_jobs(void)
{
    return list_has("sbatch,salloc,srun", command_name());
}

int slurm_exit_status(const char *variable)
{
    const char *text = submits_jobs() ? getenv(variable) : NULL;
    uint64_t status;
    return text && cli_read_number(text, &status) && status && status <= UINT8_MAX ? (int)status : 1;
}

void slurm_die(const char *format, ...)
{
    FORMAT_INTO(text);
    fail("error: %s", text);
    exit(slurm_exit_status("SLURM_EXIT_ERROR"));
}

void slurm_check(err_t err)
{
    if (err)
        slurm_die("%s", control()->error);
}

static char **warnings;
static size_t warning_count;

void slurm_warn(const char *format, ...)
{
    FORMAT_INTO(text);
    for (size_t i = 0; i < warning_count; i++)
        if (strcmp(warnings[i], text) == 0)
            return;
    warnings = resize(warnings, (warning_count + 1) * sizeof *warnings);
    warnings[warning_count++] = text;
}

void slurm_flush_warnings(void)
{
    for (size_t i = 0; i < warning_count; i++)
        fail("%s", warnings[i]);
    warning_count = 0;
}

/* ---- text ---- */

char *text_of(const char *format, ...)
{
    FORMAT_INTO(text);
    return text;
}

static const char *keep_briefly(char *text)
{
    static char *ring[BRIEF_TEXTS];
    static uint32_t next;
    free(ring[next % BRIEF_TEXTS]);
    return ring[next++ % BRIEF_TEXTS] = text;
}

const char *brief_text(const char *format, ...)
{
    FORMAT_INTO(text);
    return keep_briefly(text);
}

static char *collected;

FILE *collect_begin(void)
{
    static size_t bytes;
    FILE *stream = open_memstream(&collected, &bytes);
    if (!stream)
        slurm_die("out of memory");
    return stream;
}

const char *collect_end(FILE *stream)
{
    const bool has_failed = ferror(stream);
    if (fclose(stream) != 0 || has_failed)
        slurm_die("out of memory");
    return keep_briefly(collected);
}

char *slurm_read_file(FILE *file, const char *name, size_t *bytes_out)
{
    char *text = NULL;
    size_t bytes = 0, capacity = 0;
    if (!file)
        slurm_die("Unable to open file %s", name);
    do {
        text = resize(text, (capacity += capacity + 4096) + 1);
        bytes += fread(text + bytes, 1, capacity - bytes, file);
        if (ferror(file))
            slurm_die("Unable to read %s: %s", name, strerror(errno));
        if (bytes > FILE_MAX)
            slurm_die("%s is larger than 4 MiB", name);
    } while (!feof(file));
    if (file != stdin)
        fclose(file);
    text[ *bytes_out = bytes] = 0;
    return text;
}

char **split_list(const char *list, const char *separators)
{
    char **words = resize(NULL, (strlen(list) / 2 + 2) * sizeof *words), *rest;
    words[0] = strtok_r(text_of("%s", list), separators, &rest);
    for (size_t i = 0; words[i]; i++)
        words[i + 1] = strtok_r(NULL, separators, &rest);
    return words;
}

bool list_has(const char *list, const char *word)
{
    const size_t length = strlen(word);
    for (const char *at = list; at; at = strchr(at, ',') ? strchr(at, ',') + 1 : NULL)
        if (strncmp(at, word, length) == 0 && (!at[length] || at[length] == ','))
            return true;
    return !list;
}

uint32_t number_of(const char *option, const char *text, uint32_t min, uint32_t max)
{
    uint64_t value;
    if (!cli_read_number(text, &value) || value < min || value > max)
        slurm_die("Invalid numeric value \"%s\" for %s.", text, option);
    return (uint32_t)value;
}

uint32_t slurm_signal_number(const char *text)
{
    uint64_t number;
    if (!cli_read_number(text, &number))
        return sched_signal_number(text);
    return number <= SIGNAL_NUMBER_MAX ? (uint32_t)number : 0;
}

void set_variable(const char *name, const char *format, ...)
{
    FORMAT_INTO(text);
    if (setenv(name, text, 1) != 0)
        slurm_die("cannot set %s", name);
    free(text);
}

/* ---- options ---- */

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

/* An abbreviation that a release took keeps its meaning when a new option begins alike. The caller frees the table. */
static struct cli_option *with_kept_abbreviations(const struct cli_option *options)
{
    static const char shortest[] = "be=begin,cl=clusters,cor=cores-per-socket,cpu-=cpu-bind,ext=external-launcher,"
                                   "th=threads-per-core";
    struct cli_option *table = resize(NULL, sizeof shortest * sizeof *table), *next = table;
    for (char **pair = split_list(shortest, ",="); *pair; pair += 2) {
        const struct cli_option *option = option_named(options, pair[1]);
        for (size_t length = strlen(pair[0]); option && length < strlen(pair[1]); length++, next++) {
            *next = *option;
            next->name = text_of("%.*s", (int)length, pair[1]);
            next->letter = 0;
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
    struct cli_option *table = submits_jobs() ? with_kept_abbreviations(options) : NULL;
    const bool is_valid = parse_words(words, table ? table : options, rules | CLI_ABBREVIATIONS, 0, CLI_ANY);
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

/* ---- users ---- */

uint32_t slurm_own_user(void)
{
    struct handle_info role = {0}; /* geteuid() does not tell the two roles apart */
    (void)os_handle_info(os_startup_handle(STARTUP_CONTROL), &role);
    return badge_user(role.badge);
}

const char *slurm_user_name(uint32_t user)
{
    char name[CONTROL_TEXT_BYTES];
    const struct job_summary job = {.classes = user_is_account(user) ? user << ACCOUNT_SHIFT : 0};
    return user == OWNER_ADMIN ? "root" : brief_text("%s", control_job_owner_text(&job, name));
}

static uint32_t user_named(const char *name)
{
    uint64_t number;
    uint32_t user;
    if (cli_read_number(name, &number) && number <= UINT32_MAX)
        return (uint32_t)number;
    if (os_account_id(shoal_cluster(), name, &user) == E_OK)
        return user;
    if (list_has("root,admin", name)) /* programs of the user role can see themselves as root too */
        return slurm_own_user() == OWNER_USER_ROLE && name[0] == 'r' ? OWNER_USER_ROLE : OWNER_ADMIN;
    if (!list_has("user,nobody", name))
        slurm_die("Invalid user: %s", name);
    return OWNER_USER_ROLE;
}

bool slurm_users_have(const char *list, uint32_t user)
{
    static const char *known;
    static uint32_t *users, count;
    if (list && list != known) {
        count = 0;
        for (char **name = split_list(known = list, ","); *name; name++) {
            users = resize(users, (count + 1) * sizeof *users);
            users[count++] = user_named(*name);
        }
    }
    for (uint32_t i = 0; list && i < count; i++)
        if (users[i] == user)
            return true;
    return !list;
}

/* ---- nodes ---- */

static const struct cluster_status *own_status(void)
{
    static struct cluster_status status;
    if (!status.node)
        (void)cluster_status_read(&status);
    return &status;
}

const char *slurm_cluster_name(void)
{
    return own_status()->cluster_name;
}

uint32_t slurm_own_node(void)
{
    return own_status()->node;
}

const char *slurm_own_node_name(void)
{
    static struct utsname system;
    if (!system.nodename[0])
        (void)uname(&system);
    return system.nodename;
}

const char *slurm_node_list(const uint32_t *nodes, uint32_t count)
{
    const char *names[NODES_MAX];
    char removed[NODES_MAX][sizeof "node4294967295"];
    for (uint32_t i = 0; i < count; i++) {
        names[i] = control_node_name_text(control(), nodes[i]);
        if (!names[i][0]) {
            snprintf(removed[i], sizeof removed[i], "node%u", nodes[i]);
            names[i] = removed[i];
        }
    }
    FILE *out = collect_begin();
    slurm_hosts_write(out, names, count);
    return collect_end(out);
}

struct node_list {
    uint32_t *nodes, count;
};

static void add_node(const char *name, void *context)
{
    struct node_list *list = context;
    uint32_t node = 1;
    while (node <= NODES_MAX && strcmp(control_node_name_text(control(), node), name) != 0)
        node++;
    if (node > NODES_MAX)
        slurm_die("Invalid node name specified: %s", name);
    for (uint32_t i = 0; i < list->count; i++)
        if (list->nodes[i] == node)
            return;
    list->nodes[list->count++] = node;
}

uint32_t slurm_read_nodes(const char *text, uint32_t nodes_out[NODES_MAX])
{
    struct node_list list = {nodes_out, 0};
    if (!slurm_hosts_each(text, add_node, &list))
        slurm_die("Invalid node list: %s", text);
    return list.count;
}

static bool all_have_registered(const struct job_node_row *nodes)
{
    for (uint32_t i = 0; i < NODES_MAX; i++)
        if (nodes[i].node && nodes[i].up && !nodes[i].millicores)
            return false;
    return true;
}

/* The first job of a cluster starts the scheduler, and only then do the nodes tell their sizes. */
const struct job_node_row *slurm_nodes(void)
{
    static struct job_node_row nodes[NODES_MAX];
    static bool is_read;
    for (uint32_t tries = 1; !is_read; tries++) {
        slurm_check(control_job_nodes(control(), JOB_INTENT_CHANGE, nodes));
        is_read = all_have_registered(nodes) || tries == REGISTER_TRIES;
        if (!is_read)
            usleep(REGISTER_PAUSE_US);
    }
    return nodes;
}
