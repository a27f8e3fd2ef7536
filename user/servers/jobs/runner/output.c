/* The output of running tasks. The newest part is kept in memory; a task never waits for a reader. */
#include <fcntl.h>
#include <unistd.h>

#include "runner.h"

#define OUTPUT_MIN      4096u
#define OUTPUT_MAX      (1u << 20)
#define NODE_OUTPUT_MAX (8u << 20)
#define COPIES_MAX      128u
#define COPIED_MAX      (2u << 20)

static uint32_t node_bytes;

static void grow(struct output *o)
{
    uint32_t capacity = o->capacity ? o->capacity * 2 : OUTPUT_MIN;
    bool allowed = !o->capacity || (capacity <= OUTPUT_MAX && node_bytes + o->capacity <= NODE_OUTPUT_MAX);
    char *bytes = allowed ? realloc(o->bytes, capacity) : NULL;
    if (!bytes)
        return;
    node_bytes += capacity - o->capacity;
    o->bytes = bytes;
    o->capacity = capacity;
}

/* Drops about a quarter, up to the end of a line. */
static void drop_oldest(struct output *o)
{
    const char *newline = memchr(o->bytes + o->used / 4, '\n', o->used / 4);
    uint32_t count = newline ? (uint32_t)(newline + 1 - o->bytes) : o->used / 4;
    o->used -= count;
    o->dropped += count;
    memmove(o->bytes, o->bytes + count, o->used);
}

static err_t append(struct output *o, const char *bytes, uint32_t count)
{
    for (uint32_t part; count; bytes += part, count -= part) {
        if (o->used == o->capacity)
            grow(o);
        if (!o->bytes)
            return E_FULL;
        if (o->used == o->capacity)
            drop_oldest(o);
        part = count < o->capacity - o->used ? count : o->capacity - o->used;
        memcpy(o->bytes + o->used, bytes, part);
        o->used += part;
    }
    return E_OK;
}

void output_free(struct output *o)
{
    node_bytes -= o->capacity;
    free(o->bytes);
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

static void write_copy(const struct task_row *row, bool first, const char *bytes, uint32_t count)
{
    struct copy fresh = {0};
    snprintf(fresh.path, sizeof fresh.path, "/tmp/job-%llu.%u", (unsigned long long)row->job, row->rank);
    while (copy_count == COPIES_MAX || copied_bytes > COPIED_MAX) {
        unlink(copies[0].path);
        copied_bytes -= copies[0].bytes;
        memmove(copies, copies + 1, --copy_count * sizeof copies[0]);
    }
    if (first && !copy_find(fresh.path))
        copies[copy_count++] = fresh;
    struct copy *copy = copy_find(fresh.path);
    int fd = copy && copy->bytes < OUTPUT_MAX ? open(copy->path, O_WRONLY | O_CREAT | O_APPEND, 0644) : -1;
    if (fd < 0)
        return;
    if (write(fd, bytes, count) > 0) {
        copy->bytes += count;
        copied_bytes += count;
    }
    close(fd);
}

/* ---- requests ---- */

err_t output_write(uint64_t badge, const char *bytes, uint32_t count)
{
    os_mutex_lock(&runner.lock);
    struct task *task = runner.tasks;
    while (task && task->badge != badge)
        task = task->next;
    bool first = task && !task->output.used;
    err_t err = task && task->phase <= PHASE_RUNNING ? append(&task->output, bytes, count) : E_PIPE;
    if (!err && task->row.count <= SCHED_SMALL_JOB)
        write_copy(&task->row, first, bytes, count);
    os_mutex_unlock(&runner.lock);
    return err;
}

static void read_part(const struct output *o, uint64_t offset, struct jobs_output_out *out)
{
    static char data[JOBS_OUTPUT_DATA_MAX];
    out->start = offset > o->dropped ? offset : o->dropped;
    out->data = data;
    uint64_t at = out->start - o->dropped;
    if (at >= o->used)
        return;
    out->data_length = (uint32_t)(o->used - at < sizeof data ? o->used - at : sizeof data);
    memcpy(data, o->bytes + at, out->data_length);
}

err_t output_read(const struct jobs_output_in *in, struct jobs_output_out *out)
{
    os_mutex_lock(&runner.lock);
    const struct task *task = runner.tasks;
    while (task && (task->row.job != in->job || task->row.allocation != in->allocation))
        task = task->next;
    if (task)
        read_part(&task->output, in->offset, out);
    os_mutex_unlock(&runner.lock);
    return task ? E_OK : E_NOT_FOUND;
}
