/* The scheduler's side of <sched/queue_page.h>. */
#include <sched/queue_page.h>
#include <wire/wire.h>

#include "../private.h"

static bool is_brief(char tag)
{
    return tag == SCHED_NAME || tag == SCHED_TITLE || tag == SCHED_NOTE || tag == SCHED_INDICES || tag == SCHED_CRON ||
           tag == SCHED_PARTITION || tag == SCHED_LICENSES || tag == SCHED_RANKS || tag == SCHED_MAIL_USERS;
}

uint32_t sched_brief_encode(const struct sched_job *job, uint8_t to[JOB_SPEC_MAX])
{
    struct sched_draft brief;
    brief.heap = (struct sched_heap){0};
    brief.blocks = NULL;
    brief.spec = job->spec;
    brief.spec.prefix = "";
    brief.spec.items = brief.items;
    brief.spec.items_bytes = 0;
    (void)sched_draft_add(&brief, SCHED_ARG, ""); /* every specification has a command */
    SCHED_EACH_ITEM(item, &job->spec, 0)
    {
        if (is_brief(sched_item_tag(item)) && !sched_draft_add(&brief, sched_item_tag(item), item))
            return 0; /* the client then reads the whole specification */
    }
    return sched_spec_encode(&brief.spec, to);
}

static void put_entry(struct wire_writer *page, const union queue_entry *entry, union queue_entry *last)
{
    const uint32_t count = (uint32_t)(offsetof(union queue_entry, brief) + entry->brief_bytes + 7) / 8;
    wire_put_u16(page, (uint16_t)count);
    for (uint32_t first = 0; first < count; first += QUEUE_GROUP_WORDS) {
        uint64_t changed = 0;
        for (uint32_t i = first; i < count && i < first + QUEUE_GROUP_WORDS; i++)
            changed |= (uint64_t)(entry->words[i] != last->words[i]) << (i - first);
        for (wire_put_u64(page, changed); changed; changed &= changed - 1) {
            const uint32_t i = first + (uint32_t)__builtin_ctzll(changed);
            wire_put_u64(page, last->words[i] = entry->words[i]);
        }
    }
}

uint32_t queue_page_write(const struct sched *s, uint64_t after, void *page, uint32_t capacity)
{
    union queue_entry entry = {.words = {0}}, last = {.words = {0}};
    struct wire_writer w = wire_writer(page, capacity);
    size_t whole = 0;
    ASSERT(capacity >= QUEUE_PAGE_MIN);
    for (uint32_t i = sched_index(s, after); i < s->job_count; i++) {
        const struct sched_job *job = s->jobs[i];
        if (job->id == after || job->finished)
            continue;
        job_summarize_without_reason(s, job, &entry.summary);
        const uint32_t brief_bytes = job->damage ? 0 : sched_brief_encode(job, entry.brief);
        entry.brief_bytes = brief_bytes;
        put_entry(&w, &entry, &last);
        if (w.failed)
            break;
        whole = w.used;
    }
    return (uint32_t)whole;
}
