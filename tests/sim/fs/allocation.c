/* fallocate, O_DIRECT and unnamed files beside other nodes. */
#include "files/contents/allocate.h"
#include "files/xattrs.h"
#include "heal/heal.h"
#include "sim.h"

#define BLOCKS 80u

static uint32_t allocators;

err_t allocate_range(struct opener *o, enum allocate_action action, uint64_t offset, uint64_t bytes)
{
    for (struct vfs_allocation a = {action, offset, offset + bytes}; a.offset < a.end;)
        TRY(opener_allocate(o, &a, NO_ORIGIN));
    return E_OK;
}

err_t set_xattr(struct opener *o, struct slice value)
{
    char argument[XATTR_SET_MAX] = "user.a", set[XATTR_SET_MAX];
    struct vfs_xattr_call call = {o->user, XATTR_ACTION_SET, argument, (uint32_t)(sizeof "user.a" + value.bytes), set,
                                  0};
    memcpy(argument + sizeof "user.a", value.at, value.bytes);
    return opener_xattr(o, &call, (struct writer){0});
}

static void allocate_all(struct fs *fs)
{
    struct opener o;
    OK(opener_open(fs, "shared", OPEN_WRITE, 0, NO_FENCE, &o));
    pause_for(below(NS_PER_S / 10));
    OK(allocate_range(&o, ALLOCATE_GROW, 0, (uint64_t)BLOCKS * CHUNK_BYTES));
    OK(opener_close(&o));
    allocators--;
}

/* The last write lies beyond the range. */
static void write_beside_allocations(void)
{
    struct opener writer, reader;
    uint64_t found;
    uint32_t count;
    OK(opener_open(on(1), "shared", OPEN_WRITE | OPEN_CREATE, 0600, NO_FENCE, &writer));
    OK(opener_open(on(3), "shared", OPEN_READ, 0, NO_FENCE, &reader));
    writer.flags |= OPEN_DIRECT;
    reader.flags |= OPEN_DIRECT;
    for (allocators = 0; allocators < 2; allocators++)
        spawn(on(1 + allocators), allocate_all);
    for (int pass = 0; pass < 2; pass++) {
        for (uint64_t block = 1; block <= BLOCKS; block++) {
            if (!pass)
                OK(opener_write(&writer, block * CHUNK_BYTES, SLICE_OF(block), NO_ORIGIN));
            OK(opener_read(&reader, block * CHUNK_BYTES, &found, sizeof found, &count));
            EXPECT(count == sizeof found && found == block);
        }
        while (allocators)
            pause_for(NS_PER_S);
    }
    EXPECT(reader.file->inode.fields.chunks >= BLOCKS);
    OK(opener_close(&writer));
    OK(opener_close(&reader));
}

/* One is linked after a sweep, one is closed, and one loses its node. */
static void end_unnamed_files(void)
{
    struct opener o[3];
    struct array data = {0};
    for (uint32_t i = 0; i < 3; i++) {
        OK(opener_open(on(1 + i), "", OPEN_UNNAMED | OPEN_WRITE, 0600, NO_FENCE, &o[i]));
        OK(opener_write(&o[i], 0, pattern(i, 100000), NO_ORIGIN));
    }
    pause_for(3 * NS_PER_S);
    OK(sweep_everywhere(on(1), FS_SCRUB));
    await_health(on(1));
    OK(opener_link(&o[0], ADMIN, "named"));
    OK(opener_close(&o[0]));
    OK(opener_close(&o[1]));
    power_off(3);
    power_on(3);
    await_health(on(1));
    OK(read_file(on(2), "named", &data));
    EXPECT(slices_equal(array_slice(&data), pattern(0, 100000)));
    array_free(&data);
}

void scenario_allocation(void)
{
    start_cluster(3, 128 << 20, false);
    write_beside_allocations();
    end_unnamed_files();
    expect_no_garbage(on(1), 0);
}
