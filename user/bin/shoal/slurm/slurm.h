/* Slurm's commands. They translate to and from the control library and keep no state of their own.
 *
 *     Slurm                         here
 *     a job on one node             a job with one task
 *     a job array                   a job with `indices`
 *     a job on several nodes        a job with `nodes`: an allocation
 *     salloc, and srun alone        an interactive allocation
 *     a step                        foreground programs that have joined the allocation
 *     account, comment, task count  notes
 *
 * The commands are short-lived. A function that finds an error prints it in Slurm's format and exits. */
#pragma once

#include <abi/members.h>
#include <control/ends.h>
#include <control/listing.h>
#include <control/queue.h>
#include <jobs/pattern.h>
#include <slurm/syntax.h>

#include "../jobs/jobs.h"

#define SLURM_RELEASE "22.05.8" /* whose behaviour the commands follow */
#define MIN_JOB_AGE_S 300u      /* for which squeue knows a finished job */
#define KILL_WAIT_S   30u       /* between SIGTERM and SIGKILL */
#define ANY_RANK      CONTROL_ALL_RANKS

/* ---- common.c ---- */

#define PRINTS(at) __attribute__((format(printf, at, (at) + 1)))

/* Print "COMMAND: error: ...". */
void slurm_error(const char *format, ...) PRINTS(1);
_Noreturn void slurm_die(const char *format, ...) PRINTS(1);
/* Dies with the control library's error. */
void slurm_check(err_t err);
/* Clients take the job's id from the first line of both streams, so warnings wait for slurm_flush_warnings(). */
void slurm_warn(const char *format, ...) PRINTS(1);
void slurm_flush_warnings(void);

/* Both last until the process ends. */
char *text_of(const char *format, ...) PRINTS(1);
char **split_list(const char *list, const char *separators); /* ends with NULL; without empty words */
/* Valid until 64 more have been made. */
const char *brief_text(const char *format, ...) PRINTS(1);
/* A stream that collects text. Closing it gives a brief_text(). Only one is open at a time. */
FILE *collect_begin(void);
const char *collect_end(FILE *stream);
/* Whether a list with commas has the word. A NULL list has all words. */
bool list_has(const char *list, const char *word);
/* Appends the option's value to the list with commas that its context points to. */
cli_reader read_list;
/* A number from `min` to `max`; `option` names it in the error. */
uint32_t number_of(const char *option, const char *text, uint32_t min, uint32_t max);
/* Of a name such as USR1 or SIGUSR1, or one of Linux's numbers. 0: unknown. */
uint32_t slurm_signal_number(const char *text);
uint32_t slurm_shown_signal(uint32_t number); /* Linux's number for it */
void set_variable(const char *name, const char *format, ...) PRINTS(2);

/* Options that Shoal does not implement. The manual's list is generated from the uses of these macros.
 * IGNORED cannot change a result, WARNED might, and REFUSED asks for something that a job cannot do without. */
cli_reader ignore_option, warn_of_option, refuse_option;
/* clang-format off */
#define IGNORED(n, l, takes)        {.name = (n), .letter = (l), .value = (takes), .read = ignore_option}
#define WARNED(n, l, takes, cause)  {.name = (n), .letter = (l), .value = (takes), .read = warn_of_option, .context = (cause)}
#define REFUSED(n, l, takes, cause) {.name = (n), .letter = (l), .value = (takes), .read = refuse_option, .context = (cause)}
/* clang-format on */
/* The end of every table: --help, --usage, --version, --verbose and --clusters. */
extern const struct cli_option slurm_common[];
extern bool slurm_is_verbose;
/* Returns the operands. After an error it exits with `status`. */
char **slurm_parse(char **words, const struct cli_option *options, unsigned rules, int status);
/* Reads input variables as options. `names` is a list such as "LABELIO=label,WAIT=wait", without the prefix. An option
 * without a value is set if its variable is empty, "yes" or a number other than 0. */
void slurm_parse_variables(const char *prefix, const char *names, const struct cli_option *options);

uint32_t slurm_own_user(void);
const char *slurm_user_name(uint32_t user);
/* Whether a list of names and ids has the user. A NULL list has all. Dies for an unknown name. */
bool slurm_users_have(const char *list, uint32_t user);
/* The ids of a list, which may be NULL. They last until a call with another list. */
const uint32_t *slurm_read_users(const char *list, uint32_t *count_out);
const char *slurm_cluster_name(void);
/* While `count` is not 0, a job's members stand in for the cluster's nodes in the functions below and in
 * slurm_own_node(). A member's node number is its index plus 1, wherever it runs. */
extern struct slurm_members {
    uint32_t count, own;
    const struct member_host *hosts;
} slurm_members;
const char *slurm_node_name(uint32_t node); /* empty: there is no such node */
uint32_t slurm_cluster_node(uint32_t node); /* for a member, the node on which it has started */
const char *slurm_own_node_name(void);
/* A brief_text() such as node[1-3]. */
const char *slurm_node_list(const uint32_t *nodes, uint32_t count);
/* The nodes that a list names, in its order and once each. Returns their number. */
uint32_t slurm_read_nodes(const char *list, uint32_t nodes_out[CLUSTER_NODES_MAX]);
/* The same without an order. A NULL list names none. */
struct node_set slurm_read_node_set(const char *list);
/* The scheduler's nodes, read once. The row of any other number is zero. */
const struct node_set *slurm_nodes(void);
const struct job_node_row *slurm_node(uint32_t node);
/* A list of one node, which lasts. */
const uint32_t *slurm_single_node(uint32_t node);

/* ---- partitions.c ---- */

struct slurm_partition {
    const char *name;
    struct node_set nodes;
    uint64_t default_ms, max_ms;
    uint32_t state; /* enum job_partition_state */
    bool is_default;
    const struct control_partition *defined; /* NULL: the scheduler does not have it */
};

/* The list ends with a NULL name. */
const struct slurm_partition *slurm_partitions(void);
/* Who may submit to it: its groups, and the private groups of its accounts. NULL: everybody. */
const char *slurm_partition_groups(const struct slurm_partition *partition);
const char *slurm_partition_of(const struct sched_spec *spec);
/* Adds the partition of this name to the draft; NULL means the default. Returns its nodes. */
struct node_set slurm_partition_choose(struct sched_draft *draft, const char *name);

/* ---- queue.c: why and until when a job waits ---- */

struct slurm_dependency {
    const char *name, *option; /* Slurm's and ours */
    char tag;
};
extern const struct slurm_dependency slurm_dependencies[]; /* the last has no name */

/* ---- options.c, request.c and export.c: the options that sbatch, salloc and srun share ---- */

struct slurm_request {
    const char *account, *begin, *chdir, *comment, *constraint, *cpus_per_task, *dependency, *exclude, *export, *name;
    const char *mem, *mem_per_cpu, *min_cpus, *node_list, *nodes, *tasks, *tasks_per_node, *partition, *qos, *signal;
    const char *time, *wckey, *input, *output, *error, *open_mode, *tmp;
    const char *licenses;
    const char *mail_types, *mail_users; /* the first has each use of its option, with MAIL_USE_SEPARATOR before it */
    uint32_t immediate_s;                /* 0: it waits without a limit */
    bool is_exclusive, is_held, is_quiet, overcommits, uses_min_nodes;
};
extern struct slurm_request request;
extern const struct cli_option sbatch_request_options[];

/* Reads the input variables of these options. The prefix is SBATCH_, SALLOC_, or SLURM_ for srun. */
void request_parse_variables(const char *prefix, const struct cli_option *options);
_Noreturn void slurm_submission_fails(const char *cause);
/* Sets a job's option, or dies. */
void draft_set(struct sched_draft *draft, const char *key, const char *format, ...) PRINTS(3);
/* -N MIN[-MAX]. Without the option, both are 0. */
void request_node_range(uint32_t *min_out, uint32_t *max_out);
bool request_appends(void);
void request_refuse_gres(void);
/* Applies --export to this process's variables, and adds its umask and limits. */
void request_export(void);
/* Translates the request, except for its files, and sets the variables that do not depend on the job's nodes. */
void request_translate(struct sched_draft *draft, const char *default_name, bool is_interactive);
/* `indices`: those of the job that waits; NULL: it is no array. */
void request_add_dependencies(struct sched_draft *draft, const char *list, const char *indices);
void request_add_begin(struct sched_draft *draft, const char *text);
/* Waits for an interactive allocation, and sets its variables. */
void request_allocate(const char *program, const char *default_name);

/* ---- mail.c ---- */

#define MAIL_USE_SEPARATOR "\n"

void mail_translate(struct sched_draft *draft);
void mail_warn_of_options(const char *cause);

/* ---- shape.c ---- */

struct slurm_shape {
    uint32_t nodes, tasks, cpus_per_task;
    uint32_t max_nodes; /* up to which the scheduler may add nodes with as many tasks each; 0: it may not */
    uint32_t node_cpus; /* reserved on each */
    uint64_t node_mib;  /* 0: no limit */
};

/* Finds the fewest nodes that can take the request, and adds its constraints to the draft. */
struct slurm_shape shape_choose(struct sched_draft *draft, struct node_set partition);
/* The most tasks of the caller that a node's process table can hold. */
uint32_t shape_node_tasks_max(void);
/* Why a job or step with so many tasks, and with `most` on one node, can never run. NULL: it can. A brief_text(). */
const char *shape_excess(uint64_t tasks, uint32_t most);

static inline uint32_t tasks_on_node(uint32_t tasks, uint32_t nodes, uint32_t position)
{
    return tasks / nodes + (position < tasks % nodes);
}

/* ---- variables.c ---- */

/* Sets those that are known at submission. */
void slurm_set_request_variables(const struct slurm_shape *shape, const char *name, const char *partition,
                                 bool is_exclusive);
void slurm_set_allocation_variables(uint64_t id, const uint32_t *nodes, uint32_t count);
/* For a batch script. `allocation` NULL: it has only this node. */
void slurm_set_batch_variables(const struct pattern_values *task, const struct control_allocation *allocation);
/* A brief_text() such as 2(x3),1. */
const char *slurm_task_counts(uint32_t tasks, uint32_t nodes);
uint32_t slurm_own_node(void);

/* ---- rows.c and select.c: jobs as Slurm sees them ---- */

enum slurm_state {
    STATE_PENDING,
    STATE_RUNNING,
    STATE_SUSPENDED,
    STATE_COMPLETING,
    STATE_COMPLETED, /* the first of the final ones */
    STATE_CANCELLED,
    STATE_FAILED,
    STATE_TIMEOUT,
    STATE_NODE_FAIL,
    STATE_OUT_OF_MEMORY,
    STATE_DEADLINE,
    STATE_PREEMPTED,
    STATES
};
#define STATES_ACTIVE ((1u << STATE_COMPLETED) - 1)
#define STATES_ALL    ((1u << STATES) - 1)

const char *slurm_state_name(enum slurm_state state);
const char *slurm_state_code(enum slurm_state state);
/* A bit for each state in a list of names and codes. */
uint32_t slurm_read_states(const char *list);

struct slurm_job {
    struct job_summary summary;
    struct control_spec brief; /* empty if it is not the caller's to see */
    const char *indices;       /* NULL: an array's are its ranks */
    bool is_array;
    bool is_part;                        /* the query selects among its unfinished elements */
    const struct slurm_selection *named; /* the words of the query that name it, if one of them names a step */
    uint32_t named_count;
};

/* A job, one element of an array, or all of an array's elements that have not started. */
struct slurm_row {
    const struct slurm_job *job;
    enum slurm_state state;
    uint32_t rank;       /* of an element, or the first of several */
    const char *indices; /* of several */
    uint32_t status, signal, restarts;
    struct control_end end;                      /* of the task that has decided its state, without the peak */
    uint64_t start_s, end_s, cpu_ms, peak_bytes; /* 0: not yet */
    const uint32_t *nodes;                       /* several last only while the row is visited */
    uint32_t node_count;
    const struct slurm_step *step; /* not NULL: the row is this step of the job or element */
};

/* What a word such as 7, 7_1 or 7_[1-3] names. */
struct slurm_selection {
    uint64_t job;
    const char *indices; /* NULL: all of it */
    const char *step;    /* after a dot; NULL: none */
    struct job_summary summary;
};

/* False: there is no such job. Dies if the word is malformed. */
bool slurm_select(const char *word, struct slurm_selection *out);

/* Zeroed but for `states`, it matches all jobs. The lists have commas. */
struct slurm_query {
    uint32_t states;
    const char *jobs, *users, *names, *partitions, *accounts, *qos, *nodes;
    uint64_t since_s, until_s; /* the job was queued or ran in this time; 0: no limit */
    bool splits_arrays;        /* each pending element has its own row */
    bool splits_parts;         /* the same, if it selects among them */
    bool spares_services;      /* and schedules: a filter that is meant for batch jobs must not stop them */
    bool has_steps;            /* `jobs` may name steps; the visitor asks slurm_row_is_named() */
    bool skips_details;        /* a succeeded job's nodes are not needed */
};

typedef void slurm_row_visit(const struct slurm_row *row, void *context);
/* Returns how many of query->jobs do not exist. */
uint32_t slurm_rows_each(const struct slurm_query *query, slurm_row_visit *visit, void *context);

/* ---- fields.c ---- */

typedef const char *slurm_getter(const struct slurm_row *row);

slurm_getter get_id, get_raw_id, get_array_id, get_index, get_name, get_partition, get_user, get_uid, get_account,
    get_qos, get_comment, get_wckey, get_cluster, get_state, get_state_code, get_reason, get_exit_code, get_node_list,
    get_batch_host, get_node_count, get_cpus, get_node_cpus, get_tasks, get_cpus_per_task, get_memory, get_priority,
    get_restarts, get_directory, get_command, get_stdin, get_stdout, get_stderr, get_dependency, get_features, get_tres;
slurm_getter get_min_time, get_max_nodes, get_tmp;

uint32_t slurm_cpus(const struct slurm_row *row);
uint64_t slurm_elapsed_s(const struct slurm_row *row);
uint64_t slurm_limit_s(const struct slurm_row *row); /* 0: none */
/* When it has started or is expected to, and likewise its end. 0: unknown. */
uint64_t slurm_start_s(const struct slurm_row *row);
uint64_t slurm_end_s(const struct slurm_row *row);
/* These two give a brief_text(). */
const char *slurm_date(uint64_t unix_s, const char *if_zero);
const char *slurm_duration(uint64_t seconds, bool is_padded);

/* ---- changes.c ---- */

/* `rank` is ANY_RANK for a whole job. */
typedef err_t slurm_change(struct job_summary *job, uint32_t rank, void *context);

struct slurm_outcome {
    uint32_t changed, refused, missing; /* jobs */
};

/* It prints why a job is refused. */
struct slurm_outcome slurm_change_each(struct slurm_query query, slurm_change *change, void *context);

/* ---- amend.c: scontrol's commands that change jobs. They return an exit status. ---- */

int slurm_hold(const char *jobs, bool held);
int slurm_requeue(const char *jobs, bool holds);
int slurm_update(char **settings);

/* ---- sinfo_fields.c ---- */

struct slurm_node_state {
    const char *compact, *full, *of_scontrol;
};

const struct slurm_node_state *slurm_node_state(const struct job_node_row *node);
/* These two give a brief_text(). */
const char *slurm_node_features(const struct job_node_row *node);
const char *slurm_set_list(const struct node_set *nodes);
