/* Reads text files as editors save them: with any line ends, with a byte order mark, or in UTF-16. */
#include "import.h"

#include <base/vector.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <os/owners.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define BLANKS      " \t"
#define UTF8_MARK   "\xef\xbb\xbf"
#define FIRST_BYTES 4096u

void *must(void *allocated)
{
    if (!allocated)
        errx(1, "out of memory");
    return allocated;
}

void *grown(void *array, size_t count, size_t element_bytes)
{
    return must(vector_block_with_room(array, element_bytes, count, 1, realloc));
}

/* Whoever writes these files can log in as anybody. */
err_t check_writers(struct control *c, const char *path, int fd)
{
    struct stat status;
    if (fstat(fd, &status) != 0)
        return control_fail(c, E_IO, "%s: %s", path, strerror(errno));
    const bool group_writes =
        status.st_mode & S_IWGRP && (id_is_group(status.st_gid) || owners_distrust(OWNER_ADMIN, status.st_gid));
    if (owners_distrust(OWNER_ADMIN, status.st_uid) || group_writes || status.st_mode & S_IWOTH)
        return control_fail(c, E_NO_RIGHT, "%s: a user can change it; it must be writable only by admins", path);
    return E_OK;
}

/* The result has space for a terminator. */
static char *read_all(int fd, size_t *bytes_out)
{
    size_t capacity = FIRST_BYTES;
    char *bytes = must(malloc(capacity));
    ssize_t count;
    for (*bytes_out = 0;;) {
        count = read(fd, bytes + *bytes_out, capacity - *bytes_out);
        if (count <= 0)
            break;
        *bytes_out += (size_t)count;
        if (*bytes_out == capacity)
            bytes = must(realloc(bytes, capacity *= 2));
    }
    if (count == 0)
        return bytes;
    free(bytes);
    return NULL;
}

/* Names and keys are ASCII, so other characters become '?'. Returns the new size. */
static size_t narrow_utf16(char *text, size_t bytes)
{
    const bool is_little = bytes >= 2 && memcmp(text, "\xff\xfe", 2) == 0;
    if (!is_little && (bytes < 2 || memcmp(text, "\xfe\xff", 2) != 0))
        return bytes;
    size_t used = 0;
    for (size_t at = 2; at + 1 < bytes; at += 2) {
        const uint8_t low = (uint8_t)text[is_little ? at : at + 1], high = (uint8_t)text[is_little ? at + 1 : at];
        text[used++] = (char)(high || low > 0x7f ? '?' : low);
    }
    return used;
}

static err_t read_open(struct control *c, int fd, struct text *text)
{
    size_t bytes;
    text->rest = read_all(fd, &bytes);
    if (!text->rest)
        return control_fail(c, E_IO, "%s: %s", text->path, strerror(errno));
    bytes = narrow_utf16(text->rest, bytes);
    text->rest[bytes] = 0;
    if (strlen(text->rest) == bytes)
        return E_OK;
    return control_fail(c, E_IO, "%s: it has zero bytes, so it is not text", text->path);
}

err_t text_read(struct control *c, const char *path, struct text *text_out)
{
    *text_out = (struct text){.path = path};
    if (strcmp(path, "-") == 0) {
        text_out->path = "standard input";
        return read_open(c, STDIN_FILENO, text_out);
    }
    const int fd = open(path, O_RDONLY);
    if (fd < 0)
        return control_fail(c, E_IO, "%s: %s", path, strerror(errno));
    err_t err = check_writers(c, path, fd);
    if (!err)
        err = read_open(c, fd, text_out);
    close(fd);
    return err;
}

static char *take_line(struct text *text)
{
    char *line = text->rest, *end = line + strcspn(line, "\r\n");
    text->is_cut = !*end;
    text->rest = end + (end[0] != 0) + (end[0] == '\r' && end[1] == '\n');
    text->line++;
    while (end > line && strchr(BLANKS, end[-1]))
        end--;
    *end = 0;
    if (strncmp(line, UTF8_MARK, strlen(UTF8_MARK)) == 0) /* also further down, if files were concatenated */
        line += strlen(UTF8_MARK);
    return line + strspn(line, BLANKS);
}

char *text_next(struct text *text)
{
    while (text->rest[0]) {
        char *line = take_line(text);
        if (line[0])
            text->has_end = strcmp(line, END_LINE) == 0 && !text->is_cut;
        if (line[0] && line[0] != '#')
            return line;
    }
    return NULL;
}
