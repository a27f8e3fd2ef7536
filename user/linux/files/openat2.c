/* openat2. A path with restrictions is walked here, one name at a time.
 *
 * - Each name is opened in the descriptor of its directory, and with O_NOFOLLOW. So a name that becomes a link
 *   meanwhile cannot lead elsewhere.
 * - A *scoped* walk stays below its starting directory. Each ".." must lead to the directory that the walk came from.
 *   If a rename has changed that, the call fails with EAGAIN.
 * - A *magic* link is one in /proc/PID. It leads to an open file, and every restriction forbids it.
 * The functions return a call's result. */
#include <base/assert.h>
#include <ctype.h>
#include <fcntl.h>
#include <shoal/files.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "files.h"

enum { NO_XDEV = 1, NO_MAGICLINKS = 2, NO_SYMLINKS = 4, BENEATH = 8, IN_ROOT = 16, CACHED = 32, RESTRICTIONS = 63 };
enum { SCOPED = BENEATH | IN_ROOT, LINKS_MAX = 40, TEXT_BYTES = 4096, DEPTH_MAX = TEXT_BYTES / 2 };

struct open_how {
    uint64_t flags, mode, restrictions;
};

struct walk {
    uint64_t restrictions;
    int start, directory;  /* the second is the walk's own, or -1 */
    unsigned links, depth; /* only a scoped walk counts its depth */
    char *rest;            /* ends where `text` does, so that a link's target can be put before it */
    char text[2 * TEXT_BYTES], name[MAXNAMLEN + 1];
    struct identity {
        dev_t device;
        ino_t inode;
    } trail[DEPTH_MAX]; /* by depth */
};

/* Only directories count, because a file that was written in an image has the device that stores it. */
static bool crosses_mount(const struct walk *w, const struct stat *status)
{
    return (w->restrictions & NO_XDEV) && w->directory >= 0 && S_ISDIR(status->st_mode) &&
           status->st_dev != w->trail[0].device;
}

static void replace_directory(struct walk *w, int fd)
{
    if (w->directory >= 0)
        descriptor_close(w->directory);
    w->directory = fd;
}

static long enter(struct walk *w, int from, const char *name)
{
    struct stat status;
    ASSERT(w->depth < DEPTH_MAX);
    const int fd = openat(from, name, O_PATH | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return -errno;
    long error = status_of_descriptor(fd, &status);
    if (!error && crosses_mount(w, &status))
        error = -EXDEV;
    if (!error)
        w->trail[w->depth] = (struct identity){status.st_dev, status.st_ino};
    replace_directory(w, fd);
    return error;
}

static long enter_root(struct walk *w)
{
    w->depth = 0;
    if (w->restrictions & BENEATH)
        return -EXDEV;
    return enter(w, w->start, w->restrictions & IN_ROOT ? "." : "/");
}

static long enter_parent(struct walk *w)
{
    if (!(w->restrictions & SCOPED))
        return enter(w, w->directory, "..");
    if (!w->depth)
        return w->restrictions & BENEATH ? -EXDEV : 0;
    const struct identity *parent = &w->trail[--w->depth], before = *parent;
    const long error = enter(w, w->directory, "..");
    return error || (parent->device == before.device && parent->inode == before.inode) ? error : -EAGAIN;
}

static long enter_child(struct walk *w)
{
    if ((w->restrictions & SCOPED) && ++w->depth == DEPTH_MAX)
        return -ENAMETOOLONG;
    return enter(w, w->directory, w->name);
}

static long prepend(struct walk *w, const char *path, size_t bytes)
{
    if (!bytes)
        return -ENOENT;
    if (bytes >= TEXT_BYTES || bytes > (size_t)(w->rest - w->text))
        return -ENAMETOOLONG;
    w->rest = memcpy(w->rest - bytes, path, bytes);
    return *path == '/' ? enter_root(w) : 0;
}

static bool has_magic_links(int directory)
{
    static const char prefix[] = "/proc/";
    const struct note *note = note_of(directory);
    return note && strncmp(note->proc, prefix, strlen(prefix)) == 0 && isdigit((uint8_t)note->proc[strlen(prefix)]);
}

static long follow_link(struct walk *w)
{
    char target[TEXT_BYTES];
    if (++w->links > LINKS_MAX || (w->restrictions & NO_SYMLINKS))
        return -ELOOP;
    if (has_magic_links(w->directory))
        return w->restrictions & NO_MAGICLINKS ? -ELOOP : -EXDEV;
    const ssize_t bytes = readlinkat(w->directory, w->name, target, sizeof target);
    return bytes < 0 ? -errno : prepend(w, target, (size_t)bytes);
}

/* At the end of the path, the name is ".". */
static long take_name(struct walk *w)
{
    w->rest += strspn(w->rest, "/");
    const size_t bytes = strcspn(w->rest, "/");
    if (bytes >= sizeof w->name)
        return -ENAMETOOLONG;
    strlcpy(w->name, bytes ? w->rest : ".", bytes ? bytes + 1 : sizeof ".");
    w->rest += bytes;
    return 0;
}

enum { CONTINUES, AT_NAME };

/* Passes w->name, unless that is the one to open. Returns one of the values above, or an error. */
static long step(struct walk *w, int flags)
{
    struct stat status;
    const bool is_last = !*w->rest;
    const bool follows = !is_last || !((flags & O_NOFOLLOW) || ((flags & O_CREAT) && (flags & O_EXCL)));
    if (strcmp(w->name, ".") == 0)
        return is_last ? AT_NAME : CONTINUES;
    if (strcmp(w->name, "..") == 0)
        return enter_parent(w);
    if ((flags & O_CREAT) && !is_last && !w->rest[strspn(w->rest, "/")])
        return -EISDIR;
    if (fstatat(w->directory, w->name, &status, AT_SYMLINK_NOFOLLOW))
        return is_last && errno == ENOENT ? AT_NAME : -errno;
    if (crosses_mount(w, &status))
        return -EXDEV;
    if (S_ISLNK(status.st_mode) && follows)
        return follow_link(w);
    return is_last ? AT_NAME : enter_child(w);
}

static long walk_and_open(struct walk *w, const char *path, int flags, mode_t mode)
{
    long state = prepend(w, path, strlen(path));
    if (!state && w->directory < 0)
        state = enter(w, w->start, ".");
    while (state == CONTINUES) {
        state = take_name(w);
        if (state)
            break;
        state = step(w, flags);
    }
    if (state < 0)
        return state;
    const long higher = descriptor_copy(w->directory, w->directory); /* the result must get the lowest free number */
    if (higher >= 0)
        replace_directory(w, (int)higher);
    return open_at(w->directory, w->name, flags | O_NOFOLLOW, mode);
}

static bool is_valid(const struct open_how *how, int native)
{
    enum { KNOWN_FLAGS = 0x7fffc3 };
    const uint64_t with_path = (unsigned)open_flags_to_linux(O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    const bool creates = (native & O_CREAT) || (native & O_TMPFILE) == O_TMPFILE;
    return !(how->flags & ~(native & O_PATH ? with_path : KNOWN_FLAGS)) && how->mode <= (creates ? 07777u : 0) &&
           how->restrictions <= RESTRICTIONS && (how->restrictions & SCOPED) != SCOPED;
}

LINUX_CALL(openat2, int directory, const char *path, const struct open_how *given, size_t bytes)
{
    struct open_how how;
    if (bytes < sizeof how)
        return -EINVAL;
    if (!read_extensible(&how, sizeof how, given, bytes))
        return -E2BIG;
    const int flags = open_flags_from_linux((unsigned)how.flags);
    if (!is_valid(&how, flags))
        return -EINVAL;
    if (!how.restrictions)
        return open_at(directory, path, flags, (mode_t)how.mode);
    if (how.restrictions & CACHED) /* every lookup asks a server */
        return -EAGAIN;
    const struct place place = place_at(directory, path, LINUX_AT_SYMLINK_NOFOLLOW);
    struct walk *w = calloc(1, sizeof *w);
    if (!w)
        return -ENOMEM;
    w->restrictions = how.restrictions;
    w->start = place.directory;
    w->directory = -1;
    w->rest = w->text + sizeof w->text - 1;
    const long fd = walk_and_open(w, place.path, flags, (mode_t)how.mode);
    replace_directory(w, -1);
    free(w);
    return fd;
}
