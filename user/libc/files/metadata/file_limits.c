/* The limits of the node's names server. */
#include <idl/name_limits.h>
#include <shoal/file_counts.h>

#include "files/files.h"

int shoal_file_limits(struct file_limits *out)
{
    return libc_result(
        name_limits_read(mount_local_names(), DEADLINE_NEVER, &out->files, &out->files_max, &out->watches_max));
}
