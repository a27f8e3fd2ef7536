/* The parts of srun. It runs one step. */
#pragma once

#include <pthread.h>

#include "slurm/steps.h"

struct srun_options {
    const char *mpi, *job, *relative, *distribution, *wait;
    bool labels, kills_on_failure, has_programs, only_tests, preserves_variables;
    bool is_exact, is_whole, overlaps;
    bool is_interactive, hides_status, quits_on_interrupt;
};
extern struct srun_options srun;

struct srun_step {
    uint32_t id, tasks;
    uint32_t *nodes, *node_tasks, node_count;
    struct step_place {
        uint32_t position, local;   /* of the node in the step, and of the task on the node */
    } * places;                     /* by rank */
    uint32_t limit_minutes, wait_s; /* 0: none */
    uint32_t job_cpus;              /* on each node; 0: the variables say */
    bool serves_pmi, holds_cpus;
    bool joins_layer; /* srun runs outside the job, in the same image */
    bool has_scratch; /* each task uses the scratch directory and the name space of its own node */
    bool is_unlisted; /* its job is not one of Slurm's commands */
};
extern struct srun_step step;

/* ---- srun.c ---- */

uint32_t srun_number_in(const char *name); /* 0: it is not set */
_Noreturn void srun_refuse(const char *cause);
pthread_t srun_start_thread(void *(*function)(void *));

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

void files_open(void);
/* Appends the options of task-start for a task's own files. With --label, it opens those for output instead. */
char **files_add_options(char **at, uint32_t rank);

/* ---- srun_input.c ---- */

/* Prepares a copy of the standard input for each task. False: there is one task, or it is a device such as a terminal.
 */
bool input_share(void);
/* The task's copy, which the caller closes. HANDLE_NONE: it gets srun's own. */
handle_t input_of_task(uint32_t rank);
/* Call it once all tasks have started. */
void input_begin(void);

/* ---- srun_interrupts.c ---- */

/* Call it once SIGINT has the handler that forwards it. */
void interrupts_watch(void);

/* ---- srun_programs.c: --multi-prog ---- */

/* Returns how many tasks the file names by number. */
uint32_t programs_read(const char *path);
void programs_check(void);
/* The vector is valid until the next call, and its words are a brief_text(). */
char **programs_words(uint32_t rank, char **arguments);

/* ---- srun_tasks.c ---- */

/* Runs the step, and returns srun's exit status. */
int tasks_run(char **program);
/* False: some task could not be reached. */
bool tasks_signal(int number, enum step_signal_scope scope);

/* ---- srun_causes.c ---- */

bool causes_tell(int status); /* after a step with this status. True: the job is out of memory */
