/* NFS has no locks on directories. As on Linux, such a lock excludes only the programs of one node. */
#include "arbiter.h"

static uint64_t term(void)
{
    return 1;
}

static err_t await(bool is_patient)
{
    return E_OK;
}

static err_t grant(const struct claim *claim)
{
    return E_OK;
}

static err_t test(const struct claim *claim, struct vfs_lock *conflict_out)
{
    conflict_out->type = FILE_UNLOCKED;
    return E_OK;
}

const struct arbiter no_arbiter = {.term = term, .await = await, .set = grant, .test = test, .confirm = grant};
