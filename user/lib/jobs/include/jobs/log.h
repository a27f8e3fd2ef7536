/* The stored format of logs. A segment is a sequence of records, each a header and `bytes` of content.
 *
 * An attempt's output is one sequence of bytes, from both streams. A record holds the part from `offset` on, so a
 * reader skips what was stored twice and sees what was never stored. A segment may end in a partial record, which is
 * being written or was written again to another segment.
 *
 * In format 1 the content is text. In format 2 it is runs, each a little-endian u16 and the text that one stream wrote.
 * The last record of an attempt has LOG_LAST, so a reader can tell that a node was lost before it stored the rest. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define LOG_FORMAT_1 0x31474f4cu /* "LOG1" */
#define LOG_FORMAT_2 0x32474f4cu /* "LOG2" */
#define LOG_LAST     0x4c474f4cu /* "LOGL": format 2, and the attempt has ended */

#define LOG_RESUMED 0x52474f4cu /* "LOGR": no output, but a struct log_resumption */

/* The allocation continues from a checkpoint, which an earlier one took after this much of its output. */
struct log_resumption {
    uint64_t offset;
    uint32_t allocation, reserved;
};

struct log_record {
    uint32_t magic, rank, allocation;
    uint32_t bytes;
    uint64_t offset;
};

enum log_stream { LOG_STDOUT, LOG_STDERR };

#define LOG_RUN_HEADER 2u
#define LOG_RUN_MAX    3840u   /* bytes of text; a run fits an answer of jobs.runs */
#define LOG_RUN_STDERR 0x8000u /* the other bits are the length */

struct log_run {
    enum log_stream stream;
    uint32_t bytes;
};

static inline struct log_run log_run_read(const void *header)
{
    const uint8_t *at = header;
    uint32_t word = at[0] | (uint32_t)at[1] << 8;
    return (struct log_run){word & LOG_RUN_STDERR ? LOG_STDERR : LOG_STDOUT, word & ~LOG_RUN_STDERR};
}

static inline void log_run_write(void *header, struct log_run run)
{
    uint8_t *at = header;
    uint32_t word = run.bytes | (run.stream == LOG_STDERR ? LOG_RUN_STDERR : 0);
    at[0] = (uint8_t)word;
    at[1] = (uint8_t)(word >> 8);
}
