/* The text of a mail: Slurm's subject, and a few lines about the job. No I/O but to the given stream.
 *
 * A message is 7-bit text with CRLF and lines of at most 998 bytes, whatever bytes a job's name has. */
#pragma once

#include <sched/mail.h>
#include <stdio.h>

#define SUBJECT_BYTES (3 * JOB_TEXT_MAX + 200u)

/* The addresses and `id` go into the header as they are, so the caller has checked them. */
struct envelope {
    const char *from, *to;
    const char *id; /* the same for a message that is sent twice; without the angle brackets */
    uint64_t time_s;
};

/* Valid UTF-8 without control characters. */
const char *message_subject(const struct mail_notice *notice, char subject[SUBJECT_BYTES]);
/* Several notices become a digest, which lists their subjects. */
void message_write(FILE *out, const struct envelope *envelope, const struct mail_notice *const *notices, size_t count);
void message_write_test(FILE *out, const struct envelope *envelope);
