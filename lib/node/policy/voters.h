/* The choice of voters, by the rules in <node/members.h>. */
#pragma once

#include <node/members.h>

void members_decide(const struct members_view *v, struct members_decision *out);

/* May an operator wish that? E_OK; or E_NOT_FOUND, E_BUSY, E_CONFLICT with *why in words. */
err_t members_check(const struct members_view *v, uint32_t number, enum tables_wish wish, char why[MEMBERS_WHY_BYTES]);
/* A voter that could lead and that nobody wants away; with a disk if there is one. NULL: none but this one. */
const struct members_log *members_successor(const struct members_view *v);
/* A learner with a disk, or without where few have one, that can have the vote of `leaving` at once. NULL: none. */
const struct members_log *members_substitute(const struct members_view *v, const struct members_log *leaving);
