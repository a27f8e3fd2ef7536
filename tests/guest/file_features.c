/* For tests of extended attributes, unnamed files and fallocate:
 *
 *     file_features mark TEXT PATH...     gives each an attribute of the largest size, which begins with the text
 *     file_features show PATH...          prints those texts
 *     file_features space DIRECTORY       checks what is stored and freed
 *     file_features wait GATE DIRECTORY...   keeps an unnamed file in each until the gate exists, then names it "named"
 */
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define MUST(condition) ((condition) ? (void)0 : err(1, "line %d: %s", __LINE__, #condition))
#define NAME            "user.mark"
#define MIB             ((off_t)1 << 20)

static char value[4000 - 2 - sizeof NAME];

static void mark(const char *text, char **paths)
{
    snprintf(value, sizeof value, "%s", text);
    for (; *paths; paths++) {
        MUST(!setxattr(*paths, NAME, value, sizeof value, 0));
        MUST(setxattr(*paths, "user.more", "", 0, 0) && errno == ENOSPC);
        MUST(setxattr(*paths, "security.more", "", 0, 0) && errno == ENOTSUP);
    }
}

static void show(char **paths)
{
    for (; *paths; paths++)
        puts(getxattr(*paths, NAME, value, sizeof value) == sizeof value ? value : "-");
}

/* In whole MiB, since a file system may count its tables. */
static int has(int fd, off_t length, off_t stored)
{
    struct stat s;
    return !fstat(fd, &s) && s.st_size == length * MIB && s.st_blocks * 512 / MIB == stored;
}

static void check_space(const char *directory)
{
    const int fd = open(directory, O_TMPFILE | O_RDWR, 0600);
    MUST(fallocate(fd, 0, 0, MIB * MIB) && errno == ENOSPC && has(fd, 0, 0));
    MUST(fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, MIB * MIB) && errno == ENOSPC);
    MUST(!posix_fallocate(fd, MIB, 5 * MIB) && has(fd, 6, 5));
    MUST(!fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 5 * MIB) && has(fd, 6, 1));
    char *mapped = mmap(NULL, MIB, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    MUST(mapped != MAP_FAILED && has(fd, 6, 1));
    *mapped = 'x';
    MUST(!fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, 2 * MIB) && has(fd, 6, 3) && *mapped == 'x');
    MUST(!fallocate(fd, FALLOC_FL_ZERO_RANGE, 0, 1) && !*mapped);
    MUST(linkat(fd, "", AT_FDCWD, strncmp(directory, "/data", 5) ? "/data/x" : "/tmp/x", AT_EMPTY_PATH) &&
         errno == EXDEV);
}

static void wait_with_files(const char *gate, char **directories, int count)
{
    int files[8];
    MUST(count <= 8);
    strcpy(value, "unnamed");
    for (int i = 0; i < count; i++) {
        files[i] = open(directories[i], O_TMPFILE | O_WRONLY, 0600);
        MUST(write(files[i], "text\n", 5) == 5 && !fsetxattr(files[i], NAME, value, sizeof value, 0));
    }
    MUST(puts("waiting") >= 0 && !fflush(stdout));
    while (access(gate, F_OK))
        usleep(200000);
    for (int i = 0; i < count; i++)
        MUST(!linkat(files[i], "", open(directories[i], O_RDONLY), "named", AT_EMPTY_PATH));
}

int main(int argc, char **argv)
{
    MUST(argc >= 3);
    if (strcmp(argv[1], "mark") == 0)
        mark(argv[2], argv + 3);
    else if (strcmp(argv[1], "show") == 0)
        show(argv + 2);
    else if (strcmp(argv[1], "space") == 0)
        check_space(argv[2]);
    else
        wait_with_files(argv[2], argv + 3, argc - 3);
    return 0;
}
