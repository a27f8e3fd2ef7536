/* A lock is free as soon as its file is closed, in whatever way. No call here waits for a lock.
 *
 *   lock_handover FILE ROUNDS          each kind of lock with each way to close, on this node
 *   lock_handover FILE ROUNDS NODE     takes turns with a process on another node */
#include <err.h>
#include <fcntl.h>
#include <shoal/files.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <unistd.h>

enum kind { FLOCK, FLOCK_SHARED, RECORD, OPEN_FILE, KINDS };
enum way { CLOSE, DUP2, EXIT, KILL, EXEC, WAYS };

static const char *path;
static int kind, way;

#define MUST(condition) ((condition) ? (void)0 : err(1, "kind %d, way %d: %s", kind, way, #condition))

static bool try_lock(int fd, enum kind how)
{
    if (how == FLOCK || how == FLOCK_SHARED)
        return flock(fd, LOCK_NB | (how == FLOCK ? LOCK_EX : LOCK_SH)) == 0;
    return fcntl(fd, how == RECORD ? F_SETLK : F_OFD_SETLK, &(struct flock){.l_type = F_WRLCK}) == 0;
}

static bool try_exclusive(int fd)
{
    return try_lock(fd, kind == FLOCK_SHARED ? FLOCK : kind);
}

static int open_file(void)
{
    const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    MUST(fd >= 0);
    return fd;
}

/* Returns a child that still runs, or 0. */
static pid_t lock_in_child(void)
{
    int output[2], status;
    char byte;
    MUST(pipe(output) == 0);
    const pid_t child = fork();
    if (child == 0) {
        const int fd = open_file();
        MUST(try_lock(fd, kind) && write(fd, "x", 1) == 1 && dup2(output[1], STDOUT_FILENO) >= 0);
        if (way == EXEC)
            execlp("yes", "yes", NULL);
        if (way == KILL)
            raise(SIGKILL);
        _exit(0);
    }
    close(output[1]);
    if (way == EXEC)
        MUST(read(output[0], &byte, 1) == 1);
    else
        MUST(waitpid(child, &status, 0) == child && (!status || WIFSIGNALED(status)));
    return way == EXEC ? child : 0; /* the pipe stays open, so that `yes` does not end */
}

static void hand_over(void)
{
    const int next = open_file(), fd = open_file();
    const pid_t child = way >= EXIT ? lock_in_child() : 0;
    if (way < EXIT)
        MUST(try_lock(fd, kind) && (way == CLOSE ? close(fd) : dup2(STDERR_FILENO, fd)) >= 0);
    MUST(try_exclusive(next));
    if (child)
        MUST(kill(child, SIGKILL) == 0 && waitpid(child, NULL, 0) == child);
    close(fd);
    close(next);
}

/* The open file outlives the process that has locked it. */
static void exec_and_exit(void)
{
    const int fd = open(path, O_RDWR);
    int status;
    if (fork() == 0)
        MUST(try_lock(fd, RECORD) && execlp("true", "true", NULL) == 0);
    MUST(wait(&status) > 0 && !status && try_lock(fd, RECORD) && close(fd) == 0);
}

/* A byte passes the turn. The lock is first shown to bind. */
static void take_turns(int from, int to, int rounds)
{
    char byte;
    for (kind = 0; kind < KINDS; kind++) {
        for (int round = 0; round < rounds; round++) {
            const int fd = open_file(), other = open_file();
            MUST(read(from, &byte, 1) == 1 && try_exclusive(fd));
            MUST(try_lock(fd, kind) && (kind == RECORD || !try_exclusive(other)));
            MUST(close(other) == 0 && close(fd) == 0 && write(to, "x", 1) == 1);
        }
    }
}

static void take_turns_with(const char *node, const char *rounds)
{
    int there[2], back[2], status;
    MUST(pipe(there) == 0 && pipe(back) == 0 && write(there[1], "x", 1) == 1);
    if (fork() == 0) {
        MUST(dup2(there[0], STDIN_FILENO) >= 0 && dup2(back[1], STDOUT_FILENO) >= 0 && close(there[1]) == 0);
        MUST(execlp("on", "on", node, "lock_handover", path, rounds, "partner", NULL) == 0);
    }
    close(back[1]);
    take_turns(back[0], there[1], atoi(rounds));
    MUST(wait(&status) > 0 && !status);
}

int main(int argc, char **argv)
{
    if (argc < 3)
        return 2;
    path = argv[1];
    if (argc > 3 && strcmp(argv[3], "partner") == 0) {
        take_turns(STDIN_FILENO, STDOUT_FILENO, atoi(argv[2]));
    } else if (argc > 3) {
        take_turns_with(argv[3], argv[2]);
    } else {
        for (kind = 0; kind < KINDS; kind++)
            for (way = 0; way < WAYS; way++)
                for (int round = atoi(argv[2]); round > 0; round--)
                    hand_over();
        exec_and_exit();
    }
    return 0;
}
