/* Permits keep the buffered writes of different nodes in the order in which programs made them.
 *
 * A file's inode names its *arbiter*, at first the server that created it. The arbiter's *table* lists the ranges in
 * which each server may have buffered writes. A *permit* is its answer to a server that is about to write, or to read
 * while it has the file open for writing. A *recall* makes a server commit its writes and give up its permits.
 * Mapped writes have no permits.
 *
 * 1. The arbiter gives a permit only after it has recalled each other server whose ranges overlap, unless both only
 *    read or both only append. An append counts for the whole file. It serves the requests for one file in order.
 * 2. A permit is for one call. If it excludes nobody else, it is for the whole file and for PERMIT_TIME instead.
 * 3. A write whose permit is recalled before it has been buffered is committed before it returns. If the
 *    permit's term has ended, it is made again under a new one.
 * 4. Each request names the server's *batch*, a token that changes only when all writes under earlier permits have been
 *    committed. A newer batch clears that server's ranges.
 * 5. Tables are not stored. An arbiter that has just restarted, or has replaced another, first recalls every server.
 * 6. A recall waits for a writer, and a request for the arbiter, as long as that server works (quorum/probes.h). One
 *    that does not is given up after SILENCE, by when it has usually committed its writes. One that only reads is given
 *    up sooner.
 * 7. These times decide only when the arbiter acts. Before it gives a permit that a server of rule 5 or 6 could
 *    violate, it fences that server in the inode (terms.h). The writes that the server still has are lost, and their
 *    programs are told.
 * 8. A slow server should hold up nobody (peers/rpc.h). In a contended file it gets permits that count as recalled, and
 *    that the table does not list. Its writes are thus committed before they return. A slow arbiter that keeps a
 *    request waiting is replaced. */
#pragma once

#include "files/order/terms.h"
#include "quorum/probes.h"

#define PERMIT_TIME (2 * NS_PER_S)

/* Within the server, the error of a commit whose permit was of an earlier term. It has not taken effect. */
#define TERM_ENDED E_NO_SESSION

struct file;

/* A set of bits, so that a permit to write includes the others. */
enum permit_access { PERMIT_NONE = 0, PERMIT_READ = 1, PERMIT_APPEND = 2, PERMIT_WRITE = 7 };

struct PACKED permit_range {
    uint64_t first, last;
};

#define WHOLE_RANGE ((struct permit_range){0, UINT64_MAX})

/* The body of RPC_PERMIT, which may be repeated. E_BUSY: the arbiter could not make way. E_CONFLICT: it has been
 * replaced. */
struct PACKED permit_request {
    struct permit_range range;
    uint64_t batch;
    uint32_t run;       /* The inode names this run of the arbiter. */
    uint8_t access;     /* PERMIT_NONE says that the server has closed the file, and wants no answer. */
    uint32_t term;      /* The inode names this term. */
    uint8_t is_closing; /* The inode marks that term as closing. */
};

struct PACKED permit_reply {
    uint8_t whole;      /* The server has this enum permit_access to the whole file. */
    uint8_t has_waited; /* The request had to wait for a recall. */
    uint32_t term;
    uint8_t is_sole_writer; /* No other writer was recalled lately, so no commit of rule 3 is in flight. */
    uint8_t is_recalled;    /* See rule 8. */
};

/* What a server knows about its permits for one open file. */
struct permits {
    uint8_t whole;          /* The server has this enum permit_access to the whole file. */
    uint64_t whole_until;   /* That access ends at this time. */
    uint32_t lease;         /* It also ends with this tenure of the node's lease. */
    uint32_t term;          /* It was given in this term. */
    bool is_sole_writer;    /* The reply that gave it said so. */
    uint64_t arbiter_until; /* Until this time, the arbiter in file->inode counts as current. */
    uint32_t arbiter;       /* This node was asked last. It is 0 if none was. */
    uint64_t batch;         /* See rule 4. If it is 0, the next request begins a batch. */
    uint32_t calls;         /* This many calls are between permit_begin and permit_end. */
    uint32_t recalls;       /* This many recalls have arrived. */
    uint32_t writers;       /* This many openers have `is_writer`. */
    uint64_t reads_from;    /* Before this time, the server asks for no permit to read. */
    struct queue recallers; /* These recalls wait for the commit. */
    bool is_declined;       /* An urgent offer of that commit has failed (files/joint/joint.h). */
};

struct permit {
    uint32_t recalls; /* A later recall makes the count of the file differ from this one. */
    uint32_t term;    /* The origin of the change gets this term. */
};

struct write_order {
    uint64_t requests; /* This server has asked for a permit this often. Only the metrics use it. */
    uint32_t recalls; /* It counts the recalls of all files, so that an opener notices one that came while it waited. */
    struct hash_table permit_tables; /* The key is the file's id. */
    uint64_t tidy_at; /* From this time on, a request has the tables tidied. It is DEADLINE_NEVER during that work. */
};

/* permits.c. If this is true, no other node has uncommitted writes that matter for this access, unless a newer inode
 * has another term. */
bool permits_has_whole(const struct file *file, enum permit_access access);
/* Blocks; the caller does not hold the file's mutex. Afterwards other nodes have committed their earlier writes to the
 * range. After a success the caller must call permit_end. */
err_t permit_begin(struct file *file, enum permit_access access, struct permit_range range, struct permit *permit);
/* Returns false if the permit was recalled. A write under it must then be committed at once. */
bool permit_end(struct file *file, struct permit permit);
/* Call this before `next` replaces file->inode. */
void permits_note_inode(struct file *file, const struct inode *next);
/* Call this once the file's buffered writes are committed or dropped. */
void permits_end_batch(struct file *file);
void permits_close(struct file *file);
void permits_serve_recall(struct fs *fs, struct envelope *request); /* It takes the request. */

/* arbiter.c. Neither blocks. */
void arbiter_serve(struct fs *fs, struct envelope *request); /* It takes the request. */
void arbiter_take_over(struct fs *fs, uint64_t id);          /* Call it before this server becomes the arbiter. */
