/* Calls that only Linux has, checked against their manual pages. Files are created in $TMPDIR. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <linux/futex.h>
#include <linux/openat2.h>
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/msg.h>
#include <sys/resource.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "checks.h"

enum { FCHMODAT2 = 452, PAGE = 4096 };

static int new_file(const char *name)
{
    return open(name, O_RDWR | O_CREAT, 0600);
}

static void enter_new_directory(void)
{
    char name[] = "extensions-XXXXXX";
    CHECK(chdir(getenv("TMPDIR") ? getenv("TMPDIR") : "/tmp") == 0 && mkdtemp(name) && chdir(name) == 0);
}

static const char *text_of(const char *path)
{
    static char text[1 << 16];
    FILE *file = fopen(path, "r");
    CHECK(file);
    text[fread(text, 1, sizeof text - 1, file)] = 0;
    fclose(file);
    return text;
}

static void ignore(int number) {}

static void interrupt_often(void)
{
    CHECK(sigaction(SIGALRM, &(struct sigaction){.sa_handler = ignore}, NULL) == 0);
    CHECK(setitimer(ITIMER_REAL, &(struct itimerval){{0, 50000}, {0, 50000}}, NULL) == 0);
}

/* ---- locks ---- */

static int lock_byte(int fd, int command, short type, off_t byte)
{
    return fcntl(fd, command, &(struct flock){.l_type = type, .l_start = byte, .l_len = 1});
}

static void *await_first_byte(void *fd)
{
    sigset_t all;
    CHECK(sigfillset(&all) == 0 && pthread_sigmask(SIG_BLOCK, &all, NULL) == 0);
    CHECK(lock_byte(*(int *)fd, F_OFD_SETLKW, F_WRLCK, 0) == 0);
    return NULL;
}

/* One open file waits for the process, and the process waits for another one. */
static void mixed_locks(void)
{
    pthread_t thread;
    enter_new_directory();
    int own = new_file("f"), holder = new_file("f"), waiter = new_file("f");
    CHECK(lock_byte(own, F_SETLK, F_WRLCK, 0) == 0 && lock_byte(holder, F_OFD_SETLK, F_WRLCK, 1) == 0);
    CHECK(pthread_create(&thread, NULL, await_first_byte, &waiter) == 0);
    interrupt_often();
    for (int i = 0; i < 5; i++)
        FAILS(lock_byte(own, F_SETLKW, F_WRLCK, 1), EINTR);
    CHECK(lock_byte(own, F_SETLK, F_UNLCK, 0) == 0 && pthread_join(thread, NULL) == 0);
}

/* ---- paths ---- */

static void modes(void)
{
    struct stat s;
    struct utsname system;
    enter_new_directory();
    CHECK(new_file("f") >= 0 && symlink("f", "link") == 0 && uname(&system) == 0);
    if (syscall(FCHMODAT2, AT_FDCWD, "link", 0640, 0) && errno == ENOSYS && !strstr(system.release, "shoal"))
        return; /* Linux before 6.6 */
    FAILS(syscall(FCHMODAT2, AT_FDCWD, "link", 0600, AT_SYMLINK_NOFOLLOW), EOPNOTSUPP);
    FAILS(syscall(FCHMODAT2, AT_FDCWD, "f", 0600, 1), EINVAL);
    CHECK(stat("f", &s) == 0 && s.st_mode == (S_IFREG | 0640));
    CHECK(syscall(FCHMODAT2, AT_FDCWD, "f", 0604, AT_SYMLINK_NOFOLLOW) == 0);
    CHECK(stat("f", &s) == 0 && s.st_mode == (S_IFREG | 0604));
    CHECK(syscall(FCHMODAT2, open("f", O_PATH), "", 0400, AT_EMPTY_PATH) == 0);
    CHECK(stat("f", &s) == 0 && s.st_mode == (S_IFREG | 0400));
}

/* Linux gives EAGAIN for ".." during any rename on the machine. */
static int open_with(int directory, const char *path, uint64_t flags, uint64_t resolve)
{
    const struct open_how how = {flags, flags & O_CREAT ? 0600 : 0, resolve};
    long fd;
    for (;;) {
        fd = syscall(SYS_openat2, directory, path, &how, sizeof how);
        if (fd >= 0 || errno != EAGAIN)
            break;
    }
    return (int)fd;
}

/* Closes the descriptor. */
static bool is_file(int fd, const char *path)
{
    struct stat a, b;
    return !fstat(fd, &a) && !close(fd) && !lstat(path, &b) && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

static void open_arguments(void)
{
    const struct open_how invalid[] = {{1ull << 40},      {O_PATH | O_RDWR}, {0, 0600},
                                       {O_CREAT, 010000}, {0, 0, 1 << 20},   {0, 0, RESOLVE_BENEATH | RESOLVE_IN_ROOT}};
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        FAILS(syscall(SYS_openat2, AT_FDCWD, ".", &invalid[i], sizeof *invalid), EINVAL);
    CHECK(syscall(SYS_openat2, AT_FDCWD, ".", (uint64_t[4]){0}, 32) >= 0);
    FAILS(syscall(SYS_openat2, AT_FDCWD, ".", (uint64_t[4]){[3] = 1}, 32), E2BIG);
    FAILS(syscall(SYS_openat2, AT_FDCWD, ".", (uint64_t[4]){0}, 16), EINVAL);
    FAILS(syscall(SYS_openat2, AT_FDCWD, ".", NULL, 24), EFAULT);
    FAILS(open_with(999, "f", 0, RESOLVE_BENEATH), EBADF);
    FAILS(open_with(AT_FDCWD, "", 0, RESOLVE_BENEATH), ENOENT);
}

static void restricted_paths(void)
{
    enter_new_directory();
    CHECK(mkdir("top", 0700) == 0 && mkdir("top/d", 0700) == 0 && new_file("f") >= 0 && new_file("top/f") >= 0);
    CHECK(!symlink("../f", "top/up") && !symlink("/f", "top/d/absolute") && !symlink("d", "top/in"));
    CHECK(!symlink("loop", "top/loop") && !symlink("../new", "top/dangling"));
    const int top = open("top", O_PATH), lowest = dup(top);
    CHECK(close(lowest) == 0 && is_file(open_with(top, "up", 0, RESOLVE_NO_MAGICLINKS), "f"));
    CHECK(is_file(open_with(top, "in/.././/f", 0, RESOLVE_BENEATH | RESOLVE_NO_XDEV), "top/f"));
    CHECK(is_file(open_with(top, "in/", O_NOFOLLOW, RESOLVE_BENEATH), "top/d"));
    CHECK(is_file(open_with(top, "d/..", 0, RESOLVE_BENEATH), "top"));
    for (const char **path = (const char *[]){"../f", "/f", "up", "in/absolute", "d/../../f", NULL}; *path; path++) {
        FAILS(open_with(top, *path, 0, RESOLVE_BENEATH), EXDEV);
        CHECK(is_file(open_with(top, *path, 0, RESOLVE_IN_ROOT), "top/f"));
    }
    FAILS(open_with(top, "dangling", O_CREAT | O_EXCL, RESOLVE_IN_ROOT), EEXIST);
    CHECK(is_file(open_with(top, "dangling", O_CREAT, RESOLVE_IN_ROOT), "top/new") && access("new", F_OK));
    FAILS(open_with(top, "in/../f", 0, RESOLVE_NO_SYMLINKS), ELOOP);
    CHECK(is_file(open_with(top, "up", O_PATH | O_NOFOLLOW, RESOLVE_NO_SYMLINKS), "top/up"));
    FAILS(open_with(top, "loop", 0, RESOLVE_BENEATH), ELOOP);
    FAILS(open_with(top, "f/", 0, RESOLVE_BENEATH), ENOTDIR);
    FAILS(open_with(top, "other/", O_CREAT, RESOLVE_BENEATH), EISDIR);
    FAILS(open_with(top, "/proc/version", 0, RESOLVE_NO_XDEV), EXDEV);
    FAILS(open_with(top, "/proc/self/cwd/f", 0, RESOLVE_NO_MAGICLINKS), ELOOP);
    CHECK(open_with(top, "f", 0, RESOLVE_BENEATH) == lowest);
    CHECK(open_with(top, "/proc/self/status", 0, RESOLVE_NO_MAGICLINKS) == lowest + 1);
    FAILS(open_with(open("/proc", O_PATH), "self/cwd", 0, RESOLVE_IN_ROOT), EXDEV);
    char absolute[PAGE];
    CHECK(realpath("f", absolute) && is_file(open_with(top, absolute, 0, RESOLVE_NO_SYMLINKS), "f"));
    CHECK(is_file(open_with(open("/", O_PATH), absolute, 0, RESOLVE_IN_ROOT), "f"));
}

/* ---- seals ---- */

static int sealed_page(int seals)
{
    const int fd = memfd_create("sealed", MFD_ALLOW_SEALING);
    CHECK(fcntl(fd, F_GET_SEALS) == 0 && ftruncate(fd, PAGE) == 0 && write(fd, "a", 1) == 1);
    CHECK(fcntl(fd, F_ADD_SEALS, seals) == 0 && fcntl(fd, F_GET_SEALS) == seals);
    return fd;
}

static int reopen(int fd, int flags)
{
    char path[32];
    sprintf(path, "/proc/self/fd/%d", fd);
    return open(path, flags);
}

static char *map_page(int fd, int protection, int flags)
{
    return mmap(NULL, PAGE, protection, flags, fd, 0);
}

static void check_unwritable(int fd)
{
    FAILS(pwrite(fd, "b", 1, 0), EPERM);
    FAILS(write(reopen(fd, O_RDWR), "b", 1), EPERM);
    FAILS(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, PAGE), EPERM);
    FAILS((long)map_page(fd, PROT_WRITE, MAP_SHARED), EPERM);
    CHECK(++*map_page(fd, PROT_READ | PROT_WRITE, MAP_PRIVATE) == 'b');
    CHECK(*map_page(fd, PROT_READ, MAP_PRIVATE) == 'a');
}

static void length_seals(void)
{
    const int plain = memfd_create("plain", 0), grows = sealed_page(F_SEAL_SHRINK), shrinks = sealed_page(F_SEAL_GROW);
    CHECK(fcntl(plain, F_GET_SEALS) == F_SEAL_SEAL);
    FAILS(fcntl(plain, F_ADD_SEALS, F_SEAL_GROW), EPERM);
    FAILS(fcntl(sealed_page(F_SEAL_SEAL), F_ADD_SEALS, F_SEAL_GROW), EPERM);
    FAILS(fcntl(reopen(grows, O_RDONLY), F_ADD_SEALS, F_SEAL_GROW), EPERM);
    FAILS(fcntl(grows, F_ADD_SEALS, 128), EINVAL);
    FAILS(fcntl(eventfd(0, 0), F_GET_SEALS), EINVAL);
    FAILS(ftruncate(grows, 1), EPERM);
    FAILS(reopen(grows, O_RDWR | O_TRUNC), EPERM);
    CHECK(pwrite(grows, "b", 1, PAGE) == 1 && ftruncate(grows, 2 * PAGE) == 0);
    FAILS(ftruncate(shrinks, PAGE + 1), EPERM);
    FAILS(pwrite(shrinks, "b", 1, PAGE), EPERM);
    FAILS(fallocate(shrinks, 0, 0, 2 * PAGE), EPERM);
    CHECK(pwrite(shrinks, "b", 1, PAGE - 1) == 1 && ftruncate(shrinks, 1) == 0);
}

static void write_seals(void)
{
    const int fd = sealed_page(0);
    char *page = map_page(fd, PROT_WRITE, MAP_SHARED);
    FAILS(fcntl(fd, F_ADD_SEALS, F_SEAL_WRITE), EBUSY);
    CHECK(munmap(page, PAGE) == 0);
    const pid_t child = fork();
    if (child == 0)
        _exit(fcntl(fd, F_ADD_SEALS, F_SEAL_WRITE));
    CHECK(status_of(child) == 0);
    check_unwritable(fd);
}

/* ---- io_setup ---- */

static aio_context_t new_context(void)
{
    aio_context_t context = 0;
    CHECK(syscall(SYS_io_setup, 8, &context) == 0);
    return context;
}

static struct iocb request(int operation, int fd, const void *buffer, size_t count, off_t offset)
{
    return (struct iocb){.aio_data = 7,
                         .aio_lio_opcode = operation,
                         .aio_fildes = fd,
                         .aio_buf = (uintptr_t)buffer,
                         .aio_nbytes = count,
                         .aio_offset = offset};
}

static long submit(aio_context_t context, struct iocb r)
{
    return syscall(SYS_io_submit, context, 1L, (struct iocb *[]){&r});
}

static long next_result(aio_context_t context)
{
    struct io_event event = {0};
    CHECK(syscall(SYS_io_getevents, context, 1L, 1L, &event, NULL) == 1 && event.data == 7);
    return event.res;
}

static void *await_two_bytes(void *context)
{
    CHECK(next_result((aio_context_t)context) == 2);
    return NULL;
}

static void aio_requests(void)
{
    char text[8] = "";
    eventfd_t count;
    pthread_t thread;
    struct io_event events[2];
    enter_new_directory();
    const aio_context_t c = new_context();
    const int fd = new_file("f");
    const struct iovec pieces[] = {{text + 2, 2}, {text, 2}};
    CHECK(pthread_create(&thread, NULL, await_two_bytes, (void *)c) == 0);
    CHECK(submit(c, request(IOCB_CMD_PWRITE, fd, "cd", 2, 2)) == 1 && pthread_join(thread, NULL) == 0);
    CHECK(submit(c, request(IOCB_CMD_PWRITEV, fd, &(struct iovec){"ab", 2}, 1, 0)) == 1 && next_result(c) == 2);
    CHECK(submit(c, request(IOCB_CMD_FSYNC, fd, NULL, 0, 0)) == 1 && next_result(c) == 0);
    CHECK(submit(c, request(IOCB_CMD_PREADV, fd, pieces, 2, 0)) == 1 && next_result(c) == 4 && !strcmp(text, "cdab"));
    CHECK(submit(c, request(IOCB_CMD_PREAD, fd, NULL, 1, 0)) == 1 && next_result(c) == -EFAULT);
    struct iocb good = request(IOCB_CMD_PREAD, fd, text, 8, 1), bad = request(IOCB_CMD_PREAD, -1, text, 1, 0);
    good.aio_flags = IOCB_FLAG_RESFD;
    good.aio_resfd = eventfd(0, 0);
    CHECK(syscall(SYS_io_submit, c, 2L, (struct iocb *[]){&good, &bad}) == 1);
    CHECK(eventfd_read(good.aio_resfd, &count) == 0 && count == 1 && lseek(fd, 0, SEEK_CUR) == 0);
    FAILS(syscall(SYS_io_cancel, c, &good, events), EINVAL);
    CHECK(syscall(SYS_io_pgetevents, c, 2L, 2L, events, &(struct timespec){0, 1000}, NULL) == 1);
    CHECK(events->obj == (uintptr_t)&good && events->res == 3 && !strcmp(text, "bcdb"));
    FAILS(submit(c, bad), EBADF);
    FAILS(submit(c, request(99, fd, text, 1, 0)), EINVAL);
    FAILS(submit(c, request(IOCB_CMD_PREAD, fd, text, 1, -1)), EINVAL);
    FAILS(submit(c, request(IOCB_CMD_PWRITE, open("f", O_RDONLY), text, 1, 0)), EBADF);
}

static void aio_contexts(void)
{
    enum { SLOTS = 1, HEAD, TAIL, MAGIC };
    struct io_event event;
    aio_context_t c = new_context();
    volatile uint32_t *ring = (uint32_t *)c;
    const struct iocb r = request(IOCB_CMD_PWRITE, memfd_create("f", 0), "a", 1, 0);
    uint32_t count = 0;
    FAILS(syscall(SYS_io_setup, 1, &c), EINVAL);
    FAILS(syscall(SYS_io_setup, 0, &(aio_context_t){0}), EINVAL);
    FAILS(syscall(SYS_io_setup, atol(text_of("/proc/sys/fs/aio-max-nr")), &(aio_context_t){0}), EAGAIN);
    CHECK(atol(text_of("/proc/sys/fs/aio-nr")) >= 8);
    while (submit(c, r) == 1)
        count++;
    CHECK(errno == EAGAIN && count >= 8 && count < ring[SLOTS] && ring[TAIL] == count && ring[MAGIC] == 0xa10a10a1);
    ring[HEAD] = count; /* as fio does */
    for (int i = 0; i < 3; i++)
        CHECK(submit(c, r) == 1 && next_result(c) == 1);
    const pid_t child = fork();
    if (child == 0)
        _exit(submit(c, r) != -1 || errno != EINVAL);
    CHECK(status_of(child) == 0);
    interrupt_often();
    FAILS(syscall(SYS_io_getevents, c, 1L, 1L, &event, NULL), EINTR);
    CHECK(syscall(SYS_io_destroy, c) == 0);
    FAILS(syscall(SYS_io_destroy, c), EINVAL);
}

/* ---- futex_waitv ---- */

static long wait_for_words(uint32_t *words, unsigned count, const struct timespec *time)
{
    struct futex_waitv list[FUTEX_WAITV_MAX + 1];
    for (unsigned i = 0; i < count; i++)
        list[i] = (struct futex_waitv){.uaddr = (uintptr_t)&words[i], .flags = FUTEX_32};
    return syscall(SYS_futex_waitv, list, count, 0, time, CLOCK_MONOTONIC);
}

static pid_t start_waiter(uint32_t *words, unsigned count)
{
    const pid_t child = fork();
    if (child == 0)
        _exit(wait_for_words(words, count, NULL) != count - 1 || syscall(SYS_futex, words, FUTEX_WAKE, 1) != 0);
    return child;
}

static void wake_waiter(uint32_t *word, pid_t child)
{
    while (syscall(SYS_futex, word, FUTEX_WAKE, 1) == 0)
        usleep(1000);
    CHECK(status_of(child) == 0);
}

static void futex_vectors(void)
{
    uint32_t *words = (uint32_t *)map_page(-1, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS);
    FAILS(wait_for_words(words, 0, NULL), EINVAL);
    FAILS(wait_for_words(words, FUTEX_WAITV_MAX + 1, NULL), EINVAL);
    FAILS(wait_for_words(NULL, 2, NULL), EFAULT);
    FAILS(wait_for_words((uint32_t[]){0, 1}, 2, NULL), EAGAIN);
    FAILS(wait_for_words(words, 3, &(struct timespec){0, 1}), ETIMEDOUT);
    for (unsigned count = 1; count <= FUTEX_WAITV_MAX; count *= 2)
        wake_waiter(&words[count - 1], start_waiter(words, count));
    interrupt_often();
    FAILS(wait_for_words(words, 3, NULL), EINTR);
}

/* ---- F_SETSIG ---- */

/* Returns the end for reading. */
static int pipe_that_signals(int number, sigset_t *set)
{
    int ends[2];
    CHECK(!sigemptyset(set) && !sigaddset(set, number) && !sigprocmask(SIG_BLOCK, set, NULL) && !pipe(ends));
    FAILS(fcntl(ends[0], F_SETSIG, 65), EINVAL);
    CHECK(!fcntl(ends[0], F_GETSIG) && !fcntl(ends[0], F_SETSIG, number) && fcntl(ends[0], F_GETSIG) == number);
    CHECK(!fcntl(ends[0], F_SETOWN, getpid()) && !fcntl(ends[0], F_SETFL, O_ASYNC) && write(ends[1], "x", 1) == 1);
    return ends[0];
}

static void chosen_signals(void)
{
    sigset_t set;
    siginfo_t info;
    struct signalfd_siginfo record;
    int fd = pipe_that_signals(SIGRTMIN + 1, &set);
    CHECK(sigwaitinfo(&set, &info) == SIGRTMIN + 1 && info.si_fd == fd);
    CHECK(info.si_code == POLL_IN && info.si_band == (POLLIN | POLLRDNORM));
    fd = pipe_that_signals(SIGUSR1, &set);
    CHECK(read(signalfd(-1, &set, 0), &record, sizeof record) == sizeof record);
    CHECK(record.ssi_signo == SIGUSR1 && record.ssi_code == POLL_IN && record.ssi_fd == fd);
}

/* ---- /proc ---- */

static long switches_of(pid_t pid, const char *label)
{
    char path[32];
    sprintf(path, "/proc/%d/status", pid);
    return atol(strstr(text_of(path), label) + strlen(label));
}

static void context_switches(void)
{
    static const char waits[] = "\nvoluntary_ctxt_switches:", preemptions[] = "\nnonvoluntary_ctxt_switches:";
    cpu_set_t one = {0};
    CPU_SET(sched_getcpu(), &one);
    CHECK(sched_setaffinity(0, sizeof one, &one) == 0);
    const pid_t busy = fork();
    if (busy == 0)
        for (;;)
            continue;
    const long before = switches_of(getpid(), waits);
    for (int i = 0; i < 100; i++)
        usleep(5000);
    CHECK(switches_of(getpid(), waits) >= before + 50);
    CHECK(switches_of(busy, waits) < 50 && switches_of(busy, preemptions) > 0);
    CHECK(kill(busy, SIGKILL) == 0 && status_of(busy) == SIGKILL);
}

/* The fourth column, or -1 if the table lacks the object. */
static long listed_size(const char *path, int wanted)
{
    long size;
    int id, mode;
    for (const char *line = text_of(path);; line++) {
        line = strchr(line, '\n');
        if (!line)
            break;
        if (sscanf(line, "%*d %d %o %ld", &id, &mode, &size) == 3 && id == wanted && mode == 0640)
            return size;
    }
    return -1;
}

static void system_v_tables(void)
{
    struct shminfo segments;
    struct msginfo queues;
    struct seminfo sets;
    const int segment = shmget(IPC_PRIVATE, 5000, 0640), set = semget(IPC_PRIVATE, 3, 0640);
    const int queue = msgget(IPC_PRIVATE, 0640);
    CHECK(msgsnd(queue, (long[]){1, 0}, 5, 0) == 0 && listed_size("/proc/sysvipc/msg", queue) == 5);
    CHECK(listed_size("/proc/sysvipc/shm", segment) == 5000 && listed_size("/proc/sysvipc/sem", set) == 3);
    CHECK(!shmctl(segment, IPC_RMID, NULL) && !semctl(set, 0, IPC_RMID) && !msgctl(queue, IPC_RMID, NULL));
    CHECK(listed_size("/proc/sysvipc/shm", segment) == -1);
    CHECK(shmctl(0, IPC_INFO, (void *)&segments) >= 0 && msgctl(0, IPC_INFO, (void *)&queues) >= 0);
    CHECK(strtoul(text_of("/proc/sys/kernel/shmmax"), NULL, 10) == segments.shmmax);
    CHECK(shmget(IPC_PRIVATE, segments.shmmax + 1, 0600) < 0 && errno == EINVAL);
    CHECK(atoi(text_of("/proc/sys/kernel/msgmnb")) == queues.msgmnb);
    CHECK(semctl(0, 0, IPC_INFO, &sets) >= 0 && atoi(text_of("/proc/sys/kernel/sem")) == sets.semmsl);
    CHECK(atoi(text_of("/proc/sys/kernel/ngroups_max")) == 65536 && access("/proc/cmdline", F_OK) == 0);
}

static void *sleep_often(void *unused)
{
    for (int i = 0; i < 100; i++)
        usleep(5000);
    return NULL;
}

static void switches_in_usage(void)
{
    struct rusage process, own;
    pthread_t thread;
    CHECK(!pthread_create(&thread, NULL, sleep_often, NULL) && !pthread_join(thread, NULL));
    CHECK(!getrusage(RUSAGE_THREAD, &own) && !getrusage(RUSAGE_SELF, &process));
    CHECK(own.ru_nvcsw > 0 && process.ru_nvcsw >= own.ru_nvcsw + 50);
}

static long io_of(pid_t pid, const char *label)
{
    char path[32];
    sprintf(path, "/proc/%d/io", pid);
    return atol(strstr(text_of(path), label) + strlen(label));
}

static char block[3 * PAGE];

static void io_counters(void)
{
    int output[2];
    enter_new_directory();
    const int file = new_file("counted");
    CHECK(write(file, block, PAGE) == PAGE && pwritev(file, &(struct iovec){block, 5}, 1, 0) == 5);
    CHECK(pread(file, block, 100, 0) == 100 && io_of(getpid(), "rchar:") == 100);
    CHECK(io_of(getpid(), "wchar:") == PAGE + 5 && io_of(getpid(), "syscw:") == 2);
    if (getenv("TMPDIR") && strcmp(getenv("TMPDIR"), "/data") == 0)
        CHECK(io_of(getpid(), "write_bytes:") == PAGE + 5 && io_of(getpid(), "read_bytes:") == 100);
    CHECK(pipe(output) == 0);
    const pid_t child = fork();
    if (child == 0 && write(file, block, 1000) == 1000 && dup2(output[1], 1) == 1)
        _exit(execl("/proc/self/exe", own_path, "--await", "absent", NULL));
    CHECK(read(output[0], block, PAGE) == 6);
    while (io_of(child, "wchar:") % 1000 == 0) /* until its write has returned */
        sched_yield();
    CHECK(io_of(child, "wchar:") == 1006 && kill(child, SIGKILL) == 0 && status_of(child) == SIGKILL);
}

static void file_limits(void)
{
    long open_files, most;
    int ends[2], low, high;
    for (int i = 0; i < 200; i++)
        CHECK(pipe(ends) == 0);
    CHECK(sscanf(text_of("/proc/sys/fs/file-nr"), "%ld 0 %ld", &open_files, &most) == 2);
    CHECK(open_files >= 300 && open_files <= most && most == atol(text_of("/proc/sys/fs/file-max")));
    CHECK(atol(text_of("/proc/sys/fs/inotify/max_user_watches")) >= 8192);
    struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!bind(fd, (void *)&own, sizeof own) && !getsockname(fd, (void *)&own, &(socklen_t){sizeof own}));
    CHECK(sscanf(text_of("/proc/sys/net/ipv4/ip_local_port_range"), "%d %d", &low, &high) == 2);
    CHECK(ntohs(own.sin_port) >= low && ntohs(own.sin_port) <= high);
}

/* ---- requeueing ---- */

static long requeue(uint32_t *from, long to_wake, long to_move, uint32_t *to)
{
    return syscall(SYS_futex, from, FUTEX_CMP_REQUEUE, to_wake, to_move, to, 0);
}

/* It begins to wait for the first word, and is moved to the second. */
static pid_t requeued_waiter(uint32_t *words)
{
    const pid_t child = fork();
    if (child == 0)
        _exit(syscall(SYS_futex, words, FUTEX_WAIT, 0, NULL) && errno != EAGAIN);
    while (requeue(words, 0, 1, words + 1) == 0)
        usleep(1000);
    return child;
}

static void futex_requeue(void)
{
    uint32_t *words = (uint32_t *)map_page(-1, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS);
    pid_t waiters[4];
    for (int i = 0; i < 4; i++)
        waiters[i] = requeued_waiter(words);
    FAILS(syscall(SYS_futex, words + 1, FUTEX_CMP_REQUEUE, 1, 1L, words, 7), EAGAIN);
    CHECK(syscall(SYS_futex, words, FUTEX_WAKE, 9) == 0 && requeue(words + 1, 0, 9, words + 1) == 4);
    CHECK(requeue(words + 1, 1, 2, words + 2) == 3 && syscall(SYS_futex, words + 2, FUTEX_WAKE, 9) == 2);
    CHECK(syscall(SYS_futex, words + 1, FUTEX_REQUEUE, 0, 9L, words, 7) == 1);
    CHECK(syscall(SYS_futex, words, FUTEX_WAKE, 9) == 1);
    for (int i = 0; i < 4; i++)
        CHECK(status_of(waiters[i]) == 0);
}

/* ---- packet pipes ---- */

static bool reads(int fd, size_t bytes, const char *text)
{
    return read(fd, block, bytes) == (ssize_t)strlen(text) && memcmp(block, text, strlen(text)) == 0;
}

static void write_two(int fd)
{
    CHECK(write(fd, "one", 3) == 3 && write(fd, "four", 4) == 4);
}

static void packet_pipes(void)
{
    int p[2], other[2], count = 0;
    CHECK(!pipe2(p, O_DIRECT | O_NONBLOCK) && !pipe2(other, O_DIRECT) && fcntl(p[1], F_GETFL) & O_DIRECT);
    write_two(p[1]);
    CHECK(reads(p[0], 0, "") && reads(p[0], 2, "on") && reads(p[0], PAGE, "four"));
    CHECK(write(p[1], block, 2 * PAGE + 1) == 2 * PAGE + 1 && read(p[0], block, sizeof block) == PAGE);
    CHECK(read(p[0], block, 4000) == 4000 && read(p[0], block, PAGE) == 1);
    write_two(p[1]);
    CHECK(tee(p[0], other[1], 3, 0) == 3 && splice(p[0], NULL, other[1], NULL, 1, 0) == 1);
    CHECK(reads(other[0], 9, "one") && reads(other[0], 9, "o") && reads(p[0], 9, "ne") && reads(p[0], 9, "four"));
    while (write(p[1], "x", 1) == 1)
        count++;
    CHECK(errno == EAGAIN && count == 16 && poll(&(struct pollfd){p[1], POLLOUT, 0}, 1, 0) == 0);
    FAILS(fcntl(p[1], F_SETPIPE_SZ, PAGE), EBUSY);
    CHECK(write(other[1], "x", 1) == 1 && fcntl(other[1], F_SETFL, 0) == 0);
    write_two(other[1]);
    CHECK(reads(other[0], 9, "x") && reads(other[0], 9, "onefour"));
}

static void *read_forever(void *unused)
{
    char data[PAGE];
    int p[2];
    CHECK(pipe(p) == 0 && read(p[0], data, PAGE) < 0);
    return NULL;
}

/* The pipe is busy enough for a ring before it gets packets, and another thread waits in a long read. */
static void busy_packet_pipe(void)
{
    enum { ROUNDS = 600 };
    int p[2];
    CHECK(pipe(p) == 0 && pthread_create(&(pthread_t){0}, NULL, read_forever, NULL) == 0);
    for (int i = 0; i < ROUNDS; i++)
        CHECK(write(p[1], block, PAGE) == PAGE && read(p[0], block, PAGE) == PAGE);
    CHECK(fcntl(p[1], F_SETFL, O_DIRECT) == 0);
    const pid_t writer = fork();
    int good = 0;
    for (int i = 0; i < ROUNDS; i++)
        if ((writer ? read(p[0], block, sizeof block) : write(p[1], block, PAGE - i)) == PAGE - i)
            good++;
    if (writer == 0)
        _exit(good != ROUNDS);
    CHECK(good == ROUNDS && status_of(writer) == 0);
}

/* ---- credentials ---- */

static int pass_credentials(int fd)
{
    return setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int));
}

static ssize_t send_control(int fd, int type, const void *data, size_t bytes)
{
    struct cmsghdr control[2] = {{CMSG_LEN(bytes), SOL_SOCKET, type}};
    memcpy(control + 1, data, bytes);
    return sendmsg(fd, &(struct msghdr){NULL, 0, &(struct iovec){"c", 1}, 1, control, CMSG_SPACE(bytes), 0}, 0);
}

static int received_fd;

static struct ucred sender_of(int fd, ssize_t bytes, int flags)
{
    struct cmsghdr control[4] = {0};
    struct msghdr message = {NULL, 0, &(struct iovec){block, sizeof block}, 1, control, sizeof control, 0};
    struct ucred sender;
    CHECK(recvmsg(fd, &message, flags) == bytes && !message.msg_flags && control->cmsg_type == SCM_CREDENTIALS);
    memcpy(&sender, control + 1, sizeof sender);
    if (control[2].cmsg_type == SCM_RIGHTS)
        memcpy(&received_fd, control + 3, sizeof received_fd);
    return sender;
}

static void check_senders(int type)
{
    const struct ucred own = {getpid(), getuid(), getgid()};
    int s[2];
    CHECK(socketpair(AF_UNIX, type, 0, s) == 0 && pass_credentials(s[0]) == 0 && write(s[1], "ab", 2) == 2);
    const pid_t child = fork();
    if (child == 0)
        _exit(write(s[1], block, 5000) != 5000);
    CHECK(status_of(child) == 0 && sender_of(s[0], 2, MSG_PEEK).pid == own.pid);
    CHECK(sender_of(s[0], 2, MSG_WAITALL).pid == own.pid && sender_of(s[0], 5000, 0).pid == child);
    CHECK(send_control(s[1], SCM_CREDENTIALS, &own, sizeof own) == 1 && sender_of(s[0], 1, 0).uid == own.uid);
    received_fd = -1;
    CHECK(send_control(s[1], SCM_RIGHTS, &s[1], sizeof(int)) == 1 && sender_of(s[0], 1, 0).gid == own.gid);
    for (int i = 0; i < 100; i++) /* enough for a ring */
        CHECK(write(received_fd, block, PAGE) == PAGE && sender_of(s[0], PAGE, 0).pid == own.pid);
    if (type != SOCK_STREAM)
        CHECK(send(s[1], "", 0, 0) == 0 && sender_of(s[0], 0, 0).pid == own.pid);
    FAILS(send_control(s[1], SCM_CREDENTIALS, &own, 8), EINVAL);
    FAILS(send_control(s[1], SCM_CREDENTIALS, &(struct ucred){own.pid, 0, own.gid}, sizeof own), EPERM);
    FAILS(send_control(s[1], SCM_CREDENTIALS, &(struct ucred){getppid(), own.uid, own.gid}, sizeof own), EPERM);
}

static void credentials(void)
{
    CHECK(getuid() || (setgid(77) == 0 && setuid(66) == 0));
    check_senders(SOCK_STREAM);
    check_senders(SOCK_DGRAM);
    check_senders(SOCK_SEQPACKET);
}

static void late_credentials(void)
{
    struct sockaddr_un name = {AF_UNIX, "socket"};
    socklen_t bytes = sizeof name;
    const int listener = socket(AF_UNIX, SOCK_STREAM, 0), client = socket(AF_UNIX, SOCK_STREAM, 0);
    enter_new_directory();
    CHECK(!bind(listener, (void *)&name, bytes) && !listen(listener, 2) && !connect(client, (void *)&name, bytes));
    CHECK(write(client, "early", 5) == 5);
    const int server = accept(listener, NULL, NULL), named = socket(AF_UNIX, SOCK_STREAM, 0);
    CHECK(write(client, "x", 1) == 1 && pass_credentials(server) == 0);
    CHECK(sender_of(server, 5, 0).pid == getpid() && sender_of(server, 1, 0).uid == 65534);
    CHECK(!pass_credentials(named) && !connect(named, (void *)&name, bytes));
    CHECK(!getsockname(named, (void *)&name, &bytes) && bytes == sizeof name.sun_family + 6 && !name.sun_path[0]);
}

/* With $SIDE, two users run it. The server gives the client one end of its own pair, and prints who wrote to that. */
static void foreign_sender(void)
{
    const struct sockaddr_un name = {AF_UNIX, "\0foreign-sender"};
    const int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    int s[2];
    if (strcmp(getenv("SIDE"), "client") == 0) {
        CHECK(!pass_credentials(fd) && !connect(fd, (void *)&name, sizeof name) && sender_of(fd, 1, 0).uid == 0);
        CHECK(write(received_fd, "x", 1) == 1 && read(fd, block, 1) == 0);
        dprintf(1, "%d\n", getpid());
        return;
    }
    CHECK(!bind(fd, (void *)&name, sizeof name) && !listen(fd, 1) && !socketpair(AF_UNIX, SOCK_STREAM, 0, s));
    dprintf(1, "ready\n");
    CHECK(!pass_credentials(s[0]) && send_control(accept(fd, NULL, NULL), SCM_RIGHTS, &s[1], sizeof(int)) == 1);
    const struct ucred sender = sender_of(s[0], 1, 0);
    CHECK(sender.uid != 0 && sender.gid != 0);
    dprintf(1, "%d\n", sender.pid);
}

/* ---- moves ---- */

/* As lasting_state. */
static void lasting_messages(void)
{
    uint32_t *words = (uint32_t *)map_page(-1, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS);
    const pid_t waiter = requeued_waiter(words);
    int p[2], s[2];
    enter_new_directory();
    CHECK(!mkfifo("named", 0600) && !pipe2(p, O_DIRECT) && !socketpair(AF_UNIX, SOCK_STREAM, 0, s));
    const int named = open("named", O_RDWR);
    CHECK(!fcntl(named, F_SETFL, O_DIRECT) && !pass_credentials(s[0]) && write(s[1], "ab", 2) == 2);
    write_two(p[1]);
    write_two(named);
    const pid_t sender = fork();
    if (sender == 0)
        for (;;)
            CHECK(write(s[1], block, PAGE) == PAGE);
    if (getenv("STOP"))
        await_file(getenv("STOP"), -1);
    CHECK(io_of(getpid(), "syscw:") >= 5 && sender_of(s[0], 2, 0).pid == getpid());
    for (int i = 0; i < 40; i++)
        CHECK(sender_of(s[0], sizeof block, MSG_WAITALL).pid == sender);
    write_two(p[1]);
    write_two(named);
    for (int i = 0; i < 2; i++)
        CHECK(reads(p[0], 9, "one") && reads(p[0], 9, "four") && reads(named, 9, "one") && reads(named, 9, "four"));
    CHECK(kill(sender, SIGKILL) == 0 && status_of(sender) == SIGKILL);
    CHECK(syscall(SYS_futex, words + 1, FUTEX_WAKE, 1) >= 0 && status_of(waiter) == 0);
}

/* With $STOP, it prints "ready" halfway and waits for that file. */
static void lasting_state(void)
{
    uint32_t *words = (uint32_t *)map_page(-1, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS);
    const pid_t waiter = start_waiter(words, 3);
    const int fixed = sealed_page(F_SEAL_WRITE | F_SEAL_SHRINK), mapped = sealed_page(0), unsealed = sealed_page(0);
    const aio_context_t c = new_context();
    volatile char *earlier = map_page(mapped, PROT_READ | PROT_WRITE, MAP_SHARED);
    CHECK(fcntl(mapped, F_ADD_SEALS, F_SEAL_FUTURE_WRITE) == 0);
    char *later = map_page(mapped, PROT_READ, MAP_SHARED);
    CHECK(submit(c, request(IOCB_CMD_PWRITE, unsealed, "abc", 3, 0)) == 1);
    if (getenv("STOP"))
        await_file(getenv("STOP"), -1);
    CHECK(next_result(c) == 3 && fcntl(unsealed, F_ADD_SEALS, F_SEAL_WRITE) == 0);
    CHECK(fcntl(fixed, F_GET_SEALS) == (F_SEAL_WRITE | F_SEAL_SHRINK));
    check_unwritable(fixed);
    check_unwritable(mapped);
    FAILS(mprotect(later, PAGE, PROT_WRITE), EACCES);
    *earlier = 'c';
    CHECK(*later == 'c');
    wake_waiter(&words[2], waiter);
}

const struct test extension_tests[] = {TEST(mixed_locks),
                                       TEST(modes),
                                       TEST(open_arguments),
                                       TEST(restricted_paths),
                                       TEST(length_seals),
                                       TEST(write_seals),
                                       TEST(aio_requests),
                                       TEST(aio_contexts),
                                       TEST(futex_vectors),
                                       TEST(chosen_signals),
                                       TEST(context_switches),
                                       TEST(system_v_tables),
                                       TEST(lasting_state),
                                       TEST(switches_in_usage),
                                       TEST(io_counters),
                                       TEST(file_limits),
                                       TEST(futex_requeue),
                                       TEST(packet_pipes),
                                       TEST(busy_packet_pipe),
                                       TEST(credentials),
                                       TEST(late_credentials),
                                       TEST(lasting_messages),
                                       {0}};
const struct test staged_tests[] = {TEST(foreign_sender), {0}};
