/* Linked into the image's commands, many of which never check their output: a failed write to standard output or to a
 * file gives a message and a non-zero status. */
#include <errno.h>
#include <shoal/fd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void check_output(int status, void *unused)
{
    int error = 0;
    if (!status)
        error = shoal_take_write_error(); /* a command that failed has said why */
    if ((fflush(stdout) || ferror(stdout)) && errno != EPIPE && !error)
        error = errno ? errno : EIO;
    if (!error)
        return;
    fprintf(stderr, "%s: write error: %s\n", getprogname(), strerror(error));
    fflush(NULL);
    _exit(status > 0 && status < 126 ? status : EXIT_FAILURE);
}

__attribute__((constructor)) static void install_check(void)
{
    on_exit(check_output, NULL);
}
