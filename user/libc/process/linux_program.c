/* Linux programs in exec and posix_spawn: they start as the runtime (user/linux), which then loads them. */
#include <fcntl.h>
#include <idl/file.h>
#include <shoal/fd.h>
#include <shoal/runtime.h>
#include <string.h>
#include <unistd.h>

#include "process.h"

#define RUNTIME_PATH "/lib/linux" /* in the boot bundle */
#define START_BYTES  1024u

static err_t check(struct elf_source file)
{
    struct file_attributes interpreter = {.kind = FILE_REGULAR};
    struct elf_linux headers;
    err_t err = elf_linux_read(&file, &headers);
    if (err)
        return err == E_WRONG_TYPE ? E_OK : err;
    if (*headers.interpreter)
        err = path_attributes(AT_FDCWD, headers.interpreter, true, &interpreter);
    if (err)
        return err;
    return interpreter.kind == FILE_REGULAR ? E_LINUX_PROGRAM : E_ACCESS;
}

/* One message fetches the start of a file, where its headers and the name of its interpreter usually are. */
struct file_start {
    handle_t file;
    uint32_t count;
    char bytes[START_BYTES];
};

static err_t read_file(const void *context, void *to, uint32_t bytes, uint64_t offset)
{
    const struct file_start *start = context;
    uint32_t count = 0;
    if (offset <= start->count && bytes <= start->count - offset) {
        memcpy(to, start->bytes + offset, bytes);
        return E_OK;
    }
    const err_t err = file_read(start->file, DEADLINE_NEVER, offset, bytes, to, bytes, &count);
    return !err && count != bytes ? E_BAD_IMAGE : err;
}

/* After an error, read_file asks again, and returns that. */
static struct elf_source source_of(handle_t file, uint64_t bytes, struct file_start *start)
{
    start->file = file;
    if (file_read(file, DEADLINE_NEVER, 0, START_BYTES, start->bytes, START_BYTES, &start->count))
        start->count = 0;
    return (struct elf_source){read_file, start, bytes};
}

err_t linux_program_check_file(handle_t file, uint64_t bytes)
{
    struct file_start start;
    return check(source_of(file, bytes, &start));
}

err_t linux_program_check_image(const void *image, uint64_t bytes)
{
    return check(elf_in_memory(image, bytes));
}

err_t linux_runtime_open(struct load *load)
{
    load->stack_bytes = LOAD_STACK_BYTES; /* the program gets a stack of its own */
    return program_open_helper(load, RUNTIME_PATH);
}

int shoal_linux_program(int fd, struct elf_linux *out)
{
    struct stat status;
    struct file_start start;
    const handle_t file = shoal_fd_handle(fd);
    if (fstat(fd, &status))
        return -1;
    const struct elf_source source = source_of(file, (uint64_t)status.st_size, &start);
    const err_t err = elf_linux_read(&source, out);
    return libc_result(err == E_WRONG_TYPE ? E_BAD_IMAGE : err);
}
