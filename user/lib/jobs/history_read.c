/* Reads the history. */
#include <abi/roles.h>
#include <base/vector.h>
#include <errno.h>
#include <sched/large.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "history_index.h"

void history_path(enum frame_kind kind, uint64_t id, uint64_t token, uint32_t owner, char path[STORE_PATH_MAX])
{
    unsigned long long group = id / HISTORY_GROUP;
    if (kind == FRAME_OWN_ATTEMPT)
        snprintf(path, STORE_PATH_MAX, HISTORY_ROOT "/attempts/%llu-%llx", (unsigned long long)id,
                 (unsigned long long)token);
    else if (kind == FRAME_INPUTS)
        snprintf(path, STORE_PATH_MAX, HISTORY_ROOT "/inputs");
    else if (kind == FRAME_SPEC)
        snprintf(path, STORE_PATH_MAX, HISTORY_ROOT "/specs/%llu.%u", group, owner);
    else
        snprintf(path, STORE_PATH_MAX, HISTORY_ROOT "/%s/%llu", kind == FRAME_JOB ? "jobs" : "attempts", group);
}

void history_parts_path(uint64_t id, uint64_t token, char path[STORE_PATH_MAX])
{
    snprintf(path, STORE_PATH_MAX, HISTORY_ROOT "/specs/%llu-%llx", (unsigned long long)id, (unsigned long long)token);
}

/* ---- jobs ---- */

struct group {
    struct job_summary *jobs; /* by id */
    size_t count;
};

static void unpack_summary(const struct frame *frame, struct job_summary *job_out)
{
    const uint64_t *packed = (const void *)(frame + 1);
    uint64_t words[SUMMARY_WORDS] = {0};
    for (uint64_t left = packed[0] & ((1ull << SUMMARY_WORDS) - 1); left; left &= left - 1)
        words[__builtin_ctzll(left)] = *++packed;
    memcpy(job_out, words, sizeof words);
}

static bool is_summary(const struct frame *frame)
{
    const uint64_t *packed = (const void *)(frame + 1);
    return frame->kind == FRAME_JOB && frame->bytes >= sizeof *packed &&
           frame->bytes / sizeof *packed > (size_t)__builtin_popcountll(packed[0]);
}

bool frame_summary(const struct frame *frame, struct job_summary *job_out)
{
    if (is_summary(frame))
        unpack_summary(frame, job_out);
    return is_summary(frame);
}

static int add_job(const struct frame *frame, void *context)
{
    struct group *g = context;
    size_t at = g->count;
    if (!is_summary(frame))
        return 0;
    while (at && g->jobs[at - 1].row.id > frame->job)
        at--;
    for (size_t same = at; same && g->jobs[same - 1].row.id == frame->job; same--) {
        if (g->jobs[same - 1].token == frame->token) {
            unpack_summary(frame, &g->jobs[same - 1]);
            return 0;
        }
    }
    if (!GROW_ARRAY(&g->jobs, g->count, 1, realloc))
        return ENOMEM;
    memmove(g->jobs + at + 1, g->jobs + at, (g->count++ - at) * sizeof *g->jobs);
    unpack_summary(frame, g->jobs + at);
    return 0;
}

int group_read(uint64_t group, const struct history_query *query, history_job_visit *visit, void *context)
{
    char path[STORE_PATH_MAX];
    struct group g = {0};
    history_path(FRAME_JOB, group * HISTORY_GROUP, 0, 0, path);
    int error = frames_read(path, add_job, &g);
    for (size_t i = 0; i < g.count && !query->is_done; i++)
        visit(&g.jobs[query->newest_first ? g.count - 1 - i : i], context);
    free(g.jobs);
    return error;
}

struct group_walk {
    int (*visit)(uint64_t group, void *context);
    void *context;
};

static int visit_group_file(const char *path, void *context)
{
    const struct group_walk *walk = context;
    char *end;
    const uint64_t number = strtoull(strrchr(path, '/') + 1, &end, 10);
    /* The others are the stamp, and replacements that are being written. */
    return *end || number > UINT64_MAX / HISTORY_GROUP ? 0 : walk->visit(number, walk->context);
}

int history_groups(int (*visit)(uint64_t group, void *context), void *context)
{
    return store_each_entry(HISTORY_ROOT "/jobs", visit_group_file, &(struct group_walk){visit, context});
}

static int add_group(uint64_t number, void *context)
{
    struct groups *groups = context;
    if (!GROW_ARRAY(&groups->numbers, groups->count, 1, realloc))
        return ENOMEM;
    groups->numbers[groups->count++] = number;
    return 0;
}

static int compare_numbers(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

int groups_list(struct groups *groups)
{
    *groups = (struct groups){0};
    const int error = history_groups(add_group, groups);
    if (groups->count)
        qsort(groups->numbers, groups->count, sizeof groups->numbers[0], compare_numbers);
    return error;
}

struct lookup {
    uint64_t id;
    struct job_summary *job;
    bool found;
};

/* Of several jobs with the id, the one that came last counts. */
static int keep_match(const struct frame *frame, void *context)
{
    struct lookup *lookup = context;
    if (frame->job == lookup->id && frame_summary(frame, lookup->job))
        lookup->found = true;
    return 0;
}

int history_find(uint64_t id, struct job_summary *job_out)
{
    char path[STORE_PATH_MAX];
    struct lookup lookup = {id, job_out, false};
    history_path(FRAME_JOB, id, 0, 0, path);
    const int error = frames_read(path, keep_match, &lookup);
    if (lookup.found && (!error || error == EBADMSG))
        return 0;
    if (error)
        return error;
    return ENOENT;
}

/* ---- inputs ---- */

struct inputs {
    void (*visit)(uint64_t hash_prefix, void *context);
    void *context;
};

static int visit_inputs(const struct frame *frame, void *context)
{
    const struct inputs *inputs = context;
    const uint64_t *prefixes = (const void *)(frame + 1);
    for (size_t i = 0; i < frame->bytes / sizeof *prefixes; i++)
        inputs->visit(prefixes[i], inputs->context);
    return 0;
}

int history_inputs(struct history_position *position, void (*visit)(uint64_t hash_prefix, void *context), void *context)
{
    char path[STORE_PATH_MAX];
    history_path(FRAME_INPUTS, 0, 0, 0, path);
    return frames_read_after(path, position, visit_inputs, &(struct inputs){visit, context});
}

uint64_t history_inputs_estimate(void)
{
    char path[STORE_PATH_MAX];
    struct stat status;
    history_path(FRAME_INPUTS, 0, 0, 0, path);
    return stat(path, &status) == 0 ? (uint64_t)status.st_size / sizeof(uint64_t) : 0;
}

/* ---- what belongs to one job ---- */

struct part {
    const struct job_summary *job;
    uint8_t *encoded;
    uint32_t bytes;
    history_attempt_visit *visit;
    void *context;
};

static int visit_part(const struct frame *frame, void *context)
{
    struct part *part = context;
    const struct spec_header *header = (const void *)(frame + 1);
    if (frame->job != part->job->row.id || frame->token != part->job->token)
        return 0;
    if (part->visit && frame->bytes >= sizeof(struct task_attempt))
        part->visit((const void *)(frame + 1), part->context);
    if (part->encoded && frame->bytes >= sizeof *header && header->bytes <= JOB_SPEC_MAX &&
        header->bytes <= frame->bytes - sizeof *header)
        memcpy(part->encoded, header + 1, part->bytes = header->bytes);
    return 0;
}

static int read_part(enum frame_kind kind, struct part *part)
{
    char path[STORE_PATH_MAX];
    history_path(kind, part->job->row.id, part->job->token, cluster_user(part->job->classes), path);
    return frames_read(path, visit_part, part);
}

struct assembly {
    uint8_t *encoded, *whole; /* what is being read, and the last that was complete */
    uint32_t total, filled, whole_bytes;
};

/* A write that is tried again repeats parts, and a lost scheduler leaves only the first ones. */
static int add_spec_part(const struct frame *frame, void *context)
{
    struct assembly *a = context;
    const struct spec_part *part = (const void *)(frame + 1);
    if (frame->bytes <= sizeof *part || !part->header.bytes || part->header.bytes > SCHED_LARGE_SPEC_MAX)
        return 0;
    const uint32_t bytes = frame->bytes - (uint32_t)sizeof *part;
    if (!part->offset) {
        free(a->encoded);
        a->filled = 0;
        a->total = part->header.bytes;
        a->encoded = malloc(a->total);
        if (!a->encoded)
            return ENOMEM;
    }
    if (!a->encoded || part->header.bytes != a->total || part->offset != a->filled || bytes > a->total - a->filled)
        return 0;
    memcpy(a->encoded + a->filled, part->bytes, bytes);
    a->filled += bytes;
    if (a->filled == a->total) {
        free(a->whole);
        *a = (struct assembly){.whole = a->encoded, .whole_bytes = a->total};
    }
    return 0;
}

static int read_large_spec(struct part *part)
{
    char path[STORE_PATH_MAX];
    struct assembly a = {0};
    history_parts_path(part->job->row.id, part->job->token, path);
    const int error = frames_read(path, add_spec_part, &a);
    free(a.encoded);
    free(part->encoded);
    part->encoded = a.whole;
    part->bytes = !error || error == EBADMSG ? a.whole_bytes : 0;
    return error;
}

int history_spec(const struct job_summary *job, uint8_t **encoded_out, uint32_t *bytes_out)
{
    struct part part = {.job = job, .encoded = malloc(JOB_SPEC_MAX)};
    int error = ENOMEM;
    if (part.encoded)
        error = read_part(FRAME_SPEC, &part);
    if (!part.bytes && (!error || error == EBADMSG)) {
        const int own = read_large_spec(&part);
        if (own)
            error = own;
    }
    *bytes_out = part.bytes;
    *encoded_out = part.bytes ? part.encoded : NULL;
    if (part.bytes)
        return 0;
    free(part.encoded);
    if (error)
        return error;
    return ENOENT;
}

int history_attempts(const struct job_summary *job, history_attempt_visit *visit, void *context)
{
    struct part part = {.job = job, .visit = visit, .context = context};
    int error = read_part(FRAME_ATTEMPT, &part), own = read_part(FRAME_OWN_ATTEMPT, &part);
    if (error)
        return error;
    return own;
}
