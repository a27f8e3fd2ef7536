/* Preloaded into the gateway. It reports the kernel's clock state from a file, since no test may change the real one.
 */
#include <stdio.h>
#include <stdlib.h>
#include <sys/timex.h>

int adjtimex(struct timex *state)
{
    FILE *file = fopen(getenv("CLOCK_STATE"), "r");
    if (!file || state->modes || fscanf(file, "%ld %d", &state->maxerror, &state->status) != 2)
        abort();
    fclose(file);
    return TIME_OK;
}
