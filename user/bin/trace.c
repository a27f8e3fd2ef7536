/* trace: runs a program and prints the system calls of every Linux program among it and its descendants. */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <shoal/runtime.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define LOWEST_FD 1000 /* above those that programs choose for themselves */

static const char usage[] = "usage: trace [-o FILE] PROGRAM [ARG...]\n";

int main(int argc, char **argv)
{
    int output = STDERR_FILENO;
    if (argc == 2 && strcmp(argv[1], "--help") == 0)
        return fputs(usage, stdout) < 0;
    const int first = argc > 1 && strcmp(argv[1], "-o") == 0 ? 3 : 1;
    if (first >= argc || argv[first][0] == '-') {
        fputs(usage, stderr);
        return 2;
    }
    if (first > 1 && (output = open(argv[2], O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC, 0666)) < 0)
        err(1, "%s", argv[2]);
    const int lowest = getdtablesize() > LOWEST_FD ? LOWEST_FD : getdtablesize() - 1;
    if ((shoal_inherited_user()->trace_fd = fcntl(output, F_DUPFD, (long)lowest)) < 0)
        err(1, "cannot duplicate the output");
    execvp(argv[first], argv + first);
    err(errno == ENOENT ? 127 : 126, "%s", argv[first]);
}
