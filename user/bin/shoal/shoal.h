/* The cluster's and the machine's commands: one program that looks at the name it was called by, so that they share one
 * place in the bundle. */
#pragma once

#include <abi/cluster.h>
#include <abi/types.h>
#include <cli/options.h>
#include <control/cluster.h>
#include <os/log.h>
#include <os/spawn.h>
#include <shoal/cluster.h>
#include <stdbool.h>

typedef int command_run(int argc, char **argv);

command_run txn_run, watch_run, sem_run, barrier_run, elect_run, upgrade_run, backup_run, restore_run;
command_run help_run, nodes_run, status_run, raft_run, raft_by_hand_run, key_run, ps_run, kill_run, top_run, on_run,
    run_run, allow_run, lock_run, put_run, get_run, del_run, keys_run, log_run, service_run, reboot_run, poweroff_run,
    uname_run, jobs_run, events_run, clock_run;

/* Prints "NAME: ..." on standard error and returns 1. */
int fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
extern int message_fd; /* to which fail() writes */
/* cli_parse() into `parsed`, with `min` to `max` operands. */
bool parse_words(char **words, const struct cli_option *options, unsigned rules, int min, int max);
extern struct cli_parser parsed;
/* Print parsed.error and what the command expects, and return 2. */
int usage(void);
int usage_of(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* The name this command was called by. */
const char *command_name(void);
/* From now on, messages begin with the name of that command, for which this one works. */
void command_act_as(const char *name);

/* Words for an error; for a cluster call that came too early, what the cluster waits for. */
const char *words_for(err_t err);
/* The same, with a text for an E_FULL that no share has caused. */
const char *words_for_limit(err_t err, const char *when_full);

/* The commands' state in the control library. */
struct control *control(void);

/* cluster.c: HANDLE_NONE, after telling why, if there is no cluster service. */
handle_t cluster_handle(void);
bool cluster_status_read(struct cluster_status *out);
/* All known nodes; none without a cluster. Valid until the next call. Exits if memory runs out. */
const struct control_nodes *cluster_nodes_now(void);
/* The node's number for "3", "node3" or its name; 0 if there is none. Exits if several nodes have the name. */
uint32_t cluster_node_number(const char *word);
/* Deadline for one question to another node or to the quorum. */
uint64_t soon(void);
void warn_without_quorum(void); /* on a terminal, before a wait that may have no end */
const char *node_error_text(uint32_t node,
                            err_t err); /* words_for(), but tells an unknown node from one that is down */
const char *waiting_text(const struct cluster_status *s); /* s->waiting as a clause */
/* Prints the heading and the nonzero counters, without a newline. Returns false if all are zero. */
bool show_refused_frames(const struct cluster_status *s, const char *heading);
/* The process service of a node; the own one needs no cluster. Both wait while a node that is up restarts that server.
 * Work waits for as long as that takes, and a query has a deadline. */
err_t node_processes(uint32_t node, handle_t *service);
err_t node_processes_until(uint32_t node, uint64_t deadline, handle_t *service);

/* departure.c: `nodes drain` and `nodes remove`. */
command_run departure_run, encrypt_run;

/* events.c. An admin's command is noted before it runs, and recorded once: when it succeeds, or earlier if it has
 * changed the cluster and can still fail or be interrupted. */
void admin_action_note(int argc, char **argv);
void admin_action_record(void);

/* status.c */
int list_services(bool as_json);

/* holders.c: the number, as `ps` shows it, of a process that the tables have; "1.?" when node 1 does not answer, "1.-"
 * when it has just ended. Valid until the next call. */
const char *holder_text(uint64_t kernel_id);

/* numbers.c */
const char *address_text(uint32_t ipv4); /* from network order; "-" for none */
const char *size_text(uint64_t bytes);
const char *duration_text(uint64_t ns);

/* spawning.c: starts words[0] at a process service with this program's files and waits for it; what a shell would show
 * as its status. `where` names the node in messages. service: closed by this. lock: the program acts under it, and is
 * ended if it is lost; HANDLE_NONE: under none. */
int spawn_and_wait(handle_t service, const char *where, char **words, handle_t lock);
int run_here(char **words, handle_t lock); /* on this node */

/* Applies to every program started from now on. */
struct start_options {
    handle_t input, output, errors, names; /* instead of this program's own */
    uint64_t memory_bytes;
    uint32_t cpu_millis;
    bool leased;    /* its process tree is frozen while this node's lease is uncertain */
    bool contained; /* none of its descendants outlives it */
    uint64_t task;  /* not 0: it is a step, and joins the task with this process id */
    char **command; /* of `on` and `run`: what is started for the program's words. NULL: they run in this root */
};
extern struct start_options start_options;

/* The steps of spawn_and_wait(). The last two print what went wrong and return the exit status. */
err_t start_program(handle_t service, char **words, handle_t lock, struct spawned *spawned);
int tell_start(const char *where, const char *name, err_t err);
int tell_end(const char *where, const char *name, err_t err, const struct spawn_end *end);

/* start_program() in two parts. The first copies the words, the variables and start_options, but not their handles. So
 * the second, which blocks and frees the copies, can run while another thread prepares another program. */
struct launch {
    struct spawn spawn;
    uint64_t task;
    bool stands_in; /* for a remote program in job control; the first part sets it */
    char path[1024], directory[1024];
};
err_t launch_prepare(struct launch *l, handle_t service, char **words, handle_t lock);
err_t launch_run(struct launch *l, struct spawned *spawned);

/* ephemeral.c */
int run_while_key_exists(const char *key, char **words);

/* jobs/ */
command_run job_run, task_start_run, step_agent_run, step_rank_run;
int kill_jobs(char **words);
/* Waits until the node runs no task of any job. Returns an exit status. */
int await_idle_node(uint32_t node);
/* The same, and stops the tasks of services that cannot run elsewhere until the node is undrained. */
int await_node_for_reboot(uint32_t node);

/* locks.c */
struct shoal_hold;
/* Tells why a lock was not had, and returns 1. */
int tell_lock(const char *name, err_t err);
/* Runs a program under what is held, with its fence in $FENCE. Its status. */
int run_under(const struct shoal_hold *hold, char **words);
/* Gives back what was held while a program ran; `status`, which is that program's. */
int let_go(struct shoal_hold *hold, int status);
/* Reads `--wait SECONDS` into the deadline that is the option's context. */
cli_reader read_deadline;

/* lock_table.c */
int list_locks(handle_t cluster, bool as_json);
int list_waits(handle_t cluster, bool as_json);

/* slurm/ */
command_run sbatch_run, srun_run, salloc_run, squeue_run, sacct_run, scancel_run, sinfo_run, scontrol_run, sacctmgr_run;
command_run sstat_run, seff_run, sprio_run;
