/* mapped_file ACTION FILE COMMAND: runs the command while the file has a shared mapping, and never calls msync.
 *   count   adds 1 to the file's first byte before and after the command, each time under flock
 *   fill    first stores 2 MiB of 'x' */
#include <err.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define REQUIRE(condition) ((condition) ? (void)0 : err(1, "line %d: %s", __LINE__, #condition))
#define BYTES              (2u << 20)

static void increment(int file, volatile char *byte)
{
    REQUIRE(flock(file, LOCK_EX) == 0);
    const char before = *byte;
    *byte = (char)(before + 1);
    REQUIRE(flock(file, LOCK_UN) == 0);
}

int main(int count, char **arguments)
{
    REQUIRE(count == 4);
    const int counts = strcmp(arguments[1], "count") == 0;
    int gate[2];
    REQUIRE(pipe(gate) == 0);
    const pid_t child = fork(); /* before the mapping, because an exec would commit its stores */
    if (!child) {
        close(gate[1]);
        return read(gate[0], &(char){0}, 1) != 1 || system(arguments[3]) != 0;
    }
    const int file = open(arguments[2], O_RDWR | O_CREAT, 0644);
    REQUIRE(file >= 0 && (counts || ftruncate(file, BYTES) == 0));
    char *view = mmap(NULL, BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    REQUIRE(view != MAP_FAILED);
    if (counts)
        increment(file, view);
    else
        memset(view, 'x', BYTES);
    int status;
    REQUIRE(write(gate[1], "", 1) == 1 && waitpid(child, &status, 0) == child && status == 0);
    if (counts)
        increment(file, view);
    return 0;
}
