/* Version 2 of a task's journal: what undoes its changes to /data since a checkpoint. journal.h has version 1.
 *
 *   - The mover writes the first record. The file server appends each other one before the change that it describes,
 *     so a record says what may have happened. The file system itself shows whether it has.
 *   - A name is known by its link id, which no other name ever gets, and a rename gives it a new one.
 *   - A file's contents and attributes are known by the token in its inode. A change by any other writer removes it.
 *   - What the task removes moves to the directory NUMBER.removed, unless the task has made it under this journal.
 *   - A journal that does not begin with CHANGE_BEGUN was abandoned. No checkpoint before its end can be restored.
 *   - A watched task (abi/loss.h) does not wait for the record of a creation that a CHANGE_CREATING covers.
 *   - The members of a job write one journal, as one task. The first record of a byte or a name has its original,
 *     whichever node wrote that record. */
#pragma once

#include <abi/journal.h>

#define CHANGES_SUFFIX     ".changes"
#define REMOVED_SUFFIX     ".removed"
#define OPEN_SUFFIX        ".open"      /* has the open files of the checkpoint that the journal follows */
#define CHANGE_LINK_HIDDEN (1ull << 63) /* in a link id: the name is not listed, and not counted */
#define CHANGES_VERSION    2u
#define CHANGE_BYTES_MAX   (65536u + 1024u) /* of a record's body */

/* In task_mark.journal: the task is a member of a job, and the journal is in the directory of member 0. */
#define JOURNAL_OF_JOB (1ull << 63)
#define TASK_RANK_BITS 20u /* the lowest of task_mark.task */

/* Without the flag, as the journal's file has it. */
static inline uint64_t journal_number(uint64_t marked)
{
    return marked & ~JOURNAL_OF_JOB;
}

static inline uint64_t task_first_member(uint64_t task)
{
    return task >> TASK_RANK_BITS << TASK_RANK_BITS;
}

enum change_kind {
    CHANGE_BEGUN = 1, /* struct change_begun */
    CHANGE_ABANDONED, /* text: what the task has done, to follow "it has". An empty journal means that /data was full */
    CHANGE_NAME,      /* struct change_name, then the old name and the new one */
    CHANGE_FAILED,    /* `subject` is a link id: the records with that new link or token describe nothing */
    CHANGE_CLAIM,     /* the first change of the inode under this journal: struct change_claim, then a
                         struct change_place for each name of a regular file */
    CHANGE_BYTES,     /* a 64-bit offset, then what the inode had there */
    CHANGE_CUT,       /* a 64-bit length to which the inode shrinks. CHANGE_BYTES has all beyond it but the holes */
    CHANGE_UNDOING,   /* text: the folder of an undo that begins */
    CHANGE_UNDONE,    /* all that precedes this was taken back, from the journal on whose number is `subject` */
    CHANGE_LOCKED,    /* the task asks for an exclusive lock on the inode */
    CHANGE_XATTRS,    /* follows the claim of an inode that has extended attributes: their set (abi/xattr.h) */
    CHANGE_CREATING /* struct change_links: an entry of this directory with such an id is new, even without a record */
};

/* Followed by its body, padded to a multiple of 8. */
struct change_record {
    uint32_t checksum; /* CRC-32C of all that follows it, up to the padding */
    uint8_t version, kind;
    uint16_t reserved;
    uint64_t bytes;   /* of the body */
    uint64_t subject; /* an inode, unless the kind says otherwise; 0 for one that is being created */
};

static inline uint64_t change_record_size(const struct change_record *r)
{
    return sizeof *r + ((r->bytes + 7) & ~7ull);
}

struct change_begun {
    uint64_t volume;
    uint32_t attempt;      /* not 0: it holds the first changes of this attempt, or the undo before them */
    uint32_t never_undone; /* the first change abandons it */
};

/* The link ids from `first` to below `end`, which only this journal's changes get. */
struct change_links {
    uint64_t first, end;
};

struct change_place {
    uint64_t directory, link; /* link 0: there is no such name */
};

struct change_name {
    struct change_place from, to;
    uint32_t kind;  /* enum file_kind */
    uint8_t is_new; /* the inode is created with the name, and has the link id as its token */
    uint8_t is_by_undo;
    uint8_t from_bytes, to_bytes;
};

/* The inode before the change, and the token that it gets. */
struct change_claim {
    uint64_t token, previous_token;
    uint64_t digest; /* of its contents and attributes */
    uint64_t bytes, accessed_ns, modified_ns;
    uint32_t mode, user, group, reserved;
};
