/* Builds the restored files in a work directory, and moves them to /data once all backups have proved intact.
 *
 *     data/        stands for /data. Its entries have other link ids until they move
 *     trash/       what an incremental backup has unlinked, and may link again
 *     published    a symbolic link that names the backup; exists from the first move on
 *
 * A restore begins by removing what an earlier one has staged. If that one had begun to move its files, they may be in
 * use. Then it stages nothing, and only moves the rest. It never removes a file outside the work directory. */
#include "whole.h"

#include <abi/roles.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/file.h>
#include <idl/snapshots.h>
#include <os/account_site.h>
#include <os/syscall.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define STAGED_LINK (1ull << 62)

static char work_path[48];
static uint64_t volume, work, root, trash;
static bool resumes;
static char published[32];
static struct bytes root_entry;
static struct os_memory batch; /* entries that are yet to be created */
static size_t batch_bytes;
static handle_t file;
static uint64_t file_inode;

static void require(err_t err)
{
    data_require(err, "restore", "the files");
}

static const char *path_of(const char *suffix)
{
    static char path[2 * sizeof work_path];
    snprintf(path, sizeof path, "%s%s", work_path, suffix);
    return path;
}

static uint64_t make_directory(const char *suffix)
{
    struct stat status;
    const char *path = path_of(suffix);
    if ((mkdir(path, 0700) != 0 && errno != EEXIST) || lstat(path, &status) != 0)
        DIE("%s: %s", path, strerror(errno));
    if (!S_ISDIR(status.st_mode) || status.st_uid)
        DIE("%s is not an admin's directory; remove it first", path);
    return status.st_ino;
}

static err_t try_change(enum transfer_change kind, const struct transfer_entry *e, uint64_t to)
{
    static struct os_memory lent;
    memcpy(data_block(&lent)->at, e, transfer_entry_bytes(e));
    return transfer_change(DATA_CALL, kind, to, shoal_cluster(), lent.handle, 0, transfer_entry_bytes(e));
}

static void change(enum transfer_change kind, const struct transfer_entry *e, uint64_t to)
{
    require(try_change(kind, e, to));
}

static void visit_names(uint64_t directory, void (*visit)(const struct transfer_entry *, void *))
{
    require(data_visit((struct listing){.directory = directory, .only_added = true}, visit, NULL));
}

static void remove_tree(const struct transfer_entry *e, void *unused)
{
    if (e->kind == FILE_DIRECTORY)
        visit_names(e->inode, remove_tree);
    change(TRANSFER_UNLINK, e, 0);
}

static void require_no_file(const struct transfer_entry *e, void *unused)
{
    if (e->kind != FILE_DIRECTORY)
        DIE("this cluster is not new: /data has a file named %.*s", e->name_bytes, transfer_name(e));
    if (e->inode != work)
        visit_names(e->inode, require_no_file);
}

static void remove_empty_tree(const struct transfer_entry *e, void *unused)
{
    if (e->kind != FILE_DIRECTORY || e->inode == work)
        return;
    visit_names(e->inode, remove_empty_tree);
    change(TRANSFER_UNLINK, e, 0);
}

void staging_begin(void)
{
    uint32_t last_range;
    require(transfer_volume(DATA_CALL, shoal_cluster(), &volume, &last_range));
    snprintf(work_path, sizeof work_path, STORE_MOUNT "/.restore-%llx", (unsigned long long)volume);
    if (access(work_path, F_OK) != 0)
        visit_names(TRANSFER_ROOT, require_no_file);
    work = make_directory("");
    const int lock = open(work_path, O_RDONLY | O_DIRECTORY);
    if (lock < 0 || flock(lock, LOCK_EX | LOCK_NB) != 0)
        DIE("%s: %s", work_path, errno == EWOULDBLOCK ? "another restore is running" : strerror(errno));
    resumes = readlink(path_of("/published"), published, sizeof published - 1) > 0;
    if (resumes)
        return;
    if (errno != ENOENT)
        DIE("%s: %s", work_path, strerror(errno));
    visit_names(TRANSFER_ROOT, require_no_file);
    visit_names(work, remove_tree);
}

void staging_reserve(const struct archive_label *label)
{
    require(transfer_reserve(DATA_CALL, label->last_range, shoal_cluster()));
    root = make_directory("/data");
    trash = make_directory("/trash");
}

/* Completes the earlier records. */
static void flush(void)
{
    if (batch_bytes)
        require(transfer_create(DATA_CALL, shoal_cluster(), batch.handle, 0, batch_bytes));
    if (file) {
        require(file_sync(file, DEADLINE_NEVER));
        os_handle_close(file);
    }
    batch_bytes = 0;
    file = HANDLE_NONE;
}

void staging_apply(enum record_kind kind, struct transfer_entry *e)
{
    if (resumes && e->inode != TRANSFER_ROOT)
        return;
    if (e->directory == TRANSFER_ROOT) {
        e->directory = root;
        e->link ^= STAGED_LINK;
    }
    if (kind != RECORD_CREATE || batch_bytes + transfer_entry_bytes(e) > BLOCK_BYTES)
        flush();
    if (kind == RECORD_CREATE) {
        memcpy((char *)data_block(&batch)->at + batch_bytes, e, transfer_entry_bytes(e));
        batch_bytes += transfer_entry_bytes(e);
    } else if (e->inode == TRANSFER_ROOT) {
        root_entry.count = 0;
        bytes_add(&root_entry, e, transfer_entry_bytes(e));
    } else if (kind == RECORD_SET) {
        change(TRANSFER_SET, e, 0);
    } else {
        change(kind == RECORD_LINK ? TRANSFER_LINK : TRANSFER_UNLINK, e, trash);
    }
}

static handle_t opened(uint64_t inode)
{
    if (!file || file_inode != inode) {
        flush();
        require(transfer_open(DATA_CALL, 0, inode, shoal_cluster(), &file));
        file_inode = inode;
    }
    return file;
}

void staging_write(uint64_t inode, uint64_t offset, const struct os_memory *data, size_t bytes)
{
    uint32_t written;
    if (resumes)
        return;
    require(file_write_bulk(opened(inode), DEADLINE_NEVER, offset, data->handle, 0, bytes, &written));
    ASSERT(written == bytes);
}

void staging_cut(uint64_t inode, uint64_t bytes)
{
    if (!resumes)
        require(file_truncate(opened(inode), DEADLINE_NEVER, bytes));
}

void staging_settle(void)
{
    flush();
    archive_require(root_entry.count > 0);
    visit_names(trash, remove_tree);
}

/* The earlier origins count only if they are those of the backup's volume, and no copy of another's. */
static void add_origin(uint64_t origin)
{
    const uint64_t added[] = {origin, volume};
    uint64_t last = 0;
    const char *path = path_of("/data" TRANSFER_ORIGINS);
    const int fd = open(path, O_RDWR | O_CREAT | O_APPEND, 0600);
    if (fd < 0 && errno == ENOENT) /* no job has run */
        return;
    ssize_t count = fd < 0 ? -1 : 1;
    while (count > 0)
        count = read(fd, &last, sizeof last);
    if (count < 0 || (last != origin && ftruncate(fd, 0) != 0) || write(fd, added, sizeof added) < 0 || close(fd) != 0)
        DIE("%s: %s", path, strerror(errno));
}

/* An interrupted move leaves a file in both places. */
static bool is_published(const struct transfer_entry *e)
{
    char path[sizeof STORE_MOUNT + 1 + UINT8_MAX];
    struct stat status;
    snprintf(path, sizeof path, STORE_MOUNT "/%.*s", e->name_bytes, transfer_name(e));
    if (lstat(path, &status) != 0)
        return false;
    if (status.st_ino != e->inode)
        DIE("%s exists, and the backup has that name too. Move it away and repeat the restore", path);
    return true;
}

/* Each login of an admin creates it, also the one that repeats an interrupted restore. A home with files stays. */
static void remove_unused_home(const struct transfer_entry *e)
{
    struct stat status;
    const char *name = &ACCOUNT_HOMES[sizeof STORE_MOUNT];
    if (e->name_bytes == strlen(name) && memcmp(transfer_name(e), name, e->name_bytes) == 0 &&
        lstat(ACCOUNT_HOMES, &status) == 0 && status.st_ino != e->inode && rmdir(ADMIN_HOME) == 0)
        (void)rmdir(ACCOUNT_HOMES);
}

static void publish(const struct transfer_entry *staged, void *unused)
{
    struct transfer_entry *e = memcpy(data_block(&batch)->at, staged, transfer_entry_bytes(staged));
    e->directory = TRANSFER_ROOT;
    e->link ^= STAGED_LINK;
    remove_unused_home(e);
    const err_t err = try_change(TRANSFER_LINK, e, 0);
    require(err == E_EXISTS && is_published(e) ? E_OK : err);
    change(TRANSFER_UNLINK, staged, 0);
}

static void begin_publishing(uint64_t origin, const char *backup)
{
    add_origin(origin);
    visit_names(TRANSFER_ROOT, require_no_file);
    visit_names(TRANSFER_ROOT, remove_empty_tree);
    if (symlink(backup, path_of("/published")) != 0)
        DIE("%s: %s", work_path, strerror(errno));
}

void staging_publish(const struct archive_label *label)
{
    char backup[sizeof published];
    snprintf(backup, sizeof backup, "%llx-%u", (unsigned long long)label->volume, label->snapshot.epoch);
    if (!resumes)
        begin_publishing(label->volume, backup);
    else if (strcmp(backup, published) != 0)
        DIE("the restore of another backup was interrupted at its end. Repeat that one, or start a new cluster");
    visit_names(root, publish);
    change(TRANSFER_SET, (const void *)root_entry.at, 0);
    data_require(snapshots_schedule(DATA_CALL, label->hourly, label->daily, shoal_cluster()), "set",
                 "the schedule of snapshots");
}

void staging_end(void)
{
    (void)store_remove_tree(work_path);
}
