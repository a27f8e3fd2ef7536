/* The members of the job that this process is in, as its node's network server knows them. */
#include <arpa/inet.h>
#include <base/assert.h>
#include <shoal/network.h>

#include "../slurm/slurm.h"

static const struct member_identity *identity(void)
{
    static struct member_identity known;
    static bool has_asked;
    if (!has_asked && getenv(MOVABLE_VARIABLE) && getenv(ALLOCATION_VARIABLE)) {
        const err_t err = shoal_member(&known);
        if (err && err != E_NOT_FOUND)
            slurm_die("cannot find the job's other nodes: %s", os_error_text(err));
    }
    has_asked = true;
    return &known;
}

uint32_t members_count(void)
{
    return identity()->count;
}

uint32_t members_own(void)
{
    return identity()->rank;
}

uint32_t members_address(uint32_t index)
{
    ASSERT(index < members_count());
    return htonl(member_address(identity(), index));
}

bool members_have_address(uint32_t address)
{
    for (uint32_t index = 0; index < members_count(); index++)
        if (members_address(index) == address)
            return true;
    return false;
}

void members_replace_nodes(void)
{
    slurm_members = (struct slurm_members){members_count(), members_own(), identity()->hosts};
}
