#include "../private.h"

#include <control/listing.h>
#include <sched/queue_page.h>

static bool find_brief(const struct control_briefs *cache, uint64_t id, struct control_spec *out)
{
    struct job_brief_head head;
    for (size_t at = 0; at + sizeof head <= cache->bytes; at += sizeof head + head.bytes) {
        memcpy(&head, cache->rows + at, sizeof head);
        if (head.id == id && head.bytes <= sizeof out->encoded && at + sizeof head + head.bytes <= cache->bytes)
            return sched_spec_decode(memcpy(out->encoded, cache->rows + at + sizeof head, head.bytes), head.bytes,
                                     &out->spec);
    }
    return false;
}

err_t control_job_brief(struct control *c, struct control_briefs *cache, const struct job_summary *job,
                        struct control_spec *out)
{
    out->allocated = NULL;
    if (find_brief(cache, job->row.id, out))
        return E_OK;
    if (job->in_tables && SCHEDULER_CALL(c, briefs, job->row.id - 1, cache->rows, sizeof cache->rows, &cache->bytes))
        cache->bytes = 0;
    if (find_brief(cache, job->row.id, out))
        return E_OK;
    return control_job_spec(c, job->row.id, out);
}

struct queue_walk {
    control_queue_visit *visit;
    void *context;
    uint64_t after;
};

static bool visit_page(struct queue_walk *w, const uint8_t *page, uint32_t bytes)
{
    union queue_entry entry = {.words = {0}};
    for (uint32_t at = 0, taken; at < bytes; at += taken) {
        struct sched_spec brief;
        taken = queue_page_read(page + at, bytes - at, &entry);
        if (!taken)
            return false;
        w->after = entry.summary.row.id;
        const bool has_brief = sched_spec_decode(entry.brief, (uint32_t)entry.brief_bytes, &brief);
        w->visit(&entry.summary, has_brief ? &brief : NULL, w->context);
    }
    return true;
}

err_t control_queue_each(struct control *c, control_queue_visit *visit, void *context)
{
    uint8_t page[SCHEDULER_QUEUE_PAGE_MAX];
    for (struct queue_walk w = {visit, context, 0};;) {
        uint32_t bytes = 0;
        const err_t err = SCHEDULER_CALL(c, queue, w.after, page, sizeof page, &bytes);
        if (err || !bytes)
            return err == E_NOT_FOUND ? E_OK : err;
        if (!visit_page(&w, page, bytes))
            return control_fail(c, E_BAD_MESSAGE, "the scheduler's list of jobs is malformed");
    }
}

err_t control_task_usages_each(struct control *c, uint64_t job, control_usage_visit *visit, void *context)
{
    struct task_usage_row rows[SCHEDULER_TASK_USAGES_ROWS_MAX / sizeof(struct task_usage_row)];
    for (uint32_t rank = 0, bytes = sizeof rows; bytes == sizeof rows;) {
        const err_t err = SCHEDULER_CALL(c, task_usages, job, rank, rows, sizeof rows, &bytes);
        if (err)
            return err;
        for (uint32_t i = 0; i < bytes / sizeof rows[0]; rank = rows[i++].row.rank + 1)
            visit(&rows[i], context);
    }
    return E_OK;
}
