/* Settings for all jobs. Each is a cluster key that exists while the setting is on. */
#pragma once

#include "jobs.h"

/* ---- settings.c ---- */

#define SETTING_BYTES 32u

/* From this node's copy. False: it is off, or the caller may not read it. */
bool setting_read_local(const char *key, char value_out[SETTING_BYTES]);
/* Stores `wanted` unless that is NULL, and reads the setting. "no" means off. Returns an exit status. */
int setting_exchange(const char *key, const char *wanted, char value_out[SETTING_BYTES]);

/* ---- protect.c ---- */

struct protection {
    char interval[SETTING_BYTES];
    bool covers_several_nodes;
};

int job_protect(const struct job_flags *flags, char **words);
bool protection_applies(const struct sched_draft *draft, struct protection *protection_out);
/* Applies that setting, unless the job has its own options for a loss. False: see draft->error.
 * A job that is too large gets no checkpoints. */
bool protection_add(struct sched_draft *draft, bool *is_too_large_out);
