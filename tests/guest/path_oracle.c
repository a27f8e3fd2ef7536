/* path_oracle DIRECTORY SEED CALLS [nfs]: makes seeded calls on paths in a new directory, and prints each with its
 * result. Every file system must print what Linux prints. DIRECTORY is absolute. The calls begin DEPTH levels below it,
 * for the sake of "..". With `nfs` it leaves out the calls that Linux refuses on NFS version 3. */
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>
#ifndef RENAME_NOREPLACE
#include <shoal/files.h>
#endif

enum { HELD = 3, DEPTH = 8, TEXT_BYTES = 400 };
enum call {
    STAT,
    LSTAT,
    OPEN,
    CREATE,
    MKDIR,
    SYMLINK,
    READLINK,
    UNLINK,
    RMDIR,
    LINK,
    RENAME,
    RENAME_TO_FREE,
    CHMOD,
    XATTR,
    TMPFILE,
    KINDS
};

struct operand {
    int directory;
    char text[TEXT_BYTES];
};

static unsigned long long state;
static int held[HELD];            /* open directories; the first is the working directory */
static char base[TEXT_BYTES / 2]; /* its absolute path */

static unsigned below(unsigned limit)
{
    state = state * 6364136223846793005ull + 1442695040888963407ull;
    return (unsigned)(state >> 33) % limit;
}

static struct operand random_operand(void)
{
    static const char *const names[] = {"a", "a", "a", "b", "b", "b", "c", "c", "d", "."};
    const unsigned which = below(2) ? 0 : below(HELD);
    struct operand o = {held[which], ""};
    if (!below(4)) /* half of these pass another file system */
        snprintf(o.text, sizeof o.text, "%s%s/", below(2) ? "/dev/.." : "", base);
    const char *own = o.text + strlen(o.text);
    for (unsigned depth = 1 + below(1 + below(3)); depth; depth--) {
        const char *name = names[below(sizeof names / sizeof *names)];
        strcat(o.text, name);
        strcat(o.text, *name != '.' && !below(8) ? "/.." : "");
        strcat(o.text, depth > 1 || !below(10) ? "/" : "");
    }
    printf(" %u:%s%s", which, own == o.text ? "" : "/", own);
    return o;
}

static int describe(const struct operand *o, int flags)
{
    struct stat s;
    if (fstatat(o->directory, o->text, &s, flags))
        return -1;
    printf(" %o", (unsigned)s.st_mode);
    if (!S_ISDIR(s.st_mode))
        printf(" %d links %d bytes", (int)s.st_nlink, S_ISLNK(s.st_mode) ? 0 : (int)s.st_size);
    return 0;
}

/* Keeps a directory open, and lets a file grow. */
static int use(int fd, int flags)
{
    struct stat s;
    if (fd < 0 || fstat(fd, &s))
        return -1;
    if (S_ISDIR(s.st_mode) && dup2(fd, held[1 + below(HELD - 1)]) < 0)
        return -1;
    if (flags & O_WRONLY && write(fd, "x", 1) != 1)
        return -1;
    return close(fd);
}

static int link_unnamed(const struct operand *o)
{
    char name[32];
    const int fd = openat(AT_FDCWD, o->text, O_TMPFILE | O_WRONLY, 0644);
    if (fd < 0)
        return -1;
    const struct operand to = random_operand();
    snprintf(name, sizeof name, "/dev/fd/%d", fd);
    const int result = linkat(AT_FDCWD, name, to.directory, to.text, AT_SYMLINK_FOLLOW), error = errno;
    close(fd);
    errno = error;
    return result;
}

static int call_with_one(enum call call, const struct operand *o)
{
    static const int open_flags[] = {O_RDONLY, O_RDONLY, O_DIRECTORY, O_NOFOLLOW, O_WRONLY, O_RDONLY | O_TRUNC};
    static const int create_flags[] = {O_APPEND, O_EXCL, O_TRUNC, O_NOFOLLOW};
    char target[TEXT_BYTES] = "";
    const int flags = call == OPEN ? open_flags[below(6)] : O_WRONLY | O_CREAT | create_flags[below(4)];
    switch (call) {
    case STAT:
    case LSTAT:
        return describe(o, call == LSTAT ? AT_SYMLINK_NOFOLLOW : 0);
    case OPEN:
    case CREATE:
        return use(openat(o->directory, o->text, flags, 0644), flags);
    case MKDIR:
        return mkdirat(o->directory, o->text, 0755);
    case READLINK:
        if (readlinkat(o->directory, o->text, target, sizeof target - 1) < 0)
            return -1;
        return printf(" -> %s", *target == '/' ? strstr(target, base) + strlen(base) : target);
    case XATTR:
        if (below(2))
            return (below(2) ? setxattr : lsetxattr)(o->text, "user.a", "", 0, XATTR_CREATE);
        return (int)(below(2) ? getxattr : lgetxattr)(o->text, "user.a", NULL, 0);
    case TMPFILE:
        return link_unnamed(o);
    case CHMOD:
        return fchmodat(o->directory, o->text, 0700 | below(0100), 0);
    default:
        return unlinkat(o->directory, o->text, call == RMDIR ? AT_REMOVEDIR : 0);
    }
}

static int call_any(enum call call)
{
    const struct operand a = random_operand();
    if (call != SYMLINK && call != LINK && call != RENAME && call != RENAME_TO_FREE)
        return call_with_one(call, &a);
    const struct operand b = random_operand();
    if (call == SYMLINK)
        return symlinkat(b.text, a.directory, a.text);
    if (call == LINK)
        return linkat(a.directory, a.text, b.directory, b.text, below(2) ? AT_SYMLINK_FOLLOW : 0);
    return renameat2(a.directory, a.text, b.directory, b.text, call == RENAME ? 0 : RENAME_NOREPLACE);
}

static const char *name_of(int error)
{
    static const struct {
        int number;
        const char *name;
    } errors[] = {{ENOENT, "ENOENT"},       {EEXIST, "EEXIST"},  {ENOTDIR, "ENOTDIR"}, {EISDIR, "EISDIR"},
                  {EINVAL, "EINVAL"},       {EPERM, "EPERM"},    {EBUSY, "EBUSY"},     {ELOOP, "ELOOP"},
                  {ENOTEMPTY, "ENOTEMPTY"}, {ENODATA, "ENODATA"}};
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++)
        if (errors[i].number == error)
            return errors[i].name;
    return strerror(error);
}

int main(int argc, char **argv)
{
    static const char *const names[KINDS] = {"stat",    "lstat",     "open",   "create", "mkdir",
                                             "symlink", "readlink",  "unlink", "rmdir",  "link",
                                             "rename",  "noreplace", "chmod",  "xattr",  "tmpfile"};
    umask(022);
    if (argc != 4 && argc != 5)
        errx(2, "usage: path_oracle DIRECTORY SEED CALLS [nfs]");
    if (mkdir(argv[1], 0755) || chdir(argv[1]))
        err(2, "%s", argv[1]);
    for (int i = 0; i < DEPTH; i++)
        if (mkdir("p", 0755) || chdir("p") || !getcwd(base, sizeof base))
            err(2, "p");
    state = strtoull(argv[2], NULL, 10);
    held[0] = AT_FDCWD;
    for (int i = 1; i < HELD; i++)
        held[i] = open(".", O_RDONLY);
    for (long left = strtol(argv[3], NULL, 10); left > 0; left--) {
        const enum call call = below(KINDS);
        if (argc == 5 && (call == RENAME_TO_FREE || call == XATTR || call == TMPFILE))
            continue;
        printf("%s", names[call]);
        const int result = call_any(call);
        printf(" %s\n", result < 0 ? name_of(errno) : "ok");
    }
    return 0;
}
