/* The tasks that serve page faults. Their number grows while all are busy, so a slow file delays no other. */
#include "shoal/pager.h"

#define PAGERS_MAX 32u

/* The first makes the kernel repeat the faults that an earlier server has left unanswered. */
static void pager_task(void *pager)
{
    struct pager *p = pager;
    struct page_fault fault = {.id = p->tasks == 1 ? ALL_FAULTS : 0};
    for (bool has_failed = false;;) {
        const err_t err = UNLOCKED(os_next_fault(p->budget, &fault, has_failed));
        ASSERT(!err);
        if (++p->busy_tasks == p->tasks && p->tasks < PAGERS_MAX && task_start(pager_task, p) == E_OK)
            p->tasks++;
        has_failed = p->serve(&fault) != E_OK;
        p->busy_tasks--;
    }
}

err_t pager_start(struct pager *pager, handle_t budget)
{
    if (pager->tasks)
        return E_OK;
    pager->budget = budget;
    TRY(task_start(pager_task, pager));
    pager->tasks = 1;
    return E_OK;
}
