/* own_pids: checks that parents and children agree on their pids, and prints its pid and its host name.
 * own_pids --child prints those too, and waits to be killed. */
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define REQUIRE(condition) require(condition, #condition)

extern char **environ;

static void require(int holds, const char *text)
{
    if (holds)
        return;
    printf("failed: %s\n", text);
    exit(1);
}

static void introduce(int fd)
{
    char host[64], line[96];
    REQUIRE(gethostname(host, sizeof host) == 0);
    const int length = snprintf(line, sizeof line, "%d %s\n", (int)getpid(), host);
    REQUIRE(write(fd, line, (size_t)length) == length);
}

static void be_child(int fd)
{
    introduce(fd);
    for (;;)
        sleep(1000);
}

static void check_child(const char *kind, pid_t child, int from, int signals_group)
{
    char line[96] = "";
    int status;
    REQUIRE(child > 0 && read(from, line, sizeof line - 1) > 0);
    printf("%s %s", kind, line);
    REQUIRE(strtol(line, NULL, 10) == child && child != getpid());
    REQUIRE(kill(child, 0) == 0 && kill(signals_group ? -child : child, SIGKILL) == 0);
    REQUIRE(waitpid(child, &status, 0) == child && WIFSIGNALED(status));
}

int main(int argc, char **argv)
{
    char *arguments[] = {argv[0], "--child", NULL};
    posix_spawn_file_actions_t actions;
    int ends[2];
    pid_t child;
    if (argc == 2 && strcmp(argv[1], "--child") == 0)
        be_child(STDOUT_FILENO);
    introduce(STDOUT_FILENO);
    REQUIRE(getpid() > 0 && kill(getpid(), 0) == 0 && pipe(ends) == 0);
    REQUIRE(!posix_spawn_file_actions_init(&actions) && !posix_spawn_file_actions_adddup2(&actions, ends[1], 1));
    REQUIRE(posix_spawnp(&child, argv[0], &actions, NULL, arguments, environ) == 0);
    check_child("spawned", child, ends[0], 0);
    const pid_t parent = getpid();
    fflush(stdout);
    child = fork();
    if (!child) {
        REQUIRE(getppid() == parent && setpgid(0, 0) == 0 && getpgrp() == getpid());
        be_child(ends[1]);
    }
    check_child("forked", child, ends[0], 1);
    fflush(stdout);
    child = fork();
    if (!child) { /* a program of the image, which may be of a later release */
        REQUIRE(dup2(ends[1], STDOUT_FILENO) == STDOUT_FILENO);
        execlp("own_pids", "own_pids", "--child", (char *)NULL);
        _exit(127);
    }
    check_child("executed", child, ends[0], 0);
    return 0;
}
