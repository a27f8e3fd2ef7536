/* Sending and receiving on sockets. Short data travels inline; longer data through a lent Memory. */
#include <errno.h>
#include <idl/socket.h>
#include <netinet/in.h>
#include <os/memory.h>
#include <os/syscall.h>
#include <stdckdint.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "files/io/joined_ring.h"
#include "files/io/spare_buffers.h"
#include "socket_private.h"

enum { PIECES_MAX = 1024 };
/* MSG_CONFIRM is a hint, and so is MSG_MORE except for UDP. A send that may wait always waits for all. */
#define SEND_FLAGS    (MSG_DONTWAIT | MSG_NOSIGNAL | MSG_EOR | MSG_MORE | MSG_CONFIRM | MSG_WAITALL)
#define RECEIVE_FLAGS (MSG_DONTWAIT | MSG_NOSIGNAL | MSG_PEEK | MSG_WAITALL | MSG_TRUNC | MSG_CMSG_CLOEXEC | MSG_MORE)

/* One sendmsg or recvmsg in progress. */
struct transfer {
    struct open_file *file;
    const struct msghdr *message;
    size_t done, total;
    uint32_t flags, parcel;
    struct socket_address address;
    uint32_t sign_flag; /* SOCKET_MAY_SIGN, unless the call has no use for credentials */
    bool is_signed;
    struct socket_sender sender;
};

enum copy { GATHER, SCATTER };

static void copy_pieces(const struct transfer *t, char *flat, size_t bytes, enum copy direction)
{
    size_t skip = t->done;
    for (const struct iovec *piece = t->message->msg_iov; bytes > 0; piece++) {
        if (skip >= piece->iov_len) {
            skip -= piece->iov_len;
            continue;
        }
        char *at = (char *)piece->iov_base + skip;
        size_t part = MIN(bytes, piece->iov_len - skip);
        memcpy(direction == GATHER ? flat : at, direction == GATHER ? at : flat, part);
        flat += part;
        bytes -= part;
        skip = 0;
    }
}

static int begin(struct transfer *t, int flags, int known_flags)
{
    if (flags & ~known_flags)
        return EOPNOTSUPP;
    if (t->message->msg_iovlen < 0 || t->message->msg_iovlen > PIECES_MAX)
        return EMSGSIZE;
    for (int i = 0; i < t->message->msg_iovlen; i++)
        if (ckd_add(&t->total, t->total, t->message->msg_iov[i].iov_len) || (ssize_t)t->total < 0)
            return EINVAL;
    t->flags = flags & MSG_DONTWAIT ? SOCKET_NO_WAIT : socket_wait_flags(t->file);
    if (flags & MSG_PEEK)
        t->flags |= SOCKET_PEEK | (flags & MSG_WAITALL ? SOCKET_WAIT_ALL : 0);
    return 0;
}

static ssize_t result_of(size_t done, int error)
{
    if (done > 0 || !error)
        return (ssize_t)done;
    errno = error;
    return -1;
}

/* Tries `by_message` only when there is no ring for this call. */
static err_t move_once(struct transfer *t, bool writes, err_t (*by_message)(struct transfer *, uint32_t *),
                       uint32_t *count_out)
{
    if (t->flags & ~(uint32_t)SOCKET_NO_WAIT || t->parcel || t->address.family || !t->total)
        return by_message(t, count_out);
    err_t err = E_BUSY;
    if (!t->file->ends[writes].ring) {
        t->flags |= SOCKET_MAY_SHARE;
        err = by_message(t, count_out);
        t->flags &= ~(uint32_t)SOCKET_MAY_SHARE;
    }
    if (err != E_BUSY)
        return err;
    const struct ring_transfer rest = {t->message->msg_iov, t->done, MIN(t->total - t->done, IPC_LENT_MAX),
                                       !(t->flags & SOCKET_NO_WAIT)};
    err = socket_end_move(t->file, writes, &rest, count_out);
    if (err != E_GONE)
        return err;
    return by_message(t, count_out);
}

static uint32_t send_flags(const struct transfer *t, uint32_t bytes)
{
    return t->flags | (bytes < t->total ? SOCKET_PARTIAL : 0) | (t->done ? SOCKET_RESUME : 0);
}

static err_t send_by_message(struct transfer *t, uint32_t *sent_out)
{
    const uint32_t bytes = (uint32_t)MIN(t->total - t->done, IPC_LENT_MAX);
    const uint32_t address_bytes = t->address.family ? sizeof t->address : 0;
    const uint32_t flags = send_flags(t, bytes) | t->sign_flag;
    struct os_memory buffer;
    if (bytes <= SOCKET_SEND_DATA_MAX) {
        char data[SOCKET_SEND_DATA_MAX];
        copy_pieces(t, data, bytes, GATHER);
        return socket_send(t->file->handle, DEADLINE_NEVER, flags, t->parcel, &t->address, address_bytes, data, bytes,
                           sent_out);
    }
    err_t err = libc_buffer_take(&buffer);
    if (err != E_OK)
        return err;
    copy_pieces(t, buffer.at, bytes, GATHER);
    err = socket_send_bulk(t->file->handle, DEADLINE_NEVER, flags, t->parcel, &t->address, address_bytes, buffer.handle,
                           0, bytes, sent_out);
    libc_buffer_return(&buffer);
    return err;
}

/* Without a proof of its owner, the data has no known sender. */
__attribute__((noinline)) static err_t send_signed(struct transfer *t, handle_t proof, uint32_t *sent_out)
{
    const uint32_t bytes = (uint32_t)MIN(t->total - t->done, IPC_LENT_MAX);
    const struct socket_sender as =
        t->sender.pid ? t->sender : (struct socket_sender){(uint32_t)getpid(), getuid(), getgid(), 0};
    struct os_memory buffer;
    t->sign_flag = 0;
    if (!proof) {
        if (t->sender.pid)
            return E_NOT_PERMITTED;
        return send_by_message(t, sent_out);
    }
    err_t err = libc_buffer_take(&buffer);
    if (err == E_OK) {
        copy_pieces(t, buffer.at, bytes, GATHER);
        err = socket_send_signed(t->file->handle, DEADLINE_NEVER, send_flags(t, bytes), t->parcel, bytes, as.pid,
                                 as.user, as.group, proof, &t->address, t->address.family ? sizeof t->address : 0,
                                 buffer.handle, 0, MAX(bytes, 1), sent_out);
        libc_buffer_return(&buffer);
    }
    os_handle_close(proof);
    return err;
}

/* The first piece decides the destination. */
struct partial_datagram {
    struct socket_address to;
    size_t bytes;
    char data[65507];
};

static bool is_udp(struct open_file *file)
{
    if (!file->protocol)
        file->protocol = socket_setting(file, SOCKET_PROTOCOL) + 1;
    return file->protocol == IPPROTO_UDP + 1;
}

/* Frees it. UDP never waits. */
static err_t send_datagram(struct open_file *file, struct partial_datagram *d)
{
    const struct msghdr message = {.msg_iov = &(struct iovec){d->data, d->bytes}, .msg_iovlen = 1};
    struct transfer whole = {.file = file, .message = &message, .total = d->bytes, .address = d->to};
    const err_t err = send_by_message(&whole, &(uint32_t){0});
    libc_free(d);
    return err;
}

/* The thread takes the datagram out of the file meanwhile. If another begins one then, that is sent as it is. */
__attribute__((noinline)) static err_t add_to_datagram(struct transfer *t, bool has_more)
{
    struct partial_datagram *d = __atomic_exchange_n(&t->file->unsent, NULL, __ATOMIC_ACQ_REL);
    if (!d) {
        if (!t->address.family &&
            socket_address_of(t->file->handle, DEADLINE_NEVER, true, &t->address, sizeof t->address, NULL))
            return E_SOCKET_NO_DESTINATION;
        d = libc_malloc(sizeof *d);
        if (!d)
            return E_NO_MEMORY;
        d->to = t->address;
        d->bytes = 0;
    }
    if (t->total > sizeof d->data - d->bytes) {
        libc_free(d);
        return E_TOO_LONG;
    }
    copy_pieces(t, d->data + d->bytes, t->total, GATHER);
    d->bytes += t->total;
    if (has_more)
        d = __atomic_exchange_n(&t->file->unsent, d, __ATOMIC_ACQ_REL);
    if (d)
        return send_datagram(t->file, d);
    return E_OK;
}

static ssize_t send_message(struct open_file *file, const struct msghdr *message, int flags)
{
    struct transfer t = {.file = file, .message = message, .sign_flag = SOCKET_MAY_SIGN};
    int error = begin(&t, flags, SEND_FLAGS);
    if (!error && message->msg_name && message->msg_namelen)
        error = socket_destination(file, message->msg_name, message->msg_namelen, &t.address);
    if (!error && message->msg_controllen)
        error = socket_details_import(file, message, &t.address);
    if (!error && message->msg_controllen)
        error = socket_sender_import(message, &t.sender);
    t.is_signed = t.sender.pid != 0;
    if (!error && (file->unsent || (flags & MSG_MORE && is_udp(file)))) {
        error = socket_errno(add_to_datagram(&t, flags & MSG_MORE));
        return result_of(error ? 0 : t.total, error);
    }
    while (!error) {
        uint32_t sent = 0;
        if (t.done == 0)
            error = socket_pack(file, message, &t.parcel);
        else
            error = 0;
        if (error)
            break;
        const handle_t proof = t.is_signed ? socket_proof_of_owner(file) : HANDLE_NONE;
        blocking_begin();
        err_t err;
        if (t.is_signed)
            err = send_signed(&t, proof, &sent);
        else
            err = move_once(&t, true, send_by_message, &sent);
        if (err != E_OK)
            socket_unpack(file, t.parcel, &(struct msghdr){0}, 0, 0);
        t.parcel = 0;
        t.done += sent;
        t.is_signed |= err == E_SOCKET_SIGNED;
        if (blocking_end(err) || (err == E_SOCKET_SIGNED && t.sign_flag))
            continue;
        error = socket_errno(err);
        if (t.done >= t.total)
            break;
    }
    if (error == EPIPE && t.done == 0 && !(flags & MSG_NOSIGNAL))
        signal_raise_pipe();
    return result_of(t.done, error);
}

/* A call that already has bytes cannot report an error, so the server is to keep that for the next. */
static uint32_t partial_flag(const struct transfer *t)
{
    return t->done ? SOCKET_PARTIAL : 0;
}

static err_t receive_inline(struct transfer *t, uint32_t flags, uint32_t bytes, uint32_t *whole_out)
{
    char data[SOCKET_RECEIVE_DATA_MAX];
    err_t err = socket_receive(t->file->handle, DEADLINE_NEVER, flags | partial_flag(t) | t->sign_flag, bytes,
                               whole_out, &t->parcel, &t->address, sizeof t->address, NULL, data, bytes, NULL);
    if (err == E_OK)
        copy_pieces(t, data, MIN(*whole_out, bytes), SCATTER);
    return err;
}

static err_t receive_lent(struct transfer *t, uint32_t bytes, uint32_t *whole_out)
{
    struct os_memory buffer;
    err_t err = libc_buffer_take(&buffer);
    if (err != E_OK)
        return err;
    if (t->is_signed)
        err = socket_receive_signed(t->file->handle, DEADLINE_NEVER, t->flags | partial_flag(t), bytes, &t->sender,
                                    sizeof t->sender, buffer.handle, 0, MAX(bytes, 1), whole_out, &t->parcel,
                                    &t->address, sizeof t->address, NULL, &t->sender, sizeof t->sender, NULL);
    else
        err = socket_receive_bulk(t->file->handle, DEADLINE_NEVER, t->flags | partial_flag(t) | t->sign_flag,
                                  buffer.handle, 0, bytes, whole_out, &t->parcel, &t->address, sizeof t->address, NULL);
    if (err == E_OK) {
        copy_pieces(t, buffer.at, MIN(*whole_out, bytes), SCATTER);
        if (!(t->flags & SOCKET_PEEK))
            t->file->short_input = *whole_out <= SOCKET_RECEIVE_DATA_MAX / 2;
    }
    libc_buffer_return(&buffer);
    return err;
}

/* Programs offer large buffers for short messages. After a short one, the next is expected to fit inline. */
static err_t receive_by_message(struct transfer *t, uint32_t *whole_out)
{
    const uint32_t bytes = (uint32_t)MIN(t->total - t->done, IPC_LENT_MAX);
    err_t err = E_TOO_LONG;
    if (bytes <= SOCKET_RECEIVE_DATA_MAX)
        err = receive_inline(t, t->flags, bytes, whole_out);
    else if (t->file->short_input && !(t->flags & SOCKET_WAIT_ALL))
        err = receive_inline(t, t->flags | SOCKET_IF_FITS, SOCKET_RECEIVE_DATA_MAX, whole_out);
    if (err == E_TOO_LONG && bytes > SOCKET_RECEIVE_DATA_MAX)
        err = receive_lent(t, bytes, whole_out);
    viewer_note_answer(&t->file->viewer, t->file->handle, err, !(t->flags & SOCKET_NO_WAIT));
    return err;
}

static err_t receive_once(struct transfer *t, uint32_t *whole_out)
{
    const uint32_t bytes = (uint32_t)MIN(t->total - t->done, IPC_LENT_MAX);
    if (t->file->viewer.page && bytes && t->flags & SOCKET_NO_WAIT && viewer_lacks_input(&t->file->viewer))
        return E_AGAIN;
    err_t err = E_SOCKET_SIGNED;
    if (!t->is_signed)
        err = move_once(t, false, receive_by_message, whole_out);
    if (err == E_SOCKET_SIGNED) {
        t->is_signed = true;
        err = receive_lent(t, bytes, whole_out);
    }
    if (err == E_OK)
        t->done += MIN(*whole_out, bytes);
    return err;
}

static void export_control(const struct transfer *t, struct msghdr *message, int flags)
{
    const socklen_t capacity = message->msg_controllen;
    message->msg_controllen = 0;
    if (t->is_signed)
        socket_sender_export(&t->sender, message, capacity);
    if (t->parcel)
        socket_unpack(t->file, t->parcel, message, capacity, flags);
}

static ssize_t receive_message(struct open_file *file, struct msghdr *message, int flags)
{
    struct transfer t = {.file = file, .message = message, .sign_flag = message->msg_controllen ? SOCKET_MAY_SIGN : 0};
    const bool fill = (flags & (MSG_WAITALL | MSG_PEEK)) == MSG_WAITALL;
    uint32_t whole = 0;
    int error = begin(&t, flags, RECEIVE_FLAGS);
    while (!error) {
        blocking_begin();
        err_t err = receive_once(&t, &whole);
        if (blocking_end(err))
            continue;
        error = socket_errno(err);
        const bool is_message = t.address.family != SOCKET_UNSPECIFIED; /* streams report no sender */
        if (!fill || whole == 0 || t.done == t.total || t.parcel || is_message)
            break;
    }
    if (result_of(t.done, error) < 0)
        return -1;
    message->msg_flags = whole > t.done ? MSG_TRUNC : 0;
    socket_address_export(&t.address, message->msg_name, &message->msg_namelen);
    if (t.address.family == SOCKET_IPV4 || t.address.family == SOCKET_IPV6)
        socket_details_export(&t.address, message);
    else
        export_control(&t, message, flags);
    return flags & message->msg_flags & MSG_TRUNC ? whole : (ssize_t)t.done;
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
    struct open_file *file = socket_of(fd);
    if (!file)
        return -1;
    ssize_t sent = send_message(file, message, flags);
    file_release(file);
    return sent;
}

ssize_t recvmsg(int fd, struct msghdr *message, int flags)
{
    struct open_file *file = socket_of(fd);
    if (!file)
        return -1;
    ssize_t received =
        flags & MSG_ERRQUEUE ? socket_receive_error(file, message) : receive_message(file, message, flags);
    file_release(file);
    return received;
}

ssize_t sendto(int fd, const void *data, size_t bytes, int flags, const struct sockaddr *to, socklen_t to_length)
{
    struct iovec piece = {(void *)data, bytes};
    struct msghdr message = {.msg_name = (void *)to, .msg_namelen = to_length, .msg_iov = &piece, .msg_iovlen = 1};
    return sendmsg(fd, &message, flags);
}

ssize_t recvfrom(int fd, void *restrict data, size_t bytes, int flags, struct sockaddr *restrict from,
                 socklen_t *restrict from_length)
{
    struct iovec piece = {data, bytes};
    struct msghdr message = {
        .msg_name = from, .msg_namelen = from_length ? *from_length : 0, .msg_iov = &piece, .msg_iovlen = 1};
    ssize_t received = recvmsg(fd, &message, flags);
    if (from_length)
        *from_length = message.msg_namelen;
    return received;
}

ssize_t send(int fd, const void *data, size_t bytes, int flags)
{
    return sendto(fd, data, bytes, flags, NULL, 0);
}

ssize_t recv(int fd, void *data, size_t bytes, int flags)
{
    return recvfrom(fd, data, bytes, flags, NULL, NULL);
}

ssize_t socket_readv(struct open_file *file, const struct iovec *pieces, int count)
{
    return receive_message(file, &(struct msghdr){.msg_iov = (struct iovec *)pieces, .msg_iovlen = count}, 0);
}

ssize_t socket_writev(struct open_file *file, const struct iovec *pieces, int count)
{
    return send_message(file, &(struct msghdr){.msg_iov = (struct iovec *)pieces, .msg_iovlen = count}, 0);
}
