/* size-one-writer OPERATION FILE: what a program pays for a file that no other node uses. */
#include "measure.h"

enum { WRITES = 4000, COMMITS = 200, RECORD_BYTES = 100, FILE_BYTES = 2000 };

static char data[FILE_BYTES];

static void write_record(int fd, long number)
{
    MUST(pwrite(fd, data, RECORD_BYTES, number * RECORD_BYTES % FILE_BYTES) == RECORD_BYTES);
}

int main(int count, char **words)
{
    if (count != 3)
        errx(2, "usage: size-one-writer write|commit|read FILE");
    const char *operation = words[1];
    const int writer = open(words[2], O_WRONLY | O_CREAT, 0644), reader = open(words[2], O_RDONLY);
    MUST(writer >= 0 && reader >= 0 && write(writer, data, sizeof data) == sizeof data && !fsync(writer));
    if (!strcmp(operation, "write")) {
        COUNT("write", WRITES, write_record(writer, i));
    } else if (!strcmp(operation, "commit")) {
        COUNT("commit", COMMITS, (write_record(writer, i), MUST(!fsync(writer))));
    } else {
        MUST(!close(writer) && pread(reader, data, RECORD_BYTES, 0) == RECORD_BYTES);
        COUNT("read", WRITES, MUST(pread(reader, data, RECORD_BYTES, 0) == RECORD_BYTES));
    }
    return 0;
}
