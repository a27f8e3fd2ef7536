/* Descriptors and their flags. */
#include <unistd.h>

#include "probe.h"

GROUP(dup)
{
    OK(dup(0));
    P(dup(-1));
    LINUX(RAW(pipe, bad));
}
