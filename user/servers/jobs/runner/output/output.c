/* The output of running tasks, until archive.c has stored it. A task whose buffer is full waits. If archive.c allows
 * it, the oldest output is dropped instead, which the log's offsets show.
 *
 * The buffer holds whole runs of <jobs/log.h>, whose text is the output from `start` to `end`. Only the last run grows,
 * and not after the archive has copied it, so what was stored always ends between two runs. */
#include <base/assert.h>
#include <fcntl.h>
#include <os/capture.h>
#include <stdarg.h>
#include <unistd.h>

#include "runner/runner.h"

#define OUTPUT_MIN      4096u
#define OUTPUT_BATCH    (128u << 10) /* is stored at once */
#define OUTPUT_DELAY_MS 2000u        /* less waits this long */
#define OUTPUT_MAX      (448u << 10) /* the write that fills it may add 64 KiB */
#define NODE_OUTPUT_MAX (8u << 20)
#define COPY_MAX        (1u << 20)
#define COPIES_MAX      128u
#define COPIED_MAX      (2u << 20)

static uint32_t node_bytes; /* the capacity of all buffers */

static bool is_full(const struct output *o)
{
    return o->used >= (node_bytes < NODE_OUTPUT_MAX ? OUTPUT_MAX : OUTPUT_MIN);
}

static bool make_room(struct output *o, uint32_t bytes)
{
    uint32_t capacity = o->capacity ? o->capacity : OUTPUT_MIN;
    while (capacity - o->used < bytes)
        capacity += capacity < OUTPUT_BATCH ? capacity : OUTPUT_BATCH;
    char *runs = capacity == o->capacity ? o->runs : realloc(o->runs, capacity);
    if (!runs)
        return false;
    node_bytes += capacity - o->capacity;
    o->runs = runs;
    o->capacity = capacity;
    return true;
}

/* Where the first run starts that ends after `offset`. *start_out: its offset. */
static uint32_t find_run(const struct output *o, uint64_t offset, uint64_t *start_out)
{
    uint32_t at = 0;
    *start_out = o->start;
    while (at < o->used) {
        const struct log_run run = log_run_read(o->runs + at);
        if (*start_out + run.bytes > offset)
            break;
        *start_out += run.bytes;
        at += LOG_RUN_HEADER + run.bytes;
    }
    return at;
}

void output_release(struct output *o, uint64_t offset)
{
    uint32_t count = find_run(o, offset, &o->start);
    ASSERT_LOCKED();
    ASSERT(count <= o->used && o->start <= o->end && (count == o->used) == (o->start == o->end));
    o->used -= count;
    o->open_run = 0;
    if (o->used) {
        memmove(o->runs, o->runs + count, o->used);
        return;
    }
    ASSERT(node_bytes >= o->capacity);
    node_bytes -= o->capacity;
    free(o->runs);
    o->runs = NULL;
    o->capacity = 0;
}

void output_schedule(struct output *o)
{
    if (o->used && !o->is_held)
        archive_by(o, os_deadline_ms(o->used >= OUTPUT_BATCH ? 0 : OUTPUT_DELAY_MS));
}

static err_t append(struct task *task, enum log_stream stream, const char *bytes, uint32_t count)
{
    struct output *o = &task->output;
    if (archive_may_drop(task) && is_full(o))
        archive_drop(task, o->start + (o->end - o->start) / 2 + LOG_RUN_MAX);
    if (!make_room(o, count + LOG_RUN_HEADER * (count / LOG_RUN_MAX + 2)))
        return E_FULL;
    for (uint32_t part; count; bytes += part, count -= part) {
        struct log_run run = o->open_run ? log_run_read(o->runs + o->open_run - 1) : (struct log_run){0};
        if (!o->open_run || run.stream != stream || run.bytes == LOG_RUN_MAX) {
            run = (struct log_run){stream, 0};
            o->open_run = o->used + 1;
            o->used += LOG_RUN_HEADER;
        }
        part = count < LOG_RUN_MAX - run.bytes ? count : LOG_RUN_MAX - run.bytes;
        run.bytes += part;
        ASSERT(o->used + part <= o->capacity);
        log_run_write(o->runs + o->open_run - 1, run);
        memcpy(o->runs + o->used, bytes, part);
        o->used += part;
        o->end += part;
    }
    output_schedule(o);
    return E_OK;
}

/* ---- small jobs also write the start of their output to /tmp/job-ID.RANK; the oldest copies are removed ---- */

static struct copy {
    char path[40];
    uint32_t bytes;
} copies[COPIES_MAX];
static uint32_t copy_count, copied_bytes;

static struct copy *copy_find(const char *path)
{
    for (uint32_t i = copy_count; i--;)
        if (strcmp(copies[i].path, path) == 0)
            return &copies[i];
    return NULL;
}

static void write_copy(const struct task *task, bool first, const char *bytes, uint32_t count)
{
    const struct task_row *row = &task->row;
    struct copy fresh = {0};
    snprintf(fresh.path, sizeof fresh.path, TMP_MOUNT "/job-%llu.%u", (unsigned long long)row->job, row->rank);
    while (copy_count == COPIES_MAX || copied_bytes > COPIED_MAX) {
        unlink(copies[0].path);
        copied_bytes -= copies[0].bytes;
        memmove(copies, copies + 1, --copy_count * sizeof copies[0]);
    }
    if (first && !copy_find(fresh.path))
        copies[copy_count++] = fresh;
    struct copy *copy = copy_find(fresh.path);
    int fd = copy && copy->bytes < COPY_MAX ? open(copy->path, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW, 0640) : -1;
    if (fd < 0)
        return;
    if ((!first || !store_restrict(fd, cluster_user(task->job->spec.classes))) && write(fd, bytes, count) > 0) {
        copy->bytes += count;
        copied_bytes += count;
    }
    close(fd);
}

/* ---- requests ---- */

/* NULL: the task has ended. */
static struct task *writer_of(uint64_t badge)
{
    ASSERT_LOCKED();
    struct task *task = runner.tasks;
    while (task && task->badge != badge - badge % BADGE_STEP)
        task = task->next;
    return task && !task->output.closed ? task : NULL;
}

bool output_is_full(uint64_t badge)
{
    os_mutex_lock(&runner.lock);
    struct task *task = writer_of(badge);
    bool full = task && !archive_may_drop(task) && is_full(&task->output);
    if (full)
        archive_by(&task->output, now_ns());
    os_mutex_unlock(&runner.lock);
    return full;
}

err_t output_write(uint64_t badge, const char *bytes, uint32_t count)
{
    if (badge == BADGE_DISCARDS || !count)
        return E_OK;
    os_mutex_lock(&runner.lock);
    struct task *task = writer_of(badge);
    bool first = task && !task->output.end;
    err_t err = E_PIPE;
    if (task)
        err = append(task, badge % BADGE_STEP, bytes, count);
    if (!err && task->row.count <= SCHED_SMALL_JOB)
        write_copy(task, first, bytes, count);
    os_mutex_unlock(&runner.lock);
    return err;
}

err_t output_save(struct request *r, const struct capture_save_in *in, struct capture_save_out *out)
{
    os_mutex_lock(&runner.lock);
    const struct task *task = writer_of(r->badge);
    out->next = task ? task->output.end : 0;
    os_mutex_unlock(&runner.lock);
    if (!capture_is_permitted(in->authority))
        return E_NO_RIGHT;
    return task ? E_OK : E_GONE;
}

void output_note(const struct task *task, const char *format, ...)
{
    char line[STORE_PATH_MAX] = "job: ";
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line + strlen(line), sizeof line - strlen(line) - 1, format, arguments);
    va_end(arguments);
    strlcat(line, "\n", sizeof line);
    (void)output_write(task->badge + LOG_STDERR, line, (uint32_t)strlen(line));
}

/* The answer points into a static buffer: only the server's first thread calls this. */
err_t output_read_runs(uint32_t classes, const struct jobs_runs_in *in, struct jobs_runs_out *out)
{
    static char runs[JOBS_RUNS_RUNS_MAX];
    os_mutex_lock(&runner.lock);
    const struct task *task = runner.tasks;
    while (task && (task->row.job != in->job || task->row.allocation != in->allocation))
        task = task->next;
    err_t err = E_NOT_FOUND;
    if (task)
        err = may_look_into(classes, task->job->spec.classes) ? E_OK : E_NO_RIGHT;
    *out = (struct jobs_runs_out){.runs = runs};
    for (uint32_t at = err ? 0 : find_run(&task->output, in->offset, &out->start);
         !err && at < task->output.used && !out->more;) {
        uint32_t bytes = LOG_RUN_HEADER + log_run_read(task->output.runs + at).bytes;
        out->more = out->runs_length + bytes > sizeof runs;
        if (!out->more)
            memcpy(runs + out->runs_length, task->output.runs + at, bytes);
        out->runs_length += out->more ? 0 : bytes;
        at += bytes;
    }
    os_mutex_unlock(&runner.lock);
    return err;
}
