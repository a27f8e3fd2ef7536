/* size-pipe fill|drain MIB: writes so much to its output, or reads exactly so much from its input. */
#include "measure.h"

static char data[65536];

int main(int count, char **words)
{
    if (count != 3)
        errx(2, "usage: size-pipe fill|drain MIB");
    const bool fill = strcmp(words[1], "fill") == 0;
    long left = atol(words[2]) * MIB;
    while (left > 0) {
        const ssize_t done = fill ? write(STDOUT_FILENO, data, sizeof(data)) : read(STDIN_FILENO, data, sizeof(data));
        MUST(done > 0);
        left -= done;
    }
    MUST(left == 0);
    return 0;
}
