/* Errors, text, users and nodes, for all of Slurm's commands. */
#define _GNU_SOURCE
#include "slurm/submit/submit.h"

#include <abi/roles.h>
#include <errno.h>
#include <os/account.h>
#include <signal.h>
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

int slurm_exit_status(const char *variable)
{
    const char *text = list_has("sbatch,salloc,srun", command_name()) ? getenv(variable) : NULL;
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

void slurm_end_warnings(const char *suffix)
{
    for (size_t i = 0; suffix && i < warning_count; i++)
        fail("%s%s", warnings[i], suffix);
    warning_count = 0;
}

void slurm_flush_warnings(void)
{
    slurm_end_warnings("");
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

/* Slurm's users mean Linux's numbers. EMT and LOST stand for its STKFLT and PWR. */
static const char *const linux_signals[SIGNAL_NUMBER_MAX + 1] = {
    "0",    "HUP",  "INT",  "QUIT", "ILL",    "TRAP", "ABRT",  "BUS",  "FPE",  "KILL", "USR1",
    "SEGV", "USR2", "PIPE", "ALRM", "TERM",   "EMT",  "CHLD",  "CONT", "STOP", "TSTP", "TTIN",
    "TTOU", "URG",  "XCPU", "XFSZ", "VTALRM", "PROF", "WINCH", "IO",   "LOST", "SYS"};

uint32_t slurm_shown_signal(uint32_t number)
{
    for (uint32_t shown = 1; number && shown <= SIGNAL_NUMBER_MAX; shown++)
        if (strcmp(linux_signals[shown], sched_signal_name(number)) == 0)
            return shown;
    return number;
}

uint32_t slurm_signal_number(const char *text)
{
    uint64_t number;
    if (!cli_read_number(text, &number))
        return sched_signal_number(text);
    if (number == SIGUSR1 || number == SIGUSR2) /* as in earlier releases; no script sends PWR or SYS */
        return (uint32_t)number;
    return number <= SIGNAL_NUMBER_MAX ? sched_signal_number(linux_signals[number]) : 0;
}

void set_variable(const char *name, const char *format, ...)
{
    FORMAT_INTO(text);
    if (setenv(name, text, 1) != 0)
        slurm_die("cannot set %s", name);
    free(text);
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

const uint32_t *slurm_read_users(const char *list, uint32_t *count_out)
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
    *count_out = list ? count : 0;
    return users;
}

bool slurm_users_have(const char *list, uint32_t user)
{
    uint32_t count;
    const uint32_t *users = slurm_read_users(list, &count);
    for (uint32_t i = 0; i < count; i++)
        if (users[i] == user)
            return true;
    return !list;
}

/* ---- nodes ---- */

struct slurm_members slurm_members;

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
    if (slurm_members.count)
        return slurm_members.own + 1;
    return own_status()->node;
}

uint32_t slurm_cluster_node(uint32_t node)
{
    return node && node <= slurm_members.count ? slurm_members.hosts[node - 1].node : node;
}

const char *slurm_node_name(uint32_t node)
{
    if (!slurm_members.count)
        return control_node_name_text(control(), node);
    return node && node <= slurm_members.count ? slurm_members.hosts[node - 1].name : "";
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
    const char *names[CLUSTER_NODES_MAX];
    char removed[CLUSTER_NODES_MAX][sizeof "node4294967295"];
    for (uint32_t i = 0; i < count; i++) {
        names[i] = slurm_node_name(nodes[i]);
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
    struct node_set named;
};

/* A host file has a name for each rank, and mostly repeats the last node or goes on to the next. */
static uint32_t node_named(const char *name)
{
    static uint32_t last = 1;
    for (uint32_t tried = 0; tried < CLUSTER_NODES_MAX; tried++, last = last % CLUSTER_NODES_MAX + 1)
        if (strcmp(slurm_node_name(last), name) == 0)
            return last;
    slurm_die("Invalid node name specified: %s", name);
}

static void add_node(const char *name, void *context)
{
    struct node_list *list = context;
    const uint32_t node = node_named(name);
    if (list->nodes && !node_set_has(&list->named, node))
        list->nodes[list->count++] = node;
    node_set_add(&list->named, node);
}

static void read_node_list(const char *text, struct node_list *list)
{
    if (!slurm_hosts_each(text, add_node, list))
        slurm_die("Invalid node list: %s", text);
}

uint32_t slurm_read_nodes(const char *text, uint32_t nodes_out[CLUSTER_NODES_MAX])
{
    struct node_list list = {.nodes = nodes_out};
    read_node_list(text, &list);
    return list.count;
}

struct node_set slurm_read_node_set(const char *text)
{
    struct node_list list = {0};
    if (text)
        read_node_list(text, &list);
    return list.named;
}

const uint32_t *slurm_single_node(uint32_t node)
{
    static uint32_t numbers[CLUSTER_NODES_MAX + 1];
    uint32_t *number = &numbers[node_number_is_valid(node) ? node : 0];
    *number = (uint32_t)(number - numbers);
    return number;
}

static struct control_job_nodes node_rows;

static bool all_have_registered(void)
{
    for (uint32_t i = 0; i < node_rows.count; i++)
        if (node_rows.rows[i].up && !node_rows.rows[i].millicores)
            return false;
    return true;
}

/* The first job of a cluster starts the scheduler, and only then do the nodes tell their sizes. */
const struct node_set *slurm_nodes(void)
{
    static struct node_set members;
    if (node_rows.rows)
        return &members;
    for (uint32_t tries = 1;; tries++, usleep(REGISTER_PAUSE_US)) {
        slurm_check(control_job_nodes(control(), JOB_INTENT_CHANGE, &node_rows));
        if (all_have_registered() || tries == REGISTER_TRIES)
            break;
    }
    for (uint32_t i = 0; i < node_rows.count; i++)
        node_set_add(&members, node_rows.rows[i].node);
    return &members;
}

const struct job_node_row *slurm_node(uint32_t node)
{
    (void)slurm_nodes();
    return control_job_node(&node_rows, node);
}
