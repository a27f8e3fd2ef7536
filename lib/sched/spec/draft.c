/* The items of a specification that is being built. */
#include <base/format.h>
#include <sched/large.h>
#include <string.h>

struct sched_block {
    struct sched_block *next;
    size_t capacity;
    char items[];
};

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

void sched_draft_free(struct sched_draft *d)
{
    for (struct sched_block *block = d->blocks; block; block = d->blocks) {
        d->blocks = block->next;
        d->heap.release(block);
    }
}

static char *items_of(struct sched_draft *d)
{
    return d->blocks ? d->blocks->items : d->items;
}

static bool make_space(struct sched_draft *d, size_t bytes)
{
    const size_t old = d->blocks ? d->blocks->capacity : sizeof d->items;
    if (bytes <= old)
        return true;
    if (!d->heap.allocate)
        return sched_draft_fail(d, "the command and options exceed %u bytes; put them in a script", SCHED_ITEMS_MAX);
    const size_t capacity = bytes + old;
    struct sched_block *block = d->heap.allocate(sizeof *block + capacity);
    if (!block)
        return sched_draft_fail(d, "out of memory");
    block->next = d->blocks;
    block->capacity = capacity;
    d->spec.items = memcpy(block->items, items_of(d), d->spec.items_bytes);
    d->blocks = block;
    return true;
}

char *sched_draft_append(struct sched_draft *d, char tag, size_t length)
{
    const size_t bytes = d->spec.items_bytes + length + 2;
    if (bytes > SCHED_LARGE_ITEMS_MAX) {
        sched_draft_fail(d, "with its %s, the job exceeds the limit of %u MiB", sched_kind_text(sched_kind_of(tag)),
                         SCHED_LARGE_ITEMS_MAX >> 20);
        return NULL;
    }
    if (!make_space(d, bytes))
        return NULL;
    char *item = items_of(d) + d->spec.items_bytes;
    item[0] = tag;
    item[1 + length] = 0;
    d->spec.items_bytes = (uint32_t)bytes;
    return item + 1;
}

bool sched_draft_add(struct sched_draft *d, char tag, const char *text)
{
    const size_t length = strlen(text);
    char *item = sched_draft_append(d, tag, length);
    if (item)
        memcpy(item, text, length + 1);
    return item;
}

bool sched_draft_copy(struct sched_draft *d, const struct sched_spec *spec)
{
    if (!make_space(d, spec->items_bytes))
        return false;
    d->spec = *spec;
    d->spec.items = memcpy(items_of(d), spec->items, spec->items_bytes);
    d->spec.index = NULL;
    return true;
}

void sched_draft_remove(struct sched_draft *d, const char *item)
{
    char *items = items_of(d);
    const size_t start = (size_t)(item - items) - 1, bytes = strlen(item) + 2;
    d->spec.items_bytes -= (uint32_t)bytes;
    memmove(items + start, items + start + bytes, d->spec.items_bytes - start);
}

void sched_draft_remove_all(struct sched_draft *d, char tag)
{
    char *items = items_of(d);
    uint32_t kept = 0;
    for (uint32_t at = 0, bytes; at < d->spec.items_bytes; at += bytes) {
        bytes = (uint32_t)strlen(items + at) + 1;
        if (items[at] == tag)
            continue;
        memmove(items + kept, items + at, bytes);
        kept += bytes;
    }
    d->spec.items_bytes = kept;
}
