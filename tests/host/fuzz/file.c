/* A file in memory, for code that opens its input by a path. */
#include <sys/mman.h>
#include <unistd.h>

#include "fuzz.h"

char fuzz_file_path[32];

void fuzz_file_write(const void *data, size_t bytes)
{
    static int fd = -1;
    if (fd < 0) {
        fd = memfd_create("input", 0);
        snprintf(fuzz_file_path, sizeof fuzz_file_path, "/proc/self/fd/%d", fd);
    }
    MUST(ftruncate(fd, 0) == 0 && pwrite(fd, data, bytes, 0) == (ssize_t)bytes);
}
