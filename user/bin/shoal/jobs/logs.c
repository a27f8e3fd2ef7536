/* job logs. Each round lists the attempts, both stored and running, and prints what is new in order of rank. */
#include <errno.h>
#include <idl/jobs.h>
#include <jobs/store.h>
#include <sys/stat.h>

#include "jobs.h"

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

static struct {
    const struct job_flags *flags;
    struct job_row job;
    struct segment *segments;
    struct attempt *attempts;
    struct cursor *cursors;
    size_t count, capacity, cursor_count;
    struct lines lines;
    bool moved; /* a task ended during the round, so its log is in the store now */
    int status;
} logs;

static void add_attempt(const struct attempt *attempt)
{
    if (logs.flags->rank != UINT32_MAX && logs.flags->rank != attempt->record.rank)
        return;
    if (logs.count == logs.capacity) {
        logs.capacity = logs.capacity * 2 + 64;
        logs.attempts = resize(logs.attempts, logs.capacity * sizeof *attempt);
    }
    logs.attempts[logs.count++] = *attempt;
}

static void add_running(const struct task_row *task, void *context)
{
    if (task->state == TASK_PLACED || task->state == TASK_RUNNING)
        add_attempt(
            &(struct attempt){.record = {.rank = task->rank, .allocation = task->allocation}, .node = task->node});
}

static struct segment *segment_at(const char *path)
{
    for (struct segment *known = logs.segments; known; known = known->next)
        if (strcmp(known->path, path) == 0)
            return known;
    struct segment *segment = resize(NULL, sizeof *segment + strlen(path) + 1);
    *segment = (struct segment){.next = logs.segments};
    memcpy(segment->path, path, strlen(path) + 1);
    return logs.segments = segment;
}

/* A partial record at the end is being written, or was written again to another segment. */
static int add_stored(const char *path, void *context)
{
    struct segment *segment = segment_at(path);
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
        add_attempt(&a);
    }
    return ferror(file) ? errno : 0;
}

static struct cursor *cursor_of(size_t rank)
{
    if (rank >= logs.cursor_count) {
        size_t count = rank * 2 + 1;
        logs.cursors = resize(logs.cursors, count * sizeof logs.cursors[0]);
        memset(logs.cursors + logs.cursor_count, 0, (count - logs.cursor_count) * sizeof logs.cursors[0]);
        logs.cursor_count = count;
    }
    return &logs.cursors[rank];
}

static void print(uint32_t rank, uint64_t start, const char *bytes, size_t count)
{
    struct cursor *cursor = cursor_of(rank);
    struct json j = {.out = stdout};
    char label[12] = "";
    if (start > cursor->offset)
        fail("rank %u: %llu bytes were dropped because the log is limited; write large results to " STORE_MOUNT, rank,
             (unsigned long long)(start - cursor->offset));
    cursor->offset = start + count;
    if (logs.flags->label)
        snprintf(label, sizeof label, "%u", rank);
    if (!logs.flags->json) {
        lines_write(&logs.lines, cursor->allocation, label, bytes, count);
    } else if (count) {
        json_object(&j, NULL);
        json_uint(&j, "rank", rank);
        json_uint(&j, "offset", start);
        json_text(&j, "text", bytes, count);
        json_end(&j);
    }
}

static void print_stored(const struct attempt *a, const struct cursor *cursor)
{
    uint64_t skip = cursor->offset > a->record.dropped ? cursor->offset - a->record.dropped : 0;
    if (skip >= a->record.bytes)
        return;
    size_t count = a->record.bytes - skip;
    char *bytes = resize(NULL, count);
    if (fseek(a->segment->file, a->offset + (long)skip, SEEK_SET) == 0 && fread(bytes, count, 1, a->segment->file) == 1)
        print(a->record.rank, a->record.dropped + skip, bytes, count);
    else
        logs.status = fail("rank %u: cannot read its log: %s", a->record.rank, strerror(errno));
    free(bytes);
}

static err_t read_running(handle_t server, const struct attempt *a, const struct cursor *cursor)
{
    enum { READS_MAX = 300 }; /* more than a full log, so that a fast writer cannot keep this going */
    char bytes[JOBS_OUTPUT_DATA_MAX];
    uint64_t start;
    for (uint32_t reads = 0, count = sizeof bytes; count == sizeof bytes && reads < READS_MAX; reads++) {
        err_t err = jobs_output(server, os_deadline_ms(CALL_MS), logs.job.id, a->record.allocation, cursor->offset,
                                os_startup_handle(STARTUP_CLUSTER), &start, bytes, sizeof bytes, &count);
        if (err)
            return err;
        size_t complete = lines_complete(bytes, count);
        bool by_lines =
            count == sizeof bytes ? complete > sizeof bytes - 256 : logs.flags->follow && logs.job.count > 1;
        print(a->record.rank, start, bytes, by_lines ? complete : count);
    }
    return E_OK;
}

static void print_running(const struct attempt *a, const struct cursor *cursor, uint64_t *silent_nodes)
{
    handle_t server;
    if (*silent_nodes & sched_node_bit(a->node))
        return;
    err_t err = cluster_jobs_server(os_startup_handle(STARTUP_CLUSTER), os_deadline_ms(CALL_MS), a->node, &server);
    if (!err) {
        err = read_running(server, a, cursor);
        os_handle_close(server);
    }
    logs.moved |= err == E_NOT_FOUND;
    if (!err || err == E_NOT_FOUND)
        return;
    *silent_nodes |= sched_node_bit(a->node);
    if (!logs.flags->follow)
        logs.status = fail("node %u does not answer; the output of its running tasks is missing", a->node);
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

static void print_attempts(bool all)
{
    uint64_t silent_nodes = 0;
    qsort(logs.attempts, logs.count, sizeof logs.attempts[0], compare);
    for (const struct attempt *a = logs.attempts, *end = a + logs.count; a < end && !ferror(stdout); a++) {
        struct cursor *cursor = cursor_of(a->record.rank);
        if ((!all && a + 1 < end && a[1].record.rank == a->record.rank) || a->record.allocation < cursor->allocation)
            continue;
        if (a->record.allocation > cursor->allocation)
            *cursor = (struct cursor){.allocation = a->record.allocation};
        if (a->segment)
            print_stored(a, cursor);
        else
            print_running(a, cursor, &silent_nodes);
    }
}

static err_t print_round(uint64_t token, bool all)
{
    logs.count = 0;
    logs.moved = false;
    err_t err = each_task(logs.job.id, add_running, NULL);
    int error = err ? 0 : store_log_segments(logs.job.id, token, add_stored, NULL);
    if (error && (!logs.flags->follow || job_is_finished(&logs.job)))
        logs.status = fail("cannot read the logs in " STORE_MOUNT ": %s", strerror(error));
    if (logs.count)
        print_attempts(all);
    for (struct segment *segment = logs.segments; segment; segment = segment->next) {
        if (segment->file)
            fclose(segment->file);
        segment->file = NULL;
    }
    return err;
}

int job_logs(const struct job_flags *flags, char **words)
{
    struct sched_spec spec;
    logs.flags = flags;
    logs.lines.out = stdout;
    int status = job_lookup(words[0], &logs.job);
    if (status)
        return status;
    if (flags->rank != UINT32_MAX && flags->rank >= logs.job.count)
        return fail("%s has no rank %u: it has %u tasks", words[0], flags->rank, logs.job.count), STATUS_USAGE;
    err_t err = job_spec(logs.job.id, &spec);
    for (bool first = true; !err; first = false) {
        err = print_round(spec.token, flags->all || !first);
        if (err || fflush(stdout) != 0 || job_is_finished(&logs.job) || !(flags->follow || (first && logs.moved)))
            break;
        err = job_refresh(&logs.job, flags->follow ? FOLLOW_MS : 0);
    }
    if (logs.job.logs_lost)
        logs.status =
            fail("the output of %u attempts could not be stored; their nodes' logs say why", logs.job.logs_lost);
    return err ? client_fail(err) : logs.status;
}
