/* A write to /data can fail as late as close. The shell ends a redirection with dup2, which would lose that error. */
#include <errno.h>
#include <hooks.h>
#include <shoal/fd.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static bool data_lost;

void shell_end_redirection(int fd)
{
    int copy = dup(fd);
    if (copy < 0 || close(copy) == 0)
        return;
    fprintf(stderr, "sh: write error: %s\n", strerror(errno));
    data_lost = true;
}

int shell_final_status(int status)
{
    int error = shoal_take_write_error();
    if (error && !data_lost && status == 0) /* as when `exec` replaces a redirection */
        fprintf(stderr, "sh: write error: %s\n", strerror(error));
    bool failed = (data_lost || error) && status == 0;
    data_lost = false;
    return failed ? 1 : status;
}
