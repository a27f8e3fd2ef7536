/* Whole-file operations and checks that the scenarios share. */
#include "sim.h"

struct slice pattern(uint64_t seed, size_t bytes)
{
    uint64_t *words = malloc(bytes + sizeof seed);
    for (size_t i = 0; i * sizeof seed < bytes; i++)
        words[i] = seed + i * 0x9e3779b97f4a7c15ull;
    return (struct slice){words, bytes};
}

err_t write_file(struct fs *fs, const char *path, uint32_t flags, struct slice data)
{
    struct opener o;
    TRY(opener_open(fs, path, OPEN_WRITE | OPEN_CREATE | flags, 0644, NO_FENCE, &o));
    err_t err = opener_write(&o, FILE_OFFSET_OWN, data, NO_ORIGIN), closed = opener_close(&o);
    if (err)
        return err;
    return closed;
}

/* In one call, so that the result is one version of the file. */
err_t read_file(struct fs *fs, const char *path, struct array *data)
{
    struct opener o;
    uint32_t count = 0;
    TRY(opener_open(fs, path, OPEN_READ, 0, NO_FENCE, &o));
    array_grow(data, file_size(o.file, &o.file->inode));
    err_t err = opener_read(&o, 0, data->at, (uint32_t)data->bytes, &count);
    data->bytes = count;
    opener_close(&o);
    return err;
}

void expect_file(struct fs *fs, const char *path, struct slice expected)
{
    struct array data = {0};
    err_t err = read_file(fs, path, &data);
    if (err || data.bytes != expected.bytes || memcmp(data.at, expected.at, data.bytes) != 0)
        fail("%s has the wrong contents (error %u, %zu of %zu bytes)", path, err, data.bytes, expected.bytes);
    array_free(&data);
}

err_t make_directory(struct fs *fs, const char *path)
{
    return path_create(fs, path, FILE_DIRECTORY, 0755, NO_BYTES, NULL);
}

err_t lock_range(struct opener *o, uint8_t type, uint64_t first, uint64_t last)
{
    return opener_lock(o, &(struct range_lock){.owner = o->id, .first = first, .last = last, .type = type}, LOCK_TRY,
                       0);
}

err_t lock_whole(struct opener *o, uint8_t type, enum lock_call call)
{
    return opener_lock(o, &(struct range_lock){.owner = FILE_LOCK_FLOCK, .type = type}, call, 0);
}

size_t list_names(struct fs *fs, const char *path, struct array *names)
{
    struct file_attributes directory;
    struct array entries = {0};
    uint64_t position = 0;
    OK(path_describe(fs, path, &directory));
    do {
        entries.bytes = 0;
        OK(directory_list(fs, directory.inode, false, &position, &entries));
        EXPECT(entries.bytes <= 3900);
        uint32_t head[2];
        for (struct slice rest = array_slice(&entries); slice_get(rest, head, sizeof head);) {
            struct name name = {{0}};
            slice_get(slice_from(rest, sizeof head), name.text, head[1]);
            array_add(names, SLICE_OF(name));
            rest = slice_from(rest, sizeof head + ((head[1] + 3) & ~3u));
        }
    } while (entries.bytes);
    array_free(&entries);
    return names->bytes / sizeof(struct name);
}

struct fs_status status_of(struct fs *fs, struct fs_store_row *sum)
{
    struct fs_status status;
    struct array rows = {0};
    OK(inspect_status(fs, &status, &rows));
    *sum = (struct fs_store_row){0};
    EACH (const struct fs_store_row, row, rows) {
        host_log(fs, "store %u: state %u, activity %u, %lu registers, %lu chunks, %lu incomplete, %lu damaged",
                 row->node, row->state, row->activity, row->registers, row->chunks, row->incomplete, row->damaged);
        if (row->state == FS_STORE_SPARE) /* it keeps what it had when it left */
            continue;
        sum->registers += row->registers;
        sum->chunks += row->chunks;
        sum->activity |= row->activity;
    }
    array_free(&rows);
    return status;
}

void await_health(struct fs *fs)
{
    struct fs_store_row sum;
    for (int polls = 0, healthy = 0; healthy < 2; polls++) {
        if (polls == 200)
            fail("the file system does not become healthy");
        pause_for(3 * NS_PER_S);
        healthy = status_of(fs, &sum).health == FS_HEALTHY && !sum.activity ? healthy + 1 : 0;
    }
}

static void empty_directory(struct fs *fs, const char *path)
{
    struct array names = {0};
    list_names(fs, path, &names);
    EACH (const struct name, name, names) {
        char child[1024];
        snprintf(child, sizeof child, "%s/%s", path, name->text);
        err_t err = path_remove(fs, child, false);
        if (err == E_IS_DIRECTORY) {
            empty_directory(fs, child);
            err = path_remove(fs, child, true);
        }
        OK(err);
    }
    array_free(&names);
}

void expect_no_garbage(struct fs *fs, uint64_t kept_registers)
{
    struct fs_store_row sum;
    empty_directory(fs, "");
    for (int sweeps = 0; sweeps < 4; sweeps++) {
        OK(sweep_everywhere(fs, FS_REPAIR));
        await_health(fs);
        struct fs_status status = status_of(fs, &sum);
        if (!sum.chunks && sum.registers <= status.replicas * (RENAME_REGISTER + kept_registers))
            return;
    }
    fail("garbage remains: %lu registers, %lu chunks", sum.registers, sum.chunks);
}
