/* Special files, names, contents and times. */
#include "probes.h"

#include <dirent.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <sys/un.h>

static long size_of(const char *path)
{
    struct stat s;
    return stat(path, &s) ? -1 : s.st_size;
}

static void special_files(void)
{
    const struct sockaddr_un address = {AF_UNIX, "socket"};
    char byte;
    say_outcome("mkfifo", mkfifo("pipe", 0666));
    say_file("A named pipe", "pipe");
    say_outcome("Opening a pipe that has no reader", open("pipe", O_WRONLY | O_NONBLOCK));
    const int reader = MUST(open("pipe", O_RDONLY | O_NONBLOCK));
    MUST(write(MUST(open("pipe", O_WRONLY | O_TRUNC)), "x", 1));
    say_number("Reading a named pipe", read(reader, &byte, 1));
    say_outcome("fchmod of an open named pipe", fchmod(reader, 0600));
    MUST(chmod("pipe", 0640));
    say_file("A named pipe after chmod", "pipe");
    const int listener = MUST(bound_socket("socket"));
    say_file("A socket", "socket");
    MUST(listen(listener, 1));
    say_outcome("Connecting", connect(socket(AF_UNIX, SOCK_STREAM, 0), (void *)&address, sizeof address));
    say_outcome("Binding a name that exists", bound_socket("socket"));
    say_outcome("Opening a socket", open("socket", O_RDWR));
    MUST(close(listener));
    say_outcome("Connecting to a closed socket",
                connect(socket(AF_UNIX, SOCK_STREAM, 0), (void *)&address, sizeof address));
    say_outcome("mknod of a regular file", mknod("regular", S_IFREG | 0600, 0));
    say_outcome("mknod of a device", mknod("device", S_IFCHR | 0600, makedev(1, 3)));
    say_outcome("Opening a device file of the server", open("../null", O_WRONLY));
}

static void names(void)
{
    char text[3000] = "";
    new_file("a", 0644);
    new_file("b", 0644);
    say_outcome("RENAME_NOREPLACE", renameat2(AT_FDCWD, "a", AT_FDCWD, "c", RENAME_NOREPLACE));
    say_outcome("RENAME_EXCHANGE", renameat2(AT_FDCWD, "a", AT_FDCWD, "b", RENAME_EXCHANGE));
    say_outcome("O_TMPFILE", open(".", O_TMPFILE | O_RDWR, 0600));
    say_outcome("A link to another file system", link("a", "/tmp/probe"));
    say_outcome("A rename to another file system", rename("a", "/tmp/probe"));
    say_outcome("A name of 255 bytes", mkdir(memset(text, 'x', 255), 0700));
    say_outcome("A name of 256 bytes", mkdir(memset(text, 'x', 256), 0700));
    say_outcome("A symbolic link to 1,000 bytes", symlink(memset(text, 'x', 1000), "long"));
    say_outcome("A symbolic link to more than 1,023 bytes", symlink(memset(text, 'x', 2000), "longer"));
}

static int count_names(const char *prefix)
{
    int count = 0;
    DIR *directory = opendir(".");
    for (const struct dirent *e = readdir(directory); e; e = readdir(directory))
        if (strncmp(e->d_name, prefix, strlen(prefix)) == 0)
            count++;
    closedir(directory);
    return count;
}

static void removed_files(void)
{
    struct stat s;
    char byte, path[32];
    const int fd = new_file("file", 0644);
    MUST(unlink("file"));
    MUST(fstat(fd, &s));
    say_number("The link count of a removed open file", (long)s.st_nlink);
    say_number("Its hidden names", count_names(".nfs"));
    say_number("Reading it", pread(fd, &byte, 1, 0));
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    say_outcome("Opening it through /proc", open(path, O_RDONLY));
    const int replaced = new_file("old", 0644);
    new_file("new", 0644);
    MUST(rename("new", "old"));
    say_number("Reading a replaced open file", pread(replaced, &byte, 1, 0));
    const int linked = new_file("first", 0644);
    MUST(link("first", "second"));
    MUST(unlink("first"));
    MUST(unlink("second"));
    say_number("Reading an open file that has lost two names", pread(linked, &byte, 1, 0));
    MUST(mkdir("directory", 0755));
    new_file("directory/file", 0644);
    MUST(unlink("directory/file"));
    say_outcome("Removing the directory of a removed open file", rmdir("directory"));
}

static void removed_directory(void)
{
    MUST(mkdir("gone", 0755));
    const int gone = MUST(open("gone", O_RDONLY));
    new_file("file", 0644);
    MUST(rmdir("gone"));
    say_outcome("Creating a file in a removed directory", openat(gone, "new", O_WRONLY | O_CREAT, 0600));
    say_outcome("RENAME_NOREPLACE onto a removed open directory",
                renameat2(AT_FDCWD, "file", gone, ".", RENAME_NOREPLACE));
}

static void directories(void)
{
    struct statfs space;
    struct stat s;
    char name[16];
    for (int i = 0; i < 20; i++) {
        snprintf(name, sizeof name, "%d", i);
        MUST(mkdir(name, 0755));
    }
    say_number("The entries of a directory", count_names(""));
    MUST(stat(".", &s));
    say_number("The links of a directory", (long)s.st_nlink);
    DIR *directory = opendir(".");
    for (int i = 0; i < 10; i++)
        readdir(directory);
    const long position = telldir(directory);
    const struct dirent entry = *readdir(directory);
    MUST(stat(entry.d_name, &s));
    say("An entry's type, and whether it has the inode number", "%d %d", entry.d_type, entry.d_ino == s.st_ino);
    rewinddir(directory);
    seekdir(directory, position);
    say_number("seekdir finds the same entry", strcmp(readdir(directory)->d_name, entry.d_name) == 0);
    say_outcome("fsync of a directory", fsync(dirfd(directory)));
    say_outcome("syncfs", syncfs(dirfd(directory)));
    MUST(fstatfs(dirfd(directory), &space));
    say("statfs", "%lx %ld %d", space.f_type, space.f_namelen, space.f_bavail > 0);
    say("The server's reserved blocks in statfs", "%s", space.f_bfree > space.f_bavail ? "free" : "used");
}

static void contents(void)
{
    const int fd = new_file("file", 0644), copy = new_file("copy", 0644);
    int pending = 0, ends[2];
    say_outcome("fallocate", fallocate(fd, 0, 0, 4096));
    say_outcome("Punching a hole", fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 1));
    say_number("posix_fallocate", posix_fallocate(fd, 0, 9000));
    say_number("The size after it", size_of("file"));
    MUST(ftruncate(fd, 1 << 20));
    say_number("SEEK_HOLE", lseek(fd, 0, SEEK_HOLE));
    say_number("SEEK_DATA", lseek(fd, 100000, SEEK_DATA));
    say_number("SEEK_DATA at the end", lseek(fd, 1 << 20, SEEK_DATA));
    say_outcome("FIONREAD", ioctl(fd, FIONREAD, &pending));
    say_number("Its count", pending);
    say_number("copy_file_range", copy_file_range(fd, &(off_t){0}, copy, NULL, 5000, 0));
    say_number("sendfile", sendfile(copy, fd, &(off_t){0}, 5000));
    MUST(pipe(ends));
    say_number("splice", splice(fd, &(off_t){0}, ends[1], NULL, 100, 0));
    say_number("posix_fadvise", posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED));
    say_outcome("sync_file_range", sync_file_range(copy, 0, 0, SYNC_FILE_RANGE_WRITE));
    MUST(pwrite(MUST(open("copy", O_WRONLY | O_APPEND)), "x", 1, 0));
    say_number("The size after pwrite with O_APPEND", size_of("copy"));
    say_number("An unaligned write with O_DIRECT", write(MUST(open("copy", O_WRONLY | O_DIRECT)), "abc", 3));
    say_outcome("O_DIRECT with O_APPEND", open("copy", O_WRONLY | O_DIRECT | O_APPEND));
    say_outcome("A file of 1 TiB", ftruncate(copy, 1ll << 40));
    say_outcome("A file of 4 EiB", ftruncate(copy, 1ll << 62));
}

static void mappings(void)
{
    char byte = 0;
    const int fd = new_file("file", 0644);
    char *shared = mmap(NULL, 5, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    MUST(shared == MAP_FAILED ? -1 : 0);
    shared[0] = 'j';
    MUST(pread(fd, &byte, 1, 0));
    MUST(pwrite(fd, "y", 1, 4));
    say("A shared mapping beside reads and writes", "%c %.5s", byte, shared);
    say_outcome("msync", msync(shared, 5, MS_SYNC));
    say_outcome("A private mapping of a mapped file", (long)mmap(NULL, 5, PROT_READ, MAP_PRIVATE, fd, 0));
    say_outcome("A writable mapping of a read-only descriptor",
                (long)mmap(NULL, 5, PROT_WRITE, MAP_SHARED, open("file", O_RDONLY), 0));
}

static void say_time(const char *what, int fd, struct timespec time)
{
    struct stat s;
    MUST(futimens(fd, (struct timespec[]){{0, UTIME_OMIT}, time}));
    MUST(fstat(fd, &s));
    say(what, "%ld.%09ld", s.st_mtim.tv_sec, s.st_mtim.tv_nsec);
}

static void times(void)
{
    const int fd = new_file("file", 0644);
    say_time("A time that is set after a write", fd, (struct timespec){1000, 123456789});
    say_time("A time in 2100", fd, (struct timespec){4102444800, 0});
    say_time("A time before 1970", fd, (struct timespec){-1000, 0});
    MUST(symlink("file", "link"));
    say_outcome("A link's times", utimensat(AT_FDCWD, "link", (struct timespec[2]){0}, AT_SYMLINK_NOFOLLOW));
}

probe *const file_probes[] = {special_files, names, removed_files, removed_directory, directories, contents,
                              mappings,      times, NULL};
