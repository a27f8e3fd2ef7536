/* Mail about jobs: what a specification asks for, and the *notices* that wait to be sent.
 *
 * A notice is one event of a job for one recipient. The scheduler stores it under MAIL_QUEUE_PREFIX, and the sender
 * (user/servers/mail) deletes it once the relay has taken it. Nobody changes a notice. */
#pragma once

#include <sched/outcome.h>
#include <sched/spec.h>

/* Every role can read this key. It exists while the cluster has a relay. */
#define MAIL_RELAY_KEY    ".shoal/mail-relay"
#define MAIL_QUEUE_PREFIX ".shoal/jobs/m/"
#define MAIL_NO_RELAY     "no mail relay is configured"

#define MAIL_QUEUE_MAX      2048u /* notices; besides, each owner can have one of MAIL_OVERFLOW */
#define MAIL_USERS_BYTES    255u  /* of SCHED_MAIL_USERS, and so of each recipient */
#define MAIL_RECIPIENTS_MAX 8u
#define MAIL_TYPES_BYTES    128u /* of sched_mail_types_text() */
#define MAIL_NOTICE_BYTES   (64u + MAIL_USERS_BYTES + JOB_TEXT_MAX)

/* Stored, and in the order in which Slurm prints them. */
enum mail_type {
    MAIL_ARRAY_TASKS = 1 << 0,
    MAIL_INVALID_DEPEND = 1 << 1,
    MAIL_BEGIN = 1 << 2,
    MAIL_END = 1 << 3,
    MAIL_FAIL = 1 << 4,
    MAIL_REQUEUE = 1 << 5,
    MAIL_STAGE_OUT = 1 << 6, /* of burst buffers, which no job has */
    MAIL_TIME_LIMIT = 1 << 7,
    MAIL_TIME_LIMIT_90 = 1 << 8,
    MAIL_TIME_LIMIT_80 = 1 << 9,
    MAIL_TIME_LIMIT_50 = 1 << 10,
    MAIL_OVERFLOW = 1 << 15 /* only of a notice: this job's was the first that did not fit into the queue */
};

/* Names with commas, in any letter case. NONE among them gives 0. False: a name is unknown. */
bool sched_mail_types_read(const char *list, uint32_t *types_out);
const char *sched_mail_types_text(uint32_t types, char text[MAIL_TYPES_BYTES]);

/* NAME@DOMAIN or NAME, of characters that need no quoting in SMTP or in a header. */
bool sched_mail_address_is_valid(const char *address, size_t length);
bool sched_mail_domain_is_valid(const char *domain, size_t length);
/* Up to MAIL_RECIPIENTS_MAX addresses with commas. */
bool sched_mail_users_are_valid(const char *list);

enum mail_scope { MAIL_OF_JOB, MAIL_OF_ARRAY, MAIL_OF_ELEMENT };

struct mail_notice {
    uint16_t type;                /* one enum mail_type */
    uint8_t scope;                /* enum mail_scope */
    struct sched_outcome outcome; /* of an end; for an array, the highest of each field */
    uint8_t lowest_status;        /* of an array */
    bool has_requeued;            /* an array has requeued elements */
    uint64_t job, time_s;
    uint64_t element_id;
    uint32_t index;
    uint32_t seconds;                  /* for which it has waited (MAIL_BEGIN) or run */
    uint32_t count, succeeded, failed; /* the job's tasks */
    const char *recipient;             /* empty: the job's owner */
    const char *name;                  /* any bytes */
};

/* Returns the size. It cuts the name at JOB_TEXT_MAX bytes. */
uint32_t sched_notice_encode(const struct mail_notice *notice, uint8_t to[MAIL_NOTICE_BYTES]);
/* The result points into `from`. False: malformed, or of a newer format. */
bool sched_notice_decode(const void *from, uint32_t bytes, struct mail_notice *notice_out);
/* Serial numbers rise with time. False: it is no key of a notice. */
bool sched_notice_key_read(const char *key, uint64_t *serial_out, uint32_t *user_out);
