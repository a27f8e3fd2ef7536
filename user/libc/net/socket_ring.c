/* Blocking sends and receives of a busy stream within the node, through the rings that pipes have. */
#include <idl/socket_view.h>

#include "socket_private.h"

/* A socket holds more than its ring, and a program may write all that before anybody reads. */
enum { WRITER_PATIENCE_MS = 5 };

static void attach(handle_t socket, struct pipe_end *end, bool writes)
{
    handle_t memory;
    end->writes = writes;
    end->patience_ms = writes ? WRITER_PATIENCE_MS : 0;
    if (socket_view_ring(socket, DEADLINE_NEVER, writes, &memory, &end->capacity) == E_OK)
        (void)pipe_end_map(end, memory);
}

err_t socket_ring_move(struct open_file *file, const struct iovec *piece, bool writes, uint32_t *count_out)
{
    struct pipe_end *end = socket_end(file, writes);
    if (!os_mutex_try(&end->lock))
        return E_GONE;
    if (!end->ring)
        attach(file->handle, end, writes);
    const err_t err = pipe_end_use_ring(end, piece->iov_base, piece->iov_len, count_out);
    os_mutex_unlock(&end->lock);
    return err;
}
