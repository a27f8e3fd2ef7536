/* The stores can take an hour to count their inodes. Quotas hold meanwhile, because each payer with a limit has a
 * *tally* of its usage in the cluster's key table.
 *
 * 1. A server that reads the usage from the stores corrects the tally, if that is wrong by more than a small part of
 *    the limit. So few readings cost a Raft write.
 * 2. While the stores cannot tell, each server adds what it has admitted, and so sees what the others have. Nothing is
 *    deducted for deleted files until the count ends.
 * 3. A tally that cannot be read or written is ignored. A server then knows only its own writes. */
#include "files/accounts/tally.h"
#include "fs.h"

#define TOLERATED_PART  256u /* of a limit */
#define ADDING_PATIENCE NS_PER_S

static_assert(sizeof(struct tally) == QUOTA_RESOURCES * sizeof(uint64_t), "a tally has each resource");

void tally_correct(struct fs *fs, uint32_t user, const uint64_t used[QUOTA_RESOURCES],
                   const uint64_t limits[QUOTA_RESOURCES])
{
    struct tally tally = {0};
    uint64_t revision = 0;
    bool is_wrong = false;
    const err_t err = host_tally_get(fs, user, &tally, &revision);
    for (uint32_t i = 0; i < QUOTA_RESOURCES; i++) {
        const uint64_t error = larger(used[i], tally.amounts[i]) - smaller(used[i], tally.amounts[i]);
        is_wrong |= error > limits[i] / TOLERATED_PART;
        tally.amounts[i] = used[i];
    }
    if (is_wrong && (!err || err == E_NOT_FOUND))
        (void)host_tally_put(fs, user, tally, revision); /* after a conflict it has another server's reading */
}

static err_t try_add(struct fs *fs, uint32_t user, const uint64_t untallied[QUOTA_RESOURCES],
                     uint64_t used[QUOTA_RESOURCES])
{
    struct tally tally;
    uint64_t revision = 0;
    bool adds = false;
    const err_t err = host_tally_get(fs, user, &tally, &revision);
    TRY(err == E_NOT_FOUND ? E_OK : err);
    for (uint32_t i = 0; i < QUOTA_RESOURCES; i++) {
        if (!err)
            used[i] = tally.amounts[i] + untallied[i];
        tally.amounts[i] = used[i];
        adds |= untallied[i] != 0;
    }
    if (adds)
        return host_tally_put(fs, user, tally, revision);
    return E_OK;
}

void tally_add(struct fs *fs, uint32_t user, uint64_t untallied[QUOTA_RESOURCES], uint64_t used[QUOTA_RESOURCES])
{
    err_t err = E_CONFLICT;
    for (struct retry retry = retry_for(ADDING_PATIENCE); err == E_CONFLICT && retry_again(&retry);)
        err = try_add(fs, user, untallied, used);
    if (!err)
        memset(untallied, 0, QUOTA_RESOURCES * sizeof *untallied);
}
