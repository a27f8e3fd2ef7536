/* The checks of /proc, of the calls about processes, and of System V semaphores and queues. */
#define _GNU_SOURCE
#include <dirent.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/msg.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/sem.h>
#include <sys/sendfile.h>
#include <sys/shm.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "checks.h"

#define UNTIL(condition)                                                                                               \
    for (int tries = 0; !(condition) && (tries < WAIT_MS / 10 || (CHECK(condition), false)); tries++)                  \
    usleep(10000)

enum { PIDFD_SEND_SIGNAL = 424, PIDFD_OPEN = 434, BY_PIDFD = 3, WITH_PIDFD = 0x1000 };

static char text[4096];

static const char *proc_text(pid_t pid, const char *name)
{
    snprintf(text, sizeof text, "/proc/%d/%s", pid, name);
    const int fd = open(text, O_RDONLY);
    memset(text, 0, sizeof text);
    if (fd >= 0 && read(fd, text, sizeof text - 1) >= 0)
        close(fd);
    return text;
}

/* A field of /proc/PID/stat by its number in proc(5), from 3 on. */
static const char *stat_field(pid_t pid, int number)
{
    const char *at = strrchr(proc_text(pid, "stat"), ')');
    for (int field = 2; at && field < number; field++)
        at = strchr(at + 1, ' ');
    return at ? at + 1 : "";
}

static int count_listed(const char *path, pid_t wanted)
{
    DIR *directory = opendir(path);
    int found = 0;
    while (directory) {
        struct dirent *entry = readdir(directory);
        if (!entry)
            break;
        found += wanted ? atoi(entry->d_name) == wanted : atoi(entry->d_name) > 0;
    }
    CHECK(directory && closedir(directory) == 0);
    return found;
}

static void *sleep_always(void *unused)
{
    for (;;)
        pause();
}

static pid_t sleeper(void)
{
    const pid_t child = fork();
    if (child == 0)
        sleep_always(NULL);
    return child;
}

static void other_processes(void)
{
    char path[64], own[1024] = "", other[1024] = "";
    const pid_t child = fork();
    if (child == 0) {
        own_path[0] = '@';
        pthread_create(&(pthread_t){0}, NULL, sleep_always, NULL);
        CHECK(chdir("/tmp") == 0 && setrlimit(RLIMIT_NOFILE, &(struct rlimit){77, 78}) == 0);
        prctl(PR_SET_NAME, "a) name");
        sleep_always(NULL);
    }
    UNTIL(!strcmp(proc_text(child, "comm"), "a) name\n") && *stat_field(child, 3) == 'S');
    CHECK(atoi(stat_field(child, 4)) == getpid() && atoi(stat_field(child, 5)) == getpgrp());
    CHECK(atoi(stat_field(child, 20)) == 2 && atol(stat_field(child, 23)) >= 4096 * atol(stat_field(child, 24)));
    CHECK(*proc_text(child, "cmdline") == '@' && strstr(proc_text(child, "limits"), "Max open files            77 "));
    snprintf(path, sizeof path, "/proc/%d/task", child);
    CHECK(count_listed("/proc", child) == 1 && count_listed(path, 0) == 2);
    snprintf(path, sizeof path, "/proc/%d/exe", child);
    CHECK(readlink("/proc/self/exe", own, sizeof own) > 0 && readlink(path, other, sizeof other) > 0 &&
          !strcmp(own, other));
    snprintf(path, sizeof path, "/proc/%d/cwd", child);
    CHECK(readlink(path, other, sizeof other) == 4 && !memcmp(other, "/tmp", 4));
    CHECK(setpriority(PRIO_PROCESS, child, 19) == 0 && atoi(stat_field(child, 19)) == 19);
    CHECK(getpriority(PRIO_PROCESS, child) == 19 && getpriority(PRIO_PGRP, 0) < 19);
    CHECK(kill(child, SIGSTOP) == 0);
    UNTIL(*stat_field(child, 3) == 'T');
    CHECK(kill(child, SIGKILL) == 0);
    UNTIL(*stat_field(child, 3) == 'Z');
    CHECK(status_of(child) == SIGKILL && count_listed("/proc", child) == 0);
    FAILS(lstat(path, &(struct stat){0}), ENOENT);
}

/* Monitors keep these open. */
static void proc_files_are_read_again(void)
{
    char first[64] = "", again[64] = "";
    const int fd = open("/proc/uptime", O_RDONLY);
    CHECK(read(fd, first, sizeof first - 1) > 0);
    UNTIL(lseek(fd, 0, SEEK_SET) == 0 && read(fd, again, sizeof again - 1) > 0 && atof(again) > atof(first));
    UNTIL(pread(fd, first, sizeof first - 1, 0) > 0 && atof(first) > atof(again));
}

static bool has_passed(struct timeval time)
{
    return time.tv_sec || time.tv_usec;
}

static void usage(void)
{
    enum { BYTES = 4 << 20 };
    struct rusage own, waited;
    int status;
    const pid_t child = fork();
    if (child == 0 && fork() == 0) {
        char *pages = mmap(NULL, BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        memset(pages, 1, BYTES);
        munmap(pages, BYTES);
        CHECK(getrusage(RUSAGE_SELF, &own) == 0 && own.ru_maxrss >= BYTES / 1024 / 2);
        while (getrusage(RUSAGE_SELF, &own) == 0 && !has_passed(own.ru_stime))
            close(open("/dev/null", O_RDONLY));
        _exit(failures);
    }
    if (child == 0)
        _exit(wait(&status) < 0 || status);
    CHECK(wait4(child, &status, 0, &waited) == child && status == 0 && waited.ru_maxrss >= BYTES / 1024 / 2);
    CHECK(has_passed(waited.ru_stime) && waited.ru_minflt > 0 && atol(stat_field(getpid(), 11)) >= waited.ru_minflt);
}

static void subreapers(void)
{
    int value = -1, status, ends[2];
    CHECK(prctl(PR_SET_CHILD_SUBREAPER, 1) == 0 && prctl(PR_GET_CHILD_SUBREAPER, &value) == 0 && value == 1);
    CHECK(pipe(ends) == 0);
    const pid_t child = fork();
    if (child == 0) {
        CHECK(prctl(PR_GET_CHILD_SUBREAPER, &value) == 0 && value == 0);
        const pid_t orphan = fork();
        if (orphan == 0) {
            CHECK(prctl(PR_SET_PDEATHSIG, SIGUSR1) == 0 && prctl(PR_GET_PDEATHSIG, &value) == 0 && value == SIGUSR1);
            if (failures || write(ends[1], "x", 1) != 1)
                _exit(1);
            sleep_always(NULL);
        }
        _exit(read(ends[0], text, 1) != 1 || failures);
    }
    CHECK(status_of(child) == 0 && wait(&status) > 0 && status == SIGUSR1);
    FAILS(wait(NULL), ECHILD);
}

static void pidfds(void)
{
    struct epoll_event event = {EPOLLIN};
    siginfo_t info;
    const pid_t child = sleeper();
    int fd = (int)syscall(PIDFD_OPEN, child, O_NONBLOCK);
    const int epoll = epoll_create1(0);
    struct pollfd ended = {fd, POLLIN};
    CHECK(fcntl(fd, F_GETFD) == FD_CLOEXEC && poll(&ended, 1, 0) == 0 && !epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event));
    FAILS(waitid(BY_PIDFD, fd, &info, WEXITED), EAGAIN);
    FAILS(read(fd, text, 8), EINVAL);
    FAILS(syscall(PIDFD_SEND_SIGNAL, epoll, SIGTERM, NULL, 0), EBADF);
    snprintf(text, sizeof text, "/proc/%d", child);
    const int directory = open(text, O_DIRECTORY);
    CHECK(syscall(PIDFD_SEND_SIGNAL, directory, 0, NULL, 0) == 0);
    FAILS(syscall(PIDFD_SEND_SIGNAL, openat(directory, "task", O_DIRECTORY), 0, NULL, 0), EBADF);
    FAILS(syscall(PIDFD_SEND_SIGNAL, open("/", O_DIRECTORY), 0, NULL, 0), EBADF);
    CHECK(syscall(PIDFD_SEND_SIGNAL, fd, SIGTERM, NULL, 0) == 0 && epoll_wait(epoll, &event, 1, WAIT_MS) == 1);
    CHECK(waitid(BY_PIDFD, fd, &info, WEXITED) == 0 && info.si_pid == child && info.si_status == SIGTERM);
    CHECK(poll(&ended, 1, 0) == 1 && epoll_ctl(epoll, EPOLL_CTL_DEL, fd, NULL) == 0);
    FAILS(syscall(PIDFD_SEND_SIGNAL, fd, SIGTERM, NULL, 0), ESRCH);
    FAILS(syscall(PIDFD_SEND_SIGNAL, directory, SIGTERM, NULL, 0), ESRCH);
    FAILS(syscall(PIDFD_OPEN, child, 0), ESRCH);
    if (syscall(SYS_clone, WITH_PIDFD | SIGCHLD, NULL, &ended.fd, NULL, 0) == 0)
        _exit(5);
    CHECK(poll(&ended, 1, WAIT_MS) == 1 && waitid(BY_PIDFD, ended.fd, &info, WEXITED) == 0 && info.si_status == 5);
}

static int status_after_exec(int directory, const char *path, char **arguments, int flags)
{
    const pid_t child = fork();
    if (child == 0) {
        syscall(SYS_execveat, directory, path, arguments, environ, flags);
        _exit(100 + errno);
    }
    return status_of(child) >> 8;
}

static void exec_variants(void)
{
    enum { WORDS = 1500 };
    static char *named[] = {"other name", "--name", NULL}, *many[WORDS + 3] = {"calls", "--count"}, word[1000];
    char path[1024] = "";
    CHECK(readlink("/proc/self/exe", path, sizeof path) > 0);
    CHECK(status_after_exec(open(path, O_RDONLY | O_CLOEXEC), "", named, AT_EMPTY_PATH) == 7);
    CHECK(status_after_exec(AT_FDCWD, "", named, 0) == 100 + ENOENT);
    CHECK(status_after_exec(AT_FDCWD, path, named, 1) == 100 + EINVAL);
    memset(word, 'x', sizeof word - 1);
    for (int i = 0; i < WORDS; i++)
        many[2 + i] = word;
    CHECK(status_after_exec(AT_FDCWD, path, many, 0) == WORDS / 100);
    char *name = strrchr(path, '/');
    *name++ = 0;
    CHECK(status_after_exec(open(path, O_RDONLY | O_DIRECTORY), name, named, 0) == 7);
    const pid_t child = fork();
    if (child == 0)
        execl("/proc/self/exe", "waiting", "--pause", NULL);
    UNTIL(!strcmp(proc_text(child, "cmdline"), "waiting"));
    FAILS(setpgid(child, child), EACCES);
    CHECK(kill(child, SIGKILL) == 0 && status_of(child) == SIGKILL);
}

static void limits_and_policies(void)
{
    struct rlimit limit, seen;
    int priority = 0;
    for (int which = 0; which < RLIM_NLIMITS; which++) {
        CHECK(getrlimit(which, &limit) == 0);
        limit.rlim_cur = limit.rlim_cur == RLIM_INFINITY ? 1 << 30 : limit.rlim_cur / 2;
        CHECK(setrlimit(which, &limit) == 0 && getrlimit(which, &seen) == 0 && seen.rlim_cur == limit.rlim_cur);
    }
    CHECK(syscall(SYS_sched_setscheduler, 0, SCHED_BATCH, &priority) == 0 &&
          syscall(SYS_ioprio_set, 1, 0, 3 << 13) == 0);
    CHECK(syscall(SYS_sched_getscheduler, 0) == SCHED_BATCH && syscall(SYS_ioprio_get, 1, 0) == 3 << 13);
    FAILS(syscall(SYS_sched_setscheduler, 0, 4, &priority), EINVAL);
    cpu_set_t one;
    CPU_ZERO(&one);
    CPU_SET(sched_getcpu(), &one);
    CHECK(sched_setaffinity(0, sizeof one, &one) == 0);
    CHECK(status_after_exec(AT_FDCWD, "/proc/self/exe", (char *[]){"calls", "--cpus", NULL}, 0) == 1);
    const pid_t child = fork();
    if (child == 0)
        execl("/proc/self/exe", "waiting", "--pause", NULL);
    UNTIL(!strcmp(proc_text(child, "cmdline"), "waiting") && *stat_field(child, 3) == 'S');
    CHECK(prlimit(child, RLIMIT_RTTIME, NULL, &seen) == 0 && seen.rlim_cur == limit.rlim_cur);
    CHECK(kill(child, SIGKILL) == 0 && status_of(child) == SIGKILL);
}

static void pipes_and_copies(void)
{
    static char data[200000], copy[sizeof data];
    int first[2], second[2];
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = (char)(i % 251);
    CHECK(pipe2(first, O_NONBLOCK) == 0 && pipe2(second, O_NONBLOCK) == 0 && write(first[1], data, 5000) == 5000);
    FAILS(fcntl(first[0], F_SETPIPE_SZ, 4096), EBUSY);
    CHECK(fcntl(first[0], F_SETPIPE_SZ, 200001) == 262144 && fcntl(first[1], F_GETPIPE_SZ) == 262144);
    CHECK(write(first[1], data + 5000, sizeof data - 5000) == sizeof data - 5000);
    CHECK(tee(first[0], second[1], 9000, 0) == 9000 && read(second[0], copy, sizeof copy) == 9000 &&
          !memcmp(copy, data, 9000));
    for (ssize_t done = 0, got = 1; done < (ssize_t)sizeof copy && got > 0; done += got)
        CHECK((got = read(first[0], copy + done, sizeof copy - (size_t)done)) > 0);
    CHECK(!memcmp(copy, data, sizeof data));
    CHECK(fcntl(second[0], F_SETPIPE_SZ, 1) == 4096 && write(second[1], data, sizeof data) == 4096);
    FAILS(tee(first[0], second[1], 1, SPLICE_F_NONBLOCK), EAGAIN);
    const int file = fileno(tmpfile());
    FAILS(tee(file, second[1], 1, 0), EINVAL);
    FAILS(sendfile(first[0], file, NULL, 1), EBADF);
    FAILS(sendfile(-1, file, NULL, 0), EBADF);
    FAILS(splice(first[0], NULL, open("/", O_RDONLY), NULL, 1, 0), EBADF);
    FAILS(splice(open("/", O_RDONLY), NULL, first[1], NULL, 1, 0), EINVAL);
}

static void the_lowest_lock_is_named(void)
{
    const int fd = fileno(tmpfile());
    struct flock found = {F_WRLCK, SEEK_SET, 0, 0};
    CHECK(fcntl(fd, F_SETLK, &(struct flock){F_WRLCK, SEEK_SET, 20, 5}) == 0);
    CHECK(fcntl(fd, F_SETLK, &(struct flock){F_RDLCK, SEEK_SET, 10, 5}) == 0);
    const pid_t child = fork();
    if (child == 0)
        _exit(fcntl(fd, F_GETLK, &found) ? 0 : (int)found.l_start);
    CHECK(status_of(child) == 10 << 8);
}

static pid_t peer_of(int fd)
{
    struct ucred peer = {0};
    CHECK(getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) == 0);
    CHECK(peer.uid == geteuid() && peer.gid == getegid());
    return peer.pid;
}

static void peer_credentials(void)
{
    struct sockaddr_un name = {AF_UNIX, ""};
    socklen_t bytes = sizeof name;
    int ends[2];
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0 && peer_of(ends[0]) == getpid() &&
          peer_of(ends[1]) == getpid());
    const int listener = socket(AF_UNIX, SOCK_STREAM, 0), client = socket(AF_UNIX, SOCK_STREAM, 0);
    CHECK(bind(listener, (struct sockaddr *)&name, sizeof(sa_family_t)) == 0 && listen(listener, 1) == 0);
    CHECK(getsockname(listener, (struct sockaddr *)&name, &bytes) == 0);
    const pid_t child = fork();
    if (child == 0)
        _exit(connect(client, (struct sockaddr *)&name, bytes) || peer_of(client) != getppid() || failures);
    CHECK(status_of(child) == 0 && peer_of(accept(listener, NULL, NULL)) == child);
}

static int change(int id, int number, int by, int flags)
{
    return semop(id, &(struct sembuf){(unsigned short)number, (short)by, (short)flags}, 1);
}

static void semaphores(void)
{
    const key_t key = getpid() | 0x40000000;
    const int id = semget(key, 2, IPC_CREAT | IPC_EXCL | 0600);
    unsigned short values[2] = {1, 0};
    struct semid_ds status;
    CHECK(id >= 0 && semget(key, 0, 0) == id && semctl(id, 0, SETALL, values) == 0);
    FAILS(semget(key, 3, 0), EINVAL);
    FAILS(semget(key, 2, IPC_CREAT | IPC_EXCL), EEXIST);
    FAILS(semop(id, (struct sembuf[]){{0, -1, 0}, {1, -1, IPC_NOWAIT}}, 2), EAGAIN);
    FAILS(semtimedop(id, &(struct sembuf){0, 0, 0}, 1, &(struct timespec){0, 1000000}), EAGAIN);
    FAILS(change(id, 2, 1, 0), EFBIG);
    FAILS(change(id, 0, 32767, 0), ERANGE);
    CHECK(semctl(id, 0, GETVAL) == 1 && semctl(id, 0, IPC_STAT, &status) == 0 && status.sem_nsems == 2);
    /* The holder is killed while another waits. */
    const pid_t holder = fork();
    if (holder == 0)
        _exit(change(id, 0, -1, SEM_UNDO) || change(id, 1, -1, 0));
    UNTIL(semctl(id, 1, GETNCNT) == 1);
    const pid_t waiter = fork();
    if (waiter == 0)
        _exit(change(id, 0, -1, 0) || change(id, 1, -1, 0) != -1 || errno != EIDRM);
    UNTIL(semctl(id, 0, GETNCNT) == 1);
    CHECK(kill(holder, SIGKILL) == 0 && status_of(holder) == SIGKILL);
    UNTIL(semctl(id, 0, GETPID) == waiter && semctl(id, 1, GETNCNT) == 1);
    CHECK(semctl(id, 0, IPC_RMID) == 0 && status_of(waiter) == 0);
    FAILS(semget(key, 0, 0), ENOENT);
    FAILS(change(id, 0, 1, 0), EINVAL);
}

static void ignore(int number) {}

static void message_queues(void)
{
    static struct {
        long type;
        char text[8192];
    } m;
    const int id = msgget(IPC_PRIVATE, 0600);
    struct msqid_ds status;
    for (m.type = 3; m.type > 0; m.type--)
        CHECK(msgsnd(id, &m, (size_t)sprintf(m.text, "type %ld", m.type), 0) == 0);
    FAILS(msgsnd(id, &m, 1, 0), EINVAL);
    CHECK(msgctl(id, IPC_STAT, &status) == 0 && status.msg_qnum == 3 && status.msg_lspid == getpid());
    FAILS(msgrcv(id, &m, 2, 0, 0), E2BIG);
    FAILS(msgrcv(id, &m, 9, 4, IPC_NOWAIT), ENOMSG);
    CHECK(msgrcv(id, &m, 9, -2, 0) == 6 && m.type == 1 && !memcmp(m.text, "type 1", 6));
    CHECK(msgrcv(id, &m, 9, 3, MSG_EXCEPT) == 6 && m.type == 2 && !memcmp(m.text, "type 2", 6));
    CHECK(msgrcv(id, &m, 2, 0, MSG_NOERROR) == 2 && m.type == 3);
    const pid_t child = fork();
    for (int i = 0; i < 20; i++) {
        if (child == 0)
            CHECK(msgsnd(id, memset(&m, i + 1, sizeof m), sizeof m.text, 0) == 0);
        else
            CHECK(msgrcv(id, &m, sizeof m.text, 0, 0) == sizeof m.text && m.text[8191] == i + 1);
    }
    if (child == 0)
        _exit(failures);
    CHECK(status_of(child) == 0 &&
          sigaction(SIGALRM, &(struct sigaction){.sa_handler = ignore, .sa_flags = SA_RESTART}, NULL) == 0);
    ualarm(5000, 5000);
    FAILS(msgrcv(id, &m, 9, 0, 0), EINTR);
    ualarm(0, 0);
    CHECK(msgctl(id, IPC_RMID, NULL) == 0);
}

/* Returns a child that waits for semaphore 0. Its status is 0 if it succeeds. */
static pid_t semaphore_waiter(int id, struct sembuf *operations, size_t count)
{
    const int command = operations->sem_op ? GETNCNT : GETZCNT, before = semctl(id, 0, command);
    const pid_t child = fork();
    if (child == 0)
        _exit(semop(id, operations, count) != 0);
    UNTIL(semctl(id, 0, command) == before + 1);
    return child;
}

static void a_post_stays_with_its_waiter(void)
{
    const int id = semget(IPC_PRIVATE, 2, 0600);
    struct sembuf take[] = {{0, -1, 0}, {1, 1, 0}};
    const pid_t killed = semaphore_waiter(id, take, 1), first = semaphore_waiter(id, take, 2);
    const pid_t second = semaphore_waiter(id, take, 1);
    CHECK(kill(killed, SIGKILL) == 0 && status_of(killed) == SIGKILL && change(id, 0, 1, 0) == 0);
    FAILS(change(id, 0, -1, IPC_NOWAIT), EAGAIN);
    CHECK(semctl(id, 0, GETNCNT) == 1 && semctl(id, 1, GETVAL) == 1 && semctl(id, 0, GETPID) == first);
    CHECK(semctl(id, 0, SETVAL, 1) == 0 && semctl(id, 0, SETVAL, 0) == 0);
    CHECK(status_of(first) == 0 && status_of(second) == 0);
    const pid_t undoer = semaphore_waiter(id, &(struct sembuf){0, -1, SEM_UNDO}, 1);
    CHECK(change(id, 0, 1, 0) == 0 && semctl(id, 0, GETNCNT) == 0 && status_of(undoer) == 0);
    const pid_t for_zero = semaphore_waiter(id, &(struct sembuf){0, 0, 0}, 1);
    CHECK(change(id, 0, -1, 0) == 0 && change(id, 0, 1, 0) == 0 && status_of(for_zero) == 0);
    CHECK(change(id, 0, -1, 0) == 0);
    const pid_t last = semaphore_waiter(id, take, 1), late = semaphore_waiter(id, take, 1);
    CHECK(change(id, 0, 1, 0) == 0 && semctl(id, 0, IPC_RMID) == 0 && status_of(last) == 0 && status_of(late) != 0);
}

/* The requests need more records than a set has, and then SEM_UNDO needs some of theirs. */
static void a_crowded_set_serves_all(void)
{
    enum { WAITERS = 6, OPERATIONS = 250 };
    const int id = semget(IPC_PRIVATE, 1 + OPERATIONS, 0600);
    struct sembuf take[OPERATIONS], give[OPERATIONS];
    pid_t waiters[WAITERS];
    for (int i = 0; i < OPERATIONS; i++) {
        take[i] = (struct sembuf){0, -1, 0};
        give[i] = (struct sembuf){(unsigned short)(1 + i), 1, SEM_UNDO};
    }
    for (int i = 0; i < WAITERS; i++)
        waiters[i] = semaphore_waiter(id, take, OPERATIONS);
    CHECK(semop(id, give, OPERATIONS) == 0 && change(id, 0, WAITERS * OPERATIONS + 1, 0) == 0);
    for (int i = 0; i < WAITERS; i++)
        CHECK(status_of(waiters[i]) == 0);
    CHECK(semctl(id, 0, GETVAL) == 1 && semctl(id, 0, IPC_RMID) == 0);
}

struct letter {
    long type;
    char text;
};

/* Returns a child that waits. Its status is 0 if it gets `expected`. No call counts waiting receivers, and a process
 * also sleeps while a server works for it, so the child has to be seen asleep many times in a row. */
static pid_t message_waiter(int id, long type, char expected)
{
    struct letter m;
    int asleep = 0;
    const pid_t child = fork();
    if (child == 0)
        _exit(msgrcv(id, &m, 1, type, 0) != 1 || m.text != expected);
    UNTIL((asleep =
               *stat_field(child, 3) == 'S' && msgctl(id, IPC_STAT, &(struct msqid_ds){0}) == 0 ? asleep + 1 : 0) == 8);
    return child;
}

static void a_message_stays_with_its_waiter(void)
{
    const int id = msgget(IPC_PRIVATE, 0600);
    const pid_t killed = message_waiter(id, 0, 0), last = message_waiter(id, 7, 'c');
    const pid_t first = message_waiter(id, -2, 'a'), second = message_waiter(id, 0, 'b');
    struct msqid_ds status;
    CHECK(kill(killed, SIGKILL) == 0 && status_of(killed) == SIGKILL);
    CHECK(msgsnd(id, &(struct letter){2, 'a'}, 1, 0) == 0 && msgsnd(id, &(struct letter){1, 'b'}, 1, 0) == 0);
    FAILS(msgrcv(id, &(struct letter){0}, 1, 0, IPC_NOWAIT), ENOMSG);
    CHECK(msgctl(id, IPC_STAT, &status) == 0 && status.msg_qnum == 0);
    CHECK(msgsnd(id, &(struct letter){7, 'c'}, 1, 0) == 0 && msgctl(id, IPC_RMID, NULL) == 0);
    CHECK(status_of(first) == 0 && status_of(second) == 0 && status_of(last) == 0);
}

static void system_v_needs_no_descriptor(void)
{
    const key_t key = getpid() | 0x40000000;
    struct rlimit before;
    struct letter m = {1, 'a'};
    struct shmid_ds status;
    struct shm_info all;
    CHECK(getrlimit(RLIMIT_NOFILE, &before) == 0 &&
          setrlimit(RLIMIT_NOFILE, &(struct rlimit){1, before.rlim_max}) == 0);
    FAILS(dup(1), EMFILE);
    const int set = semget(key, 1, IPC_CREAT | IPC_EXCL | 0600), queue = msgget(IPC_PRIVATE, 0600);
    const int segment = shmget(key, 1, IPC_CREAT | IPC_EXCL | 0600);
    CHECK(semget(key, 0, 0) == set && change(set, 0, 1, 0) == 0 && semctl(set, 0, IPC_RMID) == 0);
    CHECK(msgsnd(queue, &m, 1, 0) == 0 && msgrcv(queue, &m, 1, 0, 0) == 1 && msgctl(queue, IPC_RMID, NULL) == 0);
    CHECK(shmdt(shmat(segment, NULL, 0)) == 0 && shmctl(0, SHM_INFO, (void *)&all) >= 0 && all.shm_tot > 0);
    CHECK(shmctl(segment, IPC_STAT, &status) == 0 && shmctl(segment, IPC_SET, &status) == 0);
    CHECK(shmctl(segment, IPC_RMID, NULL) == 0 && setrlimit(RLIMIT_NOFILE, &before) == 0);
}

static void shmdt_detaches_only_segments(void)
{
    const int id = shmget(IPC_PRIVATE, 4096, 0600), fd = memfd_create("file", 0);
    CHECK(ftruncate(fd, 8192) == 0);
    char *file = mmap(NULL, 4096, PROT_READ, MAP_SHARED, fd, 4096);
    char *replaced = shmat(id, NULL, 0), *moved = shmat(id, NULL, 0);
    CHECK(shmctl(id, IPC_RMID, NULL) == 0 &&
          mmap(replaced, 4096, PROT_READ, MAP_SHARED | MAP_FIXED, fd, 4096) == replaced);
    FAILS(shmdt(file), EINVAL);
    FAILS(shmdt(replaced), EINVAL);
    CHECK(mremap(moved, 4096, 4096, MREMAP_MAYMOVE | MREMAP_FIXED, file) == file && shmdt(file) == 0);
    CHECK(munmap(replaced, 4096) == 0 && close(fd) == 0);
}

/* ---- in a movable task ---- */

enum { FOREIGN_KEY = 0x5e4a };

void await_file(const char *path, int pidfd)
{
    CHECK(puts("ready") >= 0 && fflush(stdout) == 0);
    while (access(path, F_OK) != 0)
        CHECK(poll(&(struct pollfd){pidfd, POLLIN}, 1, 200) == 0);
}

/* Its children wait in semop and msgrcv, and it polls a pidfd, while it moves. */
static void travel(const char *stop)
{
    struct {
        long type;
        char text[8];
    } m = {1, "parked"};
    char start[5] = "", rest[sizeof text] = "", before[sizeof text];
    int ends[2], pair[2], value;
    siginfo_t info;
    const int set = semget(IPC_PRIVATE, 2, 0600), queue = msgget(IPC_PRIVATE, 0600);
    CHECK(semctl(set, 0, SETVAL, 1) == 0 && msgsnd(queue, &m, sizeof m.text, 0) == 0);
    const pid_t holder = fork();
    if (holder == 0)
        _exit(change(set, 0, -1, SEM_UNDO) || change(set, 1, -1, 0) ? 1 : 4);
    const pid_t receiver = fork();
    if (receiver == 0)
        _exit(msgrcv(queue, &m, sizeof m.text, 2, 0) != sizeof m.text);
    const pid_t reaped = sleeper();
    const int of_holder = (int)syscall(PIDFD_OPEN, holder, 0), of_reaped = (int)syscall(PIDFD_OPEN, reaped, 0);
    CHECK(kill(reaped, SIGKILL) == 0 && status_of(reaped) == SIGKILL);
    const int limits = open("/proc/self/limits", O_RDONLY), directory = open("/proc/self", O_RDONLY | O_DIRECTORY);
    strcpy(before, proc_text(getpid(), "limits"));
    CHECK(read(limits, start, 4) == 4 && pipe(ends) == 0 && fcntl(ends[0], F_SETPIPE_SZ, 1 << 18) == 1 << 18);
    for (int i = 0; i < 32; i++)
        CHECK(write(ends[1], before, sizeof before) == sizeof before);
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0 && prctl(PR_SET_CHILD_SUBREAPER, 1) == 0);
    UNTIL(semctl(set, 1, GETNCNT) == 1);

    await_file(stop, of_holder);

    CHECK(read(limits, rest, sizeof rest - 1) > 0 && !strcmp(rest, before + 4));
    CHECK(read(openat(directory, "stat", O_RDONLY), rest, sizeof rest - 1) > 0 && atoi(rest) == getpid());
    CHECK(fcntl(ends[0], F_GETPIPE_SZ) == 1 << 18 && close(ends[1]) == 0);
    for (value = 0; read(ends[0], rest, sizeof rest) == sizeof rest && !strcmp(rest, before);)
        value++;
    CHECK(value == 32 && peer_of(pair[0]) == getpid() && prctl(PR_GET_CHILD_SUBREAPER, &value) == 0 && value == 1);
    FAILS(syscall(PIDFD_SEND_SIGNAL, of_reaped, 0, NULL, 0), ESRCH);
    CHECK(semctl(set, 0, GETVAL) == 0 && semctl(set, 1, GETNCNT) == 1 && change(set, 1, 1, 0) == 0);
    CHECK(poll(&(struct pollfd){of_holder, POLLIN}, 1, WAIT_MS) == 1);
    CHECK(waitid(BY_PIDFD, of_holder, &info, WEXITED) == 0 && info.si_pid == holder && info.si_status == 4);
    m.type = 2;
    CHECK(semctl(set, 0, GETVAL) == 1 && msgsnd(queue, &m, sizeof m.text, 0) == 0 && status_of(receiver) == 0);
    CHECK(msgrcv(queue, &m, sizeof m.text, 0, IPC_NOWAIT) == sizeof m.text && m.type == 1);
    CHECK(semctl(set, 0, IPC_RMID) == 0 && msgctl(queue, IPC_RMID, NULL) == 0);
}

int hold_objects(const char *kind, const char *argument)
{
    if (!strcmp(kind, "own"))
        travel(argument);
    if (!strcmp(kind, "new-set"))
        return semget(FOREIGN_KEY, 1, IPC_CREAT | 0600) < 0;
    if (!strcmp(kind, "foreign-set")) {
        CHECK(change(semget(FOREIGN_KEY, 0, 0), 0, 1, 0) == 0);
        await_file(argument, -1);
    }
    if (!strcmp(kind, "watched-pidfd")) {
        const int fd = (int)syscall(PIDFD_OPEN, getpid(), 0);
        CHECK(epoll_ctl(epoll_create1(0), EPOLL_CTL_ADD, fd, &(struct epoll_event){EPOLLIN}) == 0);
        await_file(argument, fd);
    }
    return failures != 0;
}

const struct test process_tests[] = {TEST(other_processes),
                                     TEST(proc_files_are_read_again),
                                     TEST(usage),
                                     TEST(subreapers),
                                     TEST(pidfds),
                                     TEST(exec_variants),
                                     TEST(limits_and_policies),
                                     TEST(pipes_and_copies),
                                     TEST(the_lowest_lock_is_named),
                                     TEST(peer_credentials),
                                     TEST(semaphores),
                                     TEST(message_queues),
                                     TEST(a_post_stays_with_its_waiter),
                                     TEST(a_crowded_set_serves_all),
                                     TEST(a_message_stays_with_its_waiter),
                                     TEST(system_v_needs_no_descriptor),
                                     TEST(shmdt_detaches_only_segments),
                                     {0}};
