/* Sequences of calls on one stream. They keep C's rule that a seek or flush separates reading from writing. */
#include "oracle.h"

#include <fcntl.h>
#include <unistd.h>

#define BYTES_MAX 12000

static char bytes[BYTES_MAX];

static unsigned checksum(const char *at, size_t count)
{
    unsigned sum = 0;
    while (count--)
        sum = sum * 31 + (unsigned char)*at++;
    return sum;
}

static size_t draw_bytes(void)
{
    const size_t count = below(below(4) ? 60 : BYTES_MAX);
    const unsigned first = below(1000);
    for (size_t i = 0; i < count; i++)
        bytes[i] = "0123456789 abcdef\n"[(first + i + i * i / 7) % 18];
    return count;
}

static long read_step(FILE *f)
{
    const size_t count = draw_bytes();
    char *line = NULL;
    size_t room = 0;
    long got;
    switch (below(6)) {
    case 0:
        return getc(f);
    case 1:
        return fgets(bytes, (int)count + 1, f) ? (long)checksum(bytes, strlen(bytes)) : -1;
    case 2:
        got = getline(&line, &room, f);
        free(line);
        return got;
    case 3:
        return (got = getc(f)) == EOF ? -1 : ungetc((int)got, f);
    case 4:
        return fscanf(f, "%9s", bytes) == 1 ? (long)checksum(bytes, strlen(bytes)) : -1;
    default:
        got = (long)fread(bytes, 1, count, f);
        return got << 32 | checksum(bytes, (size_t)got);
    }
}

static long write_step(FILE *f)
{
    const size_t count = draw_bytes();
    switch (below(4)) {
    case 0:
        return putc('\n', f);
    case 1:
        return fprintf(f, "%.*s|%zu", (int)count, bytes, count);
    case 2:
        return fflush(f);
    default:
        return (long)fwrite(bytes, 1, count, f);
    }
}

static int seek_step(FILE *f)
{
    static const int origins[] = {SEEK_SET, SEEK_CUR, SEEK_END};
    const int origin = PICK(origins);
    const long offset = (long)below(below(2) ? 100 : 9000) * (origin == SEEK_SET || below(3) == 0 ? 1 : -1);
    return fseek(f, offset, origin) == 0 ? 0 : fseek(f, 0, SEEK_SET) + 1;
}

static void report_file(void)
{
    const int fd = open("file", O_RDONLY);
    unsigned sum = 0;
    for (ssize_t count;; lseek(fd, count, SEEK_CUR)) {
        count = pread(fd, bytes, sizeof bytes, lseek(fd, 0, SEEK_CUR));
        if (count <= 0)
            break;
        sum = sum * 7 + checksum(bytes, (size_t)count);
    }
    result("file of %ld bytes: %u", (long)lseek(fd, 0, SEEK_CUR), sum);
    close(fd);
    unlink("file");
}

void case_stdio(void)
{
    static const char *const modes[] = {"r", "w", "a", "r+", "w+", "a+", "rb+", "r+e"};
    static char own_buffer[300];
    const char *mode = PICK(modes);
    const bool both = strchr(mode, '+');
    const unsigned buffering = below(6);
    FILE *f = fopen("file", "w");
    fwrite(bytes, 1, draw_bytes(), f);
    f = below(2) ? freopen("file", mode, f) : (fclose(f), fopen("file", mode));
    static const int buffer_modes[] = {_IONBF, _IOLBF, _IOFBF};
    if (buffering < 3)
        setvbuf(f, buffering == 2 ? own_buffer : NULL, buffer_modes[buffering], sizeof own_buffer);
    for (int run = 0; run < 5; run++) {
        const bool reads = both ? below(2) : *mode == 'r';
        for (unsigned left = below(6); left; left--) {
            const long value = reads ? read_step(f) : write_step(f);
            result("stdio %s %u %s: %ld at %ld, end %d, error %d", mode, buffering, reads ? "read" : "write", value,
                   ftell(f), !!feof(f), !!ferror(f));
        }
        result("seek %d", seek_step(f));
    }
    result("close %d", fclose(f));
    report_file();
}
