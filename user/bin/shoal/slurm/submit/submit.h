/* The parts of a submission. */
#pragma once

#include "slurm/slurm.h"

/* ---- options.c ---- */

/* The options that only decide what a job inherits. */
struct slurm_inheritance {
    const char *file;   /* --export-file */
    const char *limits; /* --propagate */
    bool reads_login_files;
};
extern struct slurm_inheritance inheritance;

/* Sets the variables that only repeat an option. */
void options_set_variables(void);

/* ---- export.c ---- */

/* Whether --export names the variable. */
bool export_names(const char *name);

/* ---- variables.c ---- */

/* A submission sets these, and the start of its job removes them. */
#define MIN_NODES_VARIABLE     "SLURM_SUBMIT_MIN_NODES" /* of a range: the other variables count with this many */
#define WANTS_SCRATCH_VARIABLE "SLURM_SUBMIT_TMP"       /* an interactive job keeps it for its steps */

/* Sets SHOAL_SCRATCH, and TMPDIR too unless the user has chosen one. */
void slurm_use_scratch(const char *scratch);
void slurm_unset_variables(bool (*matches)(const char *name));
/* Removes the variables that describe the job in which this process runs, unless --export names them. */
void slurm_forget_enclosing_job(void);

/* ---- common.c ---- */

/* Prints each waiting warning with this text after it. NULL discards them. */
void slurm_end_warnings(const char *suffix);
/* The content, with a zero byte after it. Closes `file`. Dies if that is NULL or has more than 4 MiB. */
char *slurm_read_file(FILE *file, const char *name, size_t *bytes_out);
/* The exit status that a variable such as SLURM_EXIT_ERROR asks for, or 1. */
int slurm_exit_status(const char *variable);

/* ---- parse.c ---- */

cli_reader slurm_show_help;

/* ---- script.c ---- */

struct script {
    char *text;
    size_t bytes;
    const char *path; /* NULL: it is no file */
    char **arguments;
    bool is_wrapped; /* it has no directives */
};

struct script script_load(char **operands, const char *wrapped_command);
char **script_directives(const struct script *script, const char *mark);
void script_add(struct sched_draft *draft, const struct script *script);

/* ---- other_schedulers.c ---- */

/* After all options: adds what the script's #PBS or #BSUB lines ask for to `request` and to *array. */
void other_schedulers_read(const struct script *script, const char **array);
