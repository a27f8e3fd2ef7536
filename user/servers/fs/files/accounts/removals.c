/* Remembers whose removed files the reaper has yet to delete, and asks the other servers about theirs. */
#include "files/accounts/removals.h"
#include "quorum/broadcast.h"
#include "quorum/garbage.h"

#define REMOVAL_POLL (NS_PER_S / 5)

/* The removals of one payer within a REMOVAL_POLL. */
struct removal {
    uint32_t payer;
    uint64_t first_at;
    uint64_t queued; /* fs->reaper->queued after the last one */
};

static void drop_finished(struct fs *fs)
{
    struct removal *all = fs->accounts->removals.at;
    size_t count = 0;
    EACH (const struct removal, removal, fs->accounts->removals) {
        if (removal->queued > fs->reaper->finished)
            all[count++] = *removal;
    }
    fs->accounts->removals.bytes = count * sizeof *all;
}

static void note(struct fs *fs, uint32_t payer)
{
    const struct removal latest = {payer, host_now(), fs->reaper->queued};
    drop_finished(fs);
    EACH (struct removal, removal, fs->accounts->removals) {
        if (removal->payer == payer && latest.first_at < removal->first_at + REMOVAL_POLL) {
            removal->queued = latest.queued;
            return;
        }
    }
    array_add(&fs->accounts->removals, SLICE_OF(latest));
}

void removals_note(struct fs *fs, struct removal_payers payers)
{
    if (payers.owner != OWNER_ADMIN)
        note(fs, payers.owner);
    if (id_is_group(payers.group))
        note(fs, payers.group);
}

bool removals_are_pending(struct fs *fs, uint32_t payer, struct slice item)
{
    struct packed_id inverted_age = {UINT64_MAX};
    (void)slice_get(item, &inverted_age, sizeof inverted_age);
    drop_finished(fs);
    EACH (const struct removal, removal, fs->accounts->removals) {
        if (removal->payer == payer && host_now() - removal->first_at >= ~inverted_age.id)
            return true;
    }
    return false;
}

/* Blocks. Each refusal asks, so it does not wait long for a server that is silent. */
static bool are_pending_elsewhere(struct fs *fs, uint32_t payer, uint64_t began_at)
{
    const struct packed_id item = {~(host_now() - began_at)};
    struct node_set others;
    if (fs_find_nodes_up(fs, &others) != E_OK)
        return false;
    node_set_remove(&others, fs->node);
    const struct rpc_header question = {.op = RPC_IS_OPEN, .epoch = QUERY_REMOVALS, .object = payer};
    struct broadcast b = broadcast_begin(fs, question, SLICE_OF(item), others);
    broadcast_through_forwarders(&b);
    broadcast_directly(&b, RELAY_PATIENCE);
    const bool is_pending = *(const bool *)b.is_found.at;
    broadcast_end(&b);
    return is_pending;
}

bool removals_make_room(struct fs *fs, uint32_t payer, bool (*fits)(void *), void *context)
{
    const uint64_t began_at = host_now();
    reaper_flush(fs);
    for (;; pause_for(REMOVAL_POLL)) {
        const bool may_free_more = are_pending_elsewhere(fs, payer, began_at) && host_now() < began_at + PATIENCE;
        if (fits(context))
            return true;
        if (!may_free_more)
            return false;
    }
}
