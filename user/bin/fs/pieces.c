/* `fs where` and `fs check`: the replicas of files. */
#include "command.h"

#include <dirent.h>
#include <err.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct findings {
    uint64_t files, chunks, degraded, damaged, denied;
};

static err_t each_piece(const char *path, bool verify, void (*visit)(const struct fs_piece *, struct findings *),
                        struct findings *findings)
{
    static struct fs_piece pieces[FS_WHERE_ROWS_MAX / sizeof(struct fs_piece)];
    uint64_t position = 0;
    do {
        uint32_t length;
        err_t err =
            fs_where(file_server(), DEADLINE_NEVER, position, verify, path, &position, pieces, sizeof pieces, &length);
        if (err)
            return err;
        for (size_t i = 0; i < length / sizeof *pieces; i++)
            visit(&pieces[i], findings);
    } while (position);
    return E_OK;
}

static char *resolve(const char *path)
{
    char *resolved = realpath(path, NULL);
    if (!resolved)
        err(1, "%s", path);
    if (strncmp(resolved, "/data", 5) != 0 || (resolved[5] && resolved[5] != '/'))
        errx(1, "%s: %s", path, control_storage_error_text(E_CROSS_DEVICE));
    return resolved;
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
    char *resolved = resolve(path);
    err_t err = each_piece(resolved, false, print_piece, NULL);
    free(resolved);
    if (err)
        errx(1, "%s: %s", path, control_storage_error_text(err));
    return 0;
}

static void count_piece(const struct fs_piece *piece, struct findings *findings)
{
    unsigned good = 0, all = 0;
    for (; all < sizeof piece->copies && piece->copies[all]; all++)
        good += piece->copies[all] == FS_COPY_GOOD;
    findings->chunks += piece->offset != FS_PIECE_INODE;
    findings->degraded += good < all;
    findings->damaged += !good;
}

/* A finding must repeat, because a file that is being rewritten can lose chunks under the check. */
static err_t check_file(const char *path, struct findings *total)
{
    struct findings file;
    err_t err;
    int attempts = 0;
    do {
        file = (struct findings){0};
        err = each_piece(path, true, count_piece, &file);
    } while ((err || file.degraded) && err != E_IO && ++attempts < 2);
    if (err == E_NO_ENTRY)
        return err;
    if (err)
        printf("%s: %s\n", path, control_storage_error_text(err));
    else if (file.damaged)
        printf("%s: damaged: chunks without a good copy: %lu\n", path, file.damaged);
    else if (file.degraded)
        printf("%s: degraded: pieces short of replicas: %lu\n", path, file.degraded);
    if (err == E_ACCESS) {
        total->denied++;
        return err;
    }
    total->files++;
    total->chunks += file.chunks;
    total->damaged += err || file.damaged;
    total->degraded += !err && !file.damaged && file.degraded;
    return err;
}

static void check_tree(const char *path, struct findings *total)
{
    if (check_file(path, total) != E_OK)
        return;
    DIR *directory = opendir(path);
    for (const struct dirent *entry; directory && (errno = 0, entry = readdir(directory));) {
        char child[FS_WHERE_PATH_MAX + 2];
        snprintf(child, sizeof child, "%s/%s", path, entry->d_name);
        if (entry->d_type != DT_DIR)
            check_file(child, total);
        else if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            check_tree(child, total);
    }
    if (errno && errno != ENOTDIR && errno != ENOENT) {
        *(errno == EACCES ? &total->denied : &total->damaged) += 1;
        printf("%s: %s\n", path, strerror(errno));
    }
    if (directory)
        closedir(directory);
}

int check_command(const char *path)
{
    struct findings total = {0};
    char *resolved = resolve(path);
    check_tree(resolved, &total);
    free(resolved);
    printf("checked %lu files and %lu chunks: %lu degraded, %lu damaged\n", total.files, total.chunks, total.degraded,
           total.damaged);
    if (total.denied)
        printf("not checked for lack of permission: %lu\n", total.denied);
    return total.degraded || total.damaged || total.denied;
}
