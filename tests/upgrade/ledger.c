/* ledger INPUT PREFIX: appends INPUT to PREFIX.copy in three parts, through descriptors that stay open. It waits for
 * the file PREFIX.2 before the second part and for PREFIX.3 before the third, and creates PREFIX.made with the second.
 * Its first and last line have the time of its start, which shows whether it has continued or started again.
 * It also holds a struct belongings throughout, so that its checkpoints have those kinds of records. */
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#define PART_BYTES 5000

struct belongings {
    int file;                           /* in /tmp, with an extended attribute */
    int queue, watch;                   /* of inotify, on that file */
    int pipe;                           /* PREFIX.pipe */
    int master, slave;                  /* of a terminal with unread output */
    int sealed, packets[2], sockets[2]; /* of a Linux program */
};

static const char *path_of(const char *prefix, const char *suffix)
{
    static char path[200];
    snprintf(path, sizeof path, "%s.%s", prefix, suffix);
    return path;
}

static void await_file(const char *path)
{
    while (access(path, F_OK) != 0)
        usleep(500000);
}

static void copy_part(int input, int output)
{
    static char part[PART_BYTES];
    const ssize_t count = read(input, part, sizeof part);
    assert(count == PART_BYTES);
    const ssize_t written = write(output, part, sizeof part);
    assert(written == PART_BYTES);
    const int synced = fsync(output);
    assert(synced == 0);
}

static void create(const char *path)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL, 0644);
    const ssize_t written = write(fd, "made\n", 5);
    const int closed = close(fd);
    assert(written == 5 && closed == 0);
}

/* Fails the second time, unless an undo has removed the attribute. */
static void mark(int fd)
{
    const int set = fsetxattr(fd, "user.mark", "kept", 4, XATTR_CREATE);
    assert(set == 0);
}

#ifdef __linux__
/* Leaves two packets in a pipe, and a message with its sender in a socket. */
static void acquire_linux_state(struct belongings *held)
{
    held->sealed = memfd_create("sealed", MFD_ALLOW_SEALING);
    const int sealed = fcntl(held->sealed, F_ADD_SEALS, F_SEAL_GROW);
    const int piped = pipe2(held->packets, O_DIRECT);
    const int paired = socketpair(AF_UNIX, SOCK_DGRAM, 0, held->sockets);
    const int asked = setsockopt(held->sockets[0], SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int));
    assert(sealed == 0 && piped == 0 && paired == 0 && asked == 0);

    const ssize_t first = write(held->packets[1], "one", 3);
    const ssize_t second = write(held->packets[1], "four", 4);
    const ssize_t sent = write(held->sockets[1], "signed", 6);
    assert(first == 3 && second == 4 && sent == 6);
}

static void verify_linux_state(const struct belongings *held)
{
    const int seals = fcntl(held->sealed, F_GET_SEALS);
    assert(seals == F_SEAL_GROW);

    char text[16];
    const ssize_t first = read(held->packets[0], text, sizeof text);
    const ssize_t second = read(held->packets[0], text, sizeof text);
    assert(first == 3 && second == 4 && memcmp(text, "four", 4) == 0);

    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct ucred))];
    struct iovec part = {text, sizeof text};
    struct msghdr message = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    const ssize_t received = recvmsg(held->sockets[0], &message, 0);
    const struct cmsghdr *header = CMSG_FIRSTHDR(&message);
    assert(received == 6 && header && header->cmsg_type == SCM_CREDENTIALS);
    struct ucred sender;
    memcpy(&sender, CMSG_DATA(header), sizeof sender);
    assert(sender.pid == getpid() && sender.uid == getuid());
}
#endif

static struct belongings acquire(const char *prefix)
{
    const char *path = path_of("/tmp/ledger", strrchr(prefix, '/') + 1);
    struct belongings held = {.file = open(path, O_RDWR | O_CREAT, 0644), .queue = inotify_init()};
    mark(held.file);
    held.watch = inotify_add_watch(held.queue, path, IN_MODIFY);
    const int made = mkfifo(path_of(prefix, "pipe"), 0644);
    held.pipe = open(path_of(prefix, "pipe"), O_RDWR);
    assert(held.watch >= 0 && made == 0 && held.pipe >= 0);
    held.master = posix_openpt(O_RDWR | O_NOCTTY);
    const int unlocked = unlockpt(held.master);
    held.slave = open(ptsname(held.master), O_RDWR | O_NOCTTY);
    const ssize_t shown = write(held.slave, "seen", 4);
    assert(unlocked == 0 && shown == 4);
#ifdef __linux__
    acquire_linux_state(&held);
#endif
    return held;
}

static void verify(const struct belongings *held)
{
    char value[4];
    ssize_t bytes = fgetxattr(held->file, "user.mark", value, sizeof value);
    assert(bytes == 4 && memcmp(value, "kept", 4) == 0);

    struct inotify_event event;
    bytes = write(held->file, "x", 1);
    assert(bytes == 1);
    bytes = read(held->queue, &event, sizeof event);
    assert(bytes == sizeof event && event.wd == held->watch && event.mask == IN_MODIFY);

    bytes = write(held->pipe, "x", 1);
    assert(bytes == 1);
    bytes = read(held->pipe, value, sizeof value);
    assert(bytes == 1 && value[0] == 'x');

    bytes = read(held->master, value, sizeof value);
    assert(bytes == 4 && memcmp(value, "seen", 4) == 0);
#ifdef __linux__
    verify_linux_state(held);
#endif
}

int main(int argc, char **argv)
{
    assert(argc == 3);
    const long long began = time(NULL);
    const int input = open(argv[1], O_RDONLY);
    const int output = open(path_of(argv[2], "copy"), O_WRONLY | O_CREAT | O_APPEND, 0644);
    const struct belongings held = acquire(argv[2]);
    setvbuf(stdout, NULL, _IOLBF, 0);
    copy_part(input, output);
    printf("began at %lld\n", began);

    await_file(path_of(argv[2], "2"));
    copy_part(input, output);
    create(path_of(argv[2], "made"));
    mark(output);
    puts("second part");

    await_file(path_of(argv[2], "3"));
    verify(&held);
    copy_part(input, output);
    printf("began at %lld\n", began);
    return 0;
}
