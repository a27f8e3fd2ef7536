/* A file that stays open on one node shows what another node commits. */
#include "mapper.h"

#define HALF_A_SECOND (SECOND / 2)

struct pair {
    struct opener writer, reader;
    uint64_t offset, value; /* of the number that the writer has last committed */
};

static void commit_next(struct pair *p)
{
    p->value++;
    OK(opener_write(&p->writer, p->offset, SLICE_OF(p->value), NO_ORIGIN));
    OK(opener_sync_and_refresh(&p->writer));
}

static uint64_t read_number(struct pair *p)
{
    uint64_t number = 0;
    uint32_t count;
    OK(opener_read(&p->reader, p->offset, &number, sizeof number, &count));
    EXPECT(count == sizeof number);
    return number;
}

/* As MPI's sync, barrier, sync. In every other round the reader has a write of its own to commit. */
static void sync_shows_the_commit(struct pair *p)
{
    for (uint32_t round = 0; round < 6; round++) {
        if (round % 2)
            OK(opener_write(&p->reader, p->offset + sizeof p->value, SLICE_OF(round), NO_ORIGIN));
        commit_next(p);
        OK(opener_sync_and_refresh(&p->reader));
        EXPECT(read_number(p) == p->value);
    }
}

static void sync_refreshes_a_mapping(struct pair *p)
{
    struct opener viewer;
    struct mapper m;
    uint64_t number;
    OK(opener_open(on(3), "file", OPEN_READ, 0, NO_FENCE, &viewer));
    OK(map_file(&viewer, NO_ORIGIN, &m));
    OK(map_load(&m, p->offset, &number, sizeof number));
    commit_next(p);
    OK(opener_sync_and_refresh(&viewer));
    OK(map_load(&m, p->offset, &number, sizeof number));
    EXPECT(number == p->value);
    OK(map_unmap(&m));
    OK(opener_close(&viewer));
}

/* The server's own uses of the file, which may start from its cache, do not make it seem current. */
static void a_reader_catches_up(struct pair *p)
{
    struct file *file;
    commit_next(p);
    pause_for(HALF_A_SECOND);
    OK(file_acquire_id(p->reader.file->fs, p->reader.file->id, &file));
    file_put(file);
    EXPECT(read_number(p) == p->value);
}

/* Asking for each read would be correct, but slow. */
static void reads_share_a_refresh(struct pair *p)
{
    pause_for(HALF_A_SECOND);
    read_number(p);
    const uint64_t before = host_now();
    for (uint32_t i = 0; i < 100; i++)
        read_number(p);
    EXPECT(host_now() == before);
}

static void a_reader_without_replicas_fails(struct pair *p)
{
    uint64_t number;
    uint32_t count;
    read_number(p);
    isolate(2, true);
    commit_next(p);
    pause_for(HALF_A_SECOND);
    EXPECT_ERROR(opener_read(&p->reader, p->offset, &number, sizeof number, &count), E_IO);
    isolate(2, false);
    await_health(on(1));
    EXPECT(read_number(p) == p->value);
}

void scenario_open_files(void)
{
    static const size_t sizes[] = {100, 8000, 3 * CHUNK_BYTES};
    start_cluster(3, 16 << 20, false);
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct pair p = {.offset = i * sizes[i] / 3};
        OK(write_file(on(1), "file", OPEN_CREATE | OPEN_TRUNCATE, pattern(i, sizes[i])));
        OK(opener_open(on(1), "file", OPEN_WRITE, 0, NO_FENCE, &p.writer));
        OK(opener_open(on(2), "file", OPEN_READ | OPEN_WRITE, 0, NO_FENCE, &p.reader));
        sync_shows_the_commit(&p);
        sync_refreshes_a_mapping(&p);
        a_reader_catches_up(&p);
        if (sizes[i] <= INLINE_BYTES_MAX) /* a chunk takes time to read */
            reads_share_a_refresh(&p);
        a_reader_without_replicas_fails(&p);
        OK(opener_close(&p.reader));
        OK(opener_close(&p.writer));
    }
}
