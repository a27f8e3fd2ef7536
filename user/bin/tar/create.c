/* Walks the files and writes their members. The archive stays valid if a file shrinks, is replaced or vanishes. */
#include "tar_command.h"

#include <abi/xattr.h>
#include <base/hash_table.h>
#include <dirent.h>
#include <fcntl.h>
#include <sys/param.h>
#include <sys/xattr.h>
#include <unistd.h>

#define HOLE_BYTES 4096 /* the smallest hole that --sparse finds */

struct file {
    const char *path, *name; /* in the file system, and in the archive */
    struct stat status;
    int fd; /* of a regular file, or -1 */
    const struct file *parent;
};

struct first_name {
    struct hash_link link; /* by inode */
    dev_t device;
    char text[];
};

static struct tar_writer writer;
static const struct scope *scope; /* of the name that is being walked */
static char buffer[BUFFER_BYTES];

static bool report(const struct file *f)
{
    complain("%s: %s", f->path, strerror(errno));
    return false;
}

/* The name under which the archive has this file already. If there is none, this one is noted. */
static const char *earlier_name(const struct file *f)
{
    static struct hash_table names;
    if (S_ISDIR(f->status.st_mode) || f->status.st_nlink < 2)
        return NULL;
    for (struct hash_link *link = hash_find(&names, f->status.st_ino); link; link = hash_find_next(link)) {
        const struct first_name *known = HASH_ITEM(link, struct first_name, link);
        if (known->device == f->status.st_dev)
            return known->text;
    }
    const size_t bytes = strlen(f->name) + 1, buckets = 2 * names.count + 61;
    struct first_name *first = allocated(malloc(sizeof *first + bytes));
    first->device = f->status.st_dev;
    memcpy(first->text, f->name, bytes);
    if (names.count == names.bucket_count)
        free(hash_resize(&names, allocated(calloc(buckets, sizeof(struct hash_link *))), buckets));
    hash_insert(&names, &first->link, f->status.st_ino);
    return NULL;
}

static void add_xattrs(const struct file *f, struct archive_entry *entry)
{
    static char names[XATTR_SET_MAX];
    const ssize_t listed = f->fd < 0 ? listxattr(f->path, names, sizeof names) : flistxattr(f->fd, names, sizeof names);
    if (listed < 0 && errno != ENOTSUP)
        complain("%s: cannot list the extended attributes: %s", f->path, strerror(errno));
    for (const char *name = names; name - names < listed; name += strlen(name) + 1) {
        const ssize_t bytes = getxattr(f->path, name, buffer, sizeof buffer);
        if (bytes < 0)
            complain("%s: cannot read the attribute %s: %s", f->path, name, strerror(errno));
        else
            archive_entry_xattr_add_entry(entry, name, buffer, (size_t)bytes);
    }
}

/* Looks for zeros, because SEEK_HOLE finds only a file's end. What cannot be read counts as data. */
static void add_extents(const struct file *f, struct archive_entry *entry)
{
    static const char zeros[HOLE_BYTES];
    const off_t size = f->status.st_size;
    off_t offset = 0;
    while (size - offset >= HOLE_BYTES) {
        const ssize_t count = pread(f->fd, buffer, (size_t)MIN(size - offset, BUFFER_BYTES), offset);
        if (count < HOLE_BYTES)
            break;
        for (ssize_t at = 0; at + HOLE_BYTES <= count; at += HOLE_BYTES, offset += HOLE_BYTES)
            if (memcmp(buffer + at, zeros, HOLE_BYTES) != 0)
                archive_entry_sparse_add_entry(entry, offset, HOLE_BYTES);
    }
    archive_entry_sparse_add_entry(entry, offset, size - offset);
}

static bool copy_range(const struct file *f, off_t offset, off_t end)
{
    for (ssize_t count; offset < end; offset += count) {
        count = pread(f->fd, buffer, (size_t)MIN(end - offset, BUFFER_BYTES), offset);
        if (count <= 0) {
            complain("%s: %s; its last %lld bytes are stored as zeros", f->path,
                     count ? strerror(errno) : "file shrank", (long long)(f->status.st_size - offset));
            return false;
        }
        tar_writer_data(&writer, (uint64_t)offset, buffer, (size_t)count);
    }
    return true;
}

static void copy_data(const struct file *f, struct archive_entry *entry)
{
    if (!archive_entry_sparse_reset(entry)) {
        (void)copy_range(f, 0, f->status.st_size);
        return;
    }
    for (la_int64_t offset, bytes; archive_entry_sparse_next(entry, &offset, &bytes) == ARCHIVE_OK;)
        if (!copy_range(f, offset, offset + bytes))
            return;
}

static bool add_target(const struct file *f, struct archive_entry *entry)
{
    const ssize_t length = readlink(f->path, buffer, sizeof buffer - 1);
    if (length < 0)
        return report(f);
    buffer[length] = 0;
    archive_entry_copy_symlink(entry, buffer);
    return true;
}

static void write_member(const struct file *f)
{
    struct archive_entry *entry = tar_writer_entry(&writer, f->name);
    archive_entry_copy_stat(entry, &f->status);
    if (S_ISLNK(f->status.st_mode) && !add_target(f, entry))
        return;
    const char *first = earlier_name(f);
    const bool has_data = !first && S_ISREG(f->status.st_mode);
    if (first) {
        archive_entry_copy_symlink(entry, NULL);
        archive_entry_copy_hardlink(entry, first);
    }
    if (!settings.numeric_owner)
        owner_add_names(entry);
    if (!settings.no_xattrs && (has_data || S_ISDIR(f->status.st_mode)))
        add_xattrs(f, entry);
    if (has_data && settings.sparse && f->status.st_blocks < f->status.st_size / S_BLKSIZE)
        add_extents(f, entry);
    tar_writer_header(&writer);
    if (settings.verbosity)
        fprintf(strcmp(settings.file, "-") == 0 ? stderr : stdout, "%s\n", archive_entry_pathname(entry));
    if (has_data)
        copy_data(f, entry);
    tar_writer_end_member(&writer);
}

/* The path may lead to another file by now. */
static void write_regular(struct file *f)
{
    f->fd = open(f->path, O_RDONLY | O_NONBLOCK | (settings.dereference ? 0 : O_NOFOLLOW));
    if (f->fd < 0) {
        report(f);
        return;
    }
    if (fstat(f->fd, &f->status) == 0 && S_ISREG(f->status.st_mode))
        write_member(f);
    else
        complain("%s: file was replaced; skipping", f->path);
    close(f->fd);
}

static void visit(const char *path, const struct file *parent);

static void visit_entries(const struct file *f)
{
    for (const struct file *above = f->parent; above; above = above->parent) {
        if (settings.dereference && above->status.st_dev == f->status.st_dev &&
            above->status.st_ino == f->status.st_ino) {
            complain("%s: leads back to %s; skipping its entries", f->path, above->path);
            return;
        }
    }
    DIR *directory = opendir(f->path);
    while (directory) {
        errno = 0;
        const struct dirent *found = readdir(directory);
        if (!found)
            break;
        char *path;
        if (strcmp(found->d_name, ".") == 0 || strcmp(found->d_name, "..") == 0)
            continue;
        if (asprintf(&path, "%s/%s", strcmp(f->path, "/") == 0 ? "" : f->path, found->d_name) < 0)
            errx(1, "out of memory");
        visit(path, f);
        free(path);
    }
    if (errno)
        report(f);
    if (directory)
        closedir(directory);
}

static void visit(const char *path, const struct file *parent)
{
    struct file f = {path, name_inside(path), .fd = -1, .parent = parent};
    if (name_is_excluded(path[0] == '/' ? path : f.name, scope->exclusions))
        return;
    if (fstatat(AT_FDCWD, path, &f.status, settings.dereference ? 0 : AT_SYMLINK_NOFOLLOW) != 0)
        report(&f);
    else if (S_ISSOCK(f.status.st_mode))
        warnx("%s: socket ignored", path);
    else if (stream_is_file(&f.status))
        warnx("%s: file is the archive; skipping", path);
    else if (S_ISREG(f.status.st_mode))
        write_regular(&f);
    else if (*f.name)
        write_member(&f);
    if (S_ISDIR(f.status.st_mode) && !scope->no_recursion)
        visit_entries(&f);
}

void create_archive(void)
{
    tar_writer_open(&writer, stream_write);
    for (size_t i = 0; i < settings.included.count; i++) {
        scope = &settings.scopes[i];
        enter_directory(scope);
        visit(settings.included.at[i], NULL);
    }
    tar_writer_close(&writer);
}
