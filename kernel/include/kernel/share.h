/* Shares: how the threads of PRIORITY_NORMAL divide the CPUs, and whose memory is protected. The rules are in
 * sched/share.c. Kernel lock held. */
#pragma once

#include <abi/share.h>
#include <abi/types.h>

#define SHARE_SMALL_BYTES (4ull << 20) /* a login takes less */

struct budget;
struct share_policy;
struct thread;

/* Of one server, session or task: all threads below one Budget. */
struct share {
    bool batch;
    uint32_t reserved_millis; /* thousandths of a CPU */
    uint64_t reserved_bytes;
    uint64_t paid_until_ticks; /* its guaranteed rate covers the time that it has used until then */
    uint64_t virtual_ticks;    /* the time that it has used, weighted by nice values */
    uint64_t thread_clock;     /* virtual_ticks of its thread that was chosen last */
};

/* Higher ranks run first. */
enum share_rank { RANK_FAIR, RANK_PROMPT, RANK_RESERVED, RANK_URGENT };

void share_init(uint64_t slice_ticks);
err_t share_set_policy(const struct share_policy *given); /* E_EXISTS: there is one. E_RANGE */
/* Sets b->sharer of a new Budget. */
void share_begin(struct budget *b);
/* `b` is its own sharer. */
void share_reserve(struct budget *b, uint64_t bytes, uint32_t millis);
/* Whether the share of `b` has a reservation that also covers `bytes` more. */
bool share_covers(const struct budget *b, uint64_t bytes);

/* The rest take threads of processes, and a sharer of the lock may call them. */
enum share_rank share_rank(const struct thread *t, uint64_t now_ticks);
/* Charges the time that it ran since the last call. `contested`: another thread waits for its CPU. */
void share_charge(struct thread *t, bool contested);
/* Whether `a` runs before `b`, given their ranks. */
bool share_precedes(const struct thread *a, enum share_rank a_rank, const struct thread *b, enum share_rank b_rank);
void share_chosen(const struct thread *t, enum share_rank rank);
