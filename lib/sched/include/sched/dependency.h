/* The text of a dependency, JOB[:RANK][+TIME], and what is known of a job's dependencies. */
#pragma once

#include <sched/large.h>

#define SCHED_WHOLE_JOB UINT32_MAX

struct sched_dependency {
    char name[JOB_NAME_MAX + 1];
    uint64_t job;  /* 0: `name` is no id */
    uint32_t rank; /* or SCHED_WHOLE_JOB */
    uint32_t delay_s;
};

/* False: it is malformed, or this kind takes no rank or no delay. */
bool sched_dependency_read(char tag, const char *text, struct sched_dependency *out);
/* Of an item of a valid specification. */
struct sched_dependency sched_dependency_of(const char *item);
/* The item after `item` (NULL: the first) that is a dependency. NULL: no more. */
const char *sched_dependency_next(const struct sched_spec *spec, const char *item);
bool sched_draft_add_dependency(struct sched_draft *d, char tag, const struct sched_dependency *dependency);

enum sched_dependency_verdict { DEPENDENCY_OPEN = 'o', DEPENDENCY_MET = 'm', DEPENDENCY_NEVER = 'n' };

/* Of a job or rank that has ended. */
enum sched_dependency_verdict sched_verdict_at_end(char tag, bool has_failed);

/* The SCHED_KNOWN item is ten digits of `ready_s`, and `each`. So its size never changes. See verdicts.c. */
struct sched_verdicts {
    uint32_t ready_s;                      /* when the delays of those that are met have passed */
    char each[SCHED_DEPENDENCIES_MAX + 1]; /* in the order of the dependencies */
};

/* Whether it has a dependency with a rank or a delay, or needs only one of them. */
bool sched_needs_verdicts(const struct sched_spec *spec);
/* Without a valid item, all are open. */
void sched_verdicts_read(const struct sched_spec *spec, struct sched_verdicts *out);
/* Accounts for a dependency that is met from this time on. */
void sched_verdicts_note_time(struct sched_verdicts *v, const struct sched_spec *spec, uint64_t met_s);
bool sched_draft_set_verdicts(struct sched_draft *d, const struct sched_verdicts *v);
