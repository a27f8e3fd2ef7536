/* A member's way through the barriers of its placement and of its cuts. All functions block, and run in its worker or
 * its keeper without the lock. The scheduler's last answer is in keeping.passage. */
#pragma once

#include "runner/runner.h"

/* Waits for the other members. False: the placement or the cut is abandoned. */
bool barrier_pass(struct task *task, enum barrier barrier);
/* Abandons it, unless that has happened already. */
void barrier_give_up(struct task *task, enum member_trouble trouble, const char *reason);
/* True: the scheduler has opened a cut that is new to the member, who is now at its beginning. */
bool barrier_join_cut(struct task *task, bool has_to_leave);
/* Takes an arrival of the member's mover to the scheduler. */
enum mover_answer barrier_relay(struct task *task, const struct mover_arrival *arrival);
