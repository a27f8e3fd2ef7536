/* The history of jobs: any bytes as each of its files. The frames' checksums are repaired, so that what they protect is
 * reached. */
#include <fcntl.h>

#include "fuzz.h"

#define open(path, flags) open(fuzz_file_path, flags)
#include "history_frames.c" // NOLINT(bugprone-suspicious-include)
#include "history_read.c"   // NOLINT(bugprone-suspicious-include): every path must lead to the input
#include "history_search.c" // NOLINT(bugprone-suspicious-include)
#undef open

int store_each_entry(const char *directory, int (*visit)(const char *path, void *context), void *context)
{
    return visit("jobs/0", context);
}

static void repair(uint8_t *file, size_t bytes)
{
    for (size_t at = 0; bytes - at >= sizeof(struct frame);) {
        struct frame *frame = (void *)(file + at);
        if (frame_size(frame) > bytes - at)
            return;
        frame->crc = frame_crc(frame);
        at += frame_size(frame);
    }
}

static void read_attempt(const struct task_attempt *attempt, void *copy)
{
    *(struct task_attempt *)copy = *attempt;
}

static void read_job(const struct job_summary *job, void *damage)
{
    uint8_t *spec;
    uint32_t bytes;
    const int error = history_spec(job, &spec, &bytes);
    free(spec);
    MUST(bytes <= SCHED_LARGE_SPEC_MAX && !error == (bytes > 0));
    MUST(history_attempts(job, read_attempt, &(struct task_attempt){0}) == *(int *)damage);
}

static void count_input(uint64_t hash_prefix, void *count)
{
    ++*(size_t *)count;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    uint8_t *file = memcpy(malloc(bytes + 1), data, bytes);
    size_t inputs = 0;
    repair(file, bytes);
    fuzz_file_write(file, bytes);
    free(file);
    int damage = history_inputs(&(struct history_position){0}, count_input, &inputs);
    MUST((!damage || damage == EBADMSG) && inputs <= bytes / sizeof(uint64_t));
    MUST(history_search(&(struct history_query){0}, read_job, &damage) == damage);
    return 0;
}
