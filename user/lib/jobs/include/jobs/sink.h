/* A write-only stream of the file service, for processes that collect the output of the programs they start. It looks
 * like a pipe that is always writable. The server's `context` is a struct sink. */
#pragma once

#include <idl/file.h>

struct sink {
    err_t (*write)(uint64_t badge, const char *bytes, uint32_t count);
};

extern const struct file_server sink_handlers;

err_t sink_open(handle_t endpoint, uint64_t badge, handle_t *stream_out);
