/* file_oracle DIRECTORY SEED CALLS: as path_oracle, for extended attributes, O_TMPFILE, O_DIRECT, fallocate and set-id
 * bits. It gives up root, for whom most of these rules do not hold. */
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#ifdef __GLIBC__
#define DESCRIPTORS "/proc/self/fd/%d"
#else
#define DESCRIPTORS "/dev/fd/%d"
#endif
#define ONE_OF(type, ...) ((type[]){__VA_ARGS__}[below(sizeof((type[]){__VA_ARGS__}) / sizeof(type))])

enum { HELD = 3, PAGE = 4096, BYTES_MAX = 400000, NOBODY = 65534 };

static unsigned long long state;
static _Alignas(PAGE) char buffer[2 * BYTES_MAX];

/* The operands of a call. */
static int fd;
static const char *path, *name;
static off_t offset, length;

static unsigned below(unsigned limit)
{
    state = state * 6364136223846793005ull + 1442695040888963407ull;
    return (unsigned)(state >> 33) % limit;
}

static off_t random_size(void)
{
    const off_t size = below(ONE_OF(unsigned, 10, 4000, 20000, BYTES_MAX, BYTES_MAX));
    return size - size % ONE_OF(int, 1, 1, 1, PAGE, 65536);
}

static long show_sum(const char *bytes, long count)
{
    unsigned sum = 0;
    for (long i = 0; i < count; i++)
        sum = sum * 31 + (unsigned char)bytes[i];
    printf(" %x", sum);
    return count;
}

static void *random_bytes(size_t count)
{
    return memset(buffer, 1 + (int)below(255), count);
}

/* ---- extended attributes ---- */

static long set_attribute(void)
{
    const size_t bytes = below(ONE_OF(unsigned, 2, 900));
    const void *value = random_bytes(bytes);
    const int flags = ONE_OF(int, 0, 0, XATTR_CREATE, XATTR_REPLACE);
    if (below(2))
        return fsetxattr(fd, name, value, bytes, flags);
    return (below(2) ? setxattr : lsetxattr)(path, name, value, bytes, flags);
}

static long get_attribute(void)
{
    const size_t size = ONE_OF(size_t, 0, 100, 1000, 1000);
    memset(buffer, 0, PAGE);
    if (below(2))
        return show_sum(buffer, fgetxattr(fd, name, buffer, size));
    return show_sum(buffer, (below(2) ? getxattr : lgetxattr)(path, name, buffer, size));
}

/* Their order is the file system's, and a host may add security labels. */
static long list_attributes(void)
{
    const long bytes = below(2) ? flistxattr(fd, buffer, PAGE) : listxattr(path, buffer, PAGE);
    long found = 0;
    for (long at = 0; at < bytes; at += (long)strlen(buffer + at) + 1)
        found += strncmp(buffer + at, "user.", 5) == 0 ? 1 << strlen(buffer + at) : 0;
    return bytes < 0 ? -1 : found;
}

static long remove_attribute(void)
{
    if (below(2))
        return fremovexattr(fd, name);
    return removexattr(path, name);
}

/* ---- names ---- */

static long hold(int opened)
{
    return opened < 0 || dup2(opened, fd) < 0 ? -1 : close(opened);
}

static long open_named(void)
{
    return hold(open(path, O_CREAT | ONE_OF(int, O_RDWR, O_RDWR, O_RDWR, O_RDWR | O_TRUNC, O_RDONLY), 0644));
}

static long open_unnamed(void)
{
    return hold(open(path, O_TMPFILE | ONE_OF(int, O_RDWR, O_RDWR, O_RDWR, O_RDWR | O_EXCL, O_RDONLY), 0666));
}

static long link_descriptor(void)
{
    snprintf(buffer, PAGE, DESCRIPTORS, fd);
    return linkat(AT_FDCWD, buffer, AT_FDCWD, path, AT_SYMLINK_FOLLOW);
}

static long remove_name(void)
{
    return unlink(ONE_OF(const char *, "a", "b", "d/c"));
}

static long change_mode(void)
{
    return fchmod(fd, ONE_OF(mode_t, 06755, 06755, 04644, 02644, 02654, 0444, 0200));
}

/* ---- contents ---- */

static long write_bytes(void)
{
    return pwrite(fd, random_bytes((size_t)length / 4 + 1), (size_t)length / 4 + 1, offset);
}

static long write_directly(void)
{
    const int direct = open("a", O_RDWR | O_DIRECT);
    if (direct < 0)
        return -1;
    printf(" %d", (fcntl(direct, F_GETFL) & O_DIRECT) != 0);
    printf(" %d", (int)pwrite(direct, random_bytes(PAGE), PAGE, offset - offset % PAGE));
    show_sum(buffer, pread(direct, buffer, PAGE, 0));
    return close(direct);
}

static long resize(void)
{
    return ftruncate(fd, length);
}

static long allocate(void)
{
    const int keep = FALLOC_FL_KEEP_SIZE, punch = FALLOC_FL_PUNCH_HOLE, zero = FALLOC_FL_ZERO_RANGE;
    const int mode = ONE_OF(int, 0, 0, keep, punch | keep, punch | keep, punch | keep, zero, zero | keep, punch);
    printf(" mode %d", mode);
    const int result = fallocate(fd, mode, offset, length);
    return result ? result : show_sum(buffer, pread(fd, buffer, sizeof buffer, 0));
}

static long allocate_while_mapped(void)
{
    const off_t bytes = lseek(fd, 0, SEEK_END);
    char *mapped = mmap(NULL, (size_t)bytes, PROT_READ, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED)
        return -1;
    const long result = allocate();
    show_sum(mapped, bytes);
    munmap(mapped, (size_t)bytes);
    return result >= 0;
}

static const char *name_of(int error)
{
#define NAMED(number) [number] = #number
    static const char *const names[256] = {NAMED(ENOENT),  NAMED(EEXIST), NAMED(ENOTDIR),   NAMED(EISDIR),
                                           NAMED(EINVAL),  NAMED(EPERM),  NAMED(EACCES),    NAMED(EBADF),
                                           NAMED(ENODATA), NAMED(ERANGE), NAMED(EOPNOTSUPP)};
    return error < 256 && names[error] ? names[error] : strerror(error);
}

static void call_any(void)
{
#define CALL(function)                                                                                                 \
    {                                                                                                                  \
        #function, function                                                                                            \
    }
    static const struct {
        const char *name;
        long (*run)(void);
    } calls[] = {CALL(set_attribute),   CALL(set_attribute),    CALL(get_attribute), CALL(get_attribute),
                 CALL(list_attributes), CALL(remove_attribute), CALL(open_named),    CALL(open_unnamed),
                 CALL(link_descriptor), CALL(remove_name),      CALL(change_mode),   CALL(write_bytes),
                 CALL(write_directly),  CALL(resize),           CALL(allocate),      CALL(allocate_while_mapped)},
      *call;
    struct stat s;
    call = &calls[below(sizeof calls / sizeof *calls)];
    path = ONE_OF(const char *, "a", "b", "d/c", "d", ".", "link");
    name = below(20) ? ONE_OF(const char *, "user.a", "user.a", "user.ab", "user.a b") : "user.";
    offset = random_size();
    length = random_size();
    printf("%s %s %s %ld+%ld", call->name, path, name, (long)offset, (long)length);
    const long result = call->run();
    printf(" = %ld %s", result, result < 0 ? name_of(errno) : "");
    if (fstat(fd, &s))
        err(1, "fstat");
    printf("; %o %d %ld\n", (unsigned)s.st_mode, (int)s.st_nlink, (long)s.st_size);
}

int main(int argc, char **argv)
{
    int held[HELD];
    umask(022);
    if (argc != 4)
        errx(2, "usage: file_oracle DIRECTORY SEED CALLS");
    if (mkdir(argv[1], 0755) || chdir(argv[1]) ||
        (!geteuid() && (chown(".", NOBODY, NOBODY) || setgid(NOBODY) || setuid(NOBODY))) || mkdir("d", 0755) ||
        symlink("a", "link"))
        err(2, "%s", argv[1]);
    state = strtoull(argv[2], NULL, 10);
    for (int i = 0; i < HELD; i++)
        held[i] = open(".", O_TMPFILE | O_RDWR, 0600);
    for (long left = strtol(argv[3], NULL, 10); left > 0; left--) {
        fd = held[below(HELD)];
        call_any();
    }
    return 0;
}
