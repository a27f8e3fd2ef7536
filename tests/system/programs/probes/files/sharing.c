/* What processes and descriptors share, calls that wait, and limits. */
#include <dirent.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/time.h>
#include <sys/un.h>

#include "file_probes.h"

static void ignore(int number) {}

GROUP(path_interruptions)
{
    int ends[2], pair[2];
    const int fd = make_file("file"), other = open("file", O_RDWR);
    struct flock all = {.l_type = F_WRLCK};
    P(pipe(ends) || socketpair(AF_UNIX, SOCK_STREAM, 0, pair) || mkfifo("fifo", 0644));
    P(flock(fd, LOCK_EX) || fcntl(fd, F_OFD_SETLK, &all));
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = ignore}, NULL);
    setitimer(ITIMER_REAL, &(struct itimerval){{0, 50000}, {0, 50000}}, NULL);
    P(read(ends[0], buffer, 1));
    P(splice(ends[0], NULL, fd, NULL, 1, 0));
    P(await_input(ends[0]));
    P(write(ends[1], buffer, sizeof buffer) > 0);
    P(read(eventfd(0, 0), buffer, 8));
    P(recv(pair[0], buffer, 1, 0));
    P(epoll_wait(epoll_create(1), &(struct epoll_event){0}, 1, -1));
    P(open("fifo", O_RDONLY));
    P(open("fifo", O_WRONLY));
    P(flock(other, LOCK_EX));
    P(fcntl(other, F_OFD_SETLKW, &all));
}

GROUP(path_sharing)
{
    const int fd = make_file("file"), copy = dup(fd);
    IN_CHILD
    {
        lseek(fd, 4, SEEK_SET);
        fcntl(fd, F_SETFL, O_APPEND | O_NONBLOCK);
        flock(fd, LOCK_EX);
    }
    P(lseek(copy, 0, SEEK_CUR));
    P(write(copy, "x", 1) + lseek(fd, 0, SEEK_CUR));
    FIXED(0, !!(fcntl(fd, F_GETFL) & O_NONBLOCK));
    P(flock(open("file", O_RDONLY), LOCK_SH | LOCK_NB));
    OK(mmap(NULL, 1, PROT_READ, MAP_PRIVATE, open("file", O_PATH), 0));
    P(link("file", "second") ? -1 : (long)status_of("file").st_nlink);
    P(rename("file", "second") || access("file", F_OK));
    P(unlink("file") || unlink("second") || fstat(fd, &status) ? -1 : (long)status.st_nlink);
    P(pwrite(make_file("sparse"), "x", 1, 1l << 33));
    P(status_of("sparse").st_blocks < 9999);
    P(mkdir("a", 0755) || mkdir("a/b", 0755) ? -1 : status_of("a").st_nlink > 0);
    P(rename("a", "a/b/c"));
    P(rename("a/b", "a"));
    P(rename("sparse", "a"));
    P(rename("a", "sparse"));
    P(link("a", "c"));
    P(rmdir("a/b/."));
    P(chdir("a/b") || rmdir("../b"));
    P(getcwd(buffer, 999) ? 0 : -1);
    P(opens("new", O_CREAT));
}

static int pass(const int pair[2], int fd, size_t capacity)
{
    _Alignas(8) char control[CMSG_SPACE(sizeof fd)];
    struct msghdr message = {
        .msg_iov = PIECE(1), .msg_iovlen = 1, .msg_control = control, .msg_controllen = sizeof control};
    *CMSG_FIRSTHDR(&message) =
        (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof fd), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(CMSG_FIRSTHDR(&message)), &fd, sizeof fd);
    if (sendmsg(pair[0], &message, 0) < 0)
        return -1;
    message.msg_controllen = capacity;
    return recvmsg(pair[1], &message, 0) < 0 ? -1 : !!(message.msg_flags & MSG_CTRUNC);
}

GROUP(socket_limits)
{
    int pair[2];
    const struct sockaddr_un name = {.sun_family = AF_UNIX, .sun_path = "name"};
    const int listener = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0), client = socket(AF_UNIX, SOCK_STREAM, 0);
    P(bind(listener, (struct sockaddr *)&name, sizeof name) || listen(listener, 1));
    P(connect(client, (struct sockaddr *)&name, sizeof name));
    P(setsockopt(client, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, 1000}, sizeof(struct timeval)));
    P(read(client, buffer, 1));
    socketpair(AF_UNIX, SOCK_DGRAM, 0, pair);
    P(pass(pair, CLOSED, 0));
    P(pass(pair, 0, 0));
    P(pass(pair, 0, CMSG_SPACE(4)));
    P(write(pair[0], "", 0));
    P(recv(pair[1], buffer, 9, MSG_DONTWAIT));
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){20, 20});
    while (dup(0) >= 0)
        continue;
    P(pass(pair, 0, CMSG_SPACE(4)));
    P(accept(listener, NULL, NULL));
    close(19);
    P(accept(listener, NULL, NULL));
    close(pair[1]);
    P(write(pair[0], "x", 1));
}

/* What the frameworks of test suites do before their first test. */
GROUP(linux_test_frameworks)
{
    char folder[] = "workXXXXXX";
    const char *const settings[] = {"kernel/pid_max", "kernel/threads-max", "net/core/somaxconn", "vm/max_map_count"};
    P(chown(mkdtemp(folder), -1, getgid()) || chmod(folder, 0777) || chdir(folder));
    const int fd = make_file("results");
    P(ftruncate(fd, 4096));
    int *results = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    P(unlink("results") || close(fd));
    IN_CHILD
    {
        *results = 7;
    }
    P(msync(results, 4096, MS_SYNC) ? -1 : *results);
    for (size_t i = 0; i < COUNT_OF(settings); i++) {
        probe_label("%s", settings[i]);
        OK(openat(open("/proc/sys", O_PATH), settings[i], O_RDONLY));
    }
}
