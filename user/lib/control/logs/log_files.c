/* The output that tasks write to files of their own, as those of sbatch do. It comes before the stored log.
 *
 * Files are opened with the caller's rights, and only for those who may read the job's log. A file that several ranks
 * share is printed once. The files are their owner's, who may have moved them, so a missing one is only a warning.
 * The owner chooses their names and can replace them with links, so others are shown only files of that owner.
 * Any failure that the owner has not caused in such a way is a gap, which makes the output incomplete. */
#include "log_reader.h"

#include <abi/roles.h>
#include <errno.h>
#include <fcntl.h>
#include <jobs/pattern.h>
#include <sched/container.h>
#include <sched/indices.h>
#include <sched/sched.h>
#include <stdarg.h>
#include <sys/stat.h>
#include <unistd.h>

#define STREAMS      2u
#define NAMED_MAX    10u /* warnings, and as many gaps; the others are only counted */
#define BUFFER_BYTES 65536u

struct rank_files {
    uint16_t node;
    bool is_active; /* it may write more */
    bool is_unstarted, is_printed;
};

/* Why a file is not shown. */
struct obstacle {
    const char *text; /* NULL: there is none */
    bool is_gap;
};

struct log_files {
    struct control_spec stored;
    const char *patterns[STREAMS]; /* by enum log_stream. NULL: it has no file of its own */
    const char *indices;
    uint32_t first, count; /* the ranks that are shown */
    struct rank_files *ranks;
    uint64_t *offsets[STREAMS];                              /* how much is printed, by rank; only if it follows */
    uint64_t shared_offsets[STREAMS][CLUSTER_NODES_MAX + 1]; /* the same by node, or at 0 for the file of all */
    uint32_t reader;                                         /* the caller's user id */
    uint32_t warnings, gaps;
    bool lacks_attempts; /* the history has not named the node of every rank */
    char buffer[BUFFER_BYTES];
};

__attribute__((format(printf, 3, 4))) static void tell(struct reader *r, bool is_gap, const char *format, ...)
{
    char text[sizeof r->control->error];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (is_gap)
        print_gap(r, NULL, "%s", text);
    else
        control_warn(r->control, "%s", text);
}

static bool may_read(const struct reader *r, uint32_t *user_out)
{
    char prefix[CLUSTER_PREFIX_MAX + 1];
    uint32_t classes;
    if (cluster_permissions(r->control->cluster, deadline_in(r->control, CALL_MS), &classes, prefix))
        return false;
    *user_out = cluster_user(classes);
    return *user_out == OWNER_ADMIN || cluster_account(classes) == cluster_account(r->job.classes);
}

static void choose_ranks(struct reader *r, struct log_files *f)
{
    const bool shows_all = r->query->rank == CONTROL_ALL_RANKS;
    f->first = shows_all ? 0 : r->query->rank;
    f->count = shows_all && !f->stored.spec.allocation ? r->job.row.count : 1;
    if (!f->count || (f->first && f->stored.spec.allocation)) /* only the first rank has the script */
        return;
    f->ranks = calloc(f->count, sizeof *f->ranks);
    if (!f->ranks)
        r->out_of_memory = true;
    for (uint32_t stream = 0; stream < STREAMS && r->query->follow; stream++) {
        if (!f->patterns[stream])
            continue;
        f->offsets[stream] = calloc(f->count, sizeof(uint64_t));
        if (!f->offsets[stream])
            r->out_of_memory = true;
    }
}

/* The stored log is still worth printing if the history has lost the specification. */
void log_files_open(struct reader *r)
{
    struct log_files *f = r->files = calloc(1, sizeof *f);
    r->out_of_memory |= !f;
    err_t err = E_NO_MEMORY;
    if (f)
        err = control_job_spec(r->control, r->job.row.id, &f->stored);
    r->denied |= err == E_NO_RIGHT && !may_read(r, &f->reader);
    if (err && f && !r->denied)
        tell(r, err != E_NO_RIGHT, "cannot look for output files: %s", r->control->error);
    if (err)
        return;
    const char *output = sched_item_next(&f->stored.spec, SCHED_STDOUT, NULL);
    const char *errors = sched_item_next(&f->stored.spec, SCHED_STDERR, NULL);
    if (!output && !errors)
        return;
    f->patterns[LOG_STDOUT] = output;
    f->patterns[LOG_STDERR] = output && errors && strcmp(output, errors) == 0 ? NULL : errors;
    f->indices = sched_item_next(&f->stored.spec, SCHED_INDICES, NULL);
    r->denied |= !may_read(r, &f->reader);
    choose_ranks(r, f);
}

void log_files_close(struct reader *r)
{
    if (!r->files)
        return;
    if (r->files->warnings > NAMED_MAX)
        control_warn(r->control, "cannot show %u more of the ranks' files", r->files->warnings - NAMED_MAX);
    if (r->files->gaps > NAMED_MAX)
        print_gap(r, NULL, "cannot read %u more of the ranks' files", r->files->gaps - NAMED_MAX);
    for (uint32_t stream = 0; stream < STREAMS; stream++)
        free(r->files->offsets[stream]);
    free(r->files->ranks);
    control_spec_free(&r->files->stored);
    free(r->files);
}

/* ---- one file ---- */

static bool path_of(const struct reader *r, uint32_t rank, const char *pattern, char path[STORE_PATH_MAX])
{
    const struct log_files *f = r->files;
    const char *title = sched_item_next(&f->stored.spec, SCHED_TITLE, NULL);
    char owner[CONTROL_TEXT_BYTES];
    const struct pattern_values values = {
        .id = f->indices ? sched_task_id(r->job.row.id, rank) : r->job.row.id,
        .job = r->job.row.id,
        .index = sched_rank_index(f->indices, rank),
        .rank = f->indices ? 0 : rank,
        .name = title ? title : r->job.row.name,
        .owner = cluster_user(r->job.classes) == OWNER_ADMIN ? "root" : control_job_owner_text(&r->job, owner),
        .node = control_node_name_text(r->control, f->ranks[rank - f->first].node)};
    return pattern_expand(pattern, &values, path, STORE_PATH_MAX);
}

/* Prints up to `end`, and returns where to go on. An unfinished line or character that may grow is read again. */
static uint64_t print_part(struct reader *r, int fd, struct cursor cursor, enum log_stream stream, uint64_t end)
{
    struct log_files *f = r->files;
    const uint32_t source = UINT32_MAX - cursor.rank * STREAMS - stream; /* no allocation has this number */
    for (ssize_t count = 1; count > 0 && cursor.offset < end && !ferror(r->lines.out);) {
        count = pread(fd, f->buffer, sizeof f->buffer, (off_t)cursor.offset);
        if (count < 0)
            print_gap(r, &cursor, "cannot read its output file: %s", strerror(errno));
        for (ssize_t at = 0; at < count; at += LOG_RUN_MAX)
            print_text(r, &cursor, source, stream, cursor.offset, f->buffer + at,
                       count - at < LOG_RUN_MAX ? (size_t)(count - at) : LOG_RUN_MAX);
    }
    if (!r->query->follow || !f->ranks[cursor.rank - f->first].is_active)
        print_held(r, &cursor, source);
    free(cursor.held);
    return cursor.offset - cursor.held_bytes;
}

static struct obstacle obstacle_of(int error)
{
    const bool is_owners_doing =
        error == ENOENT || error == ENOTDIR || error == EACCES || error == ELOOP || error == ENAMETOOLONG;
    return (struct obstacle){strerror(error), !is_owners_doing};
}

static struct obstacle check_owner(const struct reader *r, int fd)
{
    const uint32_t owner = cluster_user(r->job.classes);
    struct stat status;
    if (owner == OWNER_ADMIN || owner == r->files->reader)
        return (struct obstacle){0};
    if (fstat(fd, &status) != 0)
        return obstacle_of(errno);
    return (struct obstacle){.text = status.st_uid == owner ? NULL : "it does not belong to the job's owner"};
}

static struct obstacle print_file(struct reader *r, uint32_t rank, enum log_stream stream, const char *path,
                                  uint64_t *offset)
{
    struct stat status;
    if (!path_is_shared(path))
        return (struct obstacle){.text = "only the task's node has it"};
    if (stat(path, &status) != 0)
        return errno == ENOENT && r->files->ranks[rank - r->files->first].is_active ? (struct obstacle){0}
                                                                                    : obstacle_of(errno);
    if (!S_ISREG(status.st_mode))
        return (struct obstacle){.text = "it is not a regular file"};
    const uint64_t end = (uint64_t)status.st_size, tail = r->rounds ? 0 : r->query->tail_bytes;
    if (end < *offset) /* another attempt has emptied it */
        *offset = 0;
    if (tail && end - *offset > tail)
        *offset = end - tail;
    if (*offset == end)
        return (struct obstacle){0};
    const int fd = open(path, O_RDONLY | O_NONBLOCK);
    if (fd < 0)
        return obstacle_of(errno);
    const struct obstacle obstacle = check_owner(r, fd);
    if (!obstacle.text)
        *offset = print_part(r, fd, (struct cursor){.rank = rank, .offset = *offset}, stream, end);
    close(fd);
    return obstacle;
}

static void print_stream(struct reader *r, uint32_t i, enum log_stream stream)
{
    struct log_files *f = r->files;
    const struct control_log_query *q = r->query;
    const char *pattern = f->patterns[stream];
    char path[STORE_PATH_MAX];
    uint64_t start = 0, *offset = f->offsets[stream] ? &f->offsets[stream][i] : &start;
    if (!pattern || sched_path_is_under(pattern, "/dev") || !path_of(r, f->first + i, pattern, path))
        return;
    if (!pattern_uses(pattern, f->indices ? "ajJ" : "at"))
        offset = &f->shared_offsets[stream][pattern_uses(pattern, "N") ? f->ranks[i].node : 0];
    if (q->only_stderr && !f->patterns[LOG_STDERR]) /* the file has both */
        stream = LOG_STDERR;
    if (q->only_stdout != q->only_stderr && q->only_stderr != (stream == LOG_STDERR))
        return;
    const bool lacks_node = f->lacks_attempts && !f->ranks[i].node && pattern_uses(pattern, "N");
    const struct obstacle obstacle = lacks_node ? (struct obstacle){"the history does not name its node", true}
                                                : print_file(r, f->first + i, stream, path, offset);
    if (!obstacle.text || (q->follow && f->ranks[i].is_active)) /* the next round tries again */
        return;
    if ((obstacle.is_gap ? f->gaps++ : f->warnings++) < NAMED_MAX)
        tell(r, obstacle.is_gap, "rank %u: cannot show %s: %s", f->first + i, path, obstacle.text);
}

/* ---- rounds ---- */

static void note_attempt(const struct task_attempt *attempt, void *context)
{
    struct log_files *f = context;
    if (attempt->rank - f->first < f->count && attempt->node <= CLUSTER_NODES_MAX)
        f->ranks[attempt->rank - f->first].node = (uint16_t)attempt->node;
}

static void note_row(const struct task_row *task, void *context)
{
    struct log_files *f = context;
    if (task->rank - f->first >= f->count)
        return;
    struct rank_files *rank = &f->ranks[task->rank - f->first];
    rank->node = (uint16_t)task->node;
    rank->is_active = task->state != TASK_ENDED;
    rank->is_unstarted = !task->node || task->state == TASK_PLACED; /* an earlier job's file may have the name */
    rank->is_printed &= !rank->is_active;
}

static bool needs_nodes(const struct log_files *f)
{
    for (uint32_t stream = 0; stream < STREAMS; stream++)
        if (f->patterns[stream] && pattern_uses(f->patterns[stream], "N"))
            return true;
    return false;
}

err_t log_files_print(struct reader *r)
{
    struct log_files *f = r->files;
    struct job_summary job = r->job;
    if (r->denied || r->out_of_memory || !f->ranks)
        return E_OK;
    err_t err = E_OK;
    if (r->rounds)
        err = control_summary_refresh(r->control, &job);
    for (uint32_t i = 0; i < f->count; i++)
        f->ranks[i].is_active = f->ranks[i].is_unstarted = false;
    if (!err && needs_nodes(f) && (!r->rounds || job.row.count > SCHED_SMALL_JOB))
        f->lacks_attempts = control_attempts_each(r->control, &job, r->query->rank, note_attempt, f) != E_OK;
    if (!err && job.in_tables)
        err = table_tasks_each(r->control, job.row.id, note_row, f);
    if (err && err != E_NOT_FOUND)
        return err;
    for (uint32_t i = 0; i < f->count && f->first + i < job.ranks_begun && !ferror(r->lines.out); i++) {
        if (f->ranks[i].is_printed || f->ranks[i].is_unstarted)
            continue;
        print_stream(r, i, LOG_STDOUT);
        print_stream(r, i, LOG_STDERR);
        f->ranks[i].is_printed = !f->ranks[i].is_active;
    }
    return E_OK;
}
