/* What the rest of the C library needs of user and group ids. */
#pragma once

#include <abi/posix.h>
#include <shoal/process_state.h>

void ids_save(struct inherited_user *to);
/* Writes at most that many groups after the structure. Returns their end. */
void *ids_save_rights(struct inherited_rights *to, int group_capacity);
/* Before a call that acts on another process: shows the ids to the process server. */
void ids_publish(void);
/* Around a signal that Linux's kernel would send, and that ids therefore do not restrict. */
void ids_exempt(bool begins);
/* The ids that apply to files: the effective ones, unless setfsuid or setfsgid has changed them. */
uid_t ids_file_user(void);
gid_t ids_file_group(void);
bool ids_in_group(gid_t group); /* takes libc_lock */
/* The chosen groups in rising order; returns their number. Of more than `capacity`, which is at least 2, it gives the
 * first ones and the last. Takes libc_lock. */
uint32_t groups_abridged(uint32_t capacity, gid_t to[], bool *is_cut_out);
/* Whether the process's account is in a group of os/account_groups.h. True also if the process cannot read that, so
 * that the file's server decides. */
bool ids_may_be_member(gid_t group);
int groups_chosen(int capacity, gid_t to[]); /* getgroups without the account's groups */
uint32_t ids_owner(void);                    /* the user id of the process's role or account */
/* The effective ids are not those that the servers give to new files. */
bool ids_are_changed(void);
extern bool ids_are_dropped; /* it or an ancestor has given up root's rights; never cleared */
/* Without the admin role, a process's files belong to its role whatever ids it has chosen. It sees that owner and group
 * as its effective ids. These convert an owner with the effective user id, or a group with the effective group id. */
uint32_t ids_shown(uint32_t stored, uint32_t effective);
uint32_t ids_stored(uint32_t shown, uint32_t effective);

/* ---- for ids.c and prctl.c ---- */

void groups_start(const gid_t *inherited, uint32_t count);
int groups_replace(int count, const gid_t *wanted); /* setgroups for anybody */
void capabilities_start(const struct inherited_rights *from, const struct inherited_ids *user);
void capabilities_save(struct inherited_rights *to);
/* These three need libc_lock. */
void capabilities_follow_user(const struct inherited_ids *from, const struct inherited_ids *to);
void capabilities_follow_file_user(uid_t from, uid_t to);
long capabilities_control(int option, uint64_t argument, uint64_t third, uint64_t rest); /* as shoal_prctl */
