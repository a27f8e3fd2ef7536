/* The limit that an attempt has met, within the code of its end. So it reaches the tables and the history even while
 * /data is full, and a later change of the job does not alter it.
 *
 * Such a code has bit 31 set. The other bits depend on the cause, and a limit that does not fit is 0:
 *
 *     EXIT_MEMORY                           the limit in units of 4 KiB
 *     TASK_TIMED_OUT                        the limit in units of 10 ms
 *     EXIT_EXITED, EXIT_KILLED, EXIT_FAULT  bits 0-7: the plain code; 8-10: enum shortage; 11-30: the limit in MiB */
#pragma once

#include <abi/info.h>
#include <base/levels.h>
#include <stddef.h>
#include <stdint.h>

#define ENDING_HAS_LIMIT 0x80000000u

uint32_t ending_of_memory(uint64_t limit_bytes);
uint32_t ending_of_timeout(uint64_t limit_ms);
uint32_t ending_of_shortage(uint32_t code, uint32_t shortage, uint64_t limit_bytes);
/* The code without the limit. */
uint32_t ending_plain_code(uint32_t cause, uint32_t code);

/* Whether an exit status would not tell the cause. */
static inline bool ending_needs_words(uint32_t cause, uint32_t code)
{
    return cause == EXIT_MEMORY || cause == EXIT_NODE_LOST || code & ENDING_HAS_LIMIT;
}

/* These append to the text of the plain end, such as "out of memory". */
void ending_append_limit(uint32_t cause, uint32_t code, char *text, size_t capacity);
void ending_append_peak(uint32_t cause, uint64_t peak_bytes, char *text, size_t capacity);

#define SIGNAL_NO_STREAM 53 /* with which Slurm reports that it could not open a job's files */
