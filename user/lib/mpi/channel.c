#include <mpi/channel.h>

#include <stdlib.h>
#include <sys/socket.h>

bool send_all(int socket, const void *data, uint32_t bytes)
{
    for (uint32_t done = 0; done < bytes;) {
        const ssize_t sent = send(socket, (const char *)data + done, bytes - done, MSG_NOSIGNAL);
        if (sent <= 0)
            return false;
        done += (uint32_t)sent;
    }
    return true;
}

static bool receive_all(int socket, void *data, uint32_t bytes)
{
    return !bytes || recv(socket, data, bytes, MSG_WAITALL) == (ssize_t)bytes;
}

bool channel_send(int socket, struct channel_header header, const void *data)
{
    return send_all(socket, &header, sizeof header) && send_all(socket, data, header.bytes);
}

char *channel_receive(int socket, struct channel_header *header_out)
{
    if (!receive_all(socket, header_out, sizeof *header_out))
        return NULL;
    char *data = calloc((size_t)header_out->bytes + 1, 1);
    if (data && receive_all(socket, data, header_out->bytes))
        return data;
    free(data);
    return NULL;
}
