/* Messages between file servers. */
#pragma once

#include "buffer.h"

#include <abi/fs.h>
#include <paxos/paxos.h>

#define PROTOCOL_VERSION 1u
#define CHUNK_VERSION    1u
#define CHUNK_BYTES      65536u
#define BODY_BYTES_MAX   (CHUNK_BYTES + 256u)
#define SCAN_BATCH       32u

/* As the `err` of RPC_PUT or RPC_VERIFY: it yields to other requests, and gets E_AGAIN if too many such wait. The chunk
 * is durable only after an answer to another request about it. */
#define IN_BACKGROUND E_BUSY
/* As the `err` of RPC_PUT: it is no repair. */
#define AS_GROWTH E_FULL
/* As the `err` of an accept: its sender also waits for the accept before it. */
#define IN_SAME_STEP E_EXISTS

/* Each line: request body -> reply body. */
enum rpc_op {
    RPC_REPLY = 0,
    /* Served by any server. */
    RPC_ROSTER = 1,  /* an encoded roster -> nothing */
    RPC_IS_OPEN = 2, /* inode ids -> those that are open on the node. `epoch`: enum open_query.
                      * `object`: the task for which it asks */
    RPC_SWEEP = 3,   /* a roster or nothing. `object`: enum fs_activity; FS_IDLE: repair once all are up.
                      * `epoch`: enum sweep_kind, which says more */
    RPC_REPORT = 4, /* the caller's roster -> struct report, what `epoch` names as an enum report_trailer. It is for the
                     * named store, or else for the drive `object` */
    RPC_LOW_SPACE = 5, /* `object`: enum space_warning */
    RPC_RECALL = 6,    /* a serial; not answered. It ends the read lease on `object`; see quorum/read_leases.c */
    RPC_RELEASE = 7,   /* not answered. `object`: the serial of a recall that was served */
    RPC_RECALL_KEPT_STATES =
        8,             /* struct kept_state_recall ... -> those whose states are kept; see mappings/kept_states.h */
    RPC_HAND_OVER = 9, /* struct handover -> nothing; see quorum/handover.c */
    RPC_OFFER = 10,    /* struct offer_part -> struct offer_verdict; see files/joint/joint.h */
    RPC_PERMIT = 11,   /* struct permit_request -> struct permit_reply; see files/order/permits.h */
    RPC_RECALL_PERMITS = 12, /* nothing -> nothing, once the writes to `object` are committed. See also
                              * RECALL_OF_EARLIER_RUNS */
    RPC_MERGE = 13,          /* struct relayed_question, items -> nodes, items; see quorum/broadcast.h */
    RPC_FORWARD = 14,        /* the same */
    RPC_QUEUE = 15, /* a time or nothing -> nothing, at the front of the queue for `object`; see quorum/queues.h.
                     * Or, not answered, the call of such a request: its server leaves. With 0 for the call, the
                     * server passes this keeper over */
    /* Served by the named store in the named epoch. In another epoch: E_STALE_FENCE and the server's roster.
     * A register gives E_BUSY while it is in doubt, and E_CORRUPT with its acceptor if its value is unreadable. */
    RPC_READ = 16,           /* a known ballot -> struct paxos_acceptor, the value unless it has that ballot */
    RPC_PREPARE = 17,        /* ballot -> struct paxos_acceptor, the value; or E_CONFLICT and the acceptor */
    RPC_ACCEPT = 18,         /* ballot, value -> struct paxos_acceptor, also with E_CONFLICT */
    RPC_ACCEPT_GROWTH = 19,  /* the same, but may not use the space reserved for deleting */
    RPC_PURGE = 20,          /* ballot -> nothing; forgets the register unless it accepted a higher one */
    RPC_SCAN_REGISTERS = 21, /* the last id of interest -> ids above `object`; E_BUSY if some may be missing */
    RPC_RESTORE = 22,        /* ballot, value -> nothing; replaces an unreadable value of that ballot */
    RPC_PEEK = 23,           /* local; any ballot -> as RPC_READ, but also in doubt */
    RPC_ADOPT = 24,          /* local; ballot, value -> nothing; replaces a register that is in doubt */
    RPC_MARK = 25,           /* struct paxos_acceptor -> nothing, once the mark covers it; E_CONFLICT if it is behind */
    RPC_READ_LEASED = 26,    /* struct leased_read -> as RPC_READ, with a serial as `object` if it is leased, or 0 */
    RPC_STAMP = 27,          /* as RPC_MARK -> a stamp that covers it, at once; see quorum/rollback.c */
    RPC_PUT = 32,            /* chunk -> nothing. With `err` E_AGAIN another request follows, and may share the flush */
    RPC_GET = 33,            /* nothing -> chunk */
    RPC_HAS = 34,
    RPC_VERIFY = 35,
    RPC_DELETE = 36,
    RPC_SCAN_CHUNKS = 37, /* nothing -> headers of chunks above `object` */
    RPC_COMPARE = 48,     /* struct compared, of the table `object` -> for each a byte: 1 if the store has it */
    RPC_LIST = 49,        /* local; struct selection -> struct listed */
    RPC_SYNC = 50,        /* local; makes the store's state durable */
    RPC_UPGRADE = 51,     /* local, in any epoch; converts the store to format 2 */
    RPC_USAGE = 52,       /* struct user_range, stores -> struct charge; E_AGAIN while it counts */
    RPC_NOTES = 53,       /* local; struct pass_notes -> nothing, as RPC_SYNC. Or nothing -> the stored ones */
    RPC_DRAIN = 54        /* in any epoch; `object`: whether the store is to leave the roster */
};

enum space_warning {
    SPACE_IS_LOW,    /* see files/accounts/reserve.c */
    SPACE_IS_CROWDED /* see files/accounts/space_share.c */
};

#define SPACE_IS_EXHAUSTED 1u /* as the `epoch` of SPACE_IS_LOW; see files/accounts/buffering.c */

enum open_query {
    QUERY_OPEN = 0,
    QUERY_USED = 1,           /* only those that others than the task use; see files/uses.h */
    QUERY_USED_OR_RETIRE = 2, /* the same, and the rest are retired */
    QUERY_AFTER_CLOSES = 3,   /* as QUERY_USED for one inode, but late; see server/requests/serve_locks.c */
    QUERY_REMOVALS = 4        /* the item, if the payer `object` has removals; see files/accounts/removals.h */
};

enum sweep_kind {
    SWEEP_CATCH_UP = 1, /* repair what changed recently */
    SWEEP_FULL = 2,
    SWEEP_SCRUB = 3,
    SWEEP_AUDIT = 4,  /* look for garbage, in the background */
    SWEEP_GIVE_UP = 5 /* stop waiting for lost registers; take the newest copies that are left */
};

struct PACKED leased_read {
    struct paxos_ballot known;
    uint64_t incarnation; /* of the reader */
};

struct PACKED handover {
    struct paxos_ballot accepted; /* the caller wants the ballot after it */
    uint64_t version;             /* of that value */
};

struct PACKED kept_state_recall {
    uint64_t inode, below_version;
};

struct PACKED compared {
    uint64_t id;
    struct paxos_ballot accepted; /* of a register */
};

struct PACKED rpc_header {
    uint8_t version, op;
    uint16_t err;
    uint32_t epoch;
    uint64_t call, store, object;
};

struct PACKED packed_id {
    uint64_t id;
};

static inline bool ids_contain(struct slice ids, uint64_t id)
{
    EACH (const struct packed_id, item, ids) {
        if (item->id == id)
            return true;
    }
    return false;
}

static inline void ids_set(struct array *ids, uint64_t id, bool is_member)
{
    EACH (uint64_t, known, *ids) {
        if (*known == id) {
            ids->bytes -= sizeof id;
            *known = ((const uint64_t *)ids->at)[ids->bytes / sizeof id];
        }
    }
    if (is_member)
        array_add(ids, SLICE_OF(id));
}

#define VERSION_LEVEL 255u /* in the header of a chunk that holds a version */
#define RESERVE_LEVEL 254u /* the same, if it may use the space that is kept for deleting */

/* Followed by the data. The checksum covers all that comes after it. */
struct PACKED chunk_header {
    uint64_t checksum;
    uint8_t version;
    uint8_t level;       /* 0: file data; above: ids of chunks one level down. See also files/history/versions.h */
    uint32_t generation; /* of the inode when the chunk was written */
    uint64_t id, inode;
    uint64_t index; /* among the file's chunks of this level */
};

enum report_trailer { TRAILER_ROSTER = 0 /* that is on its disk */, TRAILER_DISK = 1 /* name, 0, lent bytes */ };

#define REPORT_MORE_DRIVES_SHIFT 16 /* from this bit on, the flags count the node's other drives */

enum report_flags {
    REPORT_MOUNTED = 1,
    REPORT_IN_MEMORY = 2,
    REPORT_CORRUPT = 4,
    REPORT_STUCK = 8,      /* it has lost registers that it cannot get back from the other replicas */
    REPORT_IN_DOUBT = 16,  /* it does not vote on some registers */
    REPORT_RELEASING = 32, /* it is freeing the space of removed snapshots */
    REPORT_LEADING = 64,   /* its repair has yet to copy chunks that it leads */
    REPORT_DRAINED = 128,
    REPORT_LOW_SPACE = 256, /* beside scratch files, it has only its reserve left */
    REPORT_LENDS = 512,     /* to scratch files; TRAILER_DISK tells how much */
    REPORT_SCRUBBING = 1024 /* also while that waits for a repair */
};

struct report {
    uint64_t store, volume; /* 0: none */
    uint32_t flags;
    uint32_t swept_epoch; /* all that it holds is on a quorum of this epoch */
    struct fs_store_row row;
};
static_assert(sizeof(struct report) == 152, "a report has no padding");
