/* Conditional changes of files.
 *
 * A file is locked with flock from the check of its version until it has been changed. So of several conditional
 * requests for one version, on any nodes, only one succeeds. Other writers are held off only if they take that lock. */
#pragma once

#include "http/http.h"

#include <sys/stat.h>

struct file_guard {
    int fd;         /* holds the lock, or is -1 */
    bool is_absent; /* the conditions hold because the path names nothing, so nothing may be replaced */
};

/* Only a regular file has a tag. A directory's listing changes with its files, so it has no date either. */
struct version file_version(const struct stat *status);
/* Checks the conditions against what the path names now. The answer is only advice, since nothing is locked. */
bool file_conditions_hold(struct exchange *x, const char *path);
/* Blocks. Returns false after it has set an error response, and then holds nothing. */
bool file_guard_begin(struct exchange *x, const char *path, struct file_guard *guard_out);
void file_guard_end(const struct file_guard *guard);
