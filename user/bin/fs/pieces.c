/* `fs where` and `fs check`: the replicas of files. */
#include "command.h"

#include <abi/file.h>
#include <dirent.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/replicas.h>
#include <libgen.h>
#include <limits.h>
#include <shoal/fd.h>
#include <shoal/files.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct findings {
    uint64_t files, chunks, degraded, damaged, denied, skipped;
};

/* A file is named within its directory, because its whole path may not fit in a message. */
struct location {
    int directory; /* AT_FDCWD: the name is absolute */
    const char *name;
    bool follows;
    const struct location *parent; /* NULL for the operand */
    const char *shown;             /* its part of the path in messages */
};

static err_t each_piece(const struct location *at, bool verify,
                        void (*visit)(const struct fs_piece *, struct findings *), struct findings *findings)
{
    static struct fs_piece pieces[REPLICAS_WHERE_AT_ROWS_MAX / sizeof(struct fs_piece)];
    const handle_t directory = at->directory == AT_FDCWD ? file_server() : shoal_fd_handle(at->directory);
    uint64_t position = 0;
    do {
        uint32_t length;
        err_t err = replicas_where_at(file_server(), DEADLINE_NEVER, position, verify, at->follows, at->name, directory,
                                      &position, pieces, sizeof pieces, &length);
        if (err)
            return err;
        for (size_t i = 0; i < length / sizeof *pieces; i++)
            visit(&pieces[i], findings);
    } while (position);
    return E_OK;
}

/* For a path that is too long for realpath. */
static struct location locate_in_parent(const char *path)
{
    static char folder[4096], name[sizeof folder];
    struct stat file;
    if (stat(path, &file))
        err(1, "%s", path);
    if (file.st_dev != FILE_DEVICE_DATA)
        errx(1, "%s: %s", path, control_storage_error_text(E_CROSS_DEVICE));
    snprintf(folder, sizeof folder, "%s", path);
    snprintf(name, sizeof name, "%s", path);
    const int directory = open(dirname(folder), O_PATH | O_DIRECTORY);
    if (directory < 0)
        err(1, "%s", path);
    return (struct location){directory, basename(name), .follows = true, .shown = path};
}

/* For the command's one operand. */
static struct location locate(const char *path)
{
    static char resolved[PATH_MAX];
    if (!realpath(path, resolved))
        return locate_in_parent(path);
    if (strncmp(resolved, "/data", 5) != 0 || (resolved[5] && resolved[5] != '/'))
        errx(1, "%s: %s", path, control_storage_error_text(E_CROSS_DEVICE));
    return (struct location){AT_FDCWD, resolved, .shown = resolved};
}

static void print_path(const struct location *at)
{
    if (at->parent) {
        print_path(at->parent);
        putchar('/');
    }
    fputs(at->shown, stdout);
}

static void print_piece(const struct fs_piece *piece, struct findings *unused)
{
    static const char *const notes[] = {"", "", "(missing)", "(corrupt)", "(unreachable)"};
    if (piece->offset == FS_PIECE_INODE)
        printf("%14s %-16s NODES\n%14s", "OFFSET", "ID", "inode");
    else
        printf("%14lu", piece->offset);
    printf(" %016lx", piece->id);
    for (size_t i = 0; i < sizeof piece->copies && piece->copies[i]; i++)
        printf(" %u%s", piece->nodes[i], notes[piece->copies[i]]);
    putchar('\n');
}

int where_command(const char *path)
{
    const struct location at = locate(path);
    err_t err = each_piece(&at, false, print_piece, NULL);
    if (err)
        errx(1, "%s: %s", path, control_storage_error_text(err));
    return 0;
}

static void count_piece(const struct fs_piece *piece, struct findings *findings)
{
    unsigned good = 0, all = 0;
    for (; all < sizeof piece->copies && piece->copies[all]; all++)
        if (piece->copies[all] == FS_COPY_GOOD)
            good++;
    if (piece->offset != FS_PIECE_INODE)
        findings->chunks++;
    if (good < all)
        findings->degraded++;
    if (!good)
        findings->damaged++;
}

static void count_unchecked(struct findings *total, bool is_denied)
{
    if (is_denied)
        total->denied++;
    else
        total->skipped++;
}

/* A finding must repeat, because a file that is being rewritten can lose chunks under the check. */
static err_t check_file(const struct location *at, struct findings *total)
{
    struct findings file;
    err_t err;
    int attempts = 0;
    do {
        file = (struct findings){0};
        err = each_piece(at, true, count_piece, &file);
    } while ((err || file.degraded) && err != E_IO && ++attempts < 2);
    if (err == E_NO_ENTRY)
        return err;
    if (err || file.damaged || file.degraded)
        print_path(at);
    if (err)
        printf(": %s\n", control_storage_error_text(err));
    else if (file.damaged)
        printf(": damaged: chunks without a good copy: %lu\n", file.damaged);
    else if (file.degraded)
        printf(": degraded: pieces short of replicas: %lu\n", file.degraded);
    if (err == E_ACCESS || err == E_SYMLINK || err == E_NO_MEMORY) {
        count_unchecked(total, err == E_ACCESS);
        return err;
    }
    total->files++;
    total->chunks += file.chunks;
    if (err || file.damaged)
        total->damaged++;
    if (!err && !file.damaged && file.degraded)
        total->degraded++;
    return err;
}

static void report_listing_error(const struct location *at, int cause, struct findings *total)
{
    if (!cause || cause == ENOTDIR || cause == ENOENT)
        return;
    if (cause == EACCES || cause == EMFILE || cause == ENFILE || cause == ENOMEM)
        count_unchecked(total, cause == EACCES);
    else
        total->damaged++;
    print_path(at);
    printf(": %s\n", strerror(cause));
}

static void check_tree(const struct location *at, struct findings *total)
{
    if (check_file(at, total) != E_OK)
        return;
    const int fd = openat(at->directory, at->name, O_RDONLY | O_DIRECTORY);
    DIR *directory = fd < 0 ? NULL : fdopendir(fd);
    while (directory) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        if (!entry)
            break;
        const struct location child = {fd, entry->d_name, .parent = at, .shown = entry->d_name};
        if (entry->d_type != DT_DIR)
            check_file(&child, total);
        else if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            check_tree(&child, total);
    }
    report_listing_error(at, errno, total);
    if (directory)
        closedir(directory);
    else if (fd >= 0)
        close(fd);
}

int check_command(const char *path)
{
    struct findings total = {0};
    const struct location at = locate(path);
    check_tree(&at, &total);
    printf("checked %lu files and %lu chunks: %lu degraded, %lu damaged\n", total.files, total.chunks, total.degraded,
           total.damaged);
    if (total.denied)
        printf("not checked for lack of permission: %lu\n", total.denied);
    if (total.skipped)
        printf("not checked for other reasons: %lu\n", total.skipped);
    return total.degraded || total.damaged || total.denied || total.skipped;
}
