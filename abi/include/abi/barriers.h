/* The barriers at which the members of a job wait for each other; see moves.barrier in abi/idl/moves.msg.
 * lib/sched/moves/members.c and cuts.c have the protocols. */
#pragma once

#include <abi/move.h>

/* Each names what a member has done when it arrives. Arriving implies the earlier barriers of the same group. */
enum barrier {
    BARRIER_NONE, /* only a question, which is answered at once */
    /* Of a placement, which starts or restores the members: */
    BARRIER_PLACED,   /* its node has it */
    BARRIER_CHECKED,  /* it has verified its image. Member 0 has checked the undo */
    BARRIER_REOPENED, /* it has its files again */
    BARRIER_UNDONE,   /* member 0 has taken back the changes to /data, and has created the journal */
    BARRIER_RESUMED,  /* it can run, and does once this is passed. Passing is a commit */
    /* Of a cut, which saves them: */
    BARRIER_COPIED,   /* it has made its early copy. Member 0 has created the journal */
    BARRIER_FROZEN,   /* it is frozen, and has saved what it has sent */
    BARRIER_CAPTURED, /* it has saved the rest. Passing commits the journal */
    BARRIER_WRITTEN,  /* its image and its log are durable */
    BARRIER_SAVED,    /* member 0 has written the manifest. Passing commits the checkpoint */
    BARRIERS
};

enum member_trouble {
    NO_TROUBLE,
    TROUBLE_BRIEF,   /* in a cut: another one is likely to succeed */
    TROUBLE_LASTING, /* it cannot be saved, or cannot be restored on this node */
    TROUBLE_DAMAGE   /* in a placement: the checkpoint cannot be used on any node */
};

struct barrier_report {
    uint64_t fence, job;
    uint32_t node, allocation;
    uint64_t cut;         /* its number, with the barriers of a cut */
    uint64_t checksum;    /* with BARRIER_CAPTURED: of its streams. The XOR over all members is 0.
                           * With BARRIER_RESUMED: the id of the key from which it has derived the job's secret */
    uint8_t barrier;      /* enum barrier */
    uint8_t trouble;      /* enum member_trouble. With any, it will not reach the barrier */
    uint8_t has_to_leave; /* with BARRIER_NONE: its node is about to shut down */
    uint8_t reserved[5];
    char reason[MOVE_REASON_MAX + 1]; /* of the trouble */
};

enum barrier_verdict {
    VERDICT_PASSED,
    VERDICT_ABANDONED, /* the cut, or the placement */
    VERDICT_WAITING    /* never sent: the answer comes later */
};

/* All of it is the job's. */
struct barrier_answer {
    uint64_t placement; /* the number of its first journal: member 0's allocation, shifted as in checkpoint numbers */
    uint64_t journal;   /* under which a member may run */
    uint64_t checkpoint, previous; /* 0: none */
    uint64_t cut;                  /* the number of the one that is open; 0: none */
    uint8_t verdict;               /* enum barrier_verdict */
    uint8_t exact;                 /* no member has run since `checkpoint` */
    uint8_t leaves, force;         /* of `cut`: the members stay frozen; connections to others may be reset */
    uint8_t is_refused;            /* the last cut was one to leave, and has met a lasting trouble */
    uint8_t reserved[3];
    char reason[MOVE_REASON_MAX + 1]; /* of the last trouble, until a success. It names the member */
};
