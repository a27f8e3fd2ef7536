/* A submitter's umask, soft limits, sockets and long argument list. They travel to task-start in variables, which it
 * removes. */
#pragma once

#include <jobs/umask.h>
#include <sys/stat.h>

#include "jobs.h"

/* ---- in the submitter ---- */

mode_t inherited_own_umask(void);
/* Octal digits. */
bool inherited_read_umask(const char *text, mode_t *mask_out);
/* Adds nothing for the mask that tasks have anyway. */
bool inherited_add_umask(struct sched_draft *draft, mode_t mask);
/* `name` is one such as STACK; NULL means all. False: there is no such limit. */
bool inherited_store_limit(const char *name);
/* Notes the variables that name a Unix socket of this node, except those for which `is_kept` is true. */
void inherited_store_sockets(bool (*is_kept)(const char *name));
void inherited_store_arguments(char *const *arguments);

/* ---- in task-start ---- */

void inherited_apply_umask(void);
void inherited_apply_limits(void);
/* Removes each noted variable whose socket can be neither reached nor created here, since its directory is missing. */
void inherited_drop_sockets(void);
/* `words`, followed by the stored arguments. */
char **inherited_arguments(char **words);
