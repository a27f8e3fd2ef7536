/* What squeue, sacct and sinfo show beyond the values in slurm.h. */
#pragma once

#include "columns.h"
#include "report.h"
#include "slurm/steps.h"

/* ---- fields.c ---- */

slurm_getter get_cause; /* empty unless it has failed */
slurm_getter get_nice, get_deadline, get_required_nodes, get_excluded_nodes;

extern bool slurm_keeps_mib; /* --noconvert */

bool slurm_has_script(const struct slurm_row *row);
uint32_t slurm_node_count(const struct slurm_row *row);
uint64_t slurm_memory_bytes(const struct slurm_row *row);
/* From when on it may start. 0: it is held or waits for another job. */
uint64_t slurm_eligible_s(const struct slurm_row *row);
uint64_t slurm_pending_s(const struct slurm_row *row);
/* The brief specification, with an element's own changes. */
struct sched_spec slurm_own_spec(const struct slurm_row *row);
const char *number_text(uint64_t value); /* a brief_text() */

/* ---- queue.c: of a pending row, with an element's own hold and begin time ---- */

slurm_getter get_wait_reason;
uint64_t slurm_forecast_s(const struct slurm_row *row); /* 0: unknown */

/* ---- select.c ---- */

bool slurm_indices_have(const char *list, uint32_t index); /* a NULL list has all */
/* Whether the query's list of jobs asks for this row. A word without a step asks for all steps too. */
bool slurm_row_is_named(const struct slurm_row *row);

/* ---- step_rows.c ---- */

#define STEP_BATCH UINT32_MAX /* the id of the script's step */

const char *slurm_step_text(const struct slurm_step *step); /* its id, as a brief_text() */
/* Visits a row for each named step of a job or an element, first that of the script. */
void slurm_step_rows_each(const struct slurm_row *row, bool only_running, slurm_row_visit *visit);
slurm_getter get_derived_exit_code;

/* ---- squeue_fields.c ---- */

extern const struct squeue_field {
    struct slurm_field field;
    slurm_getter *get;
} squeue_fields[];

listing_value squeue_value, squeue_key;

/* ---- sacct.c ---- */

cli_reader sacct_list_fields; /* exits */

/* ---- sacct_fields.c ---- */

extern const struct sacct_field {
    struct report_field field;
    slurm_getter *get;
    bool is_of_job; /* a step has no value */
} sacct_fields[];

extern char sacct_unit; /* of --units; 0: each size has its own */

const char *sacct_value(const struct report_field *field, const struct slurm_row *row);

/* ---- sinfo_fields.c ---- */

#define SINFO_SUMS "ACDFN" /* the fields that cover all nodes of a line */

struct sinfo_line {
    const struct slurm_partition *partition;
    struct node_set nodes; /* not empty */
};

extern const struct slurm_field sinfo_fields[];
listing_value sinfo_value;
const char *slurm_node_load(const struct job_node_row *node); /* the number of busy CPUs */
