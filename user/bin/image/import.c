/* `image import`: copies an image file into the store, and checks it on the way. */
#include "command.h"

#include <fcntl.h>
#include <sys/statvfs.h>

#define MIB (1ull << 20)

static const char *name;
static char partial[IMAGE_PATH_MAX];

static void remove_partial(void)
{
    if (partial[0])
        (void)unlink(partial);
}

static _Noreturn void refuse(const char *why)
{
    errx(1, "%s was not added: %s", name, why);
}

static void read_exactly(FILE *in, void *to, size_t bytes)
{
    if (fread(to, 1, bytes, in) != bytes)
        refuse(ferror(in) ? strerror(errno) : "the image is damaged: it ends too early");
}

static void write_exactly(int fd, const void *from, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        ssize_t count = write(fd, (const char *)from + done, bytes - done);
        if (count <= 0)
            refuse(image_store_error(count ? errno : ENOSPC));
        done += (size_t)count;
    }
}

static struct image_header *read_index(FILE *in)
{
    struct image_header header = {0}, *index;
    const char *why;
    (void)fread(&header, 1, sizeof header, in); /* a short one fails its check */
    if (ferror(in))
        refuse(strerror(errno));
    if (image_header_check(&header, &why))
        refuse(why);
    if (!(index = malloc(image_index_bytes(&header))))
        refuse("out of memory");
    *index = header;
    read_exactly(in, index + 1, image_index_bytes(index) - sizeof header);
    if (image_index_check(index))
        refuse("the image is damaged: its index fails its checksum");
    return index;
}

static void check_space(const struct image_header *index)
{
    struct statvfs space;
    if (statvfs(IMAGE_STORE, &space) == 0 && index->file_bytes > (uint64_t)space.f_bavail * space.f_frsize)
        errx(1, "%s was not added: it needs %llu MiB, and /data has %llu MiB free", name,
             (index->file_bytes + MIB - 1) / MIB, (uint64_t)space.f_bavail * space.f_frsize / MIB);
}

/* An account has its own, which it cannot create. */
static void make_store(void)
{
    int error = os_account() ? image_store_check(os_account()) : image_store_make(OWNER_ADMIN);
    if (error && os_account()) {
        const err_t failure = image_own_store_make();
        if (failure == E_FULL || failure == E_NO_DEVICE)
            refuse(failure == E_FULL ? image_store_error(ENOSPC) : "the image server is not running; see `service`");
        error = failure == E_IO ? EIO : image_store_check(os_account());
    }
    if (error)
        refuse(image_store_error(error));
}

static void copy_checked(FILE *in, const struct image_header *index, int out)
{
    static uint8_t buffer[IMAGE_BLOCK_BYTES];
    uint8_t hash[SHA256_BYTES];
    struct sha256 state;
    sha256_begin(&state);
    sha256_add(&state, (const uint8_t *)index + IMAGE_HASHED_FROM, image_index_bytes(index) - IMAGE_HASHED_FROM);
    write_exactly(out, index, image_index_bytes(index));
    for (uint64_t left = index->file_bytes - image_index_bytes(index), part; left; left -= part) {
        part = left < sizeof buffer ? left : sizeof buffer;
        read_exactly(in, buffer, part);
        sha256_add(&state, buffer, part);
        write_exactly(out, buffer, part);
    }
    sha256_end(&state, hash);
    if (fgetc(in) != EOF || memcmp(hash, index->hash, sizeof hash) != 0)
        refuse("the image is damaged: its content does not match its hash");
    if (fsync(out) != 0)
        refuse(image_store_error(errno));
}

int import_command(const char *image_name, const char *path)
{
    image_hash hash;
    name = image_name;
    if (!image_name_is_valid(name))
        errx(STATUS_USAGE,
             "'%s' is not a valid name: 1 to %u letters, digits, '.', '_', ':' and '-', first a letter or digit, and "
             "not 'none'",
             name, IMAGE_NAME_MAX);
    if (!path && isatty(STDIN_FILENO))
        errx(STATUS_USAGE, "give an image file, or send one to standard input");
    FILE *in = path ? fopen(path, "r") : stdin;
    if (!in)
        err(1, "%s", path);
    setvbuf(in, NULL, _IOFBF, IMAGE_BLOCK_BYTES);
    struct image_header *index = read_index(in);
    sweep(); /* an interrupted import may still take space */
    atexit(remove_partial);
    make_store();
    int out = image_partial_create(os_account(), partial);
    if (out < 0)
        refuse(image_store_error(errno));
    check_space(index);
    copy_checked(in, index, out);
    image_hash_text(index, hash);
    int error = image_publish(os_account(), partial, hash, name);
    if (error)
        refuse(image_store_error(error));
    partial[0] = 0;
    sweep(); /* what had the name before */
    printf("added %s: %.12s, %.1f MiB\n", name, hash, (double)index->file_bytes / MIB);
    free(index);
    return 0;
}
