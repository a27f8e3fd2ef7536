/* A write-only stream of the file service, for processes that collect the output of the programs they start. It looks
 * like a pipe that is always writable, although a write may wait. The server's `context` is a struct sink. */
#pragma once

#include <idl/file.h>

struct sink_write;

struct sink {
    err_t (*write)(uint64_t badge, const char *bytes, uint32_t count);
    bool (*is_full)(uint64_t badge); /* then writes wait for sink_resume(). May be NULL */
    struct sink_write *waiting;
};

extern const struct file_server sink_handlers;

/* Carries out the waiting writes of the streams that are no longer full. For the server's thread. */
void sink_resume(struct sink *sink);

err_t sink_open(handle_t endpoint, uint64_t badge, handle_t *stream_out);
