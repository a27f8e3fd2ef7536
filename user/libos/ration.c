/* Rations the last entries of a server's table. */
#include <abi/roles.h>
#include <abi/share.h>
#include <os/ration.h>
#include <os/syscall.h>

enum { PORTIONS = 16 };

static const struct request *request;

void ration_serves(const struct request *r)
{
    request = r;
}

bool ration_grants(const struct ration *ration, uint32_t index)
{
    if (index < ration->first)
        return true;
    const uint32_t place = index - ration->first;
    const struct sys_result share = os_control(request->reply, OP_REPLY_SHARE, 0, 0, 0, 0);
    const bool ordinary = (request->badge & BADGE_USER_ROLE) || (share.value & (SHARE_IS_BATCH | SHARE_IS_REMOTE));
    if (share.err || place >= (ordinary ? ration->count / 2 : ration->count))
        return false;
    const uint64_t holder = share.value << 1 | ordinary; /* the SSH servers of all roles have one share */
    uint32_t held = 0;
    for (uint32_t i = 0; i < ration->count; i++)
        if (ration->holders[i] == holder && ration->is_used(ration->first + i))
            held++;
    ration->holders[place] = holder;
    return held < ration->count / PORTIONS;
}
