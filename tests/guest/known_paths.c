/* known_paths [STOP]: checks what a program learns about its image without a message against the server's answers,
 * which relative paths get. It needs /many/file-number-N with the text N, and /app/random. With STOP it goes on reading
 * one file of the image until that path exists.
 * With --full it only forks in a layer that has all the open files that it may have. */
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/direct_read.h>
#include <idl/images.h>
#include <os/syscall.h>
#include <pthread.h>
#include <shoal/fd.h>
#include <shoal/mounts.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHECK(condition) ((condition) ? (void)0 : err(1, "line %d: %s", __LINE__, #condition))

enum { RANDOM_BYTES = 300001, PIECE_BYTES = 4099, WARM_ROUNDS = 16, FORKS = 15, HANG_S = 60, SIGNALS = 200 };
enum { DESCRIPTORS = 20000 }; /* more than a layer allows */

static int root;
static char expected[RANDOM_BYTES], got[RANDOM_BYTES + 1];

static const char *numbered(int number)
{
    static char paths[2][64];
    static int turn;
    sprintf(paths[turn ^= 1], "/many/file-number-%d", number);
    return paths[turn];
}

struct answer {
    int error;
    struct stat status;
};

static struct answer ask(int directory, const char *path)
{
    struct answer a;
    memset(&a, 0, sizeof a);
    a.error = fstatat(directory, path, &a.status, AT_SYMLINK_NOFOLLOW) ? errno : 0;
    return a;
}

/* The first rounds also put the path into the table. A move between two calls changes the inode numbers. */
static void compare(const char *path)
{
    for (int i = 0; i < WARM_ROUNDS; i++) {
        const struct answer before = ask(root, path + 1), own = ask(AT_FDCWD, path), after = ask(root, path + 1);
        if (before.status.st_ino != after.status.st_ino)
            continue;
        if (own.error != after.error || memcmp(&own.status, &after.status, sizeof own.status))
            errx(1, "%s: error %d and inode %lx, but the server has %d and %lx", path, own.error,
                 (unsigned long)own.status.st_ino, after.error, (unsigned long)after.status.st_ino);
    }
}

static uint32_t next_handle(void)
{
    handle_t handle;
    CHECK(!os_handle_dup(shoal_fd_handle(root), RIGHT_INFO, &handle) && !os_handle_close(handle));
    return handle % (1u << HANDLE_INDEX_BITS);
}

/* Checks that it takes no handle. */
static int open_known(const char *path)
{
    compare(path);
    const uint32_t before = next_handle();
    const int fd = open(path, O_RDONLY);
    CHECK(fd >= 0 && next_handle() == before);
    return fd;
}

static void write_text(const char *path, int flags, const char *text)
{
    const int fd = open(path, O_WRONLY | flags, 0644);
    CHECK(write(fd, text, strlen(text)) == (ssize_t)strlen(text) && !close(fd));
}

static void expect_rest(int fd, const char *text)
{
    char rest[64];
    CHECK(read(fd, rest, sizeof rest) == (ssize_t)strlen(text) && !memcmp(rest, text, strlen(text)) && !close(fd));
}

static void read_in_pieces(int fd)
{
    struct stat of_file, of_path;
    ssize_t done = 0;
    CHECK(!lseek(fd, 0, SEEK_SET));
    for (ssize_t count = read(fd, got + done, PIECE_BYTES); count; count = read(fd, got + done, PIECE_BYTES)) {
        CHECK(count > 0 && lseek(fd, 0, SEEK_CUR) == done + count);
        done += count;
    }
    CHECK(done == RANDOM_BYTES && !memcmp(got, expected, RANDOM_BYTES));
    CHECK(pread(fd, got, 10, RANDOM_BYTES - 3) == 3 && !memcmp(got, expected + RANDOM_BYTES - 3, 3));
    CHECK(!pread(fd, got, 1, RANDOM_BYTES + 5000) && !isatty(fd) && errno == ENOTTY);
    CHECK(!fstat(fd, &of_file) && !stat("/app/random", &of_path) && of_file.st_size == of_path.st_size);
}

static void changes_of_names(void)
{
    static const char *const paths[] = {"/many",        "/many/new",     "/many/file-number-1", "/many/file-number-2",
                                        "/bin/sh",      "/etc/conf.d/a", "/etc/moved/a",        "/many/file-number-1/",
                                        "/app/random/x"};
    for (int step = 0; step <= 7; step++) {
        if (step == 1)
            write_text("/many/new", O_CREAT, "new");
        CHECK(step != 2 || !chmod(numbered(1), 0600));
        CHECK(step != 3 || !rename(numbered(2), numbered(1)));
        CHECK(step != 4 || !rename("/etc/conf.d", "/etc/moved"));
        CHECK(step != 5 || !symlink("moved", "/etc/conf.d"));
        CHECK(step != 6 || !unlink("/usr/bin/sh"));
        CHECK(step != 7 || !rename("/etc/moved", "/etc/other"));
        for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
            compare(paths[i]);
    }
}

static void changes_of_open_files(void)
{
    struct stat status;
    int fd = open_known(numbered(100));
    CHECK(read(fd, got, 1) == 1 && write(fd, "x", 1) < 0 && errno == EBADF && !close(fd));
    fd = open_known(numbered(101));
    CHECK(read(fd, got, 1) == 1);
    write_text(numbered(101), O_APPEND, "more");
    CHECK(!fstat(fd, &status) && status.st_size == 7);
    expect_rest(fd, "01more");
    fd = open_known(numbered(102));
    CHECK(!unlink(numbered(102)) && !fstat(fd, &status) && !status.st_nlink);
    expect_rest(fd, "102");
    fd = open_known(numbered(103));
    CHECK(!rename(numbered(104), numbered(103)));
    expect_rest(fd, "103");
    fd = open_known(numbered(105));
    CHECK(!rename(numbered(105), "/tmp/105"));
    write_text("/tmp/105", O_TRUNC, "moved");
    expect_rest(fd, "moved");
    fd = open_known("/etc/conf.d/a");
    CHECK(!rename("/etc/conf.d", "/etc/away"));
    write_text("/etc/away/a", O_APPEND, "b");
    expect_rest(fd, "a\nb");
    CHECK(!rename("/etc/away", "/etc/conf.d"));
}

static void child_shares_the_position(int fd)
{
    int status;
    CHECK(read(fd, got, 1) == 1);
    if (!fork())
        _exit(read(fd, got, 1) != 1 || got[0] != '2');
    CHECK(wait(&status) > 0 && !status);
    expect_rest(fd, "3");
}

/* Returns a process that keeps as many files open as the server allows. `known` selects the request. */
static pid_t start_holder(bool known)
{
    int ends[2];
    struct stat status;
    CHECK(!pipe(ends) && !stat(numbered(5), &status));
    const pid_t holder = fork();
    if (!holder) {
        handle_t file;
        CHECK(!setrlimit(RLIMIT_NOFILE, &(struct rlimit){DESCRIPTORS, DESCRIPTORS}));
        while (!known && openat(root, numbered(5) + 1, O_RDONLY) >= 0)
            continue;
        while (known && !images_open_known(shoal_root(), DEADLINE_NEVER, (uint32_t)status.st_ino, numbered(5), &file))
            continue;
        CHECK(write(ends[1], "", 1) == 1);
        pause();
    }
    CHECK(holder > 0 && !close(ends[1]) && read(ends[0], got, 1) == 1 && !close(ends[0]));
    return holder;
}

static void stop_holder(pid_t holder)
{
    CHECK(!kill(holder, SIGKILL) && waitpid(holder, NULL, 0) == holder);
}

static void fork_in_a_full_layer(void)
{
    const pid_t ordinary = start_holder(false);
    CHECK(openat(root, numbered(5) + 1, O_RDONLY) < 0 && errno == EMFILE);
    child_shares_the_position(open_known(numbered(123)));
    const pid_t of_reserve = start_holder(true);
    const int fd = open_known(numbered(123));
    CHECK(fork() < 0 && errno == ENOMEM);
    stop_holder(of_reserve);
    stop_holder(ordinary);
    while (openat(root, numbered(5) + 1, O_RDONLY) < 0) /* the server closes their files one by one */
        CHECK(errno == EMFILE);
    child_shares_the_position(fd);
}

/* Each child uses every descriptor, also one that the other thread was just opening at the server. */
static void *open_and_fork(void *path)
{
    for (int i = 0, status; i < FORKS; i++) {
        const int fd = open(path, O_RDONLY);
        const pid_t child = fork();
        if (!child) {
            alarm(HANG_S);
            for (int other = 0; other < 32; other++)
                fcntl(other, F_GETFL);
            _exit(0);
        }
        CHECK(child > 0 && waitpid(child, &status, 0) == child && !status);
        expect_rest(fd, strrchr(path, '-') + 1);
    }
    return NULL;
}

static void threads_fork_at_once(void)
{
    pthread_t other;
    CHECK(!close(open_known("/many/file-number-124")) && !close(open_known("/many/file-number-125")));
    CHECK(!pthread_create(&other, NULL, open_and_fork, "/many/file-number-124"));
    open_and_fork("/many/file-number-125");
    CHECK(!pthread_join(other, NULL));
}

static volatile sig_atomic_t signals_handled;

static void count_signal(int number)
{
    signals_handled++;
}

/* Signals may interrupt flock, but not its opening of the file. */
static void signals_leave_the_file_usable(void)
{
    CHECK(!sigaction(SIGALRM, &(struct sigaction){.sa_handler = count_signal}, NULL));
    CHECK(!setitimer(ITIMER_REAL, &(struct itimerval){{0, 3000}, {0, 3000}}, NULL));
    while (signals_handled < SIGNALS) {
        const int fd = open(numbered(126), O_RDONLY);
        CHECK(read(fd, got, 1) == 1 && (!flock(fd, LOCK_SH) || errno == EINTR));
        expect_rest(fd, "26");
    }
    CHECK(!setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL));
}

/* A descriptor may be passed to another account, which must not get the rest of the image with it. */
static void only_the_root_grants_the_image(void)
{
    uint64_t bytes;
    const int fd = openat(root, "app/random", O_RDONLY);
    const handle_t file = shoal_fd_handle(fd);
    CHECK(direct_read_stand(file, DEADLINE_NEVER, NULL, NULL, NULL, NULL) == E_BAD_SYSCALL);
    CHECK(images_stand(file, DEADLINE_NEVER, file, NULL, NULL, NULL, NULL) == E_BAD_SYSCALL);
    CHECK(images_stand(shoal_root(), DEADLINE_NEVER, shoal_root(), NULL, NULL, NULL, NULL) == E_NOT_SUPPORTED);
    CHECK(!images_stand(shoal_root(), DEADLINE_NEVER, file, NULL, NULL, &bytes, NULL) && bytes == RANDOM_BYTES);
    CHECK(!close(fd));
}

/* The server has opened this one, and the program reads it under a grant of its own. */
static void large_file_follows_its_copy(void)
{
    const int fd = openat(root, "app/random", O_RDONLY);
    read_in_pieces(fd);
    write_text("/app/random", 0, "changed");
    memcpy(expected, "changed", strlen("changed"));
    read_in_pieces(fd);
}

static void many_names_change(void)
{
    for (int i = 200; i < 300; i++) {
        compare(numbered(i));
        CHECK(!unlink(numbered(i)));
        compare(numbered(i));
    }
}

static void watch_sees_reads(void)
{
    const int fd = open_known("/etc/version"), queue = inotify_init1(IN_NONBLOCK);
    CHECK(inotify_add_watch(queue, "/etc", IN_ACCESS) >= 0);
    expect_rest(fd, "one\n");
    CHECK(read(queue, got, sizeof got) > 0);
}

int main(int count, char **words)
{
    root = open("/", O_RDONLY | O_DIRECTORY);
    if (count > 1 && !strcmp(words[1], "--full")) {
        fork_in_a_full_layer();
        return puts("shared") < 0;
    }
    CHECK(read(openat(root, "app/random", O_RDONLY), expected, RANDOM_BYTES) == RANDOM_BYTES);
    const int random = open_known("/app/random"), changed_later = open_known(numbered(99));
    read_in_pieces(random);
    changes_of_open_files();
    changes_of_names();
    puts("ready");
    fflush(stdout);
    while (count > 1 && access(words[1], F_OK)) {
        read_in_pieces(random);
        compare(numbered(1));
        compare("/etc/conf.d/a");
        compare("/etc/other/a");
    }
    write_text(numbered(99), O_APPEND, "!");
    expect_rest(changed_later, "99!");
    child_shares_the_position(open_known(numbered(123)));
    threads_fork_at_once();
    signals_leave_the_file_usable();
    only_the_root_grants_the_image();
    large_file_follows_its_copy();
    many_names_change();
    watch_sees_reads();
    puts("intact");
    return 0;
}
