/* Moves what a client sends on a channel to a descriptor, with back-pressure. */
#include "ssh.h"

#include <abi/file.h>
#include <base/compare.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

enum { PIECE_BYTES = 64 << 10 };

/* libssh reopens the client's window of 2 MiB by what is read. Taking all that it has would double a slow reader's
 * memory. */
static enum flow receive(struct input *input, ssh_channel ssh)
{
    int bytes = ssh_channel_poll(ssh, 0);
    if (bytes == SSH_EOF)
        return FLOW_ENDED;
    if (bytes <= 0) /* after an error the main loop ends, and the input stays unfinished */
        return FLOW_WAITS;
    bytes = (int)smaller((size_t)bytes, PIECE_BYTES);
    free(input->bytes);
    input->bytes = malloc((size_t)bytes);
    if (!input->bytes || ssh_channel_read(ssh, input->bytes, (uint32_t)bytes, 0) != bytes)
        exit(1); /* the receiver must not take truncated input for all of it */
    input->count = (size_t)bytes;
    input->written = 0;
    return FLOW_MOVED;
}

enum flow input_move(struct input *input, ssh_channel ssh, int fd)
{
    enum flow received = input->written == input->count ? receive(input, ssh) : FLOW_MOVED;
    if (received != FLOW_MOVED)
        return received;
    if (!server_poll(fd, POLL_WRITABLE))
        return FLOW_WAITS;
    ssize_t written = write(fd, input->bytes + input->written, input->count - input->written);
    if (written >= 0)
        input->written += (size_t)written;
    return written >= 0 || errno == EAGAIN ? FLOW_MOVED : FLOW_ENDED;
}
