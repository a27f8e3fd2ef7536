/* The items of a specification that is being built. */
#include <base/format.h>
#include <sched/spec.h>
#include <string.h>

void sched_draft_init(struct sched_draft *d)
{
    *d = (struct sched_draft){.spec = {.count = 1, .retries = SCHED_RETRIES_UNSET, .prefix = "", .items = d->items}};
}

bool sched_draft_fail(struct sched_draft *d, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    base_vformat(d->error, sizeof d->error, format, arguments);
    va_end(arguments);
    return false;
}

bool sched_draft_add(struct sched_draft *d, char tag, const char *text)
{
    size_t bytes = strlen(text) + 1;
    if (bytes >= SCHED_ITEMS_MAX - d->spec.items_bytes)
        return sched_draft_fail(d, "the command and options exceed %u bytes; put them in a script", SCHED_ITEMS_MAX);
    d->items[d->spec.items_bytes++] = tag;
    memcpy(d->items + d->spec.items_bytes, text, bytes);
    d->spec.items_bytes += (uint32_t)bytes;
    return true;
}

void sched_draft_copy(struct sched_draft *d, const struct sched_spec *spec)
{
    d->spec = *spec;
    d->spec.items = memcpy(d->items, spec->items, spec->items_bytes);
}

void sched_draft_remove(struct sched_draft *d, const char *item)
{
    const size_t start = (size_t)(item - d->items) - 1, bytes = strlen(item) + 2;
    d->spec.items_bytes -= (uint32_t)bytes;
    memmove(d->items + start, d->items + start + bytes, d->spec.items_bytes - start);
}

void sched_draft_remove_all(struct sched_draft *d, char tag)
{
    for (const char *item; (item = sched_item_next(&d->spec, tag, NULL));)
        sched_draft_remove(d, item);
}
