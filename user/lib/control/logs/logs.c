/* A job's output. Each round lists the attempts, both running and stored, and prints what is new in order of rank.
 *
 * A node releases output once it has stored it. So when a running attempt's node no longer has the next byte, the store
 * is scanned again before that counts as a gap. */
#include "log_reader.h"

#include <abi/move.h>
#include <errno.h>
#include <idl/jobs.h>
#include <jobs/store.h>

#define FOLLOW_MS 400u
#define READS_MAX 300u /* more than a node holds for a task, so that a fast writer cannot keep a round going */

/* ---- stored output ---- */

static int print_record(struct reader *r, struct cursor *cursor, struct segment *segment,
                        const struct log_record *record, long at)
{
    char text[LOG_RUN_MAX];
    uint64_t offset = record->offset;
    int error = 0;
    print_text(r, cursor, record->allocation, LOG_STDOUT, offset, "", 0);
    for (long end = at + record->bytes; at < end && !error && !ferror(r->lines.out);) {
        struct log_run run = {LOG_STDOUT, end - at < LOG_RUN_MAX ? (uint32_t)(end - at) : LOG_RUN_MAX};
        if (record->magic != LOG_FORMAT_1) {
            error = index_read(r, segment, at, text, LOG_RUN_HEADER);
            if (error)
                break;
            run = log_run_read(text);
            at += LOG_RUN_HEADER;
        }
        if (run.bytes > LOG_RUN_MAX || at + run.bytes > end)
            error = EBADMSG;
        else
            error = index_read(r, segment, at, text, run.bytes);
        if (!error)
            print_text(r, cursor, record->allocation, run.stream, offset, text, run.bytes);
        at += run.bytes;
        offset += run.bytes;
    }
    return error;
}

static void print_extent(struct reader *r, struct cursor *cursor, struct extent e, bool *has_last)
{
    struct log_record record;
    int error = 0;
    for (long at = e.from; at < e.to && !error; at += (long)sizeof record + record.bytes) {
        error = index_read(r, e.segment, at, &record, sizeof record);
        if (error)
            break;
        if (record.allocation != e.allocation || record.magic == LOG_RESUMED)
            continue;
        if (record.offset + record.bytes >= cursor->offset)
            error = print_record(r, cursor, e.segment, &record, at + (long)sizeof record);
        *has_last |= record.magic == LOG_LAST;
        cursor->open = record.magic == LOG_FORMAT_2 && !*has_last;
    }
    if (error) {
        print_gap(r, cursor, "cannot read its log: %s", strerror(error));
        cursor->open = false;
    }
}

/* The offset after an extent's text. After an error it is too low, and printing will report that. */
static uint64_t extent_end(struct reader *r, struct extent e)
{
    struct log_record record, last = {0};
    uint8_t header[LOG_RUN_HEADER];
    long content = 0;
    for (long at = e.from; at < e.to && !index_read(r, e.segment, at, &record, sizeof record);
         at += (long)sizeof record + record.bytes) {
        if (record.allocation == e.allocation && record.magic != LOG_RESUMED) {
            last = record;
            content = at + (long)sizeof record;
        }
    }
    if (last.magic == LOG_FORMAT_1)
        return last.offset + last.bytes;
    for (long at = content; at < content + last.bytes && !index_read(r, e.segment, at, header, sizeof header);) {
        last.offset += log_run_read(header).bytes;
        at += LOG_RUN_HEADER + log_run_read(header).bytes;
    }
    return last.offset;
}

static void scan(struct reader *r)
{
    int error = index_scan(r);
    if (error == EACCES)
        r->denied = true;
    else if (error && (!r->query->follow || control_job_is_finished(&r->job.row)))
        print_gap(r, NULL, "cannot read the logs in " STORE_MOUNT ": %s", strerror(error));
}

static int compare(const void *left, const void *right)
{
    const struct extent *a = left, *b = right;
    if (a->rank != b->rank)
        return a->rank < b->rank ? -1 : 1;
    if (a->allocation != b->allocation)
        return a->allocation < b->allocation ? -1 : 1;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

/* Prints what an attempt has stored since the round began. */
static void catch_up(struct reader *r, struct cursor *cursor, uint32_t allocation, bool *has_last)
{
    scan(r);
    qsort(r->extents + r->sorted, r->count - r->sorted, sizeof r->extents[0], compare);
    for (size_t i = r->sorted; i < r->count; i++)
        if (r->extents[i].allocation == allocation)
            print_extent(r, cursor, r->extents[i], has_last);
}

/* ---- output that is still on its node ---- */

struct live {
    uint64_t start;
    uint32_t bytes;
    bool more;
    char runs[LOG_RUN_HEADER + JOBS_RUNS_RUNS_MAX];
};

static err_t read_live(struct reader *r, handle_t server, uint32_t allocation, uint64_t offset, struct live *l)
{
    struct control *c = r->control;
    return jobs_runs(server, deadline_in(c, CALL_MS), r->job.row.id, allocation, offset, c->cluster, &l->start,
                     &l->more, l->runs, JOBS_RUNS_RUNS_MAX, &l->bytes);
}

static err_t print_live(struct reader *r, handle_t server, struct cursor *cursor, uint32_t allocation, bool *has_last)
{
    struct live l = {.more = true};
    for (uint32_t reads = 0; l.more && reads < READS_MAX; reads++) {
        err_t err = read_live(r, server, allocation, cursor->offset, &l);
        bool has_ended = err == E_NOT_FOUND; /* or has not begun; the next round of a follower sees to it */
        const bool is_due = has_ended ? !r->query->follow : !err && l.start > cursor->offset;
        if (is_due)
            catch_up(r, cursor, allocation, has_last);
        if (err)
            return has_ended ? E_OK : err;
        for (uint32_t at = 0; at + LOG_RUN_HEADER <= l.bytes;) {
            struct log_run run = log_run_read(l.runs + at);
            at += LOG_RUN_HEADER;
            if (run.bytes > LOG_RUN_MAX || at + run.bytes > l.bytes)
                return E_BAD_MESSAGE;
            print_text(r, cursor, allocation, run.stream, l.start, l.runs + at, run.bytes);
            at += run.bytes;
            l.start += run.bytes;
        }
    }
    return E_OK;
}

static void print_running(struct reader *r, struct cursor *cursor, struct extent e, bool *has_last)
{
    handle_t server;
    if (node_set_has(&r->silent_nodes, e.node))
        return;
    err_t err = cluster_jobs_server(r->control->cluster, deadline_in(r->control, CALL_MS), e.node, &server);
    if (!err) {
        err = print_live(r, server, cursor, e.allocation, has_last);
        os_handle_close(server);
    }
    r->denied |= err == E_NO_RIGHT;
    if (!err || r->denied)
        return;
    node_set_add(&r->silent_nodes, e.node);
    if (!r->query->follow)
        print_gap(r, NULL, "node %u does not answer; the last output of its running tasks is missing", e.node);
}

/* ---- rounds ---- */

static void note_task(const struct task_row *task, void *context)
{
    struct reader *r = context;
    if (task->allocation > r->newest_listed)
        r->newest_listed = task->allocation;
    const bool may_lack_resumption =
        task->flags & TASK_RESUMING || (task->state == TASK_PLACED && task->cause == TASK_MOVED);
    if (task->state == TASK_PLACED || task->state == TASK_RUNNING)
        index_add(r, &(struct extent){task->rank,
                                      task->allocation,
                                      UINT64_MAX,
                                      NULL,
                                      {.node = task->node, .may_lack_resumption = may_lack_resumption},
                                      0});
    r->rank_was_lost |= task->rank == r->query->rank && task->state == TASK_ENDED && task->cause == EXIT_NODE_LOST;
}

static struct cursor *follow_cursor(struct reader *r, size_t allocation)
{
    if (allocation >= r->cursor_count) {
        size_t count = allocation + allocation / 2 + 1;
        struct cursor *cursors = realloc(r->cursors, count * sizeof *cursors);
        r->out_of_memory |= !cursors;
        if (!cursors)
            return NULL;
        memset(cursors + r->cursor_count, 0, (count - r->cursor_count) * sizeof *cursors);
        r->cursors = cursors;
        r->cursor_count = count;
    }
    return &r->cursors[allocation];
}

static void end_attempt(struct reader *r, struct cursor *cursor, uint32_t allocation)
{
    print_held(r, cursor, allocation);
    if (cursor->open && !(cursor->is_cut && cursor->offset >= cursor->end))
        print_gap(r, cursor, "the end of its output is missing: its node was lost, or could not store it");
    cursor->open = false;
}

/* Where the rank's latest allocation leaves the one of extent `first`. Allocation 0: it does not continue that one. */
static struct log_resumption resumption_of(const struct reader *r, size_t first)
{
    size_t last = first;
    while (r->resumptions && last + 1 < r->sorted && r->extents[last + 1].rank == r->extents[first].rank)
        last++;
    struct log_resumption from = index_resumption(r, r->extents[last].allocation);
    while (from.allocation > r->extents[first].allocation)
        from = index_resumption(r, from.allocation);
    return from.allocation == r->extents[first].allocation ? from : (struct log_resumption){0};
}

/* The extents from `first` up to `end` are those of one allocation. */
static void print_attempt(struct reader *r, size_t first, size_t end, bool is_shown)
{
    const struct extent last = r->extents[end - 1];
    struct cursor own = {0}, *cursor = r->query->follow ? follow_cursor(r, last.allocation) : &own;
    bool has_last = false;
    const struct log_resumption cut = resumption_of(r, first);
    if (!cursor)
        return;
    cursor->skipped |= !is_shown && !cut.allocation;
    if (cursor->skipped)
        return;
    if (!cut.allocation && index_next_origin(r, last.rank, last.allocation) < last.allocation) { /* it was undone */
        cursor->open = false;
        return;
    }
    cursor->is_cut = cut.allocation;
    cursor->end = cut.offset;
    cursor->rank = last.rank;
    size_t stored = end - first - !last.segment;
    if (r->query->tail_bytes && stored && !r->rounds) {
        uint64_t bytes = cursor->is_cut ? cursor->end : extent_end(r, r->extents[first + stored - 1]);
        cursor->offset = bytes > r->query->tail_bytes ? bytes - r->query->tail_bytes : 0;
    }
    for (size_t i = first; i < end && r->extents[i].segment; i++)
        print_extent(r, cursor, r->extents[i], &has_last);
    if (!last.segment && !has_last)
        print_running(r, cursor, last, &has_last);
    /* An attempt that is newer than the list of tasks may be running too. */
    bool may_run = !control_job_is_finished(&r->job.row) && (!last.segment || last.allocation > r->newest_listed);
    if (!r->query->follow && may_run)
        cursor->open = false;
    if (has_last || !r->query->follow)
        end_attempt(r, cursor, last.allocation);
}

/* Only the first record of a resuming allocation tells which output it continues. Until then it would hide that. */
static void drop_unstored_resumptions(struct reader *r)
{
    size_t kept = 0;
    for (size_t i = 0; i < r->count; i++) {
        const struct extent e = r->extents[i];
        if (e.segment || !e.may_lack_resumption || (kept && r->extents[kept - 1].allocation == e.allocation))
            r->extents[kept++] = e;
    }
    r->count = kept;
}

static err_t print_round(struct reader *r, bool all)
{
    if (r->sorted)
        memmove(r->extents, r->extents + r->sorted, (r->count -= r->sorted) * sizeof r->extents[0]);
    r->silent_nodes = (struct node_set){0};
    err_t err = E_OK;
    if (r->job.in_tables)
        err = table_tasks_each(r->control, r->job.row.id, note_task, r);
    if (err && err != E_NOT_FOUND)
        return err;
    scan(r);
    if (r->count)
        qsort(r->extents, r->count, sizeof r->extents[0], compare);
    drop_unstored_resumptions(r);
    if (!all)
        attempts_drop_superseded(r);
    r->sorted = r->count;
    for (size_t first = 0, end; first < r->sorted && !ferror(r->lines.out) && !r->denied; first = end) {
        for (end = first + 1; end < r->sorted && r->extents[end].allocation == r->extents[first].allocation;)
            end++;
        bool is_latest = end == r->sorted || r->extents[end].rank != r->extents[first].rank;
        print_attempt(r, first, end, all || is_latest || !r->extents[end - 1].segment);
    }
    index_close_files(r);
    if (r->denied)
        return control_fail(r->control, E_NO_RIGHT, "permission denied: job %llu belongs to another owner",
                            (unsigned long long)r->job.row.id);
    if (r->out_of_memory)
        return control_fail(r->control, E_NO_MEMORY, "out of memory");
    return E_OK;
}

static err_t print_rounds(struct reader *r)
{
    err_t err = control_summary_refresh(r->control, &r->job);
    if (!err)
        log_files_open(r);
    for (; !err; r->rounds++) {
        err = log_files_print(r);
        if (!err)
            err = print_round(r, r->query->all || r->rounds);
        if (err || !r->query->follow || control_job_is_finished(&r->job.row) || fflush(r->lines.out) != 0)
            break;
        err = control_job_refresh(r->control, &r->job.row, FOLLOW_MS);
    }
    for (uint32_t i = 0; i < r->cursor_count; i++) {
        r->cursors[i].open &= !err && control_job_is_finished(&r->job.row);
        end_attempt(r, &r->cursors[i], i);
    }
    return err;
}

struct losses {
    const struct reader *reader;
    uint32_t count;
};

static void count_if_lost(const struct task_attempt *attempt, void *context)
{
    struct losses *l = context;
    if (attempt->cause == EXIT_NODE_LOST &&
        index_next_origin(l->reader, attempt->rank, attempt->allocation) > attempt->allocation)
        l->count++;
}

/* An attempt that was lost and then repeated may have stored nothing. Only the history knows of it. */
static uint32_t lost_attempts(struct reader *r)
{
    struct losses losses = {r, 0};
    if (r->query->all && !r->incomplete && r->job.allocations > r->job.ranks_begun)
        (void)control_attempts_each(r->control, &r->job, r->query->rank, count_if_lost, &losses);
    return losses.count;
}

err_t control_job_logs(struct control *c, const struct job_row *job, const struct control_log_query *query, FILE *out)
{
    struct reader r = {.control = c, .query = query, .job.row = *job, .lines.out = out};
    if (query->rank != CONTROL_ALL_RANKS && query->rank >= job->count)
        return control_fail(c, E_INVALID, "%s has no rank %u: it has %u tasks", job->name, query->rank, job->count);
    err_t err = print_rounds(&r);
    if (!err && r.trimmed && !r.incomplete && !query->tail_bytes && (query->all || control_job_is_finished(&r.job.row)))
        print_gap(&r, NULL, "earlier output was removed: a service keeps only its newest");
    if (!err && r.job.row.logs_lost)
        print_gap(&r, NULL, "the output of %u attempts could not be stored whole; their nodes' logs say why",
                  r.job.row.logs_lost);
    if (!err && ((query->rank == CONTROL_ALL_RANKS ? r.job.row.lost : r.rank_was_lost) || lost_attempts(&r)))
        print_gap(&r, NULL, "tasks were lost with their nodes; the last seconds of their output may be missing");
    for (struct segment *next; r.segments; r.segments = next) {
        next = r.segments->next;
        free(r.segments);
    }
    log_files_close(&r);
    free(r.extents);
    free(r.cursors);
    free(r.resumptions);
    if (err || !r.incomplete)
        return err;
    return control_fail(c, E_IO, "the output is incomplete");
}
