/* Kept states: one case for each way in which chunks are deleted. */
#include "mappings/kept_states.h"
#include "sim.h"

#define WRITER 1u
#define HOLDER 2u
#define BYTES  (3 * CHUNK_BYTES) /* of data at the file's start */

static struct kept_state kept;
static uint64_t kept_seed;

static void overwrite(uint64_t seed, uint32_t flags)
{
    OK(write_file(on(WRITER), "file", flags, pattern(seed, BYTES)));
}

/* The holder opens the file before its last change. */
static err_t begin_case(void)
{
    struct opener writer, holder;
    overwrite(0, OPEN_TRUNCATE);
    OK(opener_open(on(WRITER), "file", OPEN_WRITE, 0, NO_FENCE, &writer));
    OK(opener_write(&writer, TREE_ROOTS * CHUNK_BYTES, pattern(0, CHUNK_BYTES), NO_ORIGIN));
    OK(opener_close(&writer));
    OK(opener_open(on(HOLDER), "file", OPEN_READ, 0, NO_FENCE, &holder));
    overwrite(++kept_seed, 0);
    mutex_lock(&holder.file->mutex);
    const err_t err = kept_state_begin(holder.file, &kept);
    mutex_unlock(&holder.file->mutex);
    OK(opener_close(&holder));
    pause_for(NS_PER_S);
    EXPECT(!kept_state_is_recalled(&kept));
    return err;
}

static void end_case(bool is_recalled)
{
    static uint8_t found[BYTES];
    pause_for(2 * PATIENCE);
    EXPECT(kept_state_is_recalled(&kept) == is_recalled);
    OK(kept_state_read(&kept, 0, found, BYTES));
    EXPECT(slices_equal(SLICE_OF(found), pattern(kept_seed, BYTES)));
    kept_state_free(&kept);
}

static uint64_t stored_chunks(void)
{
    struct fs_store_row sum;
    status_of(on(WRITER), &sum);
    return sum.chunks;
}

static void check_reaper(uint32_t flags)
{
    OK(begin_case());
    overwrite(100, flags);
    end_case(true);
    const uint64_t before = stored_chunks();
    pause_for(PATIENCE);
    EXPECT(stored_chunks() < before);
}

static void check_collector(void)
{
    OK(begin_case());
    overwrite(100, 0);
    struct inode inode;
    OK(inode_read(on(WRITER), kept.file->id, &inode));
    inode.fields.generation++; /* as by a collection before the file was opened */
    OK(inode_swap(on(WRITER), &inode, UNSEEN, NULL));
    value_drop(inode.value);
    sweep_serve(on(1), &(struct rpc_header){.object = FS_SCRUB});
    sweep_serve(on(2), &(struct rpc_header){.object = FS_SCRUB});
    sweep_serve(on(3), &(struct rpc_header){.object = FS_SCRUB});
    end_case(true);
}

static void check_snapshot(void)
{
    OK(begin_case());
    take_snapshot(on(WRITER), "before");
    overwrite(100, 0);
    remove_snapshots(on(WRITER));
    end_case(true);
}

static uint64_t silence_holder(uint32_t from, const struct envelope *envelope)
{
    return from == HOLDER ? DEADLINE_NEVER : 0;
}

/* The holder's node stays up, but its server is silent and has no kept state. */
static void restart_around(void (*change)(void), uint64_t duration)
{
    struct array saved = {0};
    kept_state_save(&kept, &saved);
    kept_state_free(&kept);
    world.delay_of = silence_holder;
    world.nodes[HOLDER].lacks_raft = true; /* a server that has ended holds no lease */
    revoke_lease(HOLDER);
    if (change)
        change();
    pause_for(duration);
    kept_state_resume(on(HOLDER), array_slice(&saved), &kept);
    world.delay_of = NULL;
    world.nodes[HOLDER].lacks_raft = false;
    array_free(&saved);
}

static void replace_data(void)
{
    overwrite(100, 0);
}

static void remove_file(void)
{
    OK(path_remove(on(WRITER), "file", false));
}

static void check_restarts(void)
{
    OK(begin_case());
    restart_around(replace_data, RESTART_PATIENCE / 2);
    end_case(true);
    OK(begin_case());
    restart_around(remove_file, RESTART_PATIENCE / 2);
    end_case(false);
    OK(begin_case());
    restart_around(remove_file, 2 * RESTART_PATIENCE);
    EXPECT_ERROR(inode_read(on(WRITER), kept.file->id, &(struct inode){0}), E_GONE);
    kept_state_free(&kept);
}

static err_t save_block(void *copy, uint64_t offset)
{
    return kept_state_read(&kept, offset, (uint8_t *)copy + offset, CHUNK_BYTES);
}

static void write_at(uint64_t offset, size_t bytes)
{
    struct opener writer;
    OK(opener_open(on(WRITER), "file", OPEN_WRITE, 0, NO_FENCE, &writer));
    OK(opener_write(&writer, offset, pattern(100, bytes), NO_ORIGIN));
    OK(opener_close(&writer));
}

/* The first block is replaced again and again, the second gets a patch, and the third stays. */
static void check_yield(void)
{
    static uint8_t copy[BYTES];
    OK(begin_case());
    const uint64_t before = stored_chunks();
    write_at(0, CHUNK_BYTES);
    write_at(CHUNK_BYTES + 5, 10);
    for (uint32_t i = 0; i < 30; i++) {
        OK(kept_state_yield(&kept, &(struct kept_state_holder){0, BYTES, false, save_block, copy}));
        EXPECT(!kept_state_is_recalled(&kept));
        write_at(0, CHUNK_BYTES);
        pause_for(NS_PER_S);
    }
    EXPECT(stored_chunks() < before + 30);
    restart_around(NULL, 0);
    OK(save_block(copy, 2 * CHUNK_BYTES));
    EXPECT(slices_equal(SLICE_OF(copy), pattern(kept_seed, BYTES)));
    EXPECT_ERROR(save_block(copy, 0), E_GONE);
    kept_state_free(&kept);
}

void scenario_kept_states(void)
{
    start_cluster(3, 24 << 20, false);
    check_reaper(0);
    check_reaper(OPEN_TRUNCATE);
    check_yield();
    check_collector();
    check_snapshot();
    pause_for(10 * PATIENCE); /* until its chunks are gone */
    OK(begin_case());
    remove_file();
    end_case(false);
    check_restarts();
    expect_no_garbage(on(WRITER), 1);
}
