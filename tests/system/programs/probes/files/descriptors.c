/* Descriptors, positions, locks, pipes, and copying between descriptors. */
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/sendfile.h>

#include "file_probes.h"

#define AT(offset)                 (&(off_t){offset})
#define RANGE(type, start, length) (&(struct flock){.l_type = type, .l_start = start, .l_len = length})

GROUP(descriptors)
{
    int ends[2];
    P(dup(-1));
    P(dup2(0, -1));
    P(dup2(0, INT_MAX));
    P(dup2(CLOSED, CLOSED));
    P(dup3(0, 0, 0));
    P(dup3(0, 20, O_NONBLOCK));
    P(fcntl(dup3(0, 20, O_CLOEXEC), F_GETFD));
    P(fcntl(dup2(20, 20), F_GETFD));
    P(fcntl(20, F_DUPFD, 20));
    P(fcntl(20, F_DUPFD, -1));
    P(close_range(21, 20, 0));
    P(close_range(20, 21, NO_FLAG));
    P(close_range(21, ~0u, CLOSE_RANGE_CLOEXEC));
    P(fcntl(21, F_GETFD));
    LINUX(close_range(21, 21, CLOSE_RANGE_UNSHARE));
    P(close_range(3, ~0u, 0));
    P(close(20));
    LINUX(fcntl(0, F_SETOWN_EX, &(struct f_owner_ex){F_OWNER_PGRP, getpgrp()}));
    LINUX(fcntl(0, F_GETOWN) == -getpgrp());
    LINUX(fcntl(0, F_SETOWN_EX, &(struct f_owner_ex){77, 0}));
    LINUX(fcntl(0, F_GETSIG));
    LINUX(fcntl(0, F_GETLEASE));
    LINUX(fcntl(CLOSED, F_SETLK, bad));
    LINUX(fcntl(0, F_SETLK, bad));
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){4, 4});
    P(pipe(ends));
    P(socketpair(AF_UNIX, SOCK_STREAM, 0, ends));
    P(dup(0));
    P(dup(0));
    P(opens("new", O_CREAT));
    FIXED(EMFILE, mknod("new", 0644, 0));
    FIXED(EMFILE, truncate("new", 1));
}

GROUP(path_positions)
{
    const int fd = make_file("file"), appending = open("file", O_WRONLY | O_APPEND);
    P(lseek(fd, -1, SEEK_SET));
    P(lseek(fd, -11, SEEK_END));
    P(lseek(fd, INT64_MAX, SEEK_END));
    P(lseek(fd, 3, SEEK_DATA));
    P(lseek(fd, 3, SEEK_HOLE));
    P(lseek(fd, 10, SEEK_DATA));
    P(pread(fd, buffer, 9, INT64_MAX));
    P(pwrite(fd, buffer, 9, INT64_MAX));
    P(pwrite(appending, "a", 1, 0));
    P(lseek(appending, 0, SEEK_CUR));
    LINUX(status_of("file").st_size);
    P(ftruncate(fd, 11));
    P(pwritev2(fd, PIECE(2), 1, 0, NO_FLAG));
    FIXED(EOPNOTSUPP, pwritev2(fd, PIECE(0), 1, 0, 0x10));
    P(preadv2(fd, PIECE(2), 1, -2, 0));
    P(readv(fd, PIECE(1), -1));
    P(readv(fd, PIECE(1), IOV_MAX + 1));
    P(readv(fd, PIECE(SIZE_MAX), 1));
    P(sync_file_range(fd, -1, 1, 0));
    P(sync_file_range(fd, INT64_MAX, 9, 0));
    P(fallocate(fd, 0, 0, 0));
    P(fallocate(fd, FALLOC_FL_PUNCH_HOLE, 0, 1));
    P(fallocate(fd, 0, INT64_MAX, 9));
    LINUX(pread(fd, (char *)bad - 100, 999, 0));
    LINUX(pread(fd, bad, 9, 99));
    LINUX(write(fd, NULL, 0));
    signal(SIGXFSZ, SIG_IGN);
    setrlimit(RLIMIT_FSIZE, &(struct rlimit){5, 5});
    P(pwrite(fd, buffer, 9, 0));
    P(pwrite(fd, buffer, 9, 5));
    P(ftruncate(fd, 99));
    P(ftruncate(fd, 8));
    P(ftruncate(CLOSED, 99));
}

GROUP(path_locks)
{
    const int fd = make_file("file"), other = open("file", O_RDWR);
    struct flock found = {.l_type = F_WRLCK, .l_len = 7};
    P(flock(fd, LOCK_SH | LOCK_EX));
    P(flock(fd, LOCK_NB));
    P(flock(fd, LOCK_EX));
    P(flock(other, LOCK_SH | LOCK_NB));
    P(fcntl(fd, F_SETLK, RANGE(F_WRLCK, -1, 1)));
    P(fcntl(fd, F_SETLK, RANGE(F_WRLCK, INT64_MAX, 2)));
    P(fcntl(fd, F_GETLK, RANGE(F_UNLCK, 0, 0)));
    P(fcntl(fd, F_SETLK, RANGE(F_RDLCK, 20, 5)));
    P(fcntl(fd, F_SETLK, RANGE(F_WRLCK, 10, -5)));
    P(fcntl(fd, F_SETLK, RANGE(F_UNLCK, 7, 1)));
    P(close(open("file", O_PATH)));
    IN_CHILD
    {
        P(fcntl(fd, F_GETLK, &found));
        P(found.l_start * 100 + found.l_len);
        P(found.l_pid == getppid());
        P(fcntl(fd, F_SETLK, RANGE(F_RDLCK, 8, 1)));
        P(fcntl(fd, F_SETLK, RANGE(F_RDLCK, 20, 0)));
    }
    P(fcntl(other, F_OFD_SETLK, RANGE(F_WRLCK, 0, 0)));
    P(opens("file", O_RDONLY));
    P(fcntl(other, F_OFD_SETLK, RANGE(F_WRLCK, 0, 0)));
    P(fcntl(fd, F_GETLK, &found) ? 0 : found.l_pid == -1);
}

GROUP(path_copies)
{
    const int from = make_file("from"), to = make_file("to");
    off_t offset = 2;
    int ends[2];
    pipe(ends);
    P(sendfile(to, from, &offset, 99));
    P(offset * 100 + lseek(from, 0, SEEK_CUR));
    P(sendfile(to, from, AT(-1), 1));
    P(sendfile(to, ends[0], AT(0), 1));
    LINUX(sendfile(to, from, bad, 1));
    P(copy_file_range(from, NULL, to, NULL, 1, 1));
    P(copy_file_range(from, AT(99), to, NULL, 1, 0));
    P(copy_file_range(from, AT(0), from, AT(2), 5, 0));
    P(copy_file_range(from, AT(0), from, AT(10), 99, 0));
    P(pread(from, buffer, 99, 8) == 12 && HOLDS("890123456789"));
    P(copy_file_range(from, AT(5), to, AT(5), SIZE_MAX, 0));
    P(copy_file_range(from, AT(0), to, AT(INT64_MAX), 9, 0));
    P(splice(from, AT(1), ends[1], NULL, 4, 0));
    P(splice(from, AT(-1), ends[1], NULL, 4, 0));
    P(splice(from, NULL, ends[1], AT(0), 4, 0));
    P(splice(from, NULL, ends[1], NULL, 4, NO_FLAG));
    P(splice(ends[0], NULL, ends[1], NULL, 4, 0));
    P(splice(ends[0], NULL, to, AT(0), 99, SPLICE_F_MOVE));
    P(pread(to, buffer, 4, 0) == 4 && HOLDS("1234"));
    P(vmsplice(ends[1], PIECE(sizeof buffer), 1, 0) > 60000);
    P(vmsplice(ends[1], PIECE(9999), 1, SPLICE_F_NONBLOCK));
    P(vmsplice(ends[1], PIECE(1), IOV_MAX + 1, 0));
    P(vmsplice(ends[0], &(struct iovec){&offset, 4}, 1, 0) == 4 && !memcmp(&offset, "1234", 4));
}

GROUP(many_pipes)
{
    enum { USUAL_LIMIT = 16384 };
    int ends[2];
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){USUAL_LIMIT, USUAL_LIMIT}); /* the host's may be lower */
    while (pipe(ends) == 0)
        continue;
    P(pipe(ends));
}

GROUP(pipes)
{
    int ends[2];
    signal(SIGPIPE, SIG_IGN);
    LINUX(RAW(pipe, bad));
    P(pipe2(ends, O_APPEND));
    P(pipe2(ends, O_DIRECT));
    P(pipe2(ends, O_NONBLOCK | O_CLOEXEC));
    P(write(ends[1], buffer, sizeof buffer));
    P(write(ends[1], buffer, 1));
    P(events_of(ends[1]));
    P(unread(ends[1]));
    P(fcntl(ends[1], F_SETPIPE_SZ, 4096));
    LINUX(read(ends[0], bad, 1));
    P(read(ends[0], buffer, sizeof buffer));
    P(fcntl(ends[1], F_SETPIPE_SZ, 0));
    P(fcntl(ends[1], F_SETPIPE_SZ, 9000));
    P(fcntl(ends[1], F_SETPIPE_SZ, -1));
    P(write(ends[1], buffer, sizeof buffer));
    close(ends[1]);
    P(events_of(ends[0]));
    P(read(ends[0], buffer, sizeof buffer));
    LINUX(events_of(ends[0]));
    P(events_of(ends[0]) & ~POLLIN);
    pipe(ends);
    close(ends[0]);
    P(events_of(ends[1]));
    P(write(ends[1], "x", 1));
    P(write(ends[1], "x", 0));
}
