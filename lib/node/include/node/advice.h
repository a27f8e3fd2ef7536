/* The leader asks a server on its own node who should vote. The question holds the facts that the leader knows, and the
 * advice says what to do about them.
 *
 * 1. The quorum never depends on the server. Without advice, the leader admits new logs, gives a node that lost its log
 *    its vote back, and transfers its leadership on request. All other changes wait.
 * 2. The server keeps no state, and the leader repeats a question until it has advice. A crash only causes a delay.
 * 3. The generation rises whenever a fact changes. The leader looks at the facts again when advice arrives, and drops
 *    advice of another generation. Late advice is therefore harmless.
 * 4. The leader makes no change that members_permit() refuses, and records no wish that no operator has asked for.
 * 5. The leader asks nothing while the facts stay the same, unless the advice has `ask_again`.
 *
 * The kernel and the server come from one image, so these records may change in any release. */
#pragma once

#include <abi/ipc.h>
#include <node/members.h>

struct members_question {
    uint64_t generation;
    bool asked, proposed;     /* an operator waits for a wish; the leader has proposed that wish */
    uint32_t number, wish;    /* the node that it concerns, and the enum tables_wish */
    bool auto_leave;          /* of the configuration, whose members are the first logs, with their `flags` */
    struct members_view view; /* its pointers are NULL in transit */
};
static_assert(sizeof(struct members_question) <= IPC_LENT_MAX, "the server lends its buffer for a question");

/* The rest of its logs are unused, and are not passed on. */
static inline size_t members_question_bytes(const struct members_question *q)
{
    return offsetof(struct members_question, view.logs) + q->view.count * sizeof(q->view.logs[0]);
}

/* The next step for the operator's request. */
enum members_step { MEMBERS_WAIT = 0, MEMBERS_PROPOSE = 1, MEMBERS_ANSWER = 2 };

struct members_advice {
    uint64_t generation;
    struct raft_id successor; /* the voter that should lead instead; log 0: none */
    uint32_t ask_again;
    uint32_t change_bytes; /* 0: no change */
    uint8_t change[RAFT_CHANGE_BYTES_MAX];
    char why[MEMBERS_WHY_BYTES]; /* what is done, or why nothing is */
    uint32_t step, result;       /* MEMBERS_ANSWER comes with an err_t and with `answer` */
    char answer[MEMBERS_WHY_BYTES];
};

/* The server's side, in lib/node/policy. Only one thread may call it. */
void members_advise(const struct members_question *question, struct members_advice *advice_out);
