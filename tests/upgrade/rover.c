/* rover STOP: checks its memory, a pipe and a file in /tmp until the file STOP exists. It uses only what release 0.1
 * has. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define WORDS 50000u

int main(int argc, char **argv)
{
    int ends[2];
    struct stat status;
    unsigned *words = calloc(WORDS, sizeof *words), round = 0, sum = 0, back = 0;
    const int file = open("/tmp/rover", O_RDWR | O_CREAT | O_EXCL, 0600), self = getpid();
    if (argc != 2 || !words || file < 0 || pipe(ends) != 0 || write(ends[1], &round, sizeof round) != sizeof round)
        exit(2);
    puts("ready");
    fflush(stdout);
    for (; stat(argv[1], &status) != 0; usleep(10000)) {
        if (read(ends[0], &back, sizeof back) != sizeof back || back != round++ || getpid() != self)
            exit(3);
        if (write(ends[1], &round, sizeof round) != sizeof round || write(file, &round, sizeof round) != sizeof round)
            exit(4);
        words[round * 1031 % WORDS] += round;
        sum += round;
    }
    for (unsigned i = 0; i < WORDS; i++)
        sum -= words[i];
    puts(sum == 0 && lseek(file, 0, SEEK_END) == (off_t)(round * sizeof round) ? "intact" : "changed");
    free(words);
    return 0;
}
