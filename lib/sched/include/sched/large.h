/* Specifications that exceed one message and one record, from LEVEL_LARGE_JOBS on.
 *
 * Their encoding is that of a small one: the *fields*, and then the items. */
#pragma once

#include <sched/spec.h>

#define SCHED_LARGE_ITEMS_MAX  (2u << 20)
#define SCHED_LARGE_SPEC_MAX   (SCHED_LARGE_ITEMS_MAX + JOB_SPEC_MAX)
#define SCHED_INPUTS_MAX       20000u
#define SCHED_DEPENDENCIES_MAX 20000u
#define SCHED_RUNS_BYTES_MAX   (64u << 10) /* of one SCHED_RANKS item */

/* A process starts with up to 124 KiB of arguments and variables. These three and the runner's own share them. */
#define SCHED_COMMAND_BYTES_MAX (92u << 10) /* with variables and volumes */
#define SCHED_PATHS_BYTES_MAX   (16u << 10)
#define SCHED_OPTIONS_BYTES_MAX (8u << 10)

enum sched_item_kind {
    SCHED_KIND_INPUTS,
    SCHED_KIND_DEPENDENCIES,
    SCHED_KIND_RANKS,
    /* A task's process may get these: */
    SCHED_KIND_ARGUMENTS,
    SCHED_KIND_VARIABLES,
    SCHED_KIND_VOLUMES,
    SCHED_KIND_PATHS,
    SCHED_KIND_OPTIONS,
    SCHED_KINDS
};

enum sched_item_kind sched_kind_of(char tag);
const char *sched_kind_text(enum sched_item_kind kind);

static inline bool sched_item_reaches_process(const char *item)
{
    return sched_kind_of(sched_item_tag(item)) >= SCHED_KIND_ARGUMENTS;
}

/* The bytes that an item takes of the limit of its kind. */
uint32_t sched_item_cost(char tag, const char *text);
bool sched_spec_is_small(const struct sched_spec *spec);
/* False: it exceeds a limit, which the refusal names. It also takes a draft's. */
bool sched_spec_fits(const struct sched_spec *spec, char refusal_out[JOB_TEXT_MAX + 1]);
/* Encodes all but the items, and returns the size. */
uint32_t sched_spec_encode_fields(const struct sched_spec *spec, uint8_t to[JOB_SPEC_MAX]);
/* Fills a zeroed index, and makes `spec` use it. */
void sched_spec_index(struct sched_spec *spec, struct sched_item_index *index);

/* What a message has in place of a specification that scheduler.stage has taken. */
struct sched_staged {
    uint64_t zero, token;
};
