#include <cli/exec.h>

#include <errno.h>
#include <fcntl.h>
#include <shoal/runtime.h>
#include <shoal/spawn.h>
#include <string.h>
#include <unistd.h>

void exec_command(char *const *words)
{
    if (strchr(words[0], '/') && shoal_execve_any(words[0], words, environ) && errno != ENOEXEC)
        return;
    execvp(words[0], words);
}

bool exec_lacks_loader(const char *path)
{
    struct elf_linux headers;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return false;
    bool is_dynamic = shoal_linux_program(fd, &headers) == 0 && headers.interpreter[0];
    close(fd);
    return is_dynamic && access(headers.interpreter, F_OK) != 0 && errno == ENOENT;
}
