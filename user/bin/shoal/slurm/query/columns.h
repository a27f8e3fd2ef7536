/* The tables of squeue and sinfo. */
#pragma once

#include "slurm/slurm.h"

/* ---- columns.c ---- */

struct slurm_field {
    char letter;      /* for --format; 0: none */
    const char *name; /* for --Format */
    const char *heading;
    const char *constant; /* not NULL: its only value */
};

struct slurm_column {
    int field; /* its position in the table; -1: there is only the suffix */
    int width; /* 0: as wide as the value */
    bool is_right;
    bool is_fitted;     /* %#P: sinfo makes it as wide as the longest name */
    const char *suffix; /* NULL ends a list */
};

/* `fields` has rows of `stride` bytes that begin with a struct slurm_field. The last one has no heading. */
struct slurm_column *columns_read(const char *format, bool has_names, const void *fields, size_t stride);
void column_write(FILE *out, const struct slurm_column *column, const char *value);

/* ---- listing.c ---- */

/* `item` NULL: the heading. */
typedef const char *listing_value(int field, const void *item);

/* Set the first four members, and zero the others. */
struct slurm_listing {
    struct slurm_column *columns;
    struct slurm_column *keys;  /* `is_right`: descending */
    listing_value *value, *key; /* keys compare as with strverscmp() */
    FILE *out;
    char *text;
    size_t bytes, count;
    struct listing_line *lines;
};

/* Reads --sort. */
struct slurm_column *listing_read_keys(const char *list, const void *fields, size_t stride);
void listing_add(struct slurm_listing *listing, const void *item);
/* Lines with equal keys keep their order. */
void listing_print(struct slurm_listing *listing, bool has_heading);
/* For --iterate: returns at each interval, in a new process. Call it before the first request to the cluster. */
void listing_iterate(const char *seconds);
