/* The limits of a large specification. */
#include <base/format.h>
#include <sched/large.h>
#include <string.h>

#define WORD_BYTES    9u  /* a pointer and a zero byte */
#define SCRATCH_BYTES 40u /* the path of a scratch directory */
#define OPTION_BYTES  18u /* a word such as --volume */

#define REFUSE(...) (base_format(refusal, JOB_TEXT_MAX + 1, __VA_ARGS__), false)

enum sched_item_kind sched_kind_of(char tag)
{
    switch (tag) {
    case SCHED_FILE:
        return SCHED_KIND_INPUTS;
    case SCHED_KNOWN:
        return SCHED_KIND_DEPENDENCIES;
    case SCHED_RANKS:
        return SCHED_KIND_RANKS;
    case SCHED_ARG:
    case SCHED_FILE_ARG:
        return SCHED_KIND_ARGUMENTS;
    case SCHED_ENV:
        return SCHED_KIND_VARIABLES;
    case SCHED_VOLUME:
        return SCHED_KIND_VOLUMES;
    case SCHED_PATH:
        return SCHED_KIND_PATHS;
    default:
        return sched_tag_is_dependency(tag) ? SCHED_KIND_DEPENDENCIES : SCHED_KIND_OPTIONS;
    }
}

const char *sched_kind_text(enum sched_item_kind kind)
{
    static const char *const texts[SCHED_KINDS] = {"names of inputs", "dependencies", "settings of single ranks",
                                                   "arguments",       "variables",    "volumes",
                                                   "paths of inputs", "other options"};
    return texts[kind];
}

uint32_t sched_item_cost(char tag, const char *text)
{
    const uint32_t length = (uint32_t)strlen(text);
    switch (tag) {
    case SCHED_ARG:
        return length + WORD_BYTES;
    case SCHED_FILE_ARG:
        return SCRATCH_BYTES + length + WORD_BYTES;
    case SCHED_ENV: /* also an argument of `task-start` and of `image run` */
        return 3 * (length + WORD_BYTES) + 2 * OPTION_BYTES;
    case SCHED_VOLUME:
        return OPTION_BYTES + length + WORD_BYTES;
    case SCHED_PATH: /* with the path of the copy */
        return SCRATCH_BYTES + 2 * length;
    default:
        return length + 2;
    }
}

bool sched_spec_is_small(const struct sched_spec *spec)
{
    uint8_t encoded[JOB_SPEC_MAX];
    return sched_spec_encode(spec, encoded) != 0;
}

static enum sched_item_kind largest(const uint32_t bytes[SCHED_KINDS], enum sched_item_kind first,
                                    enum sched_item_kind last)
{
    for (enum sched_item_kind kind = first; kind <= last; kind++)
        if (bytes[kind] > bytes[first])
            first = kind;
    return first;
}

static uint32_t kib(uint32_t bytes)
{
    return (bytes + 1023) >> 10;
}

bool sched_spec_fits(const struct sched_spec *spec, char refusal[JOB_TEXT_MAX + 1])
{
    uint32_t bytes[SCHED_KINDS] = {0}, inputs = 0, dependencies = 0;
    if (sched_spec_is_small(spec))
        return true;
    SCHED_EACH_ITEM(item, spec, 0)
    {
        const char tag = sched_item_tag(item);
        bytes[sched_kind_of(tag)] += sched_item_cost(tag, item);
        if (tag == SCHED_FILE)
            inputs++;
        if (sched_tag_is_dependency(tag))
            dependencies++;
    }
    if (inputs > SCHED_INPUTS_MAX)
        return REFUSE("the job has %u inputs, and the limit is %u; pack them with tar", inputs, SCHED_INPUTS_MAX);
    if (dependencies > SCHED_DEPENDENCIES_MAX)
        return REFUSE("the job has %u dependencies, and the limit is %u", dependencies, SCHED_DEPENDENCIES_MAX);
    const enum sched_item_kind most = largest(bytes, SCHED_KIND_ARGUMENTS, SCHED_KIND_VOLUMES);
    if (bytes[SCHED_KIND_ARGUMENTS] + bytes[SCHED_KIND_VARIABLES] + bytes[SCHED_KIND_VOLUMES] > SCHED_COMMAND_BYTES_MAX)
        return REFUSE("the job's %s take %u KiB, and its command, variables and volumes may take %u KiB together; use "
                      "a script or --env-file",
                      sched_kind_text(most), kib(bytes[most]), kib(SCHED_COMMAND_BYTES_MAX));
    if (bytes[SCHED_KIND_OPTIONS] > SCHED_OPTIONS_BYTES_MAX)
        return REFUSE("the job's notes, constraints and other options take %u KiB, and the limit is %u KiB",
                      kib(bytes[SCHED_KIND_OPTIONS]), kib(SCHED_OPTIONS_BYTES_MAX));
    if (bytes[SCHED_KIND_PATHS] > SCHED_PATHS_BYTES_MAX)
        return REFUSE("the paths of the job's inputs exceed %u KiB", kib(SCHED_PATHS_BYTES_MAX));
    return true;
}

uint32_t sched_spec_encode_fields(const struct sched_spec *spec, uint8_t to[JOB_SPEC_MAX])
{
    struct sched_spec fields = *spec;
    fields.items_bytes = 0;
    return sched_spec_encode(&fields, to);
}

void sched_spec_index(struct sched_spec *spec, struct sched_item_index *index)
{
    SCHED_EACH_ITEM(item, spec, 0)
    {
        const uint8_t tag = (uint8_t)sched_item_tag(item);
        const uint32_t text_at = (uint32_t)(item - spec->items);
        if (!index->end[tag])
            index->first[tag] = text_at - 1;
        index->end[tag] = text_at;
    }
    index->items = spec->items;
    spec->index = index;
}
