/* Decides when the local store is converted to format 2. It does not serve meanwhile, so the others must.
 *
 * 1. One store at a time is converted, under a cluster lock.
 * 2. The holder converts only if every other member has just answered that it votes on everything. A store that is
 *    being converted does not answer, so that also holds if the lock is lost or released early. */
#include "heal/heal.h"
#include "store/drives.h"
#include "store/replica.h"

#define UPGRADE_INTERVAL (5 * NS_PER_S)
#define FAILURE_BACK_OFF 100u /* times the duration of a conversion that found no room */

/* The node of such a member, or 0. */
static uint32_t find_absent(const struct drive *drive, const struct array *survey, const struct members *members)
{
    for (const struct member *member = members->at; member < members->at + members->count; member++) {
        bool votes = survey_state(survey, drive->fs->roster, member) == FS_STORE_UP &&
                     !(survey_of_member(survey, member)->report.flags & REPORT_IN_DOUBT);
        if (!votes && member->store != drive->replica.store->id)
            return member->node;
    }
    return 0;
}

/* Blocks. `awaited` is the node that the log last named. */
static bool others_are_up(struct drive *drive, uint32_t *awaited)
{
    struct fs *fs = drive->fs;
    struct array survey = {0};
    bool is_known = survey_take(fs, &survey) == E_OK && fs->roster;
    uint32_t absent = is_known ? find_absent(drive, &survey, &fs->roster->current) : 0;
    if (is_known && !absent)
        absent = find_absent(drive, &survey, &fs->roster->target);
    array_free(&survey);
    if (absent && absent != *awaited) {
        host_log(fs, "the data partition keeps format 1 until the store of node %u is up", absent);
        *awaited = absent;
    }
    return is_known && !absent;
}

void upgrade_task(struct fs *fs, void *argument)
{
    struct drive *drive = argument;
    const struct store *s = drive->replica.store;
    struct lock_name name = fs_lock_name("convert", 0, 0);
    uint32_t awaited = 0;
    while (!s->format || s->format->version == 1) {
        struct grant grant;
        uint64_t duration = 0;
        if (s->format && !s->corrupt && host_lock(fs, name, false, 0, &grant) == E_OK) {
            if (others_are_up(drive, &awaited)) {
                uint64_t started = host_now();
                replica_call(fs, (struct rpc_header){.op = RPC_UPGRADE, .store = s->id}, NO_BYTES, NULL);
                duration = host_now() - started;
            }
            host_unlock(fs, name, grant);
        }
        if (!s->format || s->format->version == 1)
            pause_for(UPGRADE_INTERVAL + FAILURE_BACK_OFF * duration);
    }
}
