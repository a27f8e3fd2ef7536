/* A library that an SWMR writer preloads, on Linux and on Shoal. It puts off the writer's close until the file
 * READER_HAS_ENDED exists.
 *
 * HDF5 1.10 opens a file with fstat, flock and a read of the superblock. If the writer grows and closes the file
 * between the first and the last, the reader takes it for truncated. That happens on Linux too, if strace delays the
 * flock. */
#include <dlfcn.h>
#include <stdbool.h>
#include <string.h>
#include <unistd.h>

#define SIGNATURE       "\211HDF"
#define FLAGS_OFFSET    11 /* in a superblock of version 3 */
#define FLAG_SWMR_WRITE 4
#define POLL_US         50000

ssize_t pwrite(int file, const void *data, size_t bytes, off_t offset)
{
    static typeof(pwrite) *original;
    static bool was_shared;
    if (!original)
        original = dlsym(RTLD_NEXT, "pwrite");
    if (offset == 0 && bytes > FLAGS_OFFSET && memcmp(data, SIGNATURE, strlen(SIGNATURE)) == 0) {
        const bool is_shared = ((const char *)data)[FLAGS_OFFSET] & FLAG_SWMR_WRITE;
        while (was_shared && !is_shared && access("READER_HAS_ENDED", F_OK) != 0)
            usleep(POLL_US);
        was_shared = is_shared;
    }
    return original(file, data, bytes, offset);
}
