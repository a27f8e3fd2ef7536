/* The bytes of the archive. Other programs compress and decompress them, so those run on a second CPU. They also verify
 * gzip's checksum, which libarchive's own filter ignores. */
#include "tar_command.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static const struct compression {
    const char *packer, *unpacker;
    const char *file_name, *start; /* patterns */
} compressions[] = {
    {"gzip", "gunzip", "*gz", "\x1f\x8b*"},
    {"bzip2", "bunzip2", "*bz2", "BZh[1-9]1AY&SY*"},
    {"xz", "unxz", "*xz", "\3757zXZ"},
    {"zstd", "unzstd", "*zst", "\x28\xb5\x2f\xfd*"},
    {0},
};

static int fd;
static struct stat file_status;
static bool can_seek;
static char buffer[BUFFER_BYTES];
static size_t buffered;
static la_int64_t position;
static struct child {
    pid_t id;
    const char *program;
} filter, feeder;

/* A decompressor may leave padding unread, and then SIGPIPE ends its feeder. */
static void await(struct child *child)
{
    int status = 0;
    if (child->id && waitpid(child->id, &status, 0) < 0)
        err(1, "cannot wait for %s", child->program);
    if (status && !(child == &feeder && WIFSIGNALED(status) && WTERMSIG(status) == SIGPIPE))
        errx(1, "%s failed, so the archive is incomplete or damaged", child->program);
    child->id = 0;
}

static void flush(void)
{
    for (size_t done = 0; done < buffered;) {
        const ssize_t count = write(fd, buffer + done, buffered - done);
        if (count < 0)
            err(1, "cannot write the archive");
        done += (size_t)count;
    }
    buffered = 0;
}

/* Returns false at the end. */
static bool read_more(void)
{
    const ssize_t count = read(fd, buffer + buffered, sizeof buffer - buffered);
    if (count < 0)
        err(1, "cannot read the archive");
    if (count == 0) {
        await(&filter);
        await(&feeder);
    }
    buffered += (size_t)count;
    return count > 0;
}

/* Shoal's own tools serve if PATH lacks the program. In an image they are in /shoal/bin. */
static _Noreturn void become(const char *program)
{
    static const char *const folders[] = {"", "/shoal/bin/", "/bin/"};
    char path[32];
    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++) {
        snprintf(path, sizeof path, "%s%s", folders[i], program);
        execlp(path, program, (char *)NULL);
    }
    err(1, "cannot run %s", program);
}

/* Puts a program between tar and `fd`. The buffer's contents precede that program's output. */
static struct child interpose(const char *program)
{
    const int ours = settings.creates ? STDOUT_FILENO : STDIN_FILENO, theirs = 1 - ours;
    int ends[2];
    (void)signal(SIGCHLD, SIG_DFL);
    const pid_t id = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
    if (id < 0)
        err(1, "cannot start %s", program);
    if (id == 0) {
        (void)signal(SIGPIPE, SIG_DFL);
        close(ends[ours]);
        if (dup2(fd, ours) < 0 || dup2(ends[theirs], theirs) < 0)
            err(1, "cannot start %s", program);
        fd = STDOUT_FILENO;
        flush();
        become(program);
    }
    close(ends[theirs]);
    close(fd);
    fd = ends[ours];
    buffered = 0;
    can_seek = false;
    return (struct child){id, program};
}

static void start_packer(void)
{
    for (const struct compression *c = compressions; settings.auto_compress && c->packer; c++)
        if (fnmatch(c->file_name, settings.file, 0) == 0)
            settings.compressor = c->packer;
    if (settings.compressor) {
        filter = interpose(settings.compressor);
        (void)signal(SIGPIPE, SIG_IGN);
    }
}

static void start_unpacker(void)
{
    char start[16] = "";
    while (buffered < sizeof start && read_more())
        continue;
    if (!buffered)
        errx(1, "the archive is an empty file");
    memcpy(start, buffer, sizeof start - 1);
    const struct compression *c = compressions;
    while (c->unpacker && fnmatch(c->start, start, 0) != 0)
        c++;
    if (!c->unpacker)
        return;
    if (can_seek && lseek(fd, -(off_t)buffered, SEEK_CUR) >= 0)
        buffered = 0;
    else
        feeder = interpose("cat");
    filter = interpose(c->unpacker);
}

void stream_open(void)
{
    /* The archive must not get the number of a standard descriptor that is closed. */
    for (int standard = 0; standard <= STDERR_FILENO; standard++)
        if (fcntl(standard, F_GETFD) < 0)
            (void)open("/dev/null", O_RDONLY);
    if (strcmp(settings.file, "-") == 0)
        fd = fcntl(settings.creates ? STDOUT_FILENO : STDIN_FILENO, F_DUPFD_CLOEXEC, 0);
    else
        fd = open(settings.file, O_CLOEXEC | (settings.creates ? O_WRONLY | O_CREAT | O_TRUNC : O_RDONLY), 0666);
    if (fd < 0 || fstat(fd, &file_status) != 0)
        err(1, "%s", settings.file);
    can_seek = S_ISREG(file_status.st_mode);
    if (settings.creates)
        start_packer();
    else
        start_unpacker();
}

bool stream_is_file(const struct stat *file)
{
    return S_ISREG(file_status.st_mode) && file->st_dev == file_status.st_dev && file->st_ino == file_status.st_ino;
}

void stream_write(const void *at, size_t bytes)
{
    for (size_t done = 0, count; done < bytes; done += count) {
        count = bytes - done < sizeof buffer - buffered ? bytes - done : sizeof buffer - buffered;
        memcpy(buffer + buffered, (const char *)at + done, count);
        buffered += count;
        if (buffered == sizeof buffer)
            flush();
    }
}

la_ssize_t stream_read(struct archive *archive, void *unused, const void **at_out)
{
    const size_t count = buffered || read_more() ? buffered : 0;
    buffered = 0;
    position += (la_int64_t)count;
    *at_out = buffer;
    return (la_ssize_t)count;
}

/* Leaves the last byte for libarchive to read, because a seek beyond the end of a truncated file succeeds. */
la_int64_t stream_skip(struct archive *archive, void *unused, la_int64_t bytes)
{
    if (!can_seek || bytes < BUFFER_BYTES || lseek(fd, bytes - 1, SEEK_CUR) < 0)
        return 0;
    position += bytes - 1;
    return bytes - 1;
}

la_int64_t stream_position(void)
{
    return position;
}

/* A pipe is read to its end. So its writer succeeds, and a decompressor reaches its checksum. */
void stream_close(void)
{
    if (!settings.creates) {
        while (!can_seek && read_more())
            buffered = 0;
        return;
    }
    flush();
    if (close(fd) != 0)
        err(1, "cannot write the archive");
    await(&filter);
}
