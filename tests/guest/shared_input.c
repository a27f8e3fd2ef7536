/* shared_input write: writes numbered blocks. shared_input read: reads them in short reads, and hands its input to
 * other readers in between. shared_input rest: checks that the last blocks are still there.
 * shared_input die: is killed with input that it has read ahead. */
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { WORDS = 256, RUN = 501, RUNS = 7, REST = 9, BLOCKS = RUN * RUNS + REST };

static uint32_t next;

static void expect(int fd, uint32_t count)
{
    for (uint32_t block[WORDS]; count > 0; count--, next++) {
        ssize_t have = 0, got = 1;
        while (have < (ssize_t)sizeof block && got > 0)
            have += got = read(fd, (char *)block + have, sizeof block - (size_t)have);
        if (got <= 0 || block[0] != next || block[WORDS - 1] != next) {
            printf("block %u is wrong\n", next);
            exit(1);
        }
    }
}

static void *expect_run(void *unused)
{
    expect(STDIN_FILENO, RUN);
    return NULL;
}

static int read_in_child(void)
{
    int status = 1;
    pid_t child = fork();
    if (child == 0) {
        expect(STDIN_FILENO, RUN);
        exit(0);
    }
    next += RUN;
    return waitpid(child, &status, 0) == child ? status : 1;
}

static int read_shared(void)
{
    pthread_t thread;
    expect(STDIN_FILENO, RUN);
    if (read_in_child())
        return 1;
    int copy = dup(STDIN_FILENO);
    expect(copy, RUN);
    close(copy);
    expect(STDIN_FILENO, RUN);
    if (poll(&(struct pollfd){STDIN_FILENO, POLLIN, 0}, 1, -1) != 1)
        return 1;
    expect(STDIN_FILENO, RUN);
    off_t position = lseek(STDIN_FILENO, 0, SEEK_CUR);
    if (position != -1 && position != (off_t)next * WORDS * 4)
        return 1;
    expect(STDIN_FILENO, RUN);
    return pthread_create(&thread, NULL, expect_run, NULL) || pthread_join(thread, NULL);
}

int main(int argc, char **argv)
{
    uint32_t block[WORDS] = {0};
    if (argc == 2 && strcmp(argv[1], "read") == 0)
        return read_shared();
    if (argc == 2 && strcmp(argv[1], "die") == 0) {
        expect(STDIN_FILENO, RUN);
        return raise(SIGKILL);
    }
    if (argc == 2 && strcmp(argv[1], "rest") == 0) {
        next = BLOCKS - REST;
        expect(STDIN_FILENO, REST);
        return read(STDIN_FILENO, block, 1) != 0;
    }
    for (; next < BLOCKS; next++) {
        block[0] = block[WORDS - 1] = next;
        fwrite(block, sizeof block, 1, stdout);
    }
    return fflush(stdout) != 0;
}
