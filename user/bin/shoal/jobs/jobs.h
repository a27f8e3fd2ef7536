/* The commands that run work across the cluster: on, run, job, placements and kill --job. */
#pragma once

#include <control/allocation.h>
#include <control/stacks.h>
#include <control/submit.h>
#include <idl/cluster.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../shoal.h"

enum { STATUS_USAGE = 2, STATUS_NO_JOB = 3, STATUS_NO_NODE = 125, STATUS_NO_PROGRAM = 127 };

/* ---- client.c ---- */

/* The exit status for a result of the library, after printing any error. */
int report(err_t err);
/* Exits if memory runs out. */
void *resize(void *block, size_t bytes);

/* ---- flags.c ---- */

struct run_flags {
    struct sched_draft draft;
    bool job, json, label, wait, caller_net;
    bool updates, no_wait; /* `job update` also takes --no-wait and --from */
    const char *from;
    const char *job_only; /* an option that was given and needs --job */
    const char *ranks;    /* of --rank LIST; NULL: the whole job */
};

/* Reads flags up to the first other word. Returns the rest, or NULL after printing an error. */
char **flags_read(struct run_flags *flags, char **words);

/* ---- submit.c; results are exit statuses ---- */

int submit_words(struct run_flags *flags, char **words, bool dry_run);
int submit_file(struct run_flags *flags, const char *path, bool dry_run);
/* Adds a job file to the draft. `-` is standard input. */
int read_job_file(struct sched_draft *draft, const char *path);

/* ---- the subcommands of `job` ---- */

struct job_flags {
    bool json, no_wait, is_long, force, removes, is_folded, several_nodes;
    struct control_job_filter filter;
    struct control_log_query logs;
    struct control_stack_query profile;
    const char *node, *target;
    const char *ranks; /* of --rank LIST; NULL: the whole job */
};

/* update.c. The words follow the subcommand. */
int job_update(char **words);
int job_restart(const struct job_flags *flags, char **words);

/* exec.c. Likewise. */
int job_exec(char **words);

/* stack.c */
int job_stack(const struct job_flags *flags, char **words);
int job_profile(const struct job_flags *flags, char **words);

/* show.c */
int job_attempts(const struct job_flags *flags, char **words);
int job_list(const struct job_flags *flags, char **words);
int job_show(const struct job_flags *flags, char **words);
int job_logs(const struct job_flags *flags, char **words);
/* One line, or one JSON object. */
void job_print_summary(const struct job_row *job, bool json);
/* A line with a date in UTC, unless that is 0. */
void print_time(const char *key, uint64_t unix_s);

/* queue.c */
int job_hold(const struct job_flags *flags, char **words);
int job_release(const struct job_flags *flags, char **words);
int job_requeue(const struct job_flags *flags, char **words);
int job_signal(const struct job_flags *flags, char **words);

/* policy.c. Those that change something take up to 16 settings. */
int job_partitions(const struct job_flags *flags, char **words);
int job_partition(const struct job_flags *flags, char **words);
int job_windows(const struct job_flags *flags, char **words);
int job_window(const struct job_flags *flags, char **words);
int job_licenses(const struct job_flags *flags, char **words);
int job_license(const struct job_flags *flags, char **words);
int job_limits(const struct job_flags *flags, char **words);
int job_limit(const struct job_flags *flags, char **words);
int job_usage_report(const struct job_flags *flags, char **words);

/* move.c */
int job_move(const struct job_flags *flags, char **words);
int job_suspend(const struct job_flags *flags, char **words);
int job_resume(const struct job_flags *flags, char **words);

/* explain.c */
int job_why(const struct job_flags *flags, char **words);
int job_nodes(const struct job_flags *flags, char **words);
int job_label(const struct job_flags *flags, char **words);
int explain_spec(const struct sched_spec *spec, bool json);

/* control.c */
int job_wait(const struct job_flags *flags, char **words);
int job_stop(const struct job_flags *flags, char **words);
int job_retry(const struct job_flags *flags, char **words);
int job_remove(const struct job_flags *flags, char **words);
int job_scale(const struct job_flags *flags, char **words);
/* Outlasts an outage of any length, and reports it once. */
err_t await_finish(struct job_row *job, bool shows_progress);
int await_success(struct job_row *job, bool json);
int stop_and_await(struct job_row *job);

/* ---- confine.c ---- */

int job_confine(const struct job_flags *flags, char **words);
/* It is an account, which may start programs only within its jobs. */
bool caller_is_confined(void);

/* ---- allocation.c ---- */

#define ALLOCATION_VARIABLE "SHOAL_ALLOCATION"
#define SIGNAL_HELD SIGURG /* from an interactive allocation's first rank to its caller, once it waits for its end */

/* The one that ALLOCATION_VARIABLE names; NULL: it is not set. Exits if the allocation has ended. */
const struct control_allocation *allocation_current(void);
/* Makes the next program a step, if the current allocation has the node. */
void allocation_enter(uint32_t node);
/* Submits an allocation that ends with this process, waits for it, and makes it the current one. `program` only names
 * it. `waits` runs if it does not start at once. An interrupting signal stops the job and ends the process. */
err_t allocation_acquire(struct sched_draft *draft, const char *program, void (*waits)(uint64_t job));

/* ---- members.c: the job whose members are saved together, if this process is in one ---- */

#define MOVABLE_VARIABLE "SHOAL_MOVABLE" /* is set in a movable task */

uint32_t members_count(void); /* 0: it is in none */
uint32_t members_own(void);
uint32_t members_address(uint32_t index); /* in network order */
bool members_have_address(uint32_t address);
/* Fills in slurm_members. */
void members_replace_nodes(void);

/* ---- foreground programs ---- */

/* run.c. A single word with a blank is a command line, unless it is the path of a file. */
char **as_command(char **words);
/* True only if it is certain that no member has this number. */
bool is_unknown_node(uint32_t node);

/* group.c: programs that run at the same time, with their output merged by whole lines. */
err_t group_start(uint32_t node, const char *label, char **words);
/* The same in the two parts of struct launch. Set the first three fields before. The second part also returns an error
 * of the first. Its control handle becomes invalid when the program is awaited, which must not happen before it
 * returns. */
struct group_launch {
    uint32_t position, node;
    handle_t service;
    void *member;
    handle_t streams[2];
    struct launch launch;
    err_t err;
};
void group_prepare(struct group_launch *l, const char *label, char **words);
err_t group_launch(struct group_launch *l, handle_t *control_out);
/* Sends descriptor 1 or 2 of the next program to a file of its own, which the group closes. */
void group_redirect(int fd, FILE *file);
/* From now on, whole lines that have no file of their own go to a function, without a label. It may block. */
typedef void group_taker(uint32_t position, int fd, const char *bytes, size_t count);
void group_divert(group_taker *taker);
/* Before the first program: the streams are pipes, which a checkpoint can hold. */
void group_use_pipes(void);
uint32_t group_running(void);
struct group_end {
    uint32_t position; /* group_start() counts from 0 */
    uint32_t node;
    err_t err;
    struct spawn_end end;
    uint64_t peak_bytes, cpu_ns; /* with `measures` */
};
/* Waits for a single program, and sets all but the position and the node. */
void group_measure(struct spawned *process, struct group_end *out);
/* Waits until one has closed its streams. Several threads may call this and the next. */
void *group_next_closed(void);
/* Waits for that one to end. False, with errno: some output could not be written. */
bool group_await(void *closed, struct group_end *out, bool measures);
/* Waits for one to end, and returns its exit status. */
int group_reap(const char *program, uint32_t *node_out);
/* "node 2"; empty for node 0, which is a machine outside any cluster. Valid until the next call. */
const char *node_text(uint32_t node);
