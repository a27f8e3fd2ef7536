/* The tables of sacct and sacctmgr. */
#pragma once

#include "slurm/slurm.h"

struct report_field {
    const char *name;
    int width;
    bool is_empty; /* Shoal has no value for it */
};

struct slurm_report {
    struct report_column {
        const struct report_field *field;
        int width;
    } *columns;
    size_t count;
    const char *delimiter;
    bool has_no_heading, is_parsable, is_parsable2; /* the last has no delimiter at the end of a line */
};

/* `fields` has rows of `stride` bytes that begin with a struct report_field. The last one has no name. A name may be
 * abbreviated, and then means the first that fits, if possible with a value. ALL means every field. */
void report_read_columns(struct slurm_report *report, const char *format, const void *fields, size_t stride);
void report_heading(const struct slurm_report *report);
void report_cell(const struct slurm_report *report, size_t position, const char *value);
/* These commands also take -h for --help. */
cli_reader report_help;
