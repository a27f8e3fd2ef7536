/* What the root and an agent have in common: the state of the protocol with its lock, and the links to the children.
 *
 * A link is a pair of streams that the child has as descriptors (links.h). A child is attached to its parent or ends
 * with its link, and its ranks are in its process tree. So whoever ends takes its whole subtree with it. */
#pragma once

#include <os/sync.h>

#include "steps.h"

#define LINK_DOWN_FD 3
#define LINK_UP_FD   4
#define LINK_BYTES   65536u /* in one call */

extern struct member {
    struct agent *agent; /* only with the lock */
    struct step_details details;
} member;

/* ---- member.c ---- */

void member_lock(void);
/* It wakes the threads that the changes under the lock have given work. */
void member_unlock(void);
/* With the lock. It returns after a signal of `changed`, or without a cause. */
void member_sleep(struct os_cond *changed);

struct agent_end member_end_of(const struct group_end *ended);

/* What a thread can wait for. At most one thread waits for each. */
enum member_need { NEEDS_EVENT, NEEDS_UPLINK_OUTPUT, NEEDS_NO_CONGESTION, NEEDS };
/* With the lock. It also returns after member_interrupt(). */
void member_await(enum member_need need);
void member_interrupt(enum member_need need);

/* ---- children.c ---- */

/* Hooks of the root, which run on the threads of the links. */
struct children_hooks {
    void (*received)(void);          /* with the lock, after a child's bytes or its end */
    void (*notified)(uint64_t bits); /* of children_notify(), without the lock */
    void (*drained)(void);           /* no child has bytes waiting; without the lock */
};

/* Starts this member's children with this process's present variables and directory, and does not wait for them. */
void children_start(char **words, const struct children_hooks *hooks);
/* The command of an agent that enters `image`, unless that is NULL. The caller frees the vector. */
char **children_command(const char *image, char *const *program);
/* A signal handler may call it. Bits 1 to 31 are the caller's. */
void children_notify(uint64_t bits);
/* For member.c, with the lock: wakes the threads of the links that have work. */
void children_wake(void);
