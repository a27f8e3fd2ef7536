/* Records on a socket, and single calls with a time limit. */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <unistd.h>

#include "host.h"
#include "rpc.h"

#define PATIENCE_S 30 /* mountd may ask DNS or a directory about this node first */

bool record_send(int socket, const char *text, uint32_t bytes, const void *data, uint32_t data_bytes, int flags,
                 uint32_t *sent)
{
    static const char padding[3];
    const struct iovec whole[] = {
        {(void *)text, bytes}, {(void *)data, data_bytes}, {(void *)padding, -data_bytes & 3}};
    for (;;) {
        struct iovec rest[3];
        struct msghdr message = {.msg_iov = rest};
        size_t skip = *sent;
        for (const struct iovec *piece = whole; piece < whole + 3; piece++) {
            if (skip < piece->iov_len)
                rest[message.msg_iovlen++] = (struct iovec){(char *)piece->iov_base + skip, piece->iov_len - skip};
            skip = skip < piece->iov_len ? 0 : skip - piece->iov_len;
        }
        if (!message.msg_iovlen)
            return true;
        const ssize_t count = sendmsg(socket, &message, flags | MSG_NOSIGNAL);
        if (count <= 0)
            return false;
        *sent += (uint32_t)count;
    }
}

static bool receive_all(int socket, void *to, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        const ssize_t count = recv(socket, (char *)to + done, bytes - done, 0);
        if (count <= 0)
            return false;
        done += (size_t)count;
    }
    return true;
}

char *record_receive(int socket, uint32_t *bytes_out)
{
    char *record = NULL;
    uint32_t bytes = 0, mark;
    while (receive_all(socket, &mark, sizeof mark)) {
        const uint32_t part = ntohl(mark) & ~LAST_FRAGMENT;
        char *longer = part > REPLY_BYTES_MAX - bytes ? NULL : realloc(record, bytes + part + 1);
        if (!longer)
            break;
        record = longer;
        if (!receive_all(socket, record + bytes, part))
            break;
        *bytes_out = bytes += part;
        if (ntohl(mark) & LAST_FRAGMENT) {
            if (bytes >= 8)
                return record;
            break;
        }
    }
    free(record);
    return NULL;
}

static err_t exchange_at(uint16_t port, const struct program *program, const struct call_text *text, struct exchange *e,
                         void *result_out)
{
    alignas(4) char call[CALL_BYTES_MAX];
    const uint32_t bytes = message_encode_call(program, text, call), xid = (uint32_t)host_now();
    uint32_t sent = 0, reply_bytes = 0;
    if (!bytes)
        return E_TOO_LONG;
    memcpy(call + XID_OFFSET, &xid, sizeof xid);
    const int socket = host_connect(port, program == &port_program ? NULL : &(uint16_t){0});
    if (socket < 0)
        return socket == -ECONNREFUSED ? E_CONN_REFUSED : E_UNREACHABLE;
    (void)setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){PATIENCE_S, 0}, sizeof(struct timeval));
    if (record_send(socket, call, bytes, NULL, 0, 0, &sent))
        e->reply = record_receive(socket, &reply_bytes);
    close(socket);
    if (!e->reply || memcmp(e->reply, &xid, sizeof xid) != 0)
        return E_UNREACHABLE;
    zdrmem_create(&e->zdr, e->reply, reply_bytes, ZDR_DECODE);
    const err_t err = message_decode_header(&e->zdr);
    if (err)
        return err == E_AGAIN || err == E_NOT_SUPPORTED ? E_NOT_FOUND : err;
    return message_decode_result(&e->zdr, text->procedure, result_out);
}

err_t exchange_port(const struct program *program, uint16_t *port_out)
{
    static const struct identity root;
    pmap2_mapping wanted = {program->number, program->version, IPPROTO_TCP, 0};
    struct exchange e = {0};
    uint32_t port = 0;
    const struct call_text text = {.procedure = &port_GETPORT, .arguments = &wanted, .who = &root};
    const err_t err = exchange_at(PMAP_PORT, &port_program, &text, &e, &port);
    exchange_end(&e);
    *port_out = (uint16_t)port;
    return !err && (!port || port > UINT16_MAX) ? E_NOT_FOUND : err;
}

err_t exchange_call(const struct program *program, const struct call_text *text, struct exchange *e, void *result_out)
{
    uint16_t port;
    TRY(exchange_port(program, &port));
    return exchange_at(port, program, text, e, result_out);
}

void exchange_end(struct exchange *e)
{
    zdr_destroy(&e->zdr);
    free(e->reply);
    e->reply = NULL;
}
