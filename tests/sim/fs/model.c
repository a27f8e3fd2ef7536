/* Random operations from changing nodes, each compared with the same call in a directory of the host. */
#include "files/xattrs.h"
#include "sim.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define READ_BYTES 150000u

static char top[] = "/tmp/shoal-fs-model-XXXXXX";

static struct name random_path(void)
{
    struct name path = {"a/a/a"};
    for (int i = 0; i < 5; i += 2)
        path.text[i] = (char)('a' + below(i ? 3 : 4));
    int length = 1;
    if (!below(2))
        length = below(4) ? 3 : 5;
    path.text[length] = 0;
    return path;
}

/* Clusters around the inline limit, chunk boundaries, and the sizes at which the manifest gains a level. */
static uint64_t random_offset(void)
{
    static const uint64_t edges[] = {0,       0,        0,         INLINE_BYTES_MAX, CHUNK_BYTES, 2ull * CHUNK_BYTES,
                                     4 << 20, 32 << 20, 2ull << 30};
    uint64_t edge = edges[below(sizeof edges / sizeof *edges)], spread = below(3) ? 2000 : 2;
    return edge - smaller(edge, spread) + below(2 * spread);
}

static bool agree(const char *what, const char *path, err_t err, long host_result)
{
    static const int numbers[E_COUNT] = {
        [E_NO_ENTRY] = ENOENT,     [E_EXISTS] = EEXIST,  [E_NOT_DIRECTORY] = ENOTDIR, [E_IS_DIRECTORY] = EISDIR,
        [E_NOT_EMPTY] = ENOTEMPTY, [E_INVALID] = EINVAL, [E_NOT_PERMITTED] = EPERM};
    int expected = host_result < 0 ? errno : 0;
    if (!err != !expected || numbers[err] != expected)
        fail("%s %s: error %u, but on the host: %s", what, path, err, strerror(expected));
    return !err;
}

static void compare_read(struct opener *o, int fd, uint64_t offset)
{
    static uint8_t ours[READ_BYTES], theirs[READ_BYTES];
    uint32_t count;
    OK(opener_read(o, offset, ours, sizeof ours, &count));
    EXPECT(pread(fd, theirs, sizeof theirs, (off_t)offset) == count && !memcmp(ours, theirs, count));
}

static void allocate_or_punch(struct opener *o, int fd, uint64_t offset)
{
    static const int modes[] = {[ALLOCATE_INSIDE] = FALLOC_FL_KEEP_SIZE,
                                [ALLOCATE_PUNCH] = FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE};
    const enum allocate_action action = ALLOCATE_GROW + below(3);
    const uint64_t most = below(2) ? 2000 : 140000;
    const uint64_t bytes = 1 + (action == ALLOCATE_PUNCH ? random_offset() : below(most));
    OK(allocate_range(o, action, offset, bytes));
    EXPECT(fallocate(fd, modes[action], (off_t)offset, (off_t)bytes) == 0);
    compare_read(o, fd, offset - smaller(offset, 100));
}

/* The host's file system may have none. */
static void replace_xattr(struct opener *o, int fd)
{
    char ours[XATTR_SET_MAX], theirs[XATTR_SET_MAX];
    struct vfs_xattr_call get = {0, XATTR_ACTION_GET, "user.a", sizeof "user.a", ours, 0};
    const err_t err = opener_xattr(o, &get, (struct writer){0});
    const ssize_t bytes = fgetxattr(fd, "user.a", theirs, sizeof theirs);
    if (bytes < 0 && errno == ENOTSUP)
        return;
    EXPECT(bytes < 0 ? err == E_NOT_FOUND
                     : !err && bytes == get.result_bytes && !memcmp(ours, theirs, get.result_bytes));
    const struct slice value = pattern(host_random(), below(3000));
    EXPECT(fsetxattr(fd, "user.a", value.at, value.bytes, 0) == 0);
    OK(set_xattr(o, value));
}

static void link_open_file(struct opener *o, int fd)
{
    char name[32];
    const struct name to = random_path();
    const err_t err = opener_link(o, ADMIN, to.text);
    snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
    agree("link an open file to", to.text, err, linkat(AT_FDCWD, name, AT_FDCWD, to.text, AT_SYMLINK_FOLLOW));
}

static void edit_file(struct fs *fs, const char *path)
{
    bool creates = below(2), truncates = !below(8), appends = !below(5), exclusive = creates && !below(8);
    uint32_t flags = (creates ? OPEN_CREATE : 0) | (truncates ? OPEN_TRUNCATE : 0) | (appends ? OPEN_APPEND : 0) |
                     (exclusive ? OPEN_EXCLUSIVE : 0);
    const bool is_unnamed = !creates && !truncates && !below(3);
    struct opener o;
    err_t err =
        opener_open(fs, path, OPEN_READ | OPEN_WRITE | flags | (is_unnamed ? OPEN_UNNAMED : 0), 0600, NO_FENCE, &o);
    int fd = open(path,
                  O_RDWR | (creates ? O_CREAT : 0) | (truncates ? O_TRUNC : 0) | (appends ? O_APPEND : 0) |
                      (exclusive ? O_EXCL : 0) | (is_unnamed ? O_TMPFILE : 0),
                  0600);
    if (!agree("open", path, err, fd))
        return;
    for (uint64_t steps = below(10); steps; steps--) {
        uint64_t offset = random_offset(), kind = below(12);
        if (kind < 3) {
            struct slice data = pattern(host_random(), below(below(3) ? 2000 : 140000));
            OK(opener_seek(&o, (int64_t)offset, SEEK_SET));
            OK(opener_write(&o, FILE_OFFSET_OWN, data, NO_ORIGIN));
            EXPECT(lseek(fd, (off_t)offset, SEEK_SET) >= 0 && write(fd, data.at, data.bytes) == (ssize_t)data.bytes);
            EXPECT(!data.bytes || (uint64_t)lseek(fd, 0, SEEK_CUR) == o.position);
        } else if (kind == 3) {
            OK(opener_truncate(&o, offset, NO_ORIGIN));
            EXPECT(ftruncate(fd, (off_t)offset) == 0);
        } else if (kind < 6) {
            allocate_or_punch(&o, fd, offset);
        } else if (kind == 6) {
            replace_xattr(&o, fd);
        } else if (kind == 7) {
            link_open_file(&o, fd);
        } else {
            compare_read(&o, fd, offset);
        }
    }
    OK(opener_close(&o));
    close(fd);
}

static int is_directory(const struct dirent *entry)
{
    return entry->d_type == DT_DIR;
}

static void compare_attributes(struct fs *fs, const char *path)
{
    struct file_attributes ours;
    struct stat theirs;
    struct array names = {0};
    struct dirent **entries;
    err_t err = path_describe(fs, path, &ours);
    if (!agree("stat", path, err, stat(path, &theirs)))
        return;
    EXPECT((ours.kind == FILE_DIRECTORY) == S_ISDIR(theirs.st_mode));
    if (ours.kind == FILE_DIRECTORY)
        EXPECT((int)list_names(fs, path, &names) + 2 == scandir(path, &entries, NULL, NULL) &&
               (int)ours.links == scandir(path, &entries, is_directory, NULL));
    else
        EXPECT(ours.bytes == (uint64_t)theirs.st_size && ours.links == theirs.st_nlink && ours.mode == 0600);
}

static void change_names(struct fs *fs, const char *path, const char *to)
{
    uint64_t kind = below(7);
    err_t err;
    if (kind <= 1) {
        err = make_directory(fs, path);
        agree("mkdir", path, err, mkdir(path, 0700));
    } else if (kind <= 3) {
        err = path_remove(fs, path, kind == 2);
        agree("remove", path, err, kind == 2 ? rmdir(path) : unlink(path));
    } else if (kind == 4) {
        err = path_link(fs, path, to);
        agree("link", path, err, link(path, to));
    } else {
        err = path_rename(fs, path, to);
        agree("rename", path, err, rename(path, to));
    }
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *walk)
{
    return remove(path);
}

static void remove_host_directory(void)
{
    nftw(top, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
}

void scenario_model(void)
{
    EXPECT(mkdtemp(top) && chdir(top) == 0);
    atexit(remove_host_directory);
    world.keeps_format1 = !below(4);
    start_cluster(1 + (uint32_t)below(4), 64 << 20, false);
    for (int step = 1; step <= 900; step++) {
        struct fs *fs = on(1 + (uint32_t)below(world.count));
        struct name path = random_path(), to = random_path();
        if (below(2))
            change_names(fs, path.text, to.text);
        else
            edit_file(fs, path.text);
        compare_attributes(on(1 + (uint32_t)below(world.count)), to.text);
        for (uint32_t node = 1; step % 300 == 0 && node <= world.count; node++) {
            power_off(node);
            power_on(node);
        }
    }
    expect_no_garbage(on(1), 0);
}
