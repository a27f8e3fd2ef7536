/* Peers, hellos and control messages. */
#pragma once

#include <node/node.h>

#include "../membership/node_version.h"
#include "../status/node_trouble.h"

#define REFUSED_MAX    8u
#define REFUSED_NS     (60 * SECOND_NS) /* so long it is shown */
#define HELLO_NS       SECOND_NS        /* between those of a node that is no member, has no leader, or no log server */
#define LOAD_NS        SECOND_NS
#define BEHIND_BYTES   16384u
#define IDENTITY_MOVED 2u /* flag of a link's identity: the node id is another machine's, and came with the log */

/* ---- what nodes tell each other on the raft channel, first byte ---- */
enum control {
    CONTROL_RAFT = 1,           /* a message of lib/raft */
    CONTROL_HELLO = 2,          /* struct hello: what I am; on every new session and when it changes */
    CONTROL_PREPARE = 3,        /* cluster id, configuration: record it durably before we begin */
    CONTROL_PREPARED = 4,       /* cluster id: done */
    CONTROL_START = 5,          /* cluster id: all have recorded it; begin */
    CONTROL_PROPOSE = 6,        /* an entry for the leader to propose */
    CONTROL_MEMBERS = 7,        /* an operator asks the leader to change the members: id, action, node */
    CONTROL_MEMBERS_ANSWER = 8, /* id, index to have applied, error, words */
    CONTROL_REMOVED = 9,        /* from the leader: cluster id; the receiver was removed from it */
    CONTROL_RENEWED = 10,       /* index and term of the entry that renews leases, stamp of the report it rests on; then
                                   NODE_STATES times the index and hash of what the leader applied before it */
    CONTROL_OLDER = 11,         /* log id, index, term: the receiver's log, which surely came so far once */
    CONTROL_KEY = 12,           /* the key that takes the cluster key's place */
    CONTROL_REBOOT = 13,        /* an operator wants the receiver to reboot */
    CONTROL_POWER = 14          /* enum cluster_power */
};

struct hello {
    uint32_t stage, voter, number; /* number 0: not known */
    enum trouble trouble;
    uint32_t epoch;
    uint64_t last_term, last_index; /* of its log */
    bool genesis, durable, ready;   /* ready: its log is open, so log_id is valid */
    bool led;                       /* it hears a leader, or is one */
    bool log_failing;               /* a flag, because release 0.2 rejects a hello with an unknown trouble */
    bool had_number;                /* `number` was given to it, and is not just hoped for */
    bool is_refused;                /* by this node, for its release: no consensus is made with it */
    uint32_t level;                 /* of its build, see tables.h */
    uint64_t snapshot_room;         /* on its disk and in its memory; 0: any */
    uint64_t cluster_id[2], log_id[2];
    struct hello_version version;
};

/* A node at the other end of a link, by the link's slot. */
struct other {
    uint32_t session; /* 0: none */
    bool told;        /* remote calls know of the session, as node `number` */
    uint32_t number;
    uint32_t said; /* the last number that it said it has; 0: none yet */
    uint64_t node_id[2], boot_id[2];
    uint64_t log_id[2]; /* and the key of that log: proven by the session */
    uint8_t log_key[32];
    struct hello hello; /* valid if heard */
    uint64_t hello_ns;  /* when it came */
    uint64_t ready_ns;  /* when one last said that its log is open; before that, when the first came */
    bool heard, prepared;
    bool told_leaderless; /* by the last hello to it */
    struct node_load load;
    uint64_t load_ns;
    uint64_t load_stamp_ns; /* by its clock, when it sent that */
};

struct node_links {
    bool network;          /* there is an address */
    uint64_t network_ns;   /* since when there is one, and a carrier: since then others were listened for */
    bool unplugged;        /* the card has no carrier */
    uint64_t unplugged_ns; /* since when */
    uint32_t peer_state, ipv4;
    uint64_t load_due_ns, hello_due_ns;
    uint32_t load_round, hello_round;
    uint32_t up;                           /* others with a session */
    uint16_t slots[CLUSTER_NODES_MAX + 1]; /* by number: of the other that was told last */
    uint32_t highest_number;               /* that has been in `slots` */
    struct node_set calling;               /* these may have calls to send */
    bool numbers_changed;                  /* who has which number, or may be called */
    struct refused {                       /* who was turned away lately; reason: enum link_refusal */
        uint64_t node_id[2], cluster_id[2], at_ns;
        uint32_t reason;
    } refused[REFUSED_MAX];
    struct twin { /* another machine says hello with this node id: last, and without a pause since */
        uint64_t ns, since_ns;
    } twin, namesake; /* a namesake's UUID is surely another one: see node_moved.c */
    struct {
        uint64_t count, said_ns;
    } refused_said[SEAL_COUNTERS], stalls_said; /* frames, when the log last told of them */
    uint64_t refused_look_ns;
    uint64_t turned_away_said_ns[LINK_TWIN + 1]; /* by enum link_refusal */
};

void node_links_say(struct node *n);
void node_links_run(struct node *n);
/* Ends the link to that node soon, unless it answers. Calls to a dead node thus fail when its lease ends. */
void node_link_doubt(struct node *n, uint32_t number);
/* By this factor periodic messages to all peers are rarer, so that a node's idle traffic does not grow. */
uint32_t node_link_rounds(const struct node *n);
bool node_is_urgent(const struct node *n);
void node_hello_all(struct node *n);
struct other *node_other_by_raft(struct node *n, uint64_t raft_node); /* NULL: no session */
struct other *node_other_by_number(struct node *n, uint32_t number);  /* NULL: no session */
bool node_send_control(struct node *n, const struct other *o, enum control kind, const void *data, size_t bytes);
/* The link to the leader, as last measured. All zero on the leader, and without such a link. */
struct link_peer_view node_link_to_leader(struct node *n);
/* So much waits on the consensus channel that a repeated message would only queue up behind its original. */
static inline bool node_link_is_behind(const struct link_peer_view *view)
{
    return view->queued_bytes[LINK_RAFT] >= BEHIND_BYTES;
}
uint32_t node_other_slot(const struct node *n, const struct other *o);

/* Another machine with this node id is there. */
bool node_has_twin(const struct node *n);
bool node_has_namesake(const struct node *n); /* and nobody who may have the same UUID */
