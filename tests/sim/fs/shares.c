/* One account exhausts a resource, and a colleague and an admin go on working. */
#include "files/accounts/usage.h"
#include "sim.h"
#include "store/store.h"

#include <abi/quotas.h>

#define ALICE     OWNER_ACCOUNT_FIRST
#define BOB       (OWNER_ACCOUNT_FIRST + 1)
#define MIB       (1ull << 20)
#define LOCKS_MAX 128u

static void expect_refusal(uint32_t user, const char *resource)
{
    EXPECT(world.refused_resource && world.refused_user == user && !strcmp(world.refused_resource, resource));
    world.refused_resource = NULL;
}

static struct opener open_as(struct fs *fs, uint32_t user, const char *path)
{
    struct opener o;
    OK((opener_open)(fs, &(struct caller){.user = user}, path, OPEN_WRITE | OPEN_CREATE, 0666, NO_FENCE, &o));
    return o;
}

/* ---- locks ---- */

/* Each on a file of its own. The last opener is the one that was refused. Returns how many were granted. */
static uint32_t take_all_locks(uint32_t user, struct opener openers[LOCKS_MAX + 1])
{
    for (uint32_t count = 0;; count++) {
        char path[32];
        EXPECT(count <= LOCKS_MAX);
        snprintf(path, sizeof path, "%u-%u", user, count);
        struct opener *o = &openers[count];
        *o = open_as(on(1), user, path);
        err_t err;
        if (below(2))
            err = lock_whole(o, FILE_LOCK_EXCLUSIVE, LOCK_TRY);
        else
            err = lock_range(o, FILE_LOCK_EXCLUSIVE, 0, 9);
        if (err == E_FULL)
            return count;
        OK(err);
    }
}

void scenario_lock_shares(void)
{
    static struct opener alices[LOCKS_MAX + 1], bobs[LOCKS_MAX + 1], admins[LOCKS_MAX + 1];
    world.locks_max = LOCKS_MAX;
    start_cluster(3, 16 * MIB, false);
    const uint32_t count = take_all_locks(ALICE, alices);
    EXPECT(count >= LOCKS_MAX * 8 / 10 && count < LOCKS_MAX * 9 / 10);
    expect_refusal(ALICE, "file locks in /data");

    struct opener elsewhere = open_as(on(2), ALICE, "taken"), here = open_as(on(1), ALICE, "taken");
    OK(lock_whole(&elsewhere, FILE_LOCK_EXCLUSIVE, LOCK_TRY));
    EXPECT_ERROR(lock_whole(&here, FILE_LOCK_EXCLUSIVE, LOCK_TRY), E_AGAIN);

    const uint32_t of_bob = take_all_locks(BOB, bobs), of_admin = take_all_locks(OWNER_ADMIN, admins);
    EXPECT(of_bob >= LOCKS_MAX / 10 && of_admin >= LOCKS_MAX / 16);
    for (uint32_t i = 0; i <= count; i++) {
        OK(opener_close(&alices[i]));
        OK(i <= of_bob ? opener_close(&bobs[i]) : E_OK);
        OK(i <= of_admin ? opener_close(&admins[i]) : E_OK);
    }
    EXPECT_ERROR(lock_whole(&here, FILE_LOCK_SHARED, LOCK_TRY), E_AGAIN);
    EXPECT(!on(1)->accounts->holdings.bytes && take_all_locks(ALICE, alices) == count);
}

/* ---- space ---- */

static uint64_t used_percent(void)
{
    struct fs_store_row sum;
    const struct fs_status status = status_of(on(1), &sum);
    return 100 - 100 * status.free_bytes / status.total_bytes;
}

static bool some_store_counts(void)
{
    bool counts = false;
    for (uint32_t node = 1; node <= world.count; node++)
        counts |= on(node)->drives[0].replica.store->ledger != NULL;
    return counts;
}

static void write_without_end(uint32_t user)
{
    EXPECT_ERROR(write_as(on(1), user, "endless", FILE_OFFSET_OWN, 64 * MIB), E_QUOTA);
    expect_refusal(user, "the space in /data");
    EXPECT(used_percent() >= 75 && used_percent() <= 86);
    OK(write_as(on(1), BOB, "bobs", 0, 2 * MIB));
    OK(write_as(on(2), OWNER_ADMIN, "admins", 0, MIB));
    EXPECT_ERROR(write_as(on(1), user, "endless", FILE_OFFSET_OWN, MIB), E_QUOTA);
    OK(write_as(on(1), user, "endless", 0, MIB));
    OK(path_remove(on(1), "bobs", false));
    OK(path_remove(on(2), "admins", false));
}

/* She then holds more than her share, as she may after an upgrade. */
static void exempt_for_a_while(void)
{
    struct file_attributes before, after;
    limit_first_account(below(2) ? QUOTA_NONE : 100 * MIB);
    EXPECT_ERROR(write_as(on(1), ALICE, "more", 0, 64 * MIB), E_FULL);
    EXPECT(used_percent() >= 94);
    limit_first_account(0);
    OK(path_describe(on(2), "endless", &before));
    struct opener o;
    OK(opener_open(on(1), "more", OPEN_WRITE, 0, NO_FENCE, &o));
    OK(opener_truncate(&o, 4 * MIB, NO_ORIGIN));
    OK(opener_close(&o));
    pause_for(MINUTE);
    EXPECT_ERROR(write_as(on(1), ALICE, "endless", FILE_OFFSET_OWN, 1), E_QUOTA);
    OK(path_describe(on(2), "endless", &after));
    EXPECT(after.bytes == before.bytes);
    OK((path_remove)(on(1), &(struct caller){.user = ALICE}, "endless", false));
    OK(write_as(on(1), ALICE, "more", 0, 8 * MIB));
    OK(path_remove(on(1), "more", false));
}

static void allocate_at_once(void)
{
    struct fs_store_row sum;
    pause_for(2 * MINUTE);
    const uint64_t bytes = status_of(on(3), &sum).free_bytes;
    struct opener o = open_as(on(3), ALICE, "allocated");
    EXPECT_ERROR(allocate_range(&o, ALLOCATE_CHECK, 0, bytes / 100 * 89), E_QUOTA);
    EXPECT_ERROR(allocate_range(&o, ALLOCATE_CHECK, 0, 2 * bytes), E_FULL);
    OK(allocate_range(&o, ALLOCATE_CHECK, 0, bytes / 100 * 75));
    OK(opener_close(&o));
}

void scenario_space_after_upgrade(void)
{
    world.keeps_order = true;
    start_cluster(3, 64 * MIB, false);
    OK(volume_open(on(1)));
    world.has_space_shares = false; /* as release 0.6 has left it */
    OK(write_as(on(1), ALICE, "first", 0, MIB));
    EXPECT_ERROR(write_as(on(1), ALICE, "more", 0, 64 * MIB), E_FULL);
    EXPECT(used_percent() >= 94);
    OK(path_remove(on(1), "more", false));
    OK(host_space_shares_enable(on(2)));
    pause_for(MINUTE);
    write_without_end(ALICE);
}

void scenario_space_shares(void)
{
    world.keeps_order = true;
    start_cluster(3, 64 * MIB, false);
    OK(write_as(on(1), ALICE, "endless", 0, 32 * MIB));
    EXPECT(!some_store_counts());
    write_without_end(ALICE);
    exempt_for_a_while();
    allocate_at_once();
    write_without_end(OWNER_USER_ROLE);
}
