/* A whole cluster in one process and one thread: the shipped lib/node, with its links, Raft core and tables, and the
 * shipped logstore, over a simulated network, disks, clocks and clients. One 64-bit seed decides everything.
 * docs/internals/simulator.md describes it. */
#pragma once

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <linear.h>
#include <node_state.h>
#include <serve.h>

#define MS     1000000ull
#define SECOND 1000000000ull

#define NODES_AT_MOST   5u
#define CLIENTS_AT_MOST 8u

#define MUST(condition, ...) ((condition) ? (void)0 : violation(EXIT_CORRECTNESS, __VA_ARGS__))
typedef unsigned long long ull;

enum exit_code { EXIT_PASSED = 0, EXIT_TOO_QUIET = 1, EXIT_CRASH = 127, EXIT_LIVENESS = 128, EXIT_CORRECTNESS = 129 };

/* ---- randomness: one stream ---- */
uint64_t rng(void);
uint64_t rng_below(uint64_t limit); /* limit > 0 */
uint64_t rng_between(uint64_t low, uint64_t high);
bool rng_chance(uint32_t per_million);

/* ---- what the seed draws first ---- */
struct parameters {
    uint32_t nodes, first_voters, clients;
    uint64_t heartbeat_ns, election_ns;
    uint64_t delay_low_ns, delay_high_ns;
    uint32_t loss, duplication, slow_packet; /* per million */
    bool older;                              /* the cluster begins at older_level() */
    bool high_numbers;                       /* the last two machines ask for node numbers above NODES_MAX */
    uint32_t upgrade;                        /* one of them gets the newer */
    uint32_t message_fault;                  /* a Raft message is lost or comes late, although its link works */
    uint64_t slow_packet_ns;
    uint64_t flush_low_ns, flush_high_ns;
    uint32_t drift_ppm;
    uint32_t crash, pause, partition, wipe, transfer, stall, jump, forget,
        member;                                /* per million, each time the nemesis looks */
    uint64_t nemesis_every_ns, noise_every_ns; /* noise: proposals of every node that believes to lead; 0: none */
    uint32_t crash_after_promise, same_timeouts, lonely;
    uint32_t going_round;     /* per million, each second least timeout of the calm: the leadership is handed over */
    uint32_t chance_timeouts; /* 0: followers time out by their place in line; else by chance alone */
    uint32_t torn, keep_all;  /* per million: a crash tears sectors; a crash loses nothing */
    uint32_t damage; /* per million, each time the nemesis looks: sectors at rest go bad, or were written elsewhere */
    uint64_t think_ns;
    uint32_t store_restart, grow_window, rotate_key;
    uint64_t snapshot_room;
    uint32_t hash_again; /* the hash that is kept is compared with one from scratch */
    uint32_t slots, message_bytes, persist_bytes, apply_bytes, inflight, chunk_bytes;
    uint64_t safety_ns;
};

struct statistics {
    uint64_t virtual_ns;
#define COUNT(field, name, least) uint64_t field;
#include "statistics.def"
#undef COUNT
    uint64_t done[TABLES_KINDS];         /* operations that succeeded */
    uint64_t compared[TXN_FENCE + 1][2]; /* comparisons that failed, and that held */
};
#define STATISTICS (sizeof(struct statistics) / sizeof(uint64_t))

/* ---- events ---- */
enum event_kind {
    EVENT_WAKE,
    EVENT_PACKET,
    EVENT_DISK,
    EVENT_LATE_MESSAGE,
    EVENT_ADVICE,
    EVENT_CLIENT,
    EVENT_NEMESIS,
    EVENT_RESTART,
    EVENT_UPGRADE,
    EVENT_HEAL,
    EVENT_ADMIN,
    EVENT_NOISE,
    EVENT_CRASH
};
struct event {
    uint64_t at_ns, tie;
    uint32_t kind, who; /* node or client */
    uint64_t life;      /* of the machine; others are void. PACKET: the sender */
    void *data;         /* owned */
    size_t bytes;
};
void event_add(uint64_t after_ns, enum event_kind kind, uint32_t who, uint64_t life, void *data, size_t bytes);

/* ---- disk: survives crashes ---- */
struct disk_request {
    struct log_message head;
    void *data; /* owned */
};
#define DISK_QUEUE     256u
#define PLATTER_BYTES  ((uint32_t)DISK_MIN)
#define TERMS_KEPT     4096u
#define UNREADABLE_MAX 8u
#define BAD_GROUPS     16u
#define UNFLUSHED_MAX  2048u
struct unflushed_sector { /* written, and read as such, but not durable yet */
    uint64_t offset;
    bool was_unreadable;
    uint8_t was[SECTOR_BYTES];
};
struct platter {
    uint8_t *image;
    struct store *store; /* begins anew with each life */
    enum log_state state;
    uint64_t due_ns;                     /* of the batch */
    uint64_t unreadable[UNREADABLE_MAX]; /* sectors that fail to be read until they are written again, by offset */
    uint32_t unreadable_count;
    struct unflushed_sector *unflushed; /* in the order in which they were written first */
    uint32_t unflushed_count;
    struct disk_request queue[DISK_QUEUE];
    uint32_t queue_head, queue_count, batch; /* batch: how many of them become durable together now */
    /* while the power goes */
    uint64_t power_left; /* operations until it is off; 0: it stays on */
    bool off;
    /* ghost: newest record that a crash cannot lose, term in the hard state, what must be found after a crash */
    uint64_t durable_last, durable_term, promised_last;
    uint64_t durable_commit;     /* in the hard state, as the term is */
    struct raft_id durable_vote; /* given in that term */
    uint64_t once_durable;       /* the same, before the damage that is being repaired */
    bool harmed, repairing;      /* something went bad since it was read; when it was read, and is not whole again */
    uint64_t bad[BAD_GROUPS];    /* groups that went bad since the log was read, by sequence */
    uint32_t bad_count;
    uint64_t snapshot_index; /* of the snapshot that a crash cannot lose; 0: none */
    bool perhaps_whole;      /* the power went while that it is whole again was being written */
    bool ever_harmed;        /* what was damaged where nothing of the log stood may be found in a later life */
    uint64_t stalled_until_ns;
};

/* ---- machines ---- */
struct machine {
    uint32_t number, level; /* level: of the image that it boots */
    struct node *node;      /* NULL: it is off */
    bool up;                /* and its Raft core runs */
    uint64_t life;
    uint64_t paused_until_ns, wake_at_ns;
    int64_t drift_ppm;
    uint64_t clock_global_ns, clock_local_ns; /* local clock since */
    struct platter disk;
    /* Of the last boot that was up. That node is kept after a crash, to be looked at. */
    struct node *observed;
    struct raft *raft;
    struct tables *tables;
    struct raft_id id;
    uint32_t logs; /* how many log ids it had */
    uint64_t terms[TERMS_KEPT], leads_since_ns;
    /* ghost */
    uint64_t seen_leader;  /* node */
    uint64_t start_commit; /* that it read from its disk */
    uint64_t seen_term, seen_commit, seen_applied, seen_last, seen_last_term, promised_term;
    uint64_t seen_cut, seen_cut_term; /* of its log, and the disk does not know yet; 0: no */
    uint64_t contacts, contact_ns;    /* Raft messages received; local time of the last, or of a later proposal */
    enum raft_role seen_role;
};

struct world {
    uint64_t seed, now_ns;
    struct parameters p;
    struct statistics s;
    struct machine nodes[NODES_AT_MOST + 1]; /* by number, from 1 */
    bool cut[NODES_AT_MOST + 1][NODES_AT_MOST + 1];
    uint64_t newest_ns[NODES_AT_MOST + 1][NODES_AT_MOST + 1]; /* when the last of what was sent arrives */
    uint64_t distance_ns[NODES_AT_MOST + 1];                  /* added to the delay of its packets, both ways */
    bool formed;                                              /* faults begin once every node has joined */
    bool calm, trace;                                         /* calm: the liveness phase */
    bool broken[NODES_AT_MOST + 1];      /* calm: not of the core; stays cut off, or without a disk that writes */
    bool unreachable[NODES_AT_MOST + 1]; /* calm: cut off */
    bool good_clocks;                    /* no clock of this run drifts or steps more than leases are made for */
};
extern struct world w;

/* world.c */
void world_run(void);
void trace(const char *format, ...) __attribute__((format(printf, 1, 2)));
_Noreturn void violation(enum exit_code code, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* contact.c */
void contact_made(struct machine *n);
void contact_by_proposal(struct machine *n);
void contact_step(struct machine *n);
void contact_check_read(const struct machine *n, uint64_t contacts_before);

/* trace.c: all do nothing unless it was opened */
void trace_json_open(const char *path);
void trace_json_close(void);
void trace_json_new_log(const struct machine *n);
void trace_json_start(const struct machine *n);
void trace_json_step(const struct machine *n); /* after whatever may have changed it */
void trace_json_update(const struct machine *n, const struct raft_update *u);
void trace_json_comes(const struct machine *n, const struct raft_message *m); /* before the core has it, */
void trace_json_came(const struct machine *n, const struct raft_message *m);  /* and after */
void trace_json_conf(const struct machine *n);

/* machine.c */
extern struct machine *running; /* whose node is being called */
void machines_start(void);
void machine_start(struct machine *n);
void machine_crash(struct machine *n);
void machine_new_log(struct machine *n); /* its disk is lost; it is off */
void machine_event(struct machine *n, struct event *e);
void machine_round(struct machine *n);
bool machine_enter(struct machine *n); /* before calls into its node. False: it is not up, or paused */
uint64_t machine_local_time(const struct machine *n);
/* The simulator counts its machines from 1, and so does its model. The tables know them by their node numbers. */
uint32_t node_number_at(uint32_t place);
uint32_t place_of_node(uint64_t number); /* 0 for 0 */
struct machine *machine_of(struct raft_id id);
struct machine *leader_now(void); /* of the newest term; NULL: none */

/* probes.c */
void probes_late_message(struct machine *n, const struct event *e);

/* platter.c */
struct disk platter_interface(struct platter *d);
void platter_lose_cache(struct platter *d);
void platter_wipe(struct platter *d);
void disk_unreadable(struct platter *d, const uint8_t *at); /* that sector, until it is written */

/* disk.c */
enum log_state disk_probe(struct platter *d);
bool disk_put(void *machine, const struct log_message *request, const void *data);
void disk_done(struct machine *n);
bool disk_will_replace(struct machine *n, uint64_t index); /* by a request that waits */
void disk_interrupt(struct platter *d);                    /* logstore ends somewhere in its batch */
void disk_check_restart(struct machine *n);                /* its node has read the log */
bool disk_has(const struct machine *n, uint64_t index);    /* durable */

/* atlas.c */
bool atlas_is_whole(const struct machine *n); /* others may count on its log and its vote, also if it restarts now */
bool atlas_has_quorum(const struct raft_conf *conf, const struct machine *without); /* of whole logs; without: NULL */
/* Also for the changes in a node's log that may yet be decided. */
bool atlas_is_enough_for_pending(const struct machine *n, const struct machine *without);
bool atlas_can_spare(const struct machine *n); /* its disk may be harmed or lost */
bool atlas_is_harm_unread(void);
bool atlas_is_wish_in_log(const struct machine *n); /* an operator's, and not applied */

/* harm.c */
bool harm_disk(struct machine *n); /* something there goes bad at rest; false: there is nothing that would be noticed */

/* network.c */
void network_send(const struct machine *from, const struct machine *to, const void *bytes, size_t count);

/* clients.c */
void clients_start(void);
void client_event(struct event *e);
void clients_proposed(void *machine, uint64_t token, const struct tables_result *result);
void clients_readable(void *machine, uint64_t token, err_t err);
void clients_crashed(const struct machine *n);
void clients_applied(const struct tables_op *op, const struct tables_result *result); /* by the model */
bool clients_progressed(uint32_t operations); /* since clients_mark(), each of them in the healed quorum */
void clients_mark(void);
void clients_stop(void);
void clients_add_reader(const struct machine *n); /* it reads a few times, although the others have stopped */
bool clients_reader_is_served(void);
bool clients_are_done(void); /* none of those waits for an answer */

/* operators.c */
void operator_request_role(struct machine *n);
void operator_clear_roles(struct machine *leader);
void operator_rotate_key(struct machine *n);
void operator_answered(struct machine *n);         /* a proposal with OPERATOR_TOKEN */
void operator_hasty_entry(struct machine *leader); /* a leader's entry that the tables have to refuse */
/* As the leaders of earlier releases did, whose logs are still replayed. */
void operator_place_old_job(struct machine *leader);
bool operator_is_waiting(const struct machine *n);
#define OPERATOR_TOKEN UINT64_MAX

/* main.c */
void limit_parameters(struct parameters *p); /* what the command line leaves of them */

/* nemesis.c */
void nemesis_draw(void);
void nemesis_start(void);
void nemesis_event(struct event *e);
void nemesis_promised(struct machine *n); /* it just sent a vote or an acknowledgement */
void nemesis_leads(struct machine *n);    /* it was just elected, or decides for the first time */
bool nemesis_lost_majority(void);
void nemesis_too_old(struct machine *n);
uint32_t older_level(void);
void nemesis_end(void);  /* nothing of an operator's happens any more */
void nemesis_calm(void); /* heals a quorum for ever and leaves the rest broken */
/* Links the rest again. Who leads, and should go on; NULL: nobody, or it hands over, or one of the rest had a newer
 * term from before. */
const struct machine *nemesis_return(void);
/* Cuts the link between it and one other voter, without whom it has a quorum. False: there is none such. */
const struct machine *nemesis_spare_voter(const struct machine *leader); /* whom its quorum does not need, or NULL */
bool nemesis_part(const struct machine *leader);
void nemesis_heal(void);

/* ghost.c */
void ghost_start(void);
void ghost_genesis(const struct raft_conf *first);
void ghost_step(struct machine *n);
void ghost_persist(struct machine *n, uint64_t index);
void ghost_restored(const struct logformat_record *record);
void ghost_send(struct machine *n, const struct raft_message *m);
void ghost_apply(struct machine *n, const struct raft_entry *entry);
void ghost_conf(struct machine *n);
void ghost_truncate(struct machine *n, uint64_t from, uint64_t term);
void ghost_install(const struct machine *n, const struct raft_snapshot *snapshot); /* in the place of its log */
void ghost_restart(struct machine *n);
void ghost_wipe(struct machine *n);
uint64_t ghost_committed(void);
uint64_t ghost_conf_index(void);
#define CONFS_KEPT 8u
/* A leader proposed a change of the configuration: counted when it is committed. */
void ghost_count_change(uint64_t index, uint64_t term, uint64_t *counter);
const struct raft_conf *ghost_conf_now(void);
const struct raft_conf *ghost_conf_before(uint32_t back); /* 0: now; NULL: there was none */

/* quorums.c */
bool quorums_meet(const struct raft_conf *a, const struct raft_conf *b);
bool quorums_is_behind(const struct machine *n, const struct machine *other); /* its log: the other gives it no vote */
void quorums_look(void); /* after a role or a configuration has changed */

/* bounds.c: of memory and of what is done at once */
void bounds_step(const struct machine *n);
void bounds_update(const struct machine *n, const struct raft_update *u);

/* ghost_members.c */
void ghost_rule(const struct members_view *v, const struct members_decision *d);

/* survivors.c */
void survivors_committed(const struct machine *leader);
void survivors_step(void);

/* watches.c */
void watches_changed(uint64_t revision, uint32_t kind, const char *name, const void *value, uint32_t bytes);
void watches_step(void);

/* history.c */
void history_open(const char *path); /* also written to a file */
uint64_t history_invoke(const struct linear_op *op, const char *key,
                        uint64_t of); /* of: the acquiring operation that this one ends; all ones: none */
void history_complete(uint64_t op, enum linear_outcome outcome, uint64_t a, uint64_t b);
void history_keep(uint64_t op, enum linear_outcome outcome); /* with a and b as they were */
uint64_t history_hash(const uint8_t *value, uint32_t elements);
void history_check(const struct tables *t);
