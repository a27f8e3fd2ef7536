/* Linked into the image's commands, many of which never check their output: a failed write to standard output gives a
 * message and a non-zero status. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void check_output(int status, void *unused)
{
    if ((fflush(stdout) == 0 && !ferror(stdout)) || errno == EPIPE)
        return;
    fprintf(stderr, "%s: write error: %s\n", getprogname(), strerror(errno ? errno : EIO));
    fflush(NULL);
    _exit(status > 0 && status < 126 ? status : EXIT_FAILURE);
}

__attribute__((constructor)) static void install_check(void)
{
    on_exit(check_output, NULL);
}
