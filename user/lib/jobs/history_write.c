/* Appends to the history, and removes jobs from it. */
#include <abi/roles.h>
#include <base/try.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "history_index.h"

#define EACH_FRAME(frame, from, batch)                                                                                 \
    for (struct frame *frame = (void *)(from); (uint8_t *)frame < (batch)->bytes + (batch)->used;                      \
         frame = (void *)((uint8_t *)frame + frame_size(frame)))

/* Returns the zeroed content. The caller has checked that it fits. */
static void *add_frame(struct history_batch *batch, enum frame_kind kind, uint64_t id, uint64_t token, size_t bytes)
{
    struct frame *frame = (void *)(batch->bytes + batch->used);
    *frame = (struct frame){0, (uint16_t)bytes, FRAME_VERSION, (uint8_t)kind, id, token};
    batch->used += frame_size(frame);
    return memset(frame + 1, 0, frame_size(frame) - sizeof *frame);
}

bool history_add_attempt(struct history_batch *batch, uint64_t id, uint64_t token, bool alone,
                         const struct task_attempt *attempt)
{
    if (batch->capacity - batch->used < sizeof(struct frame) + sizeof *attempt)
        return false;
    memcpy(add_frame(batch, alone ? FRAME_OWN_ATTEMPT : FRAME_ATTEMPT, id, token, sizeof *attempt), attempt,
           sizeof *attempt);
    return true;
}

/* Returns the size. */
static size_t pack_summary(struct job_summary job, uint64_t packed[1 + SUMMARY_WORDS])
{
    uint64_t words[SUMMARY_WORDS];
    size_t count = 1;
    job.in_tables = false;
    memcpy(words, &job, sizeof words);
    packed[0] = 0;
    for (size_t i = 0; i < SUMMARY_WORDS; i++) {
        packed[0] |= (uint64_t)(words[i] != 0) << i;
        if (words[i])
            packed[count++] = words[i];
    }
    return count * sizeof packed[0];
}

static void add_spec_parts(struct history_batch *batch, const struct job_summary *job, const uint8_t *spec,
                           uint32_t total)
{
    for (uint32_t offset = 0; offset < total; offset += SPEC_PART_BYTES) {
        const uint32_t bytes = total - offset < SPEC_PART_BYTES ? total - offset : SPEC_PART_BYTES;
        struct spec_part *part = add_frame(batch, FRAME_SPEC, job->row.id, job->token, sizeof *part + bytes);
        part->header = (struct spec_header){cluster_user(job->classes), total};
        part->offset = offset;
        memcpy(part->bytes, spec + offset, bytes);
    }
}

bool history_add_job(struct history_batch *batch, const struct job_summary *job, const void *spec, uint32_t spec_bytes)
{
    uint64_t packed[1 + SUMMARY_WORDS];
    const size_t padding = 7, bytes = pack_summary(*job, packed);
    const size_t parts = spec_bytes > JOB_SPEC_MAX ? spec_bytes / SPEC_PART_BYTES + 1 : 0;
    const size_t framing = parts * (sizeof(struct frame) + sizeof(struct spec_part) + padding);
    if (batch->capacity - batch->used <
        2 * sizeof(struct frame) + bytes + sizeof(struct spec_header) + spec_bytes + padding + framing)
        return false;
    if (parts) {
        add_spec_parts(batch, job, spec, spec_bytes);
        spec_bytes = 0;
    }
    struct spec_header *header = add_frame(batch, FRAME_SPEC, job->row.id, job->token, sizeof *header + spec_bytes);
    *header = (struct spec_header){cluster_user(job->classes), spec_bytes};
    memcpy(header + 1, spec, spec_bytes);
    memcpy(add_frame(batch, FRAME_JOB, job->row.id, job->token, bytes), packed, bytes);
    return true;
}

bool history_add_inputs(struct history_batch *batch, const struct job_summary *job, const uint64_t *hash_prefixes,
                        uint32_t count)
{
    size_t bytes = count * sizeof *hash_prefixes;
    if (batch->capacity - batch->used < sizeof(struct frame) + bytes)
        return false;
    memcpy(add_frame(batch, FRAME_INPUTS, job->row.id, job->token, bytes), hash_prefixes, bytes);
    return true;
}

void history_forget(struct history_batch *batch, uint64_t id)
{
    EACH_FRAME(frame, batch->bytes, batch)
    {
        if (frame->job == id)
            frame->kind = FRAME_VOID;
    }
}

/* ---- appending ---- */

static uint32_t reader_of(const struct frame *frame)
{
    return frame->kind == FRAME_SPEC ? ((const struct spec_header *)(frame + 1))->owner : STORE_ANYONE;
}

static bool is_spec_part(const struct frame *frame)
{
    return frame->kind == FRAME_SPEC && ((const struct spec_header *)(frame + 1))->bytes > JOB_SPEC_MAX;
}

static bool share_a_file(const struct frame *a, const struct frame *b)
{
    uint64_t group = a->kind == FRAME_OWN_ATTEMPT || is_spec_part(a) ? 1 : HISTORY_GROUP;
    return a->kind == b->kind && is_spec_part(a) == is_spec_part(b) && a->job / group == b->job / group &&
           reader_of(a) == reader_of(b);
}

/* Lets the index promise the summaries in `block`, which are of one group. */
static int announce(const struct history_batch *block)
{
    struct digest digest = {0};
    struct job_summary job;
    EACH_FRAME(frame, block->bytes, block)
    {
        if (frame_summary(frame, &job))
            digest_add_job(&digest, &job);
    }
    return index_widen(((const struct frame *)block->bytes)->job / HISTORY_GROUP, &digest);
}

/* Appends `first` and as many later frames of its file as one atomic write takes, and voids them. */
static int append(struct history_batch *batch, struct frame *first, uint8_t block[APPEND_BYTES])
{
    char path[STORE_PATH_MAX];
    const struct frame *last = first;
    size_t used = 0;
    EACH_FRAME(frame, first, batch)
    {
        if (!share_a_file(first, frame))
            continue;
        if (used + frame_size(frame) > APPEND_BYTES)
            break;
        frame->crc = frame_crc(frame);
        memcpy(block + used, frame, frame_size(frame));
        used += frame_size(frame);
        last = frame;
    }
    if (first->kind == FRAME_JOB)
        TRY(announce(&(struct history_batch){.bytes = block, .used = (uint32_t)used}));
    if (is_spec_part(first))
        history_parts_path(first->job, first->token, path);
    else
        history_path(first->kind, first->job, first->token, reader_of(first), path);
    int fd = store_create(path, O_APPEND, reader_of(first));
    if (fd < 0)
        return errno;
    int error = store_write_all(fd, block, used);
    if (close(fd) != 0 && !error)
        error = errno;
    if (error)
        return error;
    EACH_FRAME(frame, first, batch)
    {
        if (frame <= last && share_a_file((const void *)block, frame))
            frame->kind = FRAME_VOID;
    }
    return 0;
}

int history_write(struct history_batch *batch)
{
    uint8_t *block = malloc(APPEND_BYTES);
    int error = block ? 0 : ENOMEM;
    for (uint32_t kind = FRAME_VOID + 1; kind < FRAME_KINDS; kind++) {
        EACH_FRAME(frame, batch->bytes, batch)
        {
            if (!error && frame->kind == kind)
                error = append(batch, frame, block);
        }
    }
    free(block);
    if (!error)
        batch->used = 0;
    return error;
}

/* ---- removing ---- */

struct filter {
    bool (*removes)(const struct filter *f, const struct frame *frame);
    const struct job_summary *jobs;
    const struct history_name *names; /* or these, in order of id */
    uint32_t count;
    uint64_t before_ms, oldest; /* for attempts: a time, and how many at the start */
    FILE *out;                  /* NULL: it only counts */
    uint64_t kept, removed;
};

static bool is_of_jobs(const struct filter *f, const struct frame *frame)
{
    for (const struct job_summary *job = f->jobs; job < f->jobs + f->count; job++)
        if (job->row.id == frame->job && job->token == frame->token)
            return true;
    return false;
}

static bool is_of_names(const struct filter *f, const struct frame *frame)
{
    uint32_t low = 0;
    for (uint32_t high = f->count; low < high;) {
        const uint32_t middle = low + (high - low) / 2;
        if (f->names[middle].id < frame->job)
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < f->count && f->names[low].id == frame->job; low++)
        if (f->names[low].token == frame->token)
            return true;
    return false;
}

static bool is_old_attempt(const struct filter *f, const struct frame *frame)
{
    const struct task_attempt *attempt = (const void *)(frame + 1);
    return frame->bytes >= sizeof *attempt && attempt->outcome != ATTEMPT_FAILED &&
           (f->kept + f->removed < f->oldest || attempt->usage.ended_ms < f->before_ms);
}

static int filter_frame(const struct frame *frame, void *context)
{
    struct filter *f = context;
    if (f->removes(f, frame)) {
        f->removed++;
        return 0;
    }
    f->kept++;
    return !f->out || fwrite(frame, frame_size(frame), 1, f->out) == 1 ? 0 : errno;
}

/* Damaged frames are dropped with the removed ones. */
static int filter_file(const char *path, struct filter *f)
{
    f->kept = f->removed = 0;
    int error = frames_read(path, filter_frame, f);
    return error == EBADMSG ? 0 : error;
}

static int replace_file(const char *path, uint32_t reader, struct filter *f)
{
    char partial[STORE_PATH_MAX + sizeof "~"];
    snprintf(partial, sizeof partial, "%s~", path);
    int fd = store_create(partial, O_TRUNC, reader);
    if (fd < 0)
        return errno;
    f->out = fdopen(fd, "w");
    int error = ENOMEM;
    if (f->out)
        error = filter_file(path, f);
    if ((f->out ? fclose(f->out) : close(fd)) != 0 && !error)
        error = errno;
    if (!error && rename(partial, path) != 0)
        error = errno;
    if (error)
        unlink(partial);
    return error;
}

static int remove_file(const char *path)
{
    return unlink(path) == 0 || errno == ENOENT ? 0 : errno;
}

static int remove_frames(const char *path, uint32_t reader, struct filter *f)
{
    const int error = filter_file(path, f);
    if (error || (f->kept && !f->removed))
        return error;
    if (f->kept)
        return replace_file(path, reader, f);
    return remove_file(path);
}

/* Removes all `jobs` from the file of this kind that holds `job`. */
static int remove_from(enum frame_kind kind, const struct job_summary *job, const struct job_summary *jobs,
                       uint32_t count)
{
    char path[STORE_PATH_MAX];
    history_path(kind, job->row.id, job->token, cluster_user(job->classes), path);
    return remove_frames(path, kind == FRAME_SPEC ? cluster_user(job->classes) : STORE_ANYONE,
                         &(struct filter){.removes = is_of_jobs, .jobs = jobs, .count = count});
}

/* This frees space without needing any. */
static int remove_own_files(struct history_name job)
{
    char attempts[STORE_PATH_MAX], spec_parts[STORE_PATH_MAX];
    history_path(FRAME_OWN_ATTEMPT, job.id, job.token, 0, attempts);
    history_parts_path(job.id, job.token, spec_parts);
    TRY(store_log_remove(job.id, job.token, NULL));
    TRY(remove_file(attempts));
    return remove_file(spec_parts);
}

int history_release_inputs(const struct history_name *jobs, uint32_t count)
{
    char path[STORE_PATH_MAX];
    history_path(FRAME_INPUTS, 0, 0, 0, path);
    return remove_frames(path, STORE_ANYONE, &(struct filter){.removes = is_of_names, .names = jobs, .count = count});
}

int history_remove_inputs(const struct history_name *jobs, uint32_t count)
{
    int error = history_release_inputs(jobs, count);
    if (error != ENOSPC)
        return error;
    for (uint32_t i = 0; i < count; i++)

        TRY(remove_own_files(jobs[i]));
    return history_release_inputs(jobs, count);
}

static bool is_first_of_its_owner(const struct job_summary *jobs, uint32_t index)
{
    for (uint32_t i = 0; i < index; i++)
        if (cluster_user(jobs[i].classes) == cluster_user(jobs[index].classes))
            return false;
    return true;
}

int history_remove(const struct job_summary *jobs, uint32_t count)
{
    int error = 0;
    for (uint32_t i = 0; i < count && !error; i++)
        error = remove_own_files((struct history_name){jobs[i].row.id, jobs[i].token});
    for (uint32_t i = 0; i < count && !error; i++)
        if (is_first_of_its_owner(jobs, i))
            error = remove_from(FRAME_SPEC, &jobs[i], jobs, count);
    if (!error)
        error = remove_from(FRAME_ATTEMPT, jobs, jobs, count);
    if (!error)
        error = remove_from(FRAME_JOB, jobs, jobs, count);
    if (!error)
        index_narrow(jobs->row.id / HISTORY_GROUP);
    return error;
}

int history_trim_attempts(uint64_t id, uint64_t token, uint64_t before_ms, uint64_t most)
{
    char path[STORE_PATH_MAX];
    struct stat status;
    history_path(FRAME_OWN_ATTEMPT, id, token, 0, path);
    if (stat(path, &status) != 0)
        return errno == ENOENT ? 0 : errno;
    uint64_t count = (uint64_t)status.st_size / (sizeof(struct frame) + sizeof(struct task_attempt));
    struct filter f = {.removes = is_old_attempt, .before_ms = before_ms, .oldest = count > most ? count - most : 0};
    int error = filter_file(path, &f);
    if (error || f.removed * 8 <= count)
        return error;
    return replace_file(path, STORE_ANYONE, &f);
}
