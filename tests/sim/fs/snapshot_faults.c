/* Clients that take, read and remove snapshots beside writers, and the checks of each snapshot:
 *   - It has every change that was acknowledged before it began, or before another change that it has began.
 *   - It has none that began after it was taken.
 *   - It has each file whole, and each renamed file under one name.
 *   - It never changes. */
#include "sim.h"
#include "snapshots/catalog.h"

enum { CHANGES_MAX = 4096, TAKEN_MAX = 512, KEPT = 4, LEDGERS = 3, SLOT_BYTES = 700, REPLACED_BYTES = 20000 };
#define LEDGER_START (5u << 20) /* so far that the manifest has two levels */

struct span {
    uint64_t began, ended; /* 0: the outcome is not known */
};

struct taken {
    struct span span;
    uint64_t digest;
    bool is_doomed;
};

/* Change N fills a slot of ledger N % LEDGERS. */
static struct span changes[CHANGES_MAX];
static struct taken taken[TAKEN_MAX];
static uint64_t moment, change_count, taken_count;
static const char *const places[] = {"a/moved", "b/moved"};

static struct name ledger_name(uint64_t number)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "ledger%lu", number % LEDGERS);
    return name;
}

static void change_ledger(struct fs *fs)
{
    struct opener o;
    const uint64_t number = change_count++;
    EXPECT(number < CHANGES_MAX);
    changes[number].began = ++moment;
    if (opener_open(fs, ledger_name(number).text, OPEN_WRITE, 0, NO_FENCE, &o))
        return;
    const err_t err =
        opener_write(&o, LEDGER_START + number / LEDGERS * SLOT_BYTES, pattern(number + 1, SLOT_BYTES), NO_ORIGIN);
    if (!opener_close(&o) && !err)
        changes[number].ended = ++moment;
}

/* As an editor saves. */
static void replace_file(struct fs *fs)
{
    struct name name;
    snprintf(name.text, sizeof name.text, "b/new%lu", ++moment);
    if (!write_file(fs, name.text, 0, pattern(moment, REPLACED_BYTES)))
        path_rename(fs, name.text, "replaced");
}

/* Adds the bytes to the digest. */
static err_t read_old(struct fs *fs, uint64_t number, const char *name, uint64_t from, struct array *data,
                      uint64_t *digest)
{
    char path[300];
    struct opener o;
    uint32_t count = 0;
    snprintf(path, sizeof path, ".snapshots/%lu/%s", number, name);
    TRY(opener_open(fs, path, OPEN_READ, 0, NO_FENCE, &o));
    array_grow(data, larger(o.file->inode.fields.bytes, from + 1) - from);
    const err_t err = opener_read(&o, from, data->at, (uint32_t)data->bytes, &count);
    opener_close(&o);
    data->bytes = count;
    *digest = checksum(array_slice(data), checksum((struct slice){name, strlen(name)}, *digest));
    return err;
}

static void expect_pattern(const void *at, size_t bytes)
{
    const struct slice expected = pattern(((const struct packed_id *)at)->id, bytes);
    EXPECT(memcmp(at, expected.at, bytes) == 0);
    free((void *)expected.at);
}

static err_t check_ledgers(struct fs *fs, uint64_t number, struct array *data, uint64_t *digest)
{
    const struct span span = taken[number].span;
    uint64_t last_began = span.began, first_missing = UINT64_MAX;
    for (uint64_t ledger = 0; ledger < LEDGERS; ledger++) {
        TRY(read_old(fs, number, ledger_name(ledger).text, LEDGER_START, data, digest));
        for (uint64_t i = ledger; i < change_count; i += LEDGERS) {
            const struct slice slot = slice_from(array_slice(data), i / LEDGERS * SLOT_BYTES);
            uint64_t seed;
            if (slice_get(slot, &seed, sizeof seed) && seed) {
                EXPECT(seed == i + 1 && slot.bytes >= SLOT_BYTES);
                expect_pattern(slot.at, SLOT_BYTES);
                last_began = larger(last_began, changes[i].began);
            } else if (changes[i].ended) {
                first_missing = smaller(first_missing, changes[i].ended);
            }
        }
    }
    EXPECT(last_began < first_missing && (!span.ended || last_began < span.ended));
    return E_OK;
}

static err_t read_snapshot(struct fs *fs, uint64_t number, struct array *data)
{
    uint64_t digest = 1, names = 0;
    TRY(check_ledgers(fs, number, data, &digest));
    for (size_t i = 0; i < 2; i++) {
        const err_t err = read_old(fs, number, places[i], 0, data, &digest);
        TRY(err == E_NO_ENTRY && !taken[number].is_doomed ? E_OK : err);
        if (!err)
            names++;
    }
    EXPECT(names == 1);
    TRY(read_old(fs, number, "replaced", 0, data, &digest));
    EXPECT(data->bytes == REPLACED_BYTES);
    expect_pattern(data->at, data->bytes);
    TRY(read_old(fs, number, "shared", 0, data, &digest));
    expect_pattern(data->at, data->bytes);
    TRY(read_old(fs, number, "log", 0, data, &digest));
    TRY(read_old(fs, number, "counter", 0, data, &digest));
    EXPECT(!taken[number].digest || taken[number].digest == digest);
    taken[number].digest = digest;
    return E_OK;
}

static err_t check_snapshot(struct fs *fs, uint64_t number)
{
    struct array data = {0};
    const err_t err = read_snapshot(fs, number, &data);
    array_free(&data);
    return taken[number].is_doomed ? E_OK : err;
}

static void take(struct fs *fs)
{
    struct name name;
    uint32_t epoch;
    const uint64_t number = taken_count++;
    EXPECT(number < TAKEN_MAX);
    snprintf(name.text, sizeof name.text, "%lu", number);
    taken[number].span.began = ++moment;
    if (snapshot_create(fs, name.text, FS_SNAPSHOT_MANUAL, &epoch) == E_OK)
        taken[number].span.ended = ++moment;
}

static void use_snapshot(struct fs *fs)
{
    const struct snapshots *all = &fs->roster->snapshots;
    const struct fs_snapshot one = all->at[below(all->count)];
    const uint64_t number = strtoull(one.name, NULL, 10);
    if (all->count > KEPT || !below(10)) {
        taken[number].is_doomed = true;
        snapshot_remove(fs, one.epoch);
        return;
    }
    const err_t err = check_snapshot(fs, number);
    OK(err == E_IO || err == E_FULL ? E_OK : err);
}

void snapshot_clients_prepare(void)
{
    for (uint64_t i = 0; i < LEDGERS; i++)
        OK(write_file(on(1), ledger_name(i).text, 0, NO_BYTES));
    OK(write_file(on(1), places[0], 0, pattern(1, 10)));
    replace_file(on(1));
}

void snapshot_client_step(struct fs *fs)
{
    const uint64_t choice = below(14);
    if (choice == 0)
        take(fs);
    else if (choice <= 3 && fs->roster && fs->roster->snapshots.count)
        use_snapshot(fs);
    else if (choice == 4)
        replace_file(fs);
    else if (choice <= 8)
        path_rename(fs, places[choice % 2], places[1 - choice % 2]);
    else
        change_ledger(fs);
}

/* Every entry must lead to a file that can be read. */
static void read_directory(uint64_t number, const char *directory)
{
    struct array names = {0}, data = {0};
    char path[300];
    uint64_t digest = 0;
    snprintf(path, sizeof path, ".snapshots/%lu/%s", number, directory);
    list_names(on(3), path, &names);
    EACH (const struct name, name, names) {
        snprintf(path, sizeof path, "%s/%s", directory, name->text);
        OK(read_old(on(3), number, path, 0, &data, &digest));
    }
    array_free(&names);
    array_free(&data);
}

/* Also removes the snapshots. A restart empties the reader's caches. */
void snapshot_clients_check(void)
{
    power_off(3);
    power_on(3);
    pause_for(30 * NS_PER_S);
    for (uint64_t number = 0; number < taken_count; number++) {
        if (taken[number].is_doomed || (!taken[number].span.ended && !taken[number].digest))
            continue;
        OK(check_snapshot(on(3), number));
        read_directory(number, "a");
        read_directory(number, "b");
        taken[number].is_doomed = true;
    }
    remove_snapshots(on(1));
}
