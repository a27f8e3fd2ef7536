/* The format of struct step_details in a plan. A text is a byte that says whether it is given, and then its bytes with
 * their terminator. A later release appends its fields, and an agent ignores those that it does not know. */
#include "steps.h"

#include <wire/wire.h>

#define NUMBERS_BYTES 38u
#define TEXTS(d)      {&(d)->world, &(d)->image, &(d)->files[0], &(d)->files[1], &(d)->files[2], &(d)->programs}

enum {
    IS_OF_SRUN = 1,
    JOINS_LAYER = 2,
    APPENDS = 4,
    HAS_SCRATCH = 8,
    HAS_TERMINAL = 16,
    IS_OF_JOB = 32,
    IS_SAVED = 64
};

static uint16_t flags_of(const struct step_details *d)
{
    uint16_t flags = 0;
    if (d->is_of_srun)
        flags |= IS_OF_SRUN;
    if (d->joins_layer)
        flags |= JOINS_LAYER;
    if (d->appends)
        flags |= APPENDS;
    if (d->has_scratch)
        flags |= HAS_SCRATCH;
    if (d->has_terminal)
        flags |= HAS_TERMINAL;
    if (d->is_of_job)
        flags |= IS_OF_JOB;
    if (d->is_saved)
        flags |= IS_SAVED;
    return flags;
}

void details_encode(const struct step_details *d, struct agent_plan *plan)
{
    const char *const *const texts[] = TEXTS(d);
    size_t bytes = NUMBERS_BYTES;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        bytes += *texts[i] ? strlen(*texts[i]) + 2 : 1;
    struct wire_writer w = wire_writer(resize(NULL, bytes), bytes);
    wire_put_u16(&w, flags_of(d));
    wire_put_u16(&w, (uint16_t)d->input);
    wire_put_u32(&w, d->label_width);
    wire_put_u64(&w, d->input_offset);
    wire_put_u32(&w, d->root_node);
    wire_put_u64(&w, d->memory_bytes);
    wire_put_u32(&w, d->cpu_millis);
    wire_put_u32(&w, d->id);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        wire_put_u8(&w, *texts[i] != NULL);
        if (*texts[i])
            wire_put_bytes(&w, *texts[i], strlen(*texts[i]) + 1);
    }
    wire_put_u16(&w, d->first_port);
    ASSERT(!w.failed && w.used == bytes);
    plan->details = w.to;
    plan->details_bytes = bytes;
}

static const char *get_text(struct wire_reader *r)
{
    if (!wire_get_u8(r))
        return NULL;
    return (const char *)wire_take(r, strnlen((const char *)r->from + r->used, wire_left(r)) + 1);
}

bool details_decode(const struct agent_plan *plan, struct step_details *d)
{
    struct wire_reader r = wire_reader(plan->details, plan->details_bytes);
    const char **const texts[] = TEXTS(d);
    const uint16_t flags = wire_get_u16(&r), input = wire_get_u16(&r);
    *d = (struct step_details){.is_of_srun = flags & IS_OF_SRUN,
                               .joins_layer = flags & JOINS_LAYER,
                               .appends = flags & APPENDS,
                               .has_scratch = flags & HAS_SCRATCH,
                               .has_terminal = flags & HAS_TERMINAL,
                               .is_of_job = flags & IS_OF_JOB,
                               .is_saved = flags & IS_SAVED,
                               .input = (enum step_input)input};
    d->label_width = wire_get_u32(&r);
    d->input_offset = wire_get_u64(&r);
    d->root_node = wire_get_u32(&r);
    d->memory_bytes = wire_get_u64(&r);
    d->cpu_millis = wire_get_u32(&r);
    d->id = wire_get_u32(&r);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        *texts[i] = get_text(&r);
    if (d->is_saved)
        d->first_port = wire_get_u16(&r);
    return !r.failed && input <= STEP_INPUT_STREAM;
}
