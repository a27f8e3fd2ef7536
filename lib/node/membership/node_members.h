/* Membership changes. */
#pragma once

#include <node/advice.h>
#include <node/node.h>
#include <node/text.h>
#include <raft/raft.h>
#include <wire/wire.h>

struct other;

#define NODE_ASKS_MAX       8u
#define MEMBERS_WORDS_BYTES 160u

struct members_good {
    uint32_t session; /* 0: not good now */
    uint64_t since_ns;
};

/* What an operator asked, at the leader. */
struct members_ask {
    bool active, own, wished; /* own: of this node; wished: it was proposed, or begun */
    uint64_t boot_id[2], id;  /* who asks, and its number for it */
    uint32_t action, number;
    uint64_t since_ns;
};

/* And at the node where it was asked. */
struct members_request {
    uint64_t id, token; /* id 0: free */
    uint32_t action, number;
    uint64_t since_ns, sent_ns, sent_term, leader_ns; /* leader_ns: a leader was known */
    bool answered;
    err_t err;
    uint64_t index;
    char words[MEMBERS_WORDS_BYTES];
};

struct members {
    struct members_request requests[NODE_ASKS_MAX];
    uint64_t next_id;
    uint64_t removed_told_ns; /* 0: never */
    /* what the leader last said */
    struct raft_id said_by;
    uint64_t said_ns;
    char said[MEMBERS_WHY_BYTES];
    /* the leader's */
    struct members_question question;
    struct members_advice advice;
    bool has_advice;            /* it waits for the next round */
    uint64_t closed_generation; /* this generation needs no further advice */
    uint64_t advised_ns;        /* when advice last came, or none was needed */
    char why[MEMBERS_WHY_BYTES];
    struct members_good good[LINK_PEERS_MAX + 1]; /* by link slot; the last: this node */
    uint64_t lead_ns;                             /* it began to lead */
    uint64_t look_due_ns, hand_over_due_ns, proposed_at, settled_at, changed_ns, changes_seen, voters_seen;
    struct members_ask ask;
};

void node_members_lead(struct node *n, bool begins); /* the leader's part of a round */
void node_members_run(struct node *n);               /* everybody's: requests of this node */
void node_members_end(struct node *n);               /* all are answered: nothing will be heard of them any more */
uint64_t node_members_deadline(const struct node *n);
void node_members_heard(struct node *n, struct other *o); /* it said hello */
bool node_is_removed(const struct node *n);
bool node_lost_its_number(const struct node *n);
bool node_other_is_removed(const struct node *n, const struct other *o);
bool node_number_is_anothers(const struct node *n, const struct other *o); /* the one that `o` says it has */
bool node_join_must_wait(const struct node *n, const struct tables_op *join);
bool node_log_lost(const struct node *n, struct raft_id id); /* its node came back with another */
void node_take_members(struct node *n, struct other *o, struct wire_reader *r);
void node_take_members_answer(struct node *n, struct wire_reader *r);
void node_take_removed(struct node *n, struct wire_reader *r);
void node_members_words(const struct node *n, struct wire_writer *w); /* what the leader says of the voters */
void node_members_take_words(struct node *n, const struct other *o, struct wire_reader *r);
void node_put_voters(const struct node *n, struct text *t);
/* False, and nothing put: enough voters have their logs. */
bool node_put_lost_majority(const struct node *n, struct text *t);
/* What is left of the voters' logs when all are off at once: those on disks. */
enum kept {
    KEPT_NOTHING = 0,
    KEPT_TOO_FEW = 1, /* no majority */
    KEPT_MAJORITY = 2
};
enum kept node_kept(const struct node *n, const struct raft_conf *conf);
