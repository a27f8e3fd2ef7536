/* Requests to logstore and reading the log at start. */
#pragma once

#include <node/node.h>
#include <raft/raft.h>

#define LOG_QUEUE_MAX 64u

struct log_request {
    struct log_message head;
    uint64_t persist;    /* the last request of this raft write; 0: of none */
    const uint8_t *data; /* head.bytes of them */
    bool owned;          /* data is freed when it is done */
    bool sent;
    bool recorded; /* the superblock as genesis or joining wants it */
    uint64_t keys; /* the number of its record of keys; 0: whatever it has */
};

struct log_queue { /* a ring */
    struct log_request requests[LOG_QUEUE_MAX];
    uint32_t first, count;
};

enum log_phase {
    LOG_PHASE_NONE = 0,  /* not attached, or of no use */
    LOG_PHASE_OPENING,   /* LOG_OPEN is out: superblock, and the records if there is no snapshot */
    LOG_PHASE_SNAPSHOT,  /* reading the snapshot */
    LOG_PHASE_RECORDS,   /* LOG_OPEN again, for the records */
    LOG_PHASE_REOPENING, /* logstore came back while we run: LOG_OPEN, then what it had not answered */
    LOG_PHASE_READY
};

/* What LOG_OPEN has given so far. */
struct log_reading {
    bool begun;                     /* the superblock is there */
    uint64_t log_id[2];             /* whose log it is; 0: that cannot be read */
    uint64_t last_index, last_term; /* of the records given; term 0: none yet */
};

struct node_log {
    enum log_phase phase;
    enum log_state log_state;
    bool log_known; /* what logstore found is known */
    struct log_queue queue;
    struct log_queue ahead;       /* while the disk is full: what makes room, before all that waits for room */
    uint64_t disk_last;           /* the log on the disk ends there, by what was answered */
    uint32_t log_ends;            /* how often logstore ended while this node ran */
    uint64_t waiting_since_ns;    /* requests have waited since then, and none was done; 0: none waits */
    bool ended_since_write;       /* logstore ended, and no request was done since */
    bool failing;                 /* see watch_progress() */
    uint8_t used_percent;         /* of the disk's record area */
    uint64_t serial, open_serial; /* of the last request; of the reading under way */
    uint64_t compact_serial;      /* of the newest LOG_COMPACT */
    bool opened;
    struct log_reading reading;
    uint64_t checksum_index; /* highest record whose checksum the window holds; 0: none */
    struct log_superblock superblock;
    struct raft_hard_state hard_state;
    uint32_t number_stored;          /* the node number that the superblock has or is about to have */
    uint64_t load_offset, log_floor; /* floor: nothing up to it is in the log any more */
};

void node_log_run(struct node *n);
void node_log_persist(struct node *n, const struct raft_persist *persist);
void node_log_record(struct node *n, bool format); /* the superblock as it is now */
bool node_log_usable(const struct node *n);        /* it is known where vote and log are kept, if only in memory */
/* A request with no data yet; there must be room. */
struct log_request *node_log_queue(struct node *n, uint32_t op);
uint32_t node_log_room(const struct node *n);
void node_log_compact(struct node *n, uint64_t index);
bool node_log_shared(struct node *n);        /* another node is to be taken in. False: not now */
void node_log_drop_snapshot(struct node *n); /* what is not yet answered of one being written */
void node_log_give_up(struct node *n); /* the superblock as it is now, and nothing else: also over a damaged log */
/* A request whose data is `before`, then the superblock as it is now. */
void node_log_adopt(struct node *n, const uint8_t sha256[32]);
void node_log_read_again(struct node *n); /* from its beginning, as after the start */
void node_log_take_over(struct node *n);  /* the log names this machine: before all else that it writes */
void node_log_send_again(struct node *n); /* all that waits, to who may have seen it before */
void node_log_keep_keys(struct node *n);  /* the record of keys as it is now */
void node_log_keep_level(struct node *n);
void node_log_keep_number(struct node *n);
void node_log_keep_epoch(struct node *n); /* the later one that was heard */
void node_log_close(struct node *n);
uint64_t node_log_deadline(const struct node *n);
static inline bool node_log_of_snapshot(uint32_t op)
{
    return op == LOG_SNAPSHOT_BEGIN || op == LOG_SNAPSHOT_DATA || op == LOG_SNAPSHOT_COMMIT || op == LOG_ADOPT;
}
