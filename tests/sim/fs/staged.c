/* Renames that have returned before their commit, and renames of which one write is late. */
#include "quorum/garbage.h"
#include "quorum/ids.h"
#include "sim.h"

#define WRITER 4u /* it has no replica, so all its writes are messages */
#define ROUNDS 30u

static uint64_t late_id, lateness;
static err_t outcome;
static const struct slice contents = {"contents", 8};

static uint64_t delay_of(uint32_t from, const struct envelope *envelope)
{
    return from == WRITER && envelope->header.object == late_id && envelope->header.op == RPC_ACCEPT ? lateness : 0;
}

static uint64_t id_of(struct fs *fs, const char *path)
{
    struct file_attributes attributes;
    const err_t err = path_describe(fs, path, &attributes);
    EXPECT(!err || err == E_NO_ENTRY);
    return err ? 0 : attributes.inode;
}

/* Returns the record of the next transaction. */
static uint64_t prepare(void)
{
    OK(write_file(on(WRITER), "from/new", 0, contents));
    OK(path_rename(on(WRITER), "from/new", "from/file"));
    reaper_flush(on(WRITER));
    EXPECT(!on(WRITER)->transactions->spare);
    return on(WRITER)->ids->next;
}

static void restart_writer(void)
{
    power_off(WRITER);
    late_id = 0;
    power_on(WRITER);
}

/* The entries and the inode's link must agree. */
static void expect_and_remove(bool is_renamed)
{
    const char *path = is_renamed ? "to/file" : "from/file";
    struct array found = {0};
    EXPECT(!id_of(on(2), is_renamed ? "from/file" : "to/file"));
    expect_file(on(3), path, contents);
    OK(path_of_inode(on(1), id_of(on(1), path), &found));
    EXPECT(slices_equal(slice_from(array_slice(&found), 1), (struct slice){path, strlen(path)}));
    array_free(&found);
    OK(path_remove(on(1), path, false));
}

static void change_task(struct fs *fs)
{
    switch (below(5)) {
    case 0:
        write_file(fs, "from/other", 0, NO_BYTES);
        break;
    case 1:
        path_change(fs, ADMIN, "to/file", CHANGE_MODE, &(struct file_attributes){.mode = 0444});
        break;
    case 2:
        path_link(fs, "source", "from/other");
        break;
    case 3:
        path_remove(fs, "from", true);
        break;
    default:
        reaper_flush(fs);
    }
}

/* The commit is lost, while later changes of the same registers arrive. */
static void lose_the_commit(void)
{
    const uint64_t record = prepare();
    OK(path_rename(on(WRITER), "from/file", "to/file"));
    late_id = record;
    lateness = DEADLINE_NEVER;
    for (uint64_t tasks = below(3); tasks; tasks--)
        spawn(on(WRITER), change_task);
    pause_for(below(2 * NS_PER_S));
    restart_writer();
    expect_and_remove(true);
    path_remove(on(1), "from/other", false);
}

static void rename_task(struct fs *fs)
{
    outcome = path_rename(fs, "from/file", "to/file");
}

/* A reader meets the other intents, and may lose its patience before this one arrives. */
static void delay_an_intent(void)
{
    prepare();
    late_id = id_of(on(WRITER), below(2) ? "from" : "from/file");
    const bool dies = below(2);
    lateness = dies && below(2) ? DEADLINE_NEVER : below(RPC_PATIENCE - NS_PER_S);
    outcome = E_AGAIN;
    spawn(on(WRITER), rename_task);
    pause_for(NS_PER_S / 2);
    if (dies)
        restart_writer();
    const bool was_seen = id_of(on(2), "to/file");
    late_id = 0;
    pause_for(2 * RPC_PATIENCE);
    EXPECT(dies || !outcome);
    expect_and_remove(was_seen || !outcome);
}

void scenario_staged_renames(void)
{
    world.nodes[WRITER].drained = true;
    start_cluster(WRITER, 16 << 20, false);
    world.delay_of = delay_of;
    OK(make_directory(on(1), "from"));
    OK(make_directory(on(1), "to"));
    OK(write_file(on(1), "source", 0, NO_BYTES));
    await_health(on(1));
    for (uint32_t round = 0; round < ROUNDS; round++) {
        lose_the_commit();
        delay_an_intent();
    }
    expect_no_garbage(on(2), 0);
}
