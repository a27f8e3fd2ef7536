/* The processes of a step. `srun` or `run --mpi` is the root, and `step-agent` runs on each node. <agent/agent.h> has
 * their protocol. This header is for the root; member.h and node.h have what the agent uses. */
#pragma once

#include <agent/agent.h>

#include "../slurm/slurm.h"

#define STEP_AGENT_PROGRAM "/bin/step-agent"
#define PMI_FD             4 /* in a rank */

/* Who reads the root's standard input. */
enum step_input {
    STEP_INPUT_SHARED, /* every rank has the descriptor itself */
    STEP_INPUT_FIRST,  /* only rank 0 has it */
    STEP_INPUT_FILE,   /* rank 0 has it, and the others read the file through their agent, each at its own offset */
    STEP_INPUT_STREAM  /* the root reads it on demand, and each rank gets a copy */
};

/* What an agent needs beside its variables, its arguments and the layout. A text that is not given is NULL. */
struct step_details {
    bool is_of_srun;      /* else the arguments are a rank's whole command */
    bool is_of_job;       /* the ranks are the scheduler's tasks (job_link.h) */
    const char *world;    /* the name by which MPI knows the ranks; NULL: they get no PMI */
    const char *image;    /* the hash of the one in which the agents run */
    bool joins_layer;     /* the agent on the root's node does not share the root's writable layer */
    bool has_terminal;    /* which can stop a rank */
    bool is_saved;        /* the step runs in movable tasks. The `allocation` of a site is then its member's number */
    uint16_t first_port;  /* see rule 6 in holder.h */
    uint32_t label_width; /* 0: no labels */
    enum step_input input;
    uint64_t input_offset;
    uint32_t root_node;
    uint64_t memory_bytes; /* for each rank; 0: no limit */
    uint32_t cpu_millis;
    /* Only of srun. */
    uint32_t id;
    const char *files[3]; /* the patterns of --input, --output and --error */
    const char *programs; /* the text of --multi-prog */
    bool appends, has_scratch;
};

/* ---- descriptors.c ---- */

/* Blocks. False: not all bytes could be written. */
bool steps_write(int fd, const void *data, size_t bytes);
void steps_allow_many_descriptors(void);

/* ---- details.c ---- */

void details_encode(const struct step_details *details, struct agent_plan *plan);
/* False: they are malformed. The texts lie in the plan. */
bool details_decode(const struct agent_plan *plan, struct step_details *details_out);

/* ---- root.c ---- */

/* A node as a part of the current allocation, if there is one. */
struct agent_site steps_site(uint32_t node, bool is_saved);
/* A name for `details.world` that no other step has. */
const char *steps_world_name(const char *kind);

/* Starts the agents, with this process's variables. `nodes` are by position. From now on this process passes the
 * signals of job control on, and stops with the ranks. The ranks end with it. */
void root_start(const struct agent_layout *layout, const uint32_t *nodes, struct step_details details, char **words);
/* The same, for nodes that the current allocation does not give. */
void root_start_at(const struct agent_layout *layout, struct agent_site *sites, struct step_details details,
                   char **words);
/* Prints the ranks' output until there is another event. False, with errno: the output could not be written. */
bool root_next(struct agent_event *event_out);
/* For all ranks. A signal handler may call it. */
void root_signal(int number);
void root_signal_position(int number, uint32_t position);
struct group_end root_end_of(const struct agent_event *event);

/* ---- mpi_run.c ---- */

/* Runs start_options.command as the ranks of `run --mpi`, and returns the exit status. `name` is for messages. */
int mpi_run(const struct agent_layout *layout, const uint32_t *nodes, bool has_labels, const char *name);

/* ---- signals.c ---- */

/* For a task that this process has started. */
err_t task_signal(handle_t task, int number);

/* ---- threads.c ---- */

/* Nobody waits for the thread. Exits if it cannot be started. */
void steps_start_thread(void *(*function)(void *), void *argument);
