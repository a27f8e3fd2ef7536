/* trace: runs a program and prints the system calls of every Linux program among it and its descendants. */
#include <cli/options.h>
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
    const char *path = NULL;
    const struct cli_option trace_options[] = {CLI_TEXT(NULL, 'o', &path), CLI_END};
    struct cli_parser p = {.rules = CLI_OPTIONS_FIRST, .min = 1, .max = CLI_ANY};
    if (argc == 2 && strcmp(argv[1], "--help") == 0)
        return fputs(usage, stdout) < 0;
    if (!cli_parse(&p, trace_options, argv + 1))
        return cli_usage(&p, usage);
    if (path) {
        output = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND | O_CLOEXEC, 0666);
        if (output < 0)
            err(1, "%s", path);
    }
    const int lowest = getdtablesize() > LOWEST_FD ? LOWEST_FD : getdtablesize() - 1;
    shoal_inherited_user()->trace_fd = fcntl(output, F_DUPFD, (long)lowest);
    if (shoal_inherited_user()->trace_fd < 0)
        err(1, "cannot duplicate the output");
    execvp(p.operands[0], p.operands);
    err(errno == ENOENT ? 127 : 126, "%s", p.operands[0]);
}
