#include "lock_accounts.h"

#include <os/shares.h>
#include <stdlib.h>

#define WAITERS_MAX 512u /* each takes a worker */

static struct list accounts = LIST_INIT(accounts);
static uint32_t waiters;

struct account *account_of(uint32_t user)
{
    list_for_each(item, &accounts)
    {
        struct account *known = container_of(item, struct account, in_all);
        if (known->payer.user == user)
            return known;
    }
    struct account *a = malloc(sizeof *a);
    if (a) {
        *a = (struct account){.payer.user = user};
        list_append(&accounts, &a->in_all);
    }
    return a;
}

err_t account_begin_wait(uint32_t user, struct account **account_out)
{
    struct account *a = account_of(user);
    if (!a || !os_share_grants(user, (struct share_use){WAITERS_MAX, waiters, a->waiters}, 1, "waits for locks on NFS"))
        return E_FULL;
    a->waiters++;
    waiters++;
    *account_out = a;
    return E_OK;
}

void account_end_wait(struct account *a)
{
    ASSERT(a->waiters && waiters);
    a->waiters--;
    waiters--;
}
