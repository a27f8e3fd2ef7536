/* The parts of srun. It runs one step. */
#pragma once

#include "slurm/steps.h"
#include "steps/steps.h"

struct srun_options {
    const char *mpi, *job, *relative, *distribution, *wait;
    bool labels, kills_on_failure, has_programs, only_tests, preserves_variables;
    bool is_exact, is_whole, overlaps;
    bool is_interactive, hides_status, quits_on_interrupt;
};
extern struct srun_options srun;

struct srun_step {
    uint32_t tasks;
    uint32_t *nodes, *node_tasks, node_count; /* by position */
    struct agent_layout layout;
    struct step_details details;    /* an agent has only these and `tasks` */
    uint32_t limit_minutes, wait_s; /* 0: none */
    uint32_t job_cpus;              /* on each node; 0: the variables say */
    bool serves_pmi, holds_cpus;
    bool has_agents;
    struct node_set nodes_with_causes; /* which the agents have reported */
    bool is_unlisted;                  /* its job is not one of Slurm's commands */
};
extern struct srun_step step;

struct task_place {
    uint32_t rank, local; /* in the step, and on the node */
    uint32_t position, node;
};

/* ---- srun.c ---- */

uint32_t srun_number_in(const char *name); /* 0: it is not set */
/* The rows of the job's tasks. NULL: it has one node, or the step is saved with it. */
const struct control_allocation *srun_allocation(void);
_Noreturn void srun_refuse(const char *cause);

/* ---- srun_layout.c ---- */

uint32_t layout_job_nodes(uint32_t nodes_out[CLUSTER_NODES_MAX]);
/* Before a new allocation: a list with a host for each task also gives its size. */
void layout_read_distribution(void);
/* Chooses the numbers of nodes and tasks, and each task's place. */
void layout_choose_shape(void);
/* Chooses the nodes, and notes them and their CPUs in the record. The arrays have the CPUs that other steps hold, and
 * those that this one does, by the node's position in the job. False: too few CPUs are free. */
bool layout_choose_nodes(const uint32_t *held, uint16_t *own_out, struct step_record *record);
/* The same for steps that wait for the same CPUs. */
uint32_t layout_kind(void);

/* ---- srun_entry.c: the step's slot in the table of its job ---- */

/* Blocks until the step has an id and nodes. */
void entry_begin(const char *name, bool is_script);
/* For a child process. */
void entry_close(void);
/* Starts the threads that pass signals to the tasks, and enforce --time and --wait. */
void entry_watch(void);
void entry_note_end(const struct group_end *task);
void entry_end(int status);

/* ---- srun_queue.c ---- */

/* Blocks until this step is the first of its layout_kind(). Closing the result passes the turn on. */
handle_t queue_await_turn(const struct step_table *table, handle_t names, const char *table_path);
/* For that result, while the step waits. Returns when to call it again. */
uint64_t queue_show_life(handle_t own);

/* ---- srun_files.c ---- */

#define FILE_WORDS_MAX 6u

/* Opens those that all tasks share, and decides who reads the standard input. */
void files_open(void);
bool files_differ_by_task(void);
/* Creates or empties the other files, for the tasks of one node. */
void files_empty(uint32_t position, uint32_t node, const agent_ranks *ranks);
/* Appends the options of task-start for a task's own files. With --label, it opens those for output instead. */
char **files_add_options(char **at, const struct task_place *place);

/* ---- srun_command.c ---- */

/* For an agent: takes over what srun has decided. */
void srun_adopt(const struct step_details *details, uint32_t tasks);
/* These two set this process's variables. The first may also set start_options.names. */
void task_set_node_variables(uint32_t position, const struct agent_site *site, const agent_ranks *ranks);
void task_set_variables(const struct task_place *place);
/* `head` ends with the path of task-start. The caller frees the vector. */
char **task_words(const struct task_place *place, char *const *head, char **program);

/* ---- srun_interrupts.c ---- */

/* Call it once SIGINT has the handler that forwards it. */
void interrupts_watch(void);

/* ---- srun_programs.c: --multi-prog ---- */

const char *programs_read(const char *path);
/* Returns how many tasks the text names by number. `path` is for messages. */
uint32_t programs_parse(const char *path, const char *text);
void programs_check(void);
/* The vector is valid until the next call, and its words are a brief_text(). */
char **programs_words(uint32_t rank, char **arguments);

/* ---- srun_tasks.c ---- */

/* Runs the step, and returns srun's exit status. */
int tasks_run(char **program);
/* Whether some run in another member of a job that is saved, and so cannot have srun's descriptors. */
bool tasks_leave_member(void);
/* False: some task could not be reached. */
bool tasks_signal(int number, enum step_signal_scope scope);

/* ---- srun_causes.c ---- */

/* For an agent: whether the job has met a limit on its node that the status 0 would hide. */
bool causes_exist(const struct agent_site *site);
bool causes_tell(int status); /* after a step with this status. True: the job is out of memory */
