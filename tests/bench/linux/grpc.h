/* Just enough gRPC over HTTP/2 for one small call at a time. It costs the emulated guest far less than etcd's client.
 */
#pragma once

#include "peer.h"

struct buffer {
    size_t used;
    uint8_t bytes[2048];
};

struct grpc {
    int fd;
    uint32_t stream;
    bool succeeded; /* the last call returned a message */
    struct buffer input;
};

void protobuf_text(struct buffer *message, unsigned field, const char *text);
void protobuf_number(struct buffer *message, unsigned field, uint64_t value);

void grpc_open(struct grpc *c, uint16_t port);
void grpc_call(struct grpc *c, const char *method, const struct buffer *message);
bool grpc_receive(struct grpc *c); /* reads once; true when the call has ended */
