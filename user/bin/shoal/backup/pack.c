/* Writes the backup of a whole cluster: its label, the keys that its base lacks, and then the files. */
#include "whole.h"

#include <abi/roles.h>
#include <abi/system_keys.h>
#include <base/levels.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/snapshots.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

static struct archive_label label;
static struct hash_table base_keys; /* the checksums of those that were not seen again yet */
static struct bytes checksums;
static uint64_t user_keys;

/* By its name, or with NULL by its epoch. Also notes the schedule. */
static bool find_snapshot(const char *name, uint32_t epoch, struct fs_snapshot *out)
{
    struct fs_snapshot rows[SNAPSHOTS_LIST_ROWS_MAX / sizeof *out];
    for (uint32_t after = 0, bytes = 1; bytes;) {
        data_require(snapshots_list(DATA_CALL, after, &label.hourly, &label.daily, rows, sizeof rows, &bytes), "list",
                     "the snapshots");
        for (size_t i = 0; i < bytes / sizeof *rows; after = rows[i++].epoch) {
            *out = rows[i];
            if (name ? strcmp(out->name, name) == 0 : out->epoch == epoch)
                return true;
        }
    }
    return false;
}

static bool has_earlier_snapshots(void)
{
    struct fs_snapshot rows[SNAPSHOTS_LIST_ROWS_MAX / sizeof(struct fs_snapshot)];
    uint32_t bytes;
    data_require(snapshots_list(DATA_CALL, 0, NULL, NULL, rows, sizeof rows, &bytes), "list", "the snapshots");
    return bytes && rows[0].epoch != label.snapshot.epoch;
}

static void key_list_path(uint32_t epoch, const char *suffix, char path[STORE_PATH_MAX])
{
    snprintf(path, STORE_PATH_MAX, KEY_LISTS "/%u-%llx%s", epoch, (unsigned long long)label.volume, suffix);
}

static void load_base(const char *name)
{
    char path[STORE_PATH_MAX];
    if (!find_snapshot(name, 0, &label.base))
        DIE("there is no snapshot %s; see `fs snapshot list`", name);
    key_list_path(label.base.epoch, "", path);
    FILE *list = fopen(path, "rb");
    if (!list && errno == ENOENT)
        DIE("the snapshot %s is not that of a complete backup with --keep", name);
    for (uint64_t checksum; list && fread(&checksum, sizeof checksum, 1, list) == 1;)
        item_set(&base_keys, checksum, "", 0);
    if (!list || ferror(list))
        DIE("%s: %s", path, strerror(errno));
    fclose(list);
}

static bool has_snapshot(const char *path, void *unused)
{
    return find_snapshot(NULL, (uint32_t)strtoul(strrchr(path, '/') + 1, NULL, 10), &(struct fs_snapshot){0});
}

static void store_key_list(char *path)
{
    const int fd = store_create(path, O_TRUNC, OWNER_ADMIN);
    int error;
    if (fd < 0 || fchmod(fd, 0600) != 0)
        error = errno;
    else
        error = store_write_all(fd, checksums.at, checksums.count);
    if (error || close(fd) != 0) {
        if (!error)
            error = errno;
        DIE("%s: %s. A backup without --keep needs no space", path, strerror(error));
    }
}

static const char *pack_key(void *unused, const char *key, const void *value, size_t bytes)
{
    static struct bytes record;
    record.count = 0;
    bytes_add(&record, key, strlen(key) + 1);
    bytes_add(&record, value, bytes);
    const uint64_t checksum = archive_checksum(record.at, record.count, label.volume);
    bytes_add(&checksums, &checksum, sizeof checksum);
    if (!is_system_key(key, strlen(key)))
        user_keys++;
    if (!item_remove(&base_keys, checksum))
        archive_record(RECORD_KEY, record.at, record.count, NULL, 0);
    return NULL;
}

static void read_volume(void)
{
    data_require(transfer_volume(DATA_CALL, shoal_cluster(), &label.volume, &label.last_range), "back up", "/data");
}

/* The key list gets its name last, so only a complete backup can be a base. */
void pack_cluster(FILE *out, const char *keep, const char *since)
{
    char draft[STORE_PATH_MAX], path[STORE_PATH_MAX];
    struct backup_summary summary;
    (void)signal(SIGPIPE, SIG_IGN);
    umask(022);
    read_volume();
    if (keep)
        moment_check_name(keep);
    if (since)
        load_base(since);
    (void)store_sweep(KEY_LISTS, has_snapshot, NULL);
    if (!find_snapshot(NULL, moment_take(), &label.snapshot))
        DIE("the backup's snapshot was removed");
    if (!progress.is_quiet && !since && has_earlier_snapshots())
        fputs("backup: the snapshots in /data/" FS_SNAPSHOTS_NAME " are left out\n", stderr);
    if (keep) {
        label.snapshot.kind = FS_SNAPSHOT_MANUAL;
        strncpy(label.snapshot.name, keep, FS_SNAPSHOT_NAME_MAX);
    }
    read_volume(); /* for the ranges that were given out meanwhile */
    label.level = TABLES_LEVEL_NOW;
    archive_create(out, &label);
    moment_visit_keys(pack_key, NULL, &summary);
    summary.keys = user_keys;
    EACH_ITEM (gone, &base_keys) {
        archive_record(RECORD_KEY_GONE, &gone->link.hash, sizeof gone->link.hash, NULL, 0);
    }
    key_list_path(label.snapshot.epoch, ".partial", draft);
    key_list_path(label.snapshot.epoch, "", path);
    if (keep)
        store_key_list(draft);
    pack_files(label.snapshot.epoch, label.base.epoch);
    archive_finish(&summary);
    if (keep && !progress.gaps && rename(draft, path) != 0)
        DIE("%s: %s", path, strerror(errno));
    if (!progress.is_quiet)
        fprintf(stderr, "backup: %llu files and %llu keys in %s\n", (unsigned long long)progress.files,
                (unsigned long long)user_keys, size_text(progress.bytes));
}
