/* This file gives a child the private pages of its parent, either during PROCESS_CLONE or later.
 *
 * A child of vfork touches few pages, so it *borrows* regions instead of inheriting their pages at once
 * (abi/clone.h). The parent is then its *lender*, and a fault of the borrower copies the lender's page. To *settle*
 * the loan is to inherit all the pages that the borrower still lacks. That happens before the lender's address space
 * goes, or when the borrower needs a complete record of its pages. The work is done in *pieces*, between which the
 * kernel lock may be dropped. These rules hold whenever it is:
 *
 * 1. A borrower is in the list of exactly one lender, which still has its address space.
 * 2. A lender borrows nothing itself, so one look at its page tables finds a page.
 * 3. settled_end says how far the settling has come, so any thread of either process can continue it.
 * 4. A borrower whose loan cannot be settled for lack of memory is killed, and does not go on with missing pages. */
#include <kernel/debug.h>

#include "vm_local.h"

/* Inherits a piece of the child's borrowed regions, or of its other private ones. After the last piece, *at is
 * USER_END. */
static err_t inherit_piece(struct process *child, struct process *from, bool borrowed, uint64_t *at)
{
    err_t err = E_OK;
    ASSERT(child != from && from->has_aspace && *at <= USER_END);
    struct region *r = region_above(child, *at);
    for (; r && err == E_OK; r = *at < r->end ? r : region_next(r)) {
        *at = larger(*at, r->start);
        if (r->private && r->borrowed == borrowed)
            err = entries_inherit(r, from, at);
        else
            *at = r->end;
        if (sched_spend(REGION_EFFORT / 32))
            break;
    }
    if (!r && err == E_OK)
        *at = USER_END;
    arch_aspace_flush(&from->aspace, 0, USER_END);
    if (borrowed)
        arch_aspace_flush(&child->aspace, 0, USER_END);
    return err;
}

err_t vm_inherit(struct process *child, struct process *from)
{
    for (uint64_t at = 0;;) {
        const err_t err = inherit_piece(child, from, false, &at);
        if (err != E_OK || at == USER_END)
            return err;
        if (!vm_pace(child, 0) || from->ending)
            return E_GONE;
    }
}

void vm_lend(struct process *from, struct process *child)
{
    ASSERT(!from->lender && !child->lender && !child->settled_end);
    child->lender = from;
    list_append(&from->borrowers, &child->borrower_node);
}

void loan_end(struct process *borrower)
{
    if (borrower->lender)
        list_remove(&borrower->borrower_node);
    borrower->lender = NULL;
}

static void settle_piece(struct process *p)
{
    if (!p->ending && inherit_piece(p, p->lender, true, &p->settled_end) != E_OK)
        process_kill(p, EXIT_MEMORY, 0);
    if (p->ending || p->settled_end == USER_END)
        loan_end(p);
}

err_t vm_settle(struct process *p)
{
    for (; p->lender; sched_pace(0))
        settle_piece(p);
    return p->ending ? E_GONE : E_OK;
}

bool loans_settle_piece(struct process *lender)
{
    if (list_empty(&lender->borrowers))
        return false;
    struct process *borrower = container_of(lender->borrowers.next, struct process, borrower_node);
    ASSERT(borrower->lender == lender);
    settle_piece(borrower);
    return true;
}
