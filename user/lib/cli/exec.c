#include <cli/exec.h>

#include <errno.h>
#include <shoal/spawn.h>
#include <string.h>
#include <unistd.h>

void exec_command(char *const *words)
{
    if (strchr(words[0], '/') && shoal_execve_any(words[0], words, environ) && errno != ENOEXEC)
        return;
    execvp(words[0], words);
}
