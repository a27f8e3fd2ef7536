/* Jobs: what `run --job` and the `job` command do, for programs. A job outlives the program that submitted it.
 *
 * Unlike the rest of <shoal/...>, these functions allocate memory, and those for submitting and for logs use files.
 * They outlast the election of a new scheduler if the deadline allows. After an error, shoal_job_error() has a sentence
 * for people. Besides the errors of outcome.h:
 *   E_INVALID    an option is wrong           E_NO_ENTRY   the program does not exist
 *   E_NOT_FOUND  there is no such job         E_NO_RIGHT   it is another's, or the handle lacks the class `jobs`
 *   E_CONFLICT   the scheduler refused: for example the name is in use, or no node could ever run a task */
#pragma once

#include <abi/job.h>
#include <shoal/cluster.h>
#include <stdio.h>

#define SHOAL_ALL_RANKS UINT32_MAX

/* `options` and `command` end with NULL. Each option is "KEY=VALUE" with a key of a job file, such as "count=8";
 * `options` may be NULL. A command of one word is a command line. Relative paths start at the working directory. */
err_t shoal_job_submit(handle_t cluster, uint64_t deadline, const char *const options[], const char *const command[],
                       uint64_t *job_out);

/* `job` is an id in decimal, or a name. */
err_t shoal_job_find(handle_t cluster, uint64_t deadline, const char *job, struct job_row *row_out);
/* Waits until the job has finished; row_out->state says how. E_TIMED_OUT: it has not, and *row_out has its progress. */
err_t shoal_job_wait(handle_t cluster, uint64_t deadline, uint64_t job, struct job_row *row_out);

/* These two return once the change is committed, and do not wait for the tasks. */
err_t shoal_job_stop(handle_t cluster, uint64_t deadline, uint64_t job);
err_t shoal_job_scale(handle_t cluster, uint64_t deadline, uint64_t job, uint32_t count);

/* Call `visit` for each job in order of id, or for each task that `job show` lists in order of rank. */
err_t shoal_jobs(handle_t cluster, uint64_t deadline, void (*visit)(const struct job_row *job, void *context),
                 void *context);
err_t shoal_job_tasks(handle_t cluster, uint64_t deadline, uint64_t job,
                      void (*visit)(const struct task_row *task, void *context), void *context);
/* A task's exit status as a shell would report it; -1 if it has not ended or its node was lost. */
int shoal_task_status(const struct task_row *task);

/* Writes the output so far of one rank, or of SHOAL_ALL_RANKS. E_IO: some is missing, or `out` failed. */
err_t shoal_job_logs(handle_t cluster, uint64_t deadline, uint64_t job, uint32_t rank, FILE *out);

/* About this thread's last failed call of this header. */
const char *shoal_job_error(void);
