/* The tasks that serve page faults. Their number grows while all are busy, so a slow file delays no other. */
#include "shoal/pager.h"

#define PAGERS_MAX 32u

static handle_t payer;
static uint32_t pagers, busy_pagers;

static void pager_task(void *unused)
{
    struct page_fault fault = {0};
    for (bool has_failed = false;;) {
        const err_t err = UNLOCKED(os_next_fault(payer, &fault, has_failed));
        ASSERT(!err);
        if (++busy_pagers == pagers && pagers < PAGERS_MAX && task_start(pager_task, NULL) == E_OK)
            pagers++;
        has_failed = mirror_fault(&fault) != E_OK;
        busy_pagers--;
    }
}

err_t pager_start(handle_t budget)
{
    if (pagers)
        return E_OK;
    payer = budget;
    TRY(task_start(pager_task, NULL));
    pagers = 1;
    return E_OK;
}
