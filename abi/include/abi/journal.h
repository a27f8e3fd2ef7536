/* The journal of a task with --checkpoint: what undoes its changes to /data since a checkpoint. The file server appends
 * records, each durable before the change that it describes. A restore reads them from the last to the first. */
#pragma once

#include <stdint.h>

/* Below /data. The directory is named by task_mark.task, and a journal by task_mark.journal, both in hexadecimal. */
#define CHECKPOINTS_DIRECTORY "/.jobs/checkpoints"
#define JOURNAL_SUFFIX        ".journal"
#define JOURNAL_VERSION       1u

enum journal_kind {
    JOURNAL_CREATED = 1, /* the path that follows did not exist, and the task is about to create it */
    JOURNAL_GROWN,       /* the inode had `base` bytes, and may now have `bytes`, of which the added ones have `crc` */
    JOURNAL_REWRITTEN,   /* the same, but the added bytes were changed again, so only their number is known */
    JOURNAL_INVALID,     /* a change cannot be undone; the text that follows says which */
    JOURNAL_NOT_CREATED, /* the last JOURNAL_CREATED with the path that follows has failed */
    JOURNAL_BEGUN        /* the first record before any checkpoint: `base` is the number of the attempt */
};

struct journal_record {
    uint32_t checksum; /* CRC-32C of all that follows it, with the text */
    uint8_t version, kind;
    uint16_t text_bytes; /* with its zero byte, and padded to a multiple of 8 */
    uint64_t inode, base, bytes;
    uint32_t crc;
    uint32_t is_new; /* the task has created the inode since the checkpoint */
};
