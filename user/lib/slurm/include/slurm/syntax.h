/* The notations of Slurm's commands. Nothing here knows the cluster. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <time.h>

/* ---- values.c ---- */

/* M, M:S, H:M:S, D-H, D-H:M or D-H:M:S, rounded up to minutes. 0, UNLIMITED and INFINITE give 0. */
bool slurm_read_limit(const char *text, uint64_t *minutes_out);
/* A number of MiB, or one with K, M, G or T and an optional B. It is rounded up to MiB. */
bool slurm_read_size(const char *text, uint64_t *mib_out);
/* now[+-COUNT[UNIT]], today, tomorrow, midnight, noon, HH:MM[:SS], YYYY-MM-DD[THH:MM[:SS]] or MM/DD[/YY], in local
 * time. With `is_future`, a time of day that has passed means tomorrow's. */
bool slurm_read_date(const char *text, time_t now, bool is_future, time_t *out);

#define SLURM_VALUE_BYTES 40u

/* [D-][H:]M:SS as in squeue or, if `is_padded`, [D-]HH:MM:SS. */
const char *slurm_duration_text(uint64_t seconds, bool is_padded, char text[SLURM_VALUE_BYTES]);
/* In the largest unit that divides it: 100M, 1G. */
const char *slurm_size_text(uint64_t mib, char text[SLURM_VALUE_BYTES]);

/* ---- lists.c ---- */

typedef void slurm_host_visit(const char *name, void *context);
/* Expands a list such as `login,node[01-03,7]`. False: it is invalid; some names may have been visited. */
bool slurm_hosts_each(const char *list, slurm_host_visit *visit, void *context);
/* The reverse. It keeps the order. */
void slurm_hosts_write(FILE *out, const char *const *names, size_t count);
/* 2(x3),1 */
void slurm_counts_write(FILE *out, const uint32_t *counts, size_t count);

/* Writes rising indices as ranges. Start with only `out` set. */
struct slurm_ranges {
    FILE *out;
    uint32_t first, step, count; /* of the range that is not written yet */
    bool has_written;
};
void slurm_ranges_add(struct slurm_ranges *ranges, uint32_t index);
void slurm_ranges_end(struct slurm_ranges *ranges);

/* Reads `--array`: ranges in any order, and an optional %LIMIT. Writes them as <sched/indices.h> wants them. */
bool slurm_read_array(const char *text, FILE *indices_out, uint32_t *limit_out);

/* Cuts the next item from the list of --export; NULL: there is none. Commas do not separate within quotes around an
 * item, which are removed, or around its value, which stay. */
char *slurm_export_next(char **rest);

/* ---- script_text.c ---- */

/* Writes a script with LF line ends and no byte order mark, and UTF-16 as UTF-8. A script with binary data is copied
 * unchanged. Returns the length, and adds a zero byte. `out` needs 2 * `bytes` + 1 bytes. */
size_t slurm_script_text(const char *saved, size_t bytes, char *out);

/* ---- directives.c ---- */

/* The words of the lines that start with `mark`, such as #SBATCH, up to the script's first command. The vector ends
 * with NULL, and one free() releases it with its strings. NULL: *bad_line_out has an unterminated quote, or with 0,
 * there is no memory. */
char **slurm_directives(const char *script, size_t bytes, const char *mark, uint32_t *bad_line_out);

/* ---- mistakes.c. Scripts end with a zero byte. ---- */

typedef void slurm_directive_fault(uint32_t line, const char *mark, const char *fault);
/* Reports the lines that look like directives, but that slurm_directives() skips or would misread. */
void slurm_check_directives(const char *script, const char *mark, slurm_directive_fault *report);
/* The first line that looks like a directive with this mark, or 0. */
uint32_t slurm_first_directive(const char *script, const char *mark);
