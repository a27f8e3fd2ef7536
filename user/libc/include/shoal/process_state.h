/* The settings of a process that the C library keeps for the Linux runtime too. Not a stable interface of the SDK. */
#pragma once

#include <abi/chosen_ids.h>
#include <abi/info.h>
#include <shoal/process_calls.h>

#define SHOAL_GROUPS_MAX 65536

struct capabilities {
    uint64_t effective, permitted, inheritable, bounding, ambient;
};
struct capabilities shoal_capabilities(void);
/* Those that a process with these user ids has unless it changes them. */
struct capabilities shoal_usual_capabilities(const struct shown_ids *user);
bool shoal_capable(unsigned capability);
struct inherited_rights *shoal_inherited_rights(void);
/* Takes these ids without any check, as if the process had started with them. Returns -1 and sets errno on failure. */
int shoal_assume_ids(uid_t user_id, gid_t group_id, int group_count, const gid_t *groups);

/* prctl without the options for names. Returns its result or a negated errno value: ENOSYS for an unknown option. */
long shoal_prctl(int option, uint64_t argument, uint64_t third, uint64_t rest);

uint64_t shoal_locked_bytes(void);
/* Reads all limits of a Linux program. Returns 0, ESRCH or EACCES. */
struct rlimit;
int shoal_process_limits(pid_t pid, struct rlimit *limits);

/* Scheduling policies, with the numbers of Linux and of struct inherited_more. */
enum { POLICY_OTHER, POLICY_FIFO, POLICY_ROUND_ROBIN, POLICY_BATCH, POLICY_IDLE = 5, POLICY_DEADLINE };
#define POLICY_RESET_ON_FORK 0x40000000
/* The highest priority, or -EINVAL. */
int shoal_policy_priorities(int policy);
/* Applies a change that the caller then records. `is_alone`: no other thread is affected. Returns an errno value. */
int shoal_policy_change(int from, int to, long priority, bool is_alone);

/* The CPU clock of a process by its pid, or of a thread by its handle. */
static inline clockid_t shoal_cpu_clock(clockid_t kind, uint32_t owner)
{
    return (clockid_t)owner << 32 | kind;
}

/* Under a memory limit the machine has that much, so that runtimes size their heaps by it. */
struct system_info shoal_machine(void);
struct node_activity shoal_activity(void);
