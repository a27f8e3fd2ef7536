/* The segments of logs: a directory for each job, and a file for each writer.
 *
 * A log with a limit is written in parts, NODE-WRITER.PART. A writer that begins a part removes the job's oldest
 * segments. It spares each node's newest, so no writer's open part is removed and no name is used twice. */
#include <abi/node_set.h>
#include <base/time_units.h>
#include <base/try.h>
#include <base/vector.h>
#include <errno.h>
#include <fcntl.h>
#include <jobs/store.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOGS         STORE_ROOT "/logs"
#define BUFFER_BYTES 65536u
#define PARTS        8u /* within the limit */

/* The token keeps jobs apart that got the same id before and after the tables were restored. With an empty name, this
 * is the directory. */
static void segment_path(uint64_t job, uint64_t token, const char *name, char path_out[STORE_PATH_MAX])
{
    snprintf(path_out, STORE_PATH_MAX, LOGS "/%llu-%llx%s%s", (unsigned long long)job, (unsigned long long)token,
             name[0] ? "/" : "", name);
}

int store_log_segments(uint64_t job, uint64_t token, int (*visit)(const char *path, void *context), void *context)
{
    char path[STORE_PATH_MAX];
    segment_path(job, token, "", path);
    return store_each_entry(path, visit, context);
}

/* It is beside the job's directory, so a sweep of any release finds it. */
void store_steps_path(uint64_t job, uint64_t token, char path_out[STORE_PATH_MAX])
{
    snprintf(path_out, STORE_PATH_MAX, LOGS "/%llu-%llx.steps", (unsigned long long)job, (unsigned long long)token);
}

void store_usage_path(uint64_t job, uint64_t token, char path_out[STORE_PATH_MAX])
{
    snprintf(path_out, STORE_PATH_MAX, LOGS "/%llu-%llx.usage", (unsigned long long)job, (unsigned long long)token);
}

void store_marks_path(uint64_t job, uint64_t token, char path_out[STORE_PATH_MAX])
{
    snprintf(path_out, STORE_PATH_MAX, LOGS "/%llu-%llx.emptied", (unsigned long long)job, (unsigned long long)token);
}

int store_log_remove(uint64_t job, uint64_t token, const char *segment)
{
    char path[STORE_PATH_MAX];
    snprintf(path, sizeof path, UNDONE_ROOT "/%llu", (unsigned long long)job);
    int error = 0;
    if (!segment)
        error = store_remove_users_tree(path);
    store_steps_path(job, token, path);
    if (!error && !segment)
        error = store_remove_tree(path);
    store_usage_path(job, token, path);
    if (!error && !segment)
        error = store_remove_tree(path);
    store_marks_path(job, token, path);
    if (!error && !segment)
        error = store_remove_tree(path);
    segment_path(job, token, segment ? segment : "", path);
    if (error)
        return error;
    return store_remove_tree(path);
}

struct sweep {
    bool (*is_used)(const char *path, void *context);
    void *context;
};

/* An undo can leave a directory of the job's owner there. */
static int sweep_undone(const char *path, void *context)
{
    const struct sweep *sweep = context;
    return sweep->is_used(path, sweep->context) ? 0 : store_remove_users_tree(path);
}

int store_sweep_logs(bool (*is_used)(const char *path, void *context), void *context)
{
    TRY(store_each_entry(UNDONE_ROOT, sweep_undone, &(struct sweep){is_used, context}));
    return store_sweep(LOGS, is_used, context);
}

/* ---- trimming ---- */

struct listed {
    char name[STORE_SEGMENT_BYTES];
    uint64_t bytes, modified_ns;
    unsigned long node, part;
};

typedef VECTOR(struct listed) segment_list;

static unsigned long part_of(const char *name)
{
    const char *dot = strchr(name, '.');
    return dot ? strtoul(dot + 1, NULL, 10) : 0;
}

static int list_segment(const char *path, void *context)
{
    segment_list *l = context;
    struct stat status;
    const char *name = strrchr(path, '/') + 1;
    unsigned long node = strtoul(name, NULL, 10);
    if (!node_number_is_valid(node))
        return 0;
    if (stat(path, &status) != 0)
        return errno == ENOENT ? 0 : errno;
    struct listed *s = VECTOR_ADD(l, realloc);
    if (!s)
        return ENOMEM;
    *s = (struct listed){.bytes = (uint64_t)status.st_size,
                         .modified_ns = (uint64_t)status.st_mtim.tv_sec * NS_PER_S + (uint64_t)status.st_mtim.tv_nsec,
                         .node = node,
                         .part = part_of(name)};
    snprintf(s->name, sizeof s->name, "%s", name);
    return 0;
}

static int newest_first(const void *left, const void *right)
{
    const struct listed *a = left, *b = right;
    if (a->modified_ns != b->modified_ns)
        return a->modified_ns > b->modified_ns ? -1 : 1;
    return (a->part < b->part) - (a->part > b->part);
}

/* On a full file system the mark may only fit after the removal. */
static int remove_with_mark(const struct log_writer *w, const char *name)
{
    char mark[STORE_PATH_MAX];
    segment_path(w->job, w->token, STORE_LOG_TRIMMED, mark);
    int fd = store_create(mark, 0, STORE_ANYONE), error = store_log_remove(w->job, w->token, name);
    if (fd < 0)
        fd = store_create(mark, 0, STORE_ANYONE);
    return fd < 0 || close(fd) != 0 ? errno : error;
}

/* Leaves space for one more part. */
static int trim(const struct log_writer *w)
{
    segment_list l = {0};
    struct node_set with_newer = {0};
    uint64_t bytes = w->limit_bytes / PARTS;
    int error = store_log_segments(w->job, w->token, list_segment, &l);
    if (l.count)
        qsort(l.at, l.count, sizeof l.at[0], newest_first);
    for (size_t i = 0; i < l.count && !error; i++) {
        const struct listed *s = &l.at[i];
        bytes += s->bytes;
        if (bytes > w->limit_bytes && node_set_has(&with_newer, (uint32_t)s->node))
            error = remove_with_mark(w, s->name);
        node_set_add(&with_newer, (uint32_t)s->node);
    }
    free(l.at);
    return error;
}

/* ---- appending ---- */

struct last_part {
    const char *writer;
    unsigned long part; /* 0: there is none */
};

static int note_part(const char *path, void *context)
{
    struct last_part *last = context;
    const char *name = strrchr(path, '/') + 1;
    size_t length = strlen(last->writer);
    if (strncmp(name, last->writer, length) == 0 && name[length] == '.' && part_of(name) > last->part)
        last->part = part_of(name);
    return 0;
}

static int choose_part(struct log_writer *w)
{
    char path[STORE_PATH_MAX];
    struct stat status;
    struct last_part last = {w->name, 0};
    int error = store_log_segments(w->job, w->token, note_part, &last);
    snprintf(w->segment, sizeof w->segment, "%s.%lu", w->name, last.part);
    segment_path(w->job, w->token, w->segment, path);
    if (error)
        return error;
    if (last.part && stat(path, &status) != 0)
        return errno;
    if (last.part && (uint64_t)status.st_size < w->limit_bytes / PARTS)
        return 0;
    snprintf(w->segment, sizeof w->segment, "%s.%lu", w->name, last.part + 1);
    return trim(w);
}

int store_log_append(struct log_writer *w, FILE **segment_out)
{
    char path[STORE_PATH_MAX];
    snprintf(w->segment, sizeof w->segment, "%s", w->name);
    if (w->limit_bytes)
        TRY(choose_part(w));
    segment_path(w->job, w->token, w->segment, path);
    int fd = store_create(path, 0, w->reader); /* no O_APPEND: with one writer, the records can be committed together */
    if (fd < 0)
        return errno;
    *segment_out = lseek(fd, 0, SEEK_END) >= 0 ? fdopen(fd, "w") : NULL;
    if (*segment_out) {
        setvbuf(*segment_out, NULL, _IOFBF, BUFFER_BYTES);
        return 0;
    }
    int error = errno;
    close(fd);
    return error;
}
