/* An answer of scheduler.queue. Neighbours in a queue are alike, so a page holds only their differences.
 *
 * An entry is an array of 64-bit words, and the one before a page's first is all zeros. For each entry the page has
 * the number of its words as a u16. For every 64 of them follow a u64 with a bit for each word that has changed, and
 * those words. */
#pragma once

#include <abi/job.h>

#define QUEUE_GROUP_WORDS 64u

struct sched;
struct sched_job;

union queue_entry {
    struct {
        struct job_summary summary; /* without its reason */
        uint64_t brief_bytes;       /* 0: the job's record is damaged */
        uint8_t brief[JOB_SPEC_MAX];
    };
    uint64_t words[(sizeof(struct job_summary) + JOB_SPEC_MAX + 7) / 8 + 1];
};

#define QUEUE_PAGE_MIN (2 + sizeof(union queue_entry) + sizeof(union queue_entry) / 64 + 8) /* holds any one entry */

/* Encodes the specification without its paths, command and variables. Returns the length. */
uint32_t sched_brief_encode(const struct sched_job *job, uint8_t to[JOB_SPEC_MAX]);
/* As many of the unfinished jobs with an id above `after` as fit. Returns the length. */
uint32_t queue_page_write(const struct sched *s, uint64_t after, void *page, uint32_t capacity);
/* Turns an entry into the next one. Returns the bytes that it took from the rest of a page; 0: malformed. */
uint32_t queue_page_read(const void *rest, uint32_t bytes, union queue_entry *entry);
