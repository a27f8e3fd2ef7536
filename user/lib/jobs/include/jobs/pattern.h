/* The names of a task's standard streams. The letters are Slurm's:
 *
 *     %j, %J  the id of the job, or of the task if the job has indices     %x  the title, or else the name
 *     %A      the id of the job                                            %u  the owner
 *     %a      the task's index, or else its rank                           %N  the node's name
 *     %t      the task's rank in its job or step                           %n  the node's position in the allocation
 *     %s      the step, or `batch`; %J also has it                         %%  %
 *
 * Digits after the % pad a number with zeros. Any other % stays. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct pattern_values {
    uint64_t id, job;
    uint32_t index, rank, node_position;
    const char *name, *owner, *node;
    const char *step; /* NULL: it is none */
};

/* False: the result does not fit. */
bool pattern_expand(const char *pattern, const struct pattern_values *values, char *to, size_t capacity);
/* The pattern that expands to `text`. False: it does not fit. */
bool pattern_quote(const char *text, char *to, size_t capacity);
/* Whether it has one of these letters. */
bool pattern_uses(const char *pattern, const char *letters);
