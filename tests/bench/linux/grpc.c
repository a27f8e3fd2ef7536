/* HTTP/2 frames, HPACK literals and protobuf fields. */
#include "grpc.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

enum frame_type { DATA = 0, HEADERS = 1, RESET = 3, SETTINGS = 4, PING = 6, WINDOW_UPDATE = 8 };
enum { END_STREAM = 1, ACK = 1, END_HEADERS = 4, FRAME_HEADER_BYTES = 9 };

static void put(struct buffer *b, const void *bytes, size_t count)
{
    require(b->used + count <= sizeof b->bytes, "request too long");
    memcpy(b->bytes + b->used, bytes, count);
    b->used += count;
}

static void put_big_endian(struct buffer *b, uint64_t value, unsigned bytes)
{
    while (bytes-- > 0)
        put(b, &(uint8_t){(uint8_t)(value >> 8 * bytes)}, 1);
}

static void put_varint(struct buffer *b, uint64_t value)
{
    for (; value > 127; value >>= 7)
        put_big_endian(b, value | 128, 1);
    put_big_endian(b, value, 1);
}

/* Below 127 bytes, protobuf and HPACK encode strings alike. */
static void put_text(struct buffer *b, const char *text)
{
    put_varint(b, strlen(text));
    put(b, text, strlen(text));
}

void protobuf_text(struct buffer *message, unsigned field, const char *text)
{
    put_varint(message, field << 3 | 2);
    put_text(message, text);
}

void protobuf_number(struct buffer *message, unsigned field, uint64_t value)
{
    put_varint(message, field << 3);
    put_varint(message, value);
}

static void put_frame_header(struct buffer *b, size_t length, enum frame_type type, unsigned flags, uint32_t stream)
{
    put_big_endian(b, length << 16 | (unsigned)type << 8 | flags, 5);
    put_big_endian(b, stream, 4);
}

static void transmit(const struct grpc *c, const struct buffer *b)
{
    require(write(c->fd, b->bytes, b->used) == (ssize_t)b->used, "sending to etcd");
}

void grpc_open(struct grpc *c, uint16_t port)
{
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    struct buffer out = {0};
    *c = (struct grpc){.fd = dial(SOCK_STREAM, 0, port), .stream = 1};
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    put(&out, preface, sizeof preface - 1);
    put_frame_header(&out, 0, SETTINGS, 0, 0);
    put_frame_header(&out, 4, WINDOW_UPDATE, 0, 0);
    put_big_endian(&out, 0x7f000000, 4);
    transmit(c, &out);
}

void grpc_call(struct grpc *c, const char *method, const struct buffer *message)
{
    struct buffer headers, out;
    headers.used = out.used = 0;
    put(&headers, "\x83\x86\x04", 3); /* :method POST, :scheme http, :path */
    put_text(&headers, method);
    put(&headers, "\x01", 1); /* :authority */
    put_text(&headers, "etcd");
    put(&headers, "\x0f\x10", 2); /* content-type */
    put_text(&headers, "application/grpc");
    put_frame_header(&out, headers.used, HEADERS, END_HEADERS, c->stream);
    put(&out, headers.bytes, headers.used);
    put_frame_header(&out, message->used + 5, DATA, END_STREAM, c->stream);
    put_big_endian(&out, message->used, 5); /* the first byte: not compressed */
    put(&out, message->bytes, message->used);
    c->succeeded = false;
    transmit(c, &out);
}

static bool take_frame(struct grpc *c, const uint8_t *frame, size_t length)
{
    const unsigned type = frame[3], flags = frame[4];
    uint32_t stream;
    memcpy(&stream, frame + 5, sizeof stream);
    if ((type == SETTINGS || type == PING) && !(flags & ACK)) {
        struct buffer out;
        out.used = 0;
        length = type == PING ? length : 0;
        put_frame_header(&out, length, type, ACK, 0);
        put(&out, frame + FRAME_HEADER_BYTES, length);
        transmit(c, &out);
    }
    if (ntohl(stream) != c->stream)
        return false;
    c->succeeded |= type == DATA;
    return type == RESET || (type <= HEADERS && (flags & END_STREAM));
}

bool grpc_receive(struct grpc *c)
{
    struct buffer *in = &c->input;
    bool ended = false;
    ssize_t bytes = read(c->fd, in->bytes + in->used, sizeof in->bytes - in->used);
    require(bytes > 0, "receiving from etcd");
    in->used += (size_t)bytes;
    while (in->used >= FRAME_HEADER_BYTES) {
        size_t length = (size_t)in->bytes[0] << 16 | (size_t)in->bytes[1] << 8 | in->bytes[2];
        if (in->used < FRAME_HEADER_BYTES + length)
            break;
        ended |= take_frame(c, in->bytes, length);
        in->used -= FRAME_HEADER_BYTES + length;
        memmove(in->bytes, in->bytes + FRAME_HEADER_BYTES + length, in->used);
    }
    c->stream += ended ? 2 : 0;
    return ended;
}
