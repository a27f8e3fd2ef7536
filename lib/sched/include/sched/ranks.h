/* The settings that single ranks of a job have.
 *
 * Each setting is one SCHED_RANKS item: its letter, and then rising ranges of ranks as in <sched/indices.h>. A range
 * may start with VALUE=, which holds until the next value: `t60000=1,5-9:2,120000=12`. Only the scheduler writes them.
 */
#pragma once

#include <sched/indices.h>
#include <sched/spec.h>

/* Ranks with the same value. */
struct sched_run {
    struct sched_range ranks;
    uint64_t value;
};

/* The text of a setting's runs; empty if no rank has it. */
const char *sched_runs_of(const struct sched_spec *spec, enum job_rank_setting setting);
/* Reads the run at *text, and moves past it. Start with a zeroed `run`. False: there is none. */
bool sched_run_next(const char **text, struct sched_run *run);
/* Of a SCHED_RANKS item. JOB_RANK_SETTINGS: it is malformed. */
enum job_rank_setting sched_ranks_setting(const char *item);

/* 0: the rank has none of its own. */
uint64_t sched_rank_value(const struct sched_spec *spec, enum job_rank_setting setting, uint32_t rank);
/* The specification with the rank's hold, begin time, time limit and memory. */
struct sched_spec sched_rank_spec(const struct sched_spec *spec, uint32_t rank);

struct sched_run_reader {
    const char *rest;
    struct sched_run run;
    bool has_run;
};

/* sched_rank_spec() for rising ranks, which reads the settings only once. */
struct sched_rank_walk {
    const struct sched_spec *spec;
    struct sched_run_reader settings[JOB_RANK_SETTINGS];
};

struct sched_rank_walk sched_rank_walk(const struct sched_spec *spec);
struct sched_spec sched_rank_walk_to(struct sched_rank_walk *walk, uint32_t rank);

struct sched_rank_change {
    const char *runs; /* the present ones, outside the draft */
    enum job_rank_setting setting;
    const char *ranks; /* empty: all */
    uint32_t count;    /* of the job's ranks */
    uint64_t value;
    uint64_t least; /* to which the other ranks are raised */
};

/* False: the result does not fit. */
bool sched_draft_change_ranks(struct sched_draft *d, const struct sched_rank_change *change);
void sched_draft_clear_ranks(struct sched_draft *d, enum job_rank_setting setting);
