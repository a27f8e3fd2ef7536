/* Reads the files of a root. Requests go directly to the image server, so no mount or volume can hide or add a file. */
#include "saving.h"

#include <abi/xattr.h>
#include <base/hash_table.h>
#include <dirent.h>
#include <idl/directory.h>
#include <idl/file.h>
#include <idl/names.h>
#include <os/log.h>
#include <shoal/fd.h>

#define PATH_BYTES   (NAMES_OPEN_PATH_MAX + 1)
#define LINK_BUCKETS 16381u

/* A directory whose entries are yet to be read. */
struct pending {
    struct pending *next;
    struct erofs_inode *directory;
    char path[];
};

/* A file that has several names. */
struct linked {
    struct hash_link link;
    struct file_attributes attributes;
    struct erofs_inode *file;
};

struct scan {
    handle_t root;
    struct pending *pending;
    struct hash_table linked; /* by inode number */
};

static void check(err_t failure, const char *path)
{
    if (failure)
        adding_refuse("cannot read %s: %s", path, os_error_text(failure));
}

static _Noreturn void refuse_with_errno(const char *path)
{
    adding_refuse("cannot read %s: %s", path, strerror(errno));
}

static struct file_attributes attributes_of(handle_t root, const char *path)
{
    uint8_t bytes[NAMES_ATTRIBUTES_ATTRIBUTES_MAX];
    struct file_attributes attributes;
    check(names_attributes(root, DEADLINE_NEVER, path, bytes, sizeof bytes, NULL), path);
    memcpy(&attributes, bytes, sizeof attributes);
    return attributes;
}

static int open_in(handle_t root, const char *path)
{
    handle_t file;
    check(names_open(root, DEADLINE_NEVER, OPEN_READ, 0, path, &file, NULL, NULL), path);
    const int fd = shoal_fd_open(file);
    if (fd < 0)
        refuse_with_errno(path);
    return fd;
}

/* ---- metadata ---- */

static void copy_xattrs(handle_t root, const char *path, struct erofs_inode *file)
{
    char set[XATTR_SET_MAX];
    uint32_t bytes;
    check(
        directory_xattr_at(root, DEADLINE_NEVER, XATTR_ACTION_SAVE, false, "", 0, path, root, set, sizeof set, &bytes),
        path);
    for (char *at = set; at < set + bytes;) {
        uint16_t value_bytes;
        char *name = at + sizeof value_bytes, *value = name + strlen(name) + 1;
        memcpy(&value_bytes, at, sizeof value_bytes);
        layout_set_xattr(file, name, value, value_bytes);
        at = value + value_bytes;
    }
}

/* A layer can change the attributes of one name of an image's file. That name then becomes a file of its own. */
static struct erofs_inode *find_linked(const struct scan *s, const struct file_attributes *a)
{
    for (struct hash_link *link = hash_find(&s->linked, a->inode); link; link = hash_find_next(link)) {
        const struct linked *known = HASH_ITEM(link, struct linked, link);
        const struct file_attributes *b = &known->attributes;
        if (a->device == b->device && a->mode == b->mode && a->user == b->user && a->group == b->group &&
            a->modified_ns == b->modified_ns)
            return known->file;
    }
    return NULL;
}

static struct erofs_inode *add_file(struct scan *s, struct erofs_inode *parent, const char *path,
                                    const struct file_attributes *a)
{
    char target[NAMES_READLINK_TARGET_MAX + 1];
    if (a->kind == FILE_SYMLINK)
        check(names_readlink(s->root, DEADLINE_NEVER, path, target), path);
    struct erofs_inode *file = layout_add(parent, path, a, a->kind == FILE_SYMLINK ? target : NULL);
    if (a->kind == FILE_REGULAR || a->kind == FILE_DIRECTORY)
        copy_xattrs(s->root, path, file);
    if (a->kind == FILE_DIRECTORY) {
        struct pending *p = build_allocate(sizeof *p + strlen(path) + 1);
        *p = (struct pending){s->pending, file};
        strcpy(p->path, path);
        s->pending = p;
    } else if (a->links > 1) {
        struct linked *first = build_allocate(sizeof *first);
        *first = (struct linked){.attributes = *a, .file = file};
        hash_insert(&s->linked, &first->link, a->inode);
    }
    return file;
}

/* Sockets and devices do not work in an image. */
static void add_entry(struct scan *s, const struct pending *parent, const char *name)
{
    char path[PATH_BYTES];
    if (snprintf(path, sizeof path, "%s/%s", parent->path[1] ? parent->path : "", name) >= (int)sizeof path)
        adding_refuse("%.100s...: a path can have at most %zu bytes", path, sizeof path - 1);
    const struct file_attributes a = attributes_of(s->root, path);
    struct erofs_inode *known = find_linked(s, &a);
    if (known)
        layout_link(parent->directory, path, known);
    else if (a.kind != FILE_SOCKET && a.kind != FILE_ENDPOINT)
        (void)add_file(s, parent->directory, path, &a);
}

static void add_entries(struct scan *s, const struct pending *parent)
{
    DIR *entries = fdopendir(open_in(s->root, parent->path));
    while (entries) {
        errno = 0;
        const struct dirent *e = readdir(entries);
        if (!e)
            break;
        if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
            add_entry(s, parent, e->d_name);
    }
    if (!entries || errno)
        refuse_with_errno(parent->path);
    closedir(entries);
}

struct layout scan_root(handle_t root)
{
    struct scan s = {root, NULL, {build_allocate_zeroed(LINK_BUCKETS, sizeof(struct hash_link *)), LINK_BUCKETS, 0}};
    const struct file_attributes attributes = attributes_of(root, "/");
    struct erofs_inode *top = add_file(&s, NULL, "/", &attributes);
    for (struct pending *p = s.pending; p; p = s.pending) {
        s.pending = p->next;
        add_entries(&s, p);
        free(p);
    }
    for (struct hash_link *link = hash_after(&s.linked, NULL), *next; link; link = next) {
        next = hash_after(&s.linked, link);
        free(HASH_ITEM(link, struct linked, link));
    }
    free(s.linked.buckets);
    return layout_finish(top);
}

/* ---- contents ---- */

void scan_read(handle_t root, const struct piece *piece, uint64_t offset, void *to, size_t bytes)
{
    static int fd;
    if (!offset)
        fd = open_in(root, piece->path);
    const int error = image_read_at(fd, offset, to, bytes);
    if (!error && offset + bytes < piece->bytes)
        return;
    close(fd);
    const struct file_attributes now = attributes_of(root, piece->path);
    if (now.bytes != piece->bytes || now.modified_ns != piece->modified_ns)
        adding_refuse("%s changed while it was saved; end the command's background programs first", piece->path);
    if (error)
        adding_refuse("cannot read %s: %s", piece->path, strerror(error));
}
