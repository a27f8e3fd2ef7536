/* The files of the history, which history.h describes. Each is a sequence of frames. */
#pragma once

#include <jobs/history.h>

#define HISTORY_ROOT  STORE_ROOT "/history"
#define FRAME_VERSION 1u
#define APPEND_BYTES  65536u /* the file system never splits an append of up to this size */

/* A job is written in this order, so a reader that finds its summary finds the rest. */
enum frame_kind { FRAME_VOID, FRAME_ATTEMPT, FRAME_OWN_ATTEMPT, FRAME_SPEC, FRAME_INPUTS, FRAME_JOB, FRAME_KINDS };

/* Little-endian. The content follows, padded with zeros to a multiple of 8 bytes. A later version may append fields to
 * it. */
struct frame {
    uint32_t crc; /* CRC-32C of the rest, with the content */
    uint16_t bytes;
    uint8_t version, kind;
    uint64_t job, token;
};

/* The content of FRAME_JOB is a struct job_summary without its zero words, since a list reads them all: a u64 with a
 * bit for each u64 of the summary that is not 0, and those words. */
#define SUMMARY_WORDS (sizeof(struct job_summary) / sizeof(uint64_t))

/* The content of FRAME_SPEC starts with this. With 0 bytes, the specification is in the job's own file. There, each
 * frame has a struct spec_part, and `bytes` is the size of the whole. */
struct spec_header {
    uint32_t owner, bytes;
};

#define SPEC_PART_BYTES 8000u

struct spec_part {
    struct spec_header header;
    uint32_t offset;
    uint8_t bytes[];
};

static_assert(sizeof(struct frame) == 24 && sizeof(struct task_attempt) == 56 && sizeof(struct job_summary) == 416,
              "these are stored");

static inline uint32_t frame_size(const struct frame *frame)
{
    return (uint32_t)sizeof *frame + ((frame->bytes + 7u) & ~7u);
}

uint32_t frame_crc(const struct frame *frame);
void history_path(enum frame_kind kind, uint64_t id, uint64_t token, uint32_t owner, char path_out[STORE_PATH_MAX]);
void history_parts_path(uint64_t id, uint64_t token, char path_out[STORE_PATH_MAX]);
/* False: it is no intact FRAME_JOB. */
bool frame_summary(const struct frame *frame, struct job_summary *job_out);
/* Visits the intact frames until `visit` returns an error. A missing file has none. */
int frames_read(const char *path, int (*visit)(const struct frame *frame, void *context), void *context);
/* The same for those after the position, as history_inputs(). */
int frames_read_after(const char *path, struct history_position *position,
                      int (*visit)(const struct frame *frame, void *context), void *context);
