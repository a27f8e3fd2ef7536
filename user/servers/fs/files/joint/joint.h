/* Joint commits: one server commits, with one swap, what several servers have written to a file.
 *
 * The *combiner* is a task on the server that wrote the inode last. An *offer* has the buffered writes of one server,
 * and names the version of the inode on which they may be committed, its *base*. A *receipt* in the inode says that an
 * offer was committed.
 *
 * 1. The offering server makes all checks of a commit against the base: its locks, its fence, the tenure of its
 *    chunks, and its lease. It confirms the lease after it has seen the base.
 * 2. An offer is committed only by the swap that replaces its base, and only in the epoch in which the lease was
 *    confirmed. So it is fenced as the server's own swap would be.
 * 3. That swap also stores a receipt for the offer. A server that does not learn the outcome first makes sure that the
 *    base is replaced, and then looks for its receipt. So no write is committed twice, or after its sync has failed
 *    for certain.
 * 4. The chunks of an offer belong to its server until the offer is committed.
 * 5. Safety does not depend on there being one combiner, or on any server using it.
 * 6. A writer with a journal offers only on a base that its journal has claimed, and first records what the offer
 *    replaces. The inode keeps that tenure only if all offers of the commit are of this kind.
 * 7. Recalled writes are *urgent* if their server is slow to reach a majority. An attempt of its own would take it six
 *    round trips, and any other change would undo it. So it offers them to a replica of the inode, which takes one.
 *    That combiner keeps its place in the inode's queue while an urgent offer comes again on a newer base. One
 *    that is slow or cut off itself declines, and the writes then take the usual way.
 * 8. A combiner may find at the front of the queue that the base is gone. If the offers will come back to it, it keeps
 *    its place for them. Otherwise the server behind it would replace each new base too. */
#pragma once

#include "files/file.h"

#define RECEIPTS_MAX     128u /* in an inode, and so the offers in one commit */
#define OFFER_PART_BYTES CHUNK_BYTES
#define OFFER_PLACED     (1ull << 63) /* which the id of no writable inode has */

/* The body of RPC_OFFER, followed by those bytes of the offer. A part is sent when the one before it is answered. */
struct PACKED offer_part {
    uint64_t operation; /* a token of the offering server */
    uint32_t start, offer_bytes;
};

enum offer_flags {
    OFFER_CLEARS_SET_IDS = 1,
    OFFER_KEEPS_TENURE = 2,
    OFFER_IS_URGENT = 4 /* see rule 7 */
};

/* An offer begins with this, and then has its pieces. */
struct PACKED offer_head {
    uint64_t base_version, written_ns;
    uint64_t buffered_bytes; /* the memory that the writes take as blocks */
    struct fence fence;
    struct gathering gathering; /* from the last verdict */
    uint32_t epoch;
    uint8_t flags; /* enum offer_flags */
};

/* A whole block that is durable as `chunk`, or else the data that follows. */
struct PACKED offer_piece {
    uint64_t offset; /* FILE_OFFSET_OWN appends */
    uint64_t chunk;
    uint32_t bytes;
};

/* The reply to the last part, with one of these errors. The newest value of the inode may follow.
 *   E_OK             the offer is committed
 *   E_CONFLICT       it never will be, and can be repeated on a newer base
 *   E_NOT_SUPPORTED  it never will be, and the server should commit by itself
 *   E_UNKNOWN        the swap has failed, and may still take effect
 * An earlier part gets E_AGAIN if the next one is wanted. With E_OK, the `object` of the reply is the offset of the
 * offer's append, with OFFER_PLACED. */
struct PACKED offer_verdict {
    struct gathering gathering;
    struct paxos_ballot ballot; /* of that value */
};

/* The inode has the last one of each node, the newest first. */
struct PACKED receipt {
    uint16_t node;
    uint64_t operation, base_version;
};

/* The inode's part `placements` has one for each of its first receipts: the file's size before that offer's pieces. */
struct PACKED placement_of_offer {
    uint64_t appended_at;
};

struct joint {
    struct combiner *combiners;
    size_t offered_bytes; /* the memory of the offers that they hold */
};

/* offer.c */
bool offer_is_urgent(const struct file *file);
/* Blocks. Offers the writes on file->inode, and then adopts a newer inode if there is one. The errors are
 * those of a verdict, except that an unknown outcome gives E_IO. */
err_t offer_writes(struct file *file, uint32_t lease, bool keeps_tenure);

/* combiner.c. Neither blocks. */
void combiner_serve(struct fs *fs, struct envelope *request); /* It takes the request. */
void combiner_return_offers(struct fs *fs, uint64_t id);      /* Those that are in no commit get E_CONFLICT. */

/* merge.c */
struct offer {
    struct offer *next;
    uint32_t node;
    uint64_t operation;
    struct offer_head head;
    struct array encoded; /* what has arrived */
    uint32_t bytes;       /* of all parts */
    uint64_t heard_at;
    struct envelope *request; /* that awaits the verdict; NULL while parts are missing */
    uint64_t appended_at;     /* the file's size before its pieces */
    bool is_rejected;         /* it is left out of this commit */
};

/* Blocks. Commits the offers, which are complete and have `inode` as their base, and replaces `inode` with the result.
 * Rejects those that another offer has fenced. The errors are those of a verdict. */
err_t merge_and_commit(struct fs *fs, struct inode *inode, struct offer *offers, uint32_t epoch);
