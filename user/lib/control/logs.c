/* A job's output. Each round lists the attempts, both stored and running, and prints what is new in order of rank. */
#include <cli/lines.h>
#include <errno.h>
#include <idl/jobs.h>
#include <jobs/store.h>
#include <sys/stat.h>

#include "private.h"

#define FOLLOW_MS 400u

struct segment {
    struct segment *next;
    FILE *file; /* open during a round */
    long scanned;
    char path[];
};

struct attempt {
    struct store_log_record record;
    const struct segment *segment; /* NULL: it is running */
    long offset;
    uint32_t node;
};

/* How much of a rank's output has been printed. */
struct cursor {
    uint64_t offset;
    uint32_t allocation;
};

struct reader {
    struct control *control;
    const struct control_log_query *query;
    struct job_row job;
    struct segment *segments;
    struct attempt *attempts;
    struct cursor *cursors;
    size_t count, capacity, cursor_count;
    struct lines lines;
    bool moved; /* a task ended during the round, so its log is in the store now */
    bool incomplete, out_of_memory;
};

#define MISSING(r, ...) ((r)->incomplete = true, control_warn((r)->control, __VA_ARGS__))

/* As realloc(), and notes a failure. */
static void *resize(struct reader *r, void *block, size_t bytes)
{
    block = realloc(block, bytes);
    r->out_of_memory |= !block;
    return block;
}

static void add_attempt(struct reader *r, const struct attempt *attempt)
{
    if (r->query->rank != CONTROL_ALL_RANKS && r->query->rank != attempt->record.rank)
        return;
    if (r->count == r->capacity) {
        struct attempt *grown = resize(r, r->attempts, (r->capacity * 2 + 64) * sizeof *attempt);
        if (!grown)
            return;
        r->attempts = grown;
        r->capacity = r->capacity * 2 + 64;
    }
    r->attempts[r->count++] = *attempt;
}

static void add_running(const struct task_row *task, void *r)
{
    if (task->state == TASK_PLACED || task->state == TASK_RUNNING)
        add_attempt(
            r, &(struct attempt){.record = {.rank = task->rank, .allocation = task->allocation}, .node = task->node});
}

static struct segment *segment_at(struct reader *r, const char *path)
{
    for (struct segment *known = r->segments; known; known = known->next)
        if (strcmp(known->path, path) == 0)
            return known;
    struct segment *segment = resize(r, NULL, sizeof *segment + strlen(path) + 1);
    if (!segment)
        return NULL;
    *segment = (struct segment){.next = r->segments};
    memcpy(segment->path, path, strlen(path) + 1);
    return r->segments = segment;
}

/* A partial record at the end is being written, or was written again to another segment. */
static int add_stored(const char *path, void *r)
{
    struct segment *segment = segment_at(r, path);
    if (!segment)
        return ENOMEM;
    struct attempt a = {.segment = segment};
    struct stat status;
    FILE *file = segment->file = fopen(path, "r");
    if (!file || fstat(fileno(file), &status) != 0)
        return errno;
    while (fseek(file, segment->scanned, SEEK_SET) == 0 && fread(&a.record, sizeof a.record, 1, file) == 1) {
        a.offset = segment->scanned + (long)sizeof a.record;
        if (a.record.magic != STORE_LOG_MAGIC || a.record.rank >= JOB_TASKS_MAX)
            return EBADMSG;
        if (a.offset + a.record.bytes > status.st_size)
            break;
        segment->scanned = a.offset + a.record.bytes;
        add_attempt(r, &a);
    }
    return ferror(file) ? errno : 0;
}

static struct cursor *cursor_of(struct reader *r, size_t rank)
{
    if (rank >= r->cursor_count) {
        size_t count = rank * 2 + 1;
        struct cursor *grown = resize(r, r->cursors, count * sizeof r->cursors[0]);
        if (!grown)
            return NULL;
        r->cursors = grown;
        memset(r->cursors + r->cursor_count, 0, (count - r->cursor_count) * sizeof r->cursors[0]);
        r->cursor_count = count;
    }
    return &r->cursors[rank];
}

static void print(struct reader *r, uint32_t rank, uint64_t start, const char *bytes, size_t count)
{
    struct cursor *cursor = &r->cursors[rank];
    struct json j = {.out = r->lines.out};
    char label[12] = "";
    if (start > cursor->offset)
        control_warn(r->control,
                     "rank %u: %llu bytes were dropped because the log is limited; write large results to " STORE_MOUNT,
                     rank, (unsigned long long)(start - cursor->offset));
    cursor->offset = start + count;
    if (r->query->label)
        snprintf(label, sizeof label, "%u", rank);
    if (!r->query->json) {
        lines_write(&r->lines, cursor->allocation, label, bytes, count);
    } else if (count) {
        json_object(&j, NULL);
        json_uint(&j, "rank", rank);
        json_uint(&j, "offset", start);
        json_text(&j, "text", bytes, count);
        json_end(&j);
    }
}

static void print_stored(struct reader *r, const struct attempt *a, const struct cursor *cursor)
{
    uint64_t skip = cursor->offset > a->record.dropped ? cursor->offset - a->record.dropped : 0;
    if (skip >= a->record.bytes)
        return;
    size_t count = a->record.bytes - skip;
    char *bytes = resize(r, NULL, count);
    if (!bytes)
        return;
    if (fseek(a->segment->file, a->offset + (long)skip, SEEK_SET) == 0 && fread(bytes, count, 1, a->segment->file) == 1)
        print(r, a->record.rank, a->record.dropped + skip, bytes, count);
    else
        MISSING(r, "rank %u: cannot read its log: %s", a->record.rank, strerror(errno));
    free(bytes);
}

static err_t read_running(struct reader *r, handle_t server, const struct attempt *a, const struct cursor *cursor)
{
    enum { READS_MAX = 300 }; /* more than a full log, so that a fast writer cannot keep this going */
    char bytes[JOBS_OUTPUT_DATA_MAX];
    uint64_t start;
    for (uint32_t reads = 0, count = sizeof bytes; count == sizeof bytes && reads < READS_MAX; reads++) {
        err_t err = jobs_output(server, deadline_in(r->control, CALL_MS), r->job.id, a->record.allocation,
                                cursor->offset, r->control->cluster, &start, bytes, sizeof bytes, &count);
        if (err)
            return err;
        size_t complete = lines_complete(bytes, count);
        bool by_lines = count == sizeof bytes ? complete > sizeof bytes - 256 : r->query->follow && r->job.count > 1;
        print(r, a->record.rank, start, bytes, by_lines ? complete : count);
    }
    return E_OK;
}

static void print_running(struct reader *r, const struct attempt *a, const struct cursor *cursor,
                          uint64_t *silent_nodes)
{
    handle_t server;
    if (*silent_nodes & sched_node_bit(a->node))
        return;
    err_t err = cluster_jobs_server(r->control->cluster, deadline_in(r->control, CALL_MS), a->node, &server);
    if (!err) {
        err = read_running(r, server, a, cursor);
        os_handle_close(server);
    }
    r->moved |= err == E_NOT_FOUND;
    if (!err || err == E_NOT_FOUND)
        return;
    *silent_nodes |= sched_node_bit(a->node);
    if (!r->query->follow)
        MISSING(r, "node %u does not answer; the output of its running tasks is missing", a->node);
}

/* By rank, then by attempt; the stored log of an attempt comes last, since it is complete. */
static uint64_t sort_key(const struct attempt *a)
{
    return (uint64_t)a->record.rank << 33 | (uint64_t)a->record.allocation << 1 | (a->segment != NULL);
}

static int compare(const void *a, const void *b)
{
    return (sort_key(a) > sort_key(b)) - (sort_key(a) < sort_key(b));
}

static void print_attempts(struct reader *r, bool all)
{
    uint64_t silent_nodes = 0;
    qsort(r->attempts, r->count, sizeof r->attempts[0], compare);
    for (const struct attempt *a = r->attempts, *end = a + r->count; a < end && !ferror(r->lines.out); a++) {
        struct cursor *cursor = cursor_of(r, a->record.rank);
        if (!cursor)
            return;
        if ((!all && a + 1 < end && a[1].record.rank == a->record.rank) || a->record.allocation < cursor->allocation)
            continue;
        if (a->record.allocation > cursor->allocation)
            *cursor = (struct cursor){.allocation = a->record.allocation};
        if (a->segment)
            print_stored(r, a, cursor);
        else
            print_running(r, a, cursor, &silent_nodes);
    }
}

static err_t print_round(struct reader *r, uint64_t token, bool all)
{
    r->count = 0;
    r->moved = false;
    err_t err = control_tasks_each(r->control, r->job.id, add_running, r);
    int error = err ? 0 : store_log_segments(r->job.id, token, add_stored, r);
    if (error && (!r->query->follow || control_job_is_finished(&r->job)))
        MISSING(r, "cannot read the logs in " STORE_MOUNT ": %s", strerror(error));
    if (r->count)
        print_attempts(r, all);
    for (struct segment *segment = r->segments; segment; segment = segment->next) {
        if (segment->file)
            fclose(segment->file);
        segment->file = NULL;
    }
    return err;
}

static err_t print_rounds(struct reader *r)
{
    struct control_spec stored;
    err_t err = control_job_spec(r->control, r->job.id, &stored);
    for (bool first = true; !err; first = false) {
        err = print_round(r, stored.spec.token, r->query->all || !first);
        if (r->out_of_memory)
            return control_fail(r->control, E_NO_MEMORY, "out of memory");
        bool again = !control_job_is_finished(&r->job) && (r->query->follow || (first && r->moved));
        if (err || !again || (r->query->follow && fflush(r->lines.out) != 0))
            break;
        err = control_job_refresh(r->control, &r->job, r->query->follow ? FOLLOW_MS : 0);
    }
    return err;
}

err_t control_job_logs(struct control *c, const struct job_row *job, const struct control_log_query *query, FILE *out)
{
    struct reader r = {.control = c, .query = query, .job = *job, .lines.out = out};
    if (query->rank != CONTROL_ALL_RANKS && query->rank >= job->count)
        return control_fail(c, E_INVALID, "%s has no rank %u: it has %u tasks", job->name, query->rank, job->count);
    err_t err = print_rounds(&r);
    if (r.job.logs_lost)
        MISSING(&r, "the output of %u attempts could not be stored; their nodes' logs say why", r.job.logs_lost);
    for (struct segment *next; r.segments; r.segments = next) {
        next = r.segments->next;
        free(r.segments);
    }
    free(r.attempts);
    free(r.cursors);
    return err || !r.incomplete ? err : control_fail(c, E_IO, "the output is incomplete");
}
