/* Creates the members' files. libarchive's archive_write_disk does not serve here: it ignores errors of close(), where
 * /data may first report that it is full.
 *
 * 1. A symbolic link that could lead out of the directory is an empty placeholder file until the end. So no member is
 *    written through it. Links that existed before are followed.
 * 2. A directory stays writable until the end, and then gets its owner, mode and time. So members may have any order.
 * 3. These late steps apply only if the path still leads to the same inode.
 * 4. A failed write ends the program, which would otherwise replace more good files with incomplete ones. */
#include "tar_command.h"

#include <fcntl.h>
#include <sys/xattr.h>
#include <unistd.h>

struct attributes {
    uid_t user;
    gid_t group;
    mode_t mode;
    bool needs_chmod, is_link;
    struct timespec modified;
};

struct late_step {
    char *path;
    const char *target;   /* of a symbolic link; NULL for a directory */
    size_t number, first; /* its place in the list, and that of the link for which it is another name */
    const char *made;     /* in the first: a name that the link has got */
    dev_t device;
    ino_t inode;
    struct attributes attributes;
};

struct member {
    struct archive_entry *entry;
    char *path;
    const char *first_path;
    mode_t type, first_mode; /* with which it is created */
    bool existed;
};

static struct late_steps {
    struct late_step *at;
    size_t count;
} links, directories;
static mode_t mask;
static bool sets_owners, sets_modes;

/* ---- attributes ---- */

/* Only an admin gives files away, and a directory that existed may be another user's. Neither is an error. */
static void check_change(int result, const char *path, const char *what)
{
    if (result != 0 && errno != EPERM && errno != EACCES && errno != EROFS && errno != ENOTSUP)
        complain("%s: cannot set the %s: %s", path, what, strerror(errno));
}

static void set_attributes(const char *path, const struct attributes *a)
{
    const int flags = a->is_link ? AT_SYMLINK_NOFOLLOW : 0;
    if (sets_owners)
        check_change(fchownat(AT_FDCWD, path, a->user, a->group, flags), path, "owner");
    if (a->needs_chmod && !a->is_link)
        check_change(chmod(path, a->mode), path, "mode");
    if (!settings.touch)
        check_change(utimensat(AT_FDCWD, path, (struct timespec[]){a->modified, a->modified}, flags), path, "time");
}

/* Archives from macOS or SELinux have such attributes on every file, so only --xattrs makes them an error. */
static void report_unsupported(const char *path, const char *what)
{
    static bool has_warned;
    if (settings.xattrs)
        complain("%s: %s is not supported here", path, what);
    else if (!has_warned)
        warnx("%s: %s is not supported here; omitting all such attributes", path, what);
    has_warned = true;
}

static void set_xattrs(const struct member *m)
{
    const char *name;
    const void *value;
    size_t bytes;
    if (archive_entry_acl_types(m->entry))
        report_unsupported(m->path, "an ACL");
    const bool can_have = !archive_entry_symlink(m->entry) && m->type != AE_IFIFO;
    archive_entry_xattr_reset(m->entry);
    while (archive_entry_xattr_next(m->entry, &name, &value, &bytes) == ARCHIVE_OK) {
        if (can_have && setxattr(m->path, name, value, bytes, 0) == 0)
            continue;
        if (!can_have || errno == ENOTSUP)
            report_unsupported(m->path, name);
        else
            complain("%s: cannot set the attribute %s: %s", m->path, name, strerror(errno));
    }
}

/* ---- late steps ---- */

static bool is_placeholder(const struct stat *status)
{
    return status->st_mode == S_IFREG && status->st_size == 0;
}

static bool is_about(const struct late_step *step, const struct stat *status)
{
    return step->device == status->st_dev && step->inode == status->st_ino;
}

static void postpone(struct late_steps *steps, const char *path, struct late_step step)
{
    struct stat status;
    if (stat(path, &status) != 0) {
        complain("%s: %s", path, strerror(errno));
        return;
    }
    step.path = allocated(strdup(path));
    step.target = step.target ? allocated(strdup(step.target)) : NULL;
    step.number = steps->count;
    step.device = status.st_dev;
    step.inode = status.st_ino;
    steps->at = grown(steps->at, steps->count, sizeof step);
    steps->at[steps->count++] = step;
}

static void postpone_if_placeholder(const char *path)
{
    struct stat status;
    if (!links.count || lstat(path, &status) != 0 || !is_placeholder(&status))
        return;
    for (size_t i = links.count; i--;) {
        if (is_about(&links.at[i], &status)) {
            postpone(&links, path, links.at[i]);
            return;
        }
    }
}

static void finish_link(const struct late_step *step)
{
    const char **made = &links.at[step->first].made;
    struct stat status;
    if (lstat(step->path, &status) != 0 || !is_about(step, &status) || !is_placeholder(&status))
        return;
    if (unlink(step->path) != 0 ||
        (*made ? linkat(AT_FDCWD, *made, AT_FDCWD, step->path, 0) : symlink(step->target, step->path)) != 0) {
        complain("%s: %s", step->path, strerror(errno));
        return;
    }
    *made = step->path;
    set_attributes(step->path, &step->attributes);
}

/* A directory follows those in it, and its last member counts. */
static int compare_directories(const void *left, const void *right)
{
    const struct late_step *a = left, *b = right;
    const int order = strcmp(b->path, a->path);
    return order ? order : (a->number > b->number) - (a->number < b->number);
}

void extract_finish(void)
{
    struct stat status;
    while (links.count) /* the newest first, because an inode's number may have been used again */
        finish_link(&links.at[--links.count]);
    if (directories.count)
        qsort(directories.at, directories.count, sizeof *directories.at, compare_directories);
    for (size_t i = 0; i < directories.count; i++) {
        const struct late_step *step = &directories.at[i];
        struct attributes a = step->attributes;
        if (stat(step->path, &status) != 0 || !is_about(step, &status))
            continue;
        if (!sets_modes) /* it keeps a bit that it has inherited */
            a.mode |= status.st_mode & S_ISGID;
        set_attributes(step->path, &a);
    }
    directories.count = 0;
}

void extract_begin(void)
{
    mask = umask(0);
    sets_owners = getuid() == 0 && !settings.no_same_owner;
    sets_modes = (getuid() == 0 || settings.same_permissions) && !settings.no_same_permissions;
    (void)atexit(extract_finish);
}

/* ---- files. The functions that create one return a regular file's descriptor, 0 for other types, or -1. ---- */

static int create_new(const struct member *m)
{
    if (m->first_path)
        return linkat(AT_FDCWD, m->first_path, AT_FDCWD, m->path, 0);
    switch (m->type) {
    case AE_IFREG:
        return open(m->path, O_WRONLY | O_CREAT | O_EXCL, m->first_mode);
    case AE_IFDIR:
        return mkdir(m->path, m->first_mode);
    case AE_IFLNK:
        return symlink(archive_entry_symlink(m->entry), m->path);
    default:
        return mkfifo(m->path, m->first_mode);
    }
}

static bool create_parents(char *path)
{
    for (char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = 0;
        const bool exists = access(path, F_OK) == 0 || mkdir(path, (0777 & ~mask) | S_IRWXU) == 0 || errno == EEXIST;
        *slash = '/';
        if (!exists)
            return false;
    }
    return true;
}

static int replace(struct member *m)
{
    struct stat old, first;
    if (m->first_path) {
        if (lstat(m->first_path, &first) != 0 || lstat(m->path, &old) != 0)
            return -1;
        if (old.st_dev == first.st_dev && old.st_ino == first.st_ino)
            return 0;
    } else if (settings.overwrite && archive_entry_filetype(m->entry) == AE_IFREG && stat(m->path, &old) == 0 &&
               S_ISREG(old.st_mode) && !is_placeholder(&old)) {
        m->existed = true;
        return open(m->path, O_WRONLY | O_TRUNC);
    }
    errno = EEXIST;
    return (settings.keep_old && !settings.overwrite) || remove(m->path) != 0 ? -1 : create_new(m);
}

static int create(struct member *m)
{
    struct stat old;
    int result = create_new(m);
    if (result < 0 && errno == ENOENT && create_parents(m->path))
        result = create_new(m);
    if (result >= 0)
        return result;
    const int error = errno;
    m->existed = m->type == AE_IFDIR && stat(m->path, &old) == 0 && S_ISDIR(old.st_mode);
    if (m->existed)
        return 0;
    errno = error;
    return error == EEXIST ? replace(m) : -1;
}

static void write_and_close(const struct member *m, int fd)
{
    const off_t size = archive_entry_size(m->entry);
    off_t end = 0;
    for (struct piece piece; read_piece(&piece); end = piece.offset + (off_t)piece.bytes) {
        if (piece.offset != end && lseek(fd, piece.offset, SEEK_SET) < 0)
            err(1, "%s: write error", m->path);
        for (size_t done = 0; done < piece.bytes;) {
            const ssize_t count = write(fd, (const char *)piece.at + done, piece.bytes - done);
            if (count < 0)
                err(1, "%s: write error", m->path);
            done += (size_t)count;
        }
    }
    if ((end != size && ftruncate(fd, size) != 0) || close(fd) != 0)
        err(1, "%s: write error", m->path);
}

static bool create_with_data(struct member *m)
{
    const int fd = create(m);
    if (fd < 0 && (errno == ENOSPC || errno == EDQUOT || errno == EIO))
        err(1, "%s", m->path);
    if (fd < 0 && m->first_path)
        complain("%s: cannot link to %s: %s", m->path, archive_entry_hardlink(m->entry), strerror(errno));
    else if (fd < 0)
        complain("%s: %s", m->path, strerror(errno));
    else if (m->type == AE_IFREG)
        write_and_close(m, fd);
    return fd >= 0;
}

static void extract_inode(struct archive_entry *entry, char *path)
{
    const char *target = archive_entry_symlink(entry);
    const bool is_late_link = target && (target[0] == '/' || strstr(target, ".."));
    struct attributes a = {.mode = archive_entry_perm(entry) & 07777 & ~(sets_modes ? 0 : mask),
                           .is_link = target != NULL,
                           .modified = {archive_entry_mtime(entry), archive_entry_mtime_nsec(entry)}};
    struct member m = {entry, path, .type = archive_entry_filetype(entry), .first_mode = a.mode & 0777};
    if (is_late_link) {
        m.type = AE_IFREG;
        m.first_mode = 0;
    } else if (m.type == AE_IFDIR) {
        m.first_mode |= S_IRWXU;
    } else if (archive_entry_xattr_count(entry)) {
        m.first_mode |= S_IWUSR;
    }
    if (!create_with_data(&m))
        return;
    if (!settings.no_xattrs)
        set_xattrs(&m);
    if (sets_owners)
        owner_find(entry, &a.user, &a.group);
    /* A new directory may have inherited the set-group-id bit. */
    a.needs_chmod = (sets_modes && (m.existed || m.type == AE_IFDIR)) || (!m.existed && m.first_mode != a.mode);
    if (is_late_link)
        postpone(&links, path, (struct late_step){.target = target, .first = links.count, .attributes = a});
    else if (m.type == AE_IFDIR)
        postpone(&directories, path, (struct late_step){.attributes = a});
    else
        set_attributes(path, &a);
}

void extract_member(struct archive_entry *entry, char *path, const char *first_path)
{
    const mode_t type = archive_entry_filetype(entry);
    if (first_path && archive_entry_size(entry) > 0)
        complain("%s: a hard link with data of its own is not supported", path);
    else if (type == AE_IFLNK && !first_path && !archive_entry_symlink(entry))
        complain("%s: the symbolic link has no target", path);
    else if (!first_path && type != AE_IFREG && type != AE_IFDIR && type != AE_IFLNK && type != AE_IFIFO)
        warnx("%s: device files are not supported; skipping", path);
    else if (!first_path)
        extract_inode(entry, path);
    else if (create_with_data(&(struct member){entry, path, .first_path = first_path}))
        postpone_if_placeholder(path);
}
