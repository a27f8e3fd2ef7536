/* `image import`: copies an image file into the store, and checks it on the way. */
#include "command.h"

#include <fcntl.h>
#include <sys/statvfs.h>

#define MIB (1ull << 20)

static void read_exactly(FILE *in, void *to, size_t bytes)
{
    if (fread(to, 1, bytes, in) != bytes)
        adding_refuse("%s", ferror(in) ? strerror(errno) : "the image is damaged: it ends too early");
}

static struct image_header *read_index(FILE *in)
{
    struct image_header header = {0};
    const char *why;
    (void)fread(&header, 1, sizeof header, in); /* a short one fails its check */
    if (ferror(in))
        adding_refuse("%s", strerror(errno));
    if (image_header_check(&header, &why))
        adding_refuse("%s", why);
    struct image_header *index = malloc(image_index_bytes(&header));
    if (!index)
        adding_refuse("out of memory");
    *index = header;
    read_exactly(in, &index[1], image_index_bytes(index) - sizeof header);
    if (image_index_check(index))
        adding_refuse("the image is damaged: its index fails its checksum");
    return index;
}

static void check_space(const struct image_header *index)
{
    struct statvfs space;
    if (statvfs(IMAGE_STORE, &space) == 0 && index->file_bytes > (uint64_t)space.f_bavail * space.f_frsize)
        adding_refuse("it needs %llu MiB, and /data has %llu MiB free", (index->file_bytes + MIB - 1) / MIB,
                      (uint64_t)space.f_bavail * space.f_frsize / MIB);
}

static void copy_checked(FILE *in, const struct image_header *index, int out)
{
    static uint8_t buffer[IMAGE_BLOCK_BYTES];
    uint8_t hash[SHA256_BYTES];
    struct sha256 state;
    sha256_begin(&state);
    sha256_add(&state, (const uint8_t *)index + IMAGE_HASHED_FROM, image_index_bytes(index) - IMAGE_HASHED_FROM);
    adding_write(out, index, image_index_bytes(index));
    for (uint64_t left = index->file_bytes - image_index_bytes(index), part; left; left -= part) {
        part = left < sizeof buffer ? left : sizeof buffer;
        read_exactly(in, buffer, part);
        sha256_add(&state, buffer, part);
        adding_write(out, buffer, part);
    }
    sha256_end(&state, hash);
    if (fgetc(in) != EOF || memcmp(hash, index->hash, sizeof hash) != 0)
        adding_refuse("the image is damaged: its content does not match its hash");
}

int import_command(const char *name, const char *path)
{
    if (strchr(name, IMAGE_GROUP_MARK)) /* two groups must not have the same hash */
        errx(STATUS_USAGE, "import the image as your own, and then run `image build %s --from NAME true`", name);
    adding_begin(name);
    if (!path && isatty(STDIN_FILENO))
        errx(STATUS_USAGE, "give an image file, or send one to standard input");
    FILE *in = path ? fopen(path, "r") : stdin;
    if (!in)
        err(1, "%s", path);
    setvbuf(in, NULL, _IOFBF, IMAGE_BLOCK_BYTES);
    struct image_header *index = read_index(in);
    (void)adding_make_store();
    const int out = adding_create();
    check_space(index);
    copy_checked(in, index, out);
    adding_finish(out, index, NULL);
    free(index);
    return 0;
}
