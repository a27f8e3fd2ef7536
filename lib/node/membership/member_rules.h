/* The parts of members.c from which ../policy/voters.c builds its rules. */
#pragma once

#include <node/members.h>
#include <node/text.h>

bool members_changing(const struct members_view *v);
uint32_t members_flags_of(const struct members_view *v, const struct members_log *log);
bool members_is_voter(const struct members_view *v, const struct members_log *log);
bool members_has_quorum(const struct members_view *v, const struct raft_conf *conf, const struct members_log *without);
const struct members_log *members_unsettled(const struct members_view *v);
void members_put_node(struct text *t, const char *before, const struct members_log *log, const char *after);
void members_add(struct raft_conf_change *c, enum raft_change_op op, struct raft_id id);
void members_add_removals(const struct members_view *v, struct raft_conf_change *c, struct raft_id but, bool voters);
bool members_safe(const struct members_view *v, const struct raft_conf_change *c);
bool members_safe_to_take(const struct members_view *v, const struct raft_conf_change *c);
bool members_decided(struct members_decision *d, const struct raft_conf_change *c);
bool members_take_in(const struct members_view *v, struct members_decision *d);
uint64_t members_due(const struct members_view *v, const struct members_log *log);
bool members_when_due(const struct members_view *v, struct members_decision *d, struct text *t,
                      const struct raft_conf_change *c, uint64_t at, bool is_safe);
bool members_replace(const struct members_view *v, struct members_decision *d);
err_t members_refuse(struct text *t, err_t err, const char *why);
