/* From options or a job file to a committed job. Everything is checked before anything is stored.
 *
 *     control_draft_init()                            options, as sched_draft_option() takes them
 *     control_draft_command() or control_draft_file()
 *     control_submission_make()                       finds the inputs and the dependencies
 *     control_submit(), or control_spec_fit() for a dry run
 *     control_submission_free() */
#pragma once

#include <control/jobs.h>

#define CONTROL_JOB_FILE_MAX (4u << 20)

/* Begins a draft that can become large. It needs sched_draft_free(). */
void control_draft_init(struct sched_draft *draft);

/* `words` ends with NULL. A single word is a command line, unless it is the path of a file. */
err_t control_draft_command(struct control *c, struct sched_draft *draft, char *const *words);
/* Adds a job file in UTF-8 or UTF-16. Messages call it `name`, unless that is empty. */
err_t control_draft_file(struct control *c, struct sched_draft *draft, FILE *file, const char *name);

struct control_submission;

/* Relative paths start at `directory`. */
err_t control_submission_make(struct control *c, const struct sched_draft *draft, const char *directory,
                              struct control_submission **out);
const struct sched_spec *control_submission_spec(const struct control_submission *s);
void control_submission_free(struct control_submission *s);

/* Stores the inputs and commits the job. */
err_t control_submit(struct control *c, struct control_submission *s, uint64_t *job_out);
/* Writes the id and the name into an open object. */
void control_submitted_json(struct json *j, const struct control_submission *s, uint64_t job);

/* Begins a rolling update of a service, or changes the options of another job, and updates `job`. With `merge`,
 * whatever the draft leaves out stays as it is, so an empty draft restarts a service's tasks. */
err_t control_job_update(struct control *c, struct job_summary *job, const struct sched_draft *draft, bool merge,
                         const char *directory);
