/* The report that STACK_PROGRAM (abi/sampling.h) writes on each node of a job, and that `job stack` or `job profile`
 * reads.
 *
 * A report has lines of fields. A tab precedes each field but the first, and no field has a control character.
 *
 *     thread TASK PID THREAD RANK SCOPE PROGRAM main|other [FUNCTION FILE LINE OBJECT ADDRESS]...
 *     samples COUNT MICROSECONDS SCOPE PROGRAM main|other [FUNCTION FILE LINE OBJECT ADDRESS]...
 *     error TEXT
 *
 * - Frames begin with the innermost. A field that is unknown, or must not tell two stacks apart, is empty.
 * - OBJECT has no directory, because each task has its own copy of a program that travels with the job.
 * - Two threads are in one group if their lines are equal from SCOPE on.
 * - A profile has `samples` in place of `thread`. Each says how often a stack was seen, and for how much time of
 * threads that stands. The time makes nodes comparable that have sampled at different rates.
 * - The reader skips other kinds of line, which a later release may add. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#define STACK_SCOPE_BYTES 64u

struct stack_frame {
    const char *function, *file, *object; /* NULL: unknown */
    uint64_t address;                     /* as in the object's file, and within the call instruction */
    uint32_t line;
};

struct stack_place {
    uint32_t task, pid, thread, rank;
};

struct stack {
    struct stack_place place;
    const char *scope; /* what numbers the ranks, such as "step 0"; empty for the job itself */
    const char *program;
    bool is_main;
    const struct stack_frame *frames;
    size_t count;
};

/* ---- write.c ---- */

/* Leaves out the frames that call `main`, and those within an MPI call, where waiting ranks poll. */
void stack_trim(struct stack *s);
void stack_write(FILE *to, const struct stack *s);
void stack_write_error(FILE *to, const char *text);

/* How often each stack was seen, by its functions alone. Start with a zeroed struct. */
struct stack_tally {
    struct tallied_stack *first;
    void *index;
};

/* False: out of memory. */
bool stack_tally_add(struct stack_tally *tally, const struct stack *s);
void stack_tally_write(FILE *to, const struct stack_tally *tally, uint64_t us_per_sample);

/* ---- groups.c. Start with a zeroed struct. ---- */

struct stack_groups {
    struct stack_group **groups;
    struct stack_error {
        uint32_t node;
        char *text;
    } *errors;
    size_t count, error_count;
    void *index;
    bool is_profile; /* set it before reading; it decides which kind of line counts */
};

/* Both exit if memory runs out. */
void stack_groups_read(struct stack_groups *all, uint32_t node, FILE *report);
void stack_groups_add_error(struct stack_groups *all, uint32_t node, const char *text);
/* Only the second includes the errors. */
void stack_groups_print(struct stack_groups *all, FILE *to);
void stack_groups_print_json(struct stack_groups *all, uint64_t job, FILE *to);

/* ---- profile.c. They print the `samples` of the groups, and only the last includes the errors. ---- */

void stack_profile_print(const struct stack_groups *all, FILE *to);
/* The input of flame graph tools, with milliseconds as counts. */
void stack_profile_print_folded(const struct stack_groups *all, FILE *to);
void stack_profile_print_json(const struct stack_groups *all, uint64_t job, FILE *to);
