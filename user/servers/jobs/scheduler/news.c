/* The exchange with the runners: scheduler.news.
 *
 * A pass costs more with more nodes, and those also report more often. So passes for reports keep a distance that grows
 * with the cluster. Reports that come meanwhile wait, and share the next pass and its commits. A report that waits has
 * not changed the state. */
#include "scheduler.h"

#define NODES_PER_MS 250u /* of that distance, so a smaller cluster has none */
#define WAITING_MAX  (2 * CLUSTER_NODES_MAX)

struct report {
    struct report *next;
    handle_t reply;
    struct scheduler_news_in in;
    struct task_news news[];
};

static struct report *waiting, **waiting_end = &waiting;
static uint32_t waiting_count;
static uint64_t next_pass_ms;

static void apply(const struct scheduler_news_in *in)
{
    const struct task_news *news = in->news;
    node_set_add(&sched->syncing, in->node);
    for (uint32_t i = 0; i < in->news_length / sizeof news[0]; i++)
        sched_news(sched, in->node, in->fence, &news[i]);
}

/* Reports and the placements that follow normally share a commit. After a failure, the reports go first: they never
 * need more space in the tables. */
static err_t commit_reports(void)
{
    static err_t last_result;
    const bool committed = last_result && sched_commit(sched) == E_OK;
    last_result = change_end();
    sched->syncing = (struct node_set){0};
    next_pass_ms = now_ns() / 1000000 + node_set_count(&sched->known) / NODES_PER_MS;
    return committed ? E_OK : last_result;
}

static void answer(const struct scheduler_news_in *in, struct scheduler_news_out *out)
{
    static struct task_row rows[SCHEDULER_NEWS_ROWS_MAX / sizeof(struct task_row)];
    const uint32_t capacity = sizeof rows / sizeof rows[0];
    out->next = in->position;
    const uint32_t count = sched_changes(sched, in->node, in->fence, &out->next, rows, capacity);
    const struct sched_version *first = count ? sched_version(sched_find(sched, rows[0].job), rows[0].version) : NULL;
    out->more = count == capacity;
    ANSWER_ROWS(out, rows, count);
    out->spec = first ? (const void *)first->encoded : "";
    out->spec_length = first && first->bytes <= SCHEDULER_NEWS_SPEC_MAX ? first->bytes : 0;
}

static err_t keep_waiting(struct request *r, const struct scheduler_news_in *in)
{
    struct report *report = waiting_count < WAITING_MAX ? malloc(sizeof *report + in->news_length) : NULL;
    if (!report)
        return E_NO_MEMORY; /* the runner repeats it */
    *report = (struct report){.reply = request_keep(r), .in = *in};
    report->in.news = memcpy(report->news, in->news, in->news_length);
    *waiting_end = report;
    waiting_end = &report->next;
    if (!waiting_count++)
        timer_review();
    return REPLY_LATER;
}

/* True: the node may now take more tasks. */
static bool note_load(const struct scheduler_news_in *in)
{
    struct sched_load *load = &sched->loads[in->node - 1];
    const bool has_room = load->saturated > in->saturated || load->memory_bytes < in->memory_bytes;
    load->memory_bytes = in->memory_bytes;
    load->saturated = in->saturated;
    return has_room;
}

err_t handle_news(struct request *r, const struct scheduler_news_in *in, struct scheduler_news_out *out)
{
    err_t err = E_OK;
    if (!(r->badge & CLUSTER_MAY_SERVE))
        return E_NO_RIGHT;
    if (!node_number_is_valid(in->node))
        return E_INVALID;
    if (!sched_add_node(sched, in->node))
        return E_NO_MEMORY;
    if (note_load(in) || in->news_length) {
        if (waiting || now_ns() / 1000000 < next_pass_ms)
            return keep_waiting(r, in);
        change_begin();
        apply(in);
        err = commit_reports();
    }
    answer(in, out);
    return err;
}

uint64_t news_due_ms(void)
{
    return waiting ? next_pass_ms : UINT64_MAX;
}

void news_end_change(void)
{
    struct report *reports = waiting;
    waiting = NULL;
    waiting_end = &waiting;
    waiting_count = 0;
    for (const struct report *report = reports; report; report = report->next)
        apply(&report->in);
    err_t err;
    if (reports)
        err = commit_reports();
    else
        err = change_end();
    for (struct report *next; reports; reports = next) {
        struct scheduler_news_out out = {0};
        next = reports->next;
        answer(&reports->in, &out);
        scheduler_news_reply(reports->reply, err, &out);
        free(reports);
    }
}
