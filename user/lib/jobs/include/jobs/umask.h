/* A task's umask. */
#pragma once

#include <sched/spec.h>
#include <string.h>

#define UMASK_DEFAULT  022
#define UMASK_VARIABLE "SHOAL_UMASK" /* in octal; task-start applies it */

static inline bool spec_has_umask(const struct sched_spec *spec)
{
    SCHED_EACH_ITEM(variable, spec, SCHED_ENV)
    {
        if (strncmp(variable, UMASK_VARIABLE "=", sizeof UMASK_VARIABLE) == 0)
            return true;
    }
    return false;
}
