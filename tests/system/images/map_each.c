/* map_each FILE...: maps each file with MAP_SHARED, and unmaps it before the next. */
#include <err.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        struct stat status;
        const int fd = open(argv[i], O_RDONLY);
        if (fd < 0 || fstat(fd, &status))
            err(1, "%s", argv[i]);
        void *at = mmap(NULL, (size_t)status.st_size, PROT_READ, MAP_SHARED, fd, 0);
        if (at == MAP_FAILED || munmap(at, (size_t)status.st_size) || close(fd))
            err(1, "%s", argv[i]);
    }
    return 0;
}
