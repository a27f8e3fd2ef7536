/* A Linux program that checks what is special about Linux's system calls. It is built for Linux, with glibc and with
 * musl, and must pass there as on Shoal. Usage: calls [TEST...] */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/shm.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <ucontext.h>
#include <unistd.h>

#include "checks.h"

int failures;
char *own_path;

void check(bool good, const char *text, const char *file, int line)
{
    if (!good)
        failures++;
    if (!good)
        fprintf(stderr, "%s:%d: failed: %s (errno: %s)\n", file, line, text, strerror(errno));
}

static void handle(int number, void (*handler)(int, siginfo_t *, void *), int flags)
{
    CHECK(sigaction(number, &(struct sigaction){.sa_sigaction = handler, .sa_flags = SA_SIGINFO | flags}, NULL) == 0);
}

static sigset_t block(int number)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, number);
    CHECK(sigprocmask(SIG_BLOCK, &set, NULL) == 0);
    return set;
}

int status_of(pid_t child)
{
    int status = -1;
    CHECK(waitpid(child, &status, 0) == child);
    return status;
}

static volatile int handled;
static siginfo_t last;

static void count(int number, siginfo_t *info, void *context)
{
    last = *info;
    handled++;
}

/* ---- pointers and unknown calls ---- */

/* With a busy pipe or a large file, the program copies the bytes itself. A failed call must move none. */
static void bad_pointers_without_a_server(char *hole)
{
    static char data[8192];
    const int file = open("/tmp/bad-pointers", O_CREAT | O_RDWR, 0600);
    int ends[2];
    CHECK(unlink("/tmp/bad-pointers") == 0 && pipe(ends) == 0);
    for (int i = 0; i < 100; i++)
        CHECK(write(ends[1], data, 4096) == 4096 && read(ends[0], data, 4096) == 4096 &&
              write(file, data, 4096) == 4096);
    CHECK(write(ends[1], "abc", 3) == 3 && lseek(file, 0, SEEK_SET) == 0 && read(file, data, 8192) == 8192);
    FAILS(write(ends[1], hole, 10), EFAULT);
    FAILS(read(ends[0], hole, 10), EFAULT);
    FAILS(read(file, hole, 8192), EFAULT);
    CHECK(read(ends[0], data, 10) == 3 && memcmp(data, "abc", 3) == 0 && lseek(file, 0, SEEK_CUR) == 8192);
    CHECK(close(ends[0]) == 0 && close(ends[1]) == 0 && close(file) == 0);
}

static void bad_pointers(void)
{
    char *pages = mmap(NULL, 16 * 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0),
         *hole = pages + 4096;
    const int zero = open("/dev/zero", O_RDONLY);
    int ends[2];
    CHECK(read(zero, pages, 16 * 4096) == 16 * 4096 && munmap(pages + 15 * 4096, 4096) == 0);
    CHECK(read(zero, pages, 16 * 4096) < 16 * 4096); /* Linux gives a short count, and Shoal EFAULT */
    CHECK(mmap(pages + 15 * 4096, 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) !=
          MAP_FAILED);
    CHECK(read(zero, pages, 16 * 4096) == 16 * 4096 && mprotect(pages + 15 * 4096, 4096, PROT_READ) == 0);
    CHECK(read(zero, pages, 16 * 4096) < 16 * 4096);
    CHECK(pipe(ends) == 0 && mprotect(hole, 4096, PROT_NONE) == 0 && mprotect(hole + 4096, 14 * 4096, PROT_READ) == 0);
    memset(pages, 'x', 4096);
    bad_pointers_without_a_server(hole);
    FAILS(read(zero, hole, 1), EFAULT);
    FAILS(read(zero, hole + 4096, 14 * 4096), EFAULT);
    FAILS(write(ends[1], hole, 10), EFAULT);
    FAILS(writev(ends[1], &(struct iovec){hole, 1}, 1), EFAULT);
    FAILS(open(hole - 10, O_RDONLY), EFAULT);
    FAILS(syscall(SYS_stat, "/", hole), EFAULT);
    FAILS(syscall(SYS_pipe, 0x8000000000000000), EFAULT);
    FAILS(syscall(SYS_execve, own_path, (char *[]){hole, NULL}, NULL), EFAULT);
    FAILS(syscall(SYS_clock_gettime, CLOCK_MONOTONIC, hole), EFAULT);
    FAILS(syscall(999), ENOSYS);
    FAILS(prctl(PR_SET_ENDIAN, 0), EINVAL);
    const int tcp = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(setsockopt(tcp, IPPROTO_TCP, TCP_REPAIR_QUEUE, &(int){0}, sizeof(int)) < 0 && close(tcp) == 0);
    FAILS(syscall(-1), ENOSYS);
    FAILS(pipe2(ends, O_APPEND), EINVAL);
}

static void flags_and_devices(void)
{
    static _Alignas(65536) char aligned[8];
    char *volatile address = aligned;
    struct stat status;
    int ends[2];
    CHECK((uintptr_t)address % 65536 == 0);
    CHECK(syscall(SYS_fcntl, socket(AF_UNIX, SOCK_STREAM, 0), F_GETFL) == O_RDWR);
    CHECK(pipe(ends) == 0 && syscall(SYS_fcntl, ends[1], F_GETFL) == O_WRONLY);
    CHECK(syscall(SYS_fcntl, open("/proc/self/exe", O_RDONLY), F_GETFL) == 0x8000);
    CHECK(fstat(open("/dev/null", O_RDWR), &status) == 0 && status.st_rdev == makedev(1, 3));
    CHECK(stat("/dev/urandom", &status) == 0 && status.st_rdev == makedev(1, 9));
    CHECK(stat("/dev/tty", &status) == 0 && status.st_rdev == makedev(5, 0));
    const int master = posix_openpt(O_RDWR | O_NOCTTY);
    CHECK(unlockpt(master) == 0 && fstat(master, &status) == 0 && status.st_rdev == makedev(5, 2));
    CHECK(stat(ptsname(master), &status) == 0 && status.st_rdev == makedev(136, atoi(ptsname(master) + 9)));
}

/* ---- signals ---- */

static void realtime_signals_queue(void)
{
    const sigset_t set = block(SIGRTMAX);
    siginfo_t info;
    for (long i = 0; i < 3; i++)
        CHECK(sigqueue(getpid(), SIGRTMAX, (union sigval){.sival_ptr = (char *)&info + i}) == 0);
    for (long i = 0; i < 3; i++)
        CHECK(sigwaitinfo(&set, &info) == 64 && info.si_code == SI_QUEUE &&
              info.si_value.sival_ptr == (char *)&info + i);
    FAILS(sigtimedwait(&set, &info, &(struct timespec){0}), EAGAIN);
    const int deadly[] = {SIGUSR1, SIGBUS, SIGPWR, SIGRTMIN + 3};
    for (size_t i = 0; i < sizeof deadly / sizeof *deadly; i++) {
        const pid_t child = fork();
        if (child == 0)
            pause();
        CHECK(kill(child, deadly[i]) == 0 && (status_of(child) & 0x7f) == deadly[i]);
    }
}

static void interrupted_calls(void)
{
    const struct itimerval often = {{0, 5000}, {0, 5000}};
    struct timespec left;
    int ends[2];
    char byte;
    CHECK(pipe(ends) == 0);
    handle(SIGALRM, count, 0);
    CHECK(setitimer(ITIMER_REAL, &often, NULL) == 0);
    FAILS(read(ends[0], &byte, 1), EINTR);
    handle(SIGALRM, count, SA_RESTART);
    FAILS(nanosleep(&(struct timespec){100, 0}, &left), EINTR);
    FAILS(poll(NULL, 0, -1), EINTR);
    CHECK(left.tv_sec > 50);
    if (fork() == 0)
        _exit(usleep(100000) || write(ends[1], "x", 1) != 1);
    CHECK(read(ends[0], &byte, 1) == 1 && byte == 'x');
    sigset_t none, now;
    sigemptyset(&none);
    block(SIGALRM);
    handled = 0;
    FAILS(sigsuspend(&none), EINTR);
    CHECK(handled > 0 && sigprocmask(SIG_BLOCK, NULL, &now) == 0 && sigismember(&now, SIGALRM));
}

static void skip_instruction(int number, siginfo_t *info, void *context)
{
    greg_t *registers = ((ucontext_t *)context)->uc_mcontext.gregs;
    last = *info;
    registers[REG_RIP] += 2;
    registers[REG_RAX] = 42;
}

static sigjmp_buf escape;

static void leave(int number, siginfo_t *info, void *context)
{
    siglongjmp(escape, 1);
}

static int recurse(volatile char *before)
{
    volatile char here[1000] = {*before};
    return here[0] ? 0 : recurse(here) + here[1];
}

static void faults(void)
{
    static char stack[65536];
    long value = 24;
    handle(SIGSEGV, skip_instruction, 0);
    handle(SIGILL, skip_instruction, 0);
    __asm__ volatile("movl (%%rax), %%eax" : "+a"(value) : : "memory");
    CHECK(value == 42 && last.si_code == SEGV_MAPERR && last.si_addr == (void *)24);
    __asm__ volatile("ud2" : "=a"(value) : : "memory");
    CHECK(value == 42 && last.si_signo == SIGILL);
    CHECK(sigaltstack(&(stack_t){stack, 0, sizeof stack}, NULL) == 0);
    handle(SIGSEGV, leave, SA_ONSTACK);
    CHECK(sigsetjmp(escape, 1) || recurse(&(char){0}));
}

__attribute__((target("avx"))) static void clobber_vectors(int number, siginfo_t *info, void *context)
{
    __asm__ volatile("vzeroall");
    handled++;
}

/* The registers keep their values through handlers and through system calls. */
__attribute__((target("avx"))) static void vectors_in_a_signal_storm(void)
{
    const uint64_t pattern[4] = {1, 2, 3, 4};
    uint64_t seen[4];
    if (!__builtin_cpu_supports("avx"))
        return;
    for (int round = 0; round < 3; round++) { /* the runtime fills and copies hundreds of bytes for uname */
        char names[512];
        long result = SYS_uname;
        __asm__ volatile("vmovdqu %2, %%ymm0; syscall; vmovdqu %%ymm0, %0"
                         : "=m"(seen), "+a"(result)
                         : "m"(pattern), "D"(names)
                         : "rcx", "r11", "xmm0", "memory");
        CHECK(result == 0 && memcmp(seen, pattern, sizeof seen) == 0);
    }
    handle(SIGALRM, clobber_vectors, 0);
    CHECK(setitimer(ITIMER_REAL, &(struct itimerval){{0, 2000}, {0, 2000}}, NULL) == 0);
    __asm__ volatile(
        "vmovdqu %1, %%ymm0; 1: movl %3, %%eax; syscall; movl $2000, %%ecx; 2: loop 2b; cmpl $50, %2; jl 1b;"
        "vmovdqu %%ymm0, %0"
        : "=m"(seen)
        : "m"(pattern), "m"(handled), "i"(SYS_getppid)
        : "rax", "rcx", "r11", "xmm0", "memory");
    CHECK(memcmp(seen, pattern, sizeof seen) == 0);
}

static void timers(void)
{
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGRTMIN, .sigev_value.sival_ptr = &event};
    const sigset_t set = block(SIGRTMIN);
    struct itimerspec setting = {{0, 1000000}, {0, 1000000}};
    siginfo_t info;
    timer_t timer;
    CHECK(timer_create(CLOCK_MONOTONIC, &event, &timer) == 0 && timer_settime(timer, 0, &setting, NULL) == 0);
    for (int tries = 0; tries < 100 && timer_getoverrun(timer) < 1; tries++) {
        usleep(50000);
        CHECK(sigwaitinfo(&set, &info) == SIGRTMIN && info.si_code == SI_TIMER && info.si_value.sival_ptr == &event);
    }
    CHECK(timer_getoverrun(timer) > 0 && timer_gettime(timer, &setting) == 0 && setting.it_interval.tv_nsec == 1000000);
    CHECK(timer_delete(timer) == 0);
    handle(SIGPROF, count, 0);
    CHECK(setitimer(ITIMER_PROF, &(struct itimerval){.it_value = {0, 10000}}, NULL) == 0);
    while (!handled)
        continue;
}

static void signal_descriptors(void)
{
    const sigset_t set = block(SIGUSR1);
    struct signalfd_siginfo info;
    struct pollfd readable = {signalfd(-1, &set, SFD_NONBLOCK), POLLIN, 0};
    FAILS(read(readable.fd, &info, sizeof info), EAGAIN);
    CHECK(raise(SIGUSR1) == 0 && poll(&readable, 1, 0) == 1);
    CHECK(read(readable.fd, &info, sizeof info) == sizeof info && info.ssi_signo == SIGUSR1);
    const pid_t child = fork();
    if (child == 0)
        _exit(kill(getppid(), SIGUSR1) || poll(&readable, 1, WAIT_MS) != 1 ||
              read(readable.fd, &info, sizeof info) < 0);
    while (poll(&readable, 1, WAIT_MS) == 1 && read(readable.fd, &info, sizeof info) < 0)
        continue;
    CHECK(info.ssi_pid == (uint32_t)child && kill(child, SIGUSR1) == 0 && status_of(child) == 0);
}

static void input_signals(void)
{
    const sigset_t set = block(SIGIO);
    int ends[2], number, on = 1;
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0 && ioctl(ends[0], FIOASYNC, &on) == 0);
    CHECK(fcntl(ends[0], F_SETOWN, getpid()) == 0 && (fcntl(ends[0], F_GETFL) & O_ASYNC));
    CHECK(write(ends[1], "x", 1) == 1 && sigwait(&set, &number) == 0);
}

/* ---- threads and processes ---- */

static pthread_mutex_t mutex;
static pthread_cond_t turn = PTHREAD_COND_INITIALIZER;
static int counter;

static void *take_turns(void *own)
{
    for (int round = 0; round < 50; round++) {
        pthread_mutex_lock(&mutex);
        while (counter % 4 != (long)own)
            pthread_cond_wait(&turn, &mutex);
        counter++;
        pthread_cond_broadcast(&turn);
        pthread_mutex_unlock(&mutex);
    }
    return (void *)syscall(SYS_gettid);
}

static void *lock_and_end(void *unused)
{
    pthread_mutex_lock(&mutex);
    return NULL;
}

static void *wait_for_ever(void *unused)
{
    pause();
    return NULL;
}

static void threads(void)
{
    pthread_mutexattr_t attributes;
    pthread_t all[4];
    void *results[4];
    pthread_mutexattr_init(&attributes);
    for (int protocol = PTHREAD_PRIO_NONE; protocol <= PTHREAD_PRIO_INHERIT; protocol++) {
        CHECK(pthread_mutexattr_setprotocol(&attributes, protocol) == 0 &&
              pthread_mutex_init(&mutex, &attributes) == 0);
        for (long i = 0; i < 4; i++)
            CHECK(pthread_create(&all[i], NULL, take_turns, (void *)i) == 0);
        for (int i = 0; i < 4; i++)
            CHECK(pthread_join(all[i], &results[i]) == 0 && (long)results[i] != getpid());
    }
    CHECK(counter == 400 && results[0] != results[1]);
    pthread_mutexattr_init(&attributes);
    CHECK(pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST) == 0 &&
          pthread_mutex_init(&mutex, &attributes) == 0);
    CHECK(pthread_create(all, NULL, lock_and_end, NULL) == 0 && pthread_join(all[0], NULL) == 0);
    CHECK(pthread_mutex_lock(&mutex) == EOWNERDEAD);
    CHECK(pthread_create(all, NULL, wait_for_ever, NULL) == 0 && pthread_cancel(all[0]) == 0);
    CHECK(pthread_join(all[0], results) == 0 && results[0] == PTHREAD_CANCELED);
}

/* The holder ends in a way that runs none of its own code. */
static void robust_mutexes(void)
{
    pthread_mutex_t *shared = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    pthread_mutexattr_t attributes;
    int ends[2];
    char byte;
    pthread_mutexattr_init(&attributes);
    pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
    pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
    CHECK(pthread_mutex_init(shared, &attributes) == 0 && pipe(ends) == 0);
    for (int way = 0; way < 3; way++) {
        const pid_t child = fork();
        if (child == 0) {
            CHECK(pthread_mutex_lock(shared) == 0 && write(ends[1], "x", 1) == 1 && usleep(50000) == 0);
            if (way == 2)
                execl("/proc/self/exe", "calls", "--user", NULL);
            raise(SIGKILL);
        }
        CHECK(read(ends[0], &byte, 1) == 1 && (way == 0 || status_of(child) >= 0));
        CHECK((way == 0 ? pthread_mutex_lock : pthread_mutex_trylock)(shared) == EOWNERDEAD);
        CHECK(pthread_mutex_consistent(shared) == 0 && pthread_mutex_unlock(shared) == 0);
    }
}

static void spawning(void)
{
    static char *arguments[] = {"other name", "--name", NULL};
    volatile int error = 0;
    pid_t child;
    CHECK(posix_spawn(&child, "/no/such/program", NULL, NULL, arguments, environ) == ENOENT);
    CHECK(posix_spawn(&child, "/proc/self/exe", NULL, NULL, arguments, environ) == 0 && status_of(child) == 7 << 8);
    child = vfork();
    if (child == 0) {
        execv("/", arguments);
        error = errno;
        _exit(1);
    }
    CHECK(error == EACCES && status_of(child) == 1 << 8);
}

#define LENT_BYTES (6 << 20)

static bool is_filled(const volatile char *lent)
{
    for (long i = 0; i < LENT_BYTES; i += 4096)
        if (lent[i] != 7)
            return false;
    return true;
}

/* The child of vfork keeps all memory when its parent is killed, and passes it on to a child of its own. */
static void borrowed_memory(void)
{
    char *lent = memset(malloc(LENT_BYTES), 7, LENT_BYTES), verdict = 0;
    int ends[2];
    pid_t child = vfork();
    if (child == 0) {
        child = syscall(SYS_fork);
        if (child == 0)
            _exit(!is_filled(lent));
        _exit(status_of(child) != 0);
    }
    CHECK(status_of(child) == 0 && pipe(ends) == 0);
    child = fork();
    if (child == 0) {
        const pid_t parent = getpid();
        if (vfork() == 0) {
            for (kill(parent, SIGKILL); getppid() == parent;)
                usleep(1000);
            _exit(write(ends[1], is_filled(lent) ? "y" : "n", 1));
        }
        _exit(1);
    }
    close(ends[1]);
    CHECK(status_of(child) == SIGKILL && read(ends[0], &verdict, 1) == 1 && verdict == 'y');
}

static void user_ids(void)
{
    char name[] = "/tmp/idsXXXXXX";
    struct stat status;
    if (geteuid() != 0)
        return;
    CHECK(setgid(70) == 0 && seteuid(71) == 0 && getuid() == 0 && seteuid(0) == 0 && setuid(72) == 0);
    FAILS(setuid(0), EPERM);
    FAILS(clock_settime(CLOCK_REALTIME, &(struct timespec){time(NULL), 0}), EPERM);
    CHECK(fstat(mkstemp(name), &status) == 0 && status.st_uid == 72 && status.st_gid == 70);
    CHECK(open(name, O_WRONLY | O_CREAT | O_APPEND, 0600) >= 0 && unlink(name) == 0);
    fflush(NULL);
    const pid_t child = fork();
    if (child == 0)
        execl("/proc/self/exe", "calls", "--user", NULL);
    CHECK(status_of(child) == 72 << 8);
}

/* ---- the machine ---- */

static int64_t ns_of(struct timespec time)
{
    return time.tv_sec * 1000000000 + time.tv_nsec;
}

static void clocks(void)
{
    struct timespec fast, slow, after;
    bool ordered = true;
    CHECK(getauxval(AT_SYSINFO_EHDR) != 0);
    for (int i = 0; i < 2000; i++) {
        const clockid_t clock = i % 2 ? CLOCK_MONOTONIC : CLOCK_REALTIME;
        ordered &=
            !clock_gettime(clock, &fast) && !syscall(SYS_clock_gettime, clock, &slow) && !clock_gettime(clock, &after);
        ordered &= ns_of(fast) <= ns_of(slow) && ns_of(slow) <= ns_of(after);
    }
    CHECK(ordered);
}

static int count_entries(const char *path, const char *prefix)
{
    DIR *directory = opendir(path);
    int found = 0;
    while (directory) {
        struct dirent *entry = readdir(directory);
        if (!entry)
            break;
        if (!strncmp(entry->d_name, prefix, strlen(prefix)) && strchr("0123456789", entry->d_name[strlen(prefix)]))
            found++;
    }
    CHECK(directory && closedir(directory) == 0);
    return found;
}

static void proc_and_sys(void)
{
    char text[1024] = "";
    pthread_attr_t attributes;
    cpu_set_t cpus;
    size_t bytes;
    void *low;
    CHECK(sched_getaffinity(0, sizeof cpus, &cpus) == 0 && CPU_COUNT(&cpus) == sysconf(_SC_NPROCESSORS_ONLN));
    CHECK(count_entries("/sys/devices/system/cpu", "cpu") >= CPU_COUNT(&cpus) &&
          count_entries("/proc/self/task", "") == 1);
    const int before = count_entries("/proc/self/fd", ""), fd = open("/proc/self/cmdline", O_RDONLY);
    CHECK(count_entries("/proc/self/fd", "") == before + 1 && read(fd, text, sizeof text) > 0 &&
          !strcmp(text, own_path));
    CHECK(readlink("/proc/self/exe", text, sizeof text) > 0 && text[0] == '/');
    CHECK(pthread_getattr_np(pthread_self(), &attributes) == 0 &&
          pthread_attr_getstack(&attributes, &low, &bytes) == 0);
    CHECK((size_t)(text - (char *)low) < bytes);
    FAILS(open("/proc/self/missing", O_RDONLY), ENOENT);
}

/* Python's subprocess closes them so, and an entry that is skipped leaks to the child. */
static void closing_listed_descriptors(void)
{
    _Alignas(struct dirent) char buffer[100];
    const int directory = open("/proc/self/fd", O_RDONLY);
    long bytes;
    for (int fd = 50; fd < 70; fd++)
        CHECK(dup2(directory, fd) == fd);
    for (;;) {
        bytes = syscall(SYS_getdents64, directory, buffer, sizeof buffer);
        if (bytes <= 0)
            break;
        for (char *at = buffer; at < buffer + bytes; at += ((struct dirent *)at)->d_reclen)
            if (atoi(((struct dirent *)at)->d_name) >= 50)
                close(atoi(((struct dirent *)at)->d_name));
    }
    CHECK(bytes == 0);
    for (int fd = 50; fd < 70; fd++)
        FAILS(fcntl(fd, F_GETFD), EBADF);
}

static void copying_between_descriptors(void)
{
    static char data[600000], copy[sizeof data];
    const int from = fileno(tmpfile()), to = fileno(tmpfile());
    int ends[2], pair[2];
    off_t offset = 5;
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = (char)(i % 251);
    CHECK(pwrite(from, data, sizeof data, 0) == sizeof data && copy_file_range(from, &offset, to, NULL, 9, 0) == 9);
    CHECK(offset == 14 && lseek(from, 0, SEEK_CUR) == 0 && pread(to, copy, 99, 0) == 9 && !memcmp(copy, data + 5, 9));
    CHECK(pipe(ends) == 0 && socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair) == 0);
    CHECK(fcntl(ends[0], F_GETPIPE_SZ) == 65536);
    FAILS(splice(from, NULL, to, NULL, 1, 0), EINVAL);
    FAILS(splice(ends[0], &offset, to, NULL, 1, 0), ESPIPE);
    FAILS(splice(ends[0], NULL, to, NULL, 1, SPLICE_F_NONBLOCK), EAGAIN);
    /* File, pipe, socket: everything fills up on the way, and nothing is lost. */
    for (size_t done = 0; done < sizeof copy && !failures;) {
        do
            CHECK(splice(from, NULL, ends[1], NULL, 50000, SPLICE_F_NONBLOCK) >= 0 || errno == EAGAIN);
        while (splice(ends[0], NULL, pair[0], NULL, sizeof data, SPLICE_F_NONBLOCK) > 0);
        const ssize_t got = read(pair[1], copy + done, sizeof copy - done < 70000 ? sizeof copy - done : 70000);
        CHECK(got > 0);
        done += (size_t)got;
    }
    CHECK(!memcmp(copy, data, sizeof data) && write(pair[1], "abc", 3) == 3);
    CHECK(splice(pair[0], NULL, ends[1], NULL, 99, 0) == 3 && splice(ends[0], NULL, to, &offset, 99, 0) == 3);
    CHECK(offset == 17 && pread(to, copy, 99, 14) == 3 && !memcmp(copy, "abc", 3));
}

static void listing_shared_memory(void)
{
    struct shm_info all;
    struct shmid_ds one;
    const int id = shmget(IPC_PRIVATE, 12345, 0600), last = shmctl(0, SHM_INFO, (struct shmid_ds *)&all);
    int found = 0;
    for (int index = 0; index <= last; index++)
        if (shmctl(index, SHM_STAT, &one) == id && one.shm_segsz == 12345)
            found++;
    CHECK(shmctl(id, IPC_RMID, NULL) == 0 && found == 1 && all.shm_tot >= 4);
}

static void inode_numbers(void)
{
    char name[] = "/tmp/inodesXXXXXX";
    struct stat status;
    int entries = 0;
    CHECK(mkdtemp(name) && chdir(name) == 0 && close(creat("file", 0600)) == 0 && symlink("file", "link") == 0);
    DIR *directory = opendir(".");
    for (struct dirent *entry = readdir(directory); entry; entry = readdir(directory)) {
        CHECK(lstat(entry->d_name, &status) == 0 && status.st_ino == entry->d_ino);
        entries++;
    }
    CHECK(entries == 4 && unlink("file") == 0 && unlink("link") == 0 && rmdir(name) == 0);
}

static void network(void)
{
    struct sockaddr_un name = {AF_UNIX, ""};
    socklen_t bytes = sizeof name;
    struct ifaddrs *list = NULL;
    bool loopback = false;
    CHECK(getifaddrs(&list) == 0);
    for (const struct ifaddrs *i = list; i; i = i->ifa_next)
        loopback |= !strcmp(i->ifa_name, "lo") && i->ifa_addr && i->ifa_addr->sa_family == AF_INET &&
                    ((struct sockaddr_in *)i->ifa_addr)->sin_addr.s_addr == htonl(INADDR_LOOPBACK);
    CHECK(loopback);
    const int fd = socket(AF_UNIX, SOCK_DGRAM, 0);
    CHECK(bind(fd, (struct sockaddr *)&name, sizeof(sa_family_t)) == 0);
    CHECK(getsockname(fd, (struct sockaddr *)&name, &bytes) == 0 && bytes == 8 && name.sun_family == AF_UNIX);
    struct ifreq entries[4];
    struct ifconf configuration = {sizeof entries, {.ifcu_req = entries}};
    CHECK(ioctl(socket(AF_INET, SOCK_DGRAM, 0), SIOCGIFCONF, &configuration) == 0 && !strcmp(entries->ifr_name, "lo"));
    CHECK(if_indextoname(1, entries[1].ifr_name) && !strcmp(entries[1].ifr_name, "lo"));
}

/* To a port on loopback that this test has just given up. */
static void datagram_errors(void)
{
    struct sockaddr_in closed = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}}, to = {0};
    socklen_t bytes = sizeof closed;
    const int gone = socket(AF_INET, SOCK_DGRAM, 0), on = 1;
    struct pollfd plain = {socket(AF_INET, SOCK_DGRAM, 0), POLLIN}, queued = {socket(AF_INET, SOCK_DGRAM, 0), 0};
    _Alignas(struct cmsghdr) char control[100];
    struct msghdr message = {&to, sizeof to, .msg_control = control, .msg_controllen = sizeof control};
    CHECK(bind(gone, (struct sockaddr *)&closed, bytes) == 0 &&
          getsockname(gone, (struct sockaddr *)&closed, &bytes) == 0);
    CHECK(connect(plain.fd, (struct sockaddr *)&closed, bytes) == 0 && close(gone) == 0);
    while (send(plain.fd, "x", 1, 0) == 1 && poll(&plain, 1, 1000) == 0)
        continue;
    FAILS(recv(plain.fd, control, 1, MSG_DONTWAIT), ECONNREFUSED);
    CHECK(setsockopt(queued.fd, SOL_IP, IP_RECVERR, &on, sizeof on) == 0);
    FAILS(recvmsg(queued.fd, &message, MSG_ERRQUEUE), EAGAIN);
    CHECK(sendto(queued.fd, "x", 1, 0, (struct sockaddr *)&closed, bytes) == 1 && poll(&queued, 1, WAIT_MS) == 1);
    CHECK(recvmsg(queued.fd, &message, MSG_ERRQUEUE) == 0 && to.sin_port == closed.sin_port);
    const struct cmsghdr *error = (struct cmsghdr *)control;
    CHECK(error->cmsg_level == SOL_IP && error->cmsg_type == IP_RECVERR && *(int *)CMSG_DATA(error) == ECONNREFUSED);
    CHECK(queued.revents == POLLERR && poll(&queued, 1, 0) == 0);
}

static void tcp_information(void)
{
    struct sockaddr_in address = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
    struct tcp_info info;
    char name[16] = "";
    socklen_t bytes = sizeof address, info_bytes = sizeof info;
    const int listener = socket(AF_INET, SOCK_STREAM, 0), client = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!bind(listener, (struct sockaddr *)&address, bytes) && !listen(listener, 5));
    CHECK(!getsockname(listener, (struct sockaddr *)&address, &bytes));
    CHECK(!connect(client, (struct sockaddr *)&address, bytes) && poll(&(struct pollfd){listener, POLLIN}, 1, WAIT_MS));
    CHECK(!getsockopt(listener, SOL_TCP, TCP_INFO, &info, &info_bytes) && info_bytes == sizeof info);
    CHECK(info.tcpi_state == TCP_LISTEN && info.tcpi_unacked == 1 && info.tcpi_sacked == 5);
    CHECK(!getsockopt(client, SOL_TCP, TCP_INFO, &info, &info_bytes) && info.tcpi_state == TCP_ESTABLISHED);
    CHECK(info.tcpi_snd_mss > 0 && info.tcpi_rcv_space > 0 && info.tcpi_total_retrans == 0);
    CHECK(!getsockopt(client, SOL_TCP, TCP_CONGESTION, name, &(socklen_t){sizeof name}));
    CHECK(!setsockopt(client, SOL_TCP, TCP_CONGESTION, name, strlen(name)));
    FAILS(setsockopt(client, SOL_TCP, TCP_CONGESTION, "none", 4), ENOENT);
}

static const struct test tests[] = {TEST(bad_pointers),
                                    TEST(flags_and_devices),
                                    TEST(realtime_signals_queue),
                                    TEST(interrupted_calls),
                                    TEST(faults),
                                    TEST(vectors_in_a_signal_storm),
                                    TEST(timers),
                                    TEST(signal_descriptors),
                                    TEST(input_signals),
                                    TEST(threads),
                                    TEST(robust_mutexes),
                                    TEST(spawning),
                                    TEST(borrowed_memory),
                                    TEST(user_ids),
                                    TEST(clocks),
                                    TEST(proc_and_sys),
                                    TEST(closing_listed_descriptors),
                                    TEST(copying_between_descriptors),
                                    TEST(listing_shared_memory),
                                    TEST(inode_numbers),
                                    TEST(network),
                                    TEST(datagram_errors),
                                    TEST(tcp_information),
                                    {0}};

static bool selected(const char *name, char **argv)
{
    bool found = !argv[1];
    while (*++argv)
        found |= strcmp(*argv, name) == 0;
    return found;
}

static int run, failed;

static void run_selected(const struct test *test, char **argv)
{
    if (extension_tests && test != extension_tests && test != staged_tests)
        return;
    for (; test && test->name; test++) {
        if (!selected(test->name, argv))
            continue;
        const pid_t child = fork();
        if (child == 0) {
            test->run();
            exit(failures != 0);
        }
        const int status = status_of(child);
        if (status)
            fprintf(stderr, "%s: status %#x\n", test->name, status);
        run++;
        if (status != 0)
            failed++;
    }
}

int main(int argc, char **argv)
{
    cpu_set_t cpus;
    own_path = argv[0];
    if (argc == 2 && strcmp(argv[1], "--name") == 0)
        return strcmp(argv[0], "other name") == 0 ? 7 : 1;
    if (argc == 2 && strcmp(argv[1], "--user") == 0)
        return (int)geteuid();
    if (argc == 3 && strcmp(argv[1], "--exists") == 0)
        return access(argv[2], F_OK) != 0;
    if (argc == 2 && strcmp(argv[1], "--abort") == 0)
        abort();
    if (argc == 2 && strcmp(argv[1], "--fault") == 0)
        return *(volatile int *)8;
    if (argc == 2 && strcmp(argv[1], "--pause") == 0)
        return pause();
    if (argc == 2 && strcmp(argv[1], "--cpus") == 0)
        return sched_getaffinity(0, sizeof cpus, &cpus) ? 0 : CPU_COUNT(&cpus);
    if (argc > 1 && strcmp(argv[1], "--count") == 0)
        return strlen(argv[argc - 1]) == strlen(argv[2]) ? argc / 100 : 0;
    if (argc > 2 && strcmp(argv[1], "--hold") == 0) {
        if (strcmp(argv[2], "root") == 0)
            return hold_root(argv[3]);
        return hold_objects(argv[2], argv[3]);
    }
    if (argc > 2 && strcmp(argv[1], "--await") == 0) {
        await_file(argv[2], -1);
        return failures;
    }
    if (argc > 1)
        run_selected(staged_tests, argv);
    run_selected(extension_tests, argv);
    run_selected(tests, argv);
    run_selected(process_tests, argv);
    run_selected(proc_tests, argv);
    run_selected(mapping_tests, argv);
    printf("%d tests, %d failed\n", run, failed);
    return failed != 0;
}
