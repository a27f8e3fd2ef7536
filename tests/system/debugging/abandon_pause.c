/* abandon_pause PID: does what a reader of stacks does that is killed in the middle of a pause. Prints the result. */
#include <idl/sampling.h>
#include <os/log.h>
#include <os/startup.h>
#include <stdio.h>
#include <stdlib.h>

int main(int argc, char **argv)
{
    handle_t root;
    const err_t err =
        sampling_pause(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, (uint32_t)atoi(argv[1]), &root);
    puts(err ? os_error_text(err) : "paused");
    return 0;
}
