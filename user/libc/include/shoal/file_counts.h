/* What the runtime of Linux programs shows about files in /proc. */
#pragma once

#include <stdint.h>

/* NULL, or two counters for the bytes that the process reads from and writes to files in /data. */
extern uint64_t *shoal_data_bytes;

struct file_limits {
    uint32_t files, files_max, watches_max;
};
/* Blocks. As name_limits.read on this node. Returns 0, or -1 with errno. */
int shoal_file_limits(struct file_limits *out);
