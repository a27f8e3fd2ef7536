/* The list of System V objects, which the runtime for Linux programs needs too. Not a stable interface of the SDK. */
#pragma once

#include <sys/stat.h>

#define SYSV_SEGMENTS ""
#define SYSV_SETS     "sem-"
#define SYSV_QUEUES   "msg-"

/* Calls `visit` for each object, in the order of their indexes, and returns their count. */
int shoal_sysv_survey(const char *family, void (*visit)(int id, const struct stat *status, void *context),
                      void *context);
