/* The space of accounts. */
#include "sim.h"

#define ALICE  OWNER_ACCOUNT_FIRST
#define BOB    (OWNER_ACCOUNT_FIRST + 1)
#define AS(id) (&(const struct caller){.user = (id)})
#define PIECE  16384ull
#define MIB    (1ull << 20)

/* In pieces, as programs do. A refused write must not cost the earlier ones, so an error of the close goes first. */
static err_t write_as(struct fs *fs, uint32_t user, const char *path, uint64_t offset, uint64_t bytes)
{
    static const uint8_t data[PIECE];
    struct opener o;
    const bool appends = offset == FILE_OFFSET_OWN;
    TRY((opener_open)(fs, AS(user), path, OPEN_WRITE | OPEN_CREATE | (appends ? OPEN_APPEND : 0), 0666, NO_FENCE, &o));
    err_t err = E_OK;
    for (uint64_t at = 0; at < bytes && !err; at += PIECE)
        err =
            opener_write(&o, appends ? offset : offset + at, (struct slice){data, min64(PIECE, bytes - at)}, NO_ORIGIN);
    return opener_close(&o) ? E_IO : err;
}

void scenario_reserve(void)
{
    struct fs_store_row sum;
    world.level = below(2) ? 3 : TABLES_LEVEL_NOW;
    start_cluster(3, 48 * MIB, false);
    EXPECT_ERROR(write_as(on(1), ALICE, "large", 0, 48 * MIB), E_FULL);
    for (uint32_t i = 0; i < 300; i++) {
        char name[16];
        snprintf(name, sizeof name, "%u", i);
        const err_t err = write_as(on(1 + i % 3), i % 2 ? BOB : OWNER_USER_ROLE, name, 0, PIECE);
        EXPECT(err == E_FULL || (!err && i < 30));
    }
    EXPECT_ERROR((path_link)(on(2), AS(ALICE), "large", "link"), E_FULL);
    EXPECT_ERROR(write_as(on(3), ALICE, "empty", 0, 0), E_FULL);
    const struct fs_status status = status_of(on(1), &sum);
    EXPECT(status.free_bytes <= status.total_bytes / 20);
    OK(write_as(on(2), OWNER_ADMIN, "record", 0, MIB));
    OK((path_remove)(on(3), AS(ALICE), "large", false));
    OK(write_as(on(3), BOB, "next", 0, 8 * MIB));
    EXPECT(!on(3)->accounts.is_warned);
}
